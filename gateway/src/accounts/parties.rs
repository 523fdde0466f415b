//! What the names of payer and payee mean: the payment's kind decides, or else the type sent.

use serde::{Deserialize, Serialize};
use tributary_client::{AccountClass, AccountId, AccountName, PaymentKind};
use utoipa::ToSchema;

use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::Parsed;

const KINDS: &str = "a `payment` goes from a customer to a merchant, a `payout` back, and a \
                     `transfer` between two of one type; `issue` and `redeem` have the issuer at \
                     one end";

/// It decides what the names mean. `payment`: from a customer to a merchant. `payout`: from a
/// merchant to a customer, naming no payment. `transfer`: between two customers or two merchants.
/// `issue`: a deposit, by which money enters. `redeem`: a withdrawal, by which money leaves for a
/// bank. In the last three a name is a customer's, unless `payer_type` or `payee_type` says otherwise.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    #[default]
    Payment,
    Payout,
    Transfer,
    Issue,
    Redeem,
}

/// A customer and a merchant can have the same name. The issuer is the other end of an `issue` or
/// a `redeem`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum AccountType {
    Customer,
    Merchant,
    Issuer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Payer,
    Payee,
}

/// One side of a payment, as a request gives it.
#[derive(Debug, Clone, Copy)]
pub struct Party {
    pub side: Side,
    pub account: Option<Account>,
    pub sent_type: Option<AccountType>,
}

/// The name or id of either a customer or a merchant.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `customer` or `merchant`")]
pub struct TypedAccount {
    #[schema(value_type = Option<String>)]
    customer: Option<Parsed<Account>>,
    #[schema(value_type = Option<String>)]
    merchant: Option<Parsed<Account>>,
}

impl TypedAccount {
    pub fn checked(&self, field: &str) -> Result<(AccountClass, Account), Problem> {
        match (&self.customer, &self.merchant) {
            (Some(customer), None) => Ok((AccountClass::User, customer.0)),
            (None, Some(merchant)) => Ok((AccountClass::Hf, merchant.0)),
            _ => {
                Err(Code::InvalidRequest.because("send either `customer` or `merchant`").at(field))
            }
        }
    }

    pub async fn find(&self, caller: &Caller, field: &str) -> Result<AccountId, Problem> {
        let (class, account) = self.checked(field)?;
        caller.account_of(class, account).await.map_err(|it| it.at(field))
    }
}

impl Kind {
    /// `None` where it can be a customer or a merchant.
    const fn type_of(self, side: Side) -> Option<AccountType> {
        match (self, side) {
            (Self::Payment, Side::Payer) | (Self::Payout, Side::Payee) => {
                Some(AccountType::Customer)
            }
            (Self::Payment, Side::Payee) | (Self::Payout, Side::Payer) => {
                Some(AccountType::Merchant)
            }
            (Self::Issue, Side::Payer) | (Self::Redeem, Side::Payee) => Some(AccountType::Issuer),
            _ => None,
        }
    }
}

impl From<Kind> for PaymentKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Payment => Self::Payment,
            Kind::Payout => Self::Payout,
            Kind::Transfer => Self::Transfer,
            Kind::Issue => Self::Issue,
            Kind::Redeem => Self::Redeem,
        }
    }
}

impl AccountType {
    pub fn of(account: AccountId) -> Self {
        match account.class() {
            AccountClass::User => Self::Customer,
            AccountClass::Hf => Self::Merchant,
            _ => Self::Issuer,
        }
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Customer => "customer",
            Self::Merchant => "merchant",
            Self::Issuer => "issuer",
        }
    }

    /// Checks a type that was sent where only this one is possible.
    pub fn check(self, sent: Option<Self>, field: &str) -> Result<(), Problem> {
        match sent {
            Some(other) if other != self => Err(Code::InvalidRequest
                .because(format!("it must be `{}`", self.as_str()))
                .at(field)),
            _ => Ok(()),
        }
    }
}

