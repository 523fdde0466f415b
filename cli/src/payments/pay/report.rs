//! What a submission tells scripts and people: the result, the next step and the exit code.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use serde_json::json;
use tributary_client::{
    Client, Detail, Done, LookupError, Money, Outcome, OutcomeCode, PayError, Payment, PaymentId,
    Purpose, Status,
};
use tributary_reports::index::Index;
use tributary_reports::party_word;
use tributary_service::with_causes;

use super::columns::{
    COLUMNS, EXCHANGE_IN_TABLE, HOLD_IN_TABLE, IN_TABLE, TRANSACTION_IN_TABLE, VOID_IN_TABLE,
};
use super::related::{HoldFacts, Leg};
use super::submission::{Prepared, Submission};
use super::transaction::ShownLegs;
use crate::accounts::names::HurriedLabels;
use crate::commands::currency;
use crate::exit::{UNKNOWN, tell};
use crate::features::compliance::policy::effects::PolicyEffects;
use crate::features::exchange::amounts::Amounts;
use crate::output::{Extended, Format, Rows, cells, print, print_line, quoted};
use crate::times::iso;

const APPROVAL_ADVICE: &str =
    "Give --idempotency-key, and --approve-with or --approvals. --dry-run lists the signers.";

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
    /// Of the payer and the payee.
    types: Option<(&'static str, &'static str)>,
    /// The payment that has used the key for other content.
    first_id: Option<PaymentId>,
    other_legs: Vec<Leg>,
    /// What the command was to do: `paid`, `held` or `voided`.
    goal: Status,
    hold: HoldFacts,
    effects: PolicyEffects,
    exchange: Option<Amounts>,
    is_transaction: bool,
    /// What a transaction has booked, if that was read.
    booked: Option<ShownLegs>,
    /// The options that would get past a refusal.
    advice: Option<String>,
}

impl Report {
    /// The outcome is unknown all the same: this can be the retry of an earlier command.
    pub fn not_submitted(
        (payer, payee): (String, String),
        id: Option<PaymentId>,
        reason: String,
    ) -> Self {
        let (outcome, submitted, legs, types, first_id, other_legs, hold) = Default::default();
        let (status, goal) = (Status::Unknown, Status::Paid);
        Self {
            id,
            status,
            reason,
            outcome,
            payer,
            payee,
            submitted,
            legs,
            types,
            first_id,
            other_legs,
            goal,
            hold,
            effects: PolicyEffects::default(),
            exchange: None,
            is_transaction: false,
            booked: None,
            advice: None,
        }
    }

    pub fn unknown(client: &Client, prepared: &Prepared, reason: String) -> Self {
        let request = &prepared.request;
        let Payment { id, credit, asset, .. } = request.sent();
        let amounts = request.legs().map(|leg| client.money(leg.amount, asset));
        let names = (prepared.payer.clone(), prepared.payees.join(","));
        let (goal, void_of) = match &request.terms().purpose {
            Purpose::Hold { .. } | Purpose::Escrow(_) => (Status::Held, None),
            Purpose::Void(hold) => (Status::Voided, Some(*hold)),
            _ => (Status::Paid, None),
        };
        let report = Self {
            types: Some((party_word(Prepared::payer_of(request)), party_word(credit))),
            is_transaction: request.terms().purpose.transaction().is_some(),
            other_legs: prepared.other_legs.clone(),
            goal,
            hold: HoldFacts { void_of, ..HoldFacts::default() },
            submitted: Some((client.money(request.total(), asset), currency(client, asset))),
            legs: prepared.payees.iter().cloned().zip(amounts).collect(),
            ..Self::not_submitted(names, Some(id), reason)
        };
        report.with_exchange(Amounts::of_request(client, request))
    }

