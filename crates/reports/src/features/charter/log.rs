//! Reads the log of administrative acts.

use tributary_client::{Act, AskError, ChainId, Client};

/// The acts of all chains, oldest first.
pub async fn read_acts(client: &Client) -> Result<Vec<(ChainId, Act)>, AskError> {
    let mut acts = Vec::new();
    for chain in client.admin().rules().await?.into_iter().map(|it| it.chain) {
        acts.extend(client.admin().acts(chain).await?.into_iter().map(|act| (chain, act)));
    }
    acts.sort_by_key(|(_, act)| act.time);
    Ok(acts)
}
