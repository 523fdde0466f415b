//! `charter wind-down`: a successor ends the holds of an institution that has left, and pays out and
//! closes its accounts.
//!
//! Each run reads what is left and takes only that, so it can be repeated after any failure.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tributary_client::{
    AccountId, AccountName, AccountStatus, Action, Amount, AssetId, Balance, Client, FloatPolicy,
    Hold, InstitutionId, ItemResult, MerchantView, Payment, PaymentDraft, Request, SetFloat,
    operation, status_change,
};
use tributary_reports::currency;

use crate::commands::apply;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

/// So many requests share one deadline.
const REQUESTS_AT_ONCE: usize = 4_096;

/// An account or merchant that is open, or has money.
struct Leftover {
    account: AccountId,
    asset: AssetId,
    balance: Balance,
    /// What can be paid out now.
    free: Amount,
    /// Whether this run is known to have paid that out.
    is_paid: bool,
    /// Why it cannot be closed.
    obstacle: Option<String>,
}

pub async fn run(
    client: &Client,
    name: AccountName,
    journal: Option<&Path>,
    format: Format,
) -> Result<()> {
    let view = client.admin().governance(client.genesis().hf_chain()).await?.value;
    let departed = view.charter.map(|it| it.inactive.departed).unwrap_or_default();
    let departure = departed.iter().find(|it| it.name == name);
    let departure =
        departure.with_context(|| format!("{name} has not left: see `charter remove`"))?;
    let pays_out = journal.is_some();
    if pays_out {
        ensure!(
            departure.successor == client.institution(),
            "only the successor of {name} pays its accounts out"
        );
        release_money(client, departure.institution).await?;
    }
    let version = resting_routes(client).await?;
    let mut all = leftovers(client, departure.institution).await?;
    ensure!(
        resting_routes(client).await? == version,
        "slots have moved meanwhile: repeat the command"
    );
    if let Some(journal) = journal {
        for part in all.chunks_mut(REQUESTS_AT_ONCE) {
            pay_out(client, part, journal)
                .await
                .with_context(|| format!("cannot write to {}", journal.display()))?;
            close(client, part).await;
        }
    }
    show(client, &all, pays_out, format)?;
    match all.iter().filter(|it| !pays_out || it.obstacle.is_some()).count() {
        0 => tell(&format!("Every account and merchant of {name} is empty and closed.")),
        left => {
            ensure!(
                !pays_out,
                "not all is closed: see the status of the {left} left, then repeat the command"
            );
            tell("With --pay-out, the successor redeems these balances and closes the accounts.");
        }
    }
    Ok(())
}

/// The version of the route table. A list that is made during a move can lack accounts.
async fn resting_routes(client: &Client) -> Result<u64> {
    let shape = client.admin().shape().await?.context("the cluster tells no routes")?.value;
    ensure!(
        shape.moves.is_empty(),
        "slots are moving: repeat the command when `operations` is empty"
    );
    Ok(shape.routes.version())
}

/// Voids the holds for the leaver's merchants, and brings their floats to the HF chain.
async fn release_money(client: &Client, leaver: InstitutionId) -> Result<()> {
    // Until then a user chain may still accept payments for them.
    client.admin().wait_until_announced().await?;
    let void = |hold: &Hold| {
        let draft = PaymentDraft::between(hold.payer, hold.merchant, hold.amount, hold.asset);
        Request::void(draft.with_id(hold.id).payment())
    };
    let mut holds = client.admin().inventory(leaver).await?.holds;
    holds.retain(|it| it.merchant.institution() == leaver);
    for part in holds.chunks(REQUESTS_AT_ONCE) {
        let results = client.submit(&part.iter().map(void).collect::<Vec<_>>()).await;
        for (hold, reason) in part.iter().zip(results).filter_map(|it| Some((it.0, failure(it.1)?)))
        {
            tell(&format!("warning: hold {} was not voided: {reason}", hold.id));
        }
    }
    let float = FloatPolicy::default();
    for merchant in merchants(client, leaver).await?.iter().filter(|it| it.float != float) {
        apply(client, operation(Action::SetFloat(SetFloat { account: merchant.account, float })))
            .await?;
    }
    Ok(client.wait_until_settled().await?)
}

async fn merchants(client: &Client, leaver: InstitutionId) -> Result<Vec<MerchantView>> {
    let mut all = Vec::new();
    for profile in
        client.merchant_profiles().await?.iter().filter(|it| it.account.institution() == leaver)
    {
        all.extend(client.settled_merchant(profile.account).await?.map(|it| it.value));
    }
    Ok(all)
}

