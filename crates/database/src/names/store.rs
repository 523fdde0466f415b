//! Reads and writes profiles by key. Writers take turns, so each decides on the latest rows.

use std::collections::BTreeSet;

use tributary_types::{AccountId, AccountName, InstitutionId};

use super::profile::{Change, Erasure, NewName, Origin, Profile, ProfileKey, Profiles};
use crate::connection::Transaction;
use crate::features::compliance::screening;
use crate::sql::{Json, Row, Sql, sql};
use crate::texts::pair_hash;
use crate::{Database, Error, Result};

/// The names of one statement or transaction.
pub(crate) const BATCH_NAMES_MAX: usize = 1_000;
pub(super) const SELECT: &str = "SELECT account, name, name_text, display_name, description, \
                                 metadata, sees_customers, origin, erased, id FROM profiles";

/// A transaction over some profiles. It writes those that have changed.
pub(crate) struct Edit {
    pub(crate) transaction: Transaction,
    pub(crate) profiles: Profiles,
    before: Profiles,
}

impl Database {
    pub async fn profiles(&self, accounts: &[AccountId]) -> Result<Profiles> {
        let keys: BTreeSet<_> = accounts.iter().copied().map(ProfileKey::of).collect();
        let (keys, mut all) = (Vec::from_iter(keys), Profiles::default());
        for keys in keys.chunks(BATCH_NAMES_MAX) {
            all.0.extend(parse_all(&self.rows(select(keys)).await?)?.0);
        }
        Ok(all)
    }

    /// Changes nothing that was set or erased before.
    pub async fn add_names(&self, institution: InstitutionId, names: &[NewName]) -> Result<()> {
        let mut sorted: Vec<_> = names.iter().map(|it| (it.key(institution), it)).collect();
        // A transaction then writes few pages.
        sorted.sort_by_key(|it| it.0);
        for batch in sorted.chunks(BATCH_NAMES_MAX) {
            let keys: Vec<_> = batch.iter().map(|it| it.0).collect();
            let mut edit = Edit::begin(self, &keys).await?;
            for (key, new) in batch {
                edit.profiles.entry(*key).add(
                    new.name,
                    new.display_name.as_deref(),
                    Origin::Opening,
                );
            }
            edit.commit().await?;
        }
        Ok(())
    }

    /// Stores the texts of an opening, unless texts were set or erased before.
    pub async fn open_profile(
        &self,
        key: ProfileKey,
        new: &NewName,
        texts: Change,
    ) -> Result<Profile> {
        let mut edit = Edit::begin(self, &[key]).await?;
        let profile = edit.profiles.entry(key);
        profile.add(new.name, new.display_name.as_deref(), Origin::Opening);
        if profile.origin != Origin::Change
            && profile.erased.is_none()
            && texts != Change::default()
        {
            profile.change(texts);
        }
        let profile = profile.clone();
        edit.commit().await?;
        Ok(profile)
    }

    /// `name` is the account's, if the caller knows it.
    pub async fn change_profile(
        &self,
        account: AccountId,
        name: Option<AccountName>,
        change: Change,
    ) -> Result<Profile> {
        let key = ProfileKey::of(account);
        let mut edit = Edit::begin(self, &key.namesakes()).await?;
        if change.display_name.is_some() {
            edit.profiles.drop_assumed_namesake(key);
        }
        let profile = edit.profiles.entry(key);
        if change.display_name.as_ref().is_some_and(Option::is_some)
            || profile.erased != Some(Erasure::All)
        {
            profile.name = profile.name.or(name);
        }
        profile.id = Some(account);
        profile.change(change);
        let profile = profile.clone();
        edit.commit().await?;
        Ok(profile)
    }

    /// Call [`Database::scrub`] afterwards.
    pub async fn erase_profile(&self, key: ProfileKey, erasure: Erasure) -> Result<()> {
        let mut edit = Edit::begin(self, &key.namesakes()).await?;
        edit.profiles.erase(key, erasure);
        let forget = sql!(
            "DELETE FROM name_file_lines WHERE account = ? AND checksum <> 0",
            key.namesakes()[0].0
        );
        edit.transaction.execute(forget).await?;
        edit.commit().await
    }
}

