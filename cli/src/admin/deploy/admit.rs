//! `deploy admit`: certificates and topology for machines that join a running cluster. It can be repeated.
//!
//! A machine gets [roles](super::roles) in the ledger's topology. One that brings the keys of validators goes
//! into the topology files instead, which also works for keys in devices.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use tributary_client::{ChainId, ChainStatus, Client, Genesis, ProcessKind};
use tributary_service::Address;
use tributary_service::topology::{ReplicaPlace, Topology};
use tributary_transport::trust::{ca_key, read_cas};

use super::bundle::Bundle;
use super::create::Files;
use super::files::{CA, Holder, Issuer, Request, write_json};
use super::roles::{Admission, RoleArguments};
use crate::admin::machines::addresses::let_replace;
use crate::admin::machines::listing::Listing;
use crate::admin::machines::machine::list;
use crate::admin::machines::plan::DryRun;
use crate::cluster::files::read;
use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::exit::tell;
use crate::output::Format;

#[derive(Debug, Args)]
pub struct AdmitArguments {
    /// The requests of `deploy init`, with --join, --new-member or --for-chain.
    #[arg(required = true, value_name = "REQUEST")]
    requests: Vec<PathBuf>,
    /// For another validator of a running chain: its number, which that chain has never used.
    #[arg(long, value_name = "NUMBER")]
    validator: Option<u16>,
    #[command(flatten)]
    roles: RoleArguments,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    files: Files,
}

pub async fn run(layout: &Layout, arguments: &AdmitArguments, format: Format) -> Result<()> {
    let requests = arguments.requests.iter().map(|path| Request::load(path));
    let requests = requests.collect::<Result<Vec<_>>>()?;
    let client = connect(layout.root()).await?;
    if requests.iter().all(|request| request.validator_keys.is_empty()) {
        ensure!(
            arguments.validator.is_none(),
            "--validator is for requests of `deploy init --for-chain`"
        );
        return give_roles(layout, &client, &requests, arguments, format).await;
    }
    if let Some(request) = requests.iter().find(|request| request.institution_key.is_some()) {
        let asks = if request.validator_keys.is_empty() {
            "needs a command of its own"
        } else {
            "asks for a new cluster: repeat `deploy init` with --join"
        };
        bail!("{} {asks}", request.name);
    }
    ensure!(
        !arguments.roles.is_given() && !arguments.dry_run.dry_run,
        "a request of `deploy init --for-chain` names its nodes itself: for roles and --dry-run, use `deploy init --join`"
    );
    let issuer = issuer(layout, arguments)?;
    let mut bundle = new_bundle(layout, &client, &issuer)?;
    let shape = client.admin().prove_shape().await?;
    let shape = shape.context("chains and validators are fixed: run `rules upgrade` first")?;
    let known = shape.verify(&bundle.genesis)?;
    bundle.birth = (!shape.added.is_empty()).then_some(*shape);
    for request in &requests {
        let chains = request.validator_keys.keys();
        let places = chains.map(|it| place(&known, &requests, request, *it, arguments.validator));
        bundle.add_nodes(&issuer, request, &places.collect::<Result<Vec<_>>>()?)?;
    }
    let topology = bundle.whole_topology();
    for chain in requests.iter().flat_map(|request| request.validator_keys.keys()) {
        check_complete(&known, &topology, *chain)?;
    }
    let names = requests.iter().flat_map(|request| Holder::NODES.map(|it| request.name_of(it)));
    check_owners(&client, &issuer, names.filter(|name| topology.node(name).is_some()))?;
    let out = &arguments.files.out;
    write_json(out, &bundle)?;
    // The next bundle builds on this one.
    super::join::write_topology(layout, &bundle)?;
    tell(&format!("Take {} to every machine, old and new, for `deploy join`.", out.display()));
    bundle.print_replicas(&requests, format)
}