async fn leftovers(client: &Client, leaver: InstitutionId) -> Result<Vec<Leftover>> {
    let inventory = client.admin().inventory(leaver).await?;
    let mut held = BTreeMap::<AccountId, u128>::new();
    for hold in &inventory.holds {
        for party in [hold.payer, hold.merchant] {
            *held.entry(party).or_default() += hold.remaining.get();
        }
    }
    let new = |account, asset, status, balance: Balance, free: Amount, has_owner: bool| {
        let (free, obstacle) = match status {
            AccountStatus::Frozen => (Amount::ZERO, Some("frozen")),
            _ if has_owner && !balance.is_zero() => (Amount::ZERO, Some("its owner must sign")),
            _ if held.contains_key(&account) => (free, Some("a hold is open")),
            _ => (free, (balance != free.into()).then_some("money is on user chains")),
        };
        Leftover {
            account,
            asset,
            balance,
            free,
            is_paid: false,
            obstacle: obstacle.map(str::to_owned),
        }
    };
    let mut all = Vec::new();
    for it in &inventory.accounts {
        let taken = it.debits.get() + held.get(&it.account).copied().unwrap_or(0);
        let free = Amount::new(it.credits.get().saturating_sub(taken));
        all.push(new(it.account, it.asset, it.status, it.balance, free, it.owner.is_some()));
    }
    for it in merchants(client, leaver).await? {
        if it.status != AccountStatus::Closed
            || !it.balance.is_zero()
            || held.contains_key(&it.account)
        {
            all.push(new(it.account, it.asset, it.status, it.balance, it.available, false));
        }
    }
    Ok(all)
}

/// Redeems at the successor's issuer. A later run no longer sees these amounts, so the journal gets them
/// first.
async fn pay_out(client: &Client, part: &mut [Leftover], journal: &Path) -> io::Result<()> {
    let payers: Vec<_> = part.iter_mut().filter(|it| !it.free.is_zero()).collect();
    let drafts = payers.iter().map(|it| {
        PaymentDraft::between(it.account, client.issuer_of(it.account, it.asset), it.free, it.asset)
    });
    let drafts: Vec<_> = drafts.collect();
    let line = |draft: &PaymentDraft, status: &str| {
        let Payment { id, debit, amount, asset, .. } = *draft.payment();
        format!("{id},{debit},{amount},{},{status}\n", currency(client, asset))
    };
    append(journal, &drafts.iter().map(|it| line(it, "submitted")).collect::<String>())?;
    let (results, mut outcomes) = (client.submit(&drafts).await, String::new());
    for ((payer, draft), result) in payers.into_iter().zip(&drafts).zip(results) {
        outcomes += &line(draft, result.as_ref().map_or("unknown", |it| it.receipt.code.as_str()));
        let reason = failure(result).map(|it| format!("see `payments show {}`: {it}", draft.id()));
        payer.is_paid = reason.is_none();
        payer.obstacle = reason.or(payer.obstacle.take());
    }
    append(journal, &outcomes)
}

fn append(journal: &Path, lines: &str) -> io::Result<()> {
    let mut file = File::options().create(true).append(true).open(journal)?;
    if file.metadata()?.len() == 0 {
        file.write_all(b"payment,account,amount,currency,status\n")?;
    }
    file.write_all(lines.as_bytes())?;
    file.sync_all()
}

async fn close(client: &Client, part: &mut [Leftover]) {
    let empty: Vec<_> = part.iter_mut().filter(|it| it.obstacle.is_none()).collect();
    let orders: Vec<_> =
        empty.iter().map(|it| status_change(it.account, AccountStatus::Closed)).collect();
    for (account, result) in empty.into_iter().zip(client.admin().operate(&orders).await) {
        account.obstacle = failure(result);
    }
}

fn failure(result: ItemResult) -> Option<String> {
    match result.map(|outcome| outcome.receipt.code) {
        Ok(code) if code.is_committed() || code.is_hold_or_void() => None,
        Ok(code) => Some(code.reason().to_owned()),
        Err(error) => Some(error.to_string()),
    }
}

fn show(client: &Client, all: &[Leftover], pays_out: bool, format: Format) -> Result<()> {
    let rows = Rows::new(&["account", "balance", "paid_out", "currency", "status"]);
    let (mut rows, mut documents) =
        (rows.in_table(&["account", "balance", "paid_out", "status"]), Vec::new());
    for &Leftover { account, asset, balance, free, is_paid, ref obstacle } in all {
        let paid_out = if is_paid { free } else { Amount::ZERO };
        let balance = balance.minus(paid_out.into());
        let status = obstacle.as_deref().unwrap_or(if pays_out { "closed" } else { "open" });
        let currency = currency(client, asset);
        documents.push(json!({
            "account": account, "balance": balance, "paid_out": paid_out, "currency": currency,
            "status": status,
        }));
        let (balance, paid_out) = (client.money(balance, asset), client.money(paid_out, asset));
        rows.push(cells![account.to_string(), balance, paid_out, currency, status]);
    }
    print(format, &rows, &documents)
}
