//! Says in words what a file of signatures is for. Every word follows from the signed fields.

use anyhow::{Result, bail, ensure};
use tributary_chain::terms::{ExchangeTerms, legs};
use tributary_client::compliance::Measure;
use tributary_client::{
    AccountId, Funding, Payment, Purpose, SignersChange, SignersOrder, TransactionTerms,
};
use tributary_reports::actions::escrow_words;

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
                    Purpose::Transaction(it) => {
                        return Ok(it
                            .legs
                            .iter()
                            .flat_map(|leg| [leg.payer, leg.payee])
                            .chain([it.account])
                            .collect());
                    }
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
        let from = |verb: &str, it: &Payment| format!("{verb} from {}", names.account(it.debit));
        let (what, first, mut lines) = match &terms.purpose {
            Purpose::Exchange(exchange) => {
                let [first, last] = outer_legs(payment, exchange)?;
                let verb = if exchange.refund.is_some() { "Refund" } else { "Pay" };
                let lines = format!("{}, a dealer, so that dealers pay{}", line(first), line(last));
                (from(&format!("{verb} by an exchange"), &first), first, lines)
            }
            Purpose::Transaction(it) => {
                let verb = if it.reversal.is_some() { "Reverse" } else { "Book together" };
                let what = format!("{verb} for {}", names.account(it.account));
                (what, *payment, transaction_lines(payment, it, names)?)
            }
            Purpose::Void(hold) if is_approval => {
                let payer = names.account(payment.debit);
                let what = format!("Give the rest of the escrow {hold} back to {payer}");
                (what, *payment, String::new())
            }
            purpose => {
                let lines = legs(payment, purpose.legs()).map(line).collect();
                (from(&verb_of(purpose, payment, is_approval)?, payment), *payment, lines)
            }
        };
        let (role, sender) = (role_of(&terms.purpose, is_approval), names.institution(*sender));
        lines.extend(terms.purpose.escrow().map(|it| format!("\n  ended by {}", escrow_words(it))));
        lines.extend(terms.document.map(|it| format!("\n  for the document {it}")));
        lines.extend(
            terms
                .fee_max
                .map(|it| format!("\n  and at most {} in fees", names.money(it, first.asset))),
        );
        lines.extend(terms.key.map(|it| format!("\n  under the key {:032x}", it.hash)));
        Ok(format!(
            "{role}{what}, once, through {sender} before {}:{lines}\nIf you have signed \
             another file for this, both can pay.",
            iso(*expires)
        ))
    }
}

fn role_of(purpose: &Purpose, is_approval: bool) -> &'static str {
    match purpose {
        _ if !is_approval => "",
        Purpose::Transaction(_) => "As an approver that a rule or an escrow names: ",
        _ if purpose.named_hold().is_some() => "As a signer of an escrow: ",
        _ => "As an approver that a rule names: ",
    }
}

fn transaction_lines(
    record: &Payment,
    terms: &TransactionTerms,
    names: &CheckedNames,
) -> Result<String> {
    terms.check()?;
    let submitted = terms.payments(record.id, record.asset, record.reference)[terms.submitted()];
    ensure!(submitted == *record, "the legs in the {WHAT} do not belong to its payment");
    let mut lines = String::new();
    for (index, leg) in terms.legs.iter().enumerate() {
        let (payer, payee) = (names.account(leg.payer), names.account(leg.payee));
        let amount = names.money(leg.amount, record.asset);
        lines += &format!("\n  {}: {amount} from {payer} to {payee}", leg.label);
        match leg.funding {
            Funding::Balance => {}
            Funding::Credit => lines += ", on credit",
            Funding::Hold(hold) => lines += &format!(", from the hold {hold}"),
        }
        if let Some(reversal) = &terms.reversal {
            let Ok(original) = reversal.originals[index].record.parse() else {
                bail!("a reversed payment in the {WHAT} is damaged");
            };
            lines += &format!(", reversing {}", original.id);
        }
    }
    Ok(lines)
}

fn verb_of(purpose: &Purpose, payment: &Payment, is_approval: bool) -> Result<String> {
    if let Some(hold) = purpose.named_hold().filter(|_| is_approval) {
        return Ok(format!("Pay out of the escrow {hold}"));
    }
    Ok(match purpose {
        Purpose::Plain | Purpose::Split(_) => "Pay".to_owned(),
        Purpose::Hold { duration_ms } => format!("Hold for {}", period_text(*duration_ms)),
        Purpose::Escrow(it) => format!("Hold in escrow for {}", period_text(it.duration_ms)),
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

#[cfg(test)]
mod tests {
    use tributary_client::{
        AccountClass, Amount, AssetId, Hash, InstitutionId, Request, Slot, TimeMs, TransactionLeg,
    };
    use tributary_types::codec::Encode as _;

    use super::super::names::ClaimedNames;
    use super::*;

    #[test]
    fn a_signer_reads_every_leg_and_no_payee_of_a_void() {
        let (sender, label, slot) =
            (InstitutionId::new(1), "tip".parse().unwrap(), Slot::new(0).unwrap());
        let [payer, payee] = [AccountClass::User, AccountClass::Hf]
            .map(|it| AccountId::named(it, sender, &label, slot));
        let words = |request: &Request, payment: Payment| {
            let (terms, expires) = (request.terms().to_bytes(), TimeMs::new(0));
            let names = ClaimedNames::default().checked(&Hash::ZERO);
            Subject::Approval { sender, payment, terms, expires }.words(&names)
        };
        let leg = |funding| TransactionLeg { label, payer, payee, amount: Amount::new(5), funding };
        let legs = vec![leg(Funding::Balance), leg(Funding::Credit)];
        let order = Request::transaction(payer, AssetId::new(1), legs).unwrap();
        let text = words(&order, *order.payment()).unwrap();
        assert_eq!(["tip: 5 ", "on credit"].map(|it| text.matches(it).count()), [2, 1], "{text}");
        assert!(words(&order, Payment { amount: Amount::new(6), ..*order.payment() }).is_err());

        let void = Request::void(order.payment());
        let text = words(&void, *void.payment()).unwrap();
        assert!(text.contains("back to the customer") && !text.contains("merchant"), "{text}");
    }
}
