//! The keys with which a node signs: those of its configuration, and those that it derives for the
//! validators that the ledger gives it.
//!
//! A derived key follows from a seed file, the cluster, the chain and the validator's number. So no
//! two validators share one, and a backup of the configuration has them all.

use std::sync::Arc;

use tributary_chain::signers::KeySignature;
use tributary_chain::topology::key_offer_hash;
use tributary_service::keys::{DeviceKey, KeyError, Signer};
use tributary_service::topology::ReplicaPlace;
use tributary_types::{Domain, Hash, PublicKey, SigningKey};

use crate::node::config::NodeConfig;

#[derive(Debug, Clone)]
pub struct NodeKeys {
    cluster: Hash,
    /// The key of `validator_seed` comes first. It belongs to no replica.
    configured: Vec<(Option<ReplicaPlace>, Signer)>,
}

impl NodeKeys {
    /// The key of a replica that `has_left` may be gone.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn open(
        config: &NodeConfig,
        cluster: Hash,
        has_left: impl Fn(ReplicaPlace) -> bool,
    ) -> Result<Self, KeyError> {
        let seed = config.validator_seed.iter().map(|path| Ok((None, Signer::open(path)?)));
        let mut configured = seed.collect::<Result<Vec<_>, KeyError>>()?;
        for replica in &config.replicas {
            match Signer::open(&replica.key) {
                Ok(signer) => configured.push((Some(replica.place()), signer)),
                Err(error) if has_left(replica.place()) => tracing::debug!("{error}"),
                Err(error) => return Err(error),
            }
        }
        Ok(Self { cluster, configured })
    }

    /// The key that the configuration names for a replica.
    #[must_use]
    pub fn configured(&self, place: ReplicaPlace) -> Option<Signer> {
        self.configured.iter().find(|(of, _)| *of == Some(place)).map(|(_, key)| key.clone())
    }

    /// The derived key that the ledger has for a replica.
    #[must_use]
    pub fn derived(&self, place: ReplicaPlace, listed: PublicKey) -> Option<Signer> {
        let found = self.derive(place).find(|key| key.public() == listed)?;
        Some(Signer::from_fields(&found, None))
    }

    /// The key for a further replica, which has signed the node's name. `None` if all keys are in devices.
    #[must_use]
    pub fn offered(&self, node: &str, place: ReplicaPlace) -> Option<KeySignature> {
        let hash = key_offer_hash(&self.cluster, node, place.chain, place.validator);
        self.derive(place).next().map(|key| KeySignature::new(&key, &hash))
    }

    /// Those of the configuration. They stay the same while replicas come and go.
    pub fn signers(&self) -> impl Iterator<Item = &Signer> {
        self.configured.iter().map(|(_, signer)| signer)
    }

    #[must_use]
    pub fn devices(&self) -> Vec<Arc<DeviceKey>> {
        self.signers().filter_map(Signer::device).cloned().collect()
    }

    /// One key for each seed file.
    fn derive(&self, place: ReplicaPlace) -> impl Iterator<Item = SigningKey> + '_ {
        let (chain, validator) = (place.chain.get().to_le_bytes(), place.validator.to_le_bytes());
        self.signers().filter(|signer| signer.device().is_none()).map(move |signer| {
            let secret = signer.clone().into_fields().0.derive(Domain::ValidatorSeed);
            let parts: [&[u8]; 4] =
                [secret.as_bytes(), self.cluster.as_bytes(), &chain, &validator];
            SigningKey::from_seed(*Domain::ValidatorSeed.hash_parts(&parts).as_bytes())
        })
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::ChainId;

    use super::*;

    fn keys(cluster: u8, seeds: &[u8]) -> NodeKeys {
        let signer = |seed: &u8| Signer::from_fields(&SigningKey::from_seed([*seed; 32]), None);
        let configured = seeds.iter().map(|seed| (None, signer(seed))).collect();
        NodeKeys { cluster: Hash::from_bytes([cluster; 32]), configured }
    }

    fn place(chain: u16, validator: u16) -> ReplicaPlace {
        ReplicaPlace { chain: ChainId::new(chain), validator }
    }

    #[test]
    fn each_validator_gets_another_key_and_finds_it_again_among_the_seeds() {
        let cases = [
            (1, 1, place(1, 3)),
            (2, 1, place(1, 3)),
            (1, 2, place(1, 3)),
            (1, 1, place(2, 3)),
            (1, 1, place(1, 4)),
        ];
        let offered = cases
            .map(|(cluster, seed, place)| keys(cluster, &[seed]).offered("a", place).unwrap().key);
        assert!(offered.iter().all(|key| offered.iter().filter(|it| *it == key).count() == 1));
        let found = keys(1, &[9, 1]).derived(place(1, 3), offered[0]).map(|it| it.public());
        assert_eq!(found, Some(offered[0]));
        assert!(keys(1, &[9]).derived(place(1, 3), offered[0]).is_none());
        assert_eq!(keys(1, &[]).offered("a", place(1, 3)), None);
        // Clusters depend on this derivation for as long as they run.
        assert_eq!(
            offered[0].to_string(),
            "3fac20b47ad8191ee9a8b1bea0a60bc17a375266c332bfc96a443f1e77a9a04d"
        );
    }
}
