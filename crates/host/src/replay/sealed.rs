//! Keeps the sealed pages of a chain on disk while its blocks are executed again, as a node does. So
//! a replay needs no more memory than a replica.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;
use tributary_chain::Body;
use tributary_ledger::Ledger;
use tributary_replica::Retained;
use tributary_replica::store::StorageFault;
use tributary_storage::SealedPages;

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
        if self.stores.is_empty() && !pages.is_empty() {
            let mut builder = tempfile::Builder::new();
            builder.prefix("tributary-replay-").permissions(Permissions::from_mode(0o700));
            let failed = |source| ReplayError::Io { path: std::env::temp_dir(), source };
            let scratch = self.scratch.insert(builder.tempdir().map_err(failed)?);
            self.stores.push(SealedPages::new(scratch.path().to_owned()));
        }
        let chain = ledger.chain();
        for store in &self.stores {
            store.put(chain, &pages)?;
            for page in infos.iter().filter(|page| page.id.log.is_long()) {
                store.load(chain, page).map_err(StorageFault::from)?;
            }
            store.prune(chain, &Retained::by(ledger))?;
        }
        ledger.release_sealed(ledger.header().height);
        Ok(())
    }
}
