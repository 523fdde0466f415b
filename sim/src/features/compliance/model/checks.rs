//! Applies the policies to a payment: the payer's refusals, the payee's, approvals, and then fees.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use tributary_chain::AccountStatus;
use tributary_chain::policy::rule::{Consequence, Tested};
use tributary_chain::terms::Purpose;
use tributary_types::OutcomeCode::{
    ApprovalMissing, CreditAccountFrozen, FeeAboveMaximum, IdReused, PolicyRefused,
};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, Domain, Link, OutcomeCode, PaymentId, PaymentKind, PublicKey,
    Reference,
};

use super::rules::{After, Bound, applies, fee_for, reads_totals, sum_of};
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::payments::check_available;

const SIGNATURES_MAX: usize = 32;

/// What follows once the payment is accepted.
#[derive(Debug, Clone, Default)]
pub(crate) struct Passed {
    /// The customers under a rule that reads their counters.
    pub(super) counted: Vec<AccountId>,
    pub(super) paid: Option<(AccountId, u128)>,
    received: Option<(AccountId, u128)>,
    pub(crate) fees: Vec<(Payment, PaymentId)>,
}

/// What the payer's rules say of a payment.
pub(super) struct Ruling {
    pub(super) applying: Vec<Bound>,
    pub(super) fees: Vec<Payment>,
    /// The part of the fees that counts as paid.
    own_fee: u128,
    reads_totals: bool,
}

impl Ruling {
    /// Adds what follows for the payer of `legs`, in the request with this id.
    pub(super) fn add_to(self, mut passed: Passed, id: PaymentId, legs: &[Payment]) -> Passed {
        passed.paid = Some((legs[0].debit, sum_of(legs) + self.own_fee));
        passed.fees = self.fees.into_iter().map(|fee| (fee, id)).collect();
        passed.counted.extend(self.reads_totals.then_some(legs[0].debit));
        passed
    }

    pub(super) fn refusal(&self) -> Option<&Bound> {
        self.applying.iter().find(|it| it.rule.then == Consequence::Refuse)
    }
}

impl Chain {
    /// For a payment of a batch. `legs` has it, or all legs of its split.
    pub(crate) fn check_policies(
        &mut self,
        signed: SignedPayment<'_>,
        legs: &[Payment],
    ) -> Result<Passed, Refused> {
        let is_proved = matches!(signed.terms.map(|it| &it.purpose), Some(Purpose::Refund(_)));
        let legs: &[_] = &legs.iter().map(|it| as_tested(it, is_proved)).collect::<Vec<_>>();
        let (payment, ruling) = (&legs[0], self.rule_on_payer(legs));
        if let Some(rule) = ruling.refusal() {
            self.block.seen.extend([line_of_refusal(rule), line_of_purpose(signed)]);
            self.block.seen.extend(rule.is_of_canary.then_some("policies: refused by a canary"));
            return Err(refused_by(rule, PolicyRefused));
        }
        let passed = match self.check_payee(payment, "policies: payee refused") {
            Err(refused) if signed.batch.institution != payment.credit.institution() => {
                self.block.seen.push("policies: payee's rule kept from the sender");
                return Err(refused.code.into());
            }
            checked => checked?,
        };
        self.check_approvals(signed, &ruling.applying)?;
        self.charge(signed, legs, ruling, passed)
    }

    pub(super) fn rule_on_payer(&mut self, legs: &[Payment]) -> Ruling {
        let (payment, in_force) = (&legs[0], &self.compliance.in_force);
        let rules = match payment.debit.class() {
            AccountClass::User => in_force.rules_of(payment.debit, payment.asset, Tested::Payer),
            AccountClass::Hf => in_force.rules_of(payment.debit, payment.asset, Tested::Merchant),
            _ => Vec::new(),
        };
        let is_counted = rules.iter().any(|it| reads_totals(&it.rule.when));
        let rules = self.unrelieved(legs, rules);
        let after = self.after_paying(payment.debit, sum_of(legs));
        let mut applying: Vec<_> =
            rules.iter().filter(|it| applies(&it.rule.when, legs, &after)).cloned().collect();
        if payment.debit.class() == AccountClass::Issuer {
            applying = self.rules_on_issue(payment);
        }
        let mut fees = self.fees_of(legs, &rules, &after);
        let (own_fee, of_fee) =
            self.test_own_fee(legs, &rules, &after, &mut fees).unwrap_or_default();
        let after = After { balance: after.balance.saturating_sub(sum_of(&fees)), ..after };
        applying.extend(rules.iter().filter(|it| applies(&it.rule.when, legs, &after)).cloned());
        applying.extend(of_fee);
        Ruling { applying, fees, own_fee, reads_totals: is_counted }
    }

