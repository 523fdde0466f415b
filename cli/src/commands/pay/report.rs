//! What `pay` tells scripts and people: the result, the next step and the exit code.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use serde_json::json;
use tributary_client::{Detail, Money, Outcome, OutcomeCode, Paid, PayError, PaymentId};

use super::{PayArguments, Prepared};
use crate::commands::currency;
use crate::connect::quoted;
use crate::exit::{UNKNOWN, tell};
use crate::output::{Extended, Format, Rows, cells, print};

const COLUMNS: &[&str] = &[
    "id", "outcome", "replay", "chain", "height", "index", "detail", "status", "amount",
    "currency", "payer", "payee", "position", "reason",
];
const IN_TABLE: &[&str] = &["outcome", "amount", "payer", "payee", "chain", "position", "id"];

/// The results of [`tributary_client::Client::pay_one`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Paid,
    Refused,
    Pending,
    Unknown,
    NotAccepted,
}

impl Status {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Paid => "paid",
            Self::Refused => "refused",
            Self::Pending => "pending",
            Self::Unknown => "unknown",
            Self::NotAccepted => "not_accepted",
        }
    }
}

pub struct Report {
    id: Option<PaymentId>,
    status: Status,
    reason: String,
    outcome: Option<Outcome>,
    payer: String,
    payee: String,
    /// Amount and currency; `None` if the command did not get as far as submitting.
    submitted: Option<(Money, String)>,
}

impl Report {
    /// The outcome is unknown all the same: this can be the retry of an earlier command.
    pub fn not_submitted(arguments: &PayArguments, id: Option<PaymentId>, reason: String) -> Self {
        let (payer, payee) = (arguments.from.to_string(), arguments.to.to_string());
        Self { id, status: Status::Unknown, reason, outcome: None, payer, payee, submitted: None }
    }

    pub fn unknown(Prepared { client, draft, payer, payee }: &Prepared, reason: String) -> Self {
        let (amount, asset) = (draft.payment().amount, draft.payment().asset);
        Self {
            id: Some(draft.id()),
            status: Status::Unknown,
            reason,
            outcome: None,
            payer: payer.clone(),
            payee: payee.clone(),
            submitted: Some((client.money(amount, asset), currency(client, asset))),
        }
    }

    pub fn of(prepared: &Prepared, result: Result<Paid, PayError>) -> Self {
        let (status, outcome, reason) = match result {
            Ok(paid) => (Status::Paid, Some(paid.outcome), String::new()),
            Err(PayError::Refused { outcome, reason, .. }) => {
                (Status::Refused, Some(outcome), reason)
            }
            Err(PayError::Pending { outcome, .. }) => {
                (Status::Pending, Some(outcome), outcome.receipt.code.reason().to_owned())
            }
            Err(PayError::Unknown { reason, .. }) => (Status::Unknown, None, reason),
            Err(PayError::NotAccepted { outcome, reason, .. }) => {
                (Status::NotAccepted, outcome, reason)
            }
        };
        Self { status, outcome, ..Self::unknown(prepared, reason) }
    }

    /// Prints the report. The exit code is that of the payment even if stdout fails: a payment that
    /// was made must never look refused.
    pub fn finish(&self, root: &Path, arguments: &PayArguments, format: Format) -> ExitCode {
        let is_open = matches!(self.status, Status::Pending | Status::Unknown);
        let ask = |id| format!("tributary payment {id} --cluster {}", quoted(root));
        let ask = self.id.filter(|_| is_open).map(ask);
        if let Err(error) = self.print(ask.as_deref(), format) {
            tell(&format!("error: {error:#}; the status is {}", self.status.as_str()));
        }
        if let Some(sentence) = self.sentence() {
            tell(&sentence);
        }
        if let Some(ask) = ask {
            tell(&format!("This tells what became of it: {ask}"));
        }
        match self.id.filter(|_| arguments.order.is_none() && arguments.id.is_none()) {
            _ if !is_open => {}
            Some(id) => tell(&format!("To retry without paying twice, add: --id {id}")),
            None => tell("To retry without paying twice, repeat the same command."),
        }
        match self.status {
            Status::Paid => ExitCode::SUCCESS,
            Status::Pending if !arguments.require_final => ExitCode::SUCCESS,
            Status::Pending | Status::Unknown => ExitCode::from(UNKNOWN),
            Status::Refused | Status::NotAccepted => ExitCode::FAILURE,
        }
    }

    fn sentence(&self) -> Option<String> {
        let what = match self.status {
            Status::Paid if self.outcome?.receipt.replay => {
                return Some("It was paid before, and was not paid again.".to_owned());
            }
            Status::Paid => return None,
            Status::Refused => "Not paid",
            Status::NotAccepted => "Not accepted",
            Status::Pending => "Not final yet",
            Status::Unknown if self.submitted.is_none() => "This command submitted nothing",
            Status::Unknown => "The outcome is unknown. It may be paid, now or later",
        };
        Some(format!("{what}: {}.", self.reason))
    }

    fn print(&self, ask: Option<&str>, format: Format) -> Result<()> {
        let receipt = self.outcome.map(|outcome| outcome.receipt);
        let (chain, position) = self.outcome.map(|it| (it.chain, it.position)).unzip();
        let outcome = receipt.map_or(self.status.as_str(), |receipt| receipt.code.as_str());
        let (money, currency) = self.submitted.clone().unzip();
        let detail = self.detail().unwrap_or_default();
        // Where the payment is, not where its repetition is.
        let executed_at = receipt.and_then(|it| it.first()).or(position).map(|it| it.to_string());
        let mut first = json!({
            "id": self.id,
            "outcome": outcome,
            "replay": receipt.map(|receipt| receipt.replay),
            "chain": chain,
            "height": position.map(|position| position.height()),
            "index": position.map(|position| position.index()),
            "detail": detail,
        });
        if receipt.is_some_and(|receipt| receipt.code == OutcomeCode::Expired) {
            first["never_executed"] = true.into();
        }
        let more = json!({
            "status": self.status.as_str(),
            "amount": money.as_ref().map(Money::minor),
            "currency": currency,
            "payer": self.payer,
            "payee": self.payee,
            "position": executed_at,
            "reason": self.reason,
            "submitted": self.submitted.is_some(),
            "ask": ask,
        });
        let mut rows = Rows::new(COLUMNS).in_table(IN_TABLE);
        rows.push(cells![
            self.id.map(|id| id.to_string()),
            outcome,
            receipt.map(|receipt| receipt.replay.to_string()),
            chain.map(|chain| chain.to_string()),
            position.map(|position| position.height().to_string()),
            position.map(|position| position.index().to_string()),
            detail,
            self.status.as_str(),
            money,
            currency,
            self.payer.as_str(),
            self.payee.as_str(),
            executed_at,
            self.reason.as_str(),
        ]);
        print(format, &rows, &Extended { first, more })
    }

    /// The numbers of a refusal, in minor units and milliseconds.
    fn detail(&self) -> Option<String> {
        Some(match self.outcome?.receipt.detail() {
            Detail::Available(available) => {
                format!("available {available}, needed {}", self.submitted.as_ref()?.0.minor())
            }
            Detail::BlockTime(time) => {
                format!("id time {} ms, block time {time} ms", self.id?.time())
            }
            Detail::RoutesVersion(version) => format!("route table version {version}"),
            _ => return None,
        })
    }
}
