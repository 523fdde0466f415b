//! The topology in the ledger: which processes the cluster has, and which validators each node hosts.

use tokio::time::Instant;
use tributary_chain::operation::Action;
use tributary_chain::topology::{TopologyChange, key_offer_hash};
use tributary_chain::trust::PeerName;
use tributary_ledger::proof::TopologyProof;
use tributary_types::{ChainId, PublicKey};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{RouterReply, RouterRequest};

use super::Admin;
use crate::connect::named_router::NamedRouterError;
use crate::errors::AskError;
use crate::{Client, OperationError, operation};

impl Admin<'_> {
    /// The ledger's topology with its verified proof. `None` while the cluster has only topology files.
    /// Under a charter, it descends from this client's anchor.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. Older programs refuse the request.
    pub async fn prove_topology(self) -> Result<Option<TopologyProof>, AskError> {
        let (genesis, wrong) =
            (self.client.genesis(), AskError::OtherAnswer { asked: "a proved topology" });
        let proof =
            match self.client.read_once(genesis.hf_chain(), Query::ProveTopology).await?.value {
                AnswerValue::TopologyProof(None) => return Ok(None),
                AnswerValue::TopologyProof(Some(proof)) => proof,
                _ => return Err(wrong),
            };
        let routes = &proof.shape.routes;
        let successions =
            self.client.successions(&routes.header, &routes.descendants, None).await?;
        let proof = proof.with_successions(successions);
        let anchor = self.client.routers().endpoint().trust().anchor();
        let descends =
            anchor.is_none_or(|it| it.admits(&proof.validator_sets(genesis), proof.epoch_ms));
        if descends && proof.verify(genesis).is_ok() { Ok(Some(proof)) } else { Err(wrong) }
    }

    /// Adds, changes or removes processes. Only an operator may do so. Every process learns of it within
    /// seconds. A node then starts and stops its replicas by itself, but the validators of a chain change
    /// only by [`Admin::change_validators`].
    ///
    /// # Errors
    /// [`OperationError`]. `LedgerTopology::after` tells beforehand why a change would be refused.
    pub async fn change_topology(self, change: TopologyChange) -> Result<(), OperationError> {
        self.commit_operation(operation(Action::ChangeTopology(Box::new(change)))).await.map(drop)
    }

    /// The key with which a node of the topology would sign as this validator. The node must run, and
    /// proves that it has the key.
    ///
    /// # Errors
    /// [`AskError`] if it does not answer, or derives no keys.
    pub async fn validator_key(
        self,
        node: PeerName,
        chain: ChainId,
        validator: u16,
    ) -> Result<PublicKey, AskError> {
        let signed = key_offer_hash(self.client.cluster(), node.as_str(), chain, validator);
        let request = RouterRequest::ValidatorKey { node, chain, validator };
        let deadline = Instant::now() + self.client.deadline();
        match self.client.routers().ask_until_answered(&request, deadline).await? {
            RouterReply::ValidatorKey(it) if it.key.verifies(&signed, &it.signature) => Ok(it.key),
            _ => Err(AskError::OtherAnswer { asked: "a validator's key" }),
        }
    }
}

impl Client {
    /// Uses these routers too, after the configured ones, and no longer those of an earlier call. This
    /// holds for all clones of the client, and for their subscriptions. An address is an IP address or a
    /// host name, with a port. Needs a runtime.
    ///
    /// # Errors
    /// [`NamedRouterError`] for the first text that is no address. Nothing is changed then.
    pub fn use_routers(&self, addresses: &[String]) -> Result<(), NamedRouterError> {
        self.routers().set_further(addresses)
    }

    /// As [`Client::use_routers`], but these also take the place of the configured routers. An empty
    /// list changes nothing.
    ///
    /// # Errors
    /// As [`Client::use_routers`].
    pub fn replace_routers(&self, addresses: &[String]) -> Result<(), NamedRouterError> {
        self.routers().replace(addresses)
    }

    /// Uses all routers that the ledger's topology lists for this client's institution. A program that
    /// runs for long calls it from time to time, and so follows machines that come and go.
    ///
    /// # Errors
    /// As [`Admin::prove_topology`].
    pub async fn learn_routers(&self) -> Result<(), AskError> {
        let (Some(proof), Some(own)) =
            (self.admin().prove_topology().await?, self.routers().institution())
        else {
            return Ok(());
        };
        // A gateway has no such address.
        let listed = proof.topology.processes.into_iter().filter(|it| it.institution == Some(own));
        let addresses: Vec<String> = listed.filter_map(|it| it.address).map(String::from).collect();
        self.use_routers(&addresses).map_err(|error| AskError::Refused(error.to_string()))
    }
}
