//! What `pay`, `refund` and `holds` share: one submission within a time limit, with a report in
//! every case.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use tokio::time::{Instant, sleep_until, timeout_at};
use tributary_client::{
    AccountId, Amount, Client, Instruction, KEY_KEPT_MIN, Key, LookupError, Outcome, PayError,
    Payment, PaymentDraft, PaymentId, Purpose, Reference, new_payment_id,
};
use tributary_service::with_causes;

use super::related::Leg;
use super::report::Report;
use crate::arguments::parse_timeout;
use crate::connect::connect_within;
use crate::exit::is_unanswered;
use crate::names::{HurriedLabels, Name, find_customer};
use crate::output::Format;
use crate::signals::stop_signal;
use crate::times::parse_period;

#[derive(Debug, Args)]
pub struct SubmitOptions {
    /// Your own reference, at most 16 bytes.
    #[arg(long)]
    reference: Option<String>,
    /// Payment id (UUIDv7) to use; the same id never pays twice.
    #[arg(long)]
    pub id: Option<PaymentId>,
    /// Any text, such as an order number. The same payer and key get the first answer again.
    ///
    /// Where a merchant pays a customer, a key holds for these two.
    #[arg(long, value_name = "TEXT", value_parser = Key::new)]
    pub key: Option<Key>,
    /// How long the chain keeps the key, such as 30d. At least 24h, which is the default.
    #[arg(long, value_name = "PERIOD", requires = "key", value_parser = parse_key_period)]
    keep_key: Option<Duration>,
    /// How long the whole command may take, such as 5s.
    #[arg(long, default_value = "60s", value_parser = parse_timeout)]
    timeout: Duration,
    /// Exit with 3 instead of 0 if a refund or transfer is still pending.
    #[arg(long)]
    pub require_final: bool,
}

/// A payment or hold that a command acts on.
#[derive(Debug, Args)]
pub struct Earlier {
    /// The id of the payment, capture, leg or hold.
    #[arg(value_name = "ID")]
    earlier_id: PaymentId,
    /// Its customer. Needed only if customers of several chains have used the id.
    #[arg(long)]
    customer: Option<Name>,
}

impl Earlier {
    /// Runs a lookup by id and customer. If the customer is wrong, the error names the right one.
    pub async fn look_up<T>(
        &self,
        client: &Client,
        root: &Path,
        read: impl AsyncFnOnce(PaymentId, Option<AccountId>) -> Result<T, LookupError>,
    ) -> Result<T> {
        let customer = self.customer(client, root).await?;
        match read(self.earlier_id, customer).await {
            Ok(found) => Ok(found),
            Err(error) => {
                Err(client.other_payer(&error, customer).await.map_or(error.into(), Into::into))
            }
        }
    }

    async fn customer(&self, client: &Client, root: &Path) -> Result<Option<AccountId>> {
        let Some(name) = &self.customer else { return Ok(None) };
        // The account of another institution's customer cannot be read.
        match name.to_string().parse() {
            Ok(id) => Ok(Some(id)),
            Err(_) => Ok(Some(find_customer(client, root, name).await?.id)),
        }
    }
}

/// One run of a command.
pub struct Submission<'a> {
    pub root: &'a Path,
    pub options: &'a SubmitOptions,
    pub format: Format,
    /// Whether the id follows from an order, and so from the accounts.
    pub is_order: bool,
    /// Payer and payee as typed, if the command names them.
    pub typed: (String, String),
}

pub enum Request {
    /// Works with every version of the rules.
    Plain(PaymentDraft),
    WithTerms(Instruction),
}

/// A request whose accounts are looked up.
pub struct Prepared {
    pub request: Request,
    pub payer: String,
    /// One for each leg.
    pub payees: Vec<String>,
    /// For a refund of one leg of a split: those that it does not give back.
    pub other_legs: Vec<Leg>,
}

impl<'a> Submission<'a> {
    pub fn new(root: &'a Path, options: &'a SubmitOptions, format: Format) -> Self {
        Self { root, options, format, is_order: false, typed: Default::default() }
    }

    /// Whether the same command is always the same payment.
    pub const fn is_repeatable(&self) -> bool {
        self.is_order || self.options.id.is_some() || self.options.key.is_some()
    }

