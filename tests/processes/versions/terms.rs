//! Keys, refunds of payments, holds and splits, by a command line of any version that has them.

use serde_json::Value;

use super::release::Programs;
use crate::cluster::{Cluster, shown, text};
use crate::kept::{check_csv, check_json};

/// Lets a client use all terms, rightly and wrongly. Both versions then read the same.
pub fn check(cluster: &Cluster, client: &Programs, [released, today]: [&Programs; 2]) {
    let json = |programs: &Programs, line: &str| programs.json(cluster.path(), &words(line));
    let id_of = |line: &str| json(client, line)["id"].as_str().expect("an id").to_owned();
    let refuses = |line: &str, code: &str| {
        let output = client.run_raw(cluster.path(), &words(&format!("--output json {line}")));
        let reply: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let found = (output.status.code(), reply["outcome"].as_str());
        assert_eq!(found, (Some(1), Some(code)), "{line}: {}", text(&output.stderr));
    };
    for opened in ["accounts open eve", "merchants open inn", "merchants open agent"] {
        json(client, &format!("{opened} --asset GBP"));
    }
    json(client, "pay issuer eve 100.00");

    let keyed = id_of("pay eve inn 10.00 --key night-1");
    for version in [released, today] {
        let again = json(version, "pay eve inn 10.00 --key night-1");
        assert_eq!((again["id"].as_str(), &again["replay"]), (Some(&*keyed), &true.into()));
    }
    refuses("pay eve inn 11.00 --key night-1", "key_reused");
    let refund = id_of(&format!("refund {keyed} 3.00"));
    refuses(&format!("refund {keyed} 8.00 --refunded-before 300"), "refund_exceeds_payment");
    let [ended, open] = ["50.00", "5.00"].map(|amount| id_of(&format!("hold eve inn {amount}")));
    let capture = id_of(&format!("capture {ended} 20.00"));
    let void = id_of(&format!("void {ended}"));
    let split = id_of("pay eve inn=900,agent=100");
    json(client, "merchants --settled");
    assert_eq!(json(client, "account eve")["balance"], "6300");
    assert_eq!(json(client, "merchant inn")["merchant"]["balance"], "3600");

    let payments = [&keyed, &refund, &open, &capture, &void, &split];
    for read in ["account eve", "holds eve", "assets", "institutions", "rules", "operations"] {
        check_json(&json(released, read), &json(today, read), &["height"], read);
    }
    for read in payments.map(|id| format!("payment {id}")) {
        // The release names no currency for a hold or a void.
        let mut old = json(released, &read);
        if old["payment"].is_null() {
            old["currency"] = "GBP".into();
        }
        check_json(&old, &json(today, &read), &["height"], &read);
    }
    let [old, new] = [released, today]
        .map(|programs| programs.run(cluster.path(), &words("--output csv statement inn")));
    check_csv(movements(&old), movements(&new));
    let proof = cluster.path().join("terms.proof.json");
    for id in payments {
        client.run(cluster.path(), &["payment", id, "--proof", shown(&proof)]);
        for version in [released, today] {
            version.run(cluster.path(), &["verify", shown(&proof)]);
        }
    }
}

/// After [`check`]. To the release, a payment with a document is like any other, and a record leaves the
/// proofs of the HF chain as they were.
pub fn check_documents(cluster: &Cluster, [released, today]: [&Programs; 2]) {
    let (root, document) = (cluster.path(), format!("--fingerprint {}", "ab".repeat(32)));
    today.run(root, &words(&format!("records add deal {document}")));
    let paid = today.json(root, &words(&format!("pay eve inn 2.00 {document}")));
    let (id, proof) = (paid["id"].as_str().expect("an id"), root.join("terms.proof.json"));
    for [noun, name] in [["payment", id], ["merchant", "inn"]] {
        released.run(root, &[noun, name, "--proof", shown(&proof)]);
        released.run(root, &["verify", shown(&proof)]);
    }
    assert!(released.json(root, &words("account eve --history 5")).to_string().contains(id));
    released.run(root, &["refund", id, "--require-final"]);
}

/// A statement without its last row, which has the time at which it was made.
pub fn movements(statement: &str) -> &str {
    let (movements, last) = statement.trim_end().rsplit_once('\n').expect("several rows");
    assert!(last.contains(",closing_balance,"), "{last}");
    movements
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}
