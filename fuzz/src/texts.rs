//! Texts that people type. A parsed value prints as a text that parses to the same value. If a type
//! has only one text for each value, it prints the same text.

use std::fmt::{Debug, Display};
use std::str::FromStr;

use tributary_client::{DocumentFingerprint, EventCursor, Salt, ShortId};
use tributary_import::names::account_of;
use tributary_ledger::Balance;
use tributary_reports::times::Zone;
use tributary_transport::Identity;
use tributary_types::hash::parse_hex;
use tributary_types::{
    AccountId, AccountName, Amount, AssetCode, AssetId, ChainId, Encode, Hash, InstitutionId,
    OutcomeCode, PaymentId, PublicKey,
};

use crate::canonical::one_encoding;
use crate::samples::{HF, ONE, WORLD, merchant, user};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    same_text::<AccountName>(text);
    same_text::<AssetCode>(text);
    same_text::<Identity>(text);
    same_text::<ShortId>(text);
    same_text::<EventCursor>(text);
    if let Some(account) = same_value::<AccountId>(text) {
        assert!(account.to_string().eq_ignore_ascii_case(text), "two texts parse to one account");
        one_encoding::<AccountId>(&account.to_bytes());
    }
    same_value::<tributary_reports::customers::CustomerCursor>(text);
    if let Ok(tributary_gateway::Account::Name(name)) = text.parse() {
        let (imported, stored) = account_of(text).expect("the import takes each name of the API");
        assert_eq!(name, imported);
        assert!(stored.is_none_or(|it| !it.contains(char::is_control)));
    }
    let zone =
        same_value::<Zone>(text).unwrap_or_else(|| "Pacific/Apia".parse().expect("it is a zone"));
    if let Ok(day) = text.parse() {
        assert!(zone.start(day) <= zone.end(day), "{}", zone.iso(zone.start(day)));
    }
    same_value::<Amount>(text);
    same_text::<Balance>(text);
    same_value::<AssetId>(text);
    same_value::<ChainId>(text);
    same_value::<InstitutionId>(text);
    same_value::<PaymentId>(text);
    if let Some(hash) = same_value::<Hash>(text) {
        assert_eq!(parse_hex::<32>(text).ok().as_ref(), Some(hash.as_bytes()));
    }
    same_value::<PublicKey>(text);
    same_value::<DocumentFingerprint>(text);
    same_value::<tributary_transport::trust::Anchor>(text);
    same_value::<Salt>(text);
    same_text::<tributary_client::WireKey>(text);
    if tributary_cli::fuzzing::CustodianStatement::parse(text, &WORLD.genesis.assets[0]).is_ok() {
        assert!(text.contains(['{', '[']));
    }
}

fn same_value<T>(text: &str) -> Option<T>
where
    T: FromStr + Display + PartialEq + Debug,
{
    let value: T = text.parse().ok()?;
    assert_eq!(value.to_string().parse::<T>().ok().as_ref(), Some(&value), "{text:?}");
    Some(value)
}

fn same_text<T>(text: &str)
where
    T: FromStr + Display + PartialEq + Debug,
{
    if let Some(value) = same_value::<T>(text) {
        assert_eq!(value.to_string(), text);
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let texts = [
        merchant("shop").to_string(),
        user(&WORLD.genesis, "alice", ONE).to_string(),
        AccountId::control(ONE, HF, AssetId::new(1)).to_string(),
        "m85123A".to_owned(),
        "340282366920938463463374607431768211455".to_owned(),
        "-15".to_owned(),
        "GBP".to_owned(),
        "Caf\u{e9}  Zoe\u{308}".to_owned(),
        format!("1-1000.{}", user(&WORLD.genesis, "alice", ONE)),
        "de64a480d77cb3aa".to_owned(),
        "1_1.17.0_2.40.3.9.10881075135287631817".to_owned(),
        "tributary:router/1/router-1".to_owned(),
        "tributary:node/shard-1".to_owned(),
        WORLD.genesis.hash().to_string(),
        WORLD.blocks[0].1.batches[0].operations[0].id.to_string(),
        OutcomeCode::Committed.to_string(),
        "Europe/Berlin".to_owned(),
        "+05:45".to_owned(),
        "2011-12-30".to_owned(),
        "65535".to_owned(),
        r#"{"asset":"GBP","held":"5.00","as_of":"2026-03-01T09:30:00Z"}"#.to_owned(),
    ];
    texts.map(String::into_bytes).into()
}
