//! Opens the accounts of a file and gives them their opening money.

use anyhow::{Context, Error, Result, anyhow, bail};
use tributary_client::{
    AccountId, AssetCode, AssetId, Client, FloatPolicy, Operation, OutcomeCode, PaymentDraft,
    PaymentKind, reference_of,
};

use super::plan::{Opening, Plan, PlannedAccount};
use super::run::content_of;
use super::submit::Item;

pub fn asset(client: &Client, code: AssetCode) -> Result<AssetId> {
    let entry = client.asset(code);
    Ok(entry.with_context(|| format!("the cluster has no asset {code}: see `assets add`"))?.id)
}

/// Merchants that are opened at a time. The HF chain announces each to every user chain, and opens
/// no more while too many announcements are under way.
const MERCHANTS_AT_ONCE: usize = 4_096;

/// Opens every account of the plan. An account that exists stays as it is.
pub async fn open(client: &Client, plan: &Plan) -> Result<()> {
    for merchants in plan.merchants.chunks(MERCHANTS_AT_ONCE) {
        let opening = |merchant: &PlannedAccount, asset| {
            client.merchant_opening(&merchant.name, asset, FloatPolicy::default())
        };
        for merchant in open_all(client, merchants, opening).await? {
            // Its float may have changed since, so only the asset is compared.
            let asset = asset(client, merchant.currency)?;
            let found = client.merchant(client.place_merchant(&merchant.name, asset)).await?;
            if found.is_none_or(|found| found.merchant.value.asset != asset) {
                return Err(conflict(merchant));
            }
        }
        client.wait_until_announced().await?;
    }
    let opening =
        |customer: &PlannedAccount, asset| client.account_opening(&customer.name, asset, None);
    match open_all(client, &plan.customers, opening).await?.first() {
        Some(customer) => Err(conflict(customer)),
        None => Ok(()),
    }
}

/// Opens these accounts. Returns those that exist with other properties.
async fn open_all<'a>(
    client: &Client,
    accounts: &'a [PlannedAccount],
    opening: impl Fn(&PlannedAccount, AssetId) -> Operation,
) -> Result<Vec<&'a PlannedAccount>> {
    let operation = |account| Ok(opening(account, asset(client, account.currency)?));
    let operations = accounts.iter().map(operation).collect::<Result<Vec<_>>>()?;
    let mut others = Vec::new();
    for (account, result) in accounts.iter().zip(client.operate(&operations).await) {
        let name = account.name;
        match result.with_context(|| name.to_string())?.receipt.code {
            OutcomeCode::Committed => {}
            OutcomeCode::AccountExists => others.push(account),
            code => bail!("{name}: {code}"),
        }
    }
    Ok(others)
}

fn conflict(PlannedAccount { name, .. }: &PlannedAccount) -> Error {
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
