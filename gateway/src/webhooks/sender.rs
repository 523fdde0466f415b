//! Signs an event and posts it.
//!
//! Every connection goes to the addresses that were just checked, so a name cannot lead elsewhere
//! between the check and its use. No redirect is followed, and no proxy is used.

use std::io::{self, Read as _};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::http::{Response, Uri};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ipnet::IpNet;
use ring::hmac;
use tributary_client::messages::BODY_BYTES_MAX;
use tributary_client::wall_clock;
use ureq::config::Config;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::time::Duration as Wait;
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};
use ureq::{Agent, Body, Error, Timeout};

use super::addresses::is_allowed;
use crate::limits::{WEBHOOK_REPLY_BYTES_MAX, WEBHOOK_TIME_MAX};
use crate::server::headers::retry_after;

const SECRET_PREFIX: &str = "whsec_";
const NOT_ALLOWED: &str = "the address is not allowed: use HTTPS and a public address, or ask the \
                           gateway's operator to allow its network";

pub struct Sender {
    agent: Agent,
    guard: Guard,
}

/// All that is kept of a receiver's reply.
#[derive(Debug, Clone, Copy)]
pub struct Reply {
    pub status: u16,
    pub retry_after: Option<Duration>,
}

#[derive(Debug, Clone)]
struct Guard(Vec<IpNet>);

impl Sender {
    /// It trusts the system's authorities, or those of `SSL_CERT_FILE`.
    pub fn new(allowed: Vec<IpNet>) -> Self {
        let roots = rustls_native_certs::load_native_certs();
        for error in &roots.errors {
            tracing::warn!("webhooks trust fewer authorities: {error}");
        }
        let roots = roots.certs.iter().map(|it| Certificate::from_der(it).to_owned());
        let provider = tokio_rustls::rustls::crypto::ring::default_provider();
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::Specific(Arc::new(roots.collect())))
            .unversioned_rustls_crypto_provider(Arc::new(provider));
        let config = Config::builder()
            .tls_config(tls.build())
            .proxy(None)
            .max_redirects(0)
            .http_status_as_error(false)
            .timeout_global(Some(WEBHOOK_TIME_MAX))
            .user_agent("tributary");
        let guard = Guard(allowed);
        let agent = Agent::with_parts(config.build(), DefaultConnector::default(), guard.clone());
        Self { agent, guard }
    }

    /// Why nothing could be sent to this address now.
    pub fn check(&self, url: &str) -> Result<(), &'static str> {
        let uri: Uri = url.parse().map_err(|_| "it is no URL")?;
        let authority = uri.authority().filter(|it| !it.as_str().contains('@'));
        if authority.is_none() || !matches!(uri.scheme_str(), Some("http" | "https")) {
            return Err("it must begin with https:// and a host, without a user");
        }
        let (after, reason) = (Wait::Exact(WEBHOOK_TIME_MAX), Timeout::Resolve);
        let wait = NextTimeout { after, reason, per_read: None, per_write: None };
        // One text for all failures, so that it does not tell which private names exist.
        self.guard.resolve(&uri, self.agent.config(), wait).map(drop).map_err(|_| NOT_ALLOWED)
    }

    /// Returns the reply, or why there is none.
    pub fn post(
        &self,
        url: &str,
        secrets: &[&str],
        id: &str,
        body: &str,
    ) -> Result<Reply, &'static str> {
        let mut reply = self.send(url, secrets, id, body)?;
        // Only a connection whose reply was read is used again. The status counts either way.
        _ = reply.body_mut().with_config().limit(WEBHOOK_REPLY_BYTES_MAX).read_to_vec();
        let retry_after = retry_after(reply.headers(), SystemTime::now());
        Ok(Reply { status: reply.status().as_u16(), retry_after })
    }

    /// As [`Sender::post`], but returns the status and the body of the reply.
    pub fn ask(
        &self,
        url: &str,
        secrets: &[&str],
        id: &str,
        body: &str,
    ) -> Result<(u16, Vec<u8>), &'static str> {
        let (head, body) = self.send(url, secrets, id, body)?.into_parts();
        let mut read = Vec::new();
        let mut limited = body.into_reader().take(BODY_BYTES_MAX as u64 + 1);
        limited.read_to_end(&mut read).map_err(|error| reason(error.into()))?;
        if read.len() > BODY_BYTES_MAX {
            return Err("the reply has more than 1 MiB");
        }
        Ok((head.status.as_u16(), read))
    }

    fn send(
        &self,
        url: &str,
        secrets: &[&str],
        id: &str,
        body: &str,
    ) -> Result<Response<Body>, &'static str> {
        let seconds = (wall_clock().get() / 1_000).to_string();
        let signatures: Option<Vec<_>> =
            secrets.iter().map(|secret| signature(secret, id, &seconds, body)).collect();
        let signature = signatures.ok_or("the secret is damaged")?.join(" ");
        let request = self.agent.post(url).content_type("application/json");
        let request = request.header("webhook-id", id).header("webhook-timestamp", seconds);
        request.header("webhook-signature", signature).send(body).map_err(reason)
    }
}

pub fn new_secret() -> String {
    format!("{SECRET_PREFIX}{}", BASE64_STANDARD.encode(rand::random::<[u8; 32]>()))
}

fn signature(secret: &str, id: &str, seconds: &str, body: &str) -> Option<String> {
    let key = BASE64_STANDARD.decode(secret.strip_prefix(SECRET_PREFIX)?).ok()?;
    let signed = format!("{id}.{seconds}.{body}");
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), signed.as_bytes());
    Some(format!("v1,{}", BASE64_STANDARD.encode(tag)))
}

fn reason(error: Error) -> &'static str {
    tracing::debug!("a webhook got no reply: {error}");
    match error {
        Error::HostNotFound => NOT_ALLOWED,
        Error::Timeout(_) => "no reply in time",
        Error::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
            "the connection was refused"
        }
        Error::Io(error) if error.kind() == io::ErrorKind::InvalidData => {
            "TLS failed: check the certificate"
        }
        _ => "the connection failed",
    }
}

impl Resolver for Guard {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        let is_https = uri.scheme_str() == Some("https");
        let (found, mut allowed) =
            (DefaultResolver::default().resolve(uri, config, timeout), self.empty());
        for address in found.iter().flatten().filter(|it| is_allowed(it.ip(), is_https, &self.0)) {
            allowed.push(*address);
        }
        if allowed.is_empty() { Err(Error::HostNotFound) } else { Ok(allowed) }
    }
}
