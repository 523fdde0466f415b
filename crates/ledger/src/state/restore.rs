//! Restores a state from its pages.
//!
//! All trees and hashes are recomputed, and the roots must match the header. If the header has no
//! state root ([`Header::has_state_root`]), a page contains it. Such a root shows damage by a disk
//! or a network, but does not protect against a malicious sender.

use std::collections::BTreeMap;

use thiserror::Error;
use tributary_chain::Header;
use tributary_types::codec::{Decode, decode_exact};
use tributary_types::{BlockHeight, ChainId, Hash, Position};

use crate::collections::index_key::IndexKey;
use crate::genesis::{Genesis, GenesisError};
use crate::ledger::{ChainState, Ledger};
use crate::state::Core;
use crate::state::page::{Page, PageKey};
use crate::state::parts::{InvalidPage, Pages, Part, section};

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
type PageError = (PageKey, String);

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
        let ledger = Self::restore_keyed(genesis, chain, header, pages, IndexKey::FIXED)?;
        let missing = ledger.missing_sealed().next().map(|page| page.id.page_key());
        let (height, reason) = (ledger.header.height, "it is missing".to_owned());
        missing.map_or(Ok(ledger), |key| Err(RestoreError::Page { key, height, reason }))
    }

    /// As [`Ledger::restore`], with a secret key for the hash indexes. For replicas that serve
    /// clients. Sealed pages may be left out: see [`Ledger::has_missing_sealed`].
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
fn sort(pages: &[Page]) -> Result<Sections<'_>, PageError> {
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

/// Removes the sections of all parts that this chain has, and restores the state from them.
fn restore(
    core: &mut Core,
    sections: &mut Sections<'_>,
    header: &Header,
) -> Result<ChainState, PageError> {
    let mut first_error = None;
    let mut restore_part = |section: u8, part: &mut dyn Part| {
        if first_error.is_none() {
            first_error = part.restore(take(sections, section)).map_err(in_section(section)).err();
        }
    };
    core.each_part(&mut |section, part, _| restore_part(section, part));
    let mut chain_state = ChainState::genesis(core, header.time);
    chain_state.each_part(core, &mut restore_part);
    if let Some(error) = first_error {
        return Err(error);
    }
    // The fields that the list marks as derived.
    if !core.restore_held_sums() {
        let key = PageKey { section: section::HOLDS, number: 0 };
        return Err((key, "a hold is not covered by its payer's balance".to_owned()));
    }
    core.compliance.derive_restrictions();
    chain_state.derive_debtors(core);
    core.terms.sealed.logs.iter_mut().for_each(|log| log.restored_at(header.height));
    match &mut chain_state {
        ChainState::User(user) => user.derive_lists(),
        ChainState::Hf(hf) => hf.clearing.derive_due(),
    }
    Ok(chain_state)
}

/// The state root, if the header has none.
fn restore_root(sections: &mut Sections<'_>) -> Result<Hash, PageError> {
    decode_single(&take(sections, section::ROOT)).map_err(in_section(section::ROOT))
}

/// The content of a section with a single page.
pub(crate) fn decode_single<T: Decode>(pages: &Pages<'_>) -> Result<T, InvalidPage> {
    let [(0, bytes)] = &pages[..] else {
        return Err((0, format!("expected only this page, found {} pages", pages.len())));
    };
    decode_exact(bytes).map_err(|error| (0, error.to_string()))
}

fn in_section(section: u8) -> impl FnOnce(InvalidPage) -> PageError {
    move |(number, reason)| (PageKey { section, number }, reason)
}

fn take<'a>(sections: &mut Sections<'a>, section: u8) -> Pages<'a> {
    sections.remove(&section).unwrap_or_default()
}
