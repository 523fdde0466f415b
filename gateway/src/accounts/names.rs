//! The ids of names. The id of a name never changes, so the gateway remembers those in use.
//!
//! An institution can have far more customers than that. So names that are missing at the same time
//! are looked up together: only those of one chain, so that a chain that stands holds up no other.

mod cache;
mod merchants;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, oneshot};
use tributary_client::{AccountClass, AccountId, AccountName, AskError, ChainId, Client};

use self::cache::NameCache;
use self::merchants::MerchantNames;
use crate::limits::{NAME_JOIN_TIME, NAMES_MAX};

/// Openings that write their name into the database at once. Further ones leave it in a file.
const DIRECT_WRITES_MAX: usize = 2;

pub struct Names {
    pub known: NameCache,
    pub merchants: MerchantNames,
    pub direct_writes: Semaphore,
    lookups: Mutex<Lookups>,
}

#[derive(Default)]
struct Lookups {
    /// By chain, and by how long their callers wait. Each name belongs to a request under way.
    waiting: HashMap<(ChainId, Duration), Group>,
    /// Groups that wait or are being looked up.
    under_way: usize,
}

type Group = (Vec<AccountName>, Vec<oneshot::Sender<Found>>);
type Found = Result<Option<AccountId>, AskError>;

impl Default for Names {
    fn default() -> Self {
        Self {
            known: NameCache::new(NAMES_MAX),
            merchants: MerchantNames::default(),
            direct_writes: Semaphore::new(DIRECT_WRITES_MAX),
            lookups: Mutex::default(),
        }
    }
}

impl Names {
    /// Looks up a customer, with others if the gateway is busy. A task of its own does that, because
    /// any of the requests can be dropped.
    pub async fn find_customer(self: &Arc<Self>, client: Client, name: AccountName) -> Found {
        let usual = client.candidates(AccountClass::User, &name);
        let Some(chain) = usual.first().map(|id| client.chain_of(*id)) else { return Ok(None) };
        let (key, (sender, found)) = ((chain, client.deadline()), oneshot::channel());
        {
            let Lookups { waiting, under_way } = &mut *self.lookups();
            let (names, senders) = waiting.entry(key).or_insert_with(|| {
                tokio::spawn(Arc::clone(self).look_up(client, key, *under_way > 0));
                *under_way += 1;
                Group::default()
            });
            names.push(name);
            senders.push(sender);
        }
        found.await.unwrap_or_else(|_| {
            Err(AskError::Unreachable { waited_ms: 0, last: "the gateway stops".to_owned() })
        })
    }

    /// Looks up customers at once, and remembers those that exist.
    pub async fn find_customers(
        &self,
        client: &Client,
        names: &[AccountName],
    ) -> Result<Vec<Option<AccountId>>, AskError> {
        let found = client.resolve_users(names).await?;
        for (name, id) in names.iter().zip(&found) {
            id.inspect(|id| self.known.insert(*name, *id));
        }
        Ok(found)
    }

    async fn look_up(self: Arc<Self>, client: Client, key: (ChainId, Duration), is_busy: bool) {
        if is_busy {
            tokio::time::sleep(NAME_JOIN_TIME).await;
        }
        let (names, senders) = self.lookups().waiting.remove(&key).unwrap_or_default();
        let found = self.find_customers(&client, &names).await;
        self.lookups().under_way -= 1;
        for (index, sender) in senders.into_iter().enumerate() {
            // The caller may have left.
            _ = sender.send(found.as_ref().map(|all| all[index]).map_err(Clone::clone));
        }
    }

    fn lookups(&self) -> MutexGuard<'_, Lookups> {
        self.lookups.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
