//! Calls the checkers of rules and of all kinds of terms for one chain. They go by what
//! blocks contain. The reference model tells them only of resolutions, successors and other
//! chains' slots.

mod holds;
mod keys;
mod refunds;
mod rules;
mod splits;
mod transactions;

use tributary_chain::terms::{Purpose, Terms};
use tributary_chain::{Body, Header};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{BlockOutcomes, Ledger, Parameters};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, InstitutionId, OutcomeCode, PaymentId, Receipt, SlotRange, TimeMs,
};

use super::Violation;
use super::outcomes::with_terms;
use crate::model::Authority;
use crate::model::ids::is_kept;
use crate::runtime::tally::Tally;

#[derive(Debug)]
pub struct TermsChecks {
    rules: rules::Rules,
    keys: keys::Keys,
    refunds: refunds::Refunds,
    holds: holds::Holds,
    splits: splits::Splits,
}

/// The outcome of a well-formed payment.
#[derive(Debug, Clone, Copy)]
struct Outcome<'a> {
    payment: Payment,
    receipt: &'a Receipt,
    /// The institution that submitted it; `None` for a late outcome.
    institution: Option<InstitutionId>,
    terms: Option<&'a Terms>,
}

impl Outcome<'_> {
    const fn is_late(&self) -> bool {
        self.institution.is_none()
    }

    const fn is_paid(&self) -> bool {
        self.receipt.code.is_committed() && !self.receipt.replay
    }

    /// Whether the account's institution has submitted it, or its successor among these.
    fn is_sent_for(
        &self,
        account: AccountId,
        successors: &[(InstitutionId, InstitutionId)],
    ) -> bool {
        let sponsor = account.institution();
        self.institution.is_some_and(|by| by == sponsor || successors.contains(&(by, sponsor)))
    }

    /// `None` for a replay, which executes nothing.
    fn purpose(&self) -> Option<&Purpose> {
        self.terms.filter(|_| !self.receipt.replay).map(|terms| &terms.purpose)
    }
}

impl TermsChecks {
    /// `version` is that of the genesis.
    pub fn new(version: u64, parameters: &Parameters) -> Self {
        let keys = keys::Keys::new(parameters.id_window_back_ms);
        let (refunds, holds, splits) = Default::default();
        Self { rules: rules::Rules::new(version), keys, refunds, holds, splits }
    }

    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        authority: &Authority,
        strays: &[(PaymentId, AccountId)],
        tally: &mut Tally,
    ) -> Result<(), Violation> {
        let payments = with_terms(body, outcomes).filter_map(|(subject, receipt, origin)| {
            let Subject::Payment(record) = subject else { return None };
            let (institution, terms) = (origin.institution, origin.terms);
            Some(Outcome { payment: record.parse().ok()?, receipt, institution, terms })
        });
        let payments: Vec<_> = payments.collect();
        self.keys.has_final_answers = self.rules.has_final_answers();
        self.keys.has_final_aliases = self.rules.has_cancellations();
        for outcome in &payments {
            check_cancellation(outcome, self.rules.has_cancellations(), tally)
                .map_err(Violation::at("keys", header))?;
        }
        self.rules
            .executed(header, body, outcomes, authority, tally)
            .map_err(Violation::at("rules", header))?;
        self.keys
            .executed(header.time, &payments, strays, tally)
            .map_err(Violation::at("keys", header))?;
        self.splits.executed(&payments, tally).map_err(Violation::at("splits", header))?;
        transactions::executed(&payments, authority, tally)
            .map_err(Violation::at("transactions", header))?;
        self.holds.expire(header.time, body.is_time_only(), tally);
        payments.iter().try_for_each(|outcome| {
            self.refunds.executed(outcome, tally).map_err(Violation::at("refunds", header))?;
            self.holds
                .executed(header.time, outcome, authority, tally)
                .map_err(Violation::at("holds", header))
        })
    }

    /// Checks the newest state of the chain.
    pub fn state(&mut self, ledger: &Ledger) -> Result<(), Violation> {
        let header = ledger.header();
        self.rules.state(ledger).map_err(Violation::at("rules", header))?;
        self.holds.state(ledger).map_err(Violation::at("holds", header))?;
        self.splits.state(ledger).map_err(Violation::at("splits", header))
    }

    /// The chain has handed these slots over, at this block time.
    pub fn hand_over(&mut self, slots: SlotRange, time: TimeMs, to: &mut Self, tally: &mut Tally) {
        self.keys.hand_over(slots, time, &mut to.keys, tally);
        self.refunds.hand_over(slots, &mut to.refunds);
        self.holds.hand_over(slots, &mut to.holds, tally);
    }

    pub fn next_end_of_hold(&self) -> Option<TimeMs> {
        self.holds.next_end()
    }
}

/// A cancellation executes nothing. Under older rules, where only a lying proposer includes one, it has no outcome.
fn check_cancellation(
    outcome: &Outcome<'_>,
    is_supported: bool,
    tally: &mut Tally,
) -> Result<(), String> {
    let Receipt { code, replay, .. } = *outcome.receipt;
    let cancels = outcome.terms.is_some_and(|it| it.cancellation.is_some());
    match (cancels, replay, code == OutcomeCode::RegistryConflict) {
        (true, ..) if !is_supported && is_kept(code) || !replay && !code.is_refused() => {
            return Err(format!("a cancellation gets {outcome:?}"));
        }
        (false, false, true) => return Err(format!("nobody has cancelled {outcome:?}")),
        (true, false, true) => tally.count("cancel: stored"),
        (true, true, false) => tally.count("cancel: too late"),
        (false, true, true) => tally.count("cancel: stops a copy"),
        _ => {}
    }
    Ok(())
}
