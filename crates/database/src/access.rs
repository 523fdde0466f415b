//! API keys, people with their sessions, and the log of their acts.

mod acts;
mod keys;
mod people;
mod sessions;

pub use acts::Act;
pub use keys::{KeyRow, KeysVersion};
pub use people::{Credentials, Invitation, PersonRow};
pub use sessions::SessionRow;
