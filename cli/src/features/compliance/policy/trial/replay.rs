//! Passes the blocks of a warehouse through one policy, with each customer's profile, totals and balance as of then.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;
use std::slice::from_ref;

use tributary_chain::policy::profile::{day_of, month_of};
use tributary_chain::terms::{by_accounts, tested_for_payee, tested_for_payer};
use tributary_client::compliance::{Facts, Profile, ReleasedPolicy, Ruling, Tested};
use tributary_client::{
    AccountClass, AccountId, Action, Amount, AssetId, Balance, ExchangeStep, Link, OutcomeCode,
    Payment, PaymentId, PaymentKind, TimeMs,
};
use tributary_warehouse::{BlockContent, Event, Scope, Stage, exchange_ends};

pub struct Replay {
    policy: ReleasedPolicy,
    scope: Scope,
    period: Range<TimeMs>,
    customers: HashMap<AccountId, Customer>,
    /// Refused for their payers, and not yet with their payees.
    stopped: HashSet<PaymentId>,
    /// The first and the last leg of each exchange, under the id of each of them that is still to be tested.
    exchanges: HashMap<PaymentId, [Payment; 2]>,
    /// The accepted payments of the period. A split, an exchange or a transaction is one.
    pub tested: u64,
    /// By the rule's place and the tested account.
    pub findings: BTreeMap<(u8, AccountId), Finding>,
}

pub struct Finding {
    pub asset: AssetId,
    pub payments: u64,
    pub amount: Balance,
    pub fees: Balance,
    pub first: (TimeMs, PaymentId),
}

#[derive(Default)]
struct Customer {
    profile: Profile,
    balance: i128,
    day: u64,
    /// Paid, and received.
    today: [u128; 2],
    month: [u128; 2],
}

impl Replay {
    pub fn new(policy: ReleasedPolicy, scope: Scope, period: Range<TimeMs>) -> Self {
        let (customers, stopped, exchanges, findings) = Default::default();
        Self { policy, scope, period, customers, stopped, exchanges, tested: 0, findings }
    }

    pub fn add(&mut self, block: &BlockContent) {
        // The further legs of a split or transaction come at the end of its block.
        let [mut splits, mut transactions, mut loans] =
            <[BTreeMap<PaymentId, Vec<Payment>>; 3]>::default();
        for event in &block.events {
            let group = match event.receipt.link() {
                // Its hold was tested and counted.
                _ if event.receipt.is_held_leg() => continue,
                Some(Link::LegOf(first)) => splits.entry(first),
                Some(Link::PartOf(id) | Link::ReversalIn(id)) => transactions.entry(id),
                Some(Link::Loan(id)) => loans.entry(id),
                _ => continue,
            };
            group.or_default().push(event.payment);
        }
        let accepted = block
            .events
            .iter()
            .filter(|it| it.receipt.exchange_step() == Some(ExchangeStep::Accepted));
        for ends in exchange_ends(accepted.map(|it| (it.payment, it.receipt))).into_values() {
            self.exchanges.extend(ends.map(|leg| (leg.id, ends)));
        }
        let mut operations = block.operations.iter().peekable();
        for event in &block.events {
            while let Some((_, it)) = operations.next_if(|it| it.0 < event.position.index()) {
                self.operate(&it.action);
            }
            let mut payment = event.payment;
            let legs = splits.get(&payment.id).filter(|it| it[0] == payment);
            // A chain tests a refund that proves no payment as a payout.
            if payment.kind == PaymentKind::Refund && event.receipt.link().is_none() {
                payment.kind = PaymentKind::Payout;
            }
            match event.receipt.link() {
                Some(Link::PartOf(id) | Link::ReversalIn(id)) => {
                    if let Some(legs) = transactions.remove(&id) {
                        self.transact(&legs, &loans.remove(&id).unwrap_or_default(), event.time);
                    }
                }
                Some(Link::Loan(_) | Link::Repayment(_)) => {}
                _ => self.pay(event, legs.map_or(from_ref(&payment), Vec::as_slice)),
            }
            for (account, change) in event.movements().filter(|it| it.0.is_user()) {
                let balance = &mut self.customers.entry(account).or_default().balance;
                *balance = balance.saturating_add(change);
            }
            // The last outcome of a leg is its credit, or its return.
            if !self.exchanges.is_empty() && event.movements().any(|(_, change)| change > 0) {
                self.exchanges.remove(&payment.id);
            }
        }
        operations.for_each(|(_, it)| self.operate(&it.action));
    }

