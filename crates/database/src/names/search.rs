//! Finds profiles by a part of their texts, or by metadata. One call reads a limited number of rows.

use tributary_types::{AccountClass, AccountId};

use super::profile::{Profile, ProfileKey};
use super::store::{SELECT, parse_all};
use crate::sql::sql;
use crate::texts::pair_hash;
use crate::{Database, Result};

/// No index finds a part of a text. So one page looks at this many profiles.
const SCANNED_MAX: i64 = 500_000;

/// All conditions must hold.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    /// A part of the name, display name or description, in any letter case.
    pub text: Option<String>,
    /// A key and its exact value.
    pub metadata: Option<(String, String)>,
    pub has_display_name: bool,
}

/// In the order of the keys.
#[derive(Debug, Default)]
pub struct ProfilePage {
    pub found: Vec<(ProfileKey, Profile)>,
    /// The next page begins after this key. An empty page can have one.
    pub next: Option<ProfileKey>,
}

impl Filter {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn matches(&self, profile: &Profile) -> bool {
        let value_of = |key: &String| profile.metadata.as_ref()?.get(key);
        self.text.as_ref().is_none_or(|it| profile.search_text().contains(&it.to_lowercase()))
            && self.metadata.as_ref().is_none_or(|(key, value)| value_of(key) == Some(value))
            && (!self.has_display_name || profile.display_name.is_some())
    }
}

impl Database {
    pub async fn search_profiles(
        &self,
        class: AccountClass,
        filter: &Filter,
        after: Option<ProfileKey>,
        limit: usize,
    ) -> Result<ProfilePage> {
        // No stored text has it, and PostgreSQL would refuse the query.
        if filter.text.as_ref().is_some_and(|it| it.contains('\0')) {
            return Ok(ProfilePage::default());
        }
        let bytes = |id: AccountId| id.get().to_be_bytes().to_vec();
        let start = after.map(|it| bytes(it.0)).unwrap_or_default().max(vec![class as u8]);
        let (end, count) = (vec![class as u8 + 1], i64::try_from(limit).unwrap_or(i64::MAX));
        let within = |end: &Vec<u8>| sql!("WHERE account > ? AND account <= ?", start, end);
        let mut scanned_to = None;
        let condition = if let Some((key, value)) = &filter.metadata {
            sql!("WHERE account IN (SELECT account FROM profile_metadata")
                .and(within(&end))
                .and(sql!("AND pair = ? ORDER BY account LIMIT ?)", pair_hash(key, value), count))
        } else if filter.is_empty() {
            within(&end)
        } else {
            let last = sql!("SELECT account FROM profiles")
                .and(within(&end))
                .and(sql!("ORDER BY account LIMIT 1 OFFSET ?", SCANNED_MAX - 1));
            scanned_to = self.row(last).await?.map(|row| row.get::<AccountId>(0)).transpose()?;
            let pattern = like_pattern(filter.text.as_deref().unwrap_or_default());
            within(&scanned_to.map_or(end, bytes))
                .and(sql!("AND search LIKE ? ESCAPE '!'", pattern))
                .and(sql!(if filter.has_display_name {
                    "AND display_name IS NOT NULL"
                } else {
                    ""
                }))
        };
        let query = sql!(SELECT).and(condition).and(sql!("ORDER BY account LIMIT ?", count));
        let mut found = Vec::from_iter(parse_all(&self.rows(query).await?)?.0);
        let last = found.last().filter(|_| found.len() == limit).map(|it| it.0);
        found.retain(|it| filter.matches(&it.1));
        Ok(ProfilePage { found, next: last.or(scanned_to.map(ProfileKey)) })
    }
}

fn like_pattern(text: &str) -> String {
    format!("%{}%", text.to_lowercase().replace('!', "!!").replace('%', "!%").replace('_', "!_"))
}
