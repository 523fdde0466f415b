//! A front-end uses the routers that the ledger's topology lists for its institution, after those of its
//! `client.toml`. The topology is the one that is stored beside that file. Routers that have moved or
//! left are dropped.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use tributary_client::{
    Access, AskError, Client, ClientConfig, ConfigError, InstitutionId, LedgerTopology,
};
use tributary_service::topology::addresses::LocalAddresses;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::{Address, Topology};

const ASK_INTERVAL: Duration = Duration::from_secs(2);
/// A router or node of an earlier release logs each question.
const REFUSED_INTERVAL: Duration = Duration::from_secs(600);

/// As [`ClientConfig::load`], with the further routers.
pub fn load_config(client_file: &Path) -> Result<ClientConfig, ConfigError> {
    let mut config = ClientConfig::load(client_file)?;
    let Some(own) = config.institution_of_routers() else { return Ok(config) };
    let all = current(&written_in(&config), &topology_beside(client_file), own);
    config.routers.clear();
    config.named_routers.clear();
    for address in all {
        match (address.parse(), address.parse()) {
            (Ok(ip), _) if !config.routers.contains(&ip) => config.routers.push(ip),
            (Err(_), Ok(named)) if !config.named_routers.contains(&named) => {
                config.named_routers.push(named)
            }
            _ => {}
        }
    }
    Ok(config)
}

/// Keeps the stored topology and the client's routers up to date. Never returns.
pub async fn follow(client: Client, client_file: PathBuf) -> Infallible {
    let file = topology_beside(&client_file);
    let (Access::Institution(own), true, None) =
        (client.access(), file.is_file(), client.observer())
    else {
        return std::future::pending().await;
    };
    let written = loop {
        match ClientConfig::load(&client_file) {
            Ok(config) => break written_in(&config),
            Err(error) => tracing::warn!("the ledger's routers are not followed yet: {error}"),
        }
        tokio::time::sleep(REFUSED_INTERVAL).await;
    };
    let (mut problem, mut pause) = (None, ASK_INTERVAL);
    loop {
        tokio::time::sleep(pause).await;
        let result = update(&client, &written, &file, own).await;
        let is_refused = result
            .as_ref()
            .is_err_and(|it| matches!(it.downcast_ref(), Some(AskError::Refused(_))));
        pause = if is_refused { REFUSED_INTERVAL } else { ASK_INTERVAL };
        // The gateway reports by itself if the cluster does not answer.
        let now =
            result.err().filter(|error| !error.is::<AskError>()).map(|error| error.to_string());
        if let Some(reason) = now.as_ref().filter(|_| now != problem) {
            tracing::warn!("the routers of the ledger's topology are not followed: {reason}");
        }
        problem = now;
    }
}

/// Other processes of this machine may have stored a newer topology, also while no known router answers.
async fn update(
    client: &Client,
    written: &[String],
    file: &Path,
    own: InstitutionId,
) -> Result<()> {
    client.replace_routers(&current(written, file, own))?;
    let (stored, asking) = (StoredTopology::of(file), client.with_deadline(2 * ASK_INTERVAL));
    let proof = asking.admin().prove_topology().await?;
    if let Some(proof) =
        proof.filter(|it| Some(it.version()) > stored.newest().map(|it| it.version()))
    {
        stored.store(&proof, client.genesis())?;
        client.replace_routers(&current(written, file, own))?;
    }
    Ok(())
}

fn topology_beside(client_file: &Path) -> PathBuf {
    client_file.with_file_name("topology.toml")
}

fn written_in(config: &ClientConfig) -> Vec<String> {
    let by_ip = config.routers.iter().map(ToString::to_string);
    by_ip.chain(config.named_routers.iter().map(ToString::to_string)).collect()
}

/// A file that cannot be read overrides no address.
fn current(written: &[String], file: &Path, own: InstitutionId) -> Vec<String> {
    let ledger = StoredTopology::of(file).newest().map(|proof| proof.topology);
    let local = LocalAddresses::read(file).unwrap_or_default();
    choose(written, &Topology::read_file(file).unwrap_or_default(), &local, ledger.as_ref(), own)
}

/// The routers of `client.toml` that are not outdated, and then the topology's. Some may come twice.
fn choose(
    written: &[String],
    file: &Topology<Address>,
    local: &LocalAddresses,
    ledger: Option<&LedgerTopology>,
    own: InstitutionId,
) -> Vec<String> {
    let mut listed = local.merge(file.clone(), ledger).routers;
    listed.retain(|it| it.institution == own);
    if listed.is_empty() || ledger.is_none() && local.offline.is_empty() && local.nat.is_empty() {
        return written.to_vec();
    }
    let is_outdated = |address: Address| {
        (local.is_former(&address) || file.routers.iter().any(|it| it.address == address))
            && listed.iter().all(|it| it.address != address)
    };
    let kept = written.iter().filter(|it| !it.parse::<Address>().is_ok_and(is_outdated));
    kept.cloned().chain(listed.iter().map(|it| it.address.to_string())).collect()
}

#[cfg(test)]
mod tests {
    use tributary_service::address::Host;
    use tributary_service::topology::RouterEntry;

    use super::*;

    #[test]
    fn a_router_that_has_moved_is_dropped_and_an_unknown_one_stays() {
        let (institution, name) = (InstitutionId::new(1), "bravo-router".to_owned());
        let [address, http, older] =
            ["old:1", "old:2", "older:1"].map(|it| it.parse::<Address>().unwrap());
        let mut local =
            LocalAddresses { former: vec![(name.clone(), older)], ..Default::default() };
        let routers = vec![RouterEntry { name, institution, address, http }];
        let file = Topology { routers, ..Topology::default() };
        let written = ["old:1", "older:1", "nat:1"].map(String::from);
        assert_eq!(choose(&written, &file, &local, None, institution), written);
        local.offline.insert("bravo".to_owned(), Host::parse("new").unwrap());
        assert_eq!(choose(&written, &file, &local, None, institution), ["nat:1", "new:1"]);
    }
}
