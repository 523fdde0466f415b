//! The examples of docs/compliance/policies.md and docs/compliance/legal-orders.md, racing payments, and accounts that move under limits and
//! orders.

use std::time::Duration;

use tokio::task::JoinSet;
use tributary_client::{
    Amount, Key, Link, OutcomeCode, PayError, PaymentDraft, Request, new_payment_id, wall_clock,
};
use tributary_objects::{Location, ObjectStore};
use tributary_warehouse::Warehouse;

use crate::cluster::{Cluster, SMALL, program, scratch, shown, text, wait_until};
use crate::data::tests_folder;
use crate::readme::{examples, is_excerpt};

const LIMIT: Duration = Duration::from_secs(60);
const DAY_MS: u64 = 86_400_000;
/// Far longer than a test with a daily limit takes.
const MIDNIGHT_MARGIN: Duration = Duration::from_secs(180);

/// Daily totals begin again at midnight.
pub fn wait_if_midnight_is_near() {
    crate::slots::acquire();
    wait_until("midnight is past", MIDNIGHT_MARGIN * 2, || {
        Duration::from_millis(DAY_MS - wall_clock().get() % DAY_MS) > MIDNIGHT_MARGIN
    });
}

/// Saves the page's files, and runs its commands. Those that the page shows failing must fail, and no others.
fn follow(cluster: &Cluster, page: &str) {
    let page =
        std::fs::read_to_string(tests_folder().join("../docs").join(page)).expect("the page");
    let folder = cluster.path().parent().expect("a parent");
    let blocks = page.split("```").skip(1).step_by(2);
    for file in blocks.clone().filter_map(|it| it.strip_prefix("toml\n# ")) {
        let (name, content) = file.split_once('\n').expect("a name and rules");
        std::fs::write(folder.join(name), content).expect("written");
    }
    for (command, on_page) in examples(blocks) {
        let script = format!(
            "exec 2>&1; touch .exports; . ./.exports\ntributary() {{ '{}' \"$@\"; }}\n{command}\n\
             code=$?; export -p > .exports; exit $code",
            shown(&program())
        );
        let fails = ["error:", "Not "].iter().any(|it| on_page.starts_with(it));
        let mut shell = cluster.shell();
        shell.args(["-c", &script]);
        wait_until(&command, LIMIT, || {
            let output = shell.output().expect("bash runs");
            let printed = text(&output.stdout);
            let is_same = output.status.success() != fails && is_excerpt(&on_page, &printed);
            // The warehouse is some seconds behind.
            assert!(is_same || command.contains("policies try"), "{command}:\n{printed}");
            is_same
        });
    }
}

/// Waits until the warehouse has so many fees and seizures.
fn wait_for_added_legs(cluster: &Cluster, wanted: (usize, usize)) {
    let store = ObjectStore::open(&Location::Directory(cluster.path().join("warehouse")));
    let store = store.expect("a directory");
    // A merge can replace a file during a read.
    let count = || {
        let (mut history, mut found) = (Warehouse::open(&store).ok()?.history().ok()?, (0, 0));
        while let Some(block) = history.next_block().ok()? {
            for link in block.events.iter().map(|it| it.receipt.link()) {
                found.0 += usize::from(matches!(link, Some(Link::FeeOf(_))));
                found.1 += usize::from(matches!(link, Some(Link::SeizedBy(_))));
            }
        }
        Some(found)
    };
    wait_until("the warehouse has all fees and seizures", LIMIT, || count() == Some(wanted));
}

/// Writes a file beside the cluster, and returns its path.
pub fn file(cluster: &Cluster, name: &str, content: &str) -> String {
    let path = cluster.path().with_file_name(name);
    std::fs::write(&path, content).expect("written");
    shown(&path).to_owned()
}

#[test]
fn the_pages_work_and_the_warehouse_verifies_with_fees_and_seizures() {
    wait_if_midnight_is_near();
    let cluster = Cluster::in_directory(scratch());
    follow(&cluster, "compliance/policies.md");
    follow(&cluster, "compliance/legal-orders.md");
    wait_for_added_legs(&cluster, (1, 2));
    cluster.says("warehouse verify", 0, &[]);
    cluster.says("books", 0, &[]);

    cluster.says("accounts show bob", 0, &["blocked by an order", "fee bob fees 0.60 GBP"]);
    cluster.says("accounts show carl", 0, &["seizure carl seized 500.00 GBP"]);
    cluster.says("merchants statement seized", 0, &["seizure 500.00 GBP", "seizure 80.00 GBP"]);
    let orders = cluster.json(&["orders", "list", "--in-force"]);
    assert_eq!([&orders[0]["name"], &orders[1]["name"]], ["bob", "casino"]);
    let shown = file(&cluster, "shown.toml", &cluster.run(&["policy", "show", "wallet"]));
    cluster.says(&format!("policy publish {shown} --name wallet"), 0, &["nothing was published"]);
    cluster.says("policy history wallet", 0, &["published 2", "released 1 2 50%"]);
    let wrong =
        file(&cluster, "wrong.toml", "[[rule]]\nname = 'a'\nwhen.levl = 1\nthen = 'refuse'");
    cluster.says(&format!("policy check {wrong}"), 1, &["wrong.toml:3: unknown key"]);
}

const RULES: &str = r#"
[[rule]]
name = "daily"
when = { currency = "GBP", paid_today_above = "100.00", payer_without_tags = "staff" }
then = "refuse"

