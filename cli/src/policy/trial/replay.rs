//! Passes the blocks of a warehouse through one policy, with each customer's profile, totals and balance as of then.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;
use std::slice::from_ref;

use tributary_chain::policy::profile::{day_of, month_of};
use tributary_chain::terms::end_to_end;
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
    /// The accepted payments of the period. A split or an exchange is one.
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
        // The further legs of a split come at the end of its block.
        let mut splits = BTreeMap::<_, Vec<_>>::new();
        for event in &block.events {
            if let Some(Link::LegOf(first)) = event.receipt.link() {
                splits.entry(first).or_default().push(event.payment);
            }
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
            self.pay(event, legs.map_or(from_ref(&payment), Vec::as_slice));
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

    fn pay(&mut self, event: &Event, legs: &[Payment]) {
        let Event { payment, receipt, time, .. } = *event;
        let (code, step) = (receipt.code, receipt.exchange_step());
        let is_submitted = event.stage == Stage::Submitted;
        let is_accepted = (is_submitted || step == Some(ExchangeStep::Accepted))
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
        if is_credited && !is_stopped && !was_stopped {
            let of_payee = self.rule_on_event(Tested::Payee, event, legs);
            // Within one chain, the payee's refusal leaves the payer untouched.
            ruling.take_if(|_| of_payee.refusal.is_some());
            self.record(Tested::Payee, legs, time, &of_payee);
        }
        if let Some((tested, ruling)) = ruling {
            self.record(tested, legs, time, &ruling);
        }
        for (account, change) in event.movements().filter(|it| it.0.is_user()) {
            let balance = &mut self.customers.entry(account).or_default().balance;
            *balance = balance.saturating_add(change);
        }
    }

    /// As a chain does, it tests each end of an exchange for its leg and for the payment between both ends.
    fn rule_on_event(&mut self, tested: Tested, event: &Event, legs: &[Payment]) -> Ruling {
        let (mut leg, time) = (event.payment, event.time);
        if event.receipt.exchange_step().is_none() {
            return self.rule_on(tested, legs, time);
        }
        let ends = self.exchanges.get(&leg.id);
        let whole = ends.filter(|it| it[tested_account(tested, legs).1] == leg);
        let whole = whole.map(|[first, last]| end_to_end(first, last, &leg));
        if tested == Tested::Merchant {
            leg.kind =
                if leg.credit.is_user() { PaymentKind::Payout } else { PaymentKind::Transfer };
        }
        let of_leg = self.rule_on(tested, from_ref(&leg), time);
        let Some(whole) = whole else { return of_leg };
        let mut ruling = self.rule_on(tested, from_ref(&whole), time);
        ruling.refusal = ruling.refusal.or(of_leg.refusal);
        if of_leg.fee_sum() > ruling.fee_sum() {
            ruling.fees = of_leg.fees;
        }
        ruling.approvals.retain(|it| !of_leg.approvals.contains(it));
        ruling.approvals.extend(of_leg.approvals);
        ruling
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
            let customer = self.customers.entry(account).or_default();
            for total in [&mut customer.today[side], &mut customer.month[side]] {
                *total = total.saturating_add(amount);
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
