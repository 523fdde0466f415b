//! Why a payment or operation was refused, in words for people.

use std::collections::BTreeSet;

use tokio::time::{Instant, timeout_at};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, Detail, OutcomeCode, PaymentId, PaymentKind, Receipt,
};

use crate::admin::clock::ClockOffset;
use crate::connect::client::Client;
use crate::pay::status::PayError;
use crate::{Funding, Key, Request};

const DAY_SECONDS: u64 = 24 * 3_600;

impl PayError {
    /// The same error for a reader who may not learn how much money `payer` has, or which of its limits it has
    /// reached.
    #[must_use]
    pub fn without_balance(mut self, payer: AccountId) -> Self {
        if let Self::Refused { code, reason, outcome, .. } = &mut self
            && (matches!(outcome.receipt.detail(), Detail::Available(_) | Detail::Rule(_))
                || *code == OutcomeCode::PolicyRefused)
        {
            *reason = about_payer(payer, *code);
            outcome.receipt = Receipt::repeating(*code, outcome.position);
        }
        self
    }
}

impl Client {
    pub(crate) fn refusal_reason(&self, payment: &Payment, receipt: &Receipt) -> String {
        let money = |amount: Amount| self.money(amount, payment.asset);
        match receipt.detail() {
            // A merchant's balance can be higher: its float is on the user chains.
            Detail::Available(available) if payment.debit.class() == AccountClass::Hf => {
                let (available, needed) = (money(available), money(payment.amount));
                format!("the merchant has {available} available and needs {needed}")
            }
            // Only fees can make a customer need more than the amount.
            Detail::Available(available) if available >= payment.amount => {
                let (available, amount) = (money(available), money(payment.amount));
                format!(
                    "the payer has {available}, which covers {amount} but not the fee on top of it"
                )
            }
            Detail::Available(available) => {
                format!("the payer has {} and needs {}", money(available), money(payment.amount))
            }
            Detail::Remaining(rest) => {
                format!("{}: {} is left", receipt.code.reason(), money(rest))
            }
            Detail::Refunded(sum) => format!("{} of the payment is refunded so far", money(sum)),
            Detail::Fee(sum) => {
                format!(
                    "its fee of {} is above the maximum that the payer has agreed to",
                    money(sum)
                )
            }
            Detail::BlockTime(_) | Detail::LongestMs(_) => reason(payment.id, receipt),
            Detail::BehindAnother => {
                "it was not tried, because an earlier payment of the same account lacks headroom"
                    .to_owned()
            }
            _ if receipt.code == OutcomeCode::RegistryConflict => match receipt.cancelled_for() {
                Some(cause) => format!("it was cancelled: {} ({cause})", cause.reason()),
                None => "it was cancelled by its sender".to_owned(),
            },
            _ if receipt.code == OutcomeCode::NoHeadroom => {
                without_headroom(payment, money(payment.amount))
            }
            _ => about_payer(payment.debit, receipt.code),
        }
    }

    /// The receipt of a transaction does not tell which leg was refused, so the reason must not blame the first.
    pub(super) fn reword_for_transaction(&self, request: &Request, error: &mut PayError) {
        let Some(terms) = request.terms().purpose.transaction() else { return };
        let (PayError::Refused { outcome, reason, .. }
        | PayError::NotAccepted { outcome: Some(outcome), reason, .. }) = error
        else {
            return;
        };
        let receipt = outcome.receipt;
        let cause = match (receipt.detail(), receipt.code) {
            // The first use may have moved money.
            (_, OutcomeCode::IdReused | OutcomeCode::KeyReused) => return,
            // The chain gives zero also for a balance that it keeps private.
            (Detail::Available(available), _) if available.is_zero() => {
                "a payer's money does not cover its leg in its turn".to_owned()
            }
            (Detail::Available(available), _) => format!(
                "a payer has {} available, which does not cover its leg in its turn",
                self.money(available, request.payment().asset)
            ),
            _ if receipt.cancelled_for() == Some(OutcomeCode::InsufficientFunds) => {
                let merchants = terms.legs.iter().filter(|leg| leg.payer.is_merchant());
                let ids: BTreeSet<_> = merchants.map(|leg| leg.payer.to_string()).collect();
                match Vec::from_iter(ids).join(", ").as_str() {
                    "" => "the lender lacks money".to_owned(),
                    ids => format!("one of the paying merchants ({ids}) lacks money or credit"),
                }
            }
            (_, code) if code.reason().starts_with("the paye") => {
                code.reason().replacen("the", "a", 1)
            }
            _ => std::mem::take(reason),
        };
        let may_borrow = terms.legs.iter().any(|leg| leg.funding == Funding::Credit);
        let loan = if may_borrow && receipt.code == OutcomeCode::InsufficientFunds {
            ", and a loan must fit the credit limit and the lender's money"
        } else {
            ""
        };
        *reason = format!("{cause}{loan}; no leg has moved");
    }

