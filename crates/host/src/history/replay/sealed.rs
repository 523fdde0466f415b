//! Keeps the sealed pages of a chain on disk while its blocks are executed again, as a node does. So
//! a replay needs no more memory than a replica.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;
use tributary_chain::Body;
use tributary_ledger::Ledger;
use tributary_ledger::sealed::{SealedInfo, SealedPage};
use tributary_replica::Retained;
use tributary_replica::store::StorageFault;
use tributary_storage::SealedPages;
use tributary_types::ChainId;

use super::{ReplayError, invalid};

/// The pages of one chain.
pub struct ReplayedPages {
    /// Each gets all pages. The first one is read.
    stores: Vec<SealedPages>,
    /// Holds the only store if no node is restored. It is made for the first page.
    scratch: Option<TempDir>,
}

impl ReplayedPages {
    /// `stores` are those of the restored nodes that host the chain.
    pub const fn new(stores: Vec<SealedPages>) -> Self {
        Self { stores, scratch: None }
    }

    /// Gives the ledger what it needs to execute this body next.
    pub fn supply(&self, ledger: &mut Ledger, body: &Body) -> Result<(), ReplayError> {
        let (chain, Some(store)) = (ledger.chain(), self.stores.first()) else { return Ok(()) };
        let answers = ledger.reads_for(body).into_iter().map(|read| {
            store.read(chain, &read).map(|found| (read, found)).map_err(StorageFault::from)
        });
        ledger.supply(answers.collect::<Result<_, _>>()?).map_err(invalid)
    }

    /// Moves the ledger's pages from memory to disk, and deletes those that it has dropped.
    pub fn release(&mut self, ledger: &mut Ledger) -> Result<(), ReplayError> {
        let (infos, pages): (Vec<_>, Vec<_>) = ledger.resident_sealed().unzip();
        let chain = ledger.chain();
        self.put(chain, &pages)?;
        for store in &self.stores {
            for page in infos.iter().filter(|page| page.id.log.is_long()) {
                store.load(chain, page).map_err(StorageFault::from)?;
            }
            store.prune(chain, &Retained::by(ledger))?;
        }
        ledger.release_sealed(ledger.header().height);
        Ok(())
    }

    /// Writes pages. No search finds them yet.
    pub fn put(&mut self, chain: ChainId, pages: &[SealedPage]) -> Result<(), ReplayError> {
        if self.stores.is_empty() && !pages.is_empty() {
            let mut builder = tempfile::Builder::new();
            builder.prefix("tributary-replay-").permissions(Permissions::from_mode(0o700));
            let failed = |source| ReplayError::Io { path: std::env::temp_dir(), source };
            let scratch = self.scratch.insert(builder.tempdir().map_err(failed)?);
            self.stores.push(SealedPages::new(scratch.path().to_owned()));
        }
        Ok(self.stores.iter().try_for_each(|store| store.put(chain, pages))?)
    }

    /// Makes a restored ledger ready to execute. Each page that it lacks must have been put.
    pub fn load_missing(&self, ledger: &mut Ledger) -> Result<(), ReplayError> {
        let chain = ledger.chain();
        for page in ledger.missing_sealed().collect::<Vec<_>>() {
            if page.id.log.is_long() {
                for store in &self.stores {
                    store.load(chain, &page).map_err(StorageFault::from)?;
                }
                ledger.found_on_disk(page.id);
            } else {
                ledger.load_sealed(&self.page(chain, &page)?).map_err(invalid)?;
            }
        }
        Ok(())
    }

    /// A page that was put or released.
    pub fn page(&self, chain: ChainId, page: &SealedInfo) -> Result<SealedPage, ReplayError> {
        let store = self.stores.first().ok_or_else(|| invalid("no sealed page is on disk"))?;
        Ok(store.page(chain, page).map_err(StorageFault::from)?)
    }
}
