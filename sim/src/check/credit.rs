//! A debt is its loans less its repayments and write-offs, wherever the account is. A loan comes from
//! the line's lender, stays within the limit, and is for a leg that asks for credit or a merchant's claim.

use std::collections::BTreeMap;

use tributary_chain::credit::{CreditChange, CreditTerms};
use tributary_chain::terms::Funding;
use tributary_chain::{Action, Body};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{BlockOutcomes, Ledger};
use tributary_routing::route_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Link};

use super::outcomes::with_terms;
use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct Credit(BTreeMap<AccountId, Line>);

#[derive(Debug, Default)]
struct Line {
    /// All that were in force during the present block, oldest first.
    terms: Vec<CreditTerms>,
    lent: u128,
    /// Repaid or written off.
    cleared: u128,
}

impl Credit {
    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        body: &Body,
        outcomes: &BlockOutcomes,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let linked = outcomes.late.iter().filter_map(|it| Some((it.0.parse().ok()?, it.1.link()?)));
        let mut late: Vec<(Payment, Link)> = linked.collect();
        let committed =
            with_terms(body, outcomes).filter(|it| it.1.code.is_committed() && !it.1.replay);
        for (subject, _, origin) in committed {
            match (subject, origin.terms.and_then(|it| it.purpose.transaction())) {
                (Subject::Operation(operation), _) => self.change(&operation.action, tally),
                (Subject::Payment(record), Some(transaction)) => {
                    let id = record.parse().map_err(|error| error.to_string())?.id;
                    let mut asking =
                        transaction.legs.iter().filter(|it| it.funding == Funding::Credit);
                    for (loan, _) in late.extract_if(.., |it| it.1 == Link::Loan(id)) {
                        if !asking.any(|it| it.payer == loan.credit) {
                            return Err(format!("no leg asks for the loan {loan:?}"));
                        }
                        tally.count("credit: loan for a leg");
                        self.lend(&loan, 1)?;
                    }
                }
                (Subject::Payment(_), None) => {}
            }
        }
        for (payment, link) in late {
            match link {
                Link::Loan(id) if id == payment.id && !payment.credit.is_user() => {
                    tally.count("credit: loan for a claim");
                    // Outcomes do not show whether it came before or after the block's operations.
                    self.lend(&payment, usize::MAX)?;
                }
                Link::Loan(_) => return Err(format!("{payment:?} is a loan for nothing")),
                Link::Repayment(_) => {
                    tally.count("credit: repaid");
                    let line = self.0.entry(payment.debit).or_default();
                    line.cleared += payment.amount.get();
                    if line.terms.last().is_none_or(|it| it.lender != payment.credit) {
                        return Err(format!("{payment:?} does not repay the lender of {line:?}"));
                    }
                }
                _ => {}
            }
        }
        for (account, line) in &mut self.0 {
            line.terms.drain(..line.terms.len().saturating_sub(1));
            if line.cleared > line.lent {
                return Err(format!("{account} has cleared more than its debt: {line:?}"));
            }
        }
        Ok(())
    }

    /// Checks the newest state of a chain.
    pub fn state(&self, ledger: &Ledger) -> Result<(), String> {
        let own =
            self.0.iter().filter(|it| route_account(*it.0, ledger.routes()) == ledger.chain());
        for (account, line) in own {
            let found = ledger.credit_line(*account);
            if found.as_ref().map_or(0, |it| it.debt.get()) + line.cleared != line.lent {
                return Err(format!("{account} has {found:?}, the outcomes give {line:?}"));
            }
        }
        Ok(())
    }

    fn change(&mut self, action: &Action, tally: &mut Tally) {
        let Action::ChangeCredit(order) = action else { return };
        let line = self.0.entry(order.account).or_default();
        match order.change {
            CreditChange::Set(terms) => line.terms.push(terms),
            CreditChange::WriteOff(it) => {
                tally.count("credit: written off");
                line.cleared += it.amount.get();
            }
        }
    }

    /// The loan must fit the line's `latest` terms.
    fn lend(&mut self, loan: &Payment, latest: usize) -> Result<(), String> {
        let line = self.0.entry(loan.credit).or_default();
        line.lent += loan.amount.get();
        let terms = || line.terms.iter().rev().take(latest);
        let fits = terms().any(|it| it.lender == loan.debit)
            && terms().any(|it| line.lent <= line.cleared + it.limit.get());
        if fits { Ok(()) } else { Err(format!("{line:?} does not allow the loan {loan:?}")) }
    }
}