    /// For a command that has found its first submission, and so has submitted nothing.
    pub fn repeated(sent: &Payment, names: (String, String), outcome: Outcome) -> Self {
        let code = outcome.receipt.code;
        let reason = if code.is_committed() { "" } else { code.reason() };
        Self {
            status: Status::of(code),
            outcome: Some(outcome),
            types: Some((party_word(sent.debit), party_word(sent.credit))),
            ..Self::not_submitted(names, Some(sent.id), reason.to_owned())
        }
    }

    pub fn with_exchange(self, exchange: Option<Amounts>) -> Self {
        let sent = exchange.as_ref().map(|it| (it.sent.clone(), it.currencies[0].clone()));
        Self { submitted: sent.or(self.submitted), exchange, ..self }
    }

    pub fn of(client: &Client, prepared: &Prepared, result: Result<Done, PayError>) -> Self {
        let status = result.as_ref().map_or_else(PayError::status, Done::status);
        let (id, outcome, first_id, reason) = match result {
            Ok(Done { id, outcome, .. }) if status == Status::Paid => {
                (id, Some(outcome), None, String::new())
            }
            // `read_hold` says more.
            Ok(Done { id, outcome, .. }) => {
                (id, Some(outcome), None, format!("`tributary payments show {id}` tells its state"))
            }
            Err(PayError::Refused { id, outcome, reason, .. }) => (id, Some(outcome), None, reason),
            Err(PayError::Pending { id, outcome, .. }) => {
                (id, Some(outcome), None, outcome.receipt.code.reason().to_owned())
            }
            Err(PayError::Unknown { id, reason, .. }) => (id, None, None, reason),
            Err(PayError::NotAccepted { id, outcome, reason, first, .. }) => {
                (id, outcome, first, reason)
            }
        };
        let mut report = Self::unknown(client, prepared, reason);
        if let (Status::Refused | Status::NotAccepted, Some(rest), Some((shown, _))) =
            (status, prepared.rest, &mut report.submitted)
        {
            *shown = client.money(rest, prepared.request.payment().asset);
        }
        let decimal = |sum| client.money(sum, prepared.request.sent().asset).decimal();
        let advice = outcome.and_then(|it| match (it.receipt.code, it.receipt.detail()) {
            (_, Detail::Refunded(sum)) if !report.is_transaction => {
                Some(format!("For a further refund, add: --refunded-before {}", decimal(sum)))
            }
            (_, Detail::Fee(sum)) => {
                Some(format!("To agree to it, give: --fee-max {}", decimal(sum)))
            }
            (OutcomeCode::RegistryConflict, _) => {
                Some("To try again, use a new key, id or attempt.".to_owned())
            }
            (OutcomeCode::ApprovalMissing, _) => Some(APPROVAL_ADVICE.to_owned()),
            _ => None,
        });
        Self { id: Some(id), status, outcome, first_id, advice, ..report }
    }

    pub fn with_names(self, [payer, payee]: [String; 2]) -> Self {
        Self { payer, payee, ..self }
    }

    /// Adds what a hold has left or a void has released, or how a hold that is not open has ended.
    pub async fn read_hold(&mut self, client: &Client, root: &Path, prepared: &Prepared) {
        let Some((id, outcome)) = self.id.zip(self.outcome) else { return };
        let payment = Payment { id, ..*prepared.request.payment() };
        let named = prepared.request.terms().purpose.named_hold();
        let warn = |error: &anyhow::Error| tell(&format!("warning: {error:#}"));
        if let Some(hold) = named.filter(|_| outcome.receipt.code == OutcomeCode::HoldNotOpen)
            && let Ok(database) = crate::database::open(root).inspect_err(warn)
            && let Some(why) = Index::new(client, &database).why_hold_ended(hold, &payment).await
        {
            self.reason = why;
        }
        if let Err(error) = self.try_read_hold(client, &payment, &outcome).await {
            tell(&format!("warning: the hold cannot be read just now: {}", with_causes(&error)));
        }
    }