    /// The pay-out of a leaver's account is spared its rules, and after a waiver the limits and fees.
    fn unrelieved(&mut self, legs: &[Payment], mut rules: Vec<Bound>) -> Vec<Bound> {
        let [Payment { kind: PaymentKind::Redeem, debit, credit, asset, .. }] = *legs else {
            return rules;
        };
        let successor = self.governance.successor_of(debit.institution());
        if !self.version().frees_leavers
            || successor.is_none()
            || ![successor, self.clearing.issuer(asset)].contains(&Some(credit.institution()))
        {
            return rules;
        }
        let is_waived = self.governance.consortium.waived.contains(&debit.institution());
        let count = rules.len();
        rules.retain(|Bound { rule, is_of_cluster, .. }| {
            let it = &rule.when;
            let of_account = [it.today_above, it.month_above, it.balance_above, it.balance_below];
            let mut bounds = of_account.into_iter().chain([it.amount_above, it.amount_at_most]);
            let can_be_waived = match rule.then {
                Consequence::Refuse => bounds.any(|it| it > Some(Amount::ZERO)),
                Consequence::Fee(_) => true,
                Consequence::Approval(_) => false,
            };
            *is_of_cluster && !(is_waived && can_be_waived)
        });
        self.block.seen.extend((rules.len() < count).then_some("policies: pay-out relieved"));
        rules
    }

    /// Checks the fees, and adds what follows for the payer to what has `passed` for the payee.
    pub(super) fn charge(
        &mut self,
        signed: SignedPayment<'_>,
        legs: &[Payment],
        ruling: Ruling,
        passed: Passed,
    ) -> Result<Passed, Refused> {
        self.check_fees(signed, legs, &ruling.fees)?;
        Ok(ruling.add_to(passed, legs[0].id, legs))
    }

    pub(crate) fn check_waiting(&mut self, refund: &Payment) -> Result<Passed, Refused> {
        let tested = as_tested(refund, self.terms.names_payment(refund.id));
        self.check_embargo(&tested).map_err(|it| it.code)?;
        self.check_payee(&tested, "policies: waiting refund refused")
    }

    /// Only a customer of this chain is tested. `line` counts its refusal.
    pub(crate) fn check_payee(
        &mut self,
        payment: &Payment,
        line: &'static str,
    ) -> Result<Passed, Refused> {
        self.check_income(&[*payment], line)
    }

    /// As [`Chain::check_payee`], for several legs to one payee.
    pub(super) fn check_income(
        &mut self,
        legs: &[Payment],
        line: &'static str,
    ) -> Result<Passed, Refused> {
        let (id, amount) = (legs[0].credit, sum_of(legs));
        let is_here = id.class() == AccountClass::User && self.elsewhere(id).is_none();
        let Some(account) = self.accounts.get(&id).filter(|_| is_here) else {
            return Ok(Passed::default());
        };
        let rules = self.compliance.in_force.rules_of(id, legs[0].asset, Tested::Payee);
        let counters = account.counters.unwrap_or_default().at(self.block.time);
        let may_return = self.in_transit.values().flatten().filter(|it| it.debit == id);
        let may_return: u128 = may_return.map(|it| it.amount.get()).sum();
        let after = After {
            amount,
            level: account.profile.level,
            tags: account.profile.tags.clone(),
            today: counters.received_today + amount,
            month: counters.received_this_month + amount,
            balance: account.credits - account.debits + may_return + amount,
        };
        if let Some(rule) = rules.iter().find(|it| applies(&it.rule.when, legs, &after)) {
            self.block.seen.push(line);
            return Err(refused_by(rule, CreditAccountFrozen));
        }
        let counted = rules.iter().any(|it| reads_totals(&it.rule.when)).then_some(id);
        let (counted, received) = (Vec::from_iter(counted), Some((id, amount)));
        Ok(Passed { counted, received, ..Passed::default() })
    }

