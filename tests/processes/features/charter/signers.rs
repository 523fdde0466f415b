//! The signers of an account pay, and object to a reset through another institution.

use super::*;

#[test]
fn the_example_of_the_page_works_and_lost_keys_are_reset_unless_one_objects() {
    let cluster = Cluster::up(&SMALL);
    let [alpha, bravo, _] = Member::all(&cluster);
    run_example(
        &cluster,
        ("docs/compliance/multisig.md", "## Two of three must sign"),
        &format!("--cluster {}", alpha.directory),
    );
    let at = shown(cluster.path().parent().unwrap());
    forged_names_are_not_shown(&cluster, at);
    let collected = format!("--key invoice-7 --signatures {at}/invoice-7.json");
    alpha.says(&format!("pay acme supplier 120.00 {collected}"), 0, &[]);
    alpha.says(&format!("pay acme supplier 121.00 {collected}"), 1, &["is for something else"]);
    alpha.says("pay acme supplier 1.00", 1, &["owner_signature_missing"]);
    let two = format!("--sign-with {at}/a.key --sign-with {at}/c.key");
    alpha.says(&format!("pay acme supplier 1.00 {two}"), 2, &["--idempotency-key"]);

    let [(old_file, old), (new_file, new)] = ["old", "new"].map(|name| alpha.new_key(name));
    let set = format!("accounts set-signers acme {old} --allow-reset 1s");
    alpha.says(&set, 1, &["0 of 2 signatures"]);
    alpha.says(&format!("{set} --threshold 2 {two}"), 2, &["from 1 to 1"]);
    let id = alpha.json(&format!("{set} {two}"))["account"].as_str().unwrap().to_owned();
    assert_eq!(bravo.json(&format!("accounts signers {id}")), Value::Null);
    let reset = format!("accounts reset-keys acme {new} --document {at}/invoice-7.json");
    alpha.says(&reset, 0, &["a reset is open"]);
    bravo.says(&format!("accounts signers {id}"), 0, &["a reset is open", &new]);
    bravo.says(&format!("accounts stop-reset {id} --sign-with {new_file}"), 1, &["of no signer"]);
    bravo.says(
        &format!("accounts stop-reset {id} --sign-with {old_file}"),
        0,
        &["No reset is open"],
    );
    alpha.says(&reset, 0, &["a reset is open"]);
    wait_until("the delay is over", LIMIT, || {
        cluster.run_raw(&reset.split(' ').collect::<Vec<_>>()).status.success()
    });
    alpha.says(&format!("pay acme supplier 80.00 --key b --sign-with {new_file}"), 0, &[]);
    alpha.says("accounts show acme", 0, &["balance 300.00 GBP"]);
    alpha.says(&reset.replace(&new, &old), 1, &["has not allowed resets"]);
}

/// The signer has only the file, and reaches no cluster.
fn forged_names_are_not_shown(cluster: &Cluster, at: &str) {
    let honest = std::fs::read_to_string(format!("{at}/invoice-7.json")).expect("read");
    for (file, words) in [
        (honest.clone(), "120.00 GBP to the merchant supplier at alpha"),
        (honest.replace("supplier", "charity"), "120.00 GBP to the merchant tacc1"),
        (honest.replace("GBP", "HUF"), "12000 minor units of asset 1"),
    ] {
        std::fs::write(format!("{at}/copy.json"), file).expect("written");
        let sign = format!("--cluster {at}/none sign {at}/copy.json --key {at}/c.key --yes");
        cluster.says(&sign, 0, &[words]);
    }
}
