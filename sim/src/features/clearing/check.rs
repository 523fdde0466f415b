//! No institution owes more than its cover, and no supply exceeds its maximum, after any block of any
//! chain. Every window is the sum of its payments, and every wire counts once.
//!
//! The checker adds up the outcomes of all chains since the genesis. It needs neither the model nor the
//! reports.

mod at_rest;
mod payments;
mod windows;
mod wires;

use std::collections::BTreeMap;

use tributary_chain::clearing::{Backing, ClearingChange};
use tributary_chain::{Action, Body, Header};
use tributary_ledger::clearing::{ClearingAnswer, ClearingQuery, Scheme, Turnover, Viewer};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{Balance, BlockOutcomes, Ledger};
use tributary_types::{AssetId, BlockHeight, ChainId, InstitutionId, TimeMs};

use self::payments::Payments;
pub use self::windows::last_windows;
use self::wires::Books;
use crate::check::outcomes::with_terms;
use crate::check::{Checks, Violation};
use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct ClearingChecks {
    payments: Payments,
    books: BTreeMap<AssetId, Books>,
    /// For each chain: how many messages it has sent, and the true time of the last one.
    sent: BTreeMap<ChainId, (u64, TimeMs)>,
}

/// The schemes of the HF chain; none on a user chain.
#[must_use]
pub fn schemes(ledger: &Ledger) -> Vec<Scheme> {
    match ledger.read_clearing(Viewer::Auditor, &ClearingQuery::Schemes) {
        Some(ClearingAnswer::Schemes(all)) => all,
        _ => Vec::new(),
    }
}

impl Checks {
    /// Runs before the checkers' ledger executes a block, which may change the rules.
    pub(crate) fn note_clearing_rules(&mut self, chain: ChainId) {
        let ledger = self.predicted.ledgers().get(&chain);
        if let Some((clearing, ledger)) = self.clearing.as_mut().zip(ledger) {
            clearing.payments.follow_rules(ledger);
        }
    }

    pub(crate) fn check_clearing(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        now: TimeMs,
    ) {
        if let Some((clearing, ledger)) =
            self.clearing.as_mut().zip(self.predicted.ledgers().get(&header.chain))
        {
            let checked = clearing.executed(ledger, body, outcomes, now, &mut self.tally);
            self.report(checked.map_err(Violation::at("clearing", header)));
        }
    }

    pub(crate) fn finish_clearing(&mut self) {
        if let Some(clearing) = &self.clearing {
            let checked = clearing.finish(self.predicted.ledgers(), &mut self.tally);
            self.check("clearing", checked);
        }
    }

    /// What a replay of a chain's blocks up to this one gives, in a run with clearing.
    #[must_use]
    pub fn turnovers_until(
        &self,
        asset: AssetId,
        chain: ChainId,
        last: BlockHeight,
    ) -> BTreeMap<InstitutionId, Turnover> {
        let replay = |it: &ClearingChecks| {
            it.payments.turnovers(asset, |it| it.chain == chain && it.height <= last)
        };
        self.clearing.as_ref().map(replay).unwrap_or_default()
    }
}

impl ClearingChecks {
    /// `ledger` has just executed this block.
    fn executed(
        &mut self,
        ledger: &Ledger,
        body: &Body,
        outcomes: &BlockOutcomes,
        now: TimeMs,
        tally: &mut Tally,
    ) -> Result<(), String> {
        self.payments.expire_holds(ledger.header());
        for (subject, receipt, origin) in with_terms(body, outcomes).filter(|it| !it.1.replay) {
            match subject {
                Subject::Payment(record) => {
                    let Ok(payment) = record.parse() else { continue };
                    self.payments.executed(ledger, &payment, receipt, origin)?;
                    if let Some(books) = self.books.get_mut(&payment.asset)
                        && receipt.code.is_committed()
                    {
                        books.count_supply(&payment)?;
                    }
                }
                Subject::Operation(_) if !receipt.code.is_committed() => {}
                Subject::Operation(operation) => match &operation.action {
                    Action::ChangeClearing(change) => self.changed(change),
                    Action::Clear(order) => {
                        let books = self.books.entry(order.asset).or_default();
                        let taken = books.ordered(origin.institution, &order.step, ledger, tally);
                        taken.map_err(|why| format!("{order:?} is committed, but {why}"))?;
                    }
                    _ => {}
                },
            }
        }
        self.payments.follow_slots(ledger);
        self.note_messages(ledger, now);
        for scheme in schemes(ledger) {
            let books = self.books.entry(scheme.asset.id).or_default();
            books.is_covered |= scheme.covered_since.is_some();
            books.check_new_window(&scheme, ledger, &self.payments)?;
            books.compare(scheme.asset.id, ledger)?;
            books.check_recall(scheme.asset.id, ledger)?;
        }
        self.books.iter().try_for_each(|(asset, books)| self.check_limits(*asset, books, tally))
    }

    pub fn restored(&mut self) {
        self.books.values_mut().for_each(|it| it.awaits_wires = it.backing.is_some());
    }

    fn changed(&mut self, change: &ClearingChange) {
        match change {
            ClearingChange::AddAsset((asset, backing))
            | ClearingChange::SetBacking((asset, backing)) => {
                let books = self.books.entry(asset.id).or_default();
                let is_first = books.backing.replace(*backing).is_none();
                books.is_covered |= is_first && matches!(change, ClearingChange::AddAsset(_));
            }
            ClearingChange::EnterOpening(opening) => {
                for (asset, positions) in &opening.assets {
                    self.books.entry(asset.id).or_default().enter_opening(positions);
                }
            }
            ClearingChange::Enforce(_) => {}
        }
    }

    fn check_limits(&self, asset: AssetId, books: &Books, tally: &mut Tally) -> Result<(), String> {
        match books.backing {
            Some(Backing::Issuer((_, most))) if books.supply > most.into() => {
                Err(format!("the supply of asset {asset} is {}, above {most}", books.supply))
            }
            Some(Backing::Agent(_)) if books.is_covered => {
                for member in self.payments.institutions().chain(books.members.keys().copied()) {
                    let own = books.members.get(&member).copied().unwrap_or_default();
                    let (net, reserved) =
                        (self.payments.net(asset, member), self.payments.reserved(asset, member));
                    let headroom = own.cover.plus(own.settled).plus(net).minus(reserved);
                    if headroom.plus(own.lost).is_negative() {
                        return Err(format!(
                            "institution {member} exceeds its cover of {} in asset {asset}: its payments net {net}, \
                             it has settled {}, and {reserved} is open",
                            own.cover, own.settled
                        ));
                    }
                    if headroom.is_zero() && own.cover > Balance::ZERO {
                        tally.count("clearing: a cover is used up exactly");
                    }
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
