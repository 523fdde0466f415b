//! Finds and revokes the batch keys of a machine that leaves.
//!
//! A router that runs tells its key. That of a dead one is in the ledger's topology, or in the genesis.

use anyhow::Result;
use tributary_client::{
    AdminAction, Genesis, InstitutionEntry, InstitutionKey, ListedProcess, ProcessKind, PublicKey,
    RegistryChange,
};
use tributary_reports::status::view::ClusterView;
use tributary_service::{Address, Topology};

use super::listing::Listing;
use super::machine::{machine_of, machine_of_name};
use crate::admin::deploy::files::MACHINE;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::features::charter::consent::{NeedsResolution, apply};

#[derive(Default)]
pub struct Revocation {
    pub keys: Vec<InstitutionKey>,
    /// The keys that the machine may have and that stay valid, each with the reason.
    kept: Vec<(InstitutionKey, String)>,
    is_last_router: bool,
}

struct RouterKeys<'a> {
    name: &'a str,
    /// The key with which it joined the cluster.
    first: Option<PublicKey>,
    running: Option<PublicKey>,
}

impl Revocation {
    pub async fn plan(
        listing: &Listing<'_>,
        processes: &[ListedProcess],
        view: &ClusterView,
        machine: &str,
    ) -> Result<Self> {
        let routers = processes.iter().filter(|it| it.kind == ProcessKind::Router);
        let id = routers.clone().find(|it| machine_of(it) == machine).and_then(|it| it.institution);
        let institutions = listing.client.institutions().await?;
        let Some(institution) = institutions.iter().find(|it| Some(it.id) == id) else {
            return Ok(Self::default());
        };
        let file = Topology::read_file(&Layout::new(listing.root).topology())?;
        let topologies = [file.clone().with_ledger(&listing.ledger()), file];
        // A genesis that was written by hand may list its keys in any order.
        let genesis = listing.root.join(MACHINE).exists().then(|| listing.client.genesis());
        let routers = routers.filter(|it| it.institution == id).map(|router| {
            let name = router.name.as_str();
            let signer = view.process(name).and_then(|it| it.status.as_ref()?.signer);
            let first = router
                .batch_key
                .or_else(|| founders_key(genesis?, &topologies, machine_of(router)));
            RouterKeys { name, first, running: signer.map(|it| it.key) }
        });
        let (leaving, staying): (Vec<_>, Vec<_>) =
            routers.partition(|it| machine_of_name(it.name) == machine);
        let must_sign = institution.operator || institution.id == listing.client.institution();
        Ok(Self::decide(institution, must_sign, &leaving, &staying))
    }

    /// An institution that `must_sign` further changes of the cluster is never left without a key.
    fn decide(
        institution: &InstitutionEntry,
        must_sign: bool,
        leaving: &[RouterKeys<'_>],
        staying: &[RouterKeys<'_>],
    ) -> Self {
        let mut plan = Self { is_last_router: staying.is_empty(), ..Self::default() };
        let in_use = |it: &RouterKeys<'_>| {
            it.running.or(it.first).filter(|key| institution.keys.contains(key))
        };
        let unknown = staying.iter().find(|it| it.running.or(in_use(it)).is_none());
        let is_needed = must_sign && staying.iter().all(|it| in_use(it).is_none());
        for &key in &institution.keys {
            let is_own = leaving.iter().any(|it| [it.first, it.running].contains(&Some(key)));
            let user = staying.iter().find(|it| in_use(it) == Some(key));
            let key = InstitutionKey { institution: institution.id, key };
            let reason = match (is_own, user, unknown) {
                (false, Some(_), _) => continue,
                (false, None, _) => "it is not known who has it".to_owned(),
                (true, Some(user), _) => format!("{} uses it too", user.name),
                (true, None, Some(other)) => {
                    format!("{} does not tell its key, and may use it", other.name)
                }
                (true, None, None) if is_needed => {
                    format!("{} could not sign without it", institution.name)
                }
                (true, None, None) => {
                    plan.keys.push(key);
                    continue;
                }
            };
            plan.kept.push((key, reason));
        }
        plan
    }

    pub async fn carry_out(mut self, listing: &Listing<'_>) -> Result<()> {
        for own in &self.keys {
            let action = AdminAction::Register(RegistryChange::RevokeKey(*own));
            match apply(listing.client, listing.root, action).await {
                Ok(()) => tell(&format!("The batch key {} is revoked.", own.key)),
                // A member without a router cannot vote, so the removal would never end.
                Err(error) if self.is_last_router && error.is::<NeedsResolution>() => {
                    self.kept
                        .push((*own, "only its member or `charter remove` can end it".to_owned()));
                }
                Err(error) => return Err(error),
            }
        }
        self.warn();
        Ok(())
    }

    pub fn warn(&self) {
        for (InstitutionKey { institution, key }, reason) in &self.kept {
            tell(&format!(
                "warning: a batch key stays valid, because {reason}. Once no router or front-end needs it, \
                 run `tributary institutions revoke-key {institution} {key}`."
            ));
        }
    }
}

/// `deploy create` gives its n-th machine validator n of every chain, and the n-th batch key.
fn founders_key(
    genesis: &Genesis,
    topologies: &[Topology<Address>],
    machine: &str,
) -> Option<PublicKey> {
    let keys: Vec<_> = genesis.institutions.iter().flat_map(|it| &it.keys).collect();
    let nodes = topologies
        .iter()
        .flat_map(|it| &it.nodes)
        .filter(|it| machine_of_name(&it.name) == machine);
    nodes.flat_map(|node| &node.replicas).find_map(|place| {
        genesis
            .chains
            .iter()
            .find(|it| it.id == place.chain && it.validators.len() == keys.len())?;
        keys.get(usize::from(place.validator)).map(|key| **key)
    })
}

#[cfg(test)]
mod tests {
    use tributary_client::{InstitutionId, SigningKey};

    use super::*;

    #[test]
    fn only_keys_that_no_other_router_needs_are_revoked_and_the_rest_is_named() {
        let keys = [0, 1, 2].map(|it| SigningKey::from_seed([it; 32]).public());
        let (id, name) = (InstitutionId::new(1), "shop".parse().unwrap());
        let shop = InstitutionEntry { id, name, keys: keys.to_vec(), operator: false };
        let router = |first: usize, running: usize| {
            let [first, running] = [first, running].map(|it| keys.get(it).copied());
            [RouterKeys { name: "router", first, running }]
        };
        let check = |must_sign, own: &[_], others: &[_], revoked: &[PublicKey], warnings: usize| {
            let plan = Revocation::decide(&shop, must_sign, own, others);
            assert_eq!(Vec::from_iter(plan.keys.iter().map(|it| it.key)), revoked);
            assert_eq!(plan.kept.len(), warnings);
        };
        let unknown = keys.len();
        check(true, &router(0, 1), &router(2, unknown), &keys[..2], 0);
        check(true, &router(0, unknown), &router(unknown, 1), &keys[..1], 1);
        check(true, &router(0, 0), &router(1, 0), &[], 3);
        check(false, &router(0, 0), &router(unknown, unknown), &[], 3);
        check(true, &router(0, 0), &[], &[], 3);
        check(false, &router(0, 0), &[], &keys[..1], 2);
    }
}
