//! What a gateway tells its operators at `/readyz`, `/status` and `/metrics`, and through the routers.

use std::convert::Infallible;
use std::sync::Arc;

use tokio::sync::Semaphore;
use tributary_client::{ChainId, Client, PeerName};
use tributary_service::gateways::REPORT_INTERVAL;
use tributary_service::limits::Limit;
use tributary_service::status::ProcessStatus;

use crate::api::Api;
use crate::limits::{CONNECTIONS_MAX, HTTP2_REQUESTS_MAX, WEBHOOKS_MAX};
use crate::server::capacity::Capacity;
use crate::server::tls::Tls;

#[derive(Clone)]
pub struct Health {
    pub tls: Option<Arc<Tls>>,
    pub stage: Stage,
}

#[derive(Clone)]
pub enum Stage {
    /// No router has answered yet, and the API's port is closed.
    Waiting {
        reason: String,
        chains: Vec<ChainId>,
        front_end_ends_ms: u64,
    },
    Serving {
        api: Arc<Api>,
        connections: Arc<Semaphore>,
    },
}

impl Health {
    /// Why the gateway is not ready.
    pub fn missing(&self) -> Vec<String> {
        match &self.stage {
            Stage::Waiting { reason, .. } => vec![reason.clone()],
            Stage::Serving { api, .. } => api.chains.missing(),
        }
    }

    /// It reads files.
    pub fn add_to(&self, status: &mut ProcessStatus) {
        let front_end_ends_ms = match &self.stage {
            Stage::Waiting { chains, front_end_ends_ms, .. } => {
                status.reaches = chains.iter().map(|chain| (*chain, false)).collect();
                *front_end_ends_ms
            }
            Stage::Serving { api, connections } => {
                status.reaches = api.chains.reached();
                add_limits(status, api, connections);
                api.client.certificate_ends().get()
            }
        };
        status.findings.extend(super::FAILURES.finding(std::time::Instant::now()));
        status.certificates.insert("front-end".to_owned(), front_end_ends_ms);
        status.certificates.extend(self.tls.as_ref().map(|it| ("https".to_owned(), it.ends_ms())));
        status.certificate_ends_ms = status.certificates.values().min().copied();
    }
}

/// Tells the routers that this gateway runs. Poll it in the task that accepts connections, so that
/// it falls silent if that hangs.
pub async fn report_to_routers(client: &Client, name: PeerName) -> Infallible {
    let client = client.with_deadline(REPORT_INTERVAL);
    loop {
        let fails = super::FAILURES.finding(std::time::Instant::now()).is_some();
        // The links warn of their outages themselves.
        for problem in client.admin().report_gateway(name.clone(), fails).await {
            tracing::debug!("{problem}");
        }
        tokio::time::sleep(REPORT_INTERVAL).await;
    }
}

fn add_limits(status: &mut ProcessStatus, api: &Api, connections: &Semaphore) {
    let mut add = |limit: Limit, used: usize, max: usize| {
        status.limits.push(limit.at(used as u64, max as u64));
    };
    let (used, max) = (api.capacity.used(), api.capacity.size);
    add(Limit::GATEWAY_BODY_BYTES, used.bytes, max.bytes);
    add(Limit::GATEWAY_STREAMS, used.long_replies, max.long_replies);
    add(Limit::GATEWAY_PAGES, used.pages, max.pages);
    let (used, max) = (api.keys.most_used(), Capacity::KEY_SIZE);
    add(Limit::GATEWAY_BODY_BYTES_OF_KEY, used.bytes, max.bytes);
    add(Limit::GATEWAY_STREAMS_OF_KEY, used.long_replies, max.long_replies);
    add(Limit::GATEWAY_PAGES_OF_KEY, used.pages, max.pages);
    let open = CONNECTIONS_MAX - connections.available_permits();
    add(Limit::GATEWAY_CONNECTIONS, open, CONNECTIONS_MAX);
    let requests = HTTP2_REQUESTS_MAX - api.http2_requests.available_permits();
    add(Limit::GATEWAY_HTTP2_REQUESTS, requests, HTTP2_REQUESTS_MAX);
    if let Some(webhooks) = &api.webhooks {
        add(Limit::GATEWAY_WEBHOOKS, webhooks.count(), WEBHOOKS_MAX);
    }
}
