//! Has a device sign for a chain. The chain does not wait: the answer comes as a completion.

use tokio::runtime::Handle;
use tributary_replica::ReplicaConfig;
use tributary_service::keys::Signer;
use tributary_types::Hash;

use super::driver::ChainDriver;
use super::input::Completion;
use crate::node::cluster::HostedReplica;

pub struct ChainKey {
    signer: Signer,
    runtime: Handle,
}

impl ChainKey {
    /// Needs a runtime.
    pub fn new(signer: Signer) -> Self {
        Self { signer, runtime: Handle::current() }
    }

    pub(super) fn is_usable(&self) -> bool {
        self.signer.device().is_none_or(|device| device.status().problem.is_none())
    }
}

impl HostedReplica {
    #[must_use]
    pub fn signer(&self) -> Signer {
        Signer::from_fields(&self.key, self.device.as_ref())
    }

    /// The replica signs by itself if the key is in memory.
    pub(crate) fn replica_config(&self) -> ReplicaConfig {
        ReplicaConfig {
            external_key: self.device.as_ref().map(|key| key.public()),
            ..ReplicaConfig::new(self.place.chain, self.place.validator, self.key.clone())
        }
    }
}

impl ChainDriver {
    /// The replica has at most one request open.
    pub(super) fn sign(&self, message: Hash) {
        let (signer, completed) = (self.outputs.key.signer.clone(), self.outputs.completed.clone());
        self.outputs.key.runtime.spawn(async move {
            // The device's watch reports failures.
            let signature = signer.sign(&message).await.ok();
            // The queue is never full, but the chain may have ended.
            drop(completed.send(Completion::Signed(message, signature)));
        });
    }
}