    /// Adds the first payment of the key to `key_reused`. The error stands without it too, so it is
    /// returned as it is if the chain does not tell that payment.
    pub(crate) async fn naming_first_use(
        &self,
        request: &Request,
        mut error: PayError,
        deadline: Instant,
    ) -> PayError {
        let (debit, credit) = request.key_parties();
        if let PayError::NotAccepted { outcome: Some(outcome), reason, first, .. } = &mut error
            && outcome.receipt.code == OutcomeCode::KeyReused
            && let Some(key) = request.terms().key
            && let Ok(Ok(Some(kept))) =
                timeout_at(deadline, self.kept_key(Key(key), debit, credit)).await
        {
            *first = Some(kept.id);
            *reason =
                format!("the key was used with other content, by {} ({})", kept.id, kept.code);
        }
        error
    }
}

/// The reason as far as it needs no amounts.
pub(crate) fn reason(id: PaymentId, receipt: &Receipt) -> String {
    match receipt.detail() {
        Detail::BlockTime(time) => {
            format!("its time is {} the chain's clock", ClockOffset::between(id.time(), time))
        }
        Detail::LongestMs(limit) => {
            format!("{}: the limit is {}", receipt.code.reason(), period(limit / 1_000))
        }
        Detail::None
            if receipt.code == OutcomeCode::RegistryConflict && !receipt.detail.is_zero() =>
        {
            format!(
                "chain {} would lose its quorum without that member: use `validators replace` first",
                receipt.detail
            )
        }
        _ => receipt.code.reason().to_owned(),
    }
}

fn without_headroom(payment: &Payment, amount: impl std::fmt::Display) -> String {
    if payment.kind == PaymentKind::Issue {
        return format!(
            "another {amount} would exceed the asset's largest supply, or the issuer's headroom"
        );
    }
    format!(
        "the paying institution has no headroom for {amount} to another institution: it needs more \
         cover at the settlement agent, or payments from the others. After a restore, first void \
         again the holds that were voided since the backup; the agent must also have resumed clearing"
    )
}

/// To a shop, "the payer" is its customer. So a merchant that pays is called the merchant.
fn about_payer(payer: AccountId, code: OutcomeCode) -> String {
    match code.reason().strip_prefix("the payer") {
        Some(rest) if payer.class() == AccountClass::Hf => format!("the merchant{rest}"),
        None if payer.class() == AccountClass::Hf && code == OutcomeCode::RefundPeriodOver => {
            format!("{}: send a payout instead", code.reason())
        }
        _ => code.reason().to_owned(),
    }
}

fn period(seconds: u64) -> String {
    match (seconds / DAY_SECONDS, seconds % DAY_SECONDS) {
        (1, 0) => format!("1 day ({seconds} seconds)"),
        (days @ 2.., 0) => format!("{days} days ({seconds} seconds)"),
        _ => format!("{seconds} seconds"),
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{InstitutionId, Slot, TimeMs};

    use super::*;

    #[test]
    fn a_merchant_that_pays_is_not_called_the_payer() {
        let words = |class, code| {
            let (name, slot) = ("shop".parse().unwrap(), Slot::new(1).unwrap());
            about_payer(AccountId::named(class, InstitutionId::new(1), &name, slot), code)
        };
        for (code, rest) in [
            (OutcomeCode::InsufficientFunds, " has too little money"),
            (OutcomeCode::DebitAccountFrozen, "'s account is frozen"),
        ] {
            assert_eq!(words(AccountClass::Hf, code), format!("the merchant{rest}"));
            assert_eq!(words(AccountClass::User, code), format!("the payer{rest}"));
        }
    }

    #[test]
    fn a_period_that_is_too_long_is_told_the_limit() {
        for (ms, limit) in [
            (2_678_400_000, "31 days (2678400 seconds)"),
            (86_400_000, "1 day (86400 seconds)"),
            (90_500, "90 seconds"),
        ] {
            let receipt = Receipt::refused(OutcomeCode::PeriodTooLong, Amount::new(ms));
            let said = reason(PaymentId::new(TimeMs::new(1), [1; 10]), &receipt);
            assert!(said.ends_with(&format!(": the limit is {limit}")), "{said}");
        }
    }
}
