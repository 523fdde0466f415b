//! The development CAs of a local cluster, and the certificates that they issue. Each member of a
//! consortium has its own.
//!
//! `cluster renew` replaces the files while processes run. These read them again every few seconds
//! (`tributary_transport::Renewal`).

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use tributary_client::{load_genesis, wall_clock};
use tributary_service::Topology;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Identity, Role};

use super::files::{PRIVATE_MODE, PUBLIC_MODE, read, replace};
use super::layout::{INSTITUTION, Layout, Process, ProcessRole, processes};
use super::members::LocalMember;
use crate::exit::tell;
use crate::output::quoted;

pub const VALIDITY_DAYS: u32 = 365;
/// The command line uses the certificate of this front-end.
pub const FRONT_END: &str = "front-end";

/// Creates the CAs, and a certificate for each process and front-end.
pub fn create(layout: &Layout, cluster: &str, topology: &Topology) -> anyhow::Result<()> {
    write_authorities(layout, cluster, topology, |own, name| {
        let authority = CertificateAuthority::create(name, VALIDITY_DAYS)?;
        fs::create_dir_all(own.ca())?;
        replace(&own.ca_key(), &authority.key_pem(), PRIVATE_MODE).map(|()| authority)
    })?;
    if let Some(operator) = LocalMember::all(layout, topology).first() {
        let above = Layout::new("..".as_ref());
        symlink(Layout::new(&operator.directory(&above)).ca_key(), layout.ca_key())?;
    }
    let all = identities(layout, topology);
    all.iter().try_for_each(|identity| issue(layout, topology, identity, VALIDITY_DAYS))
}

/// Writes the certificate of each CA. The cluster's own file has all of them, the operator's first.
fn write_authorities(
    layout: &Layout,
    cluster: &str,
    topology: &Topology,
    make: impl Fn(&Layout, &str) -> anyhow::Result<CertificateAuthority>,
) -> anyhow::Result<()> {
    let mut all = String::new();
    for member in LocalMember::all(layout, topology) {
        let own = Layout::new(&member.directory(layout));
        let authority = make(&own, &member.name)?;
        replace(&own.ca_certificate(), authority.certificate_pem(), PUBLIC_MODE)?;
        all += authority.certificate_pem();
    }
    if all.is_empty() {
        all += make(layout, cluster)?.certificate_pem();
    }
    replace(&layout.ca_certificate(), &all, PUBLIC_MODE)
}

/// Replaces certificates and keys of the named processes. Without names, replaces those of all
/// processes and the front-end, and the CA's certificate. The CA's key stays.
pub fn renew(root: &Path, names: &[String], days: u32) -> anyhow::Result<()> {
    let layout = Layout::new(root);
    let topology = Topology::load(&layout.topology())?;
    let mut identities = identities(&layout, &topology);
    if let Some(unknown) = names.iter().find(|name| identities.iter().all(|one| one.name != **name))
    {
        bail!("{unknown} is no process of {}", root.display());
    }
    if names.is_empty() {
        let genesis = load_genesis(&layout.genesis())?;
        write_authorities(&layout, &genesis.cluster, &topology, |own, name| {
            Ok(CertificateAuthority::renew(name, &read(&own.ca_key())?, days)?)
        })?;
    } else {
        identities.retain(|one| names.contains(&one.name));
    }
    identities.iter().try_for_each(|identity| issue(&layout, &topology, identity, days))?;
    let observers = identities.iter().filter(|it| it.role == Role::Auditor);
    observers.for_each(|it| _ = ask_for_resolution(&layout, &topology, &it.name));
    Ok(())
}

pub fn issue_for_node(layout: &Layout, topology: &Topology, name: &str) -> anyhow::Result<()> {
    issue(layout, topology, &Identity { role: Role::Node, name: name.to_owned() }, VALIDITY_DAYS)
}

pub fn issue_for_observer(layout: &Layout, topology: &Topology, name: &str) -> anyhow::Result<()> {
    let identity = Identity { role: Role::Auditor, name: name.to_owned() };
    issue(layout, topology, &identity, VALIDITY_DAYS)
}