impl Side {
    pub const fn field(self) -> &'static str {
        match self {
            Self::Payer => "payer",
            Self::Payee => "payee",
        }
    }

    pub const fn ambiguity_warning(self) -> &'static str {
        match self {
            Self::Payer => {
                "`payer` names a customer and a merchant, and was taken for the customer: send `payer_type` to choose"
            }
            Self::Payee => {
                "`payee` names a customer and a merchant, and was taken for the customer: send `payee_type` to choose"
            }
        }
    }

    pub const fn type_field(self) -> &'static str {
        match self {
            Self::Payer => "payer_type",
            Self::Payee => "payee_type",
        }
    }
}

impl Party {
    /// Whether its id or the type sent makes it a merchant.
    pub fn is_merchant(self) -> bool {
        self.sent_type == Some(AccountType::Merchant)
            || matches!(self.account, Some(Account::Id(id)) if id.class() == AccountClass::Hf)
    }

    /// Its name, if that stands for a customer.
    pub fn customer_name(self, kind: Kind) -> Option<AccountName> {
        let Some(Account::Name(name)) = self.account else { return None };
        matches!(self.wanted_type(kind), Ok(None | Some(AccountType::Customer))).then_some(name)
    }

    /// Its name, if that stands for a customer only because the request gives no type.
    pub const fn untyped_name(self, kind: Kind) -> Option<AccountName> {
        match (kind.type_of(self.side), self.sent_type, self.account) {
            (None, None, Some(Account::Name(name))) => Some(name),
            _ => None,
        }
    }

    /// `None` stands for the issuer.
    pub async fn find(self, caller: &Caller, kind: Kind) -> Result<Option<AccountId>, Problem> {
        let wanted = self.wanted_type(kind)?;
        let invalid = |rule| Code::InvalidRequest.because(rule).at(self.side.field());
        let account = match (self.account, wanted == Some(AccountType::Issuer)) {
            (None, true) => return Ok(None),
            (Some(account), false) => account,
            (None, false) => return Err(invalid("the field is missing")),
            (Some(_), true) => return Err(invalid("leave it out: it is the issuer")),
        };
        let found = match wanted {
            Some(AccountType::Merchant) => caller.merchant(account).await,
            Some(_) => caller.customer(account).await,
            None => caller.customer_or_merchant(account).await,
        };
        found.map(Some).map_err(|problem| self.with_other_way(problem, kind))
    }

    fn wanted_type(self, kind: Kind) -> Result<Option<AccountType>, Problem> {
        let fits =
            |sent| kind.type_of(self.side).map_or(sent != AccountType::Issuer, |it| it == sent);
        if !self.sent_type.is_none_or(fits) {
            let rule = format!("it does not fit `kind`: {KINDS}");
            return Err(Code::InvalidRequest.because(rule).at(self.side.type_field()));
        }
        Ok(kind.type_of(self.side).or(self.sent_type))
    }

    /// Tells how to name an account of the other type. Whether one exists is not looked up.
    fn with_other_way(self, problem: Problem, kind: Kind) -> Problem {
        let (problem, field) = (problem.at(self.side.field()), self.side.type_field());
        match (kind.type_of(self.side), self.sent_type) {
            _ if !problem.is(Code::UnknownAccount) => problem,
            (Some(_), _) => problem.and(format!("`kind` decides what a name means: {KINDS}")),
            (None, Some(AccountType::Merchant)) => {
                problem.and(format!("for a customer, send `{field}` as `customer`"))
            }
            (None, _) => problem.and(format!("for a merchant, send `{field}` as `merchant`")),
        }
    }
}

/// A transfer whose request has types is checked before the chain refuses it and keeps its key.
pub fn check_same_type(payer: Party, payee: Party) -> Result<(), Problem> {
    let has_types = payer.sent_type.or(payee.sent_type).is_some();
    if !has_types || payer.is_merchant() == payee.is_merchant() {
        return Ok(());
    }
    let side = if payer.is_merchant() { Side::Payee } else { Side::Payer };
    let rule = "a `transfer` is between two customers or two merchants: for merchants, send both \
                `payer_type` and `payee_type` as `merchant`";
    Err(Code::InvalidRequest.because(rule).at(side.type_field()))
}
