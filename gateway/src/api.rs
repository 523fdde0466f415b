//! What all requests share.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use axum::http::HeaderMap;
use tokio::sync::{Semaphore, watch};
use tributary_client::Client;

use crate::api_keys::{ApiKeys, UsedKey};
use crate::catalogue::Code;
use crate::chain_watch::ChainWatch;
use crate::event::Newest;
use crate::join::Joiner;
use crate::limits::HTTP2_REQUESTS_MAX;
use crate::names::Names;
use crate::problem::Problem;
use crate::room::Room;
use crate::sessions::Sessions;
use crate::settings::GatewaySettings;
use crate::webhooks::Webhooks;

pub struct Api {
    pub client: Client,
    pub keys: ApiKeys,
    pub sessions: Sessions,
    pub(crate) names: Arc<Names>,
    /// Hashes of the ids and idempotency keys of single requests under way.
    pub(crate) running: Mutex<HashSet<blake3::Hash>>,
    pub(crate) plain: Joiner,
    pub(crate) keyed: Joiner,
    pub(crate) room: Room,
    pub(crate) http2_requests: Arc<Semaphore>,
    pub(crate) newest: Newest,
    pub(crate) chains: ChainWatch,
    pub(crate) has_schemes: AtomicBool,
    pub(crate) webhooks: Option<Arc<Webhooks>>,
    pub(crate) is_stopping: watch::Sender<bool>,
}

impl Api {
    pub(crate) fn new(client: Client, settings: &GatewaySettings) -> anyhow::Result<Arc<Self>> {
        let (names, running, plain, keyed, newest, is_stopping) = Default::default();
        Ok(Arc::new(Self {
            client,
            keys: ApiKeys::new(&settings.api_keys),
            sessions: Sessions::new(settings.https.is_some()),
            names,
            running,
            plain,
            keyed,
            room: Room::of_gateway(),
            http2_requests: Arc::new(Semaphore::new(HTTP2_REQUESTS_MAX)),
            newest,
            chains: ChainWatch::default(),
            has_schemes: false.into(),
            webhooks: settings.webhooks.as_ref().map(Webhooks::open).transpose()?,
            is_stopping,
        }))
    }

    /// Opens a session for an API key, in place of the request's. Returns the value of `Set-Cookie`.
    pub fn sign_in(&self, key: &str, request: &HeaderMap) -> Result<String, Problem> {
        let used = self.used_key(key)?;
        self.sessions.close(request);
        Ok(self.sessions.open(used, request, Instant::now()))
    }

    pub(crate) fn used_key(&self, text: &str) -> Result<Arc<UsedKey>, Problem> {
        match self.keys.find(text.trim()) {
            Ok(Some(key)) => Ok(key),
            Ok(None) => Err(Code::Unauthenticated.because("the API key is wrong or revoked")),
            Err(error) => {
                tracing::error!("{error:#}");
                Err(Code::Unavailable.because("the gateway cannot read its API keys"))
            }
        }
    }

    /// Whether an asset had an agent or one issuer a few seconds ago.
    pub fn has_schemes(&self) -> bool {
        self.has_schemes.load(Ordering::Relaxed)
    }

    /// Completes when the gateway begins to stop.
    pub fn stopped(&self) -> impl Future<Output = ()> + use<> {
        let mut is_stopping = self.is_stopping.subscribe();
        // It fails if the gateway is gone, which means the same.
        async move { drop(is_stopping.wait_for(|it| *it).await) }
    }
}
