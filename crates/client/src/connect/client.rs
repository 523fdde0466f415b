//! The client: how it connects, what it knows about the cluster, and how it reads from one chain.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::Instant;
use tributary_decisions::sdk::headroom::OnNoHeadroom;
use tributary_ledger::genesis::Genesis;
use tributary_ledger::shape::ChainStatus;
use tributary_routing::{PlacementRule, RouteTable};
use tributary_types::{AccountId, BlockHeight, ChainId, Hash, InstitutionId, TimeMs};
use tributary_wire::RefusalCause;
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::connect::access::Access;
use crate::connect::routers::Routers;
use crate::connect::settings::ClientConfig;
use crate::connect::shape::{KnownShape, Pinned};
use crate::errors::{AskError, ConnectError};
use crate::read::epochs::KnownEpochs;
use crate::read::registry::KnownAssets;

/// How long `connect` waits for the list of assets.
const ASSETS_WAIT: Duration = Duration::from_secs(1);
/// Where several chains can answer, how long one may take before others are asked too.
pub(crate) const NEXT_CHAIN_AFTER: Duration = Duration::from_millis(200);
/// How long a call that can do without the HF chain waits for it.
const HF_WAIT_MAX: Duration = Duration::from_secs(1);

/// A client of one cluster, for one institution. Clones share the connections and can be used at
/// the same time.
///
/// # The calls of a shop
///
/// After [`Client::connect`], these are enough to take payments and to reconcile them.
///
#[doc = include_str!("../calls.md")]
///
/// Opening accounts and running the cluster are apart, behind [`Client::admin`]. Below, all methods
/// are grouped by topic.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
    deadline: Duration,
    retries: bool,
    pub(crate) on_no_headroom: OnNoHeadroom,
    pub(crate) checks_proofs: bool,
    /// Set within [`Client::following`].
    pinned: Option<Arc<Pinned>>,
}

struct Shared {
    routers: Routers,
    observer: Option<String>,
    access: Access,
    genesis: Genesis,
    cluster: Hash,
    routes: RouteTable,
    shape: watch::Sender<Arc<KnownShape>>,
    assets: KnownAssets,
    epochs: KnownEpochs,
    placement: Vec<PlacementRule>,
}

/// A value that was read from one chain, with the block at which it was read.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct AsOf<T> {
    /// The chain that was read.
    pub chain: ChainId,
    /// Height of the block.
    pub height: BlockHeight,
    /// Time of the block.
    pub time: TimeMs,
    /// The value in the state after the block.
    pub value: T,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Client(institution {}, cluster {})", self.institution(), self.cluster())
    }
}

/// # Connection and settings
impl Client {
    /// Connects to the cluster of `config.genesis` through the first router that answers.
    ///
    /// # Errors
    /// [`ConnectError`] if no router answers, if the router belongs to another cluster, or if the
    /// proof of its route table does not hold.
    pub async fn connect(config: ClientConfig) -> Result<Self, ConnectError> {
        let Some(access) = Access::of(config.credentials.identity().role) else {
            return Err(ConnectError::NoFrontEnd(config.credentials.identity().clone()));
        };
        let routers = Routers::open(&config)?;
        let deadline = config.deadline;
        let reply =
            routers.ask_until_answered(&RouterRequest::Hello, Instant::now() + deadline).await?;
        let RouterReply::Hello { cluster: found, routes } = reply else {
            return Err(AskError::OtherAnswer { asked: "hello" }.into());
        };
        let expected = config.genesis.hash();
        if found != expected {
            return Err(ConnectError::OtherCluster { expected, found });
        }
        let known = &config.genesis.routes;
        let routes = match routes {
            Some(proof) => proof.verify_after(&config.genesis, known)?.clone(),
            None => known.clone(),
        };
        let shared = Shared {
            routers,
            observer: config.observer,
            access,
            shape: watch::Sender::new(Arc::new(KnownShape::new(
                &config.genesis,
                routes.clone(),
                None,
            ))),
            assets: KnownAssets::new(&config.genesis.assets),
            epochs: KnownEpochs::default(),
            genesis: config.genesis,
            cluster: expected,
            routes,
            placement: config.placement,
        };
        let client = Self {
            shared: Arc::new(shared),
            deadline,
            retries: true,
            on_no_headroom: OnNoHeadroom::default(),
            checks_proofs: false,
            pinned: None,
        };
        // A client must be able to connect while no chain answers, and to older routers. It then
        // knows the assets of the genesis. `find_asset` asks again and reports the error.
        _ = tokio::time::timeout(ASSETS_WAIT.min(deadline), client.assets()).await;
        Ok(client)
    }

