//! Files that compile and come back, and the line of each mistake.

use tributary_client::compliance::{Consequence, Tested};
use tributary_client::{
    AccountClass, AccountId, Amount, AssetEntry, AssetId, InstitutionEntry, InstitutionId,
    SigningKey, Slot,
};

use super::*;

fn names() -> Names {
    let asset = |id, code: &str, scale| AssetEntry {
        id: AssetId::new(id),
        code: code.parse().unwrap(),
        scale,
    };
    let (alpha, name) = (InstitutionId::new(1), "alpha".parse().unwrap());
    let id = AccountId::named(AccountClass::Hf, alpha, &name, Slot::new(1).unwrap());
    Names {
        assets: vec![asset(1, "GBP", 2), asset(2, "JPY", 0)],
        institutions: vec![InstitutionEntry { id: alpha, name, operator: true, keys: Vec::new() }],
        merchants: vec![NamedMerchant { text: "fees".to_owned(), id, asset: AssetId::new(1) }],
    }
}

#[test]
fn every_condition_compiles_and_comes_back() {
    let key = SigningKey::from_seed([1; 32]).public();
    let file = format!(
        r#"
[[rule]]
name = "basic \"accounts\" für alle"
when = {{ payer_level = "0..1", currency = "GBP", paid_today_above = "250.00" }}
then = "refuse"

[[rule]]
name = "payee"
then = "refuse"
[rule.when]
currency = "JPY"
kind = ["deposit", "refund", "payout"]
payee_level = 2
payee_tags = "a"
payee_without_tags = ["b", "c"]
received_today_above = 1
received_this_month_above = "2"
balance_above = 3
payee_balance_below = 9

[[rule]]
name = "fee"
when = {{ currency = "GBP", payer_level = "1..", amount_above = "1.00", amount_at_most = "9.00", balance_below = "5.00" }}
then.fee = {{ to = "fees", fixed = "0.10", rate = "0.0125%", at_most = "2.00" }}

[[rule]]
name = "merchants"
tests = "merchant"
when = {{ payer_institution = "alpha", payee_institution = [1], between_institutions = false }}
then.approval = {{ keys = ["{key}"] }}

[[rule]]
name = "nothing comes in"
tests = "payee"
when = {{}}
then = "refuse"
"#
    );
    let rules = compile(&file, &names()).unwrap();
    let sides: Vec<_> = rules.iter().map(|it| it.tests).collect();
    use Tested::{Merchant, Payee, Payer};
    assert_eq!(sides, [Payer, Payee, Payer, Merchant, Payee]);
    assert_eq!(rules[0].when.today_above, Some(Amount::new(25_000)));
    assert!(matches!(rules[2].then, Consequence::Fee(fee) if fee.rate == 125));
    assert_eq!(compile(&write(&rules, &names()), &names()), Ok(rules));
    assert_eq!(read::merchants_in(&file), ["fees"]);
}

#[test]
fn each_mistake_has_its_line() {
    let (gbp, refuse) = (r#"currency = "GBP""#, r#""refuse""#);
    for (when, then, line, words) in [
        (r#"amount_abve = "1.00""#, refuse, 4, "did you mean amount_above?"),
        (r#"amount_above = "1.00""#, refuse, 4, "needs `currency`"),
        (r#"currency = "USD""#, refuse, 4, "the cluster has no \"USD\""),
        (r#"currency = "GBP", amount_above = "250""#, refuse, 4, "exactly 2 decimals"),
        (r#"currency = "GBP", amount_above = 2.50"#, refuse, 4, "in quotes"),
        (r#"payer_level = 1, payee_tags = "x""#, refuse, 4, "tests one account"),
        (r#"payer_level = "2..1""#, refuse, 4, "never applies"),
        (r#"payer_level = "256""#, refuse, 4, "from 0 to 255"),
        (r#"payer_institution = "zulu""#, refuse, 4, "no institution \"zulu\""),
        (r#"kind = "deposit""#, refuse, 4, "a deposit has none"),
        ("kind = []", refuse, 4, "the list is empty"),
        ("kind = ", refuse, 4, "no TOML"),
        (gbp, r#""block""#, 5, "write \"refuse\""),
        (gbp, r#"{ fee = { to = "shop", rate = "1%" } }"#, 5, "no merchant \"shop\""),
        (gbp, r#"{ fee = { to = "fees", rate = "101%" } }"#, 5, "at most 4 decimals"),
        (gbp, r#"{ fee = { to = "fees" } }"#, 5, "is above zero"),
        (r#"currency = "JPY""#, r#"{ fee = { to = "fees", rate = "1%" } }"#, 5, "takes no JPY"),
        (gbp, r#"{ approval = { keys = ["12"] } }"#, 5, "keys: "),
    ] {
        let file = format!("\n[[rule]]\nname = \"a\"\nwhen = {{ {when} }}\nthen = {then}\n");
        let Mistakes(found) = compile(&file, &names()).unwrap_err();
        let is_it = matches!(&found[..], [it] if it.line == line && it.text.contains(words));
        assert!(is_it, "{file}: {found:?}");
    }
}

#[test]
fn a_file_has_limits_and_all_its_mistakes_are_named() {
    let rule =
        |name: usize| format!("[[rule]]\nname = \"{name}\"\nwhen = {{}}\nthen = \"refuse\"\n");
    let lines = |file: &str| -> Vec<_> {
        compile(file, &names()).unwrap_err().0.iter().map(|it| it.line).collect()
    };
    assert_eq!(lines(""), [1]);
    assert_eq!(lines(&format!("{}{}[[rule]]\nnam = 1\n", rule(1), rule(1))), [6, 9, 9, 10]);
    assert_eq!(lines(&(0..65).map(rule).collect::<String>()), [257]);
    assert_eq!(lines(&"#".repeat(FILE_BYTES_MAX + 1)), [1]);
}

#[test]
fn shares_are_exact() {
    for (text, share) in [("5%", 500), ("0.01%", 1), ("100%", 10_000), ("0%", 0), ("12.5%", 1_250)]
    {
        assert_eq!((parse_share(text), share_text(share)), (Ok(share), text.to_owned()));
    }
    for wrong in ["5", "0.001%", "101%", "-1%", "+1%", "%", ".5%", "99999999999%"] {
        assert!(parse_share(wrong).is_err(), "{wrong}");
    }
}
