//! A marketplace whose customers buy at three shops while the demo runs, so that its pages are alive.
//!
//! They have accounts of their own: the sample's balances stay as the demo has printed them.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};
use tributary_client::{Client, wall_clock};
use tributary_reports::times::iso;

use super::requests::Requests;
use crate::payments::sample::SplitMix64;

/// The first one is the demo's merchant.
pub const NAMES: [&str; 3] = ["bookshop", "bakery", "cinema"];
const GOODS: [[&str; 3]; 3] = [
    ["Middlemarch, paperback", "An atlas of the rivers of Europe", "Three notebooks, ruled"],
    ["A box of pastries", "Birthday cake", "Sourdough loaves"],
    ["Two tickets, row F", "Family matinee", "Gift card"],
];
/// The merchant that gets the fees.
const PLATFORM: &str = "marketplace";
const FEE_PERCENT: u64 = 8;
const COURIER: &str = "courier";
const DELIVERY_PENCE: u64 = 299;
/// The merchant that pays a part of each delivered order.
const PROMOTIONS: &str = "promotions";
const PROMOTION_PENCE: u64 = 100;
const CUSTOMERS: usize = 60;
/// The first customers have no display name and buy nothing. They are there to try things with.
const IDLE_CUSTOMERS: usize = 10;
const FIRST_NAMES: [&str; 10] =
    ["Amara", "Ben", "Chloe", "Dev", "Elena", "Farid", "Grace", "Hugo", "Ines", "Jun"];
const LAST_NAMES: [&str; 7] = ["Okafor", "Reid", "Novak", "Patel", "Rossi", "Haddad", "Lind"];
/// Enough for years.
const OPENING_PENCE: &str = "50000000";
/// One round has every kind of order. The first is made at once, so that no page is empty.
const ROUND_ORDERS: u64 = 120;
const PAUSE_MS_MAX: u64 = 500;
/// An order that is stuck holds up the next ones about this long.
const ORDER_WAIT: Duration = Duration::from_secs(2);

pub struct Shops {
    client: Client,
    api: Requests,
    buyers: Vec<usize>,
    random: SplitMix64,
    orders: u64,
}

struct Order {
    number: u64,
    shop: &'static str,
    customer: String,
    goods: &'static str,
    pence: u64,
}

impl Shops {
    pub async fn open(client: &Client, api: Requests) -> Result<Self> {
        for name in [PLATFORM, COURIER].into_iter().chain(NAMES) {
            api.post("merchants", json!({"name": name, "currency": "GBP"})).await?;
        }
        let id = api.create("merchants", json!({"name": PROMOTIONS, "currency": "GBP"})).await?;
        api.post("payments", top_up(&id)).await?;
        for name in NAMES.into_iter().chain([PROMOTIONS]) {
            let float = json!({"float_target": "15000", "float_low_mark": "5000"});
            api.post(&format!("merchants/{name}/float"), float).await?;
        }
        api.post(&format!("merchants/{}", NAMES[0]), json!({"sees_customers": true})).await?;
        let open = async |first| {
            for number in (first..=CUSTOMERS).step_by(4) {
                let id = api.create("customers", customer(number)).await?;
                api.post("payments", top_up(&id)).await?;
            }
            anyhow::Ok(())
        };
        // Under BFT each opening waits for several blocks, so some run side by side.
        tokio::try_join!(open(1), open(2), open(3), open(4))?;
        client.admin().wait_until_announced().await?;
        let buyers = (IDLE_CUSTOMERS + 1..=CUSTOMERS).collect();
        let mut shops =
            Self { client: client.clone(), api, buyers, random: SplitMix64(7), orders: 0 };
        while shops.orders < ROUND_ORDERS {
            shops.order().await?;
        }
        Ok(shops)
    }

    pub async fn trade(mut self) -> Infallible {
        (self.client, self.api.wait) = (self.client.with_deadline(ORDER_WAIT), ORDER_WAIT);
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
        // Holds and refunds have odd numbers, so they are all at the demo's merchant.
        let shop = if self.orders.is_multiple_of(2) { self.random.one_of(&[0, 1, 2]) } else { 0 };
        let order = Order {
            number: self.orders,
            shop: NAMES[shop],
            customer: format!("guest-{}", self.random.one_of(&self.buyers)),
            goods: self.random.one_of(&GOODS[shop]),
            pence: 249 + 50 * self.random.below(70),
        };
        match order.number % 10 {
            0 => self.sell_at_the_till(&order).await?,
            3 => self.reserve(&order).await?,
            7 => self.deliver(&order).await?,
            _ => self.sell(&order).await?,
        }
        match order.number % ROUND_ORDERS {
            90 => self.withdraw(&["sent", "return"]).await,
            100 => self.withdraw(&["sent"]).await,
            110 => self.withdraw(&[]).await,
            _ => Ok(()),
        }
    }

