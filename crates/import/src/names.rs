//! From the text that names a party to the name of its account, by the rule that the API has too.

pub use tributary_database::names::{account_of, display_name};
