//! Transactions: legs with their own payers and payees, booked in order, all or none.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, PaymentId, PaymentKind, PaymentRecord,
    Receipt, Reference, canonical,
};

use super::{ProvedPayment, SPLIT_LEGS_MAX};
use crate::merkle::MerklePath;

/// Most legs of one transaction, without its loans and fees.
pub const TRANSACTION_LEGS_MAX: usize = SPLIT_LEGS_MAX;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionTerms {
    /// Its chain executes the transaction, and it scopes the idempotency key.
    pub account: AccountId,
    pub legs: Vec<TransactionLeg>,
    /// If present, every leg gives back money of an earlier payment.
    pub reversal: Option<Box<Reversal>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionLeg {
    /// A word such as `tip`. Labels may repeat, and the ledger reads none.
    pub label: AccountName,
    pub payer: AccountId,
    pub payee: AccountId,
    pub amount: Amount,
    pub funding: Funding,
}
canonical!(TransactionLeg {
    label: AccountName,
    payer: AccountId,
    payee: AccountId,
    amount: Amount,
    funding: Funding,
});

/// Where the payer of a leg takes the money from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Funding {
    Balance,
    /// The balance first, then a loan on the payer's credit line.
    Credit,
    Hold(PaymentId),
}

/// The payments that a transaction reverses, with their proofs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reversal {
    /// It proves the block of all originals, and may be one of them.
    pub anchor: ProvedPayment,
    /// One for each leg, in the order of the legs.
    pub originals: Vec<ReversedLeg>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReversedLeg {
    pub record: PaymentRecord,
    pub receipt: Receipt,
    /// The path in the anchor's tree.
    pub path: MerklePath,
    /// If present, the payment's earlier refunds and reversals must sum to this.
    pub refunded_before: Option<Amount>,
}
canonical!(ReversedLeg {
    record: PaymentRecord,
    receipt: Receipt,
    path: MerklePath,
    refunded_before: Option<Amount>,
});

/// Why no chain takes a transaction. A number is the index of a leg.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum TransactionError {
    #[error("give 1 to {TRANSACTION_LEGS_MAX} legs, and in a reversal one original for each")]
    Count,
    #[error(
        "legs[{0}] needs an amount above zero, and two different customers or merchants: \
         send a top-up or withdrawal by itself"
    )]
    Leg(usize),
    #[error(
        "name one of the transaction's customers as its account, or one of its merchants if it \
         has no customer"
    )]
    Account,
    #[error(
        "the customer {0} is in another slot, so the transaction could need two shards: open the \
         second account beside the first, or send one transaction for each customer and pass \
         the money through a merchant"
    )]
    TwoShards(AccountId),
    #[error(
        "the payer of legs[{0}] is at another institution than an earlier payer: let the other \
         institution place a hold"
    )]
    TwoInstitutions(usize),
    #[error(
        "legs[{0}] cannot draw on a hold: use one only from a customer to a merchant, and not \
         in a reversal"
    )]
    Hold(usize),
    #[error("ask for credit in all legs of the merchant that pays legs[{0}], or in none of them")]
    MixedCredit(usize),
    #[error("legs[{0}] reverses the same payment as an earlier leg: make them one leg")]
    Repeated(usize),
}

impl TransactionLeg {
    /// Whether a hold pays this leg.
    #[inline]
    #[must_use]
    pub const fn has_hold(&self) -> bool {
        matches!(self.funding, Funding::Hold(_))
    }
}

