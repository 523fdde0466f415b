//! The one list of the state's parts.
//!
//! [`roots`](super::roots), [`page`](super::page), [`restore`](super::restore),
//! [`validate`](super::validate) and the hand-over of slots all walk this list, and name no table
//! themselves. A line of it has the [`section`] of a part's pages, the [`Part`], and what becomes of
//! it when a slot moves ([`OnMove`]).
//!
//! The list takes the structs that hold parts apart without `..`. So a new field of one of them does
//! not compile until it is listed, or marked with `_` as derived from other parts. Each part is itself
//! responsible for the fields inside it.

mod singles;
mod tables;

use std::borrow::Cow;

pub(crate) use self::singles::Optional;

use self::singles::{RulesPart, ShapePart, Single, Small};
use self::tables::{Entries, Rows};
use crate::collections::unsaved::Prepared;
use crate::credit::{Credit, CreditLine};
use crate::features::clearing::{ClearingHouse, Tallies};
use crate::features::compliance::{Compliance, ExecutedOrder, ProfileRow};
use crate::hf::HfChain;
use crate::ledger::{ChainState, Ledger};
use crate::resharding::OnMove::{self, Stays};
use crate::sealed::{Directory, Records};
use crate::signers::AccountSigners;
use crate::state::Core;
use crate::state::account::Account;
use crate::state::page::PageBytes;
use crate::state::roots::Root;
use crate::terms::{Hold, Holds, KeptKey, RefundedPayment, TermsState};
use crate::user::UserChain;
use crate::user::waiting::WaitingQueues;

/// The non-empty pages of one part with their numbers, ascending.
pub(crate) type Pages<'a> = Vec<(u32, Cow<'a, [u8]>)>;

/// The number of an invalid page, and the reason.
pub(crate) type InvalidPage = (u32, String);

/// What every part of the state can do.
pub(crate) trait Part {
    /// Updates the part's hashes, and puts them into the state root.
    fn commit(&mut self, root: &mut Root);

    /// The numbers of all pages.
    fn pages(&self) -> Vec<u32>;

    /// The numbers of the pages that changed or went since the last call. The part must be
    /// committed.
    fn take_dirty_pages(&mut self) -> Vec<u32>;

    /// Appends the canonical bytes of a page. Appends nothing if the page does not exist.
    fn encode_page(&self, number: u32, out: &mut Vec<u8>);

    /// Fills a new part from all its pages. The parts before it in the list are restored already.
    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage>;

    /// Whether the part's hashes and indexes match its content. The part must be committed.
    fn is_consistent(&self) -> bool;

    /// Does the work of the next commit so far, if the part has `large_rows` and that is worth it.
    /// Returns whether it did. The part then counts as committed.
    fn hash_ahead(&mut self, _large_rows: usize) -> bool {
        false
    }

    /// Encodes pages for the next checkpoint, if the part has `large_rows`. It must be committed.
    fn prepare_pages(&mut self, _large_rows: usize) {}

    /// The changed pages that [`Part::take_dirty_pages`] has just left out, as they are encoded already.
    fn take_prepared_pages(&mut self) -> Prepared {
        Prepared::new()
    }

    /// The approximate size of a page, if the part is large. It only saves allocations.
    fn page_bytes_estimate(&self) -> usize {
        0
    }

    /// A page that shares the part's memory, and so need not be encoded now.
    fn shared_page(&self, _number: u32) -> Option<PageBytes> {
        None
    }
}

impl Ledger {
    /// Calls `visit` for every part that this kind of chain has under its version of the rules.
    pub(crate) fn each_part(&mut self, mut visit: impl FnMut(u8, &mut dyn Part, OnMove)) {
        self.core.each_part(&mut visit);
        self.chain_state
            .each_part(&mut self.core, &mut |section, part| visit(section, part, Stays));
    }
}

