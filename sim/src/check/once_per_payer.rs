//! An id is decided once for each payer, over all chains. Where a merchant or issuer pays a user,
//! that user counts as the payer. A transfer is credited or returned, never both.

use std::collections::BTreeMap;

use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, OutcomeCode, PaymentId, Receipt};

use super::outcomes::{Origin, is_added_leg, routed_by};

#[derive(Debug, Default)]
pub struct OncePerPayer(BTreeMap<(AccountId, PaymentId), Decision>);

#[derive(Debug, Clone, Copy)]
struct Decision {
    chain: ChainId,
    code: OutcomeCode,
    /// `None` for an operation.
    payment: Option<Payment>,
    /// The outcome of a transfer on the payee's chain.
    at_payee: Option<OutcomeCode>,
}

/// What an outcome does to the accounts of its payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Booking {
    Nothing,
    Debit,
    Credit,
    DebitAndCredit,
    /// The payer is credited.
    Return,
}

impl OncePerPayer {
    /// Checks an outcome that is kept and is no replay.
    pub fn payment(
        &mut self,
        chain: ChainId,
        payment: &Payment,
        receipt: &Receipt,
        origin: Origin<'_>,
    ) -> Result<Booking, String> {
        let key = (routed_by(payment, origin.terms).1, payment.id);
        let code = receipt.code;
        if origin.institution.is_some() || is_added_leg(receipt) {
            self.decide(key, Decision { chain, code, payment: Some(*payment), at_payee: None })?;
            return Ok(match code {
                OutcomeCode::Committed => Booking::DebitAndCredit,
                OutcomeCode::InTransit => Booking::Debit,
                _ => Booking::Nothing,
            });
        }
        let first = self.0.get_mut(&key).filter(|first| first.payment == Some(*payment));
        let first = first.ok_or_else(|| format!("{code} for {payment:?}, which never began"))?;
        let (before, is_paid) = (*first, code.is_committed());
        if chain == first.chain {
            first.code = code;
        } else {
            first.at_payee = Some(code);
        }
        Ok(match (before.code, chain == before.chain, before.at_payee) {
            (OutcomeCode::AwaitingFunds, true, None) if is_paid => Booking::DebitAndCredit,
            (OutcomeCode::AwaitingFunds, true, None) => Booking::Nothing,
            // On the payer's chain, if the payee has moved there.
            (OutcomeCode::InTransit, _, None) if is_paid => Booking::Credit,
            (OutcomeCode::InTransit, false, None) => Booking::Nothing,
            (OutcomeCode::InTransit, true, Some(told)) if is_paid && told == code => {
                Booking::Nothing
            }
            (OutcomeCode::InTransit, true, told) if told.is_none_or(|it| it == code) => {
                Booking::Return
            }
            _ => return Err(format!("{code} on chain {chain} after {before:?}")),
        })
    }

    /// The same for an operation on a user account.
    pub fn operation(
        &mut self,
        chain: ChainId,
        key: (AccountId, PaymentId),
        code: OutcomeCode,
    ) -> Result<(), String> {
        self.decide(key, Decision { chain, code, payment: None, at_payee: None })
    }

    /// Every payment with its latest outcome on the chain that executed it.
    pub fn payments(&self) -> impl Iterator<Item = (&Payment, OutcomeCode)> {
        self.0.values().filter_map(|it| Some((it.payment.as_ref()?, it.code)))
    }

    fn decide(&mut self, key: (AccountId, PaymentId), decision: Decision) -> Result<(), String> {
        use OutcomeCode::{AmountZero, KindMismatch, SameAccount};
        // These concern the form alone. A chain gives them also for a payer of another chain.
        if matches!(decision.code, AmountZero | KindMismatch | SameAccount) {
            return Ok(());
        }
        match self.0.insert(key, decision) {
            Some(first) => Err(format!("{} id {}: {decision:?} after {first:?}", key.0, key.1)),
            None => Ok(()),
        }
    }
}
