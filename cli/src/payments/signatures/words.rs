//! Says in words what a file of signatures is for. Every word follows from the signed fields.

use anyhow::{Result, bail};
use tributary_chain::terms::{ExchangeTerms, legs};
use tributary_client::compliance::Measure;
use tributary_client::{AccountId, Payment, Purpose, SignersChange, SignersOrder};

use super::names::CheckedNames;
use super::{Subject, WHAT, in_words, read_terms};
use crate::times::{iso, period_text};

impl Subject {
    /// The accounts that the words name.
    pub(super) fn accounts(&self) -> Result<Vec<AccountId>> {
        Ok(match self {
            Self::Order(order) => vec![order.account],
            Self::RegulatorOrder(order) => match order.measure {
                Measure::Seize { to, .. } => vec![order.account, to],
                _ => vec![order.account],
            },
            Self::Payment { payment, terms, .. } | Self::Approval { payment, terms, .. } => {
                let all: Vec<_> = match &read_terms(terms)?.purpose {
                    Purpose::Exchange(exchange) => outer_legs(payment, exchange)?.into(),
                    purpose => legs(payment, purpose.legs()).collect(),
                };
                all.iter()
                    .take(1)
                    .map(|it| it.debit)
                    .chain(all.iter().map(|it| it.credit))
                    .collect()
            }
        })
    }

    pub(super) fn words(&self, names: &CheckedNames) -> Result<String> {
        let (sender, payment, terms, expires) = match self {
            Self::Payment { sender, payment, terms, expires, .. }
            | Self::Approval { sender, payment, terms, expires } => {
                (sender, payment, read_terms(terms)?, expires)
            }
            Self::RegulatorOrder(order) => return Ok(names.order(order)),
            Self::Order(SignersOrder { account, change, .. }) => {
                let account = names.account(*account);
                return Ok(match change {
                    SignersChange::Set(new) => {
                        format!("Replace the keys of {account}. {}", in_words(new))
                    }
                    SignersChange::ObjectToReset(_) => {
                        format!("Object to the reset of the keys of {account}.")
                    }
                    _ => bail!("this order needs no signature"),
                });
            }
        };
        let is_approval = matches!(self, Self::Approval { .. });
        let line = |it: Payment| {
            format!("\n  {} to {}", names.money(it.amount, it.asset), names.account(it.credit))
        };
        let (verb, first, mut lines) = match &terms.purpose {
            Purpose::Exchange(exchange) => {
                let [first, last] = outer_legs(payment, exchange)?;
                let verb = if exchange.refund.is_some() { "Refund" } else { "Pay" };
                let lines = format!("{}, a dealer, so that dealers pay{}", line(first), line(last));
                (format!("{verb} by an exchange"), first, lines)
            }
            purpose => {
                let lines = legs(payment, purpose.legs()).map(line).collect();
                (verb_of(purpose, payment, is_approval)?, *payment, lines)
            }
        };
        let (payer, sender) = (names.account(first.debit), names.institution(*sender));
        lines.extend(terms.document.map(|it| format!("\n  for the document {it}")));
        lines.extend(
            terms
                .fee_max
                .map(|it| format!("\n  and at most {} in fees", names.money(it, first.asset))),
        );
        lines.extend(terms.key.map(|it| format!("\n  under the key {:032x}", it.hash)));
        let role = if is_approval { "As an approver that a rule names: " } else { "" };
        Ok(format!(
            "{role}{verb} from {payer}, once, through {sender} before {}:{lines}\nIf you have signed \
             another file for this, both can pay.",
            iso(*expires)
        ))
    }
}

fn verb_of(purpose: &Purpose, payment: &Payment, is_approval: bool) -> Result<String> {
    Ok(match purpose {
        Purpose::Plain | Purpose::Split(_) => "Pay".to_owned(),
        Purpose::Hold { duration_ms } => format!("Hold for {}", period_text(*duration_ms)),
        Purpose::Refund(_) if payment.credit.class().may_be_negative() => {
            "Rebook a withdrawal".to_owned()
        }
        Purpose::Refund(_) if payment.debit.is_user() => "Return a transfer".to_owned(),
        Purpose::Refund(_) if is_approval => "Refund".to_owned(),
        _ => bail!("a refund, capture or void needs no signature"),
    })
}

/// The payer's leg and the payee's. The record is only one leg, and need not be either.
fn outer_legs(record: &Payment, terms: &ExchangeTerms) -> Result<[Payment; 2]> {
    let legs = terms.legs(record.id, record.reference).filter(|it| it.contains(record));
    let Some([first, .., last]) = legs.as_deref() else {
        bail!("the quotes in the {WHAT} do not belong to its payment");
    };
    Ok([*first, *last])
}
