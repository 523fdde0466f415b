//! A fee belongs to a payment or hold that its block accepts, and stays within what the payer has signed. A
//! seizure belongs to an order that its block commits, and an order seizes once over all ids and chains.
//! From version 9 on, a payment to another chain pays its fees only in the block that commits it.
//!
//! The checker does not need the model.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::regulator::Measure;
use tributary_chain::terms::Funding;
use tributary_chain::{Action, Body};
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_types::{AccountId, AccountName, Amount, Link, OutcomeCode, PaymentId};

use crate::check::outcomes::with_terms;

#[derive(Debug, Default)]
pub struct AddedLegs {
    /// The account, the regulator and the id of each order that has seized.
    seized: BTreeSet<(AccountId, AccountName, AccountName)>,
    /// What each payment that went to another chain may pay in fees with its commit.
    sent: BTreeMap<(AccountId, PaymentId), Amount>,
}

impl AddedLegs {
    pub fn executed(
        &mut self,
        body: &Body,
        outcomes: &BlockOutcomes,
        reserves_fees: bool,
    ) -> Result<(), String> {
        // What each accepted payment may still pay in fees, and the seizures that are still to come.
        let (mut allowed, mut ordered) = (BTreeMap::new(), BTreeSet::new());
        // The payers of a transaction share the maximum of its first payer. Legs on holds pay no fee.
        let mut shared = BTreeMap::<(AccountId, PaymentId), AccountId>::new();
        for (subject, receipt, origin) in with_terms(body, outcomes).filter(|it| !it.1.replay) {
            let code = receipt.code;
            let payment = match subject {
                Subject::Payment(record) if let Ok(payment) = record.parse() => payment,
                Subject::Operation(it) if let Action::Enforce(signed) = &it.action => {
                    let (account, name) = (signed.order.account, signed.order.name);
                    if let Measure::Seize { amount, to } = signed.order.measure
                        && code.is_committed()
                        && self.seized.insert((account, name.regulator, name.id))
                    {
                        ordered.insert((it.id, account, to, amount));
                    }
                    continue;
                }
                _ => continue,
            };
            let most = origin.terms.and_then(|it| it.fee_max).unwrap_or(Amount::new(u128::MAX));
            match receipt.link() {
                Some(Link::FeeOf(id)) => {
                    let payer = shared.get(&(payment.debit, id)).copied().unwrap_or(payment.debit);
                    let rest: Option<&mut Amount> = allowed.get_mut(&(payer, id));
                    let rest = rest.ok_or_else(|| format!("{payment:?} is a fee for nothing"))?;
                    let after = rest.checked_sub(payment.amount);
                    *rest = after.ok_or_else(|| format!("the fee {payment:?} is above {rest}"))?;
                }
                Some(Link::SeizedBy(id)) => {
                    let seizure = (id, payment.debit, payment.credit, payment.amount);
                    let found = ordered.take(&seizure);
                    found.ok_or_else(|| format!("no new order seizes {payment:?}"))?;
                }
                Some(Link::CaptureOf(_) | Link::CorrectionOf(_)) => {}
                Some(_)
                    if let Some(terms) = origin.terms.and_then(|it| it.purpose.transaction()) =>
                {
                    for leg in
                        terms.legs.iter().filter(|it| !matches!(it.funding, Funding::Hold(_)))
                    {
                        shared.insert((leg.payer, payment.id), terms.sender());
                        allowed.insert((terms.sender(), payment.id), most);
                    }
                }
                _ if origin.institution.is_some()
                    && (code.is_committed() || code.is_pending() || code == OutcomeCode::Held) =>
                {
                    let waits = reserves_fees && code == OutcomeCode::InTransit;
                    let allowances = if waits { &mut self.sent } else { &mut allowed };
                    allowances.insert((payment.debit, payment.id), most);
                }
                _ if code.is_committed() => {
                    let key = (payment.debit, payment.id);
                    allowed.extend(self.sent.get(&key).map(|most| (key, *most)));
                }
                _ => {}
            }
        }
        ordered.first().map_or(Ok(()), |it| Err(format!("{it:?} is committed, and seizes nothing")))
    }
}
