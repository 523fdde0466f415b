//! Restores a state from its pages.
//!
//! All trees and hashes are recomputed, and the roots must match the header. If the header has no
//! state root ([`Header::has_state_root`]), a page contains it. Such a root shows damage by a disk
//! or a network, but does not protect against a malicious sender.

use std::borrow::Cow;
use std::collections::BTreeMap;

use thiserror::Error;
use tributary_chain::Header;
use tributary_chain::set_rules::SETTABLE_VERSIONS;
use tributary_types::codec::{Decode, Reader, decode_exact, decode_list};
use tributary_types::{BlockHeight, ChainId, Hash, Position};

use crate::collections::expiring::Paged;
use crate::collections::hashed::Hashed;
use crate::collections::index_key::IndexKey;
use crate::collections::queue::Queue;
use crate::collections::row::Row;
use crate::collections::table::Table;
use crate::genesis::{ChainKind, Genesis, GenesisError};
use crate::hf::{HfChain, LastStatements};
use crate::ledger::{ChainState, Ledger};
use crate::state::Core;
use crate::state::page::{Page, PageKey, section};
use crate::state::proxy::Proxy;
use crate::state::registry::Registry;
use crate::state::rules::RulesState;
use crate::user::UserChain;
use crate::user::settlement::Settlement;

/// Why pages are not the state of a header.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RestoreError {
    /// The genesis is invalid, or does not have the chain.
    #[error("genesis: {0}")]
    Genesis(#[from] GenesisError),
    /// The header is from another chain.
    #[error("header is of chain {found}, expected chain {expected}")]
    WrongChain { expected: ChainId, found: ChainId },
    /// The header's height does not fit a [`Position`].
    #[error("height {0} is beyond the largest possible")]
    Height(BlockHeight),
    /// A page is missing, repeated, invalid or contradicts another.
    #[error("page {} of section {} at height {height}: {reason}", key.number, key.section)]
    Page { key: PageKey, height: BlockHeight, reason: String },
    /// The pages have another root.
    #[error("{what} at height {height} is {found}, not {expected}")]
    Root {
        what: &'static str,
        height: BlockHeight,
        /// In the header, or in a page if the header has no state root.
        expected: Hash,
        /// Computed from the pages.
        found: Hash,
    },
}

/// An invalid page, and the reason.
type InvalidPage = (PageKey, String);

/// Non-empty pages of one section, ascending by number.
type Pages<'a> = Vec<(u32, Cow<'a, [u8]>)>;

type Sections<'a> = BTreeMap<u8, Pages<'a>>;

impl Ledger {
    /// The state of `header`, from its pages in any order. The caller must know that the header is
    /// genuine.
    ///
    /// # Errors
    /// [`RestoreError`] if the pages are not exactly that state.
    pub fn restore(
        genesis: &Genesis,
        chain: ChainId,
        header: Header,
        pages: &[Page],
    ) -> Result<Self, RestoreError> {
        Self::restore_keyed(genesis, chain, header, pages, IndexKey::FIXED)
    }

    /// As [`Ledger::restore`], with a secret key for the hash indexes. For replicas that serve
    /// clients.
    ///
    /// # Errors
    /// [`RestoreError`].
    pub fn restore_keyed(
        genesis: &Genesis,
        chain: ChainId,
        header: Header,
        pages: &[Page],
        index_key: IndexKey,
    ) -> Result<Self, RestoreError> {
        let (expected, found) = (chain, header.chain);
        if expected != found {
            return Err(RestoreError::WrongChain { expected, found });
        }
        let height = header.height;
        if Position::new(height, 0).is_none() {
            return Err(RestoreError::Height(height));
        }
        let mut core = Core::without_accounts(genesis, chain, index_key)?;
        let page_error = |(key, reason)| RestoreError::Page { key, height, reason };
        let mut sections = sort(pages).map_err(page_error)?;
        let chain_state = restore(&mut core, &mut sections, &header).map_err(page_error)?;
        let mut ledger = Self::new(core, chain_state, header);
        let state_root = match ledger.has_periodic_state_roots() && !ledger.header.has_state_root()
        {
            true => restore_root(&mut sections).map_err(page_error)?,
            false => ledger.header.state_root,
        };
        if let Some((section, pages)) = sections.first_key_value() {
            let key = PageKey { section: *section, number: pages.first().map_or(0, |page| page.0) };
            return Err(page_error((key, "this kind of chain has no such page".to_owned())));
        }
        let channels_root = ledger.core.channels.commit();
        ledger.commit_state();
        let header = &ledger.header;
        let roots = [
            ("state root", state_root, ledger.parts.root()),
            ("channels root", header.channels_root, channels_root),
            ("validator set", header.validator_set, ledger.validator_set().hash()),
        ];
        for (what, expected, found) in roots {
            if expected != found {
                return Err(RestoreError::Root { what, height, expected, found });
            }
        }
        Ok(ledger)
    }
}