/// The CAs for a holder that connects to all nodes. A local consortium has several before its charter.
pub fn cas_of_nodes(layout: &Layout, authority: &CertificateAuthority) -> anyhow::Result<String> {
    let (whole, own) = (Layout::of_whole(layout.root()), authority.certificate_pem());
    match whole.root() == layout.root() {
        true => Ok(own.to_owned()),
        false => Ok(format!("{own}\n{}", read(&whole.ca_certificate())?)),
    }
}

/// Keeps a certificate beside its CA, so that it can be revoked when its holder's file is gone.
pub fn keep_copy(ca: &Path, identity: &Identity, certificate: &str) -> anyhow::Result<PathBuf> {
    let directory = ca.join("issued");
    fs::create_dir_all(&directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let holder = identity.to_string().replace([':', '/'], "-");
    let path = directory.join(format!("{holder}-{}.pem", wall_clock().get()));
    replace(&path, certificate, PUBLIC_MODE)?;
    Ok(path)
}

/// The files that [`keep_copy`] has written, by holder and then by age.
pub fn copies(ca: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let directory = ca.join("issued");
    let entries = fs::read_dir(&directory)
        .with_context(|| format!("cannot read {}: see --ca", directory.display()))?;
    let mut paths = entries.map(|it| it.map(|it| it.path())).collect::<Result<Vec<_>, _>>()?;
    paths.sort();
    Ok(paths)
}

pub fn process_identities(topology: &Topology) -> Vec<Identity> {
    let of = |process: Process| {
        let role = match process.role {
            ProcessRole::ShardNode | ProcessRole::HfAggregator => Role::Node,
            ProcessRole::Router => Role::Router(
                topology.router(&process.name).map_or(INSTITUTION, |it| it.institution),
            ),
            ProcessRole::Relay => Role::Relay,
            ProcessRole::Observer => Role::Auditor,
        };
        Identity { role, name: process.name }
    };
    processes(topology).into_iter().map(of).collect()
}

/// All processes and front-ends.
fn identities(layout: &Layout, topology: &Topology) -> Vec<Identity> {
    let front_end = Identity { role: Role::Institution(INSTITUTION), name: FRONT_END.to_owned() };
    let members = LocalMember::all(layout, topology).into_iter();
    let members = members
        .map(|it| Identity { role: Role::Institution(it.institution), name: it.front_end() });
    process_identities(topology).into_iter().chain([front_end]).chain(members).collect()
}

fn issue(
    layout: &Layout,
    topology: &Topology,
    identity: &Identity,
    days: u32,
) -> anyhow::Result<()> {
    let directory = layout.process(&identity.name);
    fs::create_dir_all(&directory)?;
    let owners = LocalMember::all(layout, topology).into_iter().filter(|it| match identity.role {
        Role::Router(institution) | Role::Institution(institution) => institution == it.institution,
        _ => identity.name.starts_with(&format!("{}-", it.name)),
    });
    let owner = owners.max_by_key(|it| it.name.len());
    let own = owner.map_or_else(|| layout.clone(), |it| Layout::new(&it.directory(layout)));
    let authority =
        CertificateAuthority::load(&read(&own.ca_certificate())?, &read(&own.ca_key())?)?;
    let issued = authority.issue(identity, days)?;
    keep_copy(&own.ca(), identity, &issued.certificate_pem)?;
    replace(&directory.join("key.pem"), &issued.key_pem, PRIVATE_MODE)?;
    replace(&directory.join("certificate.pem"), &issued.certificate_pem, PUBLIC_MODE)
}

pub fn of_observer(layout: &Layout, name: &str) -> PathBuf {
    layout.process(name).join("certificate.pem")
}

/// Under a charter, says how the observer's new key gets its rights. Returns whether there is one.
pub fn ask_for_resolution(layout: &Layout, topology: &Topology, name: &str) -> bool {
    let first = LocalMember::all(layout, topology).into_iter().next();
    let own = first.map_or_else(|| layout.root().to_owned(), |it| it.directory(layout));
    let has_charter = Layout::new(&own).member().exists();
    if has_charter {
        let (own, file) = (quoted(own), quoted(of_observer(layout, name)));
        tell(&format!(
            "Under a charter, {name} needs: tributary --cluster {own} propose -- charter \
             add-auditor {file}"
        ));
    }
    has_charter
}