    fn operate(&mut self, action: &Action) {
        if let Action::ChangeProfile(change) = action {
            let profile = &mut self.customers.entry(change.account).or_default().profile;
            if let Some(changed) = change.apply(profile) {
                *profile = changed;
            }
        }
    }

    /// Tests each payer with all its legs, then each paid customer. After a refusal, no leg counts.
    fn transact(&mut self, legs: &[Payment], loans: &[Payment], time: TimeMs) {
        let is_in_force = self.period.contains(&time);
        self.tested += u64::from(is_in_force);
        // A loan counts as received, except for the reversal of a top-up.
        let loans = loans.iter().filter(|_| !legs[0].credit.class().may_be_negative());
        let payer =
            |leg: &Payment| if leg.debit.is_user() { Tested::Payer } else { Tested::Merchant };
        let paid = legs.iter().map(|leg| (payer(leg), *leg));
        let received = legs.iter().chain(loans).filter(|leg| leg.credit.is_user());
        let mut groups = Vec::<(Tested, Vec<Payment>)>::new();
        for (tested, leg) in paid.chain(received.map(|leg| (Tested::Payee, *leg))) {
            let side = tested_account(tested, from_ref(&leg));
            match groups.iter_mut().find(|it| tested_account(it.0, &it.1) == side) {
                Some((_, own)) => own.push(leg),
                None => groups.push((tested, vec![leg])),
            }
        }
        let rulings: Vec<_> = groups.iter().map(|it| self.rule_on(it.0, &it.1, time)).collect();
        let refused = rulings.iter().position(|it| is_in_force && it.refusal.is_some());
        for (index, ((tested, own), ruling)) in groups.iter().zip(&rulings).enumerate() {
            if refused.is_none_or(|it| it == index) {
                self.record(*tested, own, time, ruling);
            }
        }
    }

    fn pay(&mut self, event: &Event, legs: &[Payment]) {
        let Event { payment, receipt, time, .. } = *event;
        let (code, step) = (receipt.code, receipt.exchange_step());
        let is_correction = matches!(receipt.link(), Some(Link::CorrectionOf(_)));
        if is_correction && payment.debit.is_user() {
            // No rule tests a rebooking, but it counts as paid.
            self.record(Tested::Payer, legs, time, &Ruling::default());
        }
        let is_submitted = event.stage == Stage::Submitted;
        let is_accepted = (is_submitted || step == Some(ExchangeStep::Accepted))
            && !is_correction
            && !receipt.replay
            && (code.is_committed() || code.is_pending() || code == OutcomeCode::Held)
            && !matches!(receipt.link(), Some(Link::CaptureOf(_)));
        self.tested += u64::from(is_accepted && is_submitted && self.period.contains(&time));
        let payer = match payment.debit.class() {
            AccountClass::User => Some(Tested::Payer),
            AccountClass::Hf => Some(Tested::Merchant),
            AccountClass::Issuer | AccountClass::Control => None,
        };
        let mut ruling =
            payer.filter(|_| is_accepted).map(|it| (it, self.rule_on_event(it, event, legs)));
        let is_stopped = ruling.as_ref().is_some_and(|it| it.1.refusal.is_some());
        let ends = self.exchanges.get(&payment.id).filter(|it| it[0] == payment);
        let later = ends.map(|it| it[1]).or(code.is_pending().then_some(payment));
        self.stopped.extend(later.filter(|it| is_stopped && it.credit.is_user()).map(|it| it.id));
        let is_late = !is_submitted;
        let is_credited =
            payment.credit.is_user() && event.movements().any(|it| it.0 == payment.credit);
        let was_stopped =
            is_late && (is_credited || code.is_refused()) && self.stopped.remove(&payment.id);
        if is_credited && !is_stopped && !is_correction && !was_stopped {
            let of_payee = self.rule_on_event(Tested::Payee, event, legs);
            // Within one chain, the payee's refusal leaves the payer untouched.
            ruling.take_if(|_| of_payee.refusal.is_some());
            self.record(Tested::Payee, legs, time, &of_payee);
        }
        if let Some((tested, ruling)) = ruling {
            self.record(tested, legs, time, &ruling);
        }
    }

