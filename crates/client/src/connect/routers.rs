//! The connections to the institution's routers. One of them is in use; after a failure the next
//! one takes its place.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tributary_transport::limits::SILENCE_LOOK_INTERVAL;
use tributary_transport::messages::RouterLinks;
use tributary_transport::{Backoff, Endpoint, Expected, PeerLink, RequestError, Role, RoleKind};
use tributary_types::{InstitutionId, millis};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{RefusalCause, decode, encode, released};

use crate::compat::old_router;
use crate::connect::named_router::{NamedRouter, NamedRouterError};
use crate::connect::settings::ClientConfig;
use crate::errors::{AskError, ConnectError};

/// How long one attempt waits for a router, in ms: longer than a router retries a batch.
const ROUTER_WAIT_MS_MAX: u64 = 20_000;

/// The result of one request to one router.
pub(crate) enum Attempt {
    /// A reply, which can be an error.
    Reply(RouterReply),
    /// The request was not sent, so nothing was executed.
    NotSent(String),
    /// The request was sent, but no usable reply came. It may have been executed.
    Lost(String),
}

pub(crate) struct Routers {
    endpoint: Endpoint,
    expected: Expected,
    /// `None` for an auditor, and for a reader of an observer.
    institution: Option<InstitutionId>,
    /// How many routers come from the configuration. They are listed first. Only `replace` removes them.
    configured: AtomicUsize,
    known: watch::Sender<Arc<KnownRouters>>,
    /// Index of the router in use, modulo their number.
    current: AtomicUsize,
}

pub(crate) struct KnownRouters {
    all: Vec<Arc<Router>>,
    /// Messaging fails over separately, so that its errors do not switch the router for payments.
    pub(crate) for_messages: RouterLinks,
}

impl KnownRouters {
    fn new(all: Vec<Arc<Router>>) -> Arc<Self> {
        let for_messages = RouterLinks::new(all.iter().map(|it| it.link.clone()).collect());
        Arc::new(Self { all, for_messages })
    }

    /// Returns each router's unresolved address and its link.
    pub(crate) fn links(&self) -> impl Iterator<Item = (&str, &PeerLink)> {
        self.all.iter().map(|router| (router.address.as_str(), &router.link))
    }
}

struct Router {
    address: String,
    link: PeerLink,
    /// Why its host name has no address.
    lookup_failure: Option<watch::Receiver<Option<String>>>,
    /// The task that resolves the host name. Dropping this stops it.
    _lookup: JoinSet<()>,
}

impl Router {
    fn at(address: SocketAddr, endpoint: &Endpoint, expected: &Expected) -> Arc<Self> {
        Arc::new(Self {
            address: address.to_string(),
            link: endpoint.connect(address, expected.clone()),
            lookup_failure: None,
            _lookup: JoinSet::new(),
        })
    }

    fn named(named: &NamedRouter, endpoint: &Endpoint, expected: &Expected) -> Arc<Self> {
        // A link waits while its port is 0.
        let link = endpoint.connect(([0; 4], 0).into(), expected.clone());
        let (mut lookup, (failure, failed)) = (JoinSet::new(), watch::channel(None));
        lookup.spawn(named.clone().follow(link.clone(), failure));
        let address = named.to_string();
        Arc::new(Self { address, link, lookup_failure: Some(failed), _lookup: lookup })
    }

    /// The cause of a missing connection, if known: a revoked certificate or a failed DNS lookup.
    fn obstacle(&self) -> Option<String> {
        let failure = self.lookup_failure.as_ref().filter(|_| !self.link.is_connected());
        self.link.revoked().or_else(|| failure?.borrow().clone())
    }
}

impl Routers {
    /// Starts to connect to all routers, in the background.
    pub(crate) fn open(config: &ClientConfig) -> Result<Self, ConnectError> {
        let credentials = &config.credentials;
        if config.router_count() == 0 {
            return Err(ConnectError::NoRouter);
        }
        credentials.trust().follow(&config.genesis);
        let endpoint = Endpoint::client(credentials)
            .map_err(|error| ConnectError::Endpoint(error.to_string()))?
            .with_typed_errors();
        // The router of another institution would refuse these payments, and could lie about them.
        let expected = match (&config.observer, credentials.identity().role.router()) {
            (Some(observer), _) => Expected::named(RoleKind::Auditor, observer),
            (None, Some(Role::Router(institution))) => Expected::router_of(institution),
            _ => Expected::named(RoleKind::Auditor, &credentials.identity().name),
        };
        let by_ip = config.routers.iter().map(|it| Router::at(*it, &endpoint, &expected));
        let by_name = config.named_routers.iter().map(|it| Router::named(it, &endpoint, &expected));
        let known = watch::Sender::new(KnownRouters::new(by_ip.chain(by_name).collect()));
        let (configured, current) = (AtomicUsize::new(config.router_count()), AtomicUsize::new(0));
        let institution = config.institution_of_routers();
        Ok(Self { endpoint, expected, institution, configured, known, current })
    }