    /// Without a fee or texts.
    async fn sell_at_the_till(&self, order: &Order) -> Result<()> {
        let mut payment = leg(order.shop, order.pence);
        payment["payer"] = json!(order.customer);
        payment["currency"] = json!("GBP");
        payment["reference"] = json!(format!("order-{}", order.number));
        self.api.post("payments", payment).await.map(drop)
    }

    async fn sell(&self, order: &Order) -> Result<()> {
        let legs = [leg(order.shop, order.pence - order.fee()), leg(PLATFORM, order.fee())];
        let split = order.request(json!({"payer": order.customer, "legs": legs}));
        let id = self.api.create("splits", split).await?;
        let (path, refund) = match order.number % 40 {
            19 => (format!("splits/{id}/refunds"), json!({"description": "Sent back unread"})),
            39 => {
                ("refunds".to_owned(), json!({"payment": id, "amount": "200", "currency": "GBP"}))
            }
            _ => return Ok(()),
        };
        self.api.post(&path, refund).await.map(drop)
    }

    /// One transaction with three payers.
    async fn deliver(&self, order: &Order) -> Result<()> {
        let customer = json!({"customer": order.customer});
        let [shop, courier, promotions, platform] =
            [order.shop, COURIER, PROMOTIONS, PLATFORM].map(|name| json!({"merchant": name}));
        let legs = [
            ("goods", &customer, &shop, order.pence - PROMOTION_PENCE),
            ("delivery", &customer, &courier, DELIVERY_PENCE),
            ("promotion", &promotions, &shop, PROMOTION_PENCE),
            ("fee", &shop, &platform, order.fee()),
        ];
        let legs = legs.map(|(label, payer, payee, pence)| {
            json!({"label": label, "payer": payer, "payee": payee, "amount": pence.to_string()})
        });
        let request = order.request(json!({"account": customer, "legs": legs}));
        self.api.post("transactions", request).await.map(drop)
    }

    /// In turn a hold expires, is captured, is voided, and stays open.
    async fn reserve(&self, order: &Order) -> Result<()> {
        let (mut hold, turn) = (leg(order.shop, order.pence), order.number / 10 % 4);
        hold["payer"] = json!(order.customer);
        hold["seconds"] = json!(if turn == 0 { 1 } else { 3600 });
        let id = self.api.create("holds", order.request(hold)).await?;
        let capture = json!({
            "amount": (order.pence - order.fee()).to_string(),
            "currency": "GBP",
            "legs": [leg(PLATFORM, order.fee())],
            "description": order.goods,
        });
        match turn {
            1 => self.api.post(&format!("holds/{id}/captures"), capture).await.map(drop),
            2 => self.api.post(&format!("holds/{id}/void"), json!({})).await.map(drop),
            _ => Ok(()),
        }
    }

    async fn withdraw(&self, steps: &[&str]) -> Result<()> {
        self.client.wait_until_settled().await?;
        let reference = format!("bank-{}", self.orders);
        let request = json!({"merchant": NAMES[0], "amount": "10000", "currency": "GBP", "reference": reference});
        let id = self.api.create("withdrawals", request).await?;
        for step in steps {
            let body = match *step {
                "sent" => json!({"bank_reference": format!("FPS-{:06}", self.orders)}),
                _ => json!({}),
            };
            self.api.post(&format!("withdrawals/{id}/{step}"), body).await?;
        }
        Ok(())
    }
}

impl Order {
    const fn fee(&self) -> u64 {
        self.pence * FEE_PERCENT / 100
    }

    /// Adds the currency and the shop's own words.
    fn request(&self, mut body: Value) -> Value {
        let month = &iso(wall_clock())[..7];
        body["currency"] = json!("GBP");
        body["reference"] = json!(format!("order-{month}-{}", 1_000 + self.number));
        body["description"] = json!(self.goods);
        body["metadata"] = json!({"channel": "web", "basket": format!("b-{}", self.number)});
        body
    }
}

fn top_up(account: &str) -> Value {
    json!({"kind": "issue", "payee": account, "amount": OPENING_PENCE, "currency": "GBP"})
}

fn leg(payee: &str, pence: u64) -> Value {
    json!({"payee": payee, "amount": pence.to_string()})
}

fn customer(number: usize) -> Value {
    let mut body = json!({"name": format!("guest-{number}"), "currency": "GBP"});
    if number > IDLE_CUSTOMERS {
        let first = FIRST_NAMES[number % FIRST_NAMES.len()];
        let last = LAST_NAMES[number % LAST_NAMES.len()];
        body["display_name"] = json!(format!("{first} {last}"));
        body["metadata"] = json!({"email": format!("{first}.{last}@example.com").to_lowercase()});
    }
    body
}
