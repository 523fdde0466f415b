//! Headroom goes where it is needed, whichever chains are down.

use tributary_chain::shape::ShapeBytes;
use tributary_chain::{InboxError, Message};

use super::*;
use crate::puppet::Puppet;

impl Banks {
    /// Lets time pass. Each message between the HF chain and these chains makes one step.
    fn pass(&mut self, ms: u64, running: &[ChainId]) {
        self.world.advance(ms);
        let deliveries: Vec<_> = running
            .iter()
            .flat_map(|it| [(HF, *it), (*it, HF)])
            .map(|(from, to)| (to, self.world.delivery(from, to)))
            .collect();
        for (to, delivery) in deliveries {
            self.world.deliver(to, delivery).unwrap();
        }
    }

    fn try_paying(&mut self, chain: ChainId, minor: u128) -> OutcomeCode {
        self.world
            .pay(
                chain,
                PaymentKind::Payment,
                if chain == ONE { self.ann } else { self.ben },
                self.cafe,
                minor,
            )
            .code
    }

    fn share(&self, chain: ChainId) -> u128 {
        self.on(chain, BANK).share.to_string().parse().unwrap()
    }
}

#[test]
fn a_steady_load_on_one_chain_is_never_refused_while_another_asks_for_the_impossible() {
    let mut it = Banks::with_cover(10_000);
    for _ in 0..50 {
        assert_eq!(it.try_paying(ONE, 100), Committed);
        let items =
            [20_000, 4_900].map(|minor| Item::Pay((&it.payment(it.ben, it.cafe, minor)).into()));
        assert!(it.world.submit(TWO, &items).iter().all(|it| it.code == NoHeadroom));
        it.pass(100, &[ONE, TWO, THREE]);
    }
    assert_eq!(it.standing(BANK), (-5_000, 5_000));
    it.pass(2_000, &[ONE, TWO, THREE]);
    assert_eq!(it.world.ledger(HF).next_due(), None);
}

#[test]
fn of_two_large_payments_one_passes_within_two_seconds_also_while_a_chain_is_down() {
    for running in [&[ONE, TWO, THREE][..], &[ONE, TWO]] {
        let (mut it, mut paid) = (Banks::with_cover(1_000), 0);
        for _ in 0..20 {
            paid +=
                [ONE, TWO].iter().filter(|chain| it.try_paying(**chain, 700) == Committed).count();
            it.pass(100, running);
        }
        assert_eq!((paid, it.standing(BANK)), (1, (-700, 300)));
    }
}

#[test]
fn all_headroom_comes_together_from_chains_that_answer_slowly_and_in_turns() {
    let mut it = Banks::with_cover(1_000);
    let is_paid = [TWO, THREE].repeat(8).into_iter().any(|slow| {
        it.pass(900, &[ONE, slow]);
        it.try_paying(ONE, 1_000) == Committed
    });
    assert!(is_paid);
}

#[test]
fn without_the_hf_chain_each_chain_pays_up_to_its_share() {
    let mut it = Banks::with_cover(2_400);
    assert_eq!([ONE, TWO, THREE, HF].map(|chain| it.share(chain)), [699, 699, 699, 303]);
    assert_eq!([it.try_paying(ONE, 699), it.try_paying(TWO, 699)], [Committed; 2]);
    (0..400).for_each(|_| assert_eq!(it.try_paying(ONE, 1), NoHeadroom));
    let channel = it.world.ledger(ONE).channel_status().pop().unwrap();
    assert!(channel.sent - channel.acknowledged < 260, "{channel:?}");
    assert_eq!(it.standing(BANK), (-1_398, 1_002));
}

#[test]
fn a_drained_chain_returns_its_shares() {
    let mut it = Banks::with_cover(1_000);
    it.world.move_slots(SlotRange { chain: TWO, ..it.world.genesis.routes.user_ranges()[0] });
    assert_eq!((it.standing(BANK), it.share(ONE)), ((0, 1_000), 0));
}

#[test]
fn nothing_is_enforced_while_the_cover_cannot_reach_a_debt() {
    let mut it = Banks::under_rules(8);
    assert_eq!([it.try_paying(ONE, 80), it.name_agent()], [Committed; 2]);
    for (key, cover) in [("a", 10), ("b", 90)] {
        it.try_step(OTHER, AgentStep::Confirm(wire(key, BANK, AddCover(amount(cover)))));
        it.pass(2_000, &[TWO, THREE]);
    }
    assert_eq!([it.enforce(), it.enforce()], [StatusConflict, Committed]);
}

#[test]
fn a_report_with_any_changed_byte_is_refused_or_still_sums_to_zero() {
    let mut it = Banks::under_rules(8);
    assert_eq!(it.pay(TWO, it.ben, it.zoe, 5), Committed);
    let agent = ClearingChange::SetBacking((asset(GBP, "GBP"), Backing::Agent(OTHER)));
    it.world.act(HF, Action::ChangeClearing(Box::new(agent)));
    it.world.carry(HF, TWO).unwrap();
    let [Message::Shape(report)] = &it.world.delivery(TWO, HF).messages[..] else {
        panic!("one report")
    };
    let (before, mut refused) = (it.world.ledger(HF).clone(), 0);
    for (place, bit) in (0..report.0.len()).flat_map(|place| [(place, 1), (place, 0x80)]) {
        let (mut puppet, mut bytes) = (Puppet::new(&it.world.genesis, TWO, HF), report.0.clone());
        bytes[place] ^= bit;
        puppet.send(Message::Shape(ShapeBytes(bytes)));
        it.world.ledgers.insert(HF, before.clone());
        refused += usize::from(matches!(
            it.world.deliver(HF, puppet.delivery(0)),
            Err(InboxError::BrokenRule { .. })
        ));
        assert_eq!(it.try_step(OTHER, AgentStep::Close(1)), Committed);
        assert_eq!(it.nets(1).iter().sum::<i128>(), 0);
    }
    assert!(refused > 200, "{refused}");
}

#[test]
fn the_shares_of_a_lost_chain_come_back() {
    let mut it = Banks::with_cover(1_000);
    it.world.add_empty_chain(NEW);
    it.world.upgrade_running_chains(9);
    it.world.settle();
    it.world.ledgers.remove(&NEW);
    it.world.order(moving(slots(0, 0, NEW), 1));
    it.world.relay();
    assert!(it.sum(BANK, |it| it.share) < 1_000);
    assert_eq!(it.world.order(ShapeChange::CancelChain(NEW)), Committed);
    assert_eq!((it.standing(BANK), it.world.shape().moves.len()), ((0, 1_000), 0));
    assert_eq!(it.confirm("all", BANK, RemoveCover(amount(1_000))), Committed);
}