    /// Replaces the routers beside the configured ones. Those that stay keep their connections.
    pub(crate) fn set_further(&self, addresses: &[String]) -> Result<(), NamedRouterError> {
        self.set_after(self.configured.load(Ordering::Relaxed), addresses)
    }

    /// Makes these the configured routers, unless there are none.
    pub(crate) fn replace(&self, addresses: &[String]) -> Result<(), NamedRouterError> {
        if !addresses.is_empty() {
            self.set_after(0, addresses)?;
            self.configured.store(self.known().all.len(), Ordering::Relaxed);
        }
        Ok(())
    }

    fn set_after(&self, kept: usize, addresses: &[String]) -> Result<(), NamedRouterError> {
        let (before, (_, used)) = (self.known(), self.in_use());
        let mut all: Vec<_> = before.all.iter().take(kept).cloned().collect();
        for address in addresses {
            let is_it = |it: &&Arc<Router>| it.address.eq_ignore_ascii_case(address);
            if all.iter().any(|it| is_it(&it)) {
                continue;
            }
            all.push(match (before.all.iter().find(is_it), address.parse()) {
                (Some(known), _) => Arc::clone(known),
                (None, Ok(ip)) => Router::at(ip, &self.endpoint, &self.expected),
                (None, Err(_)) => Router::named(&address.parse()?, &self.endpoint, &self.expected),
            });
        }
        if !all.iter().map(|it| &it.address).eq(before.all.iter().map(|it| &it.address)) {
            let place = all.iter().position(|it| Arc::ptr_eq(it, &used));
            self.known.send_replace(KnownRouters::new(all));
            self.current.store(place.unwrap_or_default(), Ordering::Relaxed);
        }
        Ok(())
    }

    pub(crate) fn known(&self) -> Arc<KnownRouters> {
        Arc::clone(&self.known.borrow())
    }

    /// Notifies of every later change of [`Routers::known`].
    pub(crate) fn watch(&self) -> watch::Receiver<Arc<KnownRouters>> {
        self.known.subscribe()
    }

    /// The institution whose routers these are.
    pub(crate) const fn institution(&self) -> Option<InstitutionId> {
        self.institution
    }

    pub(crate) fn count(&self) -> usize {
        self.known.borrow().all.len()
    }

    fn in_use(&self) -> (usize, Arc<Router>) {
        let (used, known) = (self.current.load(Ordering::Relaxed), self.known.borrow());
        (used, Arc::clone(&known.all[used % known.all.len()]))
    }

    /// The turn of the next other router that is heard.
    fn next_heard(&self, used: usize) -> Option<usize> {
        let known = self.known();
        let mut turns = (1..known.all.len()).map(|it| used.wrapping_add(it));
        turns.find(|turn| known.all[turn % known.all.len()].link.is_heard())
    }

    /// Does nothing if a concurrent attempt has already changed the router.
    fn leave(&self, used: usize) {
        let next = self.next_heard(used).unwrap_or_else(|| used.wrapping_add(1));
        _ = self.current.compare_exchange(used, next, Ordering::Relaxed, Ordering::Relaxed);
    }

    fn should_leave(&self, used: usize, router: &Router) -> bool {
        router.link.is_silent() && self.next_heard(used).is_some()
    }

