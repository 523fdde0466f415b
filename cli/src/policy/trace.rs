//! `policy trace`: the versions that each account of a payment had when its chain tested it.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use tributary_client::{
    AccountId, ChainId, Client, Link, LocatedOutcome, Payment, PaymentId, PaymentKind, Position,
};
use tributary_reports::InstitutionNames;

use super::effects::PolicyEffects;
use super::name::label;
use crate::exit::tell;
use crate::names::HurriedLabels;
use crate::output::{Format, Rows, cells, print};

/// A leg names its capture, and that its hold.
const LINKS_MAX: usize = 2;
/// Most entries of a payer's history between a transfer and its answer.
const HISTORY_SEARCHED_MAX: usize = 10_000;

pub async fn run(client: &Client, root: &Path, id: PaymentId, format: Format) -> Result<()> {
    let (payment, at) = tested_payment(client, id).await?;
    if payment.id != id {
        tell(&format!("The rules were applied to {}, which it belongs to.", payment.id));
    }
    let (names, mut labels) =
        (InstitutionNames::read(client).await?, HurriedLabels::new(client, root));
    let mut rows = Rows::new(&["side", "account", "chain", "position", "policies"]);
    let mut sides = Vec::new();
    let is_tested = [!payment.debit.class().may_be_negative(), payment.credit.is_user()];
    for ((side, account), is_tested) in
        [("payer", payment.debit), ("payee", payment.credit)].into_iter().zip(is_tested)
    {
        if !is_tested {
            continue;
        }
        if !client.access().covers(account) {
            tell(&format!("This certificate may not read the {side}'s policies."));
            continue;
        }
        let Some((chain, position)) = place_of_test(client, &payment, account, &at).await? else {
            continue;
        };
        let versions = client.compliance().versions_at((account, payment.asset), chain, position);
        let versions: Vec<_> =
            versions.await?.iter().map(|it| (label(it.0, &names), it.1)).collect();
        let text: Vec<_> = versions.iter().map(|(policy, it)| format!("{policy}@{it}")).collect();
        let text = if text.is_empty() { "none".to_owned() } else { text.join(", ") };
        let policies = versions.iter().map(|it| json!({ "policy": it.0, "version": it.1 }));
        let (name, position) = (labels.of(account).await, position.to_string());
        sides.push(json!({
            "side": side,
            "account": account,
            "name": name,
            "chain": chain,
            "position": position,
            "policies": policies.collect::<Vec<_>>(),
        }));
        rows.push(cells![side, name, chain.to_string(), position, text]);
    }
    let effects = PolicyEffects::read(client, &mut labels, &payment, (at.chain, &at.receipt)).await;
    let mut document = json!({ "id": payment.id, "outcome": at.receipt.code, "accounts": sides });
    effects.add_to(&mut document);
    print(format, &rows, &document)?;
    if let Some(rule) = &effects.rule {
        tell(&format!("It is refused: {}.", rule.reason(at.receipt.code)));
    }
    effects.fee_lines().for_each(|line| tell(&line));
    Ok(())
}

/// A capture, a further leg and a fee were decided with the payment or hold that they belong to.
async fn tested_payment(client: &Client, mut id: PaymentId) -> Result<(Payment, LocatedOutcome)> {
    for _ in 0..=LINKS_MAX {
        let report = client.payment(id).await?;
        let at = report.verdict.outcome().with_context(|| format!("no chain has executed {id}"))?;
        let payment = match report.payment {
            None => client.outcome_on(at.chain, id).await?.and_then(|it| it.payment),
            found => found,
        };
        let payment = payment.with_context(|| format!("{id} is no payment or hold"))?;
        match at.receipt.link() {
            Some(Link::CaptureOf(first) | Link::LegOf(first) | Link::FeeOf(first))
                if first != id =>
            {
                id = first;
            }
            Some(Link::SeizedBy(_)) => bail!("{id} is a seizure, to which no policy applies"),
            _ => return Ok((payment, at.clone())),
        }
    }
    bail!("{id} belongs to yet another payment, which no chain allows")
}

/// `None` for a payee that the payment has not reached. The last outcome of a transfer between chains is only
/// the answer of the payee's chain.
async fn place_of_test(
    client: &Client,
    payment: &Payment,
    account: AccountId,
    last: &LocatedOutcome,
) -> Result<Option<(ChainId, Position)>> {
    let last_place = (last.chain, last.position);
    if payment.kind != PaymentKind::Transfer || !account.is_user() {
        return Ok(Some(last_place));
    }
    if account == payment.credit {
        let mut chains = client.chains_of(account);
        chains.sort_by_key(|it| *it == last.chain);
        for chain in chains {
            let found = client.outcome_on(chain, payment.id).await?;
            if let Some(found) = found.filter(|it| it.payment == Some(*payment)) {
                return Ok(Some((chain, found.position)));
            }
        }
        return Ok(None);
    }
    let ahead_ms = client.genesis().parameters.id_window_ahead_ms;
    let period = payment.id.time().minus_ms(ahead_ms)..last.time.plus_ms(ahead_ms);
    let entries = client.account_history(account, &period, HISTORY_SEARCHED_MAX).await?;
    let is_first = |code: tributary_client::OutcomeCode| code.is_pending() || code.is_committed();
    match entries.iter().rfind(|(_, it)| it.payment == *payment && is_first(it.receipt.code)) {
        Some((chain, entry)) => Ok(Some((*chain, entry.position))),
        None if entries.len() < HISTORY_SEARCHED_MAX => Ok(Some(last_place)),
        None => {
            bail!("the payer has more than {HISTORY_SEARCHED_MAX} payments around this transfer")
        }
    }
}
