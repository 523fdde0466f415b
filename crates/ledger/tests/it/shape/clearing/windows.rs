//! Windows and their wires.

use tributary_chain::clearing::Schedule;
use tributary_chain::epoch::ShortId;
use tributary_ledger::clearing::ClearingEvent;
use tributary_ledger::proof::ClearingProof;

use super::*;
use crate::harness::transactions::{from_hold, leg, transaction};

impl Banks {
    fn prove(&self, viewer: Viewer, window: u64) -> Option<ClearingProof> {
        let (ledger, certificate) = (self.world.ledger(HF), self.world.certificate(HF));
        let proof = ledger.prove_clearing(viewer, GBP, Some(window))?.certified(
            ledger.header().clone(),
            Vec::new(),
            certificate,
        );
        proof.verify(&self.world.genesis).unwrap();
        Some(proof)
    }

    fn restore(&mut self, nonce: u8) -> ShortId {
        self.world.restore_and_begin(&self.world.ledgers.clone(), nonce);
        self.world.ledger(HF).epochs().present().unwrap()
    }

    /// Nothing is delivered meanwhile.
    fn try_to_pay(&mut self) -> OutcomeCode {
        let payment = self.payment(self.ben, self.zoe, 1);
        self.world.send(TWO, &payment, &None).code
    }

    pub(super) fn nets(&self, window: u64) -> Vec<i128> {
        let report = self.prove(Viewer::Auditor, window).unwrap().window().unwrap();
        report.transfers.iter().map(|it| it.line.net().to_signed().unwrap()).collect()
    }

    pub(super) fn close(&mut self, window: u64) -> Vec<i128> {
        self.world.settle();
        assert_eq!(self.step(AgentStep::Close(window)), Committed);
        self.nets(window)
    }
}

#[test]
fn each_wire_and_each_transfer_counts_once() {
    let mut it = Banks::with_cover(1_000);
    assert_eq!(
        it.try_step(BANK, AgentStep::Confirm(wire("own", BANK, AddCover(amount(1))))),
        Unauthorized
    );
    it.pay(TWO, it.ben, it.zoe, 300);
    assert_eq!([it.close(1), it.close(1)], [[-300, 300]; 2]);
    assert_eq!(it.confirm("early", OTHER, Settle(1)), RegistryConflict);
    assert_eq!(
        [BANK, OTHER, OTHER].map(|member| it.step(AgentStep::Release((1, member)))),
        [RegistryConflict, Committed, Committed]
    );
    for (key, member, purpose, code) in [
        ("first", BANK, AddCover(amount(1_000)), Committed),
        ("first", OTHER, AddCover(amount(1_000)), KeyReused),
        ("first", BANK, Settle(1), KeyReused),
        ("a", BANK, AddCover(amount(u128::MAX)), AmountOverflow),
        ("a", BANK, RemoveCover(amount(1_001)), InsufficientFunds),
        ("a", BANK, RemoveCover(amount(701)), NoHeadroom),
        ("a", BANK, PaidIn(amount(1)), Malformed),
        ("a", BANK, Settle(2), RegistryConflict),
        ("a", BANK, Settle(1), Committed),
        ("a", BANK, Settle(1), Committed),
        ("b", BANK, SettleByCover(1), RegistryConflict),
        ("b", OTHER, Settle(1), Committed),
        ("c", BANK, RemoveCover(amount(1_000)), Committed),
    ] {
        assert_eq!(it.confirm(key, member, purpose), code, "{key}: {purpose:?}");
        it.world.restart(HF);
    }
    assert_eq!([it.standing(BANK), it.standing(OTHER)], [(0, 0); 2]);
    assert_eq!((it.step(AgentStep::Close(3)), it.close(2)), (RegistryConflict, vec![0, 0]));
}

#[test]
fn money_that_came_in_and_was_spent_is_not_paid_out_as_well() {
    let mut it = Banks::with_cover(1_000);
    it.pay(TWO, it.ben, it.zoe, 300);
    it.close(1);
    assert_eq!(it.pay(TWO, it.zoe, it.ben, 10), Committed);
    assert_eq!(it.step(AgentStep::Release((1, OTHER))), NoHeadroom);
    assert_eq!(it.close(2), [10, -10]);
    assert_eq!(
        [it.confirm("a", OTHER, Settle(2)), it.step(AgentStep::Release((1, OTHER)))],
        [Committed; 2]
    );
    assert_eq!(it.pay(TWO, it.zoe, it.ben, 1), NoHeadroom);
    assert_eq!(
        [it.confirm("b", BANK, SettleByCover(1)), it.confirm("c", BANK, SettleByCover(2))],
        [Committed; 2]
    );
    assert_eq!([it.standing(BANK), it.standing(OTHER)], [(0, 710), (0, 0)]);
}

