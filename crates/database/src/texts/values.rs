//! A description and metadata, checked against their limits. Both are cheap to clone.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::str::FromStr;
use std::sync::Arc;

use serde::de::{Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

const DESCRIPTION_CHARACTERS_MAX: usize = 1_000;
const KEYS_MAX: usize = 50;
const KEY_CHARACTERS_MAX: usize = 40;
const VALUE_CHARACTERS_MAX: usize = 500;
/// The SDKs of release 0.2 convert every field with such a name to a number, at any depth.
const RESERVED_KEYS: [&str; 11] = [
    "amount",
    "available",
    "balance",
    "held",
    "on_its_way",
    "paid_in",
    "paid_out",
    "received",
    "refunded",
    "refunded_before",
    "remaining",
];

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Description(Arc<str>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Metadata(Arc<BTreeMap<String, String>>);

/// Reads `KEY=VALUE`.
pub fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("write KEY=VALUE")?;
    check_pair(key, value).map(|()| (key.to_owned(), value.to_owned()))
}

fn check(what: &str, text: &str, least: usize, most: usize) -> Result<(), String> {
    let count = text.chars().count();
    if !(least..=most).contains(&count) {
        return Err(format!("{what} must have {least} to {most} characters, not {count}"));
    }
    if text.contains('\0') {
        return Err(format!("{what} must not contain the character NUL"));
    }
    Ok(())
}

fn check_pair(key: &str, value: &str) -> Result<(), String> {
    check("a key", key, 1, KEY_CHARACTERS_MAX)?;
    // Filters and the command line put these between a key and its value.
    if key.contains(|it: char| it.is_control() || ":=".contains(it)) {
        return Err(format!(
            "the key {key:?} must not contain a colon, an equals sign or a control character"
        ));
    }
    if RESERVED_KEYS.contains(&key) {
        return Err(format!("the key {key:?} is reserved: use another, such as \"order_{key}\""));
    }
    check("its value", value, 0, VALUE_CHARACTERS_MAX).map_err(|rule| format!("{key:?}: {rule}"))
}

impl Description {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Description {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        check("a description", text, 1, DESCRIPTION_CHARACTERS_MAX).map(|()| Self(text.into()))
    }
}

impl TryFrom<String> for Description {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl Serialize for Description {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl Metadata {
    pub fn of_pairs(pairs: impl IntoIterator<Item = (String, String)>) -> Result<Self, String> {
        pairs.into_iter().try_fold(Self::default(), |all, (key, value)| all.with(key, value))
    }

    fn with(mut self, key: String, value: String) -> Result<Self, String> {
        check_pair(&key, &value)?;
        if self.contains_key(&key) {
            return Err(format!("the key {key:?} is given twice"));
        }
        if self.len() == KEYS_MAX {
            return Err(format!("metadata has at most {KEYS_MAX} keys"));
        }
        Arc::make_mut(&mut self.0).insert(key, value);
        Ok(self)
    }
}

impl Deref for Metadata {
    type Target = BTreeMap<String, String>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl TryFrom<BTreeMap<String, String>> for Metadata {
    type Error = String;

    fn try_from(pairs: BTreeMap<String, String>) -> Result<Self, String> {
        Self::of_pairs(pairs)
    }
}

impl Serialize for Metadata {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de> Deserialize<'de> for Metadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Pairs)
    }
}

/// Stops reading at the limit.
struct Pairs;

impl<'de> Visitor<'de> for Pairs {
    type Value = Metadata;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object whose values are strings")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<Metadata, A::Error> {
        let mut all = Metadata::default();
        while let Some((key, value)) = pairs.next_entry()? {
            all = all.with(key, value).map_err(A::Error::custom)?;
        }
        Ok(all)
    }
}