/// For the requests of `deploy init --join` and `--new-member`.
async fn give_roles(
    layout: &Layout,
    client: &Client,
    requests: &[Request],
    arguments: &AdmitArguments,
    format: Format,
) -> Result<()> {
    let (mut listing, out) = (Listing::read(client, layout.root()).await?, &arguments.files.out);
    let (mut processes, mut admissions) = (listing.present().await?, Vec::new());
    for request in requests {
        let admission = Admission::plan(&listing, &processes, request, &arguments.roles).await?;
        processes = admission.added_to(processes);
        admissions.push(admission);
    }
    let (new, dry_run) = (
        admissions.iter().flat_map(|it| it.processes.clone()).collect::<Vec<_>>(),
        arguments.dry_run.dry_run,
    );
    if let Some(old) = &arguments.roles.like {
        let_replace(&mut listing, &processes, old, &new).await?;
    }
    let effect = listing.describe(&processes)?;
    ensure!(
        requests.len() == 1 || !arguments.roles.is_new_institution(),
        "admit one institution at a time"
    );
    if dry_run {
        admissions.iter().filter_map(Admission::describe_registration).for_each(|it| tell(&it));
        tell(&effect);
        return list(&new, format);
    }
    if let ([request], [admission @ Admission { is_new_member: true, .. }]) =
        (requests, &admissions[..])
    {
        return admit_member(layout, &listing, (request, admission), out).await;
    }
    let issuer = issuer(layout, arguments)?;
    let certified_by_name =
        new.iter().filter(|it| it.kind.is_node() || it.kind == ProcessKind::Relay);
    check_owners(client, &issuer, certified_by_name.map(|it| it.name.to_string()))?;
    for admission in &admissions {
        admission.register(&listing).await?;
    }
    listing.commit(&processes).await?;
    let mut bundle = new_bundle(layout, client, &issuer)?;
    requests.iter().try_for_each(|request| bundle.certify_all(&issuer, request))?;
    write_json(out, &bundle)?;
    let names: Vec<_> = requests.iter().map(|request| request.name.as_str()).collect();
    tell(&format!(
        "Take {} to {}, for `deploy join`. The other machines need nothing.",
        out.display(),
        names.join(", ")
    ));
    if bundle.anchor.is_some() && new.iter().any(|it| it.kind == ProcessKind::Observer) {
        tell(
            "Under a charter, an observer needs `propose -- charter add-auditor /etc/tributary/observer.pem`.",
        );
    }
    list(&new, format)
}

/// The bundle comes first, because `propose` ends the command at the admission.
async fn admit_member(
    layout: &Layout,
    listing: &Listing<'_>,
    (request, admission): (&Request, &Admission),
    out: &Path,
) -> Result<()> {
    let own =
        request.member.as_ref().context("a new member repeats `deploy init` with --new-member")?;
    let mut bundle = Bundle {
        anchor: anchor(layout, listing.client)?,
        ..Bundle::of_machine(layout, own.ca.clone())?
    };
    admission.add_to_file(request, &mut bundle)?;
    write_json(out, &bundle)?;
    tell(&format!(
        "Once {} is admitted, take {} there, for `deploy join`.",
        request.name,
        out.display()
    ));
    admission.register(listing).await
}

fn issuer(layout: &Layout, arguments: &AdmitArguments) -> Result<Issuer> {
    Issuer::load(arguments.files.ca.clone().unwrap_or_else(|| layout.ca()))
}

fn new_bundle(layout: &Layout, client: &Client, issuer: &Issuer) -> Result<Bundle> {
    // While a CA is replaced, the machines trust more than the one that issues.
    let trusted = layout.root().join(CA);
    let ca = match trusted.exists() {
        true => read(&trusted)?,
        false => issuer.authority.certificate_pem().to_owned(),
    };
    Ok(Bundle { anchor: anchor(layout, client)?, ..Bundle::of_machine(layout, ca)? })
}

/// `None` without a charter.
fn anchor(layout: &Layout, client: &Client) -> Result<Option<String>> {
    let own = crate::features::charter::anchor::read(layout.root())?;
    Ok(own.filter(|_| client.trust_list().is_some()).map(|it| it.to_string()))
}

/// Under a charter, a node's certificate counts only from a CA of its member.
fn check_owners(
    client: &Client,
    issuer: &Issuer,
    names: impl Iterator<Item = String>,
) -> Result<()> {
    let Some(list) = client.trust_list() else { return Ok(()) };
    let key = read_cas(issuer.authority.certificate_pem())?.first().and_then(ca_key);
    for name in names {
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
        bail!("there is no chain {chain}: first run `chains add --id {chain} --validators {keys}`");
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
