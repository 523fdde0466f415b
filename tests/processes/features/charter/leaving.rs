//! A member's keys and machines are gone. The others suspend it, remove it, and empty its accounts.

use super::*;

#[test]
fn a_successor_empties_the_accounts_of_a_member_whose_keys_and_machines_are_gone() {
    let cluster = Cluster::up(&["--chains", "2", "--institutions", "alpha,bravo,charlie"]);
    let all @ [alpha, bravo, charlie] = &Member::all(&cluster);
    let files = NAMES.map(|name| format!("{}/{name}.json", cluster.dir()));
    all.iter()
        .zip(&files)
        .for_each(|(it, file)| it.says(&format!("charter init --out {file}"), 0, &[]));
    let id = alpha
        .id_of(&format!("charter adopt {} --threshold 2 --require recovery=2:1s", files.join(" ")));
    [bravo, charlie].iter().for_each(|it| it.says(&format!("approve {id}"), 0, &[]));
    for (member, customer, merchant) in
        [(alpha, "al", "cafe"), (charlie, "ann", "shop"), (charlie, "ben", "kiosk")]
    {
        member.says(&format!("accounts open {customer} --currency GBP"), 0, &[]);
        member.says(&format!("merchants open {merchant} --currency GBP --float 2.00"), 0, &[]);
        member.says(&format!("pay issuer {customer} 10.00"), 0, &[]);
    }
    alpha.says("pay al charlie/shop 3.00", 0, &[]);
    alpha.says("holds create al charlie/shop 7.00 --for 1d", 0, &[]);
    let promised = charlie.id_of("holds create ann alpha/cafe 4.00 --for 1d");
    charlie.says("accounts freeze ben", 0, &[]);
    a_needed_member_is_not_removed(&cluster, alpha, bravo);

    alpha.resolves("charter suspend charlie", bravo);
    charlie.says("pay ann shop 1.00", 1, &["unauthorized"]);
    wait_until("status warns", LIMIT, || {
        text(&cluster.run_raw(&["status"]).stdout).contains("charlie is suspended")
    });
    let machines = cluster.processes("charlie-");
    machines.iter().for_each(|name| cluster.signal(name, Signal::SIGSTOP));
    std::fs::remove_dir_all(&charlie.directory).unwrap();

    let remove = "charter remove charlie --successor bravo";
    bravo.says(remove, 1, NEEDS_TWO);
    let id = alpha.id_of(&format!("propose -- {remove}"));
    bravo.says(&format!("approve {id}"), 0, &["can spend the money"]);
    wait_until("the delay is over", LIMIT, || {
        cluster.run_raw(&["proposals", "enact", &id]).status.success()
    });
    alpha.says("charter show", 0, &["charlie has left"]);
    assert!(!alpha.json("charter trust").to_string().contains("charlie"));
    alpha.says("charter wind-down charlie", 1, &["may not read"]);
    let journal = format!("{}/paid.csv", bravo.directory);
    let pay_out = &format!("charter wind-down charlie --pay-out {journal}");
    alpha.says(pay_out, 1, &["only the successor"]);
    assert_eq!(bravo.json("charter wind-down charlie").as_array().unwrap().len(), 4);
    bravo.says(
        pay_out,
        1,
        &["4.00 GBP 6.00 GBP a hold is open", "frozen", "0.00 GBP 3.00 GBP closed"],
    );
    alpha.says("pay al charlie/shop 1.00", 1, &["credit_account_closed"]);
    alpha.says("pay al cafe 7.00", 0, &[]);

    alpha.says(&format!("holds capture {promised}"), 0, &[]);
    bravo.says("accounts reopen charlie/ben", 0, &[]);
    bravo.says("pay charlie/ben alpha/cafe 1.00", 0, &[]);
    bravo.says(pay_out, 0, &["0.00 GBP 9.00 GBP closed", "is empty and closed"]);
    assert_eq!(bravo.json("charter wind-down charlie"), json!([]));
    bravo.says("accounts show charlie/ann", 0, &["closed", "balance 0.00 GBP"]);
    let journal = std::fs::read_to_string(journal).unwrap();
    a_returned_pay_out_is_credited_once(bravo, pay_out, &journal);
    bravo.says("books", 0, &[]);
    bravo.says("charter log", 0, &["alpha, bravo, charlie Adopt", "alpha, bravo Suspend charlie"]);
    machines.iter().for_each(|name| cluster.signal(name, Signal::SIGCONT));
}

fn a_needed_member_is_not_removed(cluster: &Cluster, alpha: &Member, bravo: &Member) {
    let needed = ["depends on that member", "alpha runs every relay"];
    let harmful = "propose -- charter remove alpha --successor bravo";
    alpha.says(harmful, 1, &needed);
    let id = alpha.id_of(&format!("{harmful} --despite-dependencies"));
    bravo.says(&format!("approve {id}"), 1, &needed);
    bravo.says(&format!("proposals enact {id}"), 1, &needed);

    // By this file alpha has two of three validators, which only its successor can tell the ledger.
    let [file, kept] = ["toml", "kept"].map(|it| format!("{}/topology.{it}", bravo.directory));
    let renamed =
        std::fs::read_to_string(&file).expect("a topology").replace("charlie-shard", "alpha-c");
    std::fs::rename(&file, &kept).expect("it is put aside");
    std::fs::write(&file, renamed).expect("it is written");
    bravo.says(&format!("approve {id} --despite-dependencies"), 1, &["would lose its quorum"]);
    // It also tells of chains that do not answer.
    let stopped = ["alpha-shard-1", "bravo-shard-2"];
    stopped.iter().for_each(|name| cluster.signal(name, Signal::SIGSTOP));
    let enact = format!("proposals enact {id} --despite-dependencies");
    bravo.says(&enact, 1, &["would lose its quorum"]);
    stopped.iter().for_each(|name| cluster.signal(name, Signal::SIGCONT));
    std::fs::rename(&kept, &file).expect("it is put back");
    bravo.says("books", 0, &[]);
}

fn a_returned_pay_out_is_credited_once(bravo: &Member, pay_out: &str, journal: &str) {
    let paid = journal
        .lines()
        .filter(|it| it.ends_with(",committed"))
        .map(|it| it.split(',').nth(2).expect("an amount"));
    assert_eq!(paid.collect::<Vec<_>>(), ["600", "300", "900"]);
    let paid = journal.lines().find(|it| it.ends_with(",committed")).expect("a pay-out");
    let returned = format!("{pay_out} --returned {}", paid.split(',').next().expect("an id"));
    bravo.says(&returned.replacen("charlie", "alpha", 1), 1, &["alpha has not left"]);
    bravo.says(&returned, 0, &["has the money back"]);
    bravo.says(&returned, 0, &["not done again"]);
    bravo.says("accounts show charlie/ann", 0, &["frozen", "balance 6.00 GBP"]);
}