    /// As a chain does, it tests each end of an exchange for its leg and for the payment between both ends.
    fn rule_on_event(&mut self, tested: Tested, event: &Event, legs: &[Payment]) -> Ruling {
        let (leg, time) = (event.payment, event.time);
        if event.receipt.exchange_step().is_none() {
            return self.rule_on(tested, legs, time);
        }
        let side = tested_account(tested, legs).1;
        let ends = self.exchanges.get(&leg.id).copied().filter(|it| it[side] == leg);
        let Some([first, last]) = ends else {
            // A dealer pays this leg, or the warehouse lacks the other end.
            return self.rule_on(tested, from_ref(&by_accounts(&leg)), time);
        };
        if tested != Tested::Payee {
            return self.rule_on(tested, &tested_for_payer(&first, &last), time);
        }
        let [own_leg, whole] = tested_for_payee(first.debit, &last);
        let of_leg = self.rule_on(tested, from_ref(&own_leg), time);
        if of_leg.refusal.is_some() { of_leg } else { self.rule_on(tested, from_ref(&whole), time) }
    }

    fn rule_on(&mut self, tested: Tested, legs: &[Payment], time: TimeMs) -> Ruling {
        let ((account, side), amount) = (tested_account(tested, legs), sum_of(legs));
        let customer = self.customers.entry(account).or_default();
        customer.begin(day_of(time));
        if matches!(self.scope, Scope::Member(member) if member != account.institution()) {
            return Ruling::default();
        }
        let with_payment = |sum: u128| Amount::new(sum.saturating_add(amount));
        let before = customer.balance.max(0).cast_unsigned();
        let facts = Facts {
            tested,
            legs,
            amount: Amount::new(amount),
            level: customer.profile.level,
            tags: &customer.profile.tags,
            today: with_payment(customer.today[side]),
            month: with_payment(customer.month[side]),
            balance: match tested {
                Tested::Payee => with_payment(before),
                Tested::Payer | Tested::Merchant => Amount::new(before.saturating_sub(amount)),
            },
        };
        Ruling::of(from_ref(&self.policy), &facts, &|_| true)
    }

    /// Before the period the policy is not in force, so everything counts.
    fn record(&mut self, tested: Tested, legs: &[Payment], time: TimeMs, ruling: &Ruling) {
        let ((account, side), amount) = (tested_account(tested, legs), sum_of(legs));
        let is_in_force = self.period.contains(&time);
        if ruling.refusal.is_none() || !is_in_force {
            let counts_fee = is_in_force && self.policy.release.policy.owner.is_some();
            let fee = if counts_fee { ruling.fee_sum().get() } else { 0 };
            let customer = self.customers.entry(account).or_default();
            for total in [&mut customer.today[side], &mut customer.month[side]] {
                *total = total.saturating_add(amount).saturating_add(fee);
            }
        }
        let approvals = ruling.approvals.iter().map(|it| (it.0, Amount::ZERO));
        let others = approvals.chain(ruling.fees.iter().map(|it| (it.rule, it.amount)));
        let refusal = ruling.refusal.map(|it| (it, Amount::ZERO));
        let applied = refusal.into_iter().chain(others.filter(|_| refusal.is_none()));
        for (rule, fee) in applied.filter(|_| is_in_force) {
            let finding = self.findings.entry((rule.rule, account)).or_insert(Finding {
                asset: legs[0].asset,
                payments: 0,
                amount: Amount::ZERO.into(),
                fees: Amount::ZERO.into(),
                first: (time, legs[0].id),
            });
            finding.payments += 1;
            finding.amount = finding.amount.plus(Amount::new(amount).into());
            finding.fees = finding.fees.plus(fee.into());
        }
    }
}

impl Customer {
    fn begin(&mut self, day: u64) {
        if day > self.day {
            if month_of(day) > month_of(self.day) {
                self.month = [0; 2];
            }
            (self.day, self.today) = (day, [0; 2]);
        }
    }
}

/// With the index of its totals.
const fn tested_account(tested: Tested, legs: &[Payment]) -> (AccountId, usize) {
    match tested {
        Tested::Payer | Tested::Merchant => (legs[0].debit, 0),
        Tested::Payee => (legs[0].credit, 1),
    }
}

