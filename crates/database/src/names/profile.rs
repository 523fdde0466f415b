//! What is stored about one account, and which writer may change what.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountClass, AccountId, AccountName, InstitutionId, Slot};

use super::spelling::account_of;
use crate::texts::{Description, Metadata};

/// An account's id with slot 0. So it follows from the name, whichever slot a placement rule chose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProfileKey(pub(crate) AccountId);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Profile {
    pub name: Option<AccountName>,
    /// The text that `name` is a hash of.
    pub name_text: Option<String>,
    pub display_name: Option<String>,
    pub description: Option<Description>,
    pub metadata: Option<Metadata>,
    /// Whether this merchant may see its customers' names and metadata.
    pub sees_customers: bool,
    pub(super) origin: Origin,
    /// The widest erasure so far. Only a [`Change`] sets again what it has removed.
    pub erased: Option<Erasure>,
    /// Known after a [`Change`]. It leads to an account whose name is unknown.
    pub id: Option<AccountId>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Profiles(pub(crate) BTreeMap<ProfileKey, Profile>);

/// The numbers are stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// A file does not say whether a name is a customer's or a merchant's, so both get a profile.
    #[default]
    File = 0,
    Opening = 1,
    /// A caller has set texts. A repeated opening changes none.
    Change = 2,
}

/// The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Erasure {
    /// With the text that the name is a hash of.
    DisplayName = 1,
    /// All texts, and a customer's name. A merchant's name is in the ledger.
    All = 2,
}

/// The name of an account that is being opened or imported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewName {
    pub is_merchant: bool,
    pub name: AccountName,
    pub display_name: Option<String>,
}

/// `None` leaves a field as it is, and `Some(None)` removes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Change {
    pub display_name: Option<Option<String>>,
    pub description: Option<Option<Description>>,
    pub metadata: Option<Metadata>,
    pub sees_customers: Option<bool>,
}

impl ProfileKey {
    pub fn of(account: AccountId) -> Self {
        Self::with_class(account.class(), account)
    }

    pub fn named(class: AccountClass, institution: InstitutionId, name: &AccountName) -> Self {
        Self(AccountId::named(class, institution, name, Slot::new(0).expect("the first slot")))
    }

    /// For a cursor. It is not the id of the account.
    pub const fn as_id(self) -> AccountId {
        self.0
    }

    pub fn is_merchant(self) -> bool {
        self.0.class() == AccountClass::Hf
    }

    /// The customer and the merchant of this name.
    pub fn namesakes(self) -> [Self; 2] {
        [AccountClass::User, AccountClass::Hf].map(|class| Self::with_class(class, self.0))
    }

    fn with_class(class: AccountClass, account: AccountId) -> Self {
        let mut bytes = account.get().to_be_bytes();
        bytes[..3].copy_from_slice(&[class as u8, 0, 0]);
        Self(AccountId::from_u128(u128::from_be_bytes(bytes)).expect("every class has slot 0"))
    }
}

impl Profile {
    /// The name as the account was opened with it.
    pub fn name_as_sent(&self) -> Option<&str> {
        self.name_text.as_deref().or(self.name.as_ref().map(AccountName::as_str))
    }

    /// What people call the account.
    pub fn label(&self) -> Option<&str> {
        self.display_name.as_deref().or(self.name_as_sent())
    }

    /// Whether the step from `old` to this profile has removed a name.
    pub(crate) fn erases_name_of(&self, old: &Self) -> bool {
        self.erased > old.erased || old.display_name.is_some() && self.display_name.is_none()
    }

    pub(super) fn search_text(&self) -> String {
        let display_name =
            self.display_name.as_deref().filter(|it| Some(*it) != self.name_as_sent());
        let parts =
            [self.name_as_sent(), display_name, self.description.as_ref().map(|it| it.as_str())];
        Vec::from_iter(parts.into_iter().flatten()).join("\n").to_lowercase()
    }

    /// Fills only what was never set or erased.
    pub(crate) fn add(&mut self, name: AccountName, text: Option<&str>, origin: Origin) {
        self.origin = self.origin.max(origin);
        if self.erased != Some(Erasure::All) {
            self.name = Some(name);
        }
        let Some(text) = text.filter(|_| self.erased.is_none()) else { return };
        self.display_name.get_or_insert_with(|| text.to_owned());
        if let Ok((derived, Some(text))) = account_of(text)
            && derived == name
        {
            self.name_text = Some(text);
        }
    }

    pub(super) fn change(&mut self, change: Change) {
        let has_texts = change.display_name.is_some()
            || change.description.is_some()
            || change.metadata.is_some();
        self.origin = self.origin.max(if has_texts { Origin::Change } else { Origin::Opening });
        if let Some(text) = change.display_name {
            if text.is_none() {
                self.erased = self.erased.max(Some(Erasure::DisplayName));
            }
            self.display_name = text;
        }
        if let Some(description) = change.description {
            self.description = description;
        }
        if let Some(metadata) = change.metadata {
            self.metadata = Some(metadata).filter(|it| !it.is_empty());
        }
        self.sees_customers = change.sees_customers.unwrap_or(self.sees_customers);
    }
}

impl Profiles {
    pub fn get(&self, account: AccountId) -> Option<&Profile> {
        self.0.get(&ProfileKey::of(account))
    }

    pub(crate) fn entry(&mut self, key: ProfileKey) -> &mut Profile {
        self.0.entry(key).or_default()
    }

    pub(crate) fn erase(&mut self, key: ProfileKey, erasure: Erasure) {
        let profile = self.entry(key);
        (profile.name_text, profile.display_name) = (None, None);
        profile.erased = profile.erased.max(Some(erasure));
        if erasure == Erasure::All {
            (profile.description, profile.metadata) = (None, None);
            profile.name = profile.name.filter(|_| key.is_merchant());
            self.drop_assumed_namesake(key);
        }
    }

    /// A file's line has turned out to be about `key`, so its other copy goes.
    pub(super) fn drop_assumed_namesake(&mut self, key: ProfileKey) {
        for other in key.namesakes().into_iter().filter(|it| *it != key) {
            if let Some(profile) = self.0.get_mut(&other).filter(|it| it.origin == Origin::File) {
                *profile = Profile { erased: profile.erased, ..Profile::default() };
            }
        }
    }
}

impl NewName {
    pub const fn customer(name: AccountName) -> Self {
        Self { is_merchant: false, name, display_name: None }
    }

    pub const fn merchant(name: AccountName) -> Self {
        Self { is_merchant: true, name, display_name: None }
    }

    pub fn key(&self, institution: InstitutionId) -> ProfileKey {
        let class = if self.is_merchant { AccountClass::Hf } else { AccountClass::User };
        ProfileKey::named(class, institution, &self.name)
    }
}

impl Change {
    pub fn removes_text(&self) -> bool {
        self.display_name == Some(None)
            || self.description == Some(None)
            || self.metadata.as_ref().is_some_and(|it| it.is_empty())
    }
}
