//! Chains of different versions: notices, greetings, and channels that release 0.2 froze.

use tributary_chain::clearing::{Backing, ClearingChange};
use tributary_chain::compliance::{ComplianceChange, InstitutionQuota, QuotaChange};
use tributary_chain::shape::ShapeBytes;
use tributary_chain::{Body, InboxError, Message};
use tributary_ledger::InlineVerifier;
use tributary_ledger::rules_version::RULES_MAX;
use tributary_types::Encode as _;
use tributary_types::codec::decode_exact;

use super::*;
use crate::puppet::Puppet;

fn quota(per_second: u32) -> Action {
    let quota = Some(InstitutionQuota { per_second, burst: 100 });
    let change = ComplianceChange::SetQuota(QuotaChange { institution: None, quota });
    Action::ChangeCompliance(Box::new(change))
}

fn scheme() -> Action {
    let backing = (tributary_testing::asset(GBP, "GBP"), Backing::Agent(OTHER));
    Action::ChangeClearing(Box::new(ClearingChange::SetBacking(backing)))
}

fn liar(world: &World, bytes: Vec<u8>) -> Puppet {
    let mut puppet = Puppet::new(&world.genesis, HF, ONE);
    puppet.send(Message::Shape(ShapeBytes(bytes)));
    puppet
}

impl World {
    /// Release 0.2 executes the next delivery, and today's program replays that block.
    pub(super) fn freeze_as_second_release(&mut self, from: ChainId, to: ChainId) {
        let mut replayed = self.ledger(to).clone();
        self.ledgers.entry(to).and_modify(|it| it.decode_like(7));
        assert!(matches!(self.carry(from, to), Err(InboxError::BrokenRule { .. })));
        self.ledgers.entry(to).and_modify(|it| it.decode_like(RULES_MAX));
        let (header, bytes) = (self.ledger(to).header(), self.bodies[&to].last().unwrap());
        let (body, root) = (decode_exact::<Body>(bytes).unwrap(), Body::root_of_bytes(bytes));
        assert_eq!(replayed.execute_recorded(header, &body, root, &InlineVerifier).header, *header);
    }
}

#[test]
fn a_notice_raises_a_chain_to_version_8_only() {
    for action in [quota(5), scheme()] {
        let (mut world, ..) = scene();
        world.upgrade(HF, 9);
        assert_eq!(world.act(HF, action), Committed);
        world.relay();
        assert_eq!(world.ledger(ONE).rules_version(), 8);
    }
    for version in [8_u64, 9] {
        let mut world = World::upgraded(1, Parameters::default());
        let no_regulators = ((27_u8, 3_u8), (0_u32, version)).to_bytes();
        let delivery = liar(&world, no_regulators).delivery(0);
        assert_eq!(world.deliver(ONE, delivery).is_ok(), version == 8);
    }
}

#[test]
fn a_later_tag_freezes_under_old_rules_and_waits_under_new_ones() {
    for (version, tag) in [(7, 31), (8, 31), (8, 32), (8, 33), (8, 37), (8, 65), (9, 200)] {
        let mut world = World::upgraded(1, Parameters::default());
        world.upgrade(ONE, version);
        let delivery = liar(&world, vec![tag, 0, 0, 0, 0]).delivery(0);
        let rule = "malformed message about the shape".to_owned();
        let broken = InboxError::BrokenRule { sequence: 1, rule };
        let expected = if version < 9 { broken } else { InboxError::OldRules };
        assert_eq!(world.deliver(ONE, delivery), Err(expected));
    }
}

#[test]
fn a_plain_cluster_greets_at_its_first_move_and_no_account_leaves_before() {
    for receiver in [8, 9] {
        let (mut world, ann, _) = scene();
        world.relay();
        for (chain, version) in [(ONE, 9), (TWO, receiver), (HF, 9)] {
            world.upgrade(chain, version);
        }
        assert_eq!(world.busy_channels(), []);
        world.order_hand_over();
        if receiver == 8 {
            world.relay();
            world.advance(500);
            world.tick(ONE);
            world.relay();
            world.upgrade(TWO, 9);
        }
        assert!(world.ledger(ONE).account(&ann).is_some());
        for _ in 0..20 {
            world.relay();
            world.advance(1_000);
            world.tick(HF);
        }
        assert!(world.ledger(TWO).account(&ann).is_some());
        world.books();
    }
}

#[test]
fn only_the_first_notice_waits_for_the_greeting_of_an_added_chain() {
    for order in [[HF, NEW], [NEW, HF]] {
        let (mut world, ..) = scene();
        let add = |world: &mut World, chain| {
            assert_eq!(world.order(adding(chain)), Committed);
            world.start(chain);
            world.relay();
        };
        add(&mut world, NEW);
        for chain in order {
            world.relay();
            world.upgrade(chain, 9);
            world.restart(chain);
        }
        assert_eq!([world.act(HF, quota(5)), world.act(HF, scheme())], [LimitReached; 2]);
        world.relay();
        world.restart(HF);
        assert_eq!(world.act(HF, quota(5)), Committed);
        add(&mut world, ChainId::new(11));
        assert_eq!(world.act(HF, quota(6)), Committed);
    }
}

#[test]
fn version_9_thaws_what_the_second_release_froze() {
    for action in [quota(5), scheme()] {
        let (mut world, ann, shop) = scene();
        world.upgrade(HF, 8);
        assert_eq!(world.act(HF, action), Committed);
        world.freeze_as_second_release(HF, ONE);
        assert_eq!(world.pay(ONE, PaymentKind::Payment, ann, shop, 5).code, Committed);
        world.upgrade(ONE, 8);
        assert!(matches!(world.carry(HF, ONE), Err(InboxError::Frozen(_))));
        world.upgrade(ONE, 9);
        let mut forged = world.delivery(HF, ONE);
        world.ledger(ONE).admit_delivery(&forged).unwrap();
        forged.certificate = world.certificate(TWO);
        assert!(world.deliver(ONE, forged).is_err() && world.ledger(ONE).has_old_freeze());
        world.carry(HF, ONE).unwrap();
        world.settle();
        assert_eq!(world.available(shop), 5);
        world.books();
    }
}

#[test]
fn rows_of_a_move_and_a_second_failure_and_equivocation_stay_frozen() {
    for (tag, equivocates, is_retried) in [(11, false, false), (27, false, true), (27, true, false)]
    {
        let mut world = World::upgraded(1, Parameters::default());
        if equivocates {
            let other = Puppet::new(&world.genesis, HF, ONE).delivery(0);
            world.deliver(ONE, other).unwrap();
        }
        let mut puppet = liar(&world, vec![tag]);
        world.deliver(ONE, puppet.delivery(0)).unwrap_err();
        world.upgrade(ONE, 9);
        let second = world.deliver(ONE, puppet.delivery(0));
        assert_eq!(matches!(second, Err(InboxError::BrokenRule { .. })), is_retried);
        world.restart(ONE);
        assert!(matches!(world.deliver(ONE, puppet.delivery(0)), Err(InboxError::Frozen(_))));
    }
}

#[test]
fn user_chains_do_not_greet_each_other_without_a_move() {
    let mut world = World::upgraded(2, Parameters::default());
    assert_eq!(world.order(adding(NEW)), Committed);
    world.start(NEW);
    world.relay();
    for chain in [NEW, ONE, HF] {
        world.upgrade(chain, 9);
    }
    world.relay();
    for chain in [NEW, ONE] {
        assert_eq!(world.ledger(HF).peer_rules(chain), 9);
        assert!(
            world.ledger(chain).channel_status().iter().all(|it| it.peer == HF || it.sent == 0)
        );
    }
}