impl Core {
    /// The parts of both kinds of chain. The order of the lines is the order of the restore, and
    /// that of the hashes in [`Root::terms`].
    #[deny(unused_variables)]
    // tidy: long-function, a table whose one pattern proves that no part is missing
    pub(crate) fn each_part(&mut self, visit: &mut dyn FnMut(u8, &mut dyn Part, OnMove)) {
        // These two come first: their pages tell which parts and which channels there are.
        visit(section::RULES, &mut RulesPart(&mut self.rules), Stays);
        let version = self.rules.version;
        if version.has_shape {
            visit(section::SHAPE, &mut ShapePart(self), Stays);
        }
        // The registry shares its page with the progress of settlement, below.
        let Self {
            index_key: _,
            rules: _,
            registry: _,
            accounts,
            signers,
            credit: Credit { lines, debtors: _, queue: _ },
            window,
            channels,
            peers,
            decoder: _,
            terms,
            shape,
            engine,
            epochs,
            lost,
            governance,
            consortium,
            acts,
            floats,
            recalls,
            tallies: Tallies { rows: tallies, reporting, pause, hints: _, postponed: _ },
            compliance,
        } = self;
        let TermsState { keys, holds, refunded, pending, sealed, giving, issuer_keys_until } =
            terms;
        let Holds { table: holds, payers: _, escrows } = holds;

        let accounts = &mut Rows(accounts, |root, tree| root.parts.accounts = tree);
        visit(section::ACCOUNTS, accounts, OnMove::rows::<Account>());
        visit(section::CHANNELS, channels, Stays);
        // The receiver of a slot asks its former owners about ids.
        visit(section::ID_WINDOW, window, Stays);
        if version.has_terms {
            visit(section::KEYS, &mut Entries::of(keys), OnMove::rows::<KeptKey>());
            visit(section::HOLDS, &mut Entries::of(holds), OnMove::rows::<Hold>());
            visit(section::REFUNDED, &mut Entries::of(refunded), OnMove::rows::<RefundedPayment>());
            // A slot moves only when it has no pending payments.
            visit(section::PENDING_TERMS, &mut Entries::of(pending), Stays);
        }
        if version.has_shape {
            visit(section::ID_ANSWERS, &mut Entries::in_shape(&mut shape.answers), Stays);
        }
        if version.has_sealed_pages {
            visit(section::GIVING, &mut Single(giving), Stays);
            visit(section::ISSUER_KEYS, &mut Single(issuer_keys_until), Stays);
            // The records of a slot are copied ahead of its move.
            for (offset, log) in (0..).zip(&mut sealed.logs) {
                visit(section::SEALED_DIRECTORY + offset, &mut Directory(log), Stays);
                visit(section::SEALED_PAGES + offset, &mut Records(log), Stays);
            }
        }
        if version.has_signers {
            visit(section::SIGNERS, &mut Entries::of(signers), OnMove::rows::<AccountSigners>());
        }
        if version.has_clearing {
            // A hold that moves takes its reservation along.
            visit(section::TALLIES, tallies, Stays);
            visit(section::REPORTING, &mut Single(reporting), Stays);
        }
        visit(section::EPOCHS, epochs, Stays);
        visit(section::GOVERNANCE, governance, Stays);
        visit(section::ACTS, acts, Stays);
        visit(section::ENGINE, engine, Stays);
        visit(section::CONSORTIUM, consortium, Stays);
        visit(section::LOST_CHAINS, lost, Stays);
        visit(section::CLEARING_PAUSE, pause, Stays);
        visit(section::RECALLS, recalls, Stays);
        visit(section::FLOATS, floats, Stays);
        visit(section::PEERS, peers, Stays);
        if version.has_transactions {
            let lines = &mut Entries::once_used::<{ section::CREDIT_LINES }>(lines);
            visit(section::CREDIT_LINES, lines, OnMove::rows::<CreditLine>());
        }
        if version.has_compliance {
            compliance.each_part(visit);
        }
        if version.has_escrows {
            // An escrow travels inside the message of its hold.
            let escrows = &mut Entries::once_used::<{ section::ESCROWS }>(escrows);
            visit(section::ESCROWS, escrows, Stays);
        }
    }
}