[[rule]]
name = "flat"
when = { currency = "GBP" }
then.fee = { to = "shop", fixed = "0.25" }
"#;

fn with_limits() -> Cluster {
    let cluster = Cluster::up(SMALL);
    for name in ["ann", "bob"] {
        cluster.says(&format!("accounts open {name} --currency GBP"), 0, &[]);
        cluster.says(&format!("pay issuer {name} 1000.00"), 0, &[]);
    }
    for name in ["shop", "cafe"] {
        cluster.says(&format!("merchants open {name} --currency GBP"), 0, &[]);
    }
    assert_eq!(cluster.json(&["accounts", "show", "ann"]).get("compliance"), None);
    cluster.says(&format!("policy publish {}", file(&cluster, "limits.toml", RULES)), 0, &[]);
    cluster.says("policy release limits@1 --currency GBP", 0, &["relays of release 0.1"]);
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn sixteen_racing_payments_keep_a_limit_that_follows_a_move_as_orders_do() {
    wait_if_midnight_is_near();
    let cluster = with_limits();

    let client = cluster.client().await;
    let find = async |name: &str| client.resolve_any(&name.parse().unwrap()).await.unwrap();
    let (ann, bob, shop) = (find("ann").await, find("bob").await, find("shop").await);
    let gbp = client.asset("GBP".parse().unwrap()).unwrap().id;
    let mut race = JoinSet::new();
    for number in 0..16 {
        let draft = PaymentDraft::between(ann, [shop, bob][number % 2], Amount::new(3_000), gbp);
        let request = if number % 4 == 0 { Request::hold(&draft, LIMIT) } else { draft.into() };
        let (client, request) =
            (client.clone(), request.with_key(Key::new(&number.to_string()).unwrap()));
        race.spawn(async move { (client.send(&request).await, request) });
    }
    let refused: Vec<_> = race.join_all().await.into_iter().filter(|it| it.0.is_err()).collect();
    assert_eq!(refused.len(), 13);
    let retry = refused[0].1.clone();
    let replay = client.send(&retry).await;
    for result in refused.into_iter().map(|it| it.0).chain([replay]) {
        let Err(PayError::Refused { code, reason, .. }) = result else { panic!("{result:?}") };
        assert_eq!(code, OutcomeCode::PolicyRefused);
        assert_eq!(reason, "the rule \"daily\" of limits@1 does not allow it");
    }

    let key = shown(&cluster.path().with_file_name("judge.key")).to_owned();
    cluster.run(&["regulators", "appoint", "court", cluster.run(&["keys", "new", &key]).trim()]);
    let order = format!("--document {} --sign-with {key}", file(&cluster, "order.txt", "pay up"));
    let seize = format!("orders seize bob 5.00 --to shop --id 1 {order}");
    cluster.says(&seize, 0, &[]);
    cluster.says(&format!("orders block bob --id 2 {order}"), 0, &[]);
    let moves = [ann, bob].map(|it| (it.slot_field(), 3 - client.chain_of(it).get()));
    for (slot, chain) in moves {
        cluster.says(&format!("chain move --slots {slot} --to {chain}"), 0, &[]);
    }
    let retried = client.send(retry.with_id(new_payment_id())).await;
    let Err(PayError::Refused { outcome, reason, .. }) = &retried else { panic!("{retried:?}") };
    assert!(outcome.receipt.replay && reason.contains("\"daily\""), "{retried:?}");
    cluster.says("pay ann shop=6.00,cafe=5.00", 1, &["the rule \"daily\" of limits@1"]);
    cluster.says("holds create ann shop 10.00 --fee-max 0.24", 1, &["--fee-max 0.25"]);
    cluster.says("holds create ann shop 10.00 --fee-max 0.25", 0, &["0.25 GBP to shop"]);
    cluster.says("pay ann shop 0.01 --dry-run", 1, &["policy_refused", "\"daily\""]);
    cluster.says("accounts tag ann staff", 0, &[]);
    cluster.says("pay ann shop 0.01", 0, &[]);
    cluster.says("pay bob shop 1.00", 1, &["debit_account_frozen"]);
    cluster.says(&seize, 0, &["executed before"]);
    cluster.says(&seize.replace("5.00", "6.00"), 1, &["has another order 1"]);
    assert_eq!(client.compliance().orders().await.unwrap().len(), 2);
    let proof = file(&cluster, "proof.json", "");
    cluster.says(&format!("orders show bob 2 --proof {proof}"), 0, &["in_force"]);
    cluster.says(
        &format!("proofs verify {proof} --document {proof}"),
        1,
        &["not of this document"],
    );
    cluster.says(&format!("orders lift bob 2 --id 3 {order}"), 0, &[]);
    let paid = cluster.json(&["pay", "bob", "ann", "1.00"]);
    cluster.says("policy withdraw limits", 0, &["no accounts"]);
    let traced = cluster.json(&["policy", "trace", paid["fees"][0]["id"].as_str().unwrap()]);
    assert_eq!(traced["id"], paid["id"]);
    for side in 0..2 {
        assert_eq!(traced["accounts"][side]["policies"][0]["version"], 1, "{traced}");
    }
    cluster.says("policy release limits@1 --canary 0.5%", 0, &["limits 1 1 0.5% GBP"]);
}
