//! `deploy admit` for a request of `deploy init --join`: gives a machine its roles. The ledger gets its
//! processes and its batch key, and the bundle its certificates.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, ValueEnum};
use tributary_client::{
    AdminAction, CharterChange, InstitutionEntry, InstitutionId, InstitutionKey, ListedProcess,
    Member, MemberKeys, ProcessKind, RegistryChange,
};
use tributary_reports::charter::words;
use tributary_service::topology::{RelayEntry, RouterEntry};
use tributary_transport::trust::read_cas;

use super::bundle::Bundle;
use super::files::{Holder, Request};
use crate::accounts::registry::Institutions;
use crate::admin::machines::listing::{self, Listing};
use crate::admin::machines::machine::{check_known, machine_of};
use crate::features::charter::consent::apply;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum MachineRole {
    /// A shard node and an HF aggregator.
    Nodes,
    ShardNode,
    HfAggregator,
    Router,
    Relay,
    Gateway,
    Observer,
}

#[derive(Debug, Default, Args)]
pub struct RoleArguments {
    /// What the machine runs. By default nodes, router and relay.
    #[arg(long, value_name = "ROLES", value_delimiter = ',')]
    roles: Vec<MachineRole>,
    /// It gets the roles and the institution of this machine, which it can then replace.
    #[arg(long, value_name = "MACHINE", conflicts_with_all = ["roles", "institution", "new_institution"])]
    pub like: Option<String>,
    /// The institution of its router and gateway, by name or number. By default your own.
    #[arg(long, value_name = "NAME")]
    institution: Option<String>,
    /// Register a new institution with the machine's name and key.
    #[arg(long, conflicts_with = "institution")]
    new_institution: bool,
}

/// What one machine gets.
pub struct Admission {
    /// Those that its roles need, also if they are listed already.
    pub processes: Vec<ListedProcess>,
    pub institution: InstitutionId,
    /// It registers the institution, or the router's key. `None` if that is done or not needed.
    pub registration: Option<AdminAction>,
    /// It becomes a member of the charter, and certifies its processes itself.
    pub is_new_member: bool,
}

impl RoleArguments {
    pub const fn is_given(&self) -> bool {
        !self.roles.is_empty()
            || self.like.is_some()
            || self.institution.is_some()
            || self.new_institution
    }

    pub const fn is_new_institution(&self) -> bool {
        self.new_institution
    }

    fn kinds(&self, present: &[ListedProcess]) -> Result<BTreeSet<ProcessKind>> {
        use ProcessKind::{Gateway, HfAggregator, Observer, Relay, Router, ShardNode};
        if let Some(model) = &self.like {
            check_known(present, model)?;
            return Ok(present
                .iter()
                .filter(|it| machine_of(it) == model)
                .map(|it| it.kind)
                .collect());
        }
        let kinds = self.roles.iter().flat_map(|role| match role {
            MachineRole::Nodes => &[ShardNode, HfAggregator][..],
            MachineRole::ShardNode => &[ShardNode],
            MachineRole::HfAggregator => &[HfAggregator],
            MachineRole::Router => &[Router],
            MachineRole::Relay => &[Relay],
            MachineRole::Gateway => &[Gateway],
            MachineRole::Observer => &[Observer],
        });
        let default = [ShardNode, HfAggregator, Router, Relay];
        Ok(if self.roles.is_empty() { default.into() } else { kinds.copied().collect() })
    }
}

