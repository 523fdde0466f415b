//! Asks the payee's institution whose account an address is, and whether it takes a payment. The bodies are JSON, so
//! that a webhook can answer.

use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{MessageError, Messages, Reply};
use crate::{AccountClass, AccountId, Amount, AssetCode, InstitutionId};

/// The topic of a [`PayeeQuestion`]. The reply is a [`PayeeCheck`].
pub const PAYEE_TOPIC: &str = "payee.verify";
/// The topic of an [`ApprovalQuestion`]. Any reply that is no refusal approves.
pub const APPROVAL_TOPIC: &str = "payment.approve";
/// Of a name or a reason that another institution has written.
const SHOWN_CHARACTERS_MAX: usize = 200;

/// Whether an account belongs to a party of this name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PayeeQuestion {
    /// What the payee's institution calls the account, such as its name or an IBAN.
    pub account: String,
    /// The payee's name, as the payer has given it.
    pub name: String,
}

/// The answer to a [`PayeeQuestion`]. Only a match tells the account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "snake_case")]
pub enum PayeeCheck {
    /// It is the payee's name.
    Match {
        /// A customer or a merchant of the institution that was asked.
        account: AccountId,
        /// Whether [`Messages::ask_approval`] must precede a payment.
        #[serde(default)]
        needs_approval: bool,
        /// That of the account, if the institution tells it. A payer in another currency needs it for a quote.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        currency: Option<AssetCode>,
    },
    /// The payer decides whether this is the party that it means, and then asks again with this name.
    CloseMatch {
        /// The name that the institution has.
        name: String,
    },
    /// The account has another name or none, or it does not exist.
    NoMatch,
    /// The institution has not answered the question. That says nothing about the account.
    NotPossible {
        /// For people.
        reason: String,
    },
}

/// A payment that is about to be made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalQuestion {
    /// An account of the sender.
    pub payer: AccountId,
    /// The account of a [`PayeeCheck::Match`].
    pub payee: AccountId,
    /// In minor units.
    pub amount: Amount,
    /// That of the amount.
    pub currency: AssetCode,
    /// The pacs.008 that orders the payment, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub document: Option<String>,
}

/// Do not pay.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NotApproved {
    /// With the institution's reason.
    #[error("the payee's institution has declined the payment: {0}")]
    Declined(String),
    /// It can be asked again.
    #[error("the payee's institution must approve the payment, and has not answered: {0}")]
    Unanswered(MessageError),
}

impl Messages<'_> {
    /// Asks the payee's institution about an account and a name. It moves no money.
    pub async fn check_payee(&self, at: InstitutionId, question: &PayeeQuestion) -> PayeeCheck {
        match self.ask(at, PAYEE_TOPIC, question).await {
            Ok(reply) => PayeeCheck::of_reply(at, &reply),
            Err(error) => PayeeCheck::NotPossible { reason: shown(&error.to_string()) },
        }
    }

    /// Asks the payee's institution whether it takes a payment.
    ///
    /// # Errors
    /// [`NotApproved`].
    pub async fn ask_approval(&self, question: &ApprovalQuestion) -> Result<(), NotApproved> {
        match self.ask(question.payee.institution(), APPROVAL_TOPIC, question).await {
            Ok(reply) if reply.is_refusal => {
                Err(NotApproved::Declined(shown(&String::from_utf8_lossy(&reply.body))))
            }
            Ok(_) => Ok(()),
            Err(error) => Err(NotApproved::Unanswered(error)),
        }
    }

    async fn ask(
        &self,
        to: InstitutionId,
        topic: &str,
        question: &(impl Serialize + Sync),
    ) -> Result<Reply, MessageError> {
        let body = serde_json::to_vec(question).expect("no map has other keys than text");
        let message = self.draft(to, topic.parse().expect("a topic"), body);
        Ok(self.send(message).await?.reply.reply)
    }
}

impl PayeeCheck {
    /// The field `result` of its JSON.
    #[must_use]
    pub const fn result(&self) -> &'static str {
        match self {
            Self::Match { .. } => "match",
            Self::CloseMatch { .. } => "close_match",
            Self::NoMatch => "no_match",
            Self::NotPossible { .. } => "not_possible",
        }
    }

    /// An institution speaks only for its own accounts.
    fn of_reply(from: InstitutionId, reply: &Reply) -> Self {
        let not_possible = |reason: &str| Self::NotPossible { reason: shown(reason) };
        if reply.is_refusal {
            return not_possible(&String::from_utf8_lossy(&reply.body));
        }
        match serde_json::from_slice(&reply.body) {
            Ok(Self::Match { account, .. })
                if account.institution() != from
                    || !matches!(account.class(), AccountClass::User | AccountClass::Hf) =>
            {
                not_possible("the institution has named no customer or merchant of its own")
            }
            Ok(Self::CloseMatch { name }) => Self::CloseMatch { name: shown(&name) },
            Ok(Self::NotPossible { reason }) => not_possible(&reason),
            Ok(other) => other,
            Err(_) => not_possible("the institution's reply is no answer to a check"),
        }
    }
}

impl fmt::Display for PayeeCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Match { account, .. } => write!(f, "match: the account is {account}"),
            Self::CloseMatch { name } => write!(f, "close match: the account belongs to {name}"),
            Self::NoMatch => f.write_str("no match: no account has this address and name"),
            Self::NotPossible { reason } => write!(f, "not possible: {reason}"),
        }
    }
}

/// Another institution's text must not control a terminal, turn the text after it, or break XML.
pub(crate) fn shown(text: &str) -> String {
    let is_harmful = |it: char| {
        it.is_control()
            || matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
    };
    let characters = text.chars().take(SHOWN_CHARACTERS_MAX);
    characters.map(|it| if is_harmful(it) { ' ' } else { it }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AssetId, ChainId, Slot};

    #[test]
    fn a_reply_names_only_an_account_of_its_sender_and_harmless_text() {
        let [bravo, other] = [2, 3].map(InstitutionId::new);
        let read = |body: &str| {
            PayeeCheck::of_reply(bravo, &Reply { is_refusal: false, body: body.into() })
        };
        let named = |account| read(&format!(r#"{{"result":"match","account":"{account}"}}"#));
        let (name, slot) = ("bob".parse().unwrap(), Slot::new(1).unwrap());
        let [account, foreign] =
            [bravo, other].map(|it| AccountId::named(AccountClass::User, it, &name, slot));
        let found = PayeeCheck::Match { account, needs_approval: false, currency: None };
        assert_eq!(named(account), found);
        let issuer = AccountId::issuer(bravo, AssetId::new(1), ChainId::new(1));
        for wrong in [named(foreign), named(issuer), read("ok")] {
            assert_eq!(wrong.result(), "not_possible");
        }
        let close = read(r#"{"result":"close_match","name":"a\u001b[2J\u202eb"}"#);
        assert_eq!(close, PayeeCheck::CloseMatch { name: "a [2J b".to_owned() });
    }
}
