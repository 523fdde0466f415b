//! `certificates revoke`: hands a revocation to every process, and reports which ones confirm it.
//!
//! Nodes and routers get it over QUIC. Relays do not listen: they learn it from the nodes, and
//! their HTTP address shows that they have.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use tributary_client::load_genesis;
use tributary_service::Topology;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::trust::announcer;
use tributary_transport::{
    Credentials, Endpoint, Expected, NotConfirmed, Revocation, Role, RoleKind,
};

use crate::cluster::certificates::{cas_of_nodes, copies};
use crate::cluster::files::read;
use crate::cluster::layout::{Layout, Process, ProcessRole, processes};
use crate::cluster::status::http_get;
use crate::exit::{OutcomeUnknown, tell};
use crate::output::{Format, Rows, print};
use crate::times::parse_timeout;

/// Pause before a process is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

const CONFIRM_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub struct RevokeArguments {
    /// The certificate's PEM file. `certificates list` shows the CA's copies.
    certificate: PathBuf,
    /// How long to wait for confirmations.
    #[arg(long, default_value = "5s", value_parser = parse_timeout)]
    timeout: Duration,
}

pub async fn run(
    layout: &Layout,
    authority: &CertificateAuthority,
    arguments: &RevokeArguments,
    format: Format,
) -> Result<()> {
    let path = &arguments.certificate;
    let revoked = authority.revoke(&read(path)?);
    let (identity, revocation) = revoked.with_context(|| path.display().to_string())?;
    let processes = processes(&Topology::load(&layout.topology())?);
    let endpoint = endpoint(layout, authority)?;
    let deadline = Instant::now() + arguments.timeout;
    // Nodes close the connections of a revoked relay, so it never learns of its own revocation.
    let is_holder = |it: &Process| identity.role == Role::Relay && it.name == identity.name;
    let start = |process: Process| {
        let task = confirm(endpoint.clone(), process.clone(), revocation.clone(), deadline);
        (process, tokio::spawn(task))
    };
    let tasks: Vec<_> = processes.into_iter().filter(|it| !is_holder(it)).map(start).collect();
    let mut rows = Rows::new(&["process", "confirmed", "reason"]);
    let (mut documents, mut missing, mut is_stored) = (Vec::new(), Vec::new(), false);
    for (Process { name, role, .. }, task) in tasks {
        let reason = task.await?.err().map(|reason| reason.to_string());
        let confirmed = reason.is_none();
        is_stored |= confirmed && role.is_node();
        documents.push(json!({ "process": name, "confirmed": confirmed, "reason": reason }));
        rows.push(vec![name.clone(), confirmed.to_string(), reason.unwrap_or_default()]);
        missing.extend((!confirmed).then_some(name));
    }
    endpoint.close().await;
    let key = revocation.key().to_string();
    let document = json!({ "identity": identity.to_string(), "key": key, "processes": documents });
    let printed = print(format, &rows, &document);
    if !is_stored {
        bail!(OutcomeUnknown("no node has confirmed: repeat the command".to_owned()));
    }
    if !missing.is_empty() {
        bail!(OutcomeUnknown(format!(
            "not confirmed by {}. A process that is down learns of the revocation when it \
             connects; repeat the command to check",
            missing.join(", ")
        )));
    }
    tell(&format!("The certificate of {identity} is revoked (key {key})."));
    printed
}

/// Revokes the certificates of these holders that the CA has a copy of, and returns their number. It is enough
/// that one other node confirms each, because that tells all the rest.
pub async fn all_of(
    layout: &Layout,
    authority: &CertificateAuthority,
    ca: &Path,
    names: &BTreeSet<String>,
) -> Result<usize> {
    let mut revocations = Vec::new();
    for path in copies(ca)? {
        match authority.revoke(&read(&path)?) {
            Ok((identity, revocation)) if names.contains(&identity.name) => {
                revocations.push((identity, revocation))
            }
            Ok(_) => {}
            Err(error) => tracing::debug!("{} is not of this CA: {error}", path.display()),
        }
    }
    let mut nodes = processes(&Topology::load(&layout.topology())?);
    nodes.retain(|it| it.role.is_node() && !names.contains(&it.name));
    let endpoint = endpoint(layout, authority)?;
    for (identity, revocation) in &revocations {
        let deadline = Instant::now() + CONFIRM_WAIT;
        let ask =
            |node: &Process| confirm(endpoint.clone(), node.clone(), revocation.clone(), deadline);
        let mut asking: JoinSet<_> = nodes.iter().map(ask).collect();
        loop {
            match asking.join_next().await.transpose()? {
                Some(Ok(())) => break,
                Some(Err(reason)) => tracing::debug!("a node has not confirmed: {reason}"),
                None => bail!(OutcomeUnknown(format!(
                    "no node has confirmed the revocation of {identity}: repeat the command"
                ))),
            }
        }
    }
    endpoint.close().await;
    Ok(revocations.len())
}

/// Has a certificate that is never written down, because the operator's own may be the stolen one.
fn endpoint(layout: &Layout, authority: &CertificateAuthority) -> Result<Endpoint> {
    let (issued, cas) = (authority.issue(&announcer(), 1)?, cas_of_nodes(layout, authority)?);
    let credentials = Credentials::from_pem(&cas, &issued.certificate_pem, &issued.key_pem)?;
    // Without a charter, a topology is all that the command needs.
    if let Some(anchor) = crate::features::charter::anchor::read(layout.root())? {
        credentials.trust().set_anchor(anchor);
        credentials.trust().follow(&load_genesis(&layout.genesis())?);
    }
    Ok(Endpoint::client(&credentials)?)
}

async fn confirm(
    endpoint: Endpoint,
    process: Process,
    revocation: Revocation,
    deadline: Instant,
) -> Result<(), NotConfirmed> {
    let role = match process.role {
        ProcessRole::ShardNode | ProcessRole::HfAggregator => RoleKind::Node,
        ProcessRole::Router => RoleKind::Router,
        ProcessRole::Relay => RoleKind::Relay,
        ProcessRole::Observer => RoleKind::Auditor,
    };
    let expected = Expected::named(role, &process.name);
    let mut last = "no answer in time".to_owned();
    let attempts = async {
        loop {
            let result = match process.address {
                Some(address) => endpoint.announce(address, &expected, &revocation).await,
                None => ask_relay(process.http, &revocation).await,
            };
            let Err(NotConfirmed::Connection(reason)) = result else { return result };
            last = reason;
            sleep(RETRY_PAUSE).await;
        }
    };
    let result = timeout_at(deadline, attempts).await;
    result.unwrap_or(Err(NotConfirmed::Connection(last)))
}

async fn ask_relay(http: SocketAddr, revocation: &Revocation) -> Result<(), NotConfirmed> {
    match http_get(http, "revocations").await.map_err(NotConfirmed::Connection)? {
        (200, keys) if keys.contains(&revocation.key().to_string()) => Ok(()),
        (200, _) => Err(NotConfirmed::Connection("no node has told it yet".to_owned())),
        (404, _) => Err(NotConfirmed::OldVersion),
        (status, _) => Err(NotConfirmed::Connection(format!("HTTP status {status}"))),
    }
}
