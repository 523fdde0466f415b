//! What all requests share.

use std::sync::Arc;

use dashmap::{DashMap, DashSet};
use tokio::sync::Semaphore;
use tributary_client::{AccountClass, AccountId, AccountName, Client};

use crate::api_keys::ApiKeys;
use crate::limits::BYTES_UNDER_WAY_MAX;

pub struct Api {
    pub client: Client,
    pub keys: ApiKeys,
    /// The id of a name never changes.
    pub ids: DashMap<(AccountClass, AccountName), AccountId>,
    /// Hashes of the ids and idempotency keys of single requests under way.
    pub running: DashSet<blake3::Hash>,
    pub bytes_under_way: Arc<Semaphore>,
}

impl Api {
    pub fn new(client: Client, keys: ApiKeys) -> Arc<Self> {
        let bytes_under_way = Arc::new(Semaphore::new(BYTES_UNDER_WAY_MAX));
        Arc::new(Self {
            client,
            keys,
            ids: DashMap::new(),
            running: DashSet::new(),
            bytes_under_way,
        })
    }
}
