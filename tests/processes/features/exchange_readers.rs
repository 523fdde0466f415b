//! Statements, policies, pages, the index and both kinds of warehouse tell the same story of five exchanges.

use std::fs;
use std::time::Duration;

use serde_json::Value;
use tributary_client::compliance::DealerKey;
use tributary_client::market::{Quote, QuoteSide, SignedQuote};
use tributary_client::{
    AccountId, AccountName, Amount, AssetId, ChainId, Client, PaymentId, Request, SigningKey,
    wall_clock,
};
use tributary_reports::Labels;
use tributary_reports::statement::{Format, StatementFile};
use tributary_testing::needs;

use crate::cluster::{Cluster, SMALL, shown, wait_until};
use crate::data::code_blocks;
use crate::http::Api;
use crate::member::observer::MemberObserver;
use crate::statements::check_schema;
use crate::warehouse::{sql, wait_for_rows};

const WAIT: Duration = Duration::from_secs(120);
const QUOTE_MS: u64 = 1_800_000;
const CURRENCIES: [&str; 3] = ["GBP", "EUR", "USD"];
const GBP: usize = 0;
const EUR: usize = 1;
const USD: usize = 2;
/// The account that takes the euros of a path's second quote.
const SECOND: usize = 3;

/// One dealer in three currencies, and a shop that takes euros.
struct Market {
    client: Client,
    key: SigningKey,
    dealer: Vec<(AccountId, AssetId)>,
    shop: AccountId,
    /// It pays in pounds.
    ann: AccountId,
    /// They get euros: on the payer's chain, and on the other one.
    near: AccountId,
    far: AccountId,
    /// It would get dollars on the other chain.
    frozen: AccountId,
}

impl Market {
    async fn open(cluster: &Cluster) -> Self {
        let says = |line: String| cluster.says(&line, 0, &[]);
        let merchants = [
            ("shop", "EUR"),
            ("fx-gbp", "GBP"),
            ("fx-eur", "EUR"),
            ("fx-usd", "USD"),
            ("fx-two", "EUR"),
        ];
        for (name, currency) in merchants {
            says(format!("merchants open {name} --currency {currency}"));
            says(format!("pay issuer {name} 1000.00"));
            says(format!("merchants float {name} 200.00 --low-mark 200.00"));
        }
        let (client, mut accounts) = (cluster.client().await, Vec::new());
        for (name, _) in merchants {
            let account =
                client.resolve_merchant(&name.parse().expect("a name")).await.expect("opened");
            accounts.push((
                account,
                client.merchant_profile(account).await.expect("opened").expect("opened").asset,
            ));
            wait_until("the floats are filled", WAIT, || {
                let proxies = cluster.json(&["merchant", name])["in_flight"].take();
                let proxies = proxies.as_array().expect("a list");
                proxies.len() == 2 && proxies.iter().all(|it| it["proxy_balance"] == "20000")
            });
        }
        let ((shop, _), dealer) = (accounts.remove(0), accounts);
        let key = SigningKey::from_seed([7; 32]);
        let own = dealer.iter().map(|it| it.0).collect();
        for (accounts, key) in [(Vec::new(), None), (own, Some(key.public()))] {
            client
                .compliance()
                .set_dealer_key(DealerKey { accounts, key })
                .await
                .expect("registered");
        }
        let mut customers = Vec::new();
        for (prefix, currency, chain) in
            [("ann", GBP, 1), ("near", EUR, 1), ("far", EUR, 2), ("frozen", USD, 2)]
        {
            let mut names =
                (0..).map(|it| format!("{prefix}{it}").parse::<AccountName>().expect("a name"));
            let chain_of = |it: &_| client.chain_of(client.place_user(it, dealer[currency].1));
            let name = names.find(|it| chain_of(it) == ChainId::new(chain)).expect("a name");
            says(format!("accounts open {name} --currency {}", CURRENCIES[currency]));
            customers.push(client.resolve_user(&name).await.expect("opened"));
        }
        let [ann, near, far, frozen] = customers.try_into().expect("four customers");
        says(format!("pay issuer {ann} 100.00"));
        says(format!("accounts freeze {frozen}"));
        Self { client, key, dealer, shop, ann, near, far, frozen }
    }

