//! What institutions, merchants and auditors read, and what they are denied.

use tributary_client::{
    AccountId, Amount, AskError, Client, Detail, FloatPolicy, LookupError, OutcomeCode,
    PaymentDraft, Verdict,
};

use crate::cluster::{Cluster, SMALL, scratch, shown, text};
use crate::commands::with_accounts;
use crate::holder::{Holder, denials};
use crate::institutions::add_institution_with_a_shop;
use crate::versions::{FIRST, Programs};

/// More than a page.
const MANY_MERCHANTS: usize = 1_100;

async fn account(client: &Client, name: &str) -> AccountId {
    client.resolve_any(&name.parse().expect("a name")).await.expect(name)
}

fn draft(client: &Client, payer: AccountId, payee: AccountId, amount: u128) -> PaymentDraft {
    PaymentDraft::between(payer, payee, Amount::new(amount), client.genesis().assets[0].id)
}

/// The id of a payment that the cluster's own front-end makes.
fn paid(cluster: &Cluster, payer: &str, payee: &str) -> String {
    cluster.json(&["pay", payer, payee, "1.00"])["id"].as_str().expect("an id").to_owned()
}

#[track_caller]
fn denied<T: std::fmt::Debug>(result: Result<T, AskError>) {
    assert!(matches!(result, Err(AskError::Denied(_))), "{result:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_institution_reads_its_own_and_pays_everybody() {
    let cluster = with_accounts(SMALL);
    let own = cluster.client().await;
    let opening = |number| {
        let name = format!("many-{number}").parse().expect("a name");
        own.admin().merchant_opening(&name, own.genesis().assets[0].id, FloatPolicy::default())
    };
    let openings: Vec<_> = (0..MANY_MERCHANTS).map(opening).collect();
    assert!(own.admin().operate(&openings).await.iter().all(Result::is_ok));
    let (_, bravo) = add_institution_with_a_shop(&cluster, "bravo", 2);
    bravo.says("accounts open b1 --currency GBP", 0, &[]);
    let other = bravo.client().await;
    let (c1, m1) = (account(&own, "c1").await, account(&own, "m1").await);

    denied(other.account(c1).await);
    denied(other.merchant(m1).await);
    for account in [c1, m1] {
        denied(other.history(own.chain_of(c1), account).take(1).await);
        denied(other.prove_balance(account).await);
    }
    assert_eq!(["shard-1", "hf-1"].map(|node| denials(&cluster, node, "read")), [4, 2]);
    denied(other.payment(openings[0].id).await);
    assert!(own.prove_payment(openings[0].id).await.expect("its own operation").is_some());

    assert_eq!(own.merchants().collect().await.expect("listed").len(), MANY_MERCHANTS + 1);
    assert_eq!(other.merchants().collect().await.expect("listed").len(), 1);
    assert_eq!(other.merchant_profiles().await.expect("listed").len(), MANY_MERCHANTS + 2);

    for payee in ["bravo/shop".to_owned(), account(&other, "b1").await.to_string()] {
        bravo.says(&format!("payment {}", paid(&cluster, "c1", &payee)), 0, &["committed"]);
    }
    cluster.says("account c1", 0, &["bravo/shop"]);
    cluster.says("merchant bravo/shop", 1, &["denied: institution 1 may not read"]);
    bravo.says("statement shop", 0, &["1.00 GBP"]);
    bravo.says(&format!("pay shop {c1} 0.50"), 0, &["committed"]);
    bravo.says(&format!("refund {}", paid(&cluster, "c1", "bravo/shop")), 0, &["committed"]);
    for merchant in ["bravo/shop", "m1"] {
        let hold = cluster.json(&["hold", "c1", merchant, "1.00"]);
        let found = other
            .find_hold(hold["id"].as_str().and_then(|id| id.parse().ok()).expect("an id"), None)
            .await;
        if merchant == "m1" {
            assert!(matches!(found, Err(LookupError::Ask(AskError::Denied(_)))), "{found:?}");
        } else {
            assert_eq!(found.expect("a hold for its merchant").remaining.get(), 100);
        }
    }
    bravo.says("books", 0, &["balance"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_read_by_its_two_sides_whoever_else_uses_its_id() {
    let cluster = with_accounts(SMALL);
    let (_, bravo) = add_institution_with_a_shop(&cluster, "bravo", 2);
    let (own, other) = (cluster.client().await, bravo.client().await);
    let (c1, m1) = (account(&own, "c1").await, account(&own, "m1").await);
    let shop = account(&other, "shop").await;

    let too_much = draft(&own, c1, shop, 5_000);
    assert!(own.send(too_much).await.is_err());
    for (client, sees_balance) in [(&own, true), (&other, false)] {
        let report = client.payment(too_much.id()).await.expect("both sides read it");
        let Verdict::Refused(at) = report.verdict else { panic!("{report:?}") };
        assert_eq!(at.receipt.code, OutcomeCode::InsufficientFunds);
        assert_eq!(matches!(at.receipt.detail(), Detail::Available(_)), sees_balance);
        assert_eq!(client.prove_payment(too_much.id()).await.is_ok(), sees_balance);
    }

    let mine = draft(&own, c1, m1, 100);
    let issuer = other.issuer(mine.payment().asset, other.chain_of(shop));
    let theirs = draft(&other, issuer, shop, 7).with_id(mine.id());
    other.send(theirs).await.expect("paid on the HF chain");
    denied(own.payment(mine.id()).await);
    denied(own.status(*theirs.payment()).await);
    let report = own.status(*mine.payment()).await.expect("its own payment");
    assert!(matches!(report.verdict, Verdict::NotSeen { .. }) && report.others.is_empty());
    let files = scratch();
    let released = Programs::released(FIRST, files.path());
    let released_says = |part: &str| {
        let Some(released) = &released else { return };
        let output = released.run_raw(cluster.path(), &["payment", &mine.id().to_string()]);
        let said = text(&output.stdout) + &text(&output.stderr);
        assert!(said.contains(part), "{said}");
    };
    released_says("denied");

    own.send(mine).await.expect("paid on a user chain");
    for (client, draft) in [(&own, mine), (&other, theirs)] {
        let report = client.payment(mine.id()).await.expect("its own payment");
        assert_eq!((report.payment, report.others), (Some(*draft.payment()), Vec::new()));
    }
    released_says("committed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merchant_reads_itself_and_an_auditor_everything_and_neither_writes() {
    let cluster = with_accounts(SMALL);
    cluster.says("merchants open m2 --currency GBP", 0, &[]);
    let (its, other) = (paid(&cluster, "c1", "m1"), paid(&cluster, "c1", "m2"));
    let merchant = Holder::issue(&cluster, "merchant m1");
    let proof = merchant.folder.join("proof.json");
    for read in ["merchant m1 --settled".to_owned(), format!("payment {its}")] {
        merchant.says(&format!("{read} --proof {}", shown(&proof)), 0, &["1.00 GBP"]);
        cluster.run(&["verify", shown(&proof)]);
    }
    merchant.says("statement m1", 0, &["1.00 GBP"]);
    for read in ["merchant m2", "statement m2", "account c1"] {
        merchant.says(read, 1, &["denied"]);
    }
    merchant.says(&format!("payment {other}"), 3, &["denied"]);
    assert_eq!(merchant.client().await.merchants().collect().await.expect("listed").len(), 1);

    let (_, bravo) = add_institution_with_a_shop(&cluster, "bravo", 2);
    bravo.says("accounts open b1 --currency GBP", 0, &[]);
    let auditor = Holder::issue(&cluster, "auditor anna").with_router();
    auditor.says("merchants", 0, &["m1 1.00 GBP", "bravo/shop"]);
    auditor.says("account local-bank/c1", 0, &["8.00 GBP"]);
    auditor.says("account bravo/b1", 0, &["0.00 GBP"]);
    auditor.says(&format!("payment {other}"), 0, &["committed"]);
    let m1 = account(&merchant.client().await, "m1").await;
    for reader in [&merchant, &auditor] {
        reader.says("books", 0, &["balance"]);
        reader.says(&format!("pay {m1} issuer 0.50"), 1, &["may only read"]);
        reader.says(&format!("refund {its}"), 1, &["may only read"]);
        reader.says("merchants freeze m1", 1, &["may only read"]);
    }
    assert_eq!(["read", "write"].map(|what| denials(&cluster, "router-1", what)), [5, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_the_last_release_restricts_institutions_once_its_rules_are_upgraded() {
    let files = scratch();
    let Some(released) = Programs::released(FIRST, files.path()) else { return };
    let cluster = Cluster::in_directory(scratch());
    released.start(&cluster, SMALL);
    cluster.says("accounts open c1 --currency GBP", 0, &[]);
    cluster.says("merchants open m1 --currency GBP", 0, &[]);
    let revoke = format!("certificates revoke {}/front-end/certificate.pem", cluster.dir());
    cluster.says(&revoke, 3, &["router-1 false its version", "relay-1 false its version"]);
    cluster.stop();
    cluster.start(&[]);

    let (_, bravo) = add_institution_with_a_shop(&cluster, "bravo", 2);
    let read = format!("account {}", account(&cluster.client().await, "c1").await);
    bravo.says(&read, 0, &[]);
    Holder::issue(&cluster, "merchant m1").says(&read, 1, &["denied"]);
    cluster.says("rules upgrade", 0, &[]);
    bravo.says(&read, 1, &["denied"]);
    let merchants = released.run(cluster.path(), &["merchants"]);
    assert!(merchants.contains("m1") && !merchants.contains("shop"), "{merchants}");
}
