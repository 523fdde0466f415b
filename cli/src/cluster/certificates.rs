//! The development CA of a local cluster, and the certificates that it issues.
//!
//! `cluster renew` replaces the files while processes run. These read them again every few seconds
//! (`tributary_transport::Renewal`).

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use tributary_client::{load_genesis, wall_clock};
use tributary_service::Topology;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Identity, Role};

use super::files::{PRIVATE_MODE, PUBLIC_MODE, read, replace};
use super::layout::{INSTITUTION, Layout, Process, ProcessRole, processes};
use super::members::LocalMember;

pub const VALIDITY_DAYS: u32 = 365;
/// The command line uses the certificate of this front-end.
pub const FRONT_END: &str = "front-end";

/// Creates the CA, and a certificate for each process and the front-end.
pub fn create(layout: &Layout, cluster: &str, topology: &Topology) -> anyhow::Result<()> {
    let authority = CertificateAuthority::create(cluster, VALIDITY_DAYS)?;
    replace(&layout.ca_key(), &authority.key_pem(), PRIVATE_MODE)?;
    replace(&layout.ca_certificate(), authority.certificate_pem(), PUBLIC_MODE)?;
    identities(layout, topology)
        .iter()
        .try_for_each(|identity| issue(layout, &authority, identity, VALIDITY_DAYS))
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
    let authority = if names.is_empty() {
        let genesis = load_genesis(&layout.genesis())?;
        let key = read(&layout.ca_key())?;
        let authority = CertificateAuthority::renew(&genesis.cluster, &key, days)?;
        replace(&layout.ca_certificate(), authority.certificate_pem(), PUBLIC_MODE)?;
        authority
    } else {
        identities.retain(|one| names.contains(&one.name));
        authority(&layout)?
    };
    identities.iter().try_for_each(|identity| issue(&layout, &authority, identity, days))
}

pub fn issue_for_node(layout: &Layout, name: &str) -> anyhow::Result<()> {
    let identity = Identity { role: Role::Node, name: name.to_owned() };
    issue(layout, &authority(layout)?, &identity, VALIDITY_DAYS)
}

fn authority(layout: &Layout) -> anyhow::Result<CertificateAuthority> {
    Ok(CertificateAuthority::load(&read(&layout.ca_certificate())?, &read(&layout.ca_key())?)?)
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

/// All processes and front-ends.
fn identities(layout: &Layout, topology: &Topology) -> Vec<Identity> {
    let of = |process: Process| {
        let role = match process.role {
            ProcessRole::ShardNode | ProcessRole::HfAggregator => Role::Node,
            ProcessRole::Router => Role::Router(
                topology.router(&process.name).map_or(INSTITUTION, |it| it.institution),
            ),
            ProcessRole::Relay => Role::Relay,
        };
        Identity { role, name: process.name }
    };
    let front_end = Identity { role: Role::Institution(INSTITUTION), name: FRONT_END.to_owned() };
    let members = LocalMember::all(layout, topology).into_iter();
    let members = members
        .map(|it| Identity { role: Role::Institution(it.institution), name: it.front_end() });
    processes(topology).into_iter().map(of).chain([front_end]).chain(members).collect()
}

fn issue(
    layout: &Layout,
    authority: &CertificateAuthority,
    identity: &Identity,
    days: u32,
) -> anyhow::Result<()> {
    let directory = layout.process(&identity.name);
    fs::create_dir_all(&directory)?;
    let issued = authority.issue(identity, days)?;
    keep_copy(&layout.ca(), identity, &issued.certificate_pem)?;
    replace(&directory.join("key.pem"), &issued.key_pem, PRIVATE_MODE)?;
    replace(&directory.join("certificate.pem"), &issued.certificate_pem, PUBLIC_MODE)
}
