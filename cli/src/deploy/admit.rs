//! `deploy admit`: certificates and topology for machines that join a running cluster. It changes
//! no chain. It can be repeated.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use tributary_client::{ChainId, ChainStatus, Genesis, TrustList, load_genesis};
use tributary_service::Address;
use tributary_service::topology::{ReplicaPlace, Topology};
use tributary_transport::trust::{ca_key, read_cas};

use super::create::Files;
use super::files::{Bundle, CA, Holder, Issuer, Request, write_json};
use crate::cluster::files::{PUBLIC_MODE, read, replace};
use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::exit::tell;
use crate::output::Format;

#[derive(Debug, Args)]
pub struct AdmitArguments {
    /// The requests of `deploy init --for-chain`.
    #[arg(required = true, value_name = "REQUEST")]
    requests: Vec<PathBuf>,
    /// For a further validator of a running chain: its number, which that chain has never used.
    #[arg(long, value_name = "NUMBER")]
    validator: Option<u16>,
    #[command(flatten)]
    files: Files,
}

pub async fn run(layout: &Layout, arguments: &AdmitArguments, format: Format) -> Result<()> {
    let requests = arguments.requests.iter().map(|path| Request::load(path));
    let requests = requests.collect::<Result<Vec<_>>>()?;
    let issuer = Issuer::load(arguments.files.ca.clone().unwrap_or_else(|| layout.ca()))?;
    // While a CA is replaced, the machines trust more than the one that issues.
    let trusted = layout.root().join(CA);
    let ca = match trusted.exists() {
        true => read(&trusted)?,
        false => issuer.authority.certificate_pem().to_owned(),
    };
    let (genesis, topology) = (load_genesis(&layout.genesis())?, layout.topology());
    let mut bundle = Bundle::new(genesis, Topology::read(&topology)?, ca);
    let client = connect(layout.root()).await?;
    let shape = client.admin().prove_shape().await?;
    let shape = shape.context("chains and validators are fixed: run `rules upgrade` first")?;
    let known = shape.verify(&bundle.genesis)?;
    bundle.birth = (!shape.added.is_empty()).then_some(*shape);
    for request in &requests {
        if request.institution_key.is_some() {
            bail!("{} asks for a new cluster: repeat `deploy init` with --for-chain", request.name);
        }
        let chains = request.validator_keys.keys();
        let places = chains.map(|it| place(&known, &requests, request, *it, arguments.validator));
        bundle.add_nodes(&issuer, request, &places.collect::<Result<Vec<_>>>()?)?;
    }
    for chain in requests.iter().flat_map(|request| request.validator_keys.keys()) {
        check_complete(&known, &bundle.topology, *chain)?;
    }
    if let Some(list) = client.trust_list() {
        check_owner(&list, &issuer, &requests, &bundle)?;
        bundle.anchor = crate::charter::anchor::read(layout.root())?.map(|it| it.to_string());
    }
    let out = &arguments.files.out;
    write_json(out, &bundle)?;
    // The next bundle builds on this one.
    replace(&topology, &toml::to_string_pretty(&bundle.topology)?, PUBLIC_MODE)?;
    tell(&format!("Take {} to every machine, old and new, for `deploy join`.", out.display()));
    bundle.print_replicas(&requests, format)
}

/// Under a charter, a node's certificate counts only from a CA of its member.
fn check_owner(
    list: &TrustList,
    issuer: &Issuer,
    requests: &[Request],
    bundle: &Bundle,
) -> Result<()> {
    let key = read_cas(issuer.authority.certificate_pem())?.first().and_then(ca_key);
    let names = requests.iter().flat_map(|request| Holder::NODES.map(|it| request.name_of(it)));
    for name in names.filter(|name| bundle.topology.node(name).is_some()) {
        let Some(owner) = list.owner_of(&name) else {
            bail!(
                "{name} belongs to no member: first run `propose -- charter assign {name}=MEMBER`"
            );
        };
        if !owner.cas.iter().any(|ca| ca_key(ca) == key) {
            tell(&format!(
                "warning: {name} can connect only once {} has renewed its certificate.",
                owner.name
            ));
        }
    }
    Ok(())
}

/// `further` is the number for a key that is not among the chain's first validators.
fn place(
    known: &Genesis,
    requests: &[Request],
    request: &Request,
    chain: ChainId,
    further: Option<u16>,
) -> Result<ReplicaPlace> {
    let Some(first) = known.validator_set(chain) else {
        let keys = requests.iter().filter_map(|it| it.validator_keys.get(&chain));
        let keys = keys.map(ToString::to_string).collect::<Vec<_>>().join(",");
        bail!("there is no chain {chain}: first run `chain add --id {chain} --validators {keys}`");
    };
    if known.added_chain(chain).is_some_and(|added| added.status == ChainStatus::Cancelled) {
        bail!("chain {chain} was cancelled: repeat `deploy init` for another one");
    }
    let (name, count) = (&request.name, first.keys().len());
    let position = first.keys().iter().position(|key| *key == request.validator_keys[&chain]);
    let validator = match (position, further) {
        (Some(position), _) => u16::try_from(position)?,
        (None, Some(number)) if usize::from(number) >= count => number,
        (None, _) => bail!(
            "chain {chain} did not begin with the key of {name}: if it is to become a further \
             validator, give it a number from {count} on by --validator"
        ),
    };
    Ok(ReplicaPlace { chain, validator })
}

/// A new chain should not begin with a validator missing.
fn check_complete(known: &Genesis, topology: &Topology<Address>, chain: ChainId) -> Result<()> {
    let joining = known.added_chain(chain).filter(|added| added.status == ChainStatus::Joining);
    for (validator, key) in (0..).zip(joining.iter().flat_map(|added| added.validators.keys())) {
        if topology.node_of(chain, validator).is_none() {
            bail!("chain {chain} also needs the request with the key {key}");
        }
    }
    Ok(())
}
