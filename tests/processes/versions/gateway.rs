//! A gateway of any version.

use std::process::{Child, Command};

use serde_json::Value;

use crate::http::start_gateway;

/// The command line of a gateway on a free port, whose webhooks reach this machine.
pub const SERVE: &[&str] =
    &["api", "serve", "--listen", "127.0.0.1:0", "--allow-webhooks", "127.0.0.1/32"];

/// It is stopped when dropped.
pub struct Gateway {
    process: Child,
    pub url: String,
    agent: ureq::Agent,
}

impl Gateway {
    /// `serve` is a `tributary` with the arguments [`SERVE`].
    pub fn start(serve: Command) -> Self {
        let (process, url) = start_gateway(serve);
        let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build();
        Self { process, url, agent: agent.into() }
    }

    /// The status and the body of the reply.
    pub fn get(&self, api_key: &str, path: &str) -> (u16, Value) {
        let request = self.agent.get(self.url.clone() + path);
        reply(request.header("authorization", format!("Bearer {api_key}")).call())
    }

    /// The status and the body of the reply.
    pub fn put(&self, api_key: &str, path: &str, body: &Value) -> (u16, Value) {
        let request = self.agent.put(self.url.clone() + path).content_type("application/json");
        reply(request.header("authorization", format!("Bearer {api_key}")).send(body.to_string()))
    }

    /// Posts a document, which must be accepted.
    pub fn post(&self, api_key: &str, path: &str, media_type: &str, document: &str) {
        let request = self.agent.post(self.url.clone() + path).content_type(media_type);
        let request = request.header("authorization", format!("Bearer {api_key}"));
        let (head, mut body) = request.send(document).expect("the gateway replies").into_parts();
        assert!(head.status.is_success(), "{path}: {:?}", body.read_to_string());
    }

    /// Pays under an idempotency key. Returns the status and the body of the reply.
    pub fn pay(&self, api_key: &str, key: &str, payment: &Value) -> (u16, Value) {
        let request = self.agent.post(self.url.clone() + "/v1/payments");
        let request = request.header("authorization", format!("Bearer {api_key}"));
        let request = request.header("idempotency-key", key).content_type("application/json");
        reply(request.send(payment.to_string()))
    }
}

fn reply(response: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> (u16, Value) {
    let (head, mut body) = response.expect("the gateway replies").into_parts();
    let body = body.read_to_vec().expect("a body");
    (head.status.as_u16(), serde_json::from_slice(&body).expect("JSON"))
}

impl Drop for Gateway {
    fn drop(&mut self) {
        if let Err(error) = self.process.kill().and_then(|()| self.process.wait()) {
            eprintln!("cannot stop the gateway: {error}");
        }
    }
}
