//! Customers who buy at three shops for as long as the demo runs, so that its pages are alive.
//!
//! They have accounts of their own: the sample's balances stay as the demo has printed them.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tributary_client::{
    AccountId, AccountName, Amount, AssetId, Client, FloatPolicy, NewUser, PaymentDraft,
    reference_of,
};

use crate::names::customers;
use crate::sample::SplitMix64;

/// The first one is the demo's merchant.
pub const NAMES: [&str; 3] = ["bookshop", "bakery", "cinema"];
const CUSTOMERS: u64 = 60;
/// Enough for years.
const OPENING_PENCE: u128 = 50_000_000;
const FLOAT: FloatPolicy =
    FloatPolicy { target: Amount::new(15_000), low_mark: Amount::new(5_000) };
/// They are made at once, so that no page is empty.
const FIRST_ORDERS: u64 = 160;
const PAUSE_MS_MAX: u64 = 500;
/// An order that is stuck holds up the next ones no longer than this.
const ORDER_WAIT: Duration = Duration::from_secs(2);
const ORDERS_PER_REFUND: u64 = 25;
const ORDERS_PER_WITHDRAWAL: u64 = 150;

pub struct Shops {
    client: Client,
    asset: AssetId,
    pub merchants: Vec<AccountId>,
    customers: Vec<AccountId>,
    random: SplitMix64,
    orders: u64,
}

impl Shops {
    pub async fn open(client: &Client, root: &Path) -> Result<Self> {
        let asset = client.find_asset("GBP".parse()?).await?.context("the demo has no GBP")?.id;
        let mut merchants = Vec::new();
        for name in NAMES {
            let name: AccountName = name.parse()?;
            client.admin().apply(client.admin().merchant_opening(&name, asset, FLOAT)).await?;
            merchants.push(client.place_merchant(&name, asset));
        }
        let names = (1..=CUSTOMERS).map(|number| format!("guest-{number}").parse());
        let names: Vec<AccountName> = names.collect::<Result<_, _>>()?;
        let users: Vec<_> = names.iter().map(|name| NewUser::new(*name, asset)).collect();
        let customers =
            client.admin().open_users(&users).await.into_iter().collect::<Result<Vec<_>, _>>()?;
        customers::remember(root, names);
        for customer in &customers {
            let (issuer, money) = (client.issuer_of(*customer, asset), Amount::new(OPENING_PENCE));
            client.send(PaymentDraft::between(issuer, *customer, money, asset)).await?;
        }
        client.admin().wait_until_announced().await?;
        let mut shops = Self {
            client: client.clone(),
            asset,
            merchants,
            customers,
            random: SplitMix64(7),
            orders: 0,
        };
        while shops.orders < FIRST_ORDERS {
            shops.order().await?;
        }
        Ok(shops)
    }

    pub async fn trade(mut self) -> Infallible {
        self.client = self.client.with_deadline(ORDER_WAIT);
        loop {
            tokio::time::sleep(Duration::from_millis(self.random.below(PAUSE_MS_MAX))).await;
            // People stop the demo's processes to see what happens. The pages show it.
            if let Err(error) = self.order().await {
                tracing::debug!("an order of the demo failed: {error:#}");
            }
        }
    }

    async fn order(&mut self) -> Result<()> {
        self.orders += 1;
        let (number, is_refunded) = (self.orders, self.orders.is_multiple_of(ORDERS_PER_REFUND));
        let customer = self.random.one_of(&self.customers);
        let shop =
            if is_refunded { self.merchants[0] } else { self.random.one_of(&self.merchants) };
        let price = Amount::new((249 + 50 * self.random.below(70)).into());
        let (client, asset) = (&self.client, self.asset);
        let draft = |from, to, amount, kind: &str| {
            PaymentDraft::between(from, to, amount, asset)
                .with_reference(reference_of(&format!("{kind}-{number}")))
        };
        let paid = client.send(draft(customer, shop, price, "order")).await?;
        if is_refunded {
            client
                .send(client.refundable(paid.id, Some(customer)).await?.refund(price, None))
                .await?;
        }
        if number.is_multiple_of(ORDERS_PER_WITHDRAWAL) {
            client.wait_until_settled().await?;
            client
                .send(draft(shop, client.issuer_of(shop, asset), Amount::new(25_000), "bank"))
                .await?;
        }
        Ok(())
    }
}