#[test]
fn after_a_restore_nothing_closes_or_leaves_until_the_lost_wires_are_entered() {
    let mut it = Banks::with_cover(1_000);
    it.pay(TWO, it.ben, it.zoe, 300);
    it.step(AgentStep::Schedule(Some(Schedule { period_ms: 1_000, offset_ms: 0 })));
    let lost = |key, member, purpose| {
        AgentStep::Confirm(Wire { is_lost: true, ..wire(key, member, purpose) })
    };
    assert_eq!(it.step(lost("a", BANK, RemoveCover(amount(900)))), StatusConflict);
    it.world.restore_and_begin(&it.world.ledgers.clone(), 1);
    it.world.advance(5_000);
    assert_eq!(
        [it.step(AgentStep::Close(1)), it.confirm("a", BANK, RemoveCover(amount(1)))],
        [StatusConflict; 2]
    );
    for step in [
        lost("first", BANK, AddCover(amount(1_000))),
        lost("a", BANK, PaidIn(amount(350))),
        lost("b", OTHER, PaidOut(amount(350))),
    ] {
        assert_eq!(it.step(step), Committed);
    }
    assert_eq!([it.standing(BANK), it.standing(OTHER)], [(50, 1_050), (-50, -50)]);
    assert_eq!(
        (it.pay(TWO, it.zoe, it.ben, 1), it.scheme(GBP).windows, it.scheme(GBP).covered_since),
        (NoHeadroom, 0, None)
    );
    assert_eq!(
        it.step(AgentStep::Resume(it.world.ledger(HF).epochs().present().unwrap())),
        Committed
    );
    assert_eq!(it.close(1), [50, -50]);
    assert!(
        it.confirm("c", OTHER, Settle(1)) == Committed && it.scheme(GBP).covered_since.is_some()
    );
}

#[test]
fn a_leap_in_time_closes_one_window() {
    let mut it = Banks::under_rules(9);
    let cover = AddCover(amount(1_000));
    assert_eq!([it.name_agent(), it.enforce(), it.confirm("a", BANK, cover)], [Committed; 3]);
    it.step(AgentStep::Schedule(Some(Schedule { period_ms: DAY_MS, offset_ms: 0 })));
    it.pay(ONE, it.ann, it.cafe, 5);
    it.world.settle();
    it.world.advance(400 * DAY_MS);
    assert_eq!(it.world.tick(HF).header.time, it.world.now);
    assert!(it.world.ledger(HF).next_due().unwrap() > it.world.now);
    assert_eq!((it.scheme(GBP).windows, it.nets(1)), (1, vec![-5, 5]));
}

#[test]
fn the_clock_closes_only_windows_with_payments() {
    let mut it = Banks::with_cover(1_000);
    let every = |period_ms| AgentStep::Schedule(Some(Schedule { period_ms, offset_ms: 7 }));
    assert_eq!([0, 60_000].map(|period| it.step(every(period))), [Malformed, Committed]);
    it.pay(ONE, it.ann, it.cafe, 5);
    it.world.settle();
    for _ in 0..3 {
        it.world.now = it.world.ledger(HF).next_due().unwrap();
        assert_eq!(it.world.tick(HF).header.time.get() % 60_000, 7);
    }
    assert_eq!((it.scheme(GBP).windows, it.nets(1)), (1, vec![-5, 5]));
}