impl Compliance {
    #[deny(unused_variables)]
    fn each_part(&mut self, visit: &mut dyn FnMut(u8, &mut dyn Part, OnMove)) {
        let Self {
            in_force,
            versions,
            releases,
            profiles,
            profile_hints: _,
            orders,
            restrictions: _,
            charges,
        } = self;
        visit(section::IN_FORCE, in_force, Stays);
        visit(section::POLICY_VERSIONS, versions, Stays);
        visit(section::RELEASES, releases, Stays);
        visit(
            section::PROFILES,
            &mut Entries::once_used::<{ section::PROFILES }>(profiles),
            OnMove::rows::<ProfileRow>(),
        );
        visit(
            section::ORDERS,
            &mut Entries::once_used::<{ section::ORDERS }>(orders),
            OnMove::rows::<ExecutedOrder>(),
        );
        // A payer does not move while its payment is in transit.
        visit(section::CHARGES, &mut Entries::once_used::<{ section::CHARGES }>(charges), Stays);
    }
}

impl ChainState {
    /// The parts of one kind of chain. None of them can move with a slot: list such a table in
    /// [`Core::each_part`].
    #[deny(unused_variables)]
    pub(crate) fn each_part(&mut self, core: &mut Core, visit: &mut dyn FnMut(u8, &mut dyn Part)) {
        let registry = &mut core.registry;
        match self {
            Self::User(user) => {
                let UserChain {
                    settlement,
                    proxies,
                    waiting,
                    dirty_queues,
                    transfers,
                    waiting_refunds: _,
                    waiting_payees: _,
                    unsettled: _,
                    asking: _,
                    requests: _,
                    touched_waiting: _,
                } = &mut **user;
                visit(section::SMALL, &mut Small { registry, settlement });
                let rows = &mut Rows(proxies, |root, tree| root.parts.proxies = tree);
                visit(section::PROXIES, rows);
                let queues = &mut WaitingQueues { proxies, waiting, dirty_queues };
                visit(section::WAITING, queues);
                visit(section::TRANSFERS, transfers);
            }
            Self::Hf(hf) => {
                let HfChain { last_statements, merchants, records, clearing, topology } = &mut **hf;
                visit(section::SMALL, &mut Small { registry, settlement: last_statements });
                let rows = &mut Rows(merchants, |root, tree| root.parts.merchants = tree);
                visit(section::MERCHANTS, rows);
                visit(section::RECORDS, records);
                visit(section::TOPOLOGY, topology);
                let ClearingHouse {
                    schemes,
                    accounts,
                    journal,
                    chains,
                    due: _,
                    closing: _,
                    statements: _,
                } = clearing;
                if core.rules.version.has_clearing {
                    visit(section::SCHEMES, schemes);
                    visit(section::CLEARING_ACCOUNTS, accounts);
                    visit(section::CLEARING_JOURNAL, journal);
                    visit(section::CLEARING_CHAINS, &mut Single(chains));
                }
            }
        }
    }
}

