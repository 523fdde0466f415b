//! An operator places new accounts by rules while a cluster runs.

use tributary_client::{AccountName, NewUser};

use crate::cluster::{Cluster, SMALL, scratch, shown, text};
use crate::data::sample_rows;
use crate::import::check_totals;
use crate::versions::{FIRST, Programs};

#[tokio::test(flavor = "multi_thread")]
async fn rules_place_new_accounts_and_every_name_keeps_its_account() {
    let (cluster, files) = (Cluster::up(SMALL), scratch());
    cluster.open_market();
    let client = cluster.client().await;
    let name = |text: &str| text.parse::<AccountName>().unwrap();
    let slot = async |text| client.resolve_user(&name(text)).await.unwrap().slot_field();
    let (asset, ann) = (client.genesis().assets[0].id, slot("ann").await);
    for (line, code, sentence) in [
        ("placement add --chains 1 --dry-run", 0, "1 active"),
        ("placement list", 0, "no rules"),
        ("placement add --institution 1 --asset GBP --chains 2 --from 2020-01-01", 0, "2 8192-"),
        ("placement add --purpose payroll --slots 7", 0, "payroll"),
        ("placement add --purpose payroll --slots 7", 0, "Rule 2 says this already"),
        ("placement add --user cat --slots 9", 0, "3 active 1 cat"),
        ("placement add --chains 1 --from 2999-01-01", 0, "4 scheduled"),
        ("placement add --chains 3", 1, "no user chain 3"),
        ("placement add --chains 1 --institution 9", 1, "no institution 9"),
        ("placement add --chains 1 --to 2020-01-01", 1, "has passed"),
        ("placement add --asset GBP", 2, "--chains"),
        ("placement end 5", 1, "no rule 5"),
        ("accounts open bob --asset GBP --purpose payrol", 1, "no rule names the purpose"),
        ("accounts open ann --asset GBP --purpose payroll", 0, "100.00"),
        ("accounts open bob --asset GBP --purpose payroll", 0, "bob open"),
        ("pay issuer bob 2.00", 0, "bob"),
        ("pay ann bob 1.00", 0, "bob"),
        ("account ann", 0, "ann bob 1.00"),
    ] {
        cluster.says(line, code, &[sentence]);
    }
    client.admin().apply(client.admin().account_opening(&name("cat"), asset, None)).await.unwrap();
    let users: Vec<_> = (0..40).map(|it| NewUser::new(name(&format!("u{it}")), asset)).collect();
    let open = async |users| {
        Vec::from_iter(client.admin().open_users(users).await.into_iter().map(Result::unwrap))
    };
    assert!(open(&users[..20]).await.iter().all(|id| client.chain_of(*id).get() == 2));
    let purpose = Some(name("payroll"));
    let rivals: Vec<_> = users.iter().map(|user| NewUser { purpose, ..*user }).collect();
    let (first, second) = tokio::join!(open(&users), open(&rivals));
    assert_eq!(first, second);

    cluster.says("placement end 2", 0, &["2 ended"]);
    if let Some(old) = Programs::released(FIRST, files.path()) {
        old.run(cluster.path(), &["account", "ann"]);
        let error = text(&old.run_raw(cluster.path(), &["account", "bob"]).stderr);
        assert!(error.contains("a placement rule gave this name another account id"), "{error}");
    }
    cluster.says("chain drain 1", 0, &[]);
    cluster.says("accounts open bob --asset GBP", 0, &["3.00"]);
    let names = users.iter().map(|user| user.name).chain([name("nobody")]);
    let found = client.resolve_users(&names.collect::<Vec<_>>()).await.unwrap();
    assert_eq!(found, Vec::from_iter(first.iter().copied().map(Some).chain([None])));
    assert_eq!([slot("ann").await, slot("bob").await, slot("cat").await], [ann, 7, 9]);
    assert_eq!(open(&users).await, first);
    cluster.says("books", 0, &["3 chains balance"]);
}

#[test]
fn plans_leave_the_slots_of_a_rule_alone_and_explicit_moves_warn() {
    let cluster = Cluster::up(SMALL);
    let (stay, warning) =
        ("placement rules stay", "warning: slots of placement rule 1 go to chain 4");
    cluster.says("placement add --purpose payroll --chains 1", 0, &[]);
    cluster.says("chain add --take-share", 0, &[stay, "1 active 8192 0-8191", "4 active 4096"]);
    cluster.says("chain split 1 --into 4", 0, &[stay, "1 active 8192 0-8191"]);
    cluster.says("chain drain 1 --dry-run", 0, &[warning]);
    cluster.says("chain move --slots 8191 --to 4", 0, &[warning, "4 active 4097"]);
    cluster.says("chain split 1 --into 4", 0, &[stay, "4 active 4097"]);
    cluster.says("chain move --slots 8190 --to 4 --dry-run", 0, &[warning]);
    cluster.says("chain drain 1 --dry-run", 0, &[warning, "0-8190 8191 1 4"]);
}

#[test]
fn an_import_follows_the_rules_and_pays_nothing_again_after_they_end() {
    let (cluster, files) = (Cluster::up(SMALL), scratch());
    let data = sample_rows(files.path(), 300);
    cluster.says("placement add --chains 2", 0, &[]);
    cluster.run(&["import", shown(&data.path)]);
    cluster.says("placement end 1", 0, &[]);
    assert_eq!(cluster.json(&["import", shown(&data.path)])["submitted"], 0);
    check_totals(&cluster, &data.totals);
    let names = std::fs::read_to_string(&data.path).unwrap();
    let payments = names.lines().filter(|row| row.ends_with(",payment"));
    let payers = payments.take(8).map(|row| row.split(',').nth(2).unwrap());
    let chains = payers.map(|payer| cluster.json(&["account", payer])["chain"].as_u64());
    assert_eq!(Vec::from_iter(chains), [Some(2); 8]);
}