fn sum_of(legs: &[Payment]) -> u128 {
    legs.iter().fold(0, |sum, leg| sum.saturating_add(leg.amount.get()))
}

#[cfg(test)]
mod tests {
    use tributary_client::compliance::{
        Conditions, Consequence, FeeRate, PolicyId, PolicyVersion, Release, Rule,
    };
    use tributary_client::{
        AccountName, BlockHeight, InstitutionId, Position, Receipt, Reference, Slot,
    };

    use super::*;

    const TIME: TimeMs = TimeMs::new(1_800_000_000_000);

    fn account(class: AccountClass, name: &str) -> AccountId {
        let name: AccountName = name.parse().unwrap();
        AccountId::named(class, InstitutionId::new(1), &name, Slot::new(0).unwrap())
    }

    fn ann() -> AccountId {
        account(AccountClass::User, "ann")
    }

    fn rule(tests: Tested, kind: PaymentKind, then: Consequence) -> Rule {
        let (kinds, asset) = ([kind].into_iter().collect(), Some(AssetId::new(1)));
        let when = Conditions { kinds, asset, ..Conditions::default() };
        Rule { name: "rule".parse().unwrap(), tests, when, then }
    }

    fn fee(kind: PaymentKind, fixed: u128) -> Rule {
        let (merchant, fixed) = (account(AccountClass::Hf, "fees"), Amount::new(fixed));
        rule(
            Tested::Payer,
            kind,
            Consequence::Fee(FeeRate { merchant, fixed, rate: 0, most: None }),
        )
    }

    /// The submitted leg of an exchange of 100 between Ann and `other`, then its further leg. Ann's is in asset 1.
    fn exchange(other: AccountId, is_refund: bool) -> [Payment; 2] {
        let id = PaymentId::new(TIME, [7; 10]);
        let [near, far] = ["near", "far"].map(|name| account(AccountClass::Hf, name));
        let leg = |id, kind, debit, credit, asset| Payment {
            id,
            kind,
            debit,
            credit,
            amount: Amount::new(100),
            asset: AssetId::new(asset),
            reference: Reference::default(),
        };
        if is_refund {
            let kind = PaymentKind::Refund;
            [leg(id, kind, near, ann(), 1), leg(id.leg(1), kind, other, far, 2)]
        } else {
            [
                leg(id, PaymentKind::Payment, ann(), near, 1),
                leg(id.leg(1), PaymentKind::Payout, far, other, 2),
            ]
        }
    }

    fn replay_of(owner: Option<InstitutionId>, rules: Vec<Rule>) -> Replay {
        let policy = PolicyId { owner, name: "trial".parse().unwrap() };
        let release = Release { version: Some(1), ..Release::withdrawal(policy) };
        let released =
            ReleasedPolicy::new(release, vec![PolicyVersion { policy, version: 1, rules }]);
        Replay::new(released, Scope::Cluster, TIME..TIME.plus_ms(1))
    }

    /// The place, the account and the fees of each rule that applies. Ann has 115 before.
    fn findings(rules: Vec<Rule>, legs: [Payment; 2]) -> Vec<(u8, AccountId, Balance)> {
        let mut replay = replay_of(None, rules);
        replay.customers.entry(ann()).or_default().balance = 115;
        let receipt = Receipt {
            code: OutcomeCode::Committed,
            replay: false,
            detail: ExchangeStep::Accepted.to_detail(legs[0].id),
            previous_debit: Position::NONE,
            previous_credit: Position::NONE,
        };
        let event = |index, payment, stage| {
            let position = Position::new(BlockHeight::new(1), index).unwrap();
            Event { position, time: TIME, payment, receipt, stage }
        };
        let events = vec![event(0, legs[0], Stage::Submitted), event(1, legs[1], Stage::Leg)];
        replay.add(&BlockContent { time: TIME, events, operations: Vec::new() });
        replay
            .findings
            .into_iter()
            .map(|((place, account), it)| (place, account, it.fees))
            .collect()
    }

    fn of_ann(place: u8, fees: u128) -> Vec<(u8, AccountId, Balance)> {
        vec![(place, ann(), Balance::from(Amount::new(fees)))]
    }

