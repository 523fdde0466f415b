//! Reads and closes the alerts in the institution's database, and shows them as JSON and as events.

use std::fmt;
use std::str::FromStr;

use serde::Serialize;
use tributary_alerts::{Alert, Pattern};
use tributary_client::{AccountId, AccountStatus, Amount, AssetCode, InvalidCursor, PaymentId};
use tributary_database::alerts::{AlertRange, AlertRow};
use tributary_database::{Database, Decision, Error, Reason};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use super::ShownDecision;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// In the order of [`Pattern`].
pub(crate) const EVENT_TYPES: [&str; Pattern::ALL.len()] =
    ["alert.many_payers", "alert.below_limit", "alert.pass_through", "alert.cycle"];

#[derive(Debug, Clone)]
pub struct StoredAlert {
    pub cursor: AlertCursor,
    pub alert: Alert,
    pub closed: Option<Decision>,
    pub has_blocked: bool,
}

/// An alert's number in the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AlertCursor(pub i64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlertState {
    Open,
    Closed,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Alert)]
pub struct ShownAlert {
    id: String,
    /// `many_payers`, `below_limit`, `pass_through` or `cycle`.
    pattern: &'static str,
    /// `open` or `closed`.
    state: &'static str,
    #[schema(value_type = String)]
    account: AccountId,
    /// Of the pattern's last payment.
    #[schema(format = DateTime)]
    time: String,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// For `below_limit`: the limit that the last amount was just below.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    limit_amount: Option<Amount>,
    /// It also counts those that `payments` leaves out.
    payment_count: usize,
    /// Oldest first: at most 100, and none between other institutions.
    payments: Vec<AlertPayment>,
    /// Reading with `after` set to this goes on with the next alert.
    cursor: String,
    /// Whether the account was frozen when the alert was closed.
    blocked: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    decision: Option<ShownDecision>,
}

#[derive(Serialize, ToSchema)]
struct AlertPayment {
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    #[schema(value_type = String)]
    payer: AccountId,
    #[schema(value_type = String)]
    payee: AccountId,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    /// When it reached the payee.
    #[schema(format = DateTime)]
    time: String,
}

/// What a webhook with `alerts` gets.
#[derive(Serialize, ToSchema)]
pub struct AlertEvent {
    /// The same whenever it is delivered.
    pub id: String,
    /// `alert.` and the pattern.
    pub r#type: &'static str,
    #[schema(format = DateTime)]
    timestamp: String,
    pub cursor: String,
    data: ShownAlert,
}

pub async fn list(
    database: &Database,
    state: Option<AlertState>,
    range: AlertRange,
    limit: usize,
) -> Result<Vec<StoredAlert>, Error> {
    let rows = database.alerts(state.map(|it| it == AlertState::Closed), range, limit).await?;
    rows.into_iter().map(StoredAlert::of).collect()
}

pub async fn find(database: &Database, id: &str) -> Result<Option<StoredAlert>, Error> {
    database.alert(id).await?.map(StoredAlert::of).transpose()
}

/// For the log of acts.
#[must_use]
pub const fn action(blocks: bool) -> &'static str {
    if blocks { "block the account of an alert" } else { "close an alert" }
}

impl Caller {
    pub async fn alerts(
        &self,
        state: Option<AlertState>,
        range: AlertRange,
        limit: usize,
    ) -> Result<Vec<StoredAlert>, Problem> {
        self.require(Scope::Alerts)?;
        Ok(list(&self.api.database, state, range, limit).await?)
    }

    pub async fn alert(&self, id: &str) -> Result<StoredAlert, Problem> {
        self.require(Scope::Alerts)?;
        find(&self.api.database, id)
            .await?
            .ok_or_else(|| Code::NotFound.because("no alert has this id"))
    }

    pub fn may_block(&self) -> Result<(), Problem> {
        self.require(Scope::Accounts).or_else(|_| self.require(Scope::Compliance))
    }

    /// The account is frozen first, so an alert never says so wrongly. A repetition changes nothing, also
    /// after the account was reopened.
    pub async fn close_alert(
        &self,
        id: &str,
        blocks: bool,
        reason: &Reason,
    ) -> Result<StoredAlert, Problem> {
        let stored = self.alert(id).await?;
        if blocks && !stored.has_blocked {
            self.may_block()?;
            self.apply_status(stored.alert.account, AccountStatus::Frozen).await?;
        }
        self.api.database.close_alert(id, blocks, &self.decision(reason)).await?;
        self.alert(id).await
    }
}

impl StoredAlert {
    fn of(row: AlertRow) -> Result<Self, Error> {
        let alert = serde_json::from_str(&row.content);
        let alert =
            alert.map_err(|error| Error::Damaged(format!("alert {}: {error}", row.number)))?;
        Ok(Self {
            cursor: AlertCursor(row.number),
            alert,
            closed: row.closed,
            has_blocked: row.has_blocked,
        })
    }

    #[must_use]
    pub const fn state(&self) -> &'static str {
        if self.closed.is_some() { "closed" } else { "open" }
    }
}

impl From<StoredAlert> for ShownAlert {
    fn from(stored: StoredAlert) -> Self {
        let (state, alert) = (stored.state(), stored.alert);
        let payments = alert.payments.iter().map(|it| AlertPayment {
            id: it.id,
            payer: it.payer,
            payee: it.payee,
            amount: it.amount,
            time: iso(it.time),
        });
        Self {
            payments: payments.collect(),
            id: alert.id,
            pattern: alert.pattern.as_str(),
            state,
            account: alert.account,
            time: iso(alert.time),
            currency: alert.asset.code,
            limit_amount: alert.limit,
            payment_count: alert.payment_count,
            cursor: stored.cursor.to_string(),
            blocked: stored.has_blocked,
            decision: stored.closed.map(Into::into),
        }
    }
}

impl From<StoredAlert> for AlertEvent {
    /// It shows the alert as it was raised, so each delivery has the same body.
    fn from(stored: StoredAlert) -> Self {
        let r#type = EVENT_TYPES[stored.alert.pattern as usize];
        let data = ShownAlert::from(StoredAlert { closed: None, has_blocked: false, ..stored });
        Self {
            id: format!("evt_{}", data.id),
            r#type,
            timestamp: data.time.clone(),
            cursor: data.cursor.clone(),
            data,
        }
    }
}

impl AlertCursor {
    pub(crate) const PREFIX: &str = "alerts_";
}

impl fmt::Display for AlertCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", Self::PREFIX, self.0)
    }
}

impl FromStr for AlertCursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let number = text.strip_prefix(Self::PREFIX).and_then(|it| it.parse().ok());
        number.filter(|it| *it >= 0).map(Self).ok_or(InvalidCursor)
    }
}

impl FromStr for AlertState {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "open" => Ok(Self::Open),
            "closed" => Ok(Self::Closed),
            _ => Err("the states are open and closed"),
        }
    }
}