    /// Submits what `prepare` makes, and prints the outcome, also if it is unknown.
    pub async fn run(
        self,
        prepare: impl AsyncFnOnce(&Client) -> Result<Prepared>,
    ) -> Result<ExitCode> {
        let timeout = self.options.timeout;
        let deadline = Instant::now() + timeout;
        let stopped = stop_signal()?;
        tokio::pin!(stopped);
        let id = (!self.is_order).then(|| self.options.id.unwrap_or_else(new_payment_id));
        let preparing = async {
            // A little less than all the time, so that a cluster that is down is named as the cause.
            let client = connect_within(self.root, timeout * 9 / 10).await?.with_deadline(timeout);
            let prepared = prepare(&client).await?;
            let request = self.options.apply(prepared.request, id)?;
            anyhow::Ok((client, Prepared { request, ..prepared }))
        };
        let prepared = tokio::select! {
            prepared = timeout_at(deadline, preparing) => match prepared {
                Ok(Err(error)) if is_unanswered(&error) => Err(with_causes(error.as_ref())),
                Ok(prepared) => Ok(prepared?),
                Err(_) => Err("no answer in time: see `tributary status`".to_owned()),
            },
            () = &mut stopped => Err("interrupted".to_owned()),
        };
        let report = match prepared {
            Err(reason) => Report::not_submitted(self.typed.clone(), id, reason),
            Ok((client, prepared)) => {
                // If this process is killed, the log still has the id.
                tracing::info!("payment {}", prepared.request.legs()[0].id);
                let client = client.with_deadline(deadline - Instant::now());
                let result = tokio::select! {
                    result = prepared.request.send(&client) => result,
                    () = &mut stopped => {
                        return Ok(Report::unknown(&client, &prepared, "interrupted".to_owned()).finish(&self));
                    }
                };
                let mut report = Report::of(&client, &prepared, result);
                // The outcome stands, whatever becomes of this read.
                tokio::select! {
                    biased;
                    () = report.read_hold(&client, &prepared) => {}
                    () = sleep_until(deadline) => {}
                    () = stopped => {}
                }
                report
            }
        };
        Ok(report.finish(&self))
    }
}

impl SubmitOptions {
    /// The amount for a command that takes "the rest" of `whole`. A retry must have the amount of
    /// its first submission, which has changed the rest.
    pub async fn rest_or_first_amount(
        &self,
        client: &Client,
        (payer, payee): (AccountId, AccountId),
        rest: Amount,
        whole: Amount,
    ) -> Result<Amount> {
        let kept = match self.key {
            Some(key) => client.kept_key(key, payer, payee).await?,
            None => None,
        };
        if let Some(id) = kept.map(|kept| kept.id).or(self.id)
            && let Some(first) = client.payment(id).await?.payment
            && (first.debit, first.credit) == (payer, payee)
        {
            return Ok(first.amount);
        }
        // With the whole amount the chain says that nothing is left, not that the amount is zero.
        Ok(if rest.is_zero() { whole } else { rest })
    }

    fn apply(&self, request: Request, id: Option<PaymentId>) -> Result<Request> {
        let first = request.legs()[0];
        let id = id.unwrap_or(first.id);
        let reference = match &self.reference {
            Some(text) => Reference::from_text(text).context("the reference is over 16 bytes")?,
            None => first.reference,
        };
        let key = self.key.map(|key| key.kept_for(self.keep_key.unwrap_or(KEY_KEPT_MIN)));
        let instruction = match (request, key) {
            (Request::Plain(draft), None) => {
                return Ok(Request::Plain(draft.with_id(id).with_reference(reference)));
            }
            (Request::Plain(draft), Some(key)) => Instruction::keyed(&draft, key),
            (Request::WithTerms(instruction), Some(key)) => instruction.with_key(key),
            (Request::WithTerms(instruction), None) => instruction,
        };
        Ok(Request::WithTerms(instruction.with_id(id).with_reference(reference)))
    }
}

impl Request {
    /// At least one.
    pub fn legs(&self) -> Vec<Payment> {
        match self {
            Self::Plain(draft) => vec![*draft.payment()],
            Self::WithTerms(instruction) => instruction.legs().collect(),
        }
    }

    pub const fn purpose(&self) -> &Purpose {
        match self {
            Self::Plain(_) => &Purpose::Plain,
            Self::WithTerms(instruction) => &instruction.terms().purpose,
        }
    }

    async fn send(&self, client: &Client) -> Result<(PaymentId, Outcome), PayError> {
        match self {
            Self::Plain(draft) => client.pay_one(draft).await.map(|it| (it.id, it.outcome)),
            Self::WithTerms(it) => client.execute(it).await.map(|it| (it.id, it.outcome)),
        }
    }
}

impl Prepared {
    pub const fn new(request: Request, payer: String, payees: Vec<String>) -> Self {
        Self { request, payer, payees, other_legs: Vec::new() }
    }

    /// For an instruction whose accounts come from an earlier payment or hold.
    pub async fn labelled(labels: &mut HurriedLabels, instruction: Instruction) -> Self {
        let payment = instruction.payment();
        let (payer, payee) = (labels.of(payment.debit).await, labels.of(payment.credit).await);
        Self::new(Request::WithTerms(instruction), payer, vec![payee])
    }
}

pub fn parse_key_period(text: &str) -> Result<Duration, String> {
    match parse_period(text)? {
        period if period < KEY_KEPT_MIN => Err("a key is kept for at least 24h".to_owned()),
        period => Ok(period),
    }
}
