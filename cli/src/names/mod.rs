//! Accounts as people name them: `find` goes from a name to the account, `labels` back.

pub mod customers;
mod find;
mod labels;

pub use find::{
    Found, Name, asset, find, find_customer, find_merchant, institutions, own, parse_currency,
};
pub use labels::Labels;

/// Stands for the institution's issuer account, by which money enters and leaves.
pub const ISSUER: &str = "issuer";
