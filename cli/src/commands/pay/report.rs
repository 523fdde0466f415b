//! What a submission tells scripts and people: the result, the next step and the exit code.

use std::process::ExitCode;

use anyhow::Result;
use serde_json::json;
use tributary_client::{
    Balance, Client, Detail, Money, Outcome, OutcomeCode, PayError, PaymentId, Receipt,
};
use tributary_service::with_causes;

use super::submit::{Prepared, Submission};
use crate::commands::currency;
use crate::connect::quoted;
use crate::exit::{UNKNOWN, tell};
use crate::output::{Extended, Format, Rows, cells, print, print_line};
use crate::times::{iso, period_text};

const COLUMNS: &[&str] = &[
    "id", "outcome", "replay", "chain", "height", "index", "detail", "status", "amount",
    "currency", "payer", "payee", "position", "reason", "legs",
];
const IN_TABLE: &[&str] = &["outcome", "amount", "payer", "payee", "chain", "position", "id"];

/// The results of [`tributary_client::Client::pay_one`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Paid,
    Held,
    Voided,
    Refused,
    Pending,
    Unknown,
    NotAccepted,
}

impl Status {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Paid => "paid",
            Self::Held => "held",
            Self::Voided => "voided",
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
    /// Each payee with its amount.
    legs: Vec<(String, Money)>,
}

impl Report {
    /// The outcome is unknown all the same: this can be the retry of an earlier command.
    pub fn not_submitted(
        (payer, payee): (String, String),
        id: Option<PaymentId>,
        reason: String,
    ) -> Self {
        let (outcome, submitted, legs) = Default::default();
        Self { id, status: Status::Unknown, reason, outcome, payer, payee, submitted, legs }
    }

    pub fn unknown(client: &Client, prepared: &Prepared, reason: String) -> Self {
        let legs = prepared.request.legs();
        let (id, asset) = (legs[0].id, legs[0].asset);
        let total: Balance = legs.iter().map(|leg| Balance::from(leg.amount)).sum();
        let amounts = legs.iter().map(|leg| client.money(leg.amount, asset));
        let names = (prepared.payer.clone(), prepared.payees.join(","));
        Self {
            submitted: Some((client.money(total, asset), currency(client, asset))),
            legs: prepared.payees.iter().cloned().zip(amounts).collect(),
            ..Self::not_submitted(names, Some(id), reason)
        }
    }

    pub fn of(
        client: &Client,
        prepared: &Prepared,
        result: Result<(PaymentId, Outcome), PayError>,
    ) -> Self {
        let (id, status, outcome, reason) = match result {
            Ok((id, outcome)) => {
                let (status, reason) = carried_out(client, prepared, &outcome.receipt);
                (id, status, Some(outcome), reason)
            }
            Err(PayError::Refused { id, outcome, reason, .. }) => {
                (id, Status::Refused, Some(outcome), reason)
            }
            Err(PayError::Pending { id, outcome, .. }) => {
                (id, Status::Pending, Some(outcome), outcome.receipt.code.reason().to_owned())
            }
            Err(PayError::Unknown { id, reason, .. }) => (id, Status::Unknown, None, reason),
            Err(PayError::NotAccepted { id, outcome, reason, .. }) => {
                (id, Status::NotAccepted, outcome, reason)
            }
        };
        Self { id: Some(id), status, outcome, ..Self::unknown(client, prepared, reason) }
    }

    /// Prints the report. The exit code is that of the payment even if stdout fails: a payment that
    /// was made must never look refused.
    pub fn finish(&self, submission: &Submission<'_>) -> ExitCode {
        let Submission { root, options, format, .. } = *submission;
        let is_open = matches!(self.status, Status::Pending | Status::Unknown);
        let ask = |id| format!("tributary payment {id} --cluster {}", quoted(root));
        // An earlier command with the same key had another id. This id would not tell of that.
        let has_own_id = options.key.is_none() || self.status == Status::Pending;
        let ask = self.id.filter(|_| is_open && has_own_id).map(ask);
        if let Err(error) = self.print(ask.as_deref(), format) {
            tell(&format!(
                "error: {}; the status is {}",
                with_causes(error.as_ref()),
                self.status.as_str()
            ));
        }
        if let Some(sentence) = self.sentence() {
            tell(&sentence);
        }
        match self.outcome.map(|outcome| outcome.receipt.detail()) {
            Some(Detail::Refunded(sum)) => {
                tell(&format!("For a further refund, add: --refunded-before {sum}"))
            }
            Some(Detail::LongestMs(ms)) => tell(&format!("The limit is {}.", period_text(ms))),
            _ => {}
        }
        if let Some(ask) = ask {
            tell(&format!("This tells what became of it: {ask}"));
        }
        match self.id.filter(|_| !submission.is_repeatable()) {
            _ if !is_open => {}
            Some(id) => tell(&format!("To retry without paying twice, add: --id {id}")),
            None => tell("To retry without paying twice, repeat the same command."),
        }
        match self.status {
            Status::Paid | Status::Held | Status::Voided => ExitCode::SUCCESS,
            Status::Pending if !options.require_final => ExitCode::SUCCESS,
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
            Status::Held => "Held",
            Status::Voided => "Voided",
            Status::Refused if self.outcome?.receipt.replay => {
                "Not paid, as the first time with this id or key"
            }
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
        let leg_json = |(id, payee, money): (_, _, &Money)| json!({ "id": id, "payee": payee, "amount": money.minor() });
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
            "legs": self.paid_legs().map(leg_json).collect::<Vec<_>>(),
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
            self.paid_legs().map(|(id, ..)| id.to_string()).collect::<Vec<_>>().join(" "),
        ]);
        print(format, &rows, &Extended { first, more })?;
        for (id, payee, money) in self.paid_legs().filter(|_| format == Format::Table) {
            print_line!("   leg {id}: {money} to {payee}")?;
        }
        Ok(())
    }

    /// The legs of a split that is paid. A refund names the id of its leg.
    fn paid_legs(&self) -> impl Iterator<Item = (PaymentId, &str, &Money)> {
        let split = self.id.filter(|_| self.status == Status::Paid && self.legs.len() > 1);
        let legs = (0..).zip(&self.legs);
        legs.filter_map(move |(number, (payee, money))| Some((split?.leg(number), &**payee, money)))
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
            Detail::HeldUntil(time) => format!("until {time} ms"),
            Detail::Remaining(rest) => format!("remaining {rest}"),
            Detail::Refunded(sum) => format!("refunded {sum}"),
            _ => return None,
        })
    }
}

/// The status of what was carried out, and what a hold or void did.
fn carried_out(client: &Client, prepared: &Prepared, receipt: &Receipt) -> (Status, String) {
    let status = match receipt.code {
        OutcomeCode::Held => Status::Held,
        OutcomeCode::Voided => Status::Voided,
        _ => return (Status::Paid, String::new()),
    };
    let asset = prepared.request.legs()[0].asset;
    let effect = match receipt.detail() {
        Detail::HeldUntil(time) => format!("it can be captured until {}", iso(time)),
        Detail::Remaining(rest) => format!("{} is released", client.money(rest, asset)),
        _ => "that was done before, and not again".to_owned(),
    };
    (status, effect)
}
