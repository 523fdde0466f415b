//! Accounts as people name them: `find` goes from a name to the account, [`labels`] back.

pub mod customers;
pub mod display;
mod find;
mod hurried;
mod party;

use std::path::Path;

pub use find::{Found, Name, asset, find, find_customer, find_merchant, institutions, own};
pub use hurried::HurriedLabels;
pub use party::{Party, PartyType, merchant_to_pay};
use tributary_client::Client;
pub use tributary_import::rows::parse_currency;
pub use tributary_reports::ISSUER;
use tributary_reports::Labels;

/// With the names of the customers that were opened from this directory.
pub fn labels(client: &Client, root: &Path) -> Labels {
    let root = root.to_owned();
    Labels::new(client.clone(), Box::new(move || customers::read(&root)))
}
