//! Finds out whether the registry has the key with which the router signs batches. Without it, every
//! chain refuses the router's payments.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tributary_service::keys::{DeviceKey, Signer};
use tributary_service::status::SignerStatus;
use tributary_types::{InstitutionId, PublicKey};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::RouterError;

use crate::chain_client::ChainClient;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Nodes of the first release refuse the question, and log that.
const REFUSED_INTERVAL: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub struct KeyWatch {
    /// What the HF chain has last said about the key.
    status: Mutex<SignerStatus>,
    pub device: Option<Arc<DeviceKey>>,
}

impl KeyWatch {
    pub fn new(institution: InstitutionId, key: &Signer) -> Self {
        let status = SignerStatus { institution, key: key.public(), is_registered: None };
        Self { status: Mutex::new(status), device: key.device().cloned() }
    }

    pub fn status(&self) -> SignerStatus {
        *self.lock()
    }

    /// Never returns. While the HF chain does not answer, its last answer stays.
    pub async fn follow(self: Arc<Self>, hf_chain: Arc<ChainClient>) -> Infallible {
        let SignerStatus { institution, key, .. } = self.status();
        loop {
            let mut pause = CHECK_INTERVAL;
            match read_keys(&hf_chain, institution).await {
                Ok(keys) => self.lock().is_registered = Some(keys.contains(&key)),
                Err(error) => {
                    tracing::debug!(%error, "the HF chain has not told the registered keys");
                    if matches!(error, RouterError::Refused(_) | RouterError::RefusedFor(_)) {
                        pause = REFUSED_INTERVAL;
                    }
                }
            }
            tokio::time::sleep(pause).await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, SignerStatus> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The keys that the registry has for an institution. An unknown one has none.
pub async fn read_keys(
    hf_chain: &ChainClient,
    institution: InstitutionId,
) -> Result<Vec<PublicKey>, RouterError> {
    let after = institution.get().checked_sub(1).map(InstitutionId::new);
    match hf_chain.read(Query::Institutions { after }).await?.value {
        AnswerValue::Institutions(page) => {
            let entry = page.into_iter().find(|entry| entry.id == institution);
            Ok(entry.map(|it| it.keys).unwrap_or_default())
        }
        _ => Err(RouterError::OutcomeUnknown(
            "the HF chain gave another answer than its institutions".to_owned(),
        )),
    }
}