/// Groups pages by section and number. Skips empty ones: their slices are deleted.
fn sort(pages: &[Page]) -> Result<Sections<'_>, InvalidPage> {
    let mut sections = Sections::new();
    for page in pages.iter().filter(|page| !page.bytes.is_empty()) {
        let pages = sections.entry(page.key.section).or_default();
        pages.push((page.key.number, page.bytes.to_bytes()));
    }
    for (section, pages) in &mut sections {
        pages.sort_unstable_by_key(|page| page.0);
        if let Some(pair) = pages.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            let key = PageKey { section: *section, number: pair[0].0 };
            return Err((key, "the page exists twice".to_owned()));
        }
    }
    Ok(sections)
}

/// Removes all sections that this kind of chain has, and restores the state from them.
fn restore(
    core: &mut Core,
    sections: &mut Sections<'_>,
    header: &Header,
) -> Result<ChainState, InvalidPage> {
    let key = core.index_key;
    core.accounts = restore_table(section::ACCOUNTS, sections, key)?;
    restore_rules_and_terms(core, sections)?;
    let channels = take(sections, section::CHANNELS);
    let (found, expected) = (channels.len(), core.channels.page_count() as usize);
    if found != expected {
        let key = PageKey { section: section::CHANNELS, number: 0 };
        return Err((key, format!("found pages of {found} channels, expected {expected}")));
    }
    for (number, bytes) in channels {
        let restored = core.channels.restore_page(number, &bytes);
        restored.map_err(|reason| (PageKey { section: section::CHANNELS, number }, reason))?;
    }
    for (number, bytes) in take(sections, section::ID_WINDOW) {
        let restored = core.window.restore_page(number, &bytes);
        restored.map_err(|reason| (PageKey { section: section::ID_WINDOW, number }, reason))?;
    }
    core.window.restored();

    match core.rules.kind {
        ChainKind::User => {
            let settlement: Settlement = restore_small(core, sections)?;
            let mut user = UserChain::genesis(core, header.time);
            user.settlement = Hashed::new(settlement);
            user.proxies = restore_table(section::PROXIES, sections, key)?;
            restore_waiting(&mut user, sections)?;
            restore_transfers(&mut user, sections)?;
            user.derive_lists();
            Ok(ChainState::User(Box::new(user)))
        }
        ChainKind::Hf => {
            let last_statements: LastStatements = restore_small(core, sections)?;
            let merchants = restore_table(section::MERCHANTS, sections, key)?;
            Ok(ChainState::Hf(Box::new(HfChain {
                merchants,
                last_statements: Hashed::new(last_statements),
            })))
        }
    }
}

/// Without a page of the rules, those of the genesis hold.
fn restore_rules_and_terms(
    core: &mut Core,
    sections: &mut Sections<'_>,
) -> Result<(), InvalidPage> {
    if !core.rules.version.has_terms && !sections.contains_key(&section::RULES) {
        return Ok(());
    }
    let state: RulesState = restore_single(section::RULES, sections)?;
    if !SETTABLE_VERSIONS.contains(&state.version) {
        let reason = format!("this program does not know rules version {}", state.version);
        return Err((PageKey { section: section::RULES, number: 0 }, reason));
    }
    core.rules.set_state(state);
    let has_shape = core.rules.version.has_shape;
    if has_shape {
        let restored = core.restore_shape(restore_single(section::SHAPE, sections)?);
        restored.map_err(|reason| (PageKey { section: section::SHAPE, number: 0 }, reason))?;
    }
    let answers: (u8, &mut dyn Paged) = (section::ID_ANSWERS, &mut core.shape.answers);
    for (section, table) in core.terms.tables_mut().into_iter().chain(has_shape.then_some(answers))
    {
        for (number, bytes) in take(sections, section) {
            let restored = table.restore_page(number, &bytes);
            restored.map_err(|reason| (PageKey { section, number }, reason))?;
        }
        // The next checkpoint need not write these pages again.
        table.commit();
        table.take_dirty_pages();
    }
    if !core.restore_held_sums() {
        let key = PageKey { section: section::HOLDS, number: 0 };
        return Err((key, "a hold is not covered by its payer's balance".to_owned()));
    }
    Ok(())
}

