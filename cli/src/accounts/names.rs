//! Accounts as people name them: `find` goes from a name to the account, [`labels`] back.

pub mod customers;
pub mod display;
mod find;
mod hurried;
mod party;
pub mod profile;

pub use customers::labels;
pub use find::{
    Found, Name, asset, find, find_customer, find_merchant, institutions, lacks_name, own,
    paying_customer,
};
pub use hurried::HurriedLabels;
pub use party::{Party, PartyType, find_party, merchant_to_pay, tell_of_namesakes};
pub use tributary_import::rows::parse_currency;
pub use tributary_reports::ISSUER;
