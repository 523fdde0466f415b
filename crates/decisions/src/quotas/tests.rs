//! The quotas of one chain, in virtual time.

use tributary_chain::compliance::QuotaChange;
use tributary_chain::terms::{Leg, PaymentTerms, Purpose, Terms};
use tributary_types::codec::decode_exact;
use tributary_types::{
    AccountId, Amount, AssetId, ChainId, OutcomeCode, PaymentId, PaymentRecord, Position, TimeMs,
};

use super::Verdict::{Admitted, Refused, Unlimited};
use super::*;

const FLOODER: InstitutionId = InstitutionId::new(1);
const MODEST: InstitutionId = InstitutionId::new(2);
const QUOTA: InstitutionQuota = InstitutionQuota { per_second: 100, burst: 200 };
const PAID: Receipt = Receipt::refused(OutcomeCode::Committed, Amount::ZERO);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn validator() -> ChainQuotas {
    let mut quotas = ChainQuotas::default();
    quotas.set_quotas(&vec![(None, QUOTA)]);
    quotas
}

fn batch(institution: InstitutionId, payments: usize) -> Batch {
    let record: PaymentRecord = decode_exact(&[0; PaymentRecord::BYTES]).expect("any bytes");
    Batch { payments: vec![record; payments], ..Batch::empty(ChainId::new(1), institution) }
}

fn changes_of_quota(count: usize) -> Batch {
    let change = ComplianceChange::SetQuota(QuotaChange { institution: None, quota: None });
    let action = Action::ChangeCompliance(Box::new(change));
    let operation = Operation { id: PaymentId::new(TimeMs::new(1), [1; 10]), action };
    Batch { operations: vec![operation; count], ..batch(FLOODER, 0) }
}

fn body(batches: &[&Batch]) -> Body {
    Body { batches: batches.iter().copied().cloned().collect(), ..Body::default() }
}

fn used(quotas: &ChainQuotas) -> Vec<(InstitutionId, u64)> {
    quotas.uses(ms(0)).map(|it| (it.institution, it.used)).collect()
}

#[test]
fn a_flood_gets_its_burst_and_rate_and_takes_nothing_from_others() {
    let (mut quotas, mut admitted) = (validator(), 0);
    for now in (0..=10_000).map(ms) {
        admitted += 10 * usize::from(quotas.admit(&batch(FLOODER, 10), &[], now) == Admitted);
        if now.subsec_millis().is_multiple_of(100) {
            assert_eq!(quotas.admit(&batch(MODEST, 10), &[], now), Admitted);
        }
    }
    assert_eq!(admitted, 200 + 10 * 100 + 10);
}

#[test]
fn a_batch_above_the_burst_passes_at_the_time_that_its_refusal_names() {
    let (mut quotas, large) = (validator(), batch(FLOODER, 1_000));
    assert_eq!(quotas.admit(&large, &[], ms(0)), Admitted);
    assert_eq!(quotas.admit(&large, &[], ms(0)), Refused(ms(8_000)));
    assert_eq!(quotas.admit(&large, &[], ms(7_999)), Refused(ms(1)));
    assert_eq!(quotas.admit(&large, &[], ms(8_000)), Admitted);
}

#[test]
fn a_batch_for_which_the_node_had_no_room_costs_nothing() {
    let (mut quotas, large) = (validator(), batch(FLOODER, 1_000));
    for _ in 0..3 {
        assert_eq!(quotas.admit(&large, &[], ms(0)), Admitted);
        quotas.give_back(FLOODER, cost_to_give_back(&large));
    }
    assert_eq!(quotas.admit(&large, &[], ms(0)), Admitted);
    quotas.give_back(FLOODER, cost_to_give_back(&changes_of_quota(500)));
    assert_eq!(quotas.admit(&large, &[], ms(0)), Refused(ms(8_000)));
}

#[test]
fn payments_legs_and_operations_count() {
    let merchant = AccountId::issuer(FLOODER, AssetId::new(1), ChainId::new(1));
    let legs = vec![Leg { merchant, amount: Amount::new(1) }; 4];
    let terms = vec![PaymentTerms { payment: 1, terms: Terms::new(None, Purpose::Split(legs)) }];
    let mixed = Batch { operations: changes_of_quota(3).operations, terms, ..batch(FLOODER, 2) };
    let (mut leader, mut follower) = (validator(), validator());
    assert_eq!(leader.admit(&mixed, &[], ms(0)), Admitted);
    follower.count_block(&body(&[&batch(MODEST, 1), &mixed]), &[PAID; 6], ms(0));
    assert_eq!(used(&leader), [(FLOODER, 9)]);
    assert_eq!(used(&follower), [(FLOODER, 9), (MODEST, 1)]);
    assert_eq!(cost_of(&batch(FLOODER, 0)), 1);
}