    /// Adds the fees that were paid, all that a transaction has booked, or the rule that has refused.
    pub async fn read_effects(&mut self, client: &Client, root: &Path, prepared: &Prepared) {
        let Some((id, outcome)) = self.id.zip(self.outcome) else { return };
        if self.is_transaction && self.status == Status::Paid {
            match client.booked_transaction(&prepared.request, id).await {
                Ok(found) => self.booked = Some(ShownLegs::of(client, root, &found, &[]).await),
                Err(error) => {
                    tell(&format!("warning: its loans and fees cannot be read just now: {error}"))
                }
            }
            return;
        }
        // The SDK knows the payers only by their ids.
        let mut labels = HurriedLabels::new(client, root);
        for leg in prepared.request.legs() {
            let payer = leg.debit.to_string();
            if self.is_transaction && self.reason.contains(&payer) {
                let name = labels.without_database(leg.debit).await;
                self.reason = self.reason.replace(&payer, &name);
            }
        }
        let (payment, at) =
            (Payment { id, ..*prepared.request.payment() }, (outcome.chain, &outcome.receipt));
        self.effects = PolicyEffects::read(client, &mut labels, &payment, at).await;
    }

    async fn try_read_hold(
        &mut self,
        client: &Client,
        payment: &Payment,
        outcome: &Outcome,
    ) -> Result<(), LookupError> {
        let is_repeated = outcome.receipt.replay;
        if self.status == Status::Held {
            let hold = client.hold_after(payment, outcome).await?;
            let (rest, until) = (client.money(hold.remaining, payment.asset), iso(hold.until));
            self.reason = match (is_repeated, hold.is_open()) {
                (false, _) => format!("it can be captured until {until}"),
                (true, true) => format!("{rest} of it can still be captured until {until}"),
                (true, false) => "it has ended, and reserves nothing any more".to_owned(),
            };
            self.hold = HoldFacts::of_hold(client, &hold);
        } else if let Some(hold) = self.hold.void_of.filter(|_| self.status == Status::Voided) {
            let released = client.money(client.released(payment, outcome).await?, payment.asset);
            let verb = if is_repeated { "was" } else { "is" };
            self.reason = format!("{released} {verb} released from the hold {hold}");
            self.hold.released = Some(released);
        }
        Ok(())
    }

