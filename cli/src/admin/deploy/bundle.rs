//! The file that machines get from the CA's machine: genesis, topology and their certificates.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use tributary_client::{
    Genesis, InstitutionId, ProcessKind, ShapeProof, TimeMs, TopologyProof, load_genesis,
    wall_clock,
};
use tributary_service::Address;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology};
use tributary_transport::{Identity, Role};

use super::files::{Holder, Issuer, Request};
use crate::cluster::certificates::{VALIDITY_DAYS, keep_copy};
use crate::cluster::layout::Layout;
use crate::output::{Format, Rows, print};

/// All that machines get from the CA's machine.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bundle {
    /// By the clock of the CA's machine.
    pub written: TimeMs,
    pub genesis: Genesis,
    /// The proof of the added chains, if there are any.
    pub birth: Option<ShapeProof>,
    /// As in a file: it may lack what `topology_proof` has.
    pub topology: Topology<Address>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology_proof: Option<TopologyProof>,
    pub ca: String,
    /// This machine has a CA of its own, and certifies its processes itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_member: Option<String>,
    /// Under a charter. Only a machine that joins for the first time takes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anchor: Option<String>,
    /// By the name of the machine.
    pub certificates: BTreeMap<String, BTreeMap<Holder, String>>,
}

impl Bundle {
    pub fn new(genesis: Genesis, topology: Topology<Address>, ca: String) -> Self {
        let certificates = BTreeMap::new();
        Self {
            written: wall_clock(),
            genesis,
            birth: None,
            anchor: None,
            topology_proof: None,
            new_member: None,
            topology,
            ca,
            certificates,
        }
    }

    /// With this machine's genesis and topology. It needs no running cluster.
    pub fn of_machine(layout: &Layout, ca: String) -> Result<Self> {
        let file = Topology::read_file(&layout.topology())?;
        let topology_proof = StoredTopology::of(&layout.topology()).newest();
        let topology =
            topology_proof.as_ref().map_or(file.clone(), |it| file.without_ledger(&it.topology));
        Ok(Self { topology_proof, ..Self::new(load_genesis(&layout.genesis())?, topology, ca) })
    }

    /// Its topology with that of the ledger.
    pub fn whole_topology(&self) -> Topology<Address> {
        let ledger = self.topology_proof.as_ref().map(|proof| &proof.topology);
        ledger.map_or_else(|| self.topology.clone(), |it| self.topology.clone().with_ledger(it))
    }

    /// The institution of the machine's gateway, if the ledger lists one.
    pub fn gateway_of(&self, request: &Request) -> Option<InstitutionId> {
        self.topology_proof
            .as_ref()?
            .topology
            .process(&request.process(ProcessKind::Gateway).0)?
            .institution
    }

    /// The role follows from the topology, never from what a request says.
    pub fn role_of(&self, request: &Request, holder: Holder) -> Option<Role> {
        let (topology, name) = (self.whole_topology(), request.name_of(holder));
        let institution =
            topology.router(&request.name_of(Holder::Router)).map(|it| it.institution);
        match holder {
            Holder::ShardNode | Holder::HfAggregator => topology.node(&name).map(|_| Role::Node),
            Holder::Router => institution.map(Role::Router),
            Holder::FrontEnd => institution.or(self.gateway_of(request)).map(Role::Institution),
            Holder::Relay => topology.relay(&name).map(|_| Role::Relay),
            Holder::Observer => topology.observer(&name).map(|_| Role::Auditor),
        }
    }

    /// Certifies each key of the request for which the topology has a process.
    pub fn certify_all(&mut self, issuer: &Issuer, request: &Request) -> Result<()> {
        for &holder in request.signing_requests.keys() {
            self.role_of(request, holder)
                .map(|role| self.certify(issuer, request, holder, role))
                .transpose()?;
        }
        Ok(())
    }

    /// Adds the nodes that host these replicas, with their certificates. A node of the same name
    /// must be the same node.
    pub fn add_nodes(
        &mut self,
        issuer: &Issuer,
        request: &Request,
        places: &[ReplicaPlace],
    ) -> Result<()> {
        let (hf, user) = places.iter().partition(|it| it.chain == self.genesis.hf_chain());
        let nodes: [(_, _, Vec<ReplicaPlace>); 2] = [
            (Holder::ShardNode, NodeRole::ShardNode, user),
            (Holder::HfAggregator, NodeRole::HfAggregator, hf),
        ];
        for (holder, role, replicas) in nodes.into_iter().filter(|it| !it.2.is_empty()) {
            let (address, http) = request.addresses(holder);
            let node = NodeEntry { name: request.name_of(holder), role, address, http, replicas };
            if self.whole_topology().node(&node.name) != Some(&node) {
                let is_free = self.topology_proof.iter().all(|it| {
                    it.topology.process(&node.name).is_none()
                        && !it.topology.has_removed(&node.name)
                });
                ensure!(
                    is_free,
                    "the ledger has or had another {}: choose another name",
                    node.name
                );
                self.topology.nodes.push(node);
            }
            self.topology.validate()?;
            self.certify(issuer, request, holder, Role::Node)?;
        }
        Ok(())
    }

    pub fn certify(
        &mut self,
        issuer: &Issuer,
        request: &Request,
        holder: Holder,
        role: Role,
    ) -> Result<()> {
        let identity = Identity { role, name: request.name_of(holder) };
        let unusable = || format!("the request has no usable key for {}", identity.name);
        let asked = request.signing_requests.get(&holder).with_context(unusable)?;
        let issued = issuer.authority.issue_on_request(&identity, asked, VALIDITY_DAYS);
        let issued = issued.with_context(unusable)?;
        keep_copy(&issuer.directory, &identity, &issued)?;
        self.certificates.entry(request.name.clone()).or_default().insert(holder, issued);
        Ok(())
    }

    /// Prints the replicas of these machines, for comparison with the output of `deploy init`.
    pub fn print_replicas(&self, requests: &[Request], format: Format) -> Result<()> {
        let mut rows = Rows::new(&["node", "address", "chain", "validator", "key"]);
        let (mut documents, topology) = (Vec::new(), self.whole_topology());
        for request in requests {
            let nodes = Holder::NODES.map(|it| topology.node(&request.name_of(it)));
            for NodeEntry { name, address, replicas, .. } in nodes.into_iter().flatten() {
                for ReplicaPlace { chain, validator } in replicas {
                    let key = request.validator_keys.get(chain).context("a replica has no key")?;
                    let rest = [chain.to_string(), validator.to_string(), key.to_string()];
                    rows.push([vec![name.clone(), address.to_string()], rest.into()].concat());
                    documents.push(serde_json::json!({
                        "node": name, "address": address, "chain": chain,
                        "validator": validator, "key": key,
                    }));
                }
            }
        }
        print(format, &rows, &documents)
    }
}