impl TransactionTerms {
    /// Checks the form. The result depends on no state, and not on where slots are.
    ///
    /// # Errors
    /// The first [`TransactionError`] that applies, in the order of its variants.
    pub fn check(&self) -> Result<(), TransactionError> {
        let (legs, is_reversal) = (&self.legs, self.reversal.is_some());
        if !(1..=TRANSACTION_LEGS_MAX).contains(&legs.len())
            || self.reversal.as_ref().is_some_and(|it| it.originals.len() != legs.len())
        {
            return Err(TransactionError::Count);
        }
        let may_redeem = is_reversal && legs.len() == 1;
        self.check_legs(TransactionError::Leg, |_, leg| {
            let redeems = may_redeem && leg.payee.class() == AccountClass::Issuer;
            !leg.amount.is_zero()
                && leg.payer != leg.payee
                && can_be_party(leg.payer)
                && (can_be_party(leg.payee) || redeems)
        })?;
        self.check_account()?;
        let sender = self.sender();
        self.check_legs(TransactionError::TwoInstitutions, |_, leg| {
            leg.has_hold() || leg.payer.has_sponsor_of(sender)
        })?;
        self.check_legs(TransactionError::Hold, |_, leg| {
            !leg.has_hold() || leg.payer.is_user() && leg.payee.is_merchant() && !is_reversal
        })?;
        if self.account.is_user() {
            // A proxy makes one claim for all its legs, on credit or not.
            self.check_legs(TransactionError::MixedCredit, |index, leg| {
                let mut earlier = legs[..index].iter().filter(|it| it.payer == leg.payer);
                leg.payer.is_user() || earlier.all(|it| it.funding == leg.funding)
            })?;
        }
        let Some(reversal) = &self.reversal else { return Ok(()) };
        self.check_legs(TransactionError::Repeated, |index, _| {
            let id = reversal.originals[index].record.id_bytes();
            reversal.originals[..index].iter().all(|it| it.record.id_bytes() != id)
        })
    }

    fn check_legs(
        &self,
        error: fn(usize) -> TransactionError,
        is_right: impl Fn(usize, &TransactionLeg) -> bool,
    ) -> Result<(), TransactionError> {
        let wrong = self.legs.iter().enumerate().find(|&(index, leg)| !is_right(index, leg));
        wrong.map_or(Ok(()), |(index, _)| Err(error(index)))
    }

    fn check_account(&self) -> Result<(), TransactionError> {
        let account = self.account;
        let parties = || self.legs.iter().flat_map(|leg| [leg.payer, leg.payee]);
        let is_named = self.reversal.is_some() || parties().any(|it| it == account);
        let fits = account.is_user() || account.is_merchant() && !parties().any(AccountId::is_user);
        if !(is_named && fits) {
            return Err(TransactionError::Account);
        }
        let apart = parties().find(|it| it.is_user() && it.slot_field() != account.slot_field());
        apart.map_or(Ok(()), |customer| Err(TransactionError::TwoShards(customer)))
    }

    /// The index of the leg that is the batch's record: the first that `account` pays, else the first
    /// that pays it, else 0.
    #[must_use]
    pub fn submitted(&self) -> usize {
        let paid = self.legs.iter().position(|leg| leg.payer == self.account);
        paid.or_else(|| self.legs.iter().position(|leg| leg.payee == self.account)).unwrap_or(0)
    }

    /// The legs as payments, in order. The submitted one has `id`, and the others count from `id.leg(1)`.
    #[must_use]
    pub fn payments(&self, id: PaymentId, asset: AssetId, reference: Reference) -> Vec<Payment> {
        let submitted = self.submitted();
        let payments = (0..u16::MAX).zip(&self.legs).map(|(index, leg)| {
            let id = match usize::from(index).cmp(&submitted) {
                std::cmp::Ordering::Less => id.leg(index + 1),
                std::cmp::Ordering::Equal => id,
                std::cmp::Ordering::Greater => id.leg(index),
            };
            let (debit, credit) = (leg.payer, leg.payee);
            let kind = match PaymentKind::between(debit, credit) {
                PaymentKind::Refund if self.reversal.is_none() => PaymentKind::Payout,
                kind => kind,
            };
            Payment { id, kind, debit, credit, amount: leg.amount, asset, reference }
        });
        payments.collect()
    }

    /// The legs besides the submitted one, and a loan for each leg that asks for credit.
    #[inline(never)]
    #[must_use]
    pub fn further_legs(&self) -> usize {
        let loans = self.legs.iter().filter(|leg| leg.funding == Funding::Credit);
        self.legs.len().saturating_sub(1) + loans.count()
    }

    /// The account whose institution submits it: the first payer without a hold, else the first payee.
    #[must_use]
    pub fn sender(&self) -> AccountId {
        let payer = self.legs.iter().find(|leg| !leg.has_hold()).map(|leg| leg.payer);
        payer.or_else(|| self.legs.first().map(|leg| leg.payee)).unwrap_or(self.account)
    }
}

const fn can_be_party(account: AccountId) -> bool {
    account.is_user() || account.is_merchant()
}