    /// Prints the report. The exit code is that of the payment even if stdout fails: a payment that
    /// was made must never look refused.
    pub fn finish(&self, submission: &Submission<'_>) -> ExitCode {
        let Submission { root, options, format, .. } = *submission;
        let is_open = matches!(self.status, Status::Pending | Status::Unknown);
        let ask = |id| format!("tributary payments show {id} --cluster {}", quoted(root));
        // An earlier command with the same key had another id. This id would not tell of that.
        let has_own_id = !submission.has_key() || self.status == Status::Pending;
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
        self.advice.iter().for_each(|advice| tell(advice));
        if !self.other_legs.is_empty() {
            tell("The payment is one leg of a split. Each other leg has a refund of its own:");
        }
        for Leg { id, payee, amount } in &self.other_legs {
            tell(&format!("  tributary refund {id}   # {amount} was paid to {payee}"));
        }
        if let Some(ask) = ask {
            tell(&format!("This tells what became of it: {ask}"));
        }
        match self.id.filter(|_| !submission.is_repeatable()) {
            _ if !is_open => {}
            Some(id) => tell(&format!("To retry without paying twice, add: --id {id}")),
            None if options.key.is_some() => tell(
                "To retry without paying twice, repeat the same command. The key expires 24 hours \
                 after its first use, or after --keep-key: stop retrying 11 minutes earlier.",
            ),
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
        let (goal, is_repeated) =
            (self.goal.as_str(), self.outcome.is_some_and(|it| it.receipt.replay));
        let what = match self.status {
            Status::Paid if is_repeated => {
                return Some("It was paid before, and was not paid again.".to_owned());
            }
            Status::Paid => return None,
            Status::Held if is_repeated => "This hold was made before, and not again",
            Status::Held => "Held",
            Status::Voided if is_repeated => "It was voided before, and not again",
            Status::Voided => "Voided",
            Status::Refused if is_repeated => {
                &format!("Not {goal}, as the first time with this id or key")
            }
            Status::Refused => &format!("Not {goal}"),
            Status::NotAccepted => "Not accepted",
            Status::Pending => "Not final yet",
            Status::Unknown if self.submitted.is_none() => "This command submitted nothing",
            Status::Unknown => &format!("The outcome is unknown. It may be {goal}, now or later"),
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
        let ((payer_type, payee_type), legs) = (self.types.unzip(), self.paid_legs());
        let mut more = json!({
            "status": self.status.as_str(),
            "amount": money.as_ref().map(Money::minor),
            "currency": currency,
            "payer": self.payer,
            "payee": self.payee,
            "position": executed_at,
            "reason": self.reason,
            "submitted": self.submitted.is_some(),
            "ask": ask,
            "legs": self.booked.as_ref().map_or_else(|| Leg::json(&legs), |it| json!(it.documents)),
            "payer_type": payer_type,
            "payee_type": payee_type,
            "first_id": self.first_id,
            "cause": receipt.and_then(|it| it.cancelled_for()).map(OutcomeCode::as_str),
            "other_legs": Leg::json(&self.other_legs),
        });
        self.hold.add_to(&mut more);
        self.effects.add_to(&mut more);
        self.exchange.iter().for_each(|it| more["exchange"] = it.json());
        let mut cells = cells![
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
            Leg::ids(&legs),
            payer_type,
            payee_type,
            self.first_id.map(|id| id.to_string()),
            Leg::ids(&self.other_legs),
        ];
        cells.extend(self.hold.cells());
        cells.extend(Amounts::cells(self.exchange.as_ref()));
        let mut rows = Rows::new(COLUMNS).in_table(self.table_columns());
        rows.push(cells);
        print(format, &rows, &Extended { first, more })?;
        if format == Format::Table { self.print_parts(&legs) } else { Ok(()) }
    }

    fn print_parts(&self, legs: &[Leg]) -> Result<()> {
        if let Some(ShownLegs { rows, documents }) = &self.booked {
            return print(Format::Table, rows, documents);
        }
        for Leg { id, payee, amount } in legs {
            print_line!("   leg {id}: {amount} to {payee}")?;
        }
        self.effects.fee_lines().try_for_each(|line| print_line!("{line}"))
    }

    const fn table_columns(&self) -> &'static [&'static str] {
        match (self.goal, self.status) {
            (Status::Voided, _) => VOID_IN_TABLE,
            (_, Status::Held) => HOLD_IN_TABLE,
            _ if self.exchange.is_some() => EXCHANGE_IN_TABLE,
            _ if self.is_transaction => TRANSACTION_IN_TABLE,
            _ => IN_TABLE,
        }
    }

    /// The legs of a split that is paid. A refund names the id of its leg.
    fn paid_legs(&self) -> Vec<Leg> {
        let split = self.id.filter(|_| self.status == Status::Paid && self.legs.len() > 1);
        let leg = |(number, (payee, amount))| Some(Leg { id: split?.leg(number), payee, amount });
        (0..).zip(self.legs.clone()).filter_map(leg).collect()
    }

    /// The numbers of a refusal, in minor units and milliseconds.
    fn detail(&self) -> Option<String> {
        Some(match self.outcome?.receipt.detail() {
            // The chain gives zero also for a balance that it keeps private.
            Detail::Available(it) if self.is_transaction && it.is_zero() => return None,
            Detail::Available(available) if self.is_transaction => format!("available {available}"),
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
            Detail::Fee(sum) => format!("fees {sum}"),
            _ => return None,
        })
    }
}
