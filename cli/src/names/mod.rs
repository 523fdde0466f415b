//! Accounts as people name them: `find` goes from a name to the account, [`labels`] back.

pub mod customers;
pub mod display;
mod find;

use std::path::Path;

pub use find::{
    Found, Name, asset, check_no_merchant, find, find_customer, find_merchant, institutions, own,
};
use tributary_client::Client;
pub use tributary_import::rows::parse_currency;
pub use tributary_reports::ISSUER;
use tributary_reports::Labels;

/// With the names of the customers that were opened from this directory.
pub fn labels(client: &Client, root: &Path) -> Labels {
    let root = root.to_owned();
    Labels::new(client.clone(), Box::new(move || customers::read(&root)))
}