    #[test]
    fn only_an_own_fee_within_the_period_counts_as_paid() {
        let (own, legs) = (Some(ann().institution()), [exchange(ann(), false)[0]]);
        let cases = [(None, TIME, 100), (own, TIME.minus_ms(1), 100), (own, TIME, 103)];
        for (owner, time, paid) in cases {
            let mut replay = replay_of(owner, vec![fee(PaymentKind::Payment, 3)]);
            let ruling = replay.rule_on(Tested::Payer, &legs, time);
            replay.record(Tested::Payer, &legs, time, &ruling);
            assert_eq!(replay.customers[&ann()].today, [paid, 0]);
        }
    }

    #[test]
    fn a_transaction_counts_whole_with_its_loan_or_not_at_all() {
        let [paid, loan] = exchange(ann(), false);
        let loan = Payment { asset: paid.asset, ..loan };
        let refusing = rule(Tested::Payee, PaymentKind::Payout, Consequence::Refuse);
        for (rule, totals) in [(fee(PaymentKind::Payment, 3), [200, 100]), (refusing, [0, 0])] {
            let mut replay = replay_of(None, vec![rule]);
            replay.transact(&[paid, paid], &[loan], TIME);
            assert_eq!(replay.customers[&ann()].today, totals);
            assert_eq!((replay.tested, replay.findings[&(0, ann())].payments), (1, 1));
        }
    }

    #[test]
    fn a_leg_from_a_hold_counts_only_as_the_hold() {
        let payment = exchange(ann(), false)[0];
        let hold = Receipt::refused(OutcomeCode::Held, Amount::ZERO);
        let [held, tip] = [Link::held_leg_detail(payment.id), Link::PartOf(payment.id).to_detail()]
            .map(|detail| Receipt::refused(OutcomeCode::Committed, detail));
        for (receipts, paid, tested) in [([hold, held, held], 100, 1), ([hold, held, tip], 200, 2)]
        {
            let mut replay = replay_of(None, vec![fee(PaymentKind::Payment, 3)]);
            let stages = [Stage::Submitted, Stage::Submitted, Stage::Leg];
            let (position, time) = (Position::NONE, TIME);
            let event = |(receipt, stage)| Event { position, time, payment, receipt, stage };
            let events = receipts.into_iter().zip(stages).map(event).collect();
            replay.add(&BlockContent { time, events, operations: Vec::new() });
            assert_eq!(replay.customers[&ann()].today, [paid, 0]);
            assert_eq!((replay.tested, replay.findings[&(0, ann())].payments), (tested, tested));
        }
    }

    /// The whole exchange is a transfer, and Ann's leg is a payment.
    #[test]
    fn the_payer_of_an_exchange_gets_one_ruling_for_its_leg_and_the_whole() {
        let (whole, leg) = (PaymentKind::Transfer, PaymentKind::Payment);
        let legs = exchange(account(AccountClass::User, "ben"), false);
        assert_eq!(findings(vec![fee(whole, 3), fee(leg, 10)], legs), of_ann(1, 10));
        assert_eq!(findings(vec![fee(leg, 3), fee(whole, 10)], legs), of_ann(1, 10));
        // Of equal fees the first rule's counts.
        assert_eq!(findings(vec![fee(leg, 10), fee(whole, 10)], legs), of_ann(0, 10));

        // The fee for the whole also lowers the balance that a rule about the leg reads.
        let mut lowest = rule(Tested::Payer, leg, Consequence::Refuse);
        lowest.when.balance_below = Some(Amount::new(10));
        assert_eq!(findings(vec![fee(whole, 5), lowest.clone()], legs), of_ann(0, 5));
        assert_eq!(findings(vec![fee(whole, 6), lowest], legs), of_ann(1, 0));
    }

    #[test]
    fn the_refund_of_an_exchange_is_a_payout_for_its_payee() {
        let legs = exchange(account(AccountClass::Hf, "shop"), true);
        let refusing = |kind| vec![rule(Tested::Payee, kind, Consequence::Refuse)];
        assert_eq!(findings(refusing(PaymentKind::Payout), legs), of_ann(0, 0));
        assert!(findings(refusing(PaymentKind::Refund), legs).is_empty());
    }
}