    /// The same client with another deadline for each method call. It limits how long a call
    /// retries. A call that reads from several chains can take longer.
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// The same client, but each submission is sent to a router only once, with as many items as
    /// fit. The caller repeats the others: those that did not fit, were refused as overloaded, or
    /// got no answer are [`ItemError::Unanswered`](crate::ItemError::Unanswered). Load generators
    /// need this.
    #[must_use]
    pub fn without_retries(&self) -> Self {
        Self { retries: false, ..self.clone() }
    }

    /// The same client with another way to treat the refusal `no_headroom`.
    #[must_use]
    pub fn on_no_headroom(&self, choice: OnNoHeadroom) -> Self {
        Self { on_no_headroom: choice, ..self.clone() }
    }

    /// The same client, but it verifies against the genesis that a certified block has each final or
    /// pending receipt. Without that proof the outcome is unknown. This costs two reads for each batch
    /// that has items of the call, and needs routers and nodes of release 0.3.
    ///
    /// It also verifies the proof of each balance that [`Client::account`] and
    /// [`Client::settled_merchant`] return. That a balance is the newest remains the router's word.
    #[must_use]
    pub fn with_own_checks(&self) -> Self {
        Self { checks_proofs: true, ..self.clone() }
    }

    pub(crate) const fn retries(&self) -> bool {
        self.retries
    }

    /// The name of the observer, if the client reads from one. Its answers may then lack what the
    /// cluster has acknowledged a moment ago.
    #[must_use]
    pub fn observer(&self) -> Option<&str> {
        self.shared.observer.as_deref()
    }

    /// How long each method call retries.
    #[must_use]
    pub const fn deadline(&self) -> Duration {
        self.deadline
    }

    /// How long a call that can do without the HF chain waits for it. It leaves time to go on.
    pub(crate) fn hf_wait(&self) -> Duration {
        HF_WAIT_MAX.min(self.deadline / 3)
    }

    /// The genesis of the cluster. The client verifies all proofs against it.
    #[must_use]
    pub fn genesis(&self) -> &Genesis {
        &self.shared.genesis
    }

    /// The hash of the genesis. Every signature covers it, so it is valid in this cluster only.
    #[must_use]
    pub fn cluster(&self) -> &Hash {
        &self.shared.cluster
    }

    /// The institution that the client acts for, from its certificate. Names are looked up there.
    /// For an auditor it is the first institution of the genesis.
    #[must_use]
    pub fn institution(&self) -> InstitutionId {
        let first = || self.genesis().institutions.first().map(|entry| entry.id);
        self.access().institution().or_else(first).unwrap_or_default()
    }

    /// What the client's certificate allows.
    #[must_use]
    pub fn access(&self) -> Access {
        self.shared.access
    }

    /// Which chain owns which slots, as proved when the client connected. An old table does no
    /// harm to payments: the router uses the newest one, and a chain refuses a payment of a slot
    /// that it does not own as `moved`.
    #[must_use]
    #[doc(hidden)]
    pub fn routes(&self) -> &RouteTable {
        &self.shared.routes
    }

    /// The ids of all active chains that the client knows of, ascending.
    #[must_use]
    pub fn chain_ids(&self) -> Vec<ChainId> {
        self.known_shape().chains.clone()
    }

    pub(crate) fn known_shape(&self) -> Arc<KnownShape> {
        match &self.pinned {
            Some(pinned) => Arc::clone(&pinned.shape),
            None => Arc::clone(&self.shared.shape.borrow()),
        }
    }

    pub(crate) fn latest_shape(&self) -> &watch::Sender<Arc<KnownShape>> {
        &self.shared.shape
    }

