//! The stored form of an API key, which release 0.3 can read.
//!
//! One unknown scope or field keeps 0.3 from listing any key. So later scopes are stored in front
//! of the hash, as in `withdraw:credit:9f3c…`. A release that does not know one of them refuses
//! that key, and still lists, copies and revokes it.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{ApiKey, Rights, Scope};

/// Those that release 0.3 does not know.
pub(super) const LATER_SCOPES: [Scope; 3] = [Scope::Deposit, Scope::Withdraw, Scope::Credit];

impl Serialize for ApiKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut stored = self.clone();
        if let Rights::Scopes(scopes) = &mut stored.rights {
            for scope in LATER_SCOPES.iter().rev().filter_map(|it| scopes.take(it)) {
                stored.hash = format!("{scope}:{}", stored.hash);
            }
        }
        // This is the inherent function that `remote = "Self"` derives.
        Self::serialize(&stored, serializer)
    }
}

impl<'de> Deserialize<'de> for ApiKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut key = Self::deserialize(deserializer)?;
        while let Rights::Scopes(scopes) = &mut key.rights
            && let Some(end) = key.hash.find(':')
            && let Ok(scope) = key.hash[..end].parse()
        {
            scopes.insert(scope);
            key.hash.replace_range(..=end, "");
        }
        Ok(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_scopes_are_stored_in_front_of_the_hash() {
        let hash = blake3::hash(b"secret");
        for (prefix, scopes, is_accepted) in [
            ("", vec![Scope::Read], true),
            ("withdraw:credit:", vec![Scope::Read, Scope::Withdraw, Scope::Credit], true),
            ("deposit:unknown:", vec![Scope::Read, Scope::Deposit], false),
        ] {
            let fields = r#""id":"1","name":"job","rights":{"scopes":["read"]},"created":7"#;
            let stored = format!(r#"{{{fields},"hash":"{prefix}{hash}"}}"#);
            let key: ApiKey = serde_json::from_str(&stored).unwrap();
            assert_eq!(Vec::from_iter(key.rights.scopes()), scopes);
            assert_eq!(key.has_text("secret"), is_accepted, "{prefix}");
            assert_eq!(serde_json::to_string(&key).unwrap(), stored);
        }
    }
}