fn restore_small<T: Decode>(
    core: &mut Core,
    sections: &mut Sections<'_>,
) -> Result<T, InvalidPage> {
    let (registry, settlement): (Registry, T) = restore_single(section::SMALL, sections)?;
    core.registry = Hashed::new(registry);
    Ok(settlement)
}

/// The state root, if the header has none.
fn restore_root(sections: &mut Sections<'_>) -> Result<Hash, InvalidPage> {
    restore_single(section::ROOT, sections)
}

/// The content of a section with a single page.
fn restore_single<T: Decode>(section: u8, sections: &mut Sections<'_>) -> Result<T, InvalidPage> {
    let key = PageKey { section, number: 0 };
    let pages = take(sections, section);
    let [(0, bytes)] = &pages[..] else {
        return Err((key, format!("expected only this page, found {} pages", pages.len())));
    };
    decode_exact(bytes).map_err(|error| (key, error.to_string()))
}

/// The rows of a section. All pages but the last must be full.
fn restore_table<R: Row>(
    section: u8,
    sections: &mut Sections<'_>,
    index_key: IndexKey,
) -> Result<Table<R>, InvalidPage> {
    let rows_per_page = R::ROWS_PER_PAGE as usize;
    let mut rows: Vec<R> = Vec::new();
    for (number, bytes) in take(sections, section) {
        let key = PageKey { section, number };
        if rows.len() != number as usize * rows_per_page {
            return Err((key, format!("{} rows come before this page", rows.len())));
        }
        let mut reader = Reader::new(&bytes);
        let decoded = decode_list(&mut reader, "rows", rows_per_page);
        let decoded = decoded.and_then(|rows| reader.finish().map(|()| rows));
        rows.append(&mut decoded.map_err(|error| (key, error.to_string()))?);
    }
    let repeated = (PageKey { section, number: 0 }, "a row exists twice".to_owned());
    Table::of(rows, index_key).ok_or(repeated)
}

/// The queues of waiting refunds. There must be exactly those that the proxies commit to.
fn restore_waiting(user: &mut UserChain, sections: &mut Sections<'_>) -> Result<(), InvalidPage> {
    for (number, bytes) in take(sections, section::WAITING) {
        let key = PageKey { section: section::WAITING, number };
        let queue: Queue<_> = decode_exact(&bytes).map_err(|error| (key, error.to_string()))?;
        let committed = user
            .proxies
            .rows()
            .get(number as usize)
            .and_then(|proxy| proxy.waiting.as_deref().copied());
        if committed.is_none() || committed != queue.commitment() || !queue.is_consistent() {
            return Err((key, "the queue is not the one that its proxy commits to".to_owned()));
        }
        user.waiting.insert(number, queue);
    }
    let is_missing = |(number, proxy): &(u32, &Proxy)| {
        proxy.waiting.is_some() && !user.waiting.contains_key(number)
    };
    match (0..).zip(user.proxies.rows()).find(is_missing) {
        Some((number, _)) => {
            let key = PageKey { section: section::WAITING, number };
            Err((key, "the proxy has waiting refunds, but the page is missing".to_owned()))
        }
        None => Ok(()),
    }
}

fn restore_transfers(user: &mut UserChain, sections: &mut Sections<'_>) -> Result<(), InvalidPage> {
    let peers: Vec<_> = user.transfers.peers().collect();
    for (number, bytes) in take(sections, section::TRANSFERS) {
        let key = PageKey { section: section::TRANSFERS, number };
        let queue = decode_exact(&bytes).map_err(|error| (key, error.to_string()))?;
        let peer = peers.get(number as usize);
        if !peer.is_some_and(|peer| user.transfers.restore(*peer, queue)) {
            return Err((
                key,
                "the peer does not exist, or the queue does not match its digests".to_owned(),
            ));
        }
    }
    Ok(())
}

fn take<'a>(sections: &mut Sections<'a>, section: u8) -> Pages<'a> {
    sections.remove(&section).unwrap_or_default()
}
