//! Finds the payee of a payment by an address such as `bob*bravo` and a name.

mod names;
mod words;

use std::fmt;
use std::str::FromStr;

use thiserror::Error;
use tributary_client::messages::{PayeeCheck, PayeeQuestion};
use tributary_client::{
    AccountId, AskError, AssetCode, Client, InstitutionId, Key, Payment, PaymentId,
};
use tributary_database::names::name_of_text;

pub use self::names::{Likeness, compare_names};

pub const ADDRESS_CHARACTERS_MAX: usize = 255;

/// An account's name can contain `*`, so the last one counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    pub account: String,
    /// A name or a number.
    pub institution: String,
}

/// A payment whose payee is to be found.
pub struct Search<'a> {
    /// A customer. A merchant's key holds for one payee, so a retry could pay a second one.
    pub payer: AccountId,
    pub key: Option<Key>,
    pub id: Option<PaymentId>,
    pub institution: InstitutionId,
    pub question: &'a PayeeQuestion,
}

#[derive(Debug, Clone, Copy)]
pub struct FoundPayee {
    pub account: AccountId,
    pub needs_approval: bool,
    /// If the payee's institution has told it just now.
    pub currency: Option<AssetCode>,
}

#[derive(Debug, Error)]
pub enum PayeeError {
    #[error("{0}")]
    NotMatched(PayeeCheck),
    #[error("the key or id belongs to payment {0}, whose payee this address does not lead to now")]
    Used(PaymentId),
    #[error("the key or id belongs to payment {0}, and its address cannot be checked now ({1})")]
    Unconfirmed(PaymentId, String),
    #[error(transparent)]
    Ask(#[from] AskError),
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.chars().count() > ADDRESS_CHARACTERS_MAX || text.contains(char::is_control) {
            return Err(format!(
                "an address has at most {ADDRESS_CHARACTERS_MAX} printable characters"
            ));
        }
        match text.rsplit_once('*') {
            Some((account, institution)) if !account.is_empty() && !institution.is_empty() => {
                Ok(Self { account: account.to_owned(), institution: institution.to_owned() })
            }
            _ => Err("write an address as ACCOUNT*INSTITUTION, such as bob*bravo".to_owned()),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}*{}", self.account, self.institution)
    }
}

impl Address {
    pub fn question(&self, name: &str) -> PayeeQuestion {
        PayeeQuestion { account: self.account.clone(), name: name.to_owned() }
    }
}

/// Whether an account of this institution was opened under this text.
pub fn is_called(account: AccountId, institution: InstitutionId, text: &str) -> bool {
    name_of_text(text).is_ok_and(|(name, _)| account.is_named(institution, &name))
}

impl Search<'_> {
    /// A retry gets the payee of its first submission, also if the name has changed since or the other
    /// institution is down. That institution is asked again only if the address is not the account's name.
    pub async fn run(&self, client: &Client) -> Result<FoundPayee, PayeeError> {
        let first = self.first_submission(client).await?;
        let again = |account| Ok(FoundPayee { account, needs_approval: false, currency: None });
        if let Some(first) = first
            && is_called(first.credit, self.institution, &self.question.account)
        {
            return again(first.credit);
        }
        match (client.messages().check_payee(self.institution, self.question).await, first) {
            (PayeeCheck::Match { account, needs_approval, currency }, None) => {
                Ok(FoundPayee { account, needs_approval, currency })
            }
            (PayeeCheck::Match { account, .. }, Some(first)) if first.credit == account => {
                again(account)
            }
            (PayeeCheck::NotPossible { reason }, Some(first)) => {
                Err(PayeeError::Unconfirmed(first.id, reason))
            }
            (_, Some(first)) => Err(PayeeError::Used(first.id)),
            (other, None) => Err(PayeeError::NotMatched(other)),
        }
    }

    async fn first_submission(&self, client: &Client) -> Result<Option<Payment>, PayeeError> {
        let kept = match self.key {
            Some(key) => client.kept_key(key, self.payer, self.payer).await?,
            None => None,
        };
        let Some(id) = kept.map(|it| it.id).or(self.id) else { return Ok(None) };
        let found = client.payment_at(self.payer, id).await?.filter(|it| it.0.debit == self.payer);
        match (found, kept) {
            (None, Some(_)) => Err(PayeeError::Used(id)),
            // Any institution can cause a refusal under this id.
            (Some((_, at)), None) if at.receipt.code.is_refused() => Ok(None),
            (found, _) => Ok(found.map(|it| it.0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_star_ends_the_account() {
        let address: Address = "a*b*bravo".parse().unwrap();
        assert_eq!((address.account.as_str(), address.to_string().as_str()), ("a*b", "a*b*bravo"));
        for wrong in ["bob", "*bravo", "bob*", "bo\nb*bravo", &format!("{}*b", "a".repeat(254))] {
            assert!(wrong.parse::<Address>().is_err(), "{wrong}");
        }
    }
}
