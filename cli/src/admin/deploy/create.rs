//! `deploy create`: CA, genesis, topology and certificates of a new cluster. Each machine has a
//! replica of every chain, a router and a relay. It is an institution of its own, unless all serve one.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use tributary_client::{
    AssetCode, AssetEntry, AssetId, ChainId, ChainKind, ChainSpec, EngineKind, Genesis,
    InstitutionEntry, InstitutionId, Parameters, wall_clock,
};
use tributary_routing::RouteTable;
use tributary_service::topology::{RelayEntry, ReplicaPlace, RouterEntry, Topology};
use tributary_transport::Role;

use super::bundle::Bundle;
use super::files::{Holder, Issuer, Request, parse_name, write_json};
use crate::accounts::currencies::{self, DECIMALS_MAX};
use crate::accounts::names::parse_currency;
use crate::cluster::arguments::{
    check_validator_count, engine_parser, first_parameters, parse_replicas,
};
use crate::cluster::layout::{LOCAL_CLUSTER_NAME, Layout};
use crate::exit::tell;
use crate::output::Format;
use crate::times::parse_settlement_interval;

#[derive(Debug, Args)]
pub struct CreateArguments {
    /// The requests of 1, 3, 4, 5 or 7 machines. The first one's institution is the operator.
    #[arg(required = true, value_name = "REQUEST")]
    requests: Vec<PathBuf>,
    /// The cluster's name, for people.
    #[arg(long, default_value = "tributary")]
    name: String,
    /// All machines serve this one institution. By default each is an institution with its own name.
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    institution: Option<String>,
    /// A currency such as GBP, with the decimal places of ISO 4217, or with others, such as X-MILES:0.
    /// Repeat the option for several.
    #[arg(long = "currency", required = true, value_name = "CODE[:DECIMALS]")]
    #[arg(value_parser = parse_asset)]
    currencies: Vec<(AssetCode, Option<u8>)>,
    /// The consensus of every chain. bft also bears a machine that lies, and needs at least four.
    #[arg(long, default_value_t, value_parser = engine_parser())]
    engine: EngineKind,
    /// How often chains settle, from 1ms to 30s. `rules set` changes it later.
    #[arg(long, default_value = "200ms", value_name = "DURATION")]
    #[arg(value_parser = parse_settlement_interval)]
    settlement_interval: u64,
    #[command(flatten)]
    files: Files,
}

#[derive(Debug, Args)]
pub struct Files {
    /// Directory with the CA's ca.pem and ca.key.pem. By default ca in the cluster's directory.
    #[arg(long, value_name = "DIR")]
    pub ca: Option<PathBuf>,
    /// The bundle's file.
    #[arg(long, value_name = "FILE", default_value = "bundle.json")]
    pub out: PathBuf,
}

pub fn run(layout: &Layout, arguments: &CreateArguments, format: Format) -> Result<()> {
    let out = &arguments.files.out;
    for made in [out, &layout.genesis()] {
        let made_shown = made.display();
        ensure!(!made.exists(), "{made_shown} exists: a second genesis would be another cluster");
    }
    let requests = arguments.requests.iter().map(|path| Request::load(path));
    let requests = requests.collect::<Result<Vec<_>>>()?;
    let counted = parse_replicas(&requests.len().to_string());
    counted.map_err(anyhow::Error::msg).context("the number of machines")?;
    check_validator_count(arguments.engine, requests.len())?;
    let genesis = genesis(arguments, &requests)?;
    if genesis.cluster == LOCAL_CLUSTER_NAME {
        tell(&format!(
            "warning: {LOCAL_CLUSTER_NAME:?} is the name of clusters for development. On these, \
             `import` creates the money that customers lack without being asked."
        ));
    }
    let issuer = Issuer::load_or_create(
        arguments.files.ca.clone().unwrap_or_else(|| layout.ca()),
        &genesis.cluster,
    )?;
    let ca = issuer.authority.certificate_pem().to_owned();
    let topology = Topology { uses_bft: !arguments.engine.is_raft(), ..Topology::default() };
    let mut bundle = Bundle::new(genesis, topology, ca);
    for (validator, request) in (0..).zip(&requests) {
        add_machine(&mut bundle, &issuer, request, validator)?;
    }
    bundle.topology.validate()?;
    write_json(out, &bundle)?;
    let (cluster, out) = (bundle.genesis.hash(), out.display());
    tell(&format!("This is cluster {cluster}. Take {out} to every machine, for `deploy join`."));
    bundle.print_replicas(&requests, format)
}

