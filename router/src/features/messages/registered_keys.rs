//! Checks that a signature is by a key that the registry has for an institution.
//!
//! While the HF chain does not answer, the keys that it has last named still count.

use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tributary_chain::signers::KeySignature;
use tributary_types::{Hash, InstitutionId, PublicKey};
use tributary_wire::messages::MessageError;

use crate::chain_client::ChainClient;
use crate::signing_key::read_keys;

/// A removed key counts for this long.
const KNOWN_KEY_AGE_MAX: Duration = Duration::from_secs(5);
/// An unknown key makes the router ask this often.
const UNKNOWN_KEY_AGE_MAX: Duration = Duration::from_millis(250);
const READ_WAIT: Duration = Duration::from_secs(5);
/// For a key that is known already.
const REFRESH_WAIT: Duration = Duration::from_secs(1);

/// Only an institution of the topology, or one whose router has shown its certificate, gets an entry.
#[derive(Debug, Default)]
pub(super) struct RegisteredKeys(DashMap<InstitutionId, Arc<Mutex<Known>>>);

#[derive(Debug, Default)]
struct Known {
    keys: Option<Vec<PublicKey>>,
    asked: Option<Instant>,
}

impl RegisteredKeys {
    pub(super) async fn check(
        &self,
        institution: InstitutionId,
        KeySignature { key, signature }: &KeySignature,
        signed: &Hash,
        hf_chain: &ChainClient,
    ) -> Result<(), MessageError> {
        if !key.verifies(signed, signature) {
            return Err(MessageError::Invalid("the signature is wrong".to_owned()));
        }
        if self.has(institution, |keys| keys.contains(key), hf_chain).await? {
            return Ok(());
        }
        Err(MessageError::Invalid(format!(
            "the key {key} is not registered for institution {institution}"
        )))
    }

    /// Succeeds once the registry has told the institution's keys.
    pub(super) async fn learn(
        &self,
        institution: InstitutionId,
        hf_chain: &ChainClient,
    ) -> Result<(), MessageError> {
        self.has(institution, |_| true, hf_chain).await.map(drop)
    }

    async fn has(
        &self,
        institution: InstitutionId,
        has_wanted: impl Fn(&[PublicKey]) -> bool,
        hf_chain: &ChainClient,
    ) -> Result<bool, MessageError> {
        let known = Arc::clone(&self.0.entry(institution).or_default());
        let mut known = known.lock().await;
        let is_known = known.keys.as_deref().is_some_and(&has_wanted);
        let age_max = if is_known { KNOWN_KEY_AGE_MAX } else { UNKNOWN_KEY_AGE_MAX };
        if known.asked.is_none_or(|it| it.elapsed() > age_max) {
            let wait = if is_known { REFRESH_WAIT } else { READ_WAIT };
            match timeout(wait, read_keys(hf_chain, institution)).await {
                Ok(Ok(keys)) => known.keys = Some(keys),
                failure => {
                    tracing::debug!(?failure, "the HF chain has not told the registered keys")
                }
            }
            known.asked = Some(Instant::now());
        }
        known.keys.as_deref().map(has_wanted).ok_or_else(|| {
            MessageError::Unreachable(format!(
                "a router cannot read the keys of institution {institution} from the HF chain"
            ))
        })
    }
}
