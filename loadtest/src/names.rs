//! The names of the load test's accounts and merchants.

use std::fmt::{self, Display};

use anyhow::Result;
use tributary_client::AccountName;

use crate::arguments::Signed;

const PREFIX: &str = "loadtest-";

/// Whether the load test gives this name to an account or merchant: `loadtest-u7`, `loadtest-o7`,
/// `loadtest-m7`.
///
/// False for the short names of earlier versions, such as `lm7`. A real merchant can have such a
/// name, and must not vanish from a list.
#[must_use]
pub fn is_loadtest_name(name: &str) -> bool {
    let number = name.strip_prefix(PREFIX).and_then(|rest| rest.strip_prefix(['u', 'o', 'm']));
    number.is_some_and(|text| text.parse::<u64>().is_ok_and(|number| number.to_string() == text))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Names {
    Current,
    /// `lu7`, `lo7`, `lm7`: earlier versions opened these, and `--setup done` still finds them.
    Short,
}

impl Names {
    /// Accounts with an owner have other names than those without, because an owner cannot be
    /// added to an open account.
    pub fn user(self, signed: Signed, number: usize) -> Result<AccountName> {
        self.name(if signed == Signed::Owner { 'o' } else { 'u' }, number)
    }

    pub fn merchant(self, number: usize) -> Result<AccountName> {
        self.name('m', number)
    }

    /// The name of a user without an owner, to be written without an allocation.
    pub fn show_user(self, number: usize) -> impl Display {
        self.show('u', number)
    }

    fn name(self, kind: char, number: usize) -> Result<AccountName> {
        Ok(self.show(kind, number).to_string().parse()?)
    }

    fn show(self, kind: char, number: usize) -> impl Display {
        let prefix = match self {
            Self::Current => PREFIX,
            Self::Short => "l",
        };
        fmt::from_fn(move |f| write!(f, "{prefix}{kind}{number}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_names_that_are_given_are_recognised() {
        let names = Names::Current;
        let users = [Signed::Owner, Signed::FrontEnd].map(|signed| names.user(signed, 0));
        for name in users.into_iter().chain([names.merchant(usize::MAX)]) {
            assert!(is_loadtest_name(name.unwrap().as_str()));
        }
        for other in ["", "m1", "lm358", "loadtest-m", "loadtest-m01", "loadtest-music"] {
            assert!(!is_loadtest_name(other), "{other}");
        }
    }
}