impl Admission {
    pub async fn plan(
        listing: &Listing<'_>,
        present: &[ListedProcess],
        request: &Request,
        roles: &RoleArguments,
    ) -> Result<Self> {
        let (name, known) = (&request.name, Institutions::of(listing.client.clone()).await?);
        let of_machine = |machine: &str| {
            present.iter().filter(|it| machine_of(it) == machine).find_map(|it| it.institution)
        };
        let institution = match (
            &roles.institution,
            roles.like.as_deref().and_then(of_machine),
            of_machine(name),
        ) {
            _ if roles.new_institution => known.number_for(name.parse()?, None)?,
            (Some(given), ..) => known.find(given)?.id,
            (None, Some(of_model), _) | (None, None, Some(of_model)) => of_model,
            (None, None, None) => listing.client.institution(),
        };
        ensure!(
            of_machine(name).is_none_or(|it| it == institution),
            "{name} serves another institution already"
        );
        let is_new_member = roles.new_institution && listing.client.trust_list().is_some();
        let mut kinds = roles.kinds(present)?;
        if is_new_member {
            ensure!(
                roles.roles.is_empty(),
                "a new member begins with a router and a relay, and adds further roles itself"
            );
            kinds = [ProcessKind::Router, ProcessKind::Relay].into();
        }
        ensure!(
            !roles.new_institution || kinds.contains(&ProcessKind::Router),
            "a new institution needs a router: add it to --roles"
        );
        let process = |kind: &ProcessKind| process_of(request, *kind, institution, present);
        let processes = kinds.iter().map(process).collect::<Result<Vec<_>>>()?;
        // The key of a router that is listed already may have been revoked since.
        let key = processes.iter().filter(|it| !present.contains(it)).find_map(|it| it.batch_key);
        let registration = match (key, known.find(&institution.to_string())) {
            (None, _) => None,
            (Some(key), Ok(entry)) if entry.keys.contains(&key) => None,
            (Some(_), Ok(_)) if roles.new_institution => {
                bail!("there is an institution {name} already: give --institution {name}")
            }
            (Some(key), Ok(_)) => {
                Some(AdminAction::Register(RegistryChange::AddKey(InstitutionKey {
                    institution,
                    key,
                })))
            }
            (Some(key), Err(_)) => {
                Some(founding(request, InstitutionKey { institution, key }, is_new_member)?)
            }
        };
        Ok(Self { processes, institution, registration, is_new_member })
    }

    /// The processes of the cluster afterwards.
    pub fn added_to(&self, mut present: Vec<ListedProcess>) -> Vec<ListedProcess> {
        let new: Vec<_> =
            self.processes.iter().filter(|it| !present.contains(it)).cloned().collect();
        present.extend(new);
        present
    }

    pub fn describe_registration(&self) -> Option<String> {
        self.registration.as_ref().map(|action| words::effect(action, None))
    }

    pub async fn register(&self, listing: &Listing<'_>) -> Result<()> {
        match &self.registration {
            Some(action) => apply(listing.client, listing.root, action.clone()).await,
            None => Ok(()),
        }
    }

    /// A new member starts from entries in its own file, and puts them into the ledger once it runs.
    pub fn add_to_file(&self, request: &Request, bundle: &mut Bundle) -> Result<()> {
        let (name, (address, http)) =
            (request.name_of(Holder::Router), request.addresses(Holder::Router));
        bundle.topology.routers.push(RouterEntry {
            name,
            institution: self.institution,
            address,
            http,
        });
        let (name, (_, http)) = (request.name_of(Holder::Relay), request.addresses(Holder::Relay));
        bundle.topology.relays.push(RelayEntry { name, http });
        bundle.new_member = Some(request.name.clone());
        Ok(bundle.topology.validate()?)
    }
}

/// Registers the machine's institution, or admits it to the charter.
fn founding(
    request: &Request,
    InstitutionKey { institution, key }: InstitutionKey,
    is_member: bool,
) -> Result<AdminAction> {
    let (name, keys) = (request.name.parse()?, vec![key]);
    if !is_member {
        let entry = InstitutionEntry { id: institution, name, keys, operator: false };
        return Ok(AdminAction::Register(RegistryChange::Institution(entry)));
    }
    let own = request
        .member
        .as_ref()
        .context("under a charter, a new institution repeats `deploy init` with --new-member")?;
    let member = Member { institution, name, governing_key: own.governing_key };
    Ok(CharterChange::Admit(MemberKeys { member, batch_keys: keys, cas: read_cas(&own.ca)? })
        .into())
}

/// The entry of one of the machine's processes. One that is listed must be the same process.
fn process_of(
    request: &Request,
    kind: ProcessKind,
    institution: InstitutionId,
    present: &[ListedProcess],
) -> Result<ListedProcess> {
    let (name, (address, http)) = request.process(kind);
    let address = kind.has_address().then_some(&address);
    let mut new = listing::entry(&name, kind, address, &http)?;
    new.institution = kind.has_institution().then_some(institution);
    new.batch_key = request.institution_key.filter(|_| kind == ProcessKind::Router);
    let Some(listed) = present.iter().find(|it| it.name == new.name) else { return Ok(new) };
    let is_certified = !request.signing_requests.contains_key(&Holder::of(kind));
    ensure!(
        *listed == new || is_certified,
        "the cluster has {name} already. A machine that replaces another one needs a new name"
    );
    Ok(listed.clone())
}
