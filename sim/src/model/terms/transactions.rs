//! Transactions: each check runs over all legs before the next, and all come before the first leg is paid.

mod funds;
mod reversals;

use std::collections::BTreeSet;

use tributary_chain::terms::{Funding, TransactionLeg, TransactionTerms};
use tributary_types::AccountClass::{Hf, Issuer, User};
use tributary_types::OutcomeCode::{
    AmountOverflow, ApprovalMissing, CreditAccountFrozen, FeeAboveMaximum, HoldNotOpen, IdReused,
    InsufficientFunds, Malformed, NoHeadroom, PolicyRefused, Unauthorized, WrongChain,
};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Link, PaymentKind, Receipt};

use self::funds::Funds;
use crate::features::charter::model::Business;
use crate::model::chain::{Chain, Refused, SignedPayment};

const LEGS_MAX: usize = 64;

type Leg = (Payment, Funding);

impl Chain {
    pub(super) fn transact(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &TransactionTerms,
    ) -> Result<Receipt, Refused> {
        let legs = legs_of(&signed.payment, terms).ok_or(Malformed)?;
        let outcome = self.run_legs(signed, terms, &legs);
        if outcome.is_err_and(|it| it.code == NoHeadroom) {
            legs.iter().for_each(|(leg, _)| self.postpone(leg));
        }
        outcome
            .map_err(|it| if is_private(it, &signed.payment, &legs) { it.code.into() } else { it })
    }

    /// Checks form and chain, and returns the account for which the sender of the submitted leg must act.
    pub(super) fn party_of_record(
        &self,
        own: &Payment,
        terms: &TransactionTerms,
    ) -> Result<AccountId, Refused> {
        let legs = legs_of(own, terms).ok_or(Malformed)?;
        self.check_chain_of(terms.account)?;
        Ok(if legs.iter().any(|it| it.0 == *own && is_held(it.1)) { own.credit } else { own.debit })
    }

    fn run_legs(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &TransactionTerms,
        legs: &[Leg],
    ) -> Result<Receipt, Refused> {
        let unheld: Vec<_> = legs.iter().filter(|it| !is_held(it.1)).map(|it| it.0).collect();
        self.check_chain_of(terms.account)?;
        self.check_authority(signed, legs)?;
        unheld.iter().try_for_each(|leg| self.check_turn(leg))?;
        self.check_held_legs(signed, legs)?;
        let sums = self.sums_after_reversal(terms, legs)?;
        for (leg, funding) in legs {
            let is_escrow = |id| self.terms.holds[&(leg.debit, id)].escrow.is_some();
            let is_spared = matches!(*funding, Funding::Hold(id) if is_escrow(id));
            self.parties_with(leg, if is_spared { Some(leg.debit) } else { charged_back(leg) })?;
        }
        for leg in &unheld {
            // A joint signature is that of the record's payer alone.
            self.holder(leg.debit).iter().try_for_each(|payer| {
                match leg.debit == signed.payment.debit {
                    true => self.check_owner(payer, signed),
                    false => self.check_single_owner(payer, signed),
                }
            })?;
        }
        let mut passed = self.check_transaction_policies(signed, &unheld)?;
        let fees: Vec<_> = passed.iter().flat_map(|it| &it.fees).map(|it| it.0).collect();
        let funds = self.find_funds(signed.payment.id, legs, &fees)?;
        let tested = funds.loans_by_debtor().filter(|_| charged_back(&signed.payment).is_none());
        let income: Vec<_> = tested.chain(&unheld).copied().collect();
        passed.extend(self.check_incomes(signed, &income)?);
        self.check_purses(&funds, &fees)?;
        if !unheld.is_empty() {
            self.check_headroom(&[unheld, fees].concat(), "clearing: no headroom, transaction")?;
        }

        let id = signed.payment.id;
        let link = if terms.reversal.is_some() { Link::ReversalIn(id) } else { Link::PartOf(id) };
        let receipt = self.pay_transaction(&signed.payment, legs, &funds, link);
        self.follow_all_policies(passed);
        sums.into_iter().for_each(|sum| self.keep_sum(sum));
        Ok(receipt)
    }

    /// A customer's transaction runs on its user chain, and a merchant's on the HF chain.
    fn check_chain_of(&self, account: AccountId) -> Result<(), Refused> {
        match (account.class(), self.is_hf()) {
            (User, false) | (Hf, true) => self.check_home(account),
            _ => Err(WrongChain.into()),
        }
    }

    fn check_authority(&mut self, signed: SignedPayment<'_>, legs: &[Leg]) -> Result<(), Refused> {
        let own = &signed.payment;
        for (leg, funding) in legs {
            let party = if is_held(*funding) { leg.credit } else { leg.debit };
            self.check_sender(signed.batch.institution, party, Business::Existing)?;
        }
        self.check_asset(own.asset)?;
        if legs.iter().any(|(leg, _)| leg.amount.get() > self.version().payment_max) {
            return Err(AmountOverflow.into());
        }
        let further = legs.len() - 1 + legs.iter().filter(|it| it.1 == Funding::Credit).count();
        if (1..).take(further).any(|number| self.ids.contains(own.id.leg(number))) {
            return Err(IdReused.into());
        }
        // Only a customer can have moved, and so have the issuer of another chain.
        if own.kind == PaymentKind::Redeem && !(self.shape.has_moves && own.debit.is_user()) {
            return self.check_home(own.credit);
        }
        self.open_issuer(own)
    }

