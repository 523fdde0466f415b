//! Begins a run with a local cluster that an earlier release has stored, and checks at the end that
//! its merchants still have their totals.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tributary_testnet::Engine;

use crate::cluster::{Cluster, run};
use crate::commands::wait_until;

/// Block time advances by at most an hour in each block, so it needs a while to reach the present.
const PRESENT_WITHIN: Duration = Duration::from_secs(300);
/// The fields of a merchant that nothing in a run changes. Its floats move when a chain is drained.
const KEPT: [&str; 9] = [
    "account", "name", "status", "balance", "payments", "received", "refunded", "paid_in",
    "paid_out",
];

/// The rows of the stored cluster's merchants.
pub struct StoredMerchants(Vec<Value>);

/// Copies the stopped cluster in `stored`, starts it, upgrades its rules, and gives it its engine.
pub fn open(cluster: &Cluster, stored: &Path, has_shortcuts: bool) -> Result<StoredMerchants> {
    ensure!(stored.join("genesis.json").is_file(), "{} has no local cluster", stored.display());
    run(Command::new("cp").arg("-a").arg(stored).arg(cluster.directory()))?;
    for name in cluster.processes().iter().filter(|_| !has_shortcuts) {
        let path = cluster.config(name);
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        fs::write(&path, text.replace("shortcuts = true", "shortcuts = false"))?;
    }
    cluster.run("cluster renew")?;
    cluster.start()?;
    let merchants = StoredMerchants(merchants(cluster)?);
    wait_until("the rules are upgraded", PRESENT_WITHIN, || {
        cluster.run("rules upgrade").map(drop)
    })?;
    if cluster.engine == Engine::Bft {
        switch_to_bft(cluster)?;
    }
    Ok(merchants)
}

fn switch_to_bft(cluster: &Cluster) -> Result<()> {
    let chains: BTreeSet<_> = cluster.topology().chains();
    for chain in &chains {
        for _ in cluster.topology().nodes_of(*chain).len()..usize::from(Engine::Bft.validators()) {
            cluster.run(&format!("validator add --chain {chain}"))?;
        }
    }
    for chain in &chains {
        cluster.run(&format!("chain engine {chain} bft --yes"))?;
    }
    Ok(())
}

fn merchants(cluster: &Cluster) -> Result<Vec<Value>> {
    let rows: Vec<Value> = serde_json::from_value(cluster.json("merchants list --settled")?)?;
    let kept = |row: &Value| {
        let field = |name: &str| {
            Ok((
                name.to_owned(),
                row.get(name).with_context(|| format!("no {name} in {row}"))?.clone(),
            ))
        };
        KEPT.into_iter().map(field).collect::<Result<_>>().map(Value::Object)
    };
    rows.iter().map(kept).collect()
}

impl StoredMerchants {
    /// Returns their number.
    pub fn check(&self, cluster: &Cluster) -> Result<usize> {
        let now = merchants(cluster)?;
        for row in &self.0 {
            let found = now.iter().find(|it| it["account"] == row["account"]);
            ensure!(found == Some(row), "the stored merchant {row} is now {found:?}");
        }
        Ok(self.0.len())
    }
}
