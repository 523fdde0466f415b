//! Compares a trust list with the certificates that the cluster uses now.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tributary_client::{CaCertificate, Credentials, Hash, TrustList};
use tributary_reports::charter::words;
use tributary_reports::status::look;
use tributary_service::Topology;
use tributary_service::status::ProcessStatus;
use tributary_service::tls::TlsPaths;
use tributary_transport::Identity;
use tributary_transport::limits::CREDENTIALS_INTERVAL;
use tributary_transport::trust::{ca_key, cas_for, read_cas};

use crate::cluster::certificates::process_identities;
use crate::cluster::files::read;
use crate::cluster::layout::Layout;
use crate::exit::tell;

/// How long a command waits until all processes apply a new list, or a new certificate.
const SPREAD_WAIT: Duration = Duration::from_secs(20);
const SPREAD_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The CAs that have issued the certificate of this directory's front-end.
pub fn own_cas(root: &Path) -> Result<Vec<CaCertificate>> {
    let (tls, own) = front_end(root)?;
    let mut cas = read_cas(&read(&tls.ca)?).with_context(|| tls.ca.display().to_string())?;
    cas.retain(|ca| is_among(ca, own.issuers()));
    Ok(cas)
}

/// Empty for a directory without one.
pub fn topology(root: &Path) -> Result<Topology> {
    let path = Layout::new(root).topology();
    Ok(if path.exists() { Topology::load(&path)? } else { Topology::default() })
}

/// The names of the processes, and of this directory's front-end, that the change would refuse.
pub async fn cut_off(
    root: &Path,
    before: Option<&TrustList>,
    after: &TrustList,
) -> Result<Vec<String>> {
    let (_, own) = front_end(root)?;
    let all = ask(root).await?.into_iter().map(|(who, it)| (who, it.unwrap_or_default().issuers));
    let mut refused = Vec::new();
    for (identity, issuers) in all.chain([(own.identity().clone(), own.issuers().to_vec())]) {
        match cas_for(after, &identity) {
            same if before.is_some_and(|before| cas_for(before, &identity) == same) => {}
            Ok([_, ..]) if issuers.is_empty() => {
                tell(&format!("warning: {} does not tell which CA it uses.", identity.name));
            }
            Ok(cas) if cas.iter().any(|ca| is_among(ca, &issuers)) => {}
            _ => refused.push(identity.name),
        }
    }
    Ok(refused)
}

/// The same, but once this directory's front-end is renewed, gives the processes time to read their new
/// files.
pub async fn cut_off_after_renewals(
    root: &Path,
    before: &TrustList,
    after: &TrustList,
) -> Result<Vec<String>> {
    let (deadline, (_, own)) = (Instant::now() + SPREAD_WAIT, front_end(root)?);
    loop {
        let refused = cut_off(root, Some(before), after).await?;
        if refused.is_empty() || refused.contains(&own.identity().name) || Instant::now() > deadline
        {
            return Ok(refused);
        }
        tokio::time::sleep(CREDENTIALS_INTERVAL / 2).await;
    }
}

/// Warns of the processes that do not apply this list in time. It does not wait for those that are down
/// or of an earlier release.
pub async fn wait_until_applied(root: &Path, serial: u64) -> Result<()> {
    let deadline = Instant::now() + SPREAD_WAIT;
    loop {
        let mut behind = ask(root).await?;
        behind.retain(|(_, status)| status.as_ref().and_then(|it| it.trust_serial) < Some(serial));
        let can_follow = behind.iter().flat_map(|it| &it.1).any(|it| !it.issuers.is_empty());
        if behind.is_empty() {
            return Ok(());
        } else if !can_follow || Instant::now() > deadline {
            let names = words::list(behind.iter().map(|(identity, _)| &identity.name));
            tell(&format!(
                "warning: the new list is not confirmed by {names}: `status` tells if an anchor is missing."
            ));
            return Ok(());
        }
        tokio::time::sleep(SPREAD_POLL_INTERVAL).await;
    }
}

/// Before the adoption, a list comes only from a wrong anchor, or one that a restore has left.
pub async fn check_none_has_a_list(root: &Path) -> Result<()> {
    for (Identity { name, .. }, status) in ask(root).await? {
        let is_clean = status.is_none_or(|it| it.trust_list.is_none());
        ensure!(is_clean, "nothing was signed: {name} applies a list of CAs that the ledger lacks");
    }
    Ok(())
}

async fn ask(root: &Path) -> Result<Vec<(Identity, Option<ProcessStatus>)>> {
    let topology = topology(root)?;
    let seen = look(&topology, Box::pin(async { None })).await.processes;
    let with_status = |identity: Identity| {
        let status =
            seen.iter().find(|it| it.name == identity.name).and_then(|it| it.status.clone());
        (identity, status)
    };
    Ok(process_identities(&topology).into_iter().map(with_status).collect())
}

pub fn tls_paths(root: &Path) -> Result<TlsPaths> {
    let mut settings: toml::Table = read(&Layout::new(root).client())?.parse()?;
    let mut tls: TlsPaths =
        settings.remove("tls").context("client.toml lacks [tls]")?.try_into()?;
    tls.resolve_paths(root);
    Ok(tls)
}

fn front_end(root: &Path) -> Result<(TlsPaths, Credentials)> {
    let tls = tls_paths(root)?;
    let credentials = Credentials::load(&tls.ca, &tls.certificate, &tls.key)?;
    Ok((tls, credentials))
}

pub fn is_among(ca: &CaCertificate, issuers: &[Hash]) -> bool {
    ca_key(ca).is_some_and(|key| issuers.contains(&key))
}