    /// The payment or hold has been made.
    pub(crate) fn follow_policies(&mut self, passed: Passed) {
        passed.counted.into_iter().for_each(|id| self.start_counters(id));
        passed.paid.into_iter().for_each(|(id, amount)| self.count_paid(id, amount));
        passed.received.into_iter().for_each(|(id, amount)| self.count_received(id, amount));
        if passed.fees.len() > 1 {
            self.block.seen.push("policies: fees of cluster and institution");
        }
        for (fee, of) in passed.fees {
            self.block.seen.push("policies: fee paid");
            self.pay_added_leg(&fee, Link::FeeOf(of));
        }
    }

    pub(super) fn after_paying(&self, id: AccountId, amount: u128) -> After {
        let Some(account) = self.accounts.get(&id).filter(|_| id.class() == AccountClass::User)
        else {
            return After { amount, ..After::default() };
        };
        let counters = account.counters.unwrap_or_default().at(self.block.time);
        After {
            amount,
            level: account.profile.level,
            tags: account.profile.tags.clone(),
            today: counters.paid_today + amount,
            month: counters.paid_this_month + amount,
            balance: self.own_money(id).saturating_sub(amount),
        }
    }

    /// Of the cluster's rules and of the institution's, the first with a fee counts. If the legs of a split have
    /// different ones, the dearest of those that can be paid does.
    pub(super) fn fees_of(
        &mut self,
        legs: &[Payment],
        rules: &[Bound],
        after: &After,
    ) -> Vec<Payment> {
        let (first, mut fees) = (legs[0], Vec::new());
        for is_of_cluster in [true, false] {
            let own = rules.iter().filter(|it| it.is_of_cluster == is_of_cluster);
            let rates = [legs].into_iter().chain(legs.chunks(1)).filter_map(|part| {
                own.clone().find_map(|it| match it.rule.then {
                    Consequence::Fee(rate) if applies(&it.rule.when, part, after) => Some(rate),
                    _ => None,
                })
            });
            let (payable, waived): (Vec<_>, Vec<_>) = rates.partition(|rate| {
                let (proxy, sponsor) =
                    (self.proxies.get(&rate.merchant), rate.merchant.institution());
                let fee = Payment { kind: PaymentKind::Payment, credit: rate.merchant, ..first };
                proxy.is_some_and(|it| (it.asset, it.status) == (first.asset, AccountStatus::Open))
                    && self.check_embargo(&fee).is_ok()
                    && !self.governance.is_suspended(sponsor)
                    && self.governance.successor_of(sponsor).is_none()
            });
            self.block.seen.extend(waived.first().map(|_| "policies: fee waived"));
            let rate = payable.into_iter().min_by_key(|it| Reverse(fee_for(it, after.amount)));
            let Some(rate) = rate else { continue };
            let (credit, amount) = (rate.merchant, Amount::new(fee_for(&rate, sum_of(legs))));
            if amount > Amount::ZERO {
                let id = first.id.fee(u16::from(!fees.is_empty()));
                let (kind, reference) = (PaymentKind::Payment, Reference::default());
                fees.push(Payment { id, kind, credit, amount, reference, ..first });
            }
        }
        fees
    }

    fn check_fees(
        &mut self,
        signed: SignedPayment<'_>,
        legs: &[Payment],
        fees: &[Payment],
    ) -> Result<(), Refused> {
        let Some(payer) = fees.first().and_then(|it| self.holder(it.debit)) else { return Ok(()) };
        self.check_fee_max(signed, fees[0].debit, sum_of(fees))?;
        let all = [legs, fees].concat();
        check_available(&payer, sum_of(&all))?;
        if fees.iter().any(|it| self.ids.contains(it.id)) {
            return Err(IdReused.into());
        }
        self.check_headroom(&all, "clearing: no headroom, with fees")
    }