/// The first half of the key of a page. These numbers are stored, so they never change.
pub(crate) mod section {
    /// One page: the registry and the progress of settlement.
    pub(crate) const SMALL: u8 = 1;
    /// By row number.
    pub(crate) const ACCOUNTS: u8 = 2;
    /// By row number (user chain).
    pub(crate) const PROXIES: u8 = 3;
    /// By row number (HF chain).
    pub(crate) const MERCHANTS: u8 = 4;
    /// By number of the peer.
    pub(crate) const CHANNELS: u8 = 5;
    /// By bucket and slice.
    pub(crate) const ID_WINDOW: u8 = 6;
    /// By number of the proxy (user chain).
    pub(crate) const WAITING: u8 = 7;
    /// By number of the peer (user chain).
    pub(crate) const TRANSFERS: u8 = 8;
    /// One page: the state root, if the header has none.
    pub(crate) const ROOT: u8 = 9;
    /// One page, from version 6 of the rules on: the version and the limits.
    pub(crate) const RULES: u8 = 10;
    /// This section and the next three: by row number.
    pub(crate) const KEYS: u8 = 11;
    pub(crate) const HOLDS: u8 = 12;
    pub(crate) const REFUNDED: u8 = 13;
    pub(crate) const PENDING_TERMS: u8 = 14;
    /// One page, from version 7 of the rules on: chains, routes, placement and moves.
    pub(crate) const SHAPE: u8 = 15;
    /// By row number.
    pub(crate) const ID_ANSWERS: u8 = 16;
    /// This section and the next: one page, from version 8 of the rules on.
    pub(crate) const GIVING: u8 = 17;
    pub(crate) const ISSUER_KEYS: u8 = 18;
    /// This section and the next two: the directory of each log of sealed pages.
    pub(crate) const SEALED_DIRECTORY: u8 = 19;
    /// This section and the next two: the pages of each log.
    pub(crate) const SEALED_PAGES: u8 = 22;
    /// By row number, from version 8 of the rules on.
    pub(crate) const SIGNERS: u8 = 25;
    /// One page, from the first restore on.
    pub(crate) const EPOCHS: u8 = 32;
    /// One page, from the first ballot or charter on.
    pub(crate) const GOVERNANCE: u8 = 33;
    /// One page, from the first waiver, report of an engine or statement of nodes on.
    pub(crate) const CONSORTIUM: u8 = 53;
    /// By the number of the act.
    pub(crate) const ACTS: u8 = 34;
    /// By the number of the record (HF chain).
    pub(crate) const RECORDS: u8 = 35;
    /// By row number, from version 8 of the rules on.
    pub(crate) const TALLIES: u8 = 36;
    /// One page, from version 8 of the rules on.
    pub(crate) const REPORTING: u8 = 37;
    /// This section and the next two: by row number (HF chain).
    pub(crate) const SCHEMES: u8 = 38;
    pub(crate) const CLEARING_ACCOUNTS: u8 = 39;
    pub(crate) const CLEARING_JOURNAL: u8 = 40;
    /// One page (HF chain).
    pub(crate) const CLEARING_CHAINS: u8 = 41;
    /// One page, once BFT is ordered or runs.
    pub(crate) const ENGINE: u8 = 42;
    /// One page, from the first release, regulator or quota on.
    pub(crate) const IN_FORCE: u8 = 43;
    /// This section and the next: by the number of the entry. Only the HF chain has the first.
    pub(crate) const POLICY_VERSIONS: u8 = 44;
    pub(crate) const RELEASES: u8 = 45;
    /// This section and the next: by row number.
    pub(crate) const PROFILES: u8 = 46;
    pub(crate) const ORDERS: u8 = 47;
    /// One page (HF chain), from the first change of the topology on.
    pub(crate) const TOPOLOGY: u8 = 48;
    /// One page, once an added chain gets slots or is given up under version 9 of the rules.
    pub(crate) const LOST_CHAINS: u8 = 54;
    /// One page, on a restored chain under version 9 of the rules.
    pub(crate) const CLEARING_PAUSE: u8 = 55;
    /// This section (HF chain) and the next: one page while they have any content.
    pub(crate) const RECALLS: u8 = 50;
    pub(crate) const FLOATS: u8 = 51;
    /// By row number.
    pub(crate) const CHARGES: u8 = 52;
    /// By row number, from version 9 of the rules on.
    pub(crate) const ESCROWS: u8 = 59;
    /// One page, from the first greeting or broken rule under version 9 on.
    pub(crate) const PEERS: u8 = 49;
    /// By row number.
    pub(crate) const CREDIT_LINES: u8 = 56;
}