#[test]
fn a_member_is_warned_and_sees_and_proves_only_its_own_figures() {
    let mut it = Banks::with_cover(1_000);
    it.pay(ONE, it.ann, it.cafe, 700);
    it.close(1);
    let read = |viewer, query| it.world.ledger(HF).read_clearing(viewer, &query).unwrap();
    for (viewer, count) in
        [(Viewer::Public, 0), (Viewer::Institution(BANK), 1), (Viewer::Institution(OTHER), 2)]
    {
        assert_eq!(it.prove(viewer, 1).map_or(0, |it| it.window().unwrap().transfers.len()), count);
        assert_eq!(it.world.ledger(ONE).positions(viewer, GBP).positions.len(), count);
        let headroom = read(viewer, ClearingQuery::Headroom { asset: GBP, member: None });
        assert!(matches!(headroom, ClearingAnswer::Headroom(all) if all.len() == count));
    }
    let journal = ClearingQuery::Journal { asset: None, from: 0, is_backwards: false, limit: 9 };
    let ClearingAnswer::Journal(page) = read(Viewer::Institution(BANK), journal) else {
        panic!("a page")
    };
    assert!(
        page.entries.len() == 4 && matches!(page.entries[1].1.event, ClearingEvent::HeadroomLow(_))
    );

    let changes: [fn(&mut ClearingProof); 4] = [
        |it| it.clearing.scheme.windows += 1,
        |it| it.clearing.entries[1].0.member = Some(OTHER),
        |it| it.clearing.entries.push(it.clearing.entries[1].clone()),
        |it| it.clearing.roots.statements = Default::default(),
    ];
    for change in changes {
        let mut proof = it.prove(Viewer::Institution(BANK), 1).unwrap();
        change(&mut proof);
        assert!(proof.verify(&it.world.genesis).is_err());
    }
}

#[test]
fn after_a_restore_cover_that_was_wired_back_cannot_be_spent() {
    let mut it = Banks::with_cover(1_000);
    it.world.upgrade_running_chains(9);
    let epoch = it.restore(1);
    assert_eq!([it.try_to_pay(), it.pay(ONE, it.ann, it.ben, 1)], [NoHeadroom, InTransit]);
    let removal = Wire { is_lost: true, ..wire("a", BANK, RemoveCover(amount(900))) };
    for (step, code) in [
        (AgentStep::Confirm(removal), Committed),
        (AgentStep::Resume(epoch), StatusConflict),
        (AgentStep::Reconciled((ShortId(1), 2)), RegistryConflict),
        (AgentStep::Reconciled((epoch, 20_260_301)), LimitReached),
        (AgentStep::Reconciled((epoch, 2)), Committed),
        (AgentStep::Resume(epoch), Committed),
        (AgentStep::Reconciled((epoch, 2)), Committed),
        (AgentStep::Reconciled((epoch, 3)), StatusConflict),
    ] {
        assert_eq!(it.try_step(OTHER, step), code);
    }
    it.world.carry(HF, TWO).unwrap();
    assert_eq!(it.try_to_pay(), NoHeadroom, "other chains still have the cover");
    assert_eq!(it.standing(BANK), (0, 100));
    assert_eq!([101, 100].map(|minor| it.pay(TWO, it.ben, it.zoe, minor)), [NoHeadroom, Committed]);
    assert_eq!([it.close(2), it.close(3)], [vec![0], vec![-100, 100]]);
}

#[test]
fn an_upgrade_pauses_only_an_asset_that_still_awaits_its_wires() {
    for (resumes, code) in [(true, Committed), (false, NoHeadroom)] {
        let mut it = Banks::with_cover(1_000);
        let epoch = it.restore(1);
        assert_eq!(it.try_to_pay(), Committed);
        if resumes {
            it.step(AgentStep::Resume(epoch));
        }
        it.world.upgrade_running_chains(9);
        assert_eq!(it.try_to_pay(), code);
    }
}

#[test]
fn the_end_of_an_earlier_pause_does_not_end_a_later_one() {
    let mut it = Banks::with_cover(1_000);
    it.world.upgrade_running_chains(9);
    let first = it.restore(1);
    assert_eq!(it.try_step(OTHER, AgentStep::Reconciled((first, 0))), Committed);
    let second = it.restore(2);
    assert!(it.world.carry(HF, TWO).unwrap() > 0);
    assert_eq!(it.try_to_pay(), NoHeadroom);
    assert_eq!([it.step(AgentStep::Reconciled((second, 0))), it.try_to_pay()], [Committed; 2]);
}

