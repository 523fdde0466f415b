//! `proofs epochs`: the restores of a cluster, and their record for offline verifiers.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use tributary_client::Client;

use crate::exit::tell;
use crate::output::{Format, Rows, print};
use crate::times::iso;

const NEVER: &str = "the cluster was never restored from a backup";

pub async fn run(client: &Client, record: Option<&Path>, format: Format) -> Result<()> {
    let proof = client.prove_epochs().await?;
    let epochs = proof.as_ref().map(|proof| proof.verify(client.genesis())).transpose()?;
    match (record, &proof) {
        (Some(path), Some(proof)) => std::fs::write(path, serde_json::to_string_pretty(proof)?)
            .with_context(|| format!("cannot write {}", path.display()))?,
        (Some(_), None) => bail!("there is no record: {NEVER}"),
        (None, None) => tell(&format!("There is no epoch: {NEVER}.")),
        (None, Some(_)) => {}
    }
    let mut rows = Rows::new(&["epoch", "began", "backup", "chain", "cut_height", "cut_time"]);
    let mut documents = Vec::new();
    for epoch in epochs.unwrap_or_default().begun {
        let (id, began, backup) = (epoch.id(), iso(epoch.began), epoch.restore.backup);
        let mut cuts = Vec::new();
        for cut in &epoch.restore.cuts {
            let (chain, height) = (cut.chain.to_string(), cut.height.to_string());
            rows.push(vec![
                id.to_string(),
                began.clone(),
                backup.to_string(),
                chain,
                height,
                iso(cut.time),
            ]);
            cuts.push(json!({ "chain": cut.chain, "height": cut.height, "time": iso(cut.time) }));
        }
        documents.push(json!({ "epoch": id, "began": began, "backup": backup, "cuts": cuts }));
    }
    print(format, &rows, &json!({ "epochs": documents }))
}
