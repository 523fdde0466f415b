//! Reads an account's balance with its proofs, and verifies those from the genesis.
//!
//! A proof shows a row. That a chain has no row of an account is the router's word.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::try_join_all;
use tributary_client::{
    AccountClass, AccountId, AsOf, Balance, BlockHeight, ChainId, Client, Epoch, Epochs, StateProof,
};
use tributary_ledger::proof::ProvedLeaf;
use tributary_warehouse::Writer;

use super::check::Proved;

/// The last block of which events are taken, for each chain that has one. No other chain can prove a row.
pub(super) struct Tips(BTreeMap<ChainId, BlockHeight>);

impl Tips {
    pub(super) fn of(client: &Client, writer: &Writer) -> Self {
        let tips = client.chain_ids().into_iter().filter_map(|chain| {
            let tip = writer.tip(chain)?;
            let height = if tip.next.index() == 0 { tip.height() } else { tip.next.height() };
            (height.get() > 0).then_some((chain, height))
        });
        Self(tips.collect())
    }

    pub(super) fn proof_count(&self, account: AccountId) -> u32 {
        let count = if account.class() == AccountClass::User { 1 } else { self.0.len().max(1) };
        u32::try_from(count).unwrap_or(u32::MAX)
    }
}

pub(super) async fn prove(
    client: &Client,
    account: AccountId,
    tips: &Tips,
    epochs: &[Epoch],
) -> Result<Proved> {
    let (hf_chain, mut answers) = (client.genesis().hf_chain(), Vec::new());
    let ask = |chain| client.prove_balance_on(chain, account);
    if account.class() == AccountClass::User {
        answers.push(ask(None).await?);
    } else {
        // The HF chain comes first, so that each proxy that it names exists when its chain is asked.
        if tips.0.contains_key(&hf_chain) {
            answers.push(ask(Some(hf_chain)).await?);
        }
        // An issuer has a row on each chain to which its customers have moved.
        let others = tips.0.keys().filter(|chain| **chain != hf_chain);
        answers.extend(try_join_all(others.map(|chain| ask(Some(*chain)))).await?);
    }
    let (mut proved, epochs) =
        (Proved::default(), Epochs { begun: epochs.to_vec(), awaited: None });
    for AsOf { chain, mut height, value, .. } in answers {
        if let Some(proof) = value {
            verify(client, chain, &proof, &epochs)
                .with_context(|| format!("the proof of chain {chain}"))?;
            height = proof.header.height;
            proved.balance = proved.balance.plus(own_part(&proof.leaf));
            proved.proofs.push(proof);
        }
        let is_new = tips.0.get(&chain).is_none_or(|tip| *tip <= height);
        ensure!(is_new, "the balance on chain {chain} is older than its events");
        proved.heights.insert(chain, height);
    }
    check_proxies(&proved.proofs)?;
    Ok(proved)
}

fn verify(client: &Client, chain: ChainId, proof: &StateProof, epochs: &Epochs) -> Result<()> {
    ensure!(proof.header.chain == chain, "it is of chain {}", proof.header.chain);
    proof.verify(client.genesis())?;
    Ok(epochs.check(&proof.header)?)
}

/// What the payments of the row's own chain add up to. Settlement moves money between a merchant's main
/// account and its proxies, which have their own heights, so it is left out on both sides.
fn own_part(leaf: &ProvedLeaf) -> Balance {
    match leaf {
        ProvedLeaf::Account(account) => Balance::of(account.credits, account.debits),
        ProvedLeaf::Proxy(proxy) => Balance::of(proxy.counters.received, proxy.counters.refunded),
        ProvedLeaf::Merchant(merchant) => {
            let view = merchant.view();
            let settled =
                view.chains.iter().map(|it| Balance::of(it.counters.swept, it.funds_sent));
            Balance::of(view.credits, view.debits).minus(settled.sum())
        }
    }
}

/// A router must not hide a proxy together with its events. The main account names those with payments.
fn check_proxies(proofs: &[StateProof]) -> Result<()> {
    let Some(ProvedLeaf::Merchant(merchant)) = proofs.first().map(|it| &it.leaf) else {
        return Ok(());
    };
    let is_proved = |chain| proofs.iter().any(|proof| proof.header.chain == chain);
    match merchant.view().chains.iter().find(|it| it.counters.payments > 0 && !is_proved(it.chain))
    {
        Some(lacking) => bail!("its proxy on chain {} has no proof", lacking.chain),
        None => Ok(()),
    }
}