    /// `path` has the currency and the amount of each leg.
    fn quotes(
        &self,
        payer: AccountId,
        payee: AccountId,
        path: &[(usize, u128)],
    ) -> Vec<SignedQuote> {
        let side = |(currency, amount): (usize, u128)| {
            let (account, asset) = self.dealer[currency];
            QuoteSide { account, asset, amount: Amount::new(amount) }
        };
        let expires = wall_clock().plus_ms(QUOTE_MS);
        let quote = |(place, legs): (usize, &[(usize, u128)])| {
            let taken = if place == 0 { legs[0] } else { (SECOND, legs[0].1) };
            let (takes, gives) = (side(taken), side(legs[1]));
            let quote = Quote { nonce: 1, payer, payee, takes, gives, expires };
            quote.signed(&self.client.genesis().hash(), &self.key)
        };
        path.windows(2).enumerate().map(quote).collect()
    }

    /// Returns the ids of the exchanges to the shop and to the other chain.
    async fn trade(&self) -> [PaymentId; 2] {
        let pay = async |payee, path: &[_]| {
            self.client
                .send(Request::exchange(self.quotes(self.ann, payee, path)).expect("a path"))
                .await
        };
        let sale = pay(self.shop, &[(GBP, 1_000), (EUR, 1_150)]).await.expect("paid").id;
        pay(self.near, &[(GBP, 200), (EUR, 230)]).await.expect("paid");
        let remote = pay(self.far, &[(GBP, 400), (EUR, 460)]).await.expect("paid").id;
        let back = pay(self.frozen, &[(GBP, 800), (EUR, 920), (USD, 990)])
            .await
            .expect_err("it comes back");
        assert!(back.to_string().contains("frozen"), "{back}");
        let refundable = self.client.refundable_exchange(sale, None).await.expect("read");
        let quotes = self.quotes(self.shop, self.ann, &[(EUR, 575), (GBP, 490)]);
        self.client.send(refundable.refund(quotes, None).expect("a path")).await.expect("paid");
        self.client.wait_until_settled().await.expect("settled");
        [sale, remote]
    }

    async fn statement(&self, account: AccountId, format: Format) -> Vec<u8> {
        let labels = Labels::without_customers(self.client.clone());
        let mut file =
            StatementFile::open(labels, account, (None, None), format).await.expect("read");
        let mut bytes = Vec::new();
        while let Some(part) = file.next_part().await.expect("read") {
            bytes.extend(part);
        }
        bytes
    }

    /// Each exchange in a statement with its other end, and then the closing balance.
    async fn exchanges_of(&self, account: AccountId) -> String {
        let statement: Value =
            serde_json::from_slice(&self.statement(account, Format::Json).await).expect("JSON");
        let movements = statement["movements"].as_array().expect("a list").iter();
        let rows = movements.filter(|it| it["type"] == "exchange").map(|it| {
            let fields = [
                "movement",
                "amount",
                "exchange_amount",
                "exchange_currency",
                "exchange_counterparty",
            ];
            Vec::from_iter(fields.iter().filter_map(|field| it[field].as_str())).join(" ")
        });
        let closing =
            statement["summary"]["closing_balance"].as_str().expect("a balance").to_owned();
        self.named(&Vec::from_iter(rows.chain([closing])).join(", "))
    }