impl Edit {
    pub(crate) async fn begin(database: &Database, keys: &[ProfileKey]) -> Result<Self> {
        let mut transaction = database.begin().await?;
        transaction.lock("names").await?;
        let before = parse_all(&transaction.rows(select(keys)).await?)?;
        Ok(Self { transaction, profiles: before.clone(), before })
    }

    pub(crate) async fn commit(mut self) -> Result<()> {
        let (mut rows, mut statements) = (Vec::new(), Vec::new());
        for (key, profile) in &self.profiles.0 {
            let before = self.before.0.get(key);
            if before == Some(profile) {
                continue;
            }
            rows.push(values(*key, profile));
            if before.is_some_and(|old| profile.erases_name_of(old)) {
                statements.push(sql!(screening::ERASE).and(sql!("WHERE account = ?", key.0)));
            }
            let (old, new) = (before.map(pairs).unwrap_or_default(), pairs(profile));
            for pair in old.difference(&new) {
                statements.push(sql!(
                    "DELETE FROM profile_metadata WHERE pair = ? AND account = ?",
                    pair,
                    key.0
                ));
            }
            for pair in new.difference(&old) {
                statements.push(sql!(
                    "INSERT INTO profile_metadata VALUES (?, ?) ON CONFLICT DO NOTHING",
                    pair,
                    key.0
                ));
            }
        }
        if !rows.is_empty() {
            statements.push(sql!("INSERT INTO profiles VALUES").and_list(rows).and(sql!(
                "ON CONFLICT (account) DO UPDATE SET name = excluded.name, \
                 name_text = excluded.name_text, display_name = excluded.display_name, \
                 description = excluded.description, metadata = excluded.metadata, \
                 sees_customers = excluded.sees_customers, origin = excluded.origin, \
                 erased = excluded.erased, id = excluded.id, search = excluded.search"
            )));
        }
        for statement in statements {
            self.transaction.execute(statement).await?;
        }
        self.transaction.commit().await
    }
}

/// `keys` is not empty.
pub(crate) fn among(keys: &[ProfileKey]) -> Sql {
    sql!("account IN (").and_list(keys.iter().map(|key| sql!("?", key.0))).and(sql!(")"))
}

pub(super) fn parse_all(rows: &[Row]) -> Result<Profiles> {
    rows.iter().map(parse).collect::<Result<_>>().map(Profiles)
}

fn select(keys: &[ProfileKey]) -> Sql {
    sql!(SELECT).and(sql!("WHERE")).and(among(keys))
}

fn parse(row: &Row) -> Result<(ProfileKey, Profile)> {
    let name = row.optional::<String>(1)?.map(|it| it.parse::<AccountName>()).transpose();
    let description = row.optional::<String>(4)?.map(TryInto::try_into).transpose();
    let profile = Profile {
        name: name.map_err(|_| Error::Damaged("a profile has a wrong name".to_owned()))?,
        name_text: row.optional(2)?,
        display_name: row.optional(3)?,
        description: description.map_err(Error::Damaged)?,
        metadata: row.optional(5)?.map(|Json(it)| it),
        sees_customers: row.get(6)?,
        origin: match row.get::<i64>(7)? {
            0 => Origin::File,
            1 => Origin::Opening,
            _ => Origin::Change,
        },
        erased: match row.get::<i64>(8)? {
            0 => None,
            1 => Some(Erasure::DisplayName),
            _ => Some(Erasure::All),
        },
        id: row.optional(9)?,
    };
    Ok((ProfileKey(row.get(0)?), profile))
}

fn values(key: ProfileKey, profile: &Profile) -> Sql {
    sql!(
        "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
        key.0,
        profile.name.as_ref().map(AccountName::as_str),
        profile.name_text,
        profile.display_name,
        profile.description.as_ref().map(|it| it.as_str()),
        profile.metadata.as_ref().map(Json),
        profile.sees_customers,
        profile.origin as i64,
        profile.erased.map_or(0, |it| it as i64),
        profile.id,
        profile.search_text(),
    )
}

fn pairs(profile: &Profile) -> BTreeSet<Vec<u8>> {
    profile
        .metadata
        .iter()
        .flat_map(|it| it.iter())
        .map(|(key, value)| pair_hash(key, value))
        .collect()
}
