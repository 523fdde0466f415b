//! Opens the accounts of a file and gives them their opening money.

use std::collections::HashMap;

use anyhow::{Context, Error, Result, anyhow, bail};
use futures_util::future::LocalBoxFuture;
use tributary_client::{
    AccountId, AccountName, AssetCode, AssetId, Client, FloatPolicy, NewUser, OperationError,
    OutcomeCode, Payment, PaymentDraft, PaymentKind, new_payment_id, reference_of,
};

use crate::items::{Item, content_of};
use crate::journal::Journal;
use crate::plan::{Opening, Plan, PlannedAccount};

pub fn asset(client: &Client, code: AssetCode) -> Result<AssetId> {
    let entry = client.asset(code);
    Ok(entry.with_context(|| format!("the cluster has no asset {code}: see `assets add`"))?.id)
}

/// Merchants that are opened at a time. The HF chain announces each to every user chain, and opens
/// no more while too many announcements are under way.
const MERCHANTS_AT_ONCE: usize = 4_096;

/// The customers' ids that placement rules chose, by their usual ids.
pub type PlacedIds = HashMap<AccountId, AccountId>;

/// Opens every account of the plan. An account that exists stays as it is.
pub fn open<'a>(client: &'a Client, plan: &'a Plan) -> LocalBoxFuture<'a, Result<PlacedIds>> {
    Box::pin(open_all(client, plan))
}

async fn open_all(client: &Client, plan: &Plan) -> Result<PlacedIds> {
    for merchants in plan.merchants.chunks(MERCHANTS_AT_ONCE) {
        open_merchants(client, merchants).await?;
        client.wait_until_announced().await?;
    }
    let user = |it: &PlannedAccount| Ok(NewUser::new(it.name, asset(client, it.currency)?));
    let users = plan.customers.iter().map(user).collect::<Result<Vec<_>>>()?;
    let mut placed = PlacedIds::new();
    for (user, result) in users.iter().zip(client.open_users(&users).await) {
        if let Err(OperationError::Refused { code: OutcomeCode::AccountExists, .. }) = result {
            return Err(conflict(user.name));
        }
        let id = result.with_context(|| user.name.to_string())?;
        let usual = client.place_user(&user.name, user.asset);
        placed.extend((id != usual).then_some((usual, id)));
    }
    Ok(placed)
}

/// Changes a payment to the id that its customer has. The digest keeps the usual id, which is known
/// before any account is opened.
pub fn use_placed_id(client: &Client, placed: &PlacedIds, item: &mut Item) {
    let Payment { kind, debit, credit, amount, asset, reference, .. } = *item.draft.payment();
    let (debit, credit) = match (placed.get(&debit), placed.get(&credit)) {
        (Some(payer), _) => (*payer, credit),
        (_, Some(payee)) if kind == PaymentKind::Issue => (client.issuer_of(*payee, asset), *payee),
        (_, Some(payee)) => (debit, *payee),
        (None, None) => return,
    };
    item.draft = PaymentDraft::new(kind, debit, credit, amount, asset).with_reference(reference);
}

/// An import of the first release names the wrong issuer for a customer that has moved. No chain ever
/// executes that payment, so its reference goes to the right one.
pub fn replace_wrong_issuers(
    client: &Client,
    journal: &mut Journal,
    funding: &[Item],
) -> Result<()> {
    for item in funding {
        let open = journal.entry(&item.reference).filter(|entry| entry.outcome.is_none());
        let Some(other) = open.map(|entry| entry.content).filter(|it| *it != item.content) else {
            continue;
        };
        let payment = *item.draft.payment();
        let content_with = |chain| {
            content_of(&Payment { debit: client.issuer(payment.asset, chain), ..payment }.into())
        };
        if client
            .routes()
            .user_chains()
            .into_iter()
            .chain(client.chain_ids())
            .any(|it| content_with(it) == other)
        {
            journal.assign(&item.reference, new_payment_id(), item.content)?;
        }
    }
    Ok(())
}

async fn open_merchants(client: &Client, merchants: &[PlannedAccount]) -> Result<()> {
    let opening = |it: &PlannedAccount| {
        Ok(client.merchant_opening(&it.name, asset(client, it.currency)?, FloatPolicy::default()))
    };
    let operations = merchants.iter().map(opening).collect::<Result<Vec<_>>>()?;
    for (merchant, result) in merchants.iter().zip(client.operate(&operations).await) {
        let name = merchant.name;
        match result.with_context(|| name.to_string())?.receipt.code {
            OutcomeCode::Committed => {}
            OutcomeCode::AccountExists => {
                // Its float may have changed since, so only the asset is compared.
                let asset = asset(client, merchant.currency)?;
                let found = client.merchant(client.place_merchant(&name, asset)).await?;
                if found.is_none_or(|found| found.merchant.value.asset != asset) {
                    return Err(conflict(name));
                }
            }
            code => bail!("{name}: {code}"),
        }
    }
    Ok(())
}

fn conflict(name: AccountName) -> Error {
    anyhow!("{name} exists with other properties than in the file, perhaps another currency")
}

/// The opening payments. An account gets a fixed amount only once, and an automatic amount once for
/// each file.
pub fn openings(
    client: &Client,
    plan: &Plan,
    (customers, merchants): (Opening, Opening),
    file: &str,
) -> Result<Vec<Item>> {
    let mut items = Vec::new();
    let sides =
        [(&plan.customers, customers, "customer"), (&plan.merchants, merchants, "merchant")];
    for (accounts, opening, side) in sides {
        for account in accounts.iter().filter(|account| !account.opening.is_zero()) {
            let asset = asset(client, account.currency)?;
            let id = match side {
                "customer" => client.place_user(&account.name, asset),
                _ => client.place_merchant(&account.name, asset),
            };
            let once = match opening {
                Opening::Auto => file,
                Opening::Fixed(_) => "once",
            };
            items.push(opening_item(client, account, id, asset, &format!("opening/{side}/{once}")));
        }
    }
    Ok(items)
}

fn opening_item(
    client: &Client,
    account: &PlannedAccount,
    id: AccountId,
    asset: AssetId,
    prefix: &str,
) -> Item {
    let reference = format!("{prefix}/{}", account.name);
    let issuer = client.issuer_of(id, asset);
    let draft = PaymentDraft::new(PaymentKind::Issue, issuer, id, account.opening, asset)
        .with_reference(reference_of("opening"));
    Item { content: content_of(&draft), reference, draft }
}
