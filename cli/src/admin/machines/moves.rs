//! Gives validators to nodes of the ledger's topology, one after the other.
//!
//! The node tells the key, the chain gets the order, and only then the topology names the validator. So the
//! topology never has more validators than the chain, which matters under BFT.

use anyhow::{Context as _, Result, ensure};
use tributary_client::{
    ChainId, ListedProcess, NewValidator, PeerName, PublicKey, ValidatorChange, ValidatorOrder,
};
use tributary_reports::progress::{active_chains, of_validators};
use tributary_reports::status::stops;
use tributary_reports::validators::check_plan;

use super::listing::Listing;
use super::machine::machine_of;
use super::plan::Step;
use crate::admin::shape::operator_orders::{order_validators, read, watch};
use crate::admin::status::look_at_processes;
use crate::exit::tell;

pub async fn carry_out(listing: &mut Listing<'_>, steps: &[Step]) -> Result<()> {
    let client = listing.client;
    for (done, Step { chain, validator, from, to }) in steps.iter().enumerate() {
        let now = client.admin().validators(*chain).await?.value.validators;
        let number = now.next_number;
        check_plan(
            &client.admin().engine(*chain).await?,
            &now,
            to.as_ref().map(|_| number),
            Some(*validator),
        )?;
        stops::check_can_leave(&look_at_processes(listing.root).await?, *chain, *validator)?;
        let add = match to {
            Some(node) => {
                Some(NewValidator { number, key: key_of(listing, node, *chain, number).await? })
            }
            None => None,
        };
        let goes = to
            .as_ref()
            .map_or_else(|| "has no successor".to_owned(), |to| format!("moves to {to}"));
        tell(&format!(
            "Step {} of {}: chain {chain} leaves {from}, and {goes}.",
            done + 1,
            steps.len()
        ));
        let change = ValidatorChange { add, remove: Some(*validator) };
        order_validators(client, listing.root, *chain, ValidatorOrder::Change(change)).await?;
        finish(listing, *chain).await?;
        let now = client.admin().validators(*chain).await?.value.validators;
        ensure!(now.has_left(*validator), "the change of chain {chain} was aborted");
    }
    Ok(())
}

/// Waits for the changes of validators that are under way.
pub async fn finish_open(listing: &mut Listing<'_>) -> Result<()> {
    let client = listing.client;
    if listing.proof.is_none() {
        listing.commit(&listing.present().await?).await?;
    }
    for chain in active_chains(client, &read(client).await?.value) {
        if client.admin().validators(chain).await?.value.validators.change.is_some() {
            tell(&format!(
                "Chain {chain} first finishes its change. `validators abort --chain {chain}` ends one that hangs."
            ));
            finish(listing, chain).await?;
        }
    }
    listing.tidy().await
}

async fn finish(listing: &mut Listing<'_>, chain: ChainId) -> Result<()> {
    let client = listing.client;
    if client.admin().validators(chain).await?.value.validators.joining().is_some() {
        listing.commit(&listing.present().await?).await?;
    }
    watch(async || Ok(of_validators(client, chain).await?.map(|progress| progress.to_string())))
        .await?;
    listing.tidy().await
}

/// The key with which a node would sign as this validator.
pub async fn key_of(
    listing: &Listing<'_>,
    node: &PeerName,
    chain: ChainId,
    number: u16,
) -> Result<PublicKey> {
    let key = listing.client.admin().validator_key(node.clone(), chain, number).await;
    key.with_context(|| {
        format!("{node} tells no key for chain {chain}: `deploy check` on its machine may say why")
    })
}

/// The node that would host a chain. `name` is its own, or that of its machine.
pub fn node_for(
    listing: &Listing<'_>,
    processes: &[ListedProcess],
    name: &str,
    (chain, number): (ChainId, u16),
) -> Result<PeerName> {
    let kind = listing.kind_for(chain);
    let is_meant = |it: &&ListedProcess| {
        it.kind == kind && (it.name.as_str() == name || machine_of(it) == name)
    };
    let node = processes
        .iter()
        .find(is_meant)
        .with_context(|| format!("{name} has no {kind}: see `machines list`"))?;
    let is_free = node.replicas.iter().all(|it| it.chain != chain || it.validator == number);
    ensure!(is_free, "{} has a validator of chain {chain} already", node.name);
    Ok(node.name.clone())
}
