//! Test data that the tests of several crates share. Released programs do not contain it.

pub mod needs;
pub mod sealed;
pub mod topology;

use tributary_chain::EngineKind;
use tributary_chain::operation::{AssetEntry, InstitutionEntry};
use tributary_ledger::{ChainKind, ChainSpec, Genesis, Parameters};
use tributary_routing::RouteTable;
use tributary_types::{AssetId, ChainId, InstitutionId, PublicKey, TimeMs};

/// A cluster with one asset. The user chains have equal shares of the slots. `validators` returns
/// the keys of a chain.
///
/// Tests change what they need otherwise: `Genesis { created, ..genesis(…) }`.
#[must_use]
pub fn genesis(
    user_chains: &[ChainId],
    hf_chain: ChainId,
    validators: impl Fn(ChainId) -> Vec<PublicKey>,
    institutions: Vec<InstitutionEntry>,
) -> Genesis {
    let spec =
        |id, kind| ChainSpec { id, kind, validators: validators(id), engine: EngineKind::Raft };
    let user_specs = user_chains.iter().map(|id| spec(*id, ChainKind::User));
    Genesis {
        cluster: "test".to_owned(),
        created: TimeMs::new(1_760_000_000_000),
        chains: user_specs.chain([spec(hf_chain, ChainKind::Hf)]).collect(),
        assets: vec![asset(AssetId::new(1), "GBP")],
        institutions,
        // Not the first version, so that tests can have an older one.
        routes: RouteTable::even(3, user_chains, hf_chain).expect("different chains"),
        parameters: Parameters::default(),
        added: Vec::new(),
    }
}

#[must_use]
pub fn asset(id: AssetId, code: &str) -> AssetEntry {
    AssetEntry { id, code: code.parse().expect("a currency code"), scale: 2 }
}

/// An institution that may operate the cluster.
#[must_use]
pub fn institution(id: InstitutionId, name: &str, key: PublicKey) -> InstitutionEntry {
    let name = name.parse().expect("the name of an institution");
    InstitutionEntry { id, name, keys: vec![key], operator: true }
}
