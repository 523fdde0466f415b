//! `payment`: the status of a payment, and its proof.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use serde_json::json;
use tributary_client::{
    Access, AskError, Client, LookupError, PaymentId, PaymentKind, PaymentReport, Verdict,
};

use tributary_reports::PaymentWords;

use super::verify::{Proof, write};
use super::{currency, if_known, word};
use crate::arguments::parse_timeout;
use crate::connect::connect_within;
use crate::exit::{OutcomeUnknown, is_denied, is_unanswered, tell};
use crate::names::labels;
use crate::output::{Extended, Format, Rows, cells, print};
use crate::times::iso;

const COLUMNS: &[&str] = &[
    "id",
    "verdict",
    "outcome",
    "chain",
    "height",
    "index",
    "time_ms",
    "time",
    "position",
    "kind",
    "amount",
    "currency",
    "payer",
    "payee",
    "reference",
    "type",
    "belongs_to",
    "refunded",
];
const IN_TABLE: &[&str] =
    &["verdict", "outcome", "amount", "payer", "payee", "reference", "time", "chain", "position"];

#[derive(Debug, Args)]
pub struct PaymentArguments {
    /// Its id.
    id: PaymentId,
    /// Also write a proof of its outcome to this file.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
    /// How long the whole command may take, such as 5s.
    #[arg(long, default_value = "60s", value_parser = parse_timeout)]
    timeout: Duration,
}

/// Prints the status. The exit code is 1 if no chain has an outcome, and 3 without an answer.
pub async fn run(root: &Path, arguments: &PaymentArguments, format: Format) -> Result<ExitCode> {
    let error = match tokio::time::timeout(arguments.timeout, ask(root, arguments, format)).await {
        Ok(Err(error))
            if is_unanswered(&error)
                || matches!(error.downcast_ref(), Some(tributary_client::AskError::Refused(_))) =>
        {
            error
        }
        // Exit code 1 would tell a script that there is no such payment.
        Ok(Err(error)) if is_denied(&error) => {
            return Err(error.context(OutcomeUnknown(format!("no answer about {}", arguments.id))));
        }
        Ok(result) => return result,
        Err(_) => anyhow!("not every chain answered in time: see `tributary status`"),
    };
    let id = arguments.id;
    Err(error.context(OutcomeUnknown(format!("the outcome of {id} is unknown; ask again later"))))
}

async fn ask(root: &Path, arguments: &PaymentArguments, format: Format) -> Result<ExitCode> {
    let PaymentArguments { id, proof, timeout } = arguments;
    let client = connect_within(root, *timeout).await?.with_deadline(*timeout);
    let report = client.payment(*id).await?;
    if let Some(path) = proof {
        let proof = client.prove_payment(*id).await?;
        let proof = proof.with_context(|| format!("{id} has no outcome to prove"))?;
        write(path, &Proof::Outcome(Box::new(proof)))?;
    }
    show(&client, root, &report, format).await?;
    if report.payment.is_none() && matches!(report.verdict, Verdict::Committed(_)) {
        tell(&match client.find_hold(*id, None).await {
            Ok(hold) if hold.remaining.is_zero() => "It is a hold, which has ended.".to_owned(),
            Ok(hold) => {
                let rest = client.money(hold.remaining, hold.payment.asset);
                format!("It is a hold, not a payment: {rest} is held until {}.", iso(hold.until))
            }
            Err(LookupError::Ask(error @ AskError::Unreachable { .. })) => return Err(error.into()),
            Err(_) => "It is not a payment: it moved no money.".to_owned(),
        });
    }
    let is_foreign = report.payment.is_some_and(|it| {
        it.debit.institution() != client.institution() && client.access() != Access::Auditor
    });
    if is_foreign || !report.others.is_empty() {
        tell("This may not be your payment: compare payer and amount, or repeat your `pay`.");
    }
    if let Verdict::NotSeen { until, .. } = report.verdict {
        tell(&format!("It can still be paid until {}. Retry only with the same id.", iso(until)));
    }
    Ok(if report.verdict.outcome().is_some() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn show(client: &Client, root: &Path, report: &PaymentReport, format: Format) -> Result<()> {
    let (at, payment) = (report.verdict.outcome(), report.payment);
    let mut labels = labels(client, root);
    let (payer, payee) = match payment {
        Some(it) => (Some(labels.of(it.debit).await?), Some(labels.of(it.credit).await?)),
        None => (None, None),
    };
    let currency = payment.map(|payment| currency(client, payment.asset));
    let (time, position) = at.map(|at| (iso(at.time), at.position.to_string())).unzip();
    let typed = payment.zip(at).map(|(payment, at)| PaymentWords::of(&payment, &at.receipt));
    let (shown_type, belongs_to) =
        (typed.map(|it| it.type_field), typed.and_then(|it| it.belongs_to));
    let refunded = match (&report.verdict, payment) {
        (Verdict::Committed(at), Some(paid)) if paid.kind == PaymentKind::Payment => {
            let sum = if_known(client.refunded(paid.debit, paid.id).await)?;
            sum.filter(|sum| !sum.is_zero()).map(|sum| client.money(sum, paid.asset))
        }
        _ => None,
    };
    let more = json!({
        "currency": currency,
        "payer": payer,
        "payee": payee,
        "time_iso": time,
        "position_text": position,
        "type": shown_type,
        "belongs_to": belongs_to,
        "refunded": refunded.as_ref().map(|sum| sum.minor()),
    });
    let mut rows = Rows::new(COLUMNS).in_table(IN_TABLE);
    rows.push(cells![
        report.id.to_string(),
        describe(&report.verdict),
        at.map(|at| at.receipt.code.as_str()),
        at.map(|at| at.chain.to_string()),
        at.map(|at| at.position.height().to_string()),
        at.map(|at| at.position.index().to_string()),
        at.map(|at| at.time.to_string()),
        time,
        position,
        payment.map(|payment| word(payment.kind)),
        payment.map(|payment| client.money(payment.amount, payment.asset)),
        currency,
        payer,
        payee,
        payment.map(|payment| payment.reference.to_string()),
        shown_type,
        belongs_to.map(|id| id.to_string()),
        refunded.clone(),
    ]);
    print(format, &rows, &Extended { first: report, more })?;
    if let Some((name, id)) = shown_type.zip(belongs_to) {
        tell(&format!("It is a {name} that belongs to {id}."));
    }
    if let Some(sum) = refunded {
        tell(&format!("{sum} of it is refunded."));
    }
    Ok(())
}

const fn describe(verdict: &Verdict) -> &'static str {
    match verdict {
        Verdict::Committed(_) => "committed",
        Verdict::Refused(_) => "refused",
        Verdict::Pending(_) => "pending",
        Verdict::NeverExecuted => "never executed: its id is expired",
        Verdict::NotSeen { .. } => "not seen yet",
    }
}