#[test]
fn an_own_quota_replaces_the_default_and_a_change_forgives_only_that_debt() {
    let (mut quotas, large) = (validator(), [FLOODER, MODEST].map(|it| batch(it, 1_000)));
    large.iter().for_each(|it| assert_eq!(quotas.admit(it, &[], ms(0)), Admitted));
    let own = (Some(FLOODER), InstitutionQuota { per_second: 1_000, burst: 500 });
    quotas.set_quotas(&vec![(None, QUOTA), own]);
    let mut admit = |it: &Batch| quotas.admit(it, &[], ms(0));
    let verdicts = [&large[0], &large[0], &large[1]].map(&mut admit);
    assert_eq!(verdicts, [Admitted, Refused(ms(500)), Refused(ms(8_000))]);
    quotas.set_quotas(&vec![own]);
    assert_eq!(quotas.admit(&large[1], &[], ms(0)), Unlimited);
    assert_eq!(used(&quotas), [(FLOODER, 1_000)]);
}

#[test]
fn a_batch_behind_a_refused_one_is_refused_and_takes_no_tokens() {
    let mut quotas = validator();
    let [first, second, third] = [1, 2, 3]
        .map(|it| Batch { signature: Signature::from_bytes([it; 64]), ..batch(FLOODER, 300) });
    assert_eq!(quotas.admit(&first, &[], ms(0)), Admitted);
    assert_eq!(quotas.admit(&second, &[first.signature], ms(0)), Refused(ms(1_000)));
    assert_eq!(quotas.admit(&third, &[second.signature], ms(1_000)), Refused(ms(0)));
    assert_eq!(quotas.admit(&second, &[], ms(1_000)), Admitted);
    assert_eq!(quotas.admit(&third, &[second.signature], ms(4_000)), Admitted);
}

#[test]
fn reserved_operations_pass_a_flood_but_carry_no_payment_and_are_limited_too() {
    let (mut quotas, flood) = (validator(), batch(FLOODER, 8_000));
    assert_eq!(quotas.admit(&flood, &[], ms(0)), Admitted);
    quotas.count_block(&body(&[&flood]), &vec![PAID; 8_000], ms(0));
    let smuggling = Batch { payments: batch(FLOODER, 1).payments, ..changes_of_quota(1) };
    assert_eq!(quotas.admit(&smuggling, &[], ms(0)), Refused(ms(78_000)));
    assert_eq!(quotas.admit(&changes_of_quota(1_001), &[], ms(0)), Admitted);
    assert_eq!(quotas.admit(&changes_of_quota(1), &[], ms(0)), Refused(ms(10)));
}

#[test]
fn other_batches_for_each_validator_bring_no_higher_rate() {
    let (mut validators, sent, mut executed) =
        ([(); 4].map(|()| validator()), batch(FLOODER, 10), 0);
    for now in (0..=10_000).step_by(10).map(ms) {
        let verdicts = validators.each_mut().map(|it| it.admit(&sent, &[], now));
        let count = verdicts.iter().filter(|it| **it == Admitted).count();
        let (block, receipts) = (body(&vec![&sent; count]), vec![PAID; 10 * count]);
        validators.iter_mut().for_each(|it| it.count_block(&block, &receipts, now));
        executed += 10 * count;
    }
    assert!((1_200..=1_200 + 4 * 10).contains(&executed), "{executed}");
}

#[test]
fn a_lying_proposer_cannot_spend_a_quota_with_replays_or_forgeries() {
    let (mut quotas, old) = (validator(), batch(MODEST, 3));
    let refused = |code| Receipt::refused(code, Amount::ZERO);
    let replay = Receipt::repeating(OutcomeCode::Committed, Position::NONE);
    let receipts = [replay, refused(OutcomeCode::Unauthorized), refused(OutcomeCode::Expired)];
    (0..1_000).for_each(|_| quotas.count_block(&body(&[&old]), &receipts, ms(0)));
    assert_eq!(used(&quotas), []);
    assert_eq!(quotas.admit(&old, &[], ms(0)), Admitted);
}

#[test]
fn a_validator_that_catches_up_counts_each_block_at_its_own_time() {
    let (mut quotas, sent) = (validator(), batch(MODEST, 100));
    (0..60)
        .for_each(|second| quotas.count_block(&body(&[&sent]), &[PAID; 100], ms(1_000 * second)));
    assert_eq!(quotas.admit(&sent, &[], ms(60_000)), Admitted);
}
