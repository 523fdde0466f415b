//! Members resolve policies, regulators and quotas. Each tightens its own accounts, and keeps its rules to itself.

use super::*;
use crate::features::policies::file;

const COMMON: &str = r#"
[[rule]]
name = "largest payment"
when = { currency = "GBP", amount_above = "500.00" }
then = "refuse"
"#;
const OWN: &str = r#"
[[rule]]
name = "secret ceiling"
when = { currency = "GBP", balance_above = "50.00" }
then = "refuse"

[[rule]]
name = "secret floor"
when = { currency = "GBP", balance_below = "10.00" }
then = "refuse"
"#;

#[test]
fn members_resolve_the_common_rules_and_another_institution_does_not_learn_a_rule() {
    let cluster = Cluster::up(&[&SMALL[..], &["--charter", "2"]].concat());
    let [alpha, bravo, charlie] = Member::all(&cluster);
    let publish = format!("policy publish {}", file(&cluster, "common.toml", COMMON));
    alpha.says(
        &format!("propose -- {publish}"),
        0,
        &["Publish version 1", r#""GBP", amount_above = "500.00""#],
    );
    alpha.resolves(&publish, &bravo);
    bravo.resolves("policy release common@1", &charlie);
    bravo.says(&format!("policy publish {} --own", file(&cluster, "own.toml", OWN)), 0, &[]);
    bravo.says("policy release bravo/own@1", 0, &[]);
    alpha.says("policy show bravo/own", 1, &["there is no policy"]);

    for (member, name, amount) in [(&alpha, "ann", "900.00"), (&bravo, "bob", "40.00")] {
        member.says(&format!("accounts open {name} --currency GBP"), 0, &[]);
        member.says(&format!("pay issuer {name} {amount}"), 0, &[]);
    }
    alpha.says("merchants open shop --currency GBP", 0, &[]);
    alpha.says("pay ann shop 501.00", 1, &["\"largest payment\" of common@1"]);
    bravo.says("pay issuer bob 11.00", 1, &["\"secret ceiling\" of the institution's own@1"]);
    let bob = bravo.json("accounts show bob")["account"].as_str().unwrap().to_owned();
    let refused = |member: &Member, line: &str| {
        let line = format!("--cluster {} --output json {line}", member.directory);
        let output = cluster.run_raw(&line.split(' ').collect::<Vec<_>>());
        serde_json::from_slice::<Value>(&output.stdout).unwrap()
    };
    let to_bob = refused(&alpha, &format!("pay ann {bob} 11.00"));
    assert_eq!((&to_bob["outcome"], to_bob.get("rule")), (&json!("credit_account_frozen"), None));
    let from_bob = refused(&bravo, "pay bob alpha/shop 31.00");
    assert_eq!(from_bob["rule"]["name"], "secret floor");
    for verb in ["payments show", "policy trace"] {
        let line = format!("{verb} {}", from_bob["id"].as_str().unwrap());
        assert_eq!(bravo.json(&line)["rule"], from_bob["rule"]);
        let seen = alpha.json(&line).to_string();
        assert!(seen.contains("policy_refused") && !seen.contains("secret"), "{seen}");
    }

    let (key_file, key) = charlie.new_key("judge");
    alpha.resolves(&format!("regulators appoint court {key} --institutions bravo"), &charlie);
    let order =
        format!("--id 1 --document {} --sign-with {key_file}", file(&cluster, "order", "no"));
    alpha.says(&format!("orders block ann {order}"), 1, &["has no regulator"]);
    let proof = file(&cluster, "proof.json", "");
    charlie.says(
        &format!("orders block bravo/bob {order} --proof {proof}"),
        0,
        &["It is executed"],
    );
    bravo.says("accounts reopen bob", 0, &["until it is lifted"]);
    bravo.says("pay bob alpha/shop 1.00", 1, &["debit_account_frozen"]);
    assert_eq!(alpha.json("orders list"), json!([]));
    bravo.says(&format!("orders show bob 1 --proof {proof}"), 0, &["in_force"]);
    alpha.says(&format!("proofs verify {proof}"), 0, &["Order 1 of court: block", &key]);

    charlie.resolves("quotas set bravo --per-second 500", &alpha);
    let quota = json!([{ "institution": "bravo", "per_second": 500, "burst": 500 }]);
    assert_eq!(bravo.json("quotas list"), quota);
    alpha.resolves("regulators dismiss court", &bravo);
    bravo.says(
        "charter log",
        0,
        &["Appoint court as a regulator of bravo", "Dismiss the regulator"],
    );
    voters_read_names_and_a_leaver_decides(&cluster, &[alpha, bravo, charlie]);
}

fn voters_read_names_and_a_leaver_decides(
    cluster: &Cluster,
    [alpha, bravo, charlie]: &[Member; 3],
) {
    let fee =
        "[[rule]]\nname = 'fee'\nwhen.currency = 'GBP'\nthen.fee = { to = 'shop', fixed = '2.50' }";
    let id = alpha.id_of(&format!("propose -- policy publish {}", file(cluster, "fee.toml", fee)));
    bravo.says(&format!("proposals show {id}"), 0, &[r#"to = "alpha/shop", fixed = "2.50""#]);
    let order = leave_obstacles_behind(cluster, [alpha, bravo, charlie]);
    let id = bravo.id_of("propose -- charter remove charlie --successor bravo");
    charlie.says(&format!("approve {id}"), 0, &["It is carried out", "done"]);
    bravo.says("charter show", 0, &["charlie has left"]);

    let pay_out = &format!("charter wind-down charlie --pay-out {}/paid.csv", bravo.directory);
    bravo.says(pay_out, 1, &["50.00 X-GOLD closed", "charlie/seized-gbp", "waive-limits charlie"]);
    alpha.resolves("charter waive-limits charlie", bravo);
    bravo.says(pay_out, 1, &["80.00 GBP 820.00 GBP blocked by a regulator"]);
    let seize = "orders seize charlie/dan 80.00 --to charlie/seized-gbp --id 3";
    bravo.says(&format!("{seize} {order}"), 0, &[]);
    bravo.says(pay_out, 1, &["0.00 GBP 80.00 GBP closed"]);
}

/// A token, a balance above the common limit, a policy and a block. Returns the options of an order.
fn leave_obstacles_behind(cluster: &Cluster, [alpha, bravo, charlie]: [&Member; 3]) -> String {
    alpha.resolves("assets add X-GOLD --decimals 2 --issuer charlie --supply 1000.00", bravo);
    for (name, currency, amount) in [("dan", "GBP", "900.00"), ("gil", "X-GOLD", "50.00")] {
        charlie.says(&format!("accounts open {name} --currency {currency}"), 0, &[]);
        charlie.says(&format!("pay issuer {name} {amount}"), 0, &[]);
    }
    let ban = "[[rule]]\nname = 'ban'\nwhen.currency = 'X-GOLD'\nthen = 'refuse'";
    charlie.says(&format!("policy publish {} --own", file(cluster, "ban.toml", ban)), 0, &[]);
    charlie.says("policy release charlie/ban@1", 0, &[]);
    let (key_file, key) = bravo.new_key("clerk");
    alpha.resolves(&format!("regulators appoint police {key} --institutions charlie"), bravo);
    let order = format!("--document {} --sign-with {key_file}", file(cluster, "order", "no"));
    charlie.says(&format!("orders block dan --amount 80.00 --id 2 {order}"), 0, &[]);
    order
}