#[test]
fn a_lost_removal_and_the_resume_in_one_block_still_wait_for_the_recall() {
    let mut it = Banks::with_cover(1_000);
    it.world.upgrade_running_chains(9);
    let removal = Wire { is_lost: true, ..wire("a", BANK, RemoveCover(amount(900))) };
    let items =
        [AgentStep::Confirm(removal), AgentStep::Reconciled((it.restore(1), 0))].map(|step| {
            Item::Do(it.world.operation(Action::Clear(Box::new(AgentOrder { asset: GBP, step }))))
        });
    assert!(it.world.submit_as(HF, OTHER, &items).iter().all(|it| it.code == Committed));
    assert_eq!(it.world.ledger(HF).paused_payers(), [(GBP, Some(BANK))]);
    assert_eq!((it.standing(BANK), it.try_to_pay()), ((0, 100), Committed));
}

#[test]
fn a_hold_from_the_backup_is_captured_only_once_its_member_has_the_cover() {
    for voids in [true, false] {
        let mut it = Banks::with_cover(1_000);
        it.world.upgrade_running_chains(9);
        assert_eq!(it.confirm("own", OTHER, AddCover(amount(100))), Committed);
        let [kept, spare] = [300, 200].map(|minor| it.payment(it.ann, it.cafe, minor));
        assert_eq!([kept, spare].map(|hold| it.send(ONE, &hold, &holding())), [Held; 2]);
        let epoch = it.restore(1);
        let [capture, void] = [300, 200].map(|minor| it.payment(it.ann, it.cafe, minor));
        let try_capture = |it: &mut Banks| {
            it.world.settle();
            it.world.settle();
            let query = ClearingQuery::IsHoldPaused(it.ann, kept.id);
            let seen = [Viewer::Institution(OTHER), Viewer::Public]
                .map(|viewer| it.world.ledger(ONE).read_clearing(viewer, &query).unwrap());
            let code =
                it.world.send_as(OTHER, ONE, &capture, &terms(Purpose::Capture(kept.id))).code;
            assert_eq!(seen, [code == NoHeadroom, false].map(ClearingAnswer::IsHoldPaused));
            code
        };
        assert_eq!(try_capture(&mut it), NoHeadroom);
        let removal = Wire { is_lost: true, ..wire("a", BANK, RemoveCover(amount(700))) };
        let steps = [AgentStep::Confirm(removal), AgentStep::Reconciled((epoch, 0))];
        assert_eq!(steps.map(|step| it.step(step)), [Committed; 2]);
        assert_eq!((it.standing(BANK), try_capture(&mut it)), ((0, -200), NoHeadroom));
        let issuer = AccountId::issuer(OTHER, GBP, TWO);
        assert_eq!(it.pay(TWO, issuer, it.ben, 1), Committed, "other members go on");
        if voids {
            let voiding = terms(Purpose::Void(spare.id));
            assert_eq!(it.world.send_as(OTHER, ONE, &void, &voiding).code, Voided);
        } else {
            assert_eq!(it.confirm("b", BANK, AddCover(amount(200))), Committed);
        }
        assert_eq!((try_capture(&mut it), it.standing(BANK)), (Committed, (-299, 1)));
    }
}

#[test]
fn a_leg_on_a_hold_waits_during_a_pause_and_other_legs_need_headroom_together() {
    let mut it = Banks::with_cover(1_000);
    it.world.upgrade_running_chains(9);
    let (ann, cafe, hold) = (it.ann, it.cafe, it.payment(it.ann, it.cafe, 300));
    assert_eq!(it.send(ONE, &hold, &holding()), Held);
    let epoch = it.restore(1);
    let (payment, terms) = it.world.request(transaction(ann, &[from_hold(&hold, cafe, 300)]));
    assert_eq!(it.world.send_as(OTHER, ONE, &payment, &Some(terms.clone())).code, NoHeadroom);
    assert_eq!(it.step(AgentStep::Reconciled((epoch, 0))), Committed);
    assert_eq!(it.standing(BANK), (0, 700));
    assert_eq!(it.world.send_as(OTHER, ONE, &payment, &Some(terms)).code, Committed);
    for (second, code, standing) in [(301, NoHeadroom, (-300, 700)), (300, Committed, (-1_000, 0))]
    {
        let legs = [400, second].map(|minor| leg(ann, cafe, minor));
        let (payment, terms) = it.world.request(transaction(ann, &legs));
        assert_eq!((it.send(ONE, &payment, &Some(terms)), it.standing(BANK)), (code, standing));
    }
}
