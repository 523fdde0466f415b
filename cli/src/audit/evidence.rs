//! `evidence`: the double signatures that nodes have kept. Only verified ones are shown.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use serde::Serialize;
use tributary_client::{ChainId, Client};
use tributary_reports::status::engine::OffenceView;
use tributary_service::Topology;

use super::verify::{self, Proof, needs_epochs};
use crate::admin::shape::CHAIN_WAIT;
use crate::cluster::layout::Layout;
use crate::commands::if_known;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print, quoted};

#[derive(Debug, Subcommand)]
pub enum EvidenceCommand {
    /// Ask all nodes for double signatures, verify them, and show one per validator and kind.
    List,
    /// Write the proof against a validator, which `proofs verify` checks offline.
    Export {
        /// The file to write.
        file: PathBuf,
        /// The chain's id.
        #[arg(long)]
        chain: ChainId,
        /// The validator's number.
        #[arg(long)]
        validator: u16,
    },
}

#[derive(Serialize)]
struct Listed {
    chain: ChainId,
    #[serde(flatten)]
    offence: OffenceView,
    node: Option<String>,
    is_member: bool,
    kept_by: Vec<String>,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: EvidenceCommand,
    format: Format,
) -> Result<()> {
    let client = &client.with_deadline(CHAIN_WAIT);
    let EvidenceCommand::Export { file, chain, validator } = command else {
        return list(client, root, format).await;
    };
    let engine = client.admin().engine(chain).await?;
    ensure!(
        !engine.replicas.is_empty(),
        "the router knows no chain {chain}, or is too old for evidence"
    );
    let proofs = client.admin().evidence(&engine).await.offences.into_iter().map(|it| it.proof);
    let proof = proofs.filter(|it| it.evidence.validator() == validator).min_by_key(needs_epochs);
    let proof = proof.with_context(|| {
        format!("no node has shown valid evidence against validator {validator} of chain {chain}")
    })?;
    let fact = proof.evidence.to_string();
    verify::write(&file, &Proof::Evidence(Box::new(proof)))?;
    tell(&format!("`tributary proofs verify {}` shows that {fact}.", quoted(&file)));
    Ok(())
}

async fn list(client: &Client, root: &Path, format: Format) -> Result<()> {
    // An auditor may have no topology. Then the replicas have numbers only.
    let topology = Topology::load(&Layout::new(root).topology()).ok();
    let engines = if_known(client.admin().engines().await)?;
    let mut all = Vec::new();
    for engine in engines.context("the router is too old to know evidence: upgrade it")? {
        let (chain, evidence) = (engine.chain, client.admin().evidence(&engine).await);
        let node = |number| Some(topology.as_ref()?.node_of(chain, number)?.name.clone());
        let name = |number: &u16| node(*number).unwrap_or_else(|| format!("validator {number}"));
        for silent in engine.replicas.iter().filter(|it| it.1.is_none()).map(|it| name(&it.0)) {
            tell(&format!("warning: {silent} has not answered for chain {chain}"));
        }
        for keeper in evidence.unproved_from.iter().map(name) {
            tell(&format!(
                "warning: {keeper} shows signatures that prove nothing, or that cannot be checked \
                 until chain {chain} answers"
            ));
        }
        all.extend(evidence.offences.iter().map(|it| Listed {
            chain,
            offence: OffenceView::of(it),
            node: node(it.proof.evidence.validator()),
            is_member: it.is_member,
            kept_by: it.kept_by.iter().map(name).collect(),
        }));
    }
    if all.is_empty() && format == Format::Table {
        tell("There is no evidence against any validator.");
        return Ok(());
    }
    let mut rows =
        Rows::new(&["chain", "validator", "node", "status", "kind", "height", "round", "kept_by"]);
    for it in &all {
        rows.push(cells![
            it.chain.to_string(),
            it.offence.validator.to_string(),
            it.node.clone(),
            if it.is_member { "voting" } else { "left" },
            it.offence.kind,
            it.offence.height.to_string(),
            it.offence.round.map(|round| round.to_string()),
            it.kept_by.join(","),
        ]);
    }
    print(format, &rows, &all)
}