    /// A hold can pay any merchant of its own merchant's institution.
    fn check_held_legs(&mut self, signed: SignedPayment<'_>, legs: &[Leg]) -> Result<(), Refused> {
        for (place, &(leg, funding)) in legs.iter().enumerate() {
            let Funding::Hold(id) = funding else { continue };
            let credit = self.terms.holds.get(&(leg.debit, id)).ok_or(HoldNotOpen)?.payment.credit;
            let hold = self.hold_between(&Payment { credit, ..leg }, id)?;
            self.check_escrow(signed, &hold)?;
            if leg.credit.institution() != credit.institution() {
                return Err(Unauthorized.into());
            }
            let so_far =
                legs[..=place].iter().filter(|it| (it.0.debit, it.1) == (leg.debit, funding));
            self.check_captured(signed, &hold, &leg, so_far.map(|it| it.0.amount.get()).sum())?;
            if self.is_hold_paused(&leg) {
                return Err(NoHeadroom.into());
            }
        }
        Ok(())
    }

    /// Pays the legs in their order, each after its loan. Returns the receipt of `own`.
    fn pay_transaction(
        &mut self,
        own: &Payment,
        legs: &[Leg],
        funds: &Funds,
        link: Link,
    ) -> Receipt {
        let mut receipt = None;
        for (place, (leg, funding)) in legs.iter().enumerate() {
            if let Funding::Hold(id) = *funding {
                self.release_hold(leg.debit, id, leg.amount.get());
            }
            if let Some(loan) = funds.loans.get(&place) {
                self.pay_loan(loan, own.id);
            }
            let detail =
                if is_held(*funding) { Link::held_leg_detail(own.id) } else { link.to_detail() };
            if leg == own {
                receipt = Some(Receipt { detail, ..self.move_money(leg, self.block.position()) });
            } else {
                self.pay_added_leg(leg, link);
                self.block.late.last_mut().expect("the leg is paid").1.detail = detail;
            }
        }
        funds.drawn_floats().for_each(|it| self.spend_grant(it.id, it.need));
        receipt.expect("the record is one of the legs")
    }
}

/// Whether the detail may tell a reader of the record about an account that is not its own.
fn is_private(refused: Refused, own: &Payment, legs: &[Leg]) -> bool {
    let payers = legs.iter().map(|it| it.0.debit);
    let parties = payers.clone().chain(legs.iter().map(|it| it.0.credit));
    let (side, tested): (_, Vec<_>) = match refused.code {
        InsufficientFunds | PolicyRefused | ApprovalMissing | FeeAboveMaximum => {
            (own.debit, payers.collect())
        }
        CreditAccountFrozen => (own.credit, parties.filter(|it| it.is_user()).collect()),
        _ => return false,
    };
    tested
        .iter()
        .any(|it| if side.is_user() { it.institution() != side.institution() } else { *it != side })
}

const fn is_held(funding: Funding) -> bool {
    matches!(funding, Funding::Hold(_))
}

/// The account whose top-up the leg reverses. Its freeze does not count.
fn charged_back(leg: &Payment) -> Option<AccountId> {
    (leg.kind == PaymentKind::Redeem).then_some(leg.debit)
}

/// `None` if the terms are malformed, or if `own` is not the leg to submit.
fn legs_of(own: &Payment, terms: &TransactionTerms) -> Option<Vec<Leg>> {
    is_well_formed(terms).then_some(())?;
    let paid = terms.legs.iter().position(|it| it.payer == terms.account);
    let received = terms.legs.iter().position(|it| it.payee == terms.account);
    let (submitted, mut numbers, mut legs) = (paid.or(received).unwrap_or(0), 1_u16.., Vec::new());
    for (place, leg) in terms.legs.iter().enumerate() {
        let TransactionLeg { payer: debit, payee: credit, amount, funding, .. } = *leg;
        let id = if place == submitted { own.id } else { own.id.leg(numbers.next()?) };
        let kind = match (debit.class(), credit.class()) {
            (_, Issuer) => PaymentKind::Redeem,
            (User, Hf) => PaymentKind::Payment,
            (Hf, User) if terms.reversal.is_some() => PaymentKind::Refund,
            (Hf, User) => PaymentKind::Payout,
            _ => PaymentKind::Transfer,
        };
        legs.push((Payment { id, kind, debit, credit, amount, ..*own }, funding));
    }
    (legs[submitted].0 == *own).then_some(legs)
}

fn is_well_formed(TransactionTerms { account, legs, reversal }: &TransactionTerms) -> bool {
    let is_party = |id: AccountId| {
        id.is_merchant() || id.is_user() && account.is_user() && id.slot() == account.slot()
    };
    let fits = |leg: &TransactionLeg| {
        let is_chargeback = reversal.is_some() && legs.len() == 1 && leg.payee.class() == Issuer;
        let may_be_held = reversal.is_none() && leg.payer.is_user() && leg.payee.is_merchant();
        let is_proxy = account.is_user() && leg.payer.is_merchant();
        !leg.amount.is_zero()
            && leg.payer != leg.payee
            && is_party(leg.payer)
            && (is_party(leg.payee) || is_chargeback)
            && (may_be_held || !is_held(leg.funding))
            && (!is_proxy
                || legs.iter().all(|it| it.payer != leg.payer || it.funding == leg.funding))
    };
    let sponsors = legs.iter().filter(|it| !is_held(it.funding)).map(|it| it.payer.institution());
    let fits_purpose = match reversal {
        Some(reversal) => {
            let ids: BTreeSet<_> =
                reversal.originals.iter().map(|it| it.record.id_bytes()).collect();
            [ids.len(), reversal.originals.len()] == [legs.len(); 2]
        }
        None => legs.iter().any(|it| [it.payer, it.payee].contains(account)),
    };
    (1..=LEGS_MAX).contains(&legs.len())
        && is_party(*account)
        && legs.iter().all(fits)
        && BTreeSet::from_iter(sponsors).len() <= 1
        && fits_purpose
}