    fn named(&self, text: &str) -> String {
        let Self { shop, ann, near, far, frozen, .. } = self;
        let names =
            [(shop, "shop"), (ann, "ann"), (near, "near"), (far, "far"), (frozen, "frozen")];
        names.iter().fold(text.to_owned(), |text, (id, name)| text.replace(&id.to_string(), name))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_and_warehouses_have_both_amounts_of_exchanges_and_add_up() {
    if !needs::has_program("duckdb") {
        return;
    }
    let cluster = Cluster::up(&[SMALL, &["--warehouse"]].concat());
    let mut member = MemberObserver::of_cluster(&cluster).started();
    let market = Market::open(&cluster).await;
    let [sale, remote] = market.trade().await;
    // The totals of a dealer's statement then come from the marks.
    cluster.wait_until_marked();
    check_warehouse(&cluster, &market);
    check_statements(&cluster, &market).await;
    member.expect_balances(&market.client).await;
    let store = member.path("warehouse");
    let query = "select count(*), count(received), count(quotes), count(*) filter (status = 'returned') from exchanges";
    assert_eq!(sql(&cluster, &["--store", shown(&store)], query), "5,5,0,1");
    check_policies(&cluster, &market, remote);
    check_pages_and_index(&cluster, &market, [sale, remote]);
}

async fn check_statements(cluster: &Cluster, market: &Market) {
    for (account, expected) in [
        (
            market.ann,
            "payment -1000 1150 EUR shop, payment -200 230 EUR near, payment -400 460 EUR far, \
             payment -800, payment 800, refund 490 575 EUR shop, 8890",
        ),
        (market.shop, "payment 1150 1000 GBP ann, refund -575 490 GBP ann, 100575"),
        (market.near, "payout 230 200 GBP ann, 230"),
        (market.far, "payout 460 400 GBP ann, 460"),
        (market.frozen, "0"),
        (market.dealer[GBP].0, "transfer 1000, transfer 200, transfer 400, transfer -490, 101110"),
        (
            market.dealer[EUR].0,
            "transfer -1150, transfer -230, transfer -460, transfer -920, transfer 920, \
             transfer 575, 98735",
        ),
        (market.dealer[USD].0, "transfer -990, transfer 990, 100000"),
    ] {
        assert_eq!(market.exchanges_of(account).await, expected);
    }
    let sums = ["+ received 0.00 EUR", "- transfers out 27.60 EUR", "+ transfers in 14.95 EUR"];
    cluster.says("statement fx-eur", 0, &sums);
    cluster.says(
        "statement shop",
        0,
        &["+ received 11.50 EUR", "10.00 GBP from ann", "4.90 GBP to ann"],
    );

    let mut files = Vec::new();
    for (format, name) in
        [(Format::Csv, "csv"), (Format::Parquet, "parquet"), (Format::Camt053, "xml")]
    {
        let file = cluster.path().with_file_name(format!("statement.{name}"));
        fs::write(&file, market.statement(market.ann, format).await).expect("written");
        files.push(file);
    }
    for file in &files[..2] {
        let query = format!(
            "select sum(amount), sum(exchange_amount), max(exchange_currency) from '{}'",
            shown(file)
        );
        assert_eq!(sql(cluster, &[], &query), "8890,2415,EUR");
    }
    let xml: String = fs::read_to_string(&files[2]).expect("read").split_whitespace().collect();
    let amounts =
        r#"<TxAmt><AmtCcy="GBP">10.00</Amt></TxAmt><CntrValAmt><AmtCcy="EUR">11.50</Amt>"#;
    assert!(xml.contains(amounts) && xml.contains("<UltmtCdtr><Pty><Nm>shop<"), "{xml}");
    check_schema(&files[2], "schemas/camt.053.001.08.xsd");
}

fn check_warehouse(cluster: &Cluster, market: &Market) {
    wait_for_rows(cluster);
    let rows = |query: &str| market.named(&sql(cluster, &[], query)).replace('\n', " ");
    assert_eq!(rows("select sum(amount) from movements group by asset"), "0 0 0");
    let balances = "select coalesce(merchant, account), balance from current_balances \
        where class <> 'issuer' order by balance, 1";
    assert_eq!(
        rows(balances),
        "near,2.30 far,4.60 ann,88.90 fx-eur,987.35 fx-two,1000.00 fx-usd,1000.00 \
         shop,1005.75 fx-gbp,1011.10"
    );
    let sales = "select merchant, sum(received), sum(refunded) from merchant_days \
        where received + refunded > 0 group by all";
    assert_eq!(rows(sales), "shop,11.50,5.75");
    let exchanges = "select payer, payee, sent, sent_currency, received, received_currency, quotes, \
        status from exchanges order by time, id";
    assert_eq!(
        rows(exchanges),
        "ann,shop,10.00,GBP,11.50,EUR,1,committed ann,near,2.00,GBP,2.30,EUR,1,committed \
         ann,far,4.00,GBP,4.60,EUR,1,committed ann,frozen,8.00,GBP,9.90,USD,2,returned \
         shop,ann,5.75,EUR,4.90,GBP,1,committed"
    );
    let manual = code_blocks("docs/accounting/sql.md", "## Exchanges").remove(0);
    assert_eq!(
        rows(manual.strip_prefix("sql").expect("a query")),
        "EUR,GBP,1,5.75,4.90,0.8522 GBP,EUR,3,16.00,18.40,1.15"
    );
    let report = cluster.json(&["warehouse", "verify"]);
    assert!(report["intact"] == true && report["transfers_under_way"] == 0, "{report}");
}

/// Ann's exchanges to customers are transfers between their ends, although their first legs are payments.
fn check_policies(cluster: &Cluster, market: &Market, remote: PaymentId) {
    let traced = cluster.json(&["policy", "trace", &remote.to_string()])["accounts"].take();
    let sides = traced
        .as_array()
        .expect("a list")
        .iter()
        .map(|it| format!("{} {}", it["account"], it["chain"]));
    assert_eq!(market.named(&Vec::from_iter(sides).join(", ")), r#""ann" 1, "far" 2"#);

    let file = cluster.path().with_file_name("trial.toml");
    let rule = r#"rule = [{ name = "r", when = { kind = "transfer", currency = "GBP" }, then = "refuse" }]"#;
    fs::write(&file, rule).expect("written");
    let tried = cluster.json(&["policy", "try", shown(&file)]);
    let (rule, met) = (&tried["rules"][0], &tried["rules"][0]["accounts"][0]);
    let found =
        format!("{} {} {} {}", tried["tested"], rule["payments"], met["account"], met["amount"]);
    // Six deposits and five exchanges.
    assert_eq!(market.named(&found), r#"11 3 "ann" "1400""#);
}

fn check_pages_and_index(cluster: &Cluster, market: &Market, [sale, remote]: [PaymentId; 2]) {
    let api = Api::start(cluster, &[]);
    let count = |status| {
        let listed = cluster.run_raw(&["payments", "list", "--output", "json", "--status", status]);
        let listed: Value = serde_json::from_slice(&listed.stdout).unwrap_or_default();
        listed["payments"].as_array().map_or(0, Vec::len)
    };
    // Six deposits, four exchanges of two legs, and one of three legs that has come back.
    wait_until("the index has each leg once", WAIT, || {
        ["committed", "refused", "pending"].map(count) == [14, 3, 0]
    });
    let browser = api.browser();
    for (path, parts) in [
        (
            format!("payments/{}", sale.leg(1)),
            ["Leg of the exchange", "10.00 GBP from ann", "Partly refunded"],
        ),
        (format!("payments/{remote}"), ["Leg of the exchange", "4.60", "balance includes it"]),
        (format!("payments/{}", remote.leg(1)), ["Leg of the exchange", "4.00", "It is final."]),
        (format!("merchants/{}/payments", market.dealer[EUR].0), ["exchange", "27.60", "14.95"]),
    ] {
        let html = browser.page(&path);
        let page: String = html.split('<').filter_map(|it| Some(it.split_once('>')?.1)).collect();
        assert!(parts.iter().all(|it| page.contains(it)), "{path} lacks one of {parts:?}: {page}");
    }
}
