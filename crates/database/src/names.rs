//! The names, display names, descriptions and metadata of the institution's accounts.
//!
//! Only the ledger knows which accounts exist. An account can lack a [`Profile`], and a profile can
//! lack its account.

pub(crate) mod profile;
mod search;
mod spelling;
pub(crate) mod store;

pub use crate::compat::name_files::{FileId, FileProgress, erasure_mark};
pub use profile::{Change, Erasure, NewName, Profile, ProfileKey, Profiles};
pub use search::{Filter, ProfilePage};
pub use spelling::{
    DISPLAY_NAME_CHARACTERS_MAX, account_of, display_name, is_derived, is_meant_as_id, name_of_text,
};
