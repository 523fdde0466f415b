//! `charter wind-down`: a successor ends the holds of an institution that has left, and pays out and
//! closes its accounts.
//!
//! Each run reads what is left and takes only that, so it can be repeated after any failure.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tributary_chain::operation::OpenMerchant;
use tributary_client::{
    AccountId, AccountName, AccountStatus, Action, Amount, AssetId, Balance, Charter, Client,
    Departure, Detail, FloatPolicy, Hold, InstitutionId, ItemResult, MerchantView, OutcomeCode,
    Payment, PaymentDraft, Request, SetFloat, operation, status_change, wall_clock,
};
use tributary_reports::currency;
use tributary_routing::placement::place;
use tributary_routing::route_account;
use tributary_types::AccountClass;

use super::consent::is_unauthorized;
use crate::commands::apply;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

/// So many requests share one deadline.
const REQUESTS_AT_ONCE: usize = 4_096;
const READS_AT_ONCE: usize = 16;
const BLOCKED: &str = "blocked by a regulator";
const IN_DEBT: &str = "has a debt: see `credit write-off`";

/// An account or merchant that is open, or has money.
struct Leftover {
    account: AccountId,
    asset: AssetId,
    balance: Balance,
    /// What can be paid out now.
    free: Amount,
    /// Whether this run is known to have paid that out.
    is_paid: bool,
    /// The outcome of its pay-out, if that is known.
    outcome: Option<OutcomeCode>,
    /// What the receipt of its pay-out adds to that.
    detail: Option<Detail>,
    /// Whether a rule that no waiver lifts has refused its pay-out.
    is_banned: bool,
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
    let departure = departure(view.charter.as_ref(), name)?;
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
        prepare_seizures(client, (departure.institution, name), &all).await?;
        let tokens = token_issuers(client, &all).await?;
        for part in all.chunks_mut(REQUESTS_AT_ONCE) {
            pay_out(client, part, &tokens, journal)
                .await
                .with_context(|| format!("cannot write to {}", journal.display()))?;
            close(client, part).await;
        }
    }
    if let Err(error) = mark_bans(client, &mut all).await {
        tell(&format!("warning: cannot tell bans from limits: {error:#}"));
    }
    show(client, &all, pays_out, format)?;
    tell_remedies(name, &all);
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
            outcome: None,
            detail: None,
            is_banned: false,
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
    let accounts: Vec<_> = all.iter().map(|it| it.account).collect();
    let restrictions = client.compliance().read_restrictions(&accounts).await?;
    subtract_debts(client, &mut all).await?;
    for it in &mut all {
        let found = restrictions.get(&it.account);
        if let Some(order) = found.filter(|it| it.is_blocked || !it.amount.is_zero()) {
            (it.free, it.obstacle) = (order.unblocked(it.free), Some(BLOCKED.to_owned()));
        }
    }
    Ok(all)
}

/// Reads each account by itself, because `credit_lines` leaves out those of another institution.
async fn subtract_debts(client: &Client, all: &mut [Leftover]) -> Result<()> {
    let start = |it: &Leftover| {
        let (client, account) = (client.clone(), it.account);
        tokio::spawn(async move { client.credit_line(account).await })
    };
    for part in all.chunks_mut(READS_AT_ONCE) {
        let reads: Vec<_> = part.iter().map(start).collect();
        for (it, read) in part.iter_mut().zip(reads) {
            let debt = read.await??.map_or(Amount::ZERO, |line| line.value.debt);
            if !debt.is_zero() {
                it.free = it.free.checked_sub(debt).unwrap_or_default();
                it.obstacle = Some(IN_DEBT.to_owned());
            }
        }
    }
    Ok(())
}

/// A seizure goes to another merchant of the same institution and currency. Opens one where none exists.
async fn prepare_seizures(
    client: &Client,
    (leaver, leaver_name): (InstitutionId, AccountName),
    all: &[Leftover],
) -> Result<()> {
    let mut known = client.merchant_profiles().await?;
    known.retain(|it| it.account.institution() == leaver);
    let lacking = all.iter().filter(|it| {
        it.obstacle.as_deref() == Some(BLOCKED)
            && !known.iter().any(|to| to.asset == it.asset && to.account != it.account)
    });
    let assets: BTreeSet<_> = lacking.map(|it| it.asset).collect();
    for asset in assets {
        let name: AccountName =
            format!("seized-{}", currency(client, asset)).to_lowercase().parse()?;
        let (class, float) = (AccountClass::Hf, FloatPolicy::default());
        let slot = place(&[], leaver, asset, class, &name, wall_clock());
        let account = AccountId::named(class, leaver, &name, slot);
        let open = Action::OpenMerchant(OpenMerchant { account, name, asset, float });
        match client.admin().apply(operation(open)).await {
            Ok(()) => {
                tell(&format!("A regulator can seize blocked money to {leaver_name}/{name}."))
            }
            Err(error) if is_unauthorized(&error) => {
                tell(
                    "No merchant can receive a seizure: repeat the command after `rules upgrade`.",
                );
            }
            Err(error) => tell(&format!("warning: {leaver_name}/{name} was not opened: {error}")),
        }
    }
    Ok(())
}

