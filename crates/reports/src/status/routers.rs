//! A front-end uses the routers that the ledger's topology lists for its institution, after those of its
//! `client.toml`. The topology is the one that is stored beside that file.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use tributary_client::{Access, AskError, Client, ClientConfig, ConfigError, InstitutionId};
use tributary_service::Topology;
use tributary_service::topology::stored::StoredTopology;

const ASK_INTERVAL: Duration = Duration::from_secs(2);
/// A router or node of an earlier release logs each question.
const REFUSED_INTERVAL: Duration = Duration::from_secs(600);

/// As [`ClientConfig::load`], with the further routers.
pub fn load_config(client_file: &Path) -> Result<ClientConfig, ConfigError> {
    let mut config = ClientConfig::load(client_file)?;
    let listed =
        config.institution_of_routers().map(|own| listed(&topology_beside(client_file), own));
    for address in listed.unwrap_or_default() {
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
    let (mut problem, mut pause) = (None, ASK_INTERVAL);
    loop {
        tokio::time::sleep(pause).await;
        let result = update(&client, &file, own).await;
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
async fn update(client: &Client, file: &Path, own: InstitutionId) -> Result<()> {
    client.use_routers(&listed(file, own))?;
    let (stored, asking) = (StoredTopology::of(file), client.with_deadline(2 * ASK_INTERVAL));
    let proof = asking.admin().prove_topology().await?;
    if let Some(proof) =
        proof.filter(|it| Some(it.version()) > stored.newest().map(|it| it.version()))
    {
        stored.store(&proof, client.genesis())?;
        client.use_routers(&listed(file, own))?;
    }
    Ok(())
}

fn topology_beside(client_file: &Path) -> PathBuf {
    client_file.with_file_name("topology.toml")
}

/// Empty while the cluster has only topology files. A file that cannot be read overrides no address.
fn listed(file: &Path, own: InstitutionId) -> Vec<String> {
    let Some(proof) = StoredTopology::of(file).newest() else { return Vec::new() };
    let routers =
        Topology::read_file(file).unwrap_or_default().with_ledger(&proof.topology).routers;
    routers
        .into_iter()
        .filter(|it| it.institution == own)
        .map(|it| it.address.to_string())
        .collect()
}
