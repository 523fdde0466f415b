//! Shops that are written naively from the SDK's first example. None of them can ship unpaid goods
//! or take an order twice.

use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_client::{
    AccountId, Amount, AssetEntry, AssetId, Client, FloatPolicy, Order, OutcomeCode, PayError,
    PaymentDraft, RegistryChange, TimeMs, wall_clock,
};

use crate::cluster::{Cluster, SMALL, wait_until};

const PRICE: u128 = 10;

pub struct Shop {
    pub client: Client,
    pub customer: AccountId,
    pub merchant: AccountId,
    pub asset: AssetId,
}

impl Shop {
    /// The merchant `shop` and its customer `ann`. The merchant is opened last, and paid at once.
    pub async fn open(cluster: &Cluster, money: u128) -> Self {
        let client = cluster.client().await;
        let asset = client.asset("GBP".parse().expect("a code")).expect("GBP").id;
        let (ann, name) = ("ann".parse().expect("a name"), "shop".parse().expect("a name"));
        let (customer, merchant) =
            (client.place_user(&ann, asset), client.place_merchant(&name, asset));
        client
            .admin()
            .apply(client.admin().account_opening(&ann, asset, None))
            .await
            .expect("opened");
        let shop = Self { client, customer, merchant, asset };
        shop.top_up(money).await;
        let opened = shop.client.open_merchant(&name, asset, FloatPolicy::default()).await;
        assert!(opened.expect("an outcome").receipt.code.is_committed());
        shop
    }

    async fn top_up(&self, money: u128) {
        let issuer = self.client.issuer_of(self.customer, self.asset);
        let issue = PaymentDraft::between(issuer, self.customer, Amount::new(money), self.asset);
        self.client.send(issue).await.expect("issued");
    }

    /// The whole checkout: a new draft each time, and `?`.
    async fn sell(&self, order: &Order, price: u128) -> Result<&'static str, PayError> {
        let Self { customer, merchant, asset, .. } = *self;
        let draft = PaymentDraft::for_order(order, customer, merchant, Amount::new(price), asset);
        self.client.send(draft).await?;
        Ok("shipped")
    }

    async fn customers_money(&self) -> String {
        let account = self.client.account(self.customer).await.expect("read").expect("ann");
        account.value.balance.to_string()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_only_passes_errors_on_ships_nothing_unpaid() {
    let cluster = Cluster::up(SMALL);
    let shop = Shop::open(&cluster, PRICE + 3).await;
    let placed = wall_clock();
    assert_eq!(shop.sell(&Order::new("1", placed, 1), PRICE).await, Ok("shipped"));
    let refused = shop.sell(&Order::new("2", placed, 1), PRICE).await.unwrap_err().to_string();
    let expected = "is refused (insufficient_funds): the payer has 0.03 GBP and needs 0.10 GBP";
    assert!(refused.ends_with(expected), "{refused}");

    // A late copy of the refused attempt cannot pay beside the next one.
    shop.top_up(100).await;
    assert_eq!(shop.sell(&Order::new("2", placed, 2), PRICE).await, Ok("shipped"));
    let late = shop.sell(&Order::new("2", placed, 1), PRICE).await;
    assert!(matches!(late, Err(PayError::Refused { .. })), "{late:?}");
    assert_eq!(shop.customers_money().await, "93");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_builds_its_payment_in_a_retry_loop_takes_the_order_once() {
    let cluster = Cluster::up(SMALL);
    let shop = Shop::open(&cluster, 100).await;
    let hasty = Shop { client: shop.client.with_deadline(Duration::from_millis(100)), ..shop };
    let placed = wall_clock();
    let paused = cluster.pause(&["shard-1"]);
    for _ in 0..5 {
        let result = hasty.sell(&Order::new("1", placed, 1), PRICE).await;
        assert!(matches!(result, Err(PayError::Unknown { .. })), "{result:?}");
    }
    drop(paused);
    assert_eq!(shop.sell(&Order::new("1", placed, 1), PRICE).await, Ok("shipped"));
    assert_eq!(shop.customers_money().await, "90");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_repeats_all_orders_after_a_long_outage_learns_what_became_of_them() {
    /// The orders are this near to the end of their window.
    const LEFT_MS: u64 = 3_000;
    /// On a busy machine the first order can miss that end. It then moves no money.
    const ATTEMPTS_MAX: usize = 10;
    let cluster = Cluster::up(SMALL);
    let shop = Shop::open(&cluster, 100).await;
    let mut attempts = 1..=ATTEMPTS_MAX;
    let (placed, end) = loop {
        attempts.next().expect("an order arrives within its window");
        let end: TimeMs = wall_clock().plus_ms(LEFT_MS);
        let placed = end.minus_ms(shop.client.genesis().parameters.id_window_back_ms);
        let sold = shop.sell(&Order::new("sent", placed, 1), PRICE).await;
        if wall_clock() < end
            || !matches!(sold, Err(PayError::Refused { code: OutcomeCode::Expired, .. }))
        {
            assert_eq!(sold, Ok("shipped"));
            break (placed, end);
        }
    };
    cluster.signal("shard-1", Signal::SIGKILL);
    let limit = Duration::from_millis(2 * LEFT_MS);
    wait_until("the window has closed", limit, || wall_clock() > end);

    let shop = Shop { client: cluster.client().await, ..shop };
    assert_eq!(shop.sell(&Order::new("sent", placed, 1), PRICE).await, Ok("shipped"));
    let dearer = shop.sell(&Order::new("sent", placed, 1), PRICE + 1).await;
    assert!(matches!(dearer, Err(PayError::NotAccepted { .. })), "{dearer:?}");
    let lost = shop.sell(&Order::new("lost", placed, 1), PRICE).await;
    assert!(matches!(lost, Err(PayError::Refused { code: OutcomeCode::Expired, .. })), "{lost:?}");
    assert_eq!(shop.sell(&Order::new("lost", end, 2), PRICE).await, Ok("shipped"));
    assert_eq!(shop.customers_money().await, "80");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_added_asset_is_known_to_every_client_even_without_the_hf_chain() {
    let cluster = Cluster::up(SMALL);
    let (adding, running) = (cluster.client().await, cluster.client().await);
    let yen = AssetEntry { id: AssetId::new(4), code: "JPY".parse().unwrap(), scale: 0 };
    let added = adding.change_registry(RegistryChange::Asset(yen.clone())).await.unwrap();
    assert!(added.receipt.code.is_committed());
    assert_eq!(adding.asset(yen.code), Some(&yen));
    assert_eq!(cluster.client().await.asset(yen.code), Some(&yen));
    let _paused = cluster.pause(&["hf-1"]);
    assert_eq!(running.find_asset(yen.code).await, Ok(Some(&yen)));
    assert_eq!(running.money(Amount::new(1_500), yen.id).to_string(), "1,500 JPY");
}