/// A token is redeemed only at the institution that issues it.
async fn token_issuers(
    client: &Client,
    all: &[Leftover],
) -> Result<BTreeMap<AssetId, InstitutionId>> {
    let mut issuers = BTreeMap::new();
    for scheme in client.clearing().schemes().await? {
        let is_due = all.iter().any(|it| it.asset == scheme.asset.id && !it.free.is_zero());
        if let Some(issuer) = scheme.backing.issuer().filter(|_| is_due) {
            tell(&format!(
                "{} is a token, so its issuer owes what is redeemed.",
                scheme.asset.code
            ));
            issuers.insert(scheme.asset.id, issuer);
        }
    }
    Ok(issuers)
}

/// A ban has the same code as a limit, so this reads each refusing rule, once.
async fn mark_bans(client: &Client, all: &mut [Leftover]) -> Result<()> {
    let mut refused: Vec<_> =
        all.iter_mut().filter(|it| it.outcome == Some(OutcomeCode::PolicyRefused)).collect();
    while let Some(last) = refused.pop() {
        let Some(Detail::Rule(id)) = last.detail else { continue };
        let same: Vec<_> = refused.extract_if(.., |it| it.detail == last.detail).collect();
        let named = client.compliance().name_rule(id).await?;
        let Some(named) = named.filter(|it| it.policy.owner.is_none()) else { continue };
        let version = client.compliance().version(named.policy, id.version).await?;
        let rule = version.and_then(|it| it.table.rules.into_iter().nth(id.rule.into()));
        if rule.is_some_and(|it| !it.is_limit()) {
            for it in same.into_iter().chain([last]) {
                it.is_banned = true;
                it.obstacle = Some(format!("banned by {named}, which no waiver lifts"));
            }
        }
    }
    Ok(())
}

fn tell_remedies(name: AccountName, all: &[Leftover]) {
    use OutcomeCode::{ApprovalMissing, FeeAboveMaximum, InsufficientFunds, PolicyRefused};
    let has = |code: OutcomeCode| all.iter().any(|it| it.outcome == Some(code));
    let may_be_limit = all.iter().any(|it| it.outcome == Some(PolicyRefused) && !it.is_banned);
    if may_be_limit || has(InsufficientFunds) || has(FeeAboveMaximum) {
        tell(&format!(
            "If a limit or fee of the cluster is the cause, use `propose -- charter waive-limits \
             {name}`. That needs rules 9 on every chain (`rules upgrade`), under which the policies \
             of {name} no longer bind a pay-out."
        ));
    }
    if has(PolicyRefused) || has(ApprovalMissing) {
        tell("A ban or approval of the cluster ends only with a new version of its policy.");
    }
}

/// Redeems at the issuer of the successor or of the token. A later run no longer sees these amounts, so
/// the journal gets them first.
async fn pay_out(
    client: &Client,
    part: &mut [Leftover],
    tokens: &BTreeMap<AssetId, InstitutionId>,
    journal: &Path,
) -> io::Result<()> {
    let payers: Vec<_> = part.iter_mut().filter(|it| !it.free.is_zero()).collect();
    let drafts = payers.iter().map(|it| {
        let debtor = tokens.get(&it.asset).copied().unwrap_or_else(|| client.institution());
        let home = route_account(it.account, &client.genesis().routes);
        let issuer = AccountId::issuer(debtor, it.asset, home);
        PaymentDraft::between(it.account, issuer, it.free, it.asset)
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
        payer.outcome = result.as_ref().ok().map(|it| it.receipt.code);
        payer.detail = result.as_ref().ok().map(|it| it.receipt.detail());
        let reason = failure(result).map(|it| format!("see `payments show {}`: {it}", draft.id()));
        payer.is_paid = reason.is_none();
        payer.obstacle = reason.or(payer.obstacle.take());
    }
    append(journal, &outcomes)
}

pub(super) fn append(journal: &Path, lines: &str) -> io::Result<()> {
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
    for &Leftover { account, asset, balance, free, is_paid, ref obstacle, .. } in all {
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

pub(super) fn departure(charter: Option<&Charter>, name: AccountName) -> Result<Departure> {
    let found = charter.and_then(|it| it.inactive.departed.iter().find(|it| it.name == name));
    found.copied().with_context(|| format!("{name} has not left: see `charter remove`"))
}
