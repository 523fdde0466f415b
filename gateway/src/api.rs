//! The gateway's state, which all requests share.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{Semaphore, watch};
use tributary_alerts::Inbox;
use tributary_client::market::Market;
use tributary_client::{AskError, Client, InstitutionId};
use tributary_database::Database;
use tributary_reports::InstitutionNames;
use tributary_reports::NameBook;

use crate::access::Access;
use crate::access::api_keys::ApiKeys;
use crate::access::sessions::Sessions;
use crate::accounts::names::Names;
use crate::events::chain_watch::ChainWatch;
use crate::events::event::Newest;
use crate::features::compliance::policies::watch::PolicyWatch;
use crate::features::compliance::screening::state::Screening;
use crate::limits::{HTTP2_REQUESTS_MAX, WAIT_DEFAULT};
use crate::payments::join::Joiner;
use crate::payments::recent_holds::RecentHolds;
use crate::payments::texts::TextStore;
use crate::server::capacity::Capacity;
use crate::settings::{GatewaySettings, IndexSettings, Iso20022Settings, PayeeCheckSettings};
use crate::timers::Timers;
use crate::webhooks::Webhooks;

pub struct Api {
    pub client: Client,
    pub database: Database,
    pub keys: ApiKeys,
    pub sessions: Sessions,
    pub(crate) names: Arc<Names>,
    /// Hashes of the ids and idempotency keys of single requests in flight.
    pub(crate) running: Mutex<HashSet<blake3::Hash>>,
    pub(crate) joiner: Joiner,
    pub(crate) recent_holds: RecentHolds,
    pub(crate) capacity: Capacity,
    pub(crate) http2_requests: Arc<Semaphore>,
    pub(crate) newest: Newest,
    pub(crate) chains: ChainWatch,
    pub(crate) has_schemes: AtomicBool,
    /// `client.toml`, beside which the institution's other files lie.
    pub(crate) client_file: PathBuf,
    pub(crate) policies: PolicyWatch,
    pub(crate) market: Market,
    /// A cache of the registry's names. It is reloaded when a lookup misses.
    pub(crate) institutions: Mutex<InstitutionNames>,
    pub(crate) webhooks: Option<Arc<Webhooks>>,
    pub name_book: NameBook,
    pub(crate) access: Access,
    pub(crate) index_settings: IndexSettings,
    pub(crate) texts: TextStore,
    pub(crate) alert_inbox: Option<Inbox>,
    pub(crate) payee_checks: Option<PayeeCheckSettings>,
    pub(crate) iso20022: Option<Iso20022Settings>,
    pub screening: Screening,
    pub(crate) timers: Timers,
    pub(crate) is_stopping: watch::Sender<bool>,
}

impl Api {
    pub(crate) fn new(
        client: Client,
        settings: &GatewaySettings,
        screening: Screening,
    ) -> anyhow::Result<Arc<Self>> {
        let (names, running, joiner, newest, is_stopping) = Default::default();
        let database = crate::database::open(&client, settings)?;
        anyhow::ensure!(
            matches!(client.access(), tributary_client::Access::Institution(_))
                || settings.payee_checks.is_none()
                    && settings.iso20022.is_none()
                    && settings.screening.is_none(),
            "screening, checks of payees and ISO 20022 need the certificate of a front-end"
        );
        Ok(Arc::new(Self {
            payee_checks: settings.payee_checks,
            iso20022: settings.iso20022.clone(),
            texts: TextStore::new(&database, settings.texts_retention_days),
            index_settings: settings.index,
            alert_inbox: settings
                .alerts
                .as_ref()
                .map(|it| {
                    crate::features::compliance::fetch::inbox(it, client.access(), client.cluster())
                })
                .transpose()?,
            access: Access::new(&database, settings),
            name_book: NameBook::of_gateway(
                database.clone(),
                client.institution(),
                settings.customer_names.clone(),
                settings.display_names.clone(),
            ),
            keys: ApiKeys::new(&settings.api_keys),
            sessions: Sessions::new(settings.https.is_some()),
            names,
            running,
            joiner,
            recent_holds: RecentHolds::default(),
            capacity: Capacity::of_gateway(),
            http2_requests: Arc::new(Semaphore::new(HTTP2_REQUESTS_MAX)),
            newest,
            chains: ChainWatch::default(),
            has_schemes: false.into(),
            client_file: settings.client.clone(),
            policies: PolicyWatch::default(),
            market: Market::new(&client.with_deadline(WAIT_DEFAULT)),
            institutions: Mutex::new(InstitutionNames(Vec::new())),
            webhooks: settings
                .webhooks
                .as_ref()
                .map(|it| Webhooks::open(it, &database))
                .transpose()?,
            timers: Timers::from_environment()?,
            screening,
            is_stopping,
            client,
            database,
        }))
    }

    /// Whether any asset had a settlement agent or a single issuer, as of a few seconds ago.
    pub fn has_schemes(&self) -> bool {
        self.has_schemes.load(Ordering::Relaxed)
    }

    /// The institution with this name or number, or why there is none. The registry is read only for one that
    /// the gateway does not know yet. Names never change.
    pub(crate) async fn institution(
        &self,
        client: &Client,
        text: &str,
    ) -> Result<Result<InstitutionId, String>, AskError> {
        let known = || self.institutions.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(found) = known().find(text) {
            return Ok(Ok(found));
        }
        let names = InstitutionNames::read(client).await?;
        let found = names.find(text);
        *known() = names;
        Ok(found)
    }

    /// Completes when the gateway begins to stop.
    pub fn stopped(&self) -> impl Future<Output = ()> + use<> {
        let mut is_stopping = self.is_stopping.subscribe();
        // It fails if the gateway is gone, which means the same.
        async move { drop(is_stopping.wait_for(|it| *it).await) }
    }
}
