//! Sealed pages: the keys and refunded sums that have left a ledger's memory
//! ([`tributary_ledger::sealed`]).
//!
//! ```text
//! database/sealed/CHAIN/LOG-GROUP   the pages ([`files`])
//! database/sealed/index/            the index of the long logs ([`index`])
//! ```
//!
//! The pages are no part of a checkpoint's page table. The state has a directory of them with their
//! hashes, so a page that is missing or damaged can come from any other replica.
//!
//! The caller keeps this order:
//! 1. [`SealedPages::put`] before the checkpoint whose state names the page.
//! 2. [`SealedPages::load`] only after that checkpoint is durable, and oldest first. A replica that
//!    starts from an older checkpoint would otherwise find records of its future in the index.
//!
//! A read gives the right records or a [`SealedFault`]. It never reports a record as absent because
//! its bytes could not be read.

mod files;
mod index;

use std::path::PathBuf;
use std::sync::Arc;

use tributary_ledger::Page;
use tributary_ledger::sealed::{Found, HashedPage, LogId, Read, SealedId, SealedInfo, SealedPage};
use tributary_replica::Retained;
use tributary_replica::store::StorageFault;
use tributary_types::ChainId;

pub use self::files::SlotHeader;

use self::files::SealedFiles;
use self::index::SealedIndex;
use crate::fault::io_fault;

/// How far the disk reads ahead of a start.
const PAGES_AHEAD: u64 = 64;

/// Why sealed pages cannot be read.
#[derive(Debug)]
pub enum SealedFault {
    /// The page is missing or damaged. [`SealedPages::put`] repairs it.
    Lacks {
        page: SealedInfo,
        reason: String,
    },
    Storage(StorageFault),
}

impl SealedFault {
    fn of_page(page: &SealedInfo, fault: StorageFault) -> Self {
        match fault {
            StorageFault::Corrupt { what, reason } => {
                Self::Lacks { page: *page, reason: format!("{what}: {reason}") }
            }
            fault => Self::Storage(fault),
        }
    }
}

impl From<SealedFault> for StorageFault {
    /// For a caller without another replica to ask.
    fn from(fault: SealedFault) -> Self {
        match fault {
            SealedFault::Lacks { page, reason } => {
                Self::Corrupt { what: format!("sealed page {}", page.id.number), reason }
            }
            SealedFault::Storage(fault) => fault,
        }
    }
}

/// The sealed pages of all chains of a process. Any number of threads may use them at once.
#[derive(Clone)]
pub struct SealedPages {
    files: SealedFiles,
    index: Arc<SealedIndex>,
}

impl SealedPages {
    /// `directory` is created when it is needed. No other value may use it, except clones of this.
    #[must_use]
    pub fn new(directory: PathBuf) -> Self {
        let index = Arc::new(SealedIndex::new(&directory));
        Self { files: SealedFiles::new(directory), index }
    }

    /// Writes pages, also over damaged copies. They are durable when this returns.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn put(&self, chain: ChainId, pages: &[SealedPage]) -> Result<(), StorageFault> {
        self.files.write(chain, pages)
    }

    /// Puts the sealed pages among those of a checkpoint, and leaves the others in `pages`.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn take_from(&self, chain: ChainId, pages: &mut Vec<Page>) -> Result<(), StorageFault> {
        let sealed = pages.extract_if(.., |page| LogId::of_section(page.key.section).is_some());
        // An empty page stands for a dropped one. That stays until `prune`.
        let sealed: Vec<_> = sealed.filter_map(|page| SealedPage::of(&page)).collect();
        self.put(chain, &sealed)
    }

    /// A whole page, checked against its hash.
    ///
    /// # Errors
    /// [`SealedFault`].
    pub fn page(&self, chain: ChainId, page: &SealedInfo) -> Result<SealedPage, SealedFault> {
        let found = self.files.page(chain, page).map(HashedPage::into_page);
        found.map_err(|fault| SealedFault::of_page(page, fault))
    }

    /// As [`SealedPages::page`], for a caller that reads all pages of a log in order.
    ///
    /// # Errors
    /// [`SealedFault`].
    pub fn page_in_order(
        &self,
        chain: ChainId,
        page: &SealedInfo,
    ) -> Result<HashedPage, SealedFault> {
        let later = SealedId { number: page.id.number.saturating_add(PAGES_AHEAD), ..page.id };
        let failed = |error| io_fault(format!("read sealed page {}", later.number), &error);
        self.files
            .read_ahead(chain, later, page.records)
            .map_err(failed)
            .map_err(SealedFault::Storage)?;
        self.files.page(chain, page).map_err(|fault| SealedFault::of_page(page, fault))
    }

    /// Makes a page ready for reads. A page of a long log enters the index, unless it is there
    /// already. Any other page is returned, because the ledger has the index of those.
    ///
    /// # Errors
    /// [`SealedFault`].
    pub fn load(
        &self,
        chain: ChainId,
        page: &SealedInfo,
    ) -> Result<Option<SealedPage>, SealedFault> {
        if !page.id.log.is_long() {
            return self.page(chain, page).map(Some);
        }
        if self.index.has(chain, page).map_err(SealedFault::Storage)? {
            // A start must not read hundreds of gigabytes. Damage shows when the page is read.
            let is_there = self.files.check_length(chain, page.id);
            is_there.map_err(|fault| SealedFault::of_page(page, fault))?;
        } else {
            self.index.add(chain, &self.page(chain, page)?).map_err(SealedFault::Storage)?;
        }
        Ok(None)
    }

    /// # Errors
    /// [`SealedFault`]. If the index is damaged, the next start builds it again.
    pub fn read(&self, chain: ChainId, read: &Read) -> Result<Found, SealedFault> {
        match read {
            Read::Page { page, first, last } => {
                let records = self.files.records(chain, page, *first..=*last);
                let records = records.map_err(|fault| SealedFault::of_page(page, fault))?;
                Ok(Found { page: page.id.number, records })
            }
            Read::Index { log, key } => {
                self.index.get(chain, *log, *key).map_err(SealedFault::Storage)
            }
        }
    }

    /// Deletes the files that have only older pages, and lets the index forget expired records.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn prune(&self, chain: ChainId, retained: &[Retained]) -> Result<(), StorageFault> {
        self.index.expire(chain, retained);
        self.files.remove_before(chain, retained)
    }
}

/// The number of a log in checksums and in the index. It never changes.
const fn number_of(log: LogId) -> u8 {
    match log {
        LogId::Keys => 0,
        LogId::References => 1,
        LogId::Refunded => 2,
    }
}

/// The name of a log in the names of files. It never changes.
const fn name_of(log: LogId) -> &'static str {
    match log {
        LogId::Keys => "keys",
        LogId::References => "references",
        LogId::Refunded => "refunded",
    }
}

/// The beginning of the keys of one log, in the index and for checksums.
fn log_key(chain: ChainId, log: LogId) -> [u8; 3] {
    let [high, low] = chain.get().to_be_bytes();
    [high, low, number_of(log)]
}
