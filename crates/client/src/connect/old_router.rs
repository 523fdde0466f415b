//! Requests for a router that cannot decode the alias of a key.
//!
//! No message tells a router's version. An old one refuses such a request before it executes
//! anything, and then gets it again without the aliases. A document is never left out.

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use tributary_chain::terms::{self, CallerKey, PaymentTerms, Terms};
use tributary_transport::{PeerLink, RequestError};
use tributary_wire::router::RouterRequest;
use tributary_wire::{Canonical, decode, encode};

use crate::pay::id::wall_clock;

/// How a released router begins the refusal of a request that it cannot decode.
const UNDECODABLE: &str = "malformed message";
/// How long a router counts as old after such a refusal, in ms. It may be upgraded at any time.
const OLD_FOR_MS: u64 = 1_000;

/// What is known of one router's age.
#[derive(Default)]
pub(crate) struct RouterAge {
    /// When it last refused aliases, by the wall clock; 0 if it never has.
    refused_at_ms: AtomicU64,
}

impl RouterAge {
    /// As [`PeerLink::request`].
    pub(crate) async fn request(
        &self,
        link: &PeerLink,
        request: Bytes,
    ) -> Result<Bytes, RequestError> {
        let mut plain = self.is_old().then(|| without_key_aliases(&request)).flatten();
        loop {
            let reply = link.request(plain.clone().unwrap_or_else(|| request.clone())).await;
            let is_undecodable =
                matches!(&reply, Err(RequestError::Refused(why)) if why.starts_with(UNDECODABLE));
            if is_undecodable && needs_version_8(&request) {
                let reason = "the router knows no documents, signers, charter or clearing: upgrade the programs first";
                return Err(RequestError::Refused(reason.to_owned()));
            }
            if !is_undecodable || plain.is_some() {
                return reply;
            }
            plain = without_key_aliases(&request);
            if plain.is_none() {
                return reply;
            }
            self.refused_at_ms.store(wall_clock().get(), Ordering::Relaxed);
        }
    }

    /// Whether the router has just refused aliases.
    pub(crate) fn is_old(&self) -> bool {
        let refused_at_ms = self.refused_at_ms.load(Ordering::Relaxed);
        refused_at_ms > 0 && wall_clock().get().abs_diff(refused_at_ms) < OLD_FOR_MS
    }
}

/// A request with an alias that executes nothing, because it has no payment.
pub(crate) fn probe() -> Bytes {
    let key = CallerKey { hash: 0, keep_ms: 0, alias: Some(0) };
    let terms = PaymentTerms { payment: 0, terms: Terms { key: Some(key), ..Terms::default() } };
    let (payments, owner_signatures) = (Canonical(Vec::new()), Canonical(Vec::new()));
    let terms = Canonical(vec![terms]);
    encode(&RouterRequest::PayWithTerms { payments, owner_signatures, terms }).into()
}

fn needs_version_8(request: &[u8]) -> bool {
    match decode(request) {
        Ok(RouterRequest::PayWithTerms { terms, .. }) => terms::need_version_8(&terms.0),
        Ok(RouterRequest::Operate(all)) => all.0.iter().any(|it| it.action.info().first_rules >= 8),
        _ => false,
    }
}

/// `None` if the request has no aliases.
fn without_key_aliases(request: &[u8]) -> Option<Bytes> {
    let mut request: RouterRequest = decode(request).ok()?;
    let RouterRequest::PayWithTerms { terms, .. } = &mut request else { return None };
    terms.0.iter().any(|entry| entry.terms.has_key_alias()).then_some(())?;
    terms.0.iter_mut().for_each(|entry| entry.terms.remove_key_alias());
    Some(encode(&request).into())
}