    /// `Err` has the reason for [`Attempt::Lost`]: a silent router may still execute the request.
    async fn reply_of(
        &self,
        used: usize,
        router: &Router,
        request: Bytes,
        limit: Instant,
    ) -> Result<Result<Bytes, RequestError>, &'static str> {
        let mut reply = pin!(router.link.request(request));
        loop {
            let until = limit.min(Instant::now() + SILENCE_LOOK_INTERVAL);
            match timeout_at(until, &mut reply).await {
                Ok(reply) => return Ok(reply),
                Err(_) if until == limit => return Err("no answer in time"),
                Err(_) if self.should_leave(used, router) => return Err("the router is silent"),
                Err(_) => {}
            }
        }
    }

    pub(crate) const fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Sends an encoded [`RouterRequest`] once, to the router in use. If the attempt fails, or an
    /// outcome is unknown, the client uses the next router from then on.
    pub(crate) fn ask(&self, request: Bytes, deadline: Instant) -> BoxFuture<'_, Attempt> {
        Box::pin(async move {
            let (mut used, mut router) = self.in_use();
            if self.should_leave(used, &router) {
                self.leave(used);
                (used, router) = self.in_use();
            }
            let limit = deadline.min(Instant::now() + Duration::from_millis(ROUTER_WAIT_MS_MAX));
            let reply = self.reply_of(used, &router, request, limit).await;
            let attempt = match reply {
                Ok(Ok(bytes)) => match decode(&bytes) {
                    Ok(reply) if has_all_outcomes(&reply) => return Attempt::Reply(reply),
                    Ok(reply) => Attempt::Reply(reply),
                    Err(error) => Attempt::Lost(error.to_string()),
                },
                Ok(Err(RequestError::Refused(reason))) => {
                    return Attempt::Reply(RouterReply::Error(RouterError::Refused(reason)));
                }
                Ok(Err(error)) if error.was_sent() => Attempt::Lost(error.to_string()),
                Ok(Err(error)) => {
                    Attempt::NotSent(router.obstacle().unwrap_or_else(|| error.to_string()))
                }
                Err(reason) => Attempt::Lost(router.obstacle().unwrap_or_else(|| reason.into())),
            };
            self.leave(used);
            attempt
        })
    }

    /// Whether the router in use is known to be from before protocol version 8.
    pub(crate) async fn is_old(&self, deadline: Instant) -> bool {
        // Every router refuses the probe, but only an old one fails to decode it.
        self.ask(old_router::probe(), deadline).await.is_undecodable()
    }

    /// Repeats a request until a router answers it. Only for requests that change nothing. The one
    /// error that counts as an answer is [`RefusalCause::Placed`].
    pub(crate) fn ask_until_answered<'a>(
        &'a self,
        request: &'a RouterRequest,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<RouterReply, AskError>> {
        Box::pin(async move {
            let (begin, request) = (Instant::now(), Bytes::from(encode(request)));
            let mut backoff = Backoff::new();
            loop {
                let (last, hint_ms) = match self.ask(request.clone(), deadline).await {
                    Attempt::Reply(RouterReply::Error(error)) => {
                        match released::router_error(error) {
                            error @ RouterError::Overloaded { retry_after_ms } => {
                                (error.to_string(), retry_after_ms)
                            }
                            RouterError::OutcomeUnknown(reason) => (reason, 0),
                            error @ RouterError::NotFinal(_) => (error.to_string(), 0),
                            RouterError::RefusedFor(RefusalCause::Denied(reason)) => {
                                return Err(AskError::Denied(reason));
                            }
                            RouterError::RefusedFor(cause @ RefusalCause::Outdated(_)) => {
                                return Err(AskError::Moved(cause.to_string()));
                            }
                            error @ RouterError::RefusedFor(RefusalCause::Placed(_)) => {
                                return Ok(RouterReply::Error(error));
                            }
                            error @ (RouterError::Malformed { .. } | RouterError::Refused(_)) => {
                                return Err(AskError::Refused(error.to_string()));
                            }
                        }
                    }
                    Attempt::Reply(reply) => return Ok(reply),
                    Attempt::NotSent(reason) | Attempt::Lost(reason) => (reason, 0),
                };
                let revoked: Option<Vec<_>> =
                    self.known().all.iter().map(|it| it.link.revoked()).collect();
                if let Some(reason) = revoked.and_then(|mut reasons| reasons.pop()) {
                    return Err(AskError::Denied(reason));
                }
                backoff.wait(hint_ms, deadline).await;
                if Instant::now() >= deadline {
                    let waited_ms = millis(begin.elapsed());
                    return Err(AskError::Unreachable { waited_ms, last });
                }
            }
        })
    }
}

/// Returns `false` if another router might do better, because this one could not learn an outcome
/// or could not sign.
fn has_all_outcomes(reply: &RouterReply) -> bool {
    !has_error(reply, |error| {
        matches!(error, RouterError::OutcomeUnknown(_)) || error.is_unsigned()
    })
}

pub(crate) fn has_error(reply: &RouterReply, is_meant: impl Fn(&RouterError) -> bool) -> bool {
    match reply {
        RouterReply::Error(error) => is_meant(error),
        RouterReply::Outcomes(outcomes) => {
            outcomes.iter().any(|outcome| outcome.as_ref().is_err_and(&is_meant))
        }
        _ => false,
    }
}
