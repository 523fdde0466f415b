//! The demo's shops use its gateway as any marketplace would: by the HTTP API.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use tributary_client::new_payment_id;
use tributary_service::runtime::spawn_blocking;
use ureq::Agent;

/// For the first orders, which must not fail on a busy machine.
const FIRST_WAIT: Duration = Duration::from_secs(30);
/// The gateway waits once for each step of a request.
const STEPS_MAX: u32 = 3;

pub struct Requests {
    agent: Agent,
    url: String,
    authorization: String,
    pub wait: Duration,
}

impl Requests {
    pub fn new(url: &str, key: &str) -> Self {
        let agent = Agent::config_builder().proxy(None).http_status_as_error(false).build().into();
        let authorization = format!("Bearer {key}");
        Self { agent, url: url.to_owned(), authorization, wait: FIRST_WAIT }
    }

    /// Returns the `id` of the reply.
    pub async fn create(&self, path: &str, body: Value) -> Result<String> {
        let reply: Value = serde_json::from_str(&self.post(path, body).await?)?;
        Ok(reply["id"].as_str().context("the reply has no id")?.to_owned())
    }

    /// Returns the reply's body. `path` follows `/v1/`.
    pub async fn post(&self, path: &str, body: Value) -> Result<String> {
        let request = self
            .agent
            .post(format!("{}/v1/{path}", self.url))
            .header("authorization", &self.authorization)
            .header("idempotency-key", new_payment_id().to_string())
            .header("prefer", format!("wait={}", self.wait.as_secs()))
            .content_type("application/json");
        let request = request.config().timeout_global(Some(self.wait * STEPS_MAX)).build();
        let send = move || -> Result<String> {
            let mut reply = request.send(body.to_string())?;
            let text = reply.body_mut().read_to_string()?;
            ensure!(reply.status().is_success(), "{text}");
            Ok(text)
        };
        spawn_blocking(send).await?.with_context(|| format!("POST /v1/{path}"))
    }
}