    /// `detail` is the sum of the request's fees.
    pub(super) fn check_fee_max(
        &mut self,
        signed: SignedPayment<'_>,
        payer: AccountId,
        detail: u128,
    ) -> Result<(), Refused> {
        let owner = self.accounts.get(&payer).and_then(|it| it.owner);
        let line = match signed.terms.and_then(|it| it.fee_max) {
            Some(most) => (detail > most.get()).then_some("policies: fee above the maximum"),
            None => owner.map(|_| "policies: fee without the owner's consent"),
        };
        self.block.seen.extend(line);
        if line.is_some() { Err(Refused { code: FeeAboveMaximum, detail }) } else { Ok(()) }
    }

    pub(super) fn check_approvals(
        &mut self,
        signed: SignedPayment<'_>,
        applying: &[Bound],
    ) -> Result<(), Refused> {
        let mut approvers = None;
        for rule in applying {
            let Consequence::Approval(signers) = &rule.rule.then else { continue };
            let given = approvers.get_or_insert_with(|| self.approvers(signed).unwrap_or_default());
            if given.iter().filter(|it| signers.keys.contains(it)).count()
                < signers.threshold.into()
            {
                self.block.seen.push("policies: approval missing");
                return Err(refused_by(rule, ApprovalMissing));
            }
        }
        self.block.seen.extend(approvers.map(|_| "policies: approved"));
        Ok(())
    }

    /// A wrong signature does not spoil the others.
    pub(crate) fn approvers(&self, signed: SignedPayment<'_>) -> Option<BTreeSet<PublicKey>> {
        let (terms, approval) = (signed.terms?, signed.terms?.approval.as_deref()?);
        let expires = approval.expires;
        if self.block.time >= expires
            || signed.payment.id.time() >= expires
            || signed.key_until? < expires.plus_ms(self.rules.id_window_back_ms)
            || approval.signatures.len() > SIGNATURES_MAX
        {
            return None;
        }
        let sender = (self.rules.cluster, signed.batch.institution);
        let message =
            Domain::Approval.hash_value(&(sender, (terms.content(signed.record), expires)));
        let valid =
            approval.signatures.iter().filter(|it| it.key.verifies(&message, &it.signature));
        Some(valid.map(|it| it.key).collect())
    }
}

/// A refund without the proof of its payment counts as a payout.
fn as_tested(payment: &Payment, is_proved: bool) -> Payment {
    match payment.kind {
        PaymentKind::Refund if !is_proved => Payment { kind: PaymentKind::Payout, ..*payment },
        _ => *payment,
    }
}

pub(super) fn refused_by(Bound { id, .. }: &Bound, code: OutcomeCode) -> Refused {
    let place = (u128::from(id.version) << 8) + u128::from(id.rule);
    Refused { code, detail: (1 << 104) + (u128::from(id.policy) << 40) + place }
}

fn line_of_refusal(Bound { rule, .. }: &Bound) -> &'static str {
    let when = &rule.when;
    match rule.tests {
        Tested::Merchant => "policies: refused, a merchant's rule",
        _ if when.today_above.is_some() => "policies: refused, limit of the day",
        _ if when.month_above.is_some() => "policies: refused, limit of the month",
        _ if when.balance_below.is_some() => "policies: refused, lowest balance",
        _ if !when.tags.is_empty() => "policies: refused, tag",
        _ => "policies: refused, limit of one payment",
    }
}

fn line_of_purpose(signed: SignedPayment<'_>) -> &'static str {
    match signed.terms.map(|it| &it.purpose) {
        Some(Purpose::Hold { .. } | Purpose::Escrow(_)) => "policies: hold refused",
        Some(Purpose::Split(_)) => "policies: split refused",
        _ => "policies: payment refused",
    }
}