fn genesis(arguments: &CreateArguments, requests: &[Request]) -> Result<Genesis> {
    let ids: Vec<ChainId> = requests[0].validator_keys.keys().copied().collect();
    let mut institutions = Vec::new();
    for (number, request) in (1..).zip(requests) {
        let name = &request.name;
        let key =
            request.institution_key.filter(|_| !request.validator_keys.is_empty()).with_context(
                || format!("{name} asks to join a running cluster: `deploy admit` does that"),
            )?;
        ensure!(
            request.validator_keys.keys().eq(&ids),
            "{name} and {} have keys for different chains: repeat `deploy init` with the same \
             --chains",
            requests[0].name
        );
        let is_once = requests.iter().filter(|other| other.name == *name).count() == 1;
        ensure!(is_once, "two requests are of {name}");
        match (&arguments.institution, institutions.first_mut()) {
            (Some(_), Some(InstitutionEntry { keys, .. })) => keys.push(key),
            (common, _) => {
                let (id, name) =
                    (InstitutionId::new(number), common.as_ref().unwrap_or(name).parse()?);
                institutions.push(InstitutionEntry {
                    id,
                    name,
                    keys: vec![key],
                    operator: number == 1,
                });
            }
        }
    }
    let (hf_chain, user_chains) = ids.split_last().context("the requests have no chains")?;
    let chain = |id: &ChainId| ChainSpec {
        id: *id,
        kind: if id == hf_chain { ChainKind::Hf } else { ChainKind::User },
        validators: requests.iter().map(|request| request.validator_keys[id]).collect(),
        engine: arguments.engine,
    };
    let asset = |(number, &(code, given)): (u32, &(AssetCode, Option<u8>))| {
        let scale = currencies::decimals(code, given, &format!("--currency {code}:N"))?;
        Ok(AssetEntry { id: AssetId::new(number), code, scale })
    };
    let genesis = Genesis {
        cluster: arguments.name.clone(),
        created: wall_clock(),
        chains: ids.iter().map(chain).collect(),
        assets: (1..).zip(&arguments.currencies).map(asset).collect::<Result<_>>()?,
        institutions,
        routes: RouteTable::even(1, user_chains, *hf_chain)?,
        parameters: Parameters {
            settlement_interval_ms: arguments.settlement_interval,
            ..first_parameters(arguments.engine)
        },
        added: Vec::new(),
    };
    genesis.validate()?;
    Ok(genesis)
}

fn add_machine(
    bundle: &mut Bundle,
    issuer: &Issuer,
    request: &Request,
    validator: u16,
) -> Result<()> {
    let places = request.validator_keys.keys().map(|&chain| ReplicaPlace { chain, validator });
    bundle.add_nodes(issuer, request, &places.collect::<Vec<_>>())?;
    let is_own =
        |it: &&InstitutionEntry| request.institution_key.is_some_and(|key| it.keys.contains(&key));
    let institution =
        bundle.genesis.institutions.iter().find(is_own).context("a router has no institution")?.id;
    let (name, (address, http)) =
        (request.name_of(Holder::Router), request.addresses(Holder::Router));
    bundle.topology.routers.push(RouterEntry { name, institution, address, http });
    let (name, (_, http)) = (request.name_of(Holder::Relay), request.addresses(Holder::Relay));
    bundle.topology.relays.push(RelayEntry { name, http });
    bundle.certify(issuer, request, Holder::Router, Role::Router(institution))?;
    bundle.certify(issuer, request, Holder::Relay, Role::Relay)?;
    bundle.certify(issuer, request, Holder::FrontEnd, Role::Institution(institution))
}

fn parse_asset(text: &str) -> Result<(AssetCode, Option<u8>), String> {
    let Some((code, decimals)) = text.split_once(':') else {
        return Ok((parse_currency(text)?, None));
    };
    let form = || format!("expected at most {DECIMALS_MAX} decimal places, such as GBP:2");
    let decimals = decimals.parse().ok().filter(|it| *it <= DECIMALS_MAX).ok_or_else(form)?;
    Ok((parse_currency(code)?, Some(decimals)))
}
