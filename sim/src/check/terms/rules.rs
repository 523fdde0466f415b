//! Only the operator changes a chain's rules, and under a charter only a resolution. No block before
//! the upgrade contains terms, aliases or documents, at which an older program would stop.

use tributary_chain::terms::Terms;
use tributary_chain::{Action, Body, Header, Operation};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{BlockOutcomes, Ledger};
use tributary_types::BlockHeight;

use crate::check::outcomes::with_terms;
use crate::cluster::BANK;
use crate::model::Authority;
use crate::runtime::tally::Tally;

const FIRST_WITH_TERMS: u64 = 6;
const FIRST_WITH_ALIASES: u64 = 8;
const FIRST_WITH_DOCUMENTS: u64 = 8;
const FIRST_WITH_FINAL_ANSWERS: u64 = 8;
const FIRST_WITH_CANCELLATIONS: u64 = 9;

#[derive(Debug)]
pub struct Rules {
    version: u64,
    since: BlockHeight,
}

impl Rules {
    pub const fn new(version: u64) -> Self {
        Self { version, since: BlockHeight::new(0) }
    }

    /// Whether the answers of keys in the next block are final for their ids.
    pub const fn has_final_answers(&self) -> bool {
        self.version >= FIRST_WITH_FINAL_ANSWERS
    }

    pub const fn has_cancellations(&self) -> bool {
        self.version >= FIRST_WITH_CANCELLATIONS
    }

    pub fn executed(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        authority: &Authority,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let Self { version, since } = *self;
        if header.height.get() == 1 && version >= FIRST_WITH_TERMS {
            tally.count("rules: terms since the genesis");
        }
        let arrived_with = authority
            .arrived_with
            .max(authority.scheme_arrived_with)
            .max(authority.policy_arrived_with);
        if let Some(version) = arrived_with.filter(|new| *new > version) {
            tally.count(if authority.arrived_with.is_some() {
                "charter: upgrades a chain"
            } else if authority.scheme_arrived_with.is_some() {
                "clearing: upgrades a chain"
            } else {
                "policies: upgrade a chain"
            });
            *self = Self { version, since: header.height };
        }
        for (subject, receipt, origin) in with_terms(body, outcomes) {
            if origin.terms.is_some() && version < FIRST_WITH_TERMS {
                return Err(format!("terms in a block of version {version}"));
            }
            if origin.terms.is_some_and(Terms::has_key_alias) && version < FIRST_WITH_ALIASES {
                return Err(format!("the alias of a key in a block of version {version}"));
            }
            if origin.terms.is_some_and(|terms| terms.document.is_some()) {
                if version < FIRST_WITH_DOCUMENTS {
                    return Err(format!("a document in a block of version {version}"));
                }
                tally.count("document: carried by a payment");
            }
            if receipt.first().is_some_and(|first| first.height() <= since) {
                tally.count("rules: id repeated across the upgrade");
            }
            let Subject::Operation(Operation { action: Action::SetRules(set), id }) = subject
            else {
                continue;
            };
            let is_of_operator = origin.institution == Some(BANK);
            if !(is_of_operator || authority.has_charter) || set.chain != header.chain {
                return Err(format!("{set:?} of institution {:?} in a block", origin.institution));
            }
            if receipt.replay || !receipt.code.is_committed() {
                continue;
            }
            if !authority.allows(*id, is_of_operator) {
                return Err(format!("{set:?} is committed without a resolution"));
            }
            if set.version > self.version {
                tally.count(upgraded_from(self.version));
                *self = Self { version: set.version, since: header.height };
            } else if set.limits.is_some() {
                tally.count("rules: limits changed");
            }
        }
        Ok(())
    }

    pub fn state(&self, ledger: &Ledger) -> Result<(), String> {
        let found = ledger.rules();
        if (found.version, found.since) == (self.version, self.since) {
            return Ok(());
        }
        Err(format!("the blocks give {self:?}, the ledger has {found:?}"))
    }
}

const fn upgraded_from(version: u64) -> &'static str {
    match version {
        1 => "rules: upgraded from 1",
        2 => "rules: upgraded from 2",
        3 => "rules: upgraded from 3",
        4 => "rules: upgraded from 4",
        5 => "rules: upgraded from 5",
        _ => "rules: upgraded from 7",
    }
}
