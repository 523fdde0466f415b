//! What all requests share.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};

use dashmap::DashMap;
use tokio::sync::watch;
use tributary_client::{AccountClass, AccountId, AccountName, Client, Instruction, PaymentDraft};

use crate::api_keys::ApiKeys;
use crate::event::Newest;
use crate::join::Joiner;
use crate::room::Room;
use crate::webhooks::Webhooks;

pub struct Api {
    pub client: Client,
    pub keys: ApiKeys,
    /// The id of a name never changes.
    pub ids: DashMap<(AccountClass, AccountName), AccountId>,
    /// Hashes of the ids and idempotency keys of single requests under way.
    pub running: Mutex<HashSet<blake3::Hash>>,
    pub plain: Joiner<PaymentDraft>,
    pub keyed: Joiner<Instruction>,
    pub room: Room,
    pub newest: Newest,
    pub webhooks: Option<Arc<Webhooks>>,
    pub is_stopping: watch::Sender<bool>,
}

impl Api {
    pub fn new(client: Client, keys: ApiKeys, webhooks: Option<Arc<Webhooks>>) -> Arc<Self> {
        let (ids, running, plain, keyed, newest, is_stopping) = Default::default();
        let room = Room::of_gateway();
        Arc::new(Self {
            client,
            keys,
            ids,
            running,
            plain,
            keyed,
            room,
            newest,
            webhooks,
            is_stopping,
        })
    }

    /// Completes when the gateway begins to stop.
    pub fn stopped(&self) -> impl Future<Output = ()> + use<> {
        let mut is_stopping = self.is_stopping.subscribe();
        // It fails if the gateway is gone, which means the same.
        async move { drop(is_stopping.wait_for(|it| *it).await) }
    }
}
