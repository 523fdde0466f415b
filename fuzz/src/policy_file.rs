//! A policy file compiles to a valid table, whose file compiles to the same one. Or each mistake has a line.

use tributary_client::compliance::{PolicyId, PolicyVersion};
use tributary_reports::policy::{Mistakes, NamedMerchant, Names, compile, write};
use tributary_types::SigningKey;

use crate::samples::{WORLD, merchant};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let (assets, institutions) = (WORLD.genesis.assets.clone(), WORLD.genesis.institutions.clone());
    let fees = NamedMerchant { text: "fees".to_owned(), id: merchant("fees"), asset: assets[0].id };
    let names = Names { assets, institutions, merchants: vec![fees] };
    match compile(text, &names) {
        Ok(rules) => {
            assert_eq!(compile(&write(&rules, &names), &names).as_ref(), Ok(&rules));
            let policy = PolicyId { owner: None, name: "fuzz".parse().expect("a name") };
            assert_eq!(PolicyVersion { policy, version: 1, rules }.validate(), Ok(()));
        }
        Err(Mistakes(all)) => {
            let lines = 1..=text.split('\n').count();
            assert!(!all.is_empty() && all.iter().all(|it| lines.contains(&it.line)));
        }
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let (asset, key) = (&WORLD.genesis.assets[0], SigningKey::from_seed([1; 32]).public());
    let amount =
        tributary_client::Money::new(tributary_types::Amount::new(25_000), asset).decimal();
    let (code, institution) = (asset.code, WORLD.genesis.institutions[0].name);
    let rules = [
        format!(
            "when = {{ payer_level = '0..1', currency = '{code}', paid_today_above = '{amount}' }}\n\
             then = 'refuse'"
        ),
        format!(
            "when = {{ currency = '{code}', kind = ['deposit'], payee_tags = 'a', balance_above = '{amount}' }}\n\
             then = 'refuse'"
        ),
        format!(
            "when.currency = '{code}'\nthen.fee = {{ to = 'fees', rate = '0.5%', at_most = '{amount}' }}"
        ),
        format!(
            "tests = 'merchant'\nwhen = {{ payee_institution = '{institution}', between_institutions = true }}\n\
             then.approval = {{ keys = ['{key}'], threshold = 1 }}"
        ),
    ];
    let rules = rules.iter().enumerate().map(|(at, it)| format!("[[rule]]\nname = '{at}'\n{it}\n"));
    let mut files: Vec<_> = rules.collect();
    files.push(files.concat());
    files.into_iter().map(String::into_bytes).collect()
}
