//! `policies trace`: the versions that each account of a payment had when its chain tested it.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use tributary_client::{
    AccountId, ChainId, Client, Link, LocatedOutcome, Payment, PaymentId, PaymentKind, Position,
};
use tributary_reports::{InstitutionNames, is_returned_leg};

use super::effects::PolicyEffects;
use super::name::label;
use crate::accounts::names::HurriedLabels;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

/// A leg names its capture, and that its hold.
const LINKS_MAX: usize = 2;
/// Most entries of a history between a transfer and its answer.
const HISTORY_SEARCHED_MAX: usize = 10_000;

pub async fn run(client: &Client, root: &Path, id: PaymentId, format: Format) -> Result<()> {
    let (payment, at) = tested_payment(client, id).await?;
    if payment.id != id {
        tell(&format!("The rules were applied to {}, which it belongs to.", payment.id));
    }
    let exchange = match at.receipt.exchange_step() {
        Some(_) => client.exchange_of(at.chain, &payment).await?,
        None => None,
    };
    // The payer of an exchange is tested with its first leg, and the payee with its last.
    let [first, last] =
        exchange.as_ref().map_or([payment; 2], |it| [it.first.payment, it.last.payment]);
    let (names, mut labels) =
        (InstitutionNames::read(client).await?, HurriedLabels::new(client, root));
    let mut rows = Rows::new(&["side", "account", "chain", "position", "policies"]);
    let mut sides = Vec::new();
    let is_tested = [!first.debit.class().may_be_negative(), last.credit.is_user()];
    for ((side, account, payment), is_tested) in
        [("payer", first.debit, first), ("payee", last.credit, last)].into_iter().zip(is_tested)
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
    let of_payer = exchange.as_ref().map(|it| (it.block.header.chain, &it.first.receipt));
    let of_payer = of_payer.unwrap_or((at.chain, &at.receipt));
    let effects = PolicyEffects::read(client, &mut labels, &first, of_payer).await;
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
            Some(Link::CorrectionOf(_)) => {
                bail!("{id} returns or rebooks a withdrawal, to which no limit or fee applies")
            }
            Some(Link::SeizedBy(_)) => bail!("{id} is a seizure, to which no policy applies"),
            Some(Link::Repayment(_)) => bail!("{id} repays a debt, to which no policy applies"),
            _ => return Ok((payment, at.clone())),
        }
    }
    bail!("{id} belongs to yet another payment, which no chain allows")
}

/// `None` for a payee that the payment has not reached. The last outcome of a transfer or an exchange between
/// chains is only the answer of the payee's chain.
async fn place_of_test(
    client: &Client,
    payment: &Payment,
    account: AccountId,
    last: &LocatedOutcome,
) -> Result<Option<(ChainId, Position)>> {
    let last_place = (last.chain, last.position);
    let can_cross = payment.kind == PaymentKind::Transfer
        || last.receipt.exchange_step().is_some()
        || is_returned_leg(payment, &last.receipt);
    if !can_cross || !account.is_user() {
        return Ok(Some(last_place));
    }
    // The arrival of an exchange is found only in its payee's history.
    let is_payee = account == payment.credit;
    if is_payee && payment.kind == PaymentKind::Transfer {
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
        None if entries.len() < HISTORY_SEARCHED_MAX => Ok((!is_payee).then_some(last_place)),
        None => {
            bail!("{account} has more than {HISTORY_SEARCHED_MAX} payments around this one")
        }
    }
}