    /// A client that keeps the present shape. Also returns its pin, unless this client had it.
    pub(crate) fn pinned(&self) -> (Self, Option<Arc<Pinned>>) {
        if self.pinned.is_some() {
            return (self.clone(), None);
        }
        let own = Some(Arc::new(Pinned { shape: self.known_shape(), is_outdated: false.into() }));
        (Self { pinned: own.clone(), ..self.clone() }, own)
    }

    pub(crate) fn placement(&self) -> &[PlacementRule] {
        &self.shared.placement
    }

    pub(crate) fn known_assets(&self) -> &KnownAssets {
        &self.shared.assets
    }

    pub(crate) fn routers(&self) -> &Routers {
        &self.shared.routers
    }

    /// Reads from the leader of one chain, within the client's deadline.
    pub(crate) fn read(
        &self,
        chain: ChainId,
        query: Query,
    ) -> BoxFuture<'_, Result<Answer, AskError>> {
        Box::pin(async move {
            let query = &query;
            self.following(|client| async move { client.read_once(chain, query.clone()).await })
                .await
        })
    }

    /// Like [`Client::read`], without following slots.
    pub(crate) async fn read_once(&self, chain: ChainId, query: Query) -> Result<Answer, AskError> {
        self.read_unless_placed(chain, query).await?.map_err(AskError::from)
    }

    /// Like [`Client::read_once`], for a caller that follows an account to its other id.
    pub(crate) fn read_unless_placed(
        &self,
        chain: ChainId,
        query: Query,
    ) -> BoxFuture<'_, Result<Result<Answer, PlacedAt>, AskError>> {
        Box::pin(async move {
            let (deadline, shape) = (Instant::now() + self.deadline, self.known_shape());
            // Older routers know only the first form, and may run until slots move.
            let request = match shape.has_moves {
                false => RouterRequest::Query { chain, query },
                true => {
                    RouterRequest::QueryOfChains { chain, chains: shape.chains.len() as u64, query }
                }
            };
            let reply = self.shared.routers.ask_until_answered(&request, deadline).await;
            if let (Err(AskError::Moved(_)), Some(pinned)) = (&reply, &self.pinned)
                && shape.status(chain) != Some(ChainStatus::Cancelled)
            {
                pinned.is_outdated.store(true, Ordering::Relaxed);
            }
            // An older router does not say that a chain was given up. The next call then leaves it out.
            if matches!(reply, Err(AskError::Unreachable { .. }))
                && shape.status(chain) == Some(ChainStatus::Active)
                && !shape.routes.user_chains().contains(&chain)
            {
                // The first error is the one to report.
                _ = Box::pin(self.with_deadline(self.hf_wait()).learn_added_chains()).await;
            }
            match reply? {
                RouterReply::Answer(answer) if answer.chain == chain => Ok(Ok(*answer)),
                RouterReply::Error(RouterError::RefusedFor(RefusalCause::Placed(id))) => {
                    Ok(Err(PlacedAt(id)))
                }
                _ => Err(AskError::OtherAnswer { asked: "a chain" }),
            }
        })
    }

    pub(crate) fn known_epochs(&self) -> &KnownEpochs {
        &self.shared.epochs
    }

    /// Like [`Client::read`]. `pick` returns the value, or `None` for another kind of answer.
    pub(crate) async fn read_as<T>(
        &self,
        chain: ChainId,
        query: Query,
        asked: &'static str,
        pick: impl FnOnce(AnswerValue) -> Option<T>,
    ) -> Result<AsOf<T>, AskError> {
        let Answer { chain, height, time, value } = self.read(chain, query).await?;
        let value = pick(value).ok_or(AskError::OtherAnswer { asked })?;
        Ok(AsOf { chain, height, time, value })
    }
}

/// A read named the usual id of a name, and a placement rule gave its account this id.
pub(crate) struct PlacedAt(pub(crate) AccountId);

impl From<PlacedAt> for AskError {
    fn from(PlacedAt(id): PlacedAt) -> Self {
        Self::Refused(RouterError::RefusedFor(RefusalCause::Placed(id)).to_string())
    }
}

impl<T> AsOf<Option<T>> {
    pub(crate) fn transpose(self) -> Option<AsOf<T>> {
        let Self { chain, height, time, value } = self;
        value.map(|value| AsOf { chain, height, time, value })
    }
}
