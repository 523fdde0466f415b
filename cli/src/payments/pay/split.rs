//! `splits`: lists, shows or refunds all legs of a split or capture.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;
use tributary_client::{Amount, Client, Done, PayError, Payment, PaymentId, Split, Status};
use tributary_reports::texts::SentTexts;

use super::submission::Earlier;
use crate::accounts::names::HurriedLabels;
use crate::commands::currency;
use crate::connect::connect;
use crate::exit::{OutcomeUnknown, UNKNOWN, is_unanswered, tell};
use crate::gateway::index::list::{self, ListArguments, Search};
use crate::output::{Format, Rows, cells, print};
use crate::payments::texts::TextOptions;

#[derive(Debug, Subcommand)]
pub enum SplitCommand {
    /// List the legs of splits and the further legs of captures, newest first.
    ///
    /// `belongs_to` is the id for `splits show`. It searches all payments in the index that match the
    /// options, so give an account or a period if splits are rare.
    List(Search),
    /// Show the legs, their total, and what is refunded of each.
    Show(Earlier),
    /// Refund what is left of every leg. A retry pays no leg twice, and tries the failed ones again.
    ///
    /// Exit code 0: nothing is left. 1: a leg has failed. 3: a leg is pending or unknown.
    Refund {
        #[command(flatten)]
        id: Earlier,
        #[command(flatten)]
        texts: TextOptions,
    },
}

struct LegResult {
    status: Status,
    /// If it is committed or pending.
    refund: Option<(PaymentId, Amount)>,
    reason: String,
}

pub async fn run(root: &Path, command: &SplitCommand, format: Format) -> Result<ExitCode> {
    match command {
        SplitCommand::List(search) => {
            let arguments = ListArguments::of_splits(search.clone());
            list::run(root, &arguments, format).await.map(|()| ExitCode::SUCCESS)
        }
        SplitCommand::Show(id) => show(root, id, format).await.map(|()| ExitCode::SUCCESS),
        SplitCommand::Refund { id, texts } => match refund(root, id, texts, format).await {
            Err(error) if is_unanswered(&error) => {
                Err(error.context(OutcomeUnknown("no answer: repeat the command".to_owned())))
            }
            result => result,
        },
    }
}

async fn find(root: &Path, id: &Earlier) -> Result<(Client, Split)> {
    let client = connect(root).await?;
    let read = async |id, customer| client.find_split(id, customer).await;
    let split = id.look_up(&client, root, read).await?;
    if !split.is_complete {
        tell("warning: it has further legs, which this certificate may neither read nor refund.");
    }
    Ok((client, split))
}

async fn show(root: &Path, id: &Earlier, format: Format) -> Result<()> {
    let (client, split) = find(root, id).await?;
    let Payment { debit, asset, .. } = split.legs[0];
    let (mut labels, currency) = (HurriedLabels::new(&client, root), currency(&client, asset));
    let mut rows = Rows::new(&["id", "payee", "amount", "refunded", "currency"])
        .in_table(&["payee", "amount", "refunded", "id"]);
    let (mut legs, money) = (Vec::new(), |amount: Amount| client.money(amount, asset));
    for leg in &split.legs {
        let payee = labels.of(leg.credit).await;
        let refunded = client.refunded_if_kept(leg, split.time).await?;
        legs.push(
            json!({"id": leg.id, "payee": payee, "amount": leg.amount, "refunded": refunded}),
        );
        let id = leg.id.to_string();
        rows.push(cells![id, payee, money(leg.amount), refunded.map(money), currency.as_str()]);
    }
    let payer = labels.of(debit).await;
    let document = json!({
        "id": split.id,
        "payer": payer,
        "amount": split.total(),
        "currency": currency,
        "capture_of": split.capture_of,
        "is_complete": split.is_complete,
        "legs": legs,
    });
    print(format, &rows, &document)?;
    tell(&format!("{payer} has paid {} for these legs.", money(split.total())));
    Ok(())
}

async fn refund(
    root: &Path,
    id: &Earlier,
    texts: &TextOptions,
    format: Format,
) -> Result<ExitCode> {
    let (client, split) = find(root, id).await?;
    let mut rows = Rows::new(&["leg", "payee", "status", "refund", "refunded", "reason"])
        .in_table(&["payee", "status", "refunded", "refund", "reason"]);
    let (mut labels, mut legs) = (HurriedLabels::new(&client, root), Vec::new());
    let (mut has_failed, mut is_open) = (!split.is_complete, false);
    for leg in &split.legs {
        let result = refund_leg(&client, root, leg, &texts.sent(None)?).await;
        let LegResult { status, refund, reason } = result.unwrap_or_else(|error| LegResult {
            status: Status::Unknown,
            refund: None,
            reason: format!("{error:#}"),
        });
        has_failed |= matches!(status, Status::Refused | Status::NotAccepted);
        is_open |= matches!(status, Status::Pending | Status::Unknown);
        let status = match (status, refund) {
            (Status::Paid, Some(_)) => "refunded",
            (Status::Paid, None) => "already_refunded",
            _ => status.as_str(),
        };
        let (payee, (refund, amount)) = (labels.of(leg.credit).await, refund.unzip());
        legs.push(json!({
            "leg": leg.id,
            "payee": payee,
            "status": status,
            "refund": refund,
            "refunded": amount,
            "reason": reason,
        }));
        let (refund, amount) =
            (refund.map(|id| id.to_string()), amount.map(|it| client.money(it, leg.asset)));
        rows.push(cells![leg.id.to_string(), payee, status, refund, amount, reason]);
    }
    super::print_after_paying(format, &rows, &json!({"id": split.id, "legs": legs}));
    if !has_failed && !is_open {
        return Ok(ExitCode::SUCCESS);
    }
    tell("Not all is refunded. The same command tries again, and pays no leg twice.");
    Ok(if is_open { ExitCode::from(UNKNOWN) } else { ExitCode::FAILURE })
}

async fn refund_leg(
    client: &Client,
    root: &Path,
    leg: &Payment,
    texts: &SentTexts,
) -> Result<LegResult> {
    let Some(request) = client.refund_of_leg(leg).await? else {
        return Ok(LegResult { status: Status::Paid, refund: None, reason: String::new() });
    };
    let result = super::send_with_texts(client, root, &request, texts).await?;
    let status = result.as_ref().map_or_else(PayError::status, Done::status);
    let (id, reason) = match result {
        Ok(Done { id, .. }) => (Some(id), String::new()),
        Err(PayError::Pending { id, outcome, .. }) => {
            (Some(id), outcome.receipt.code.reason().to_owned())
        }
        Err(
            PayError::Refused { reason, .. }
            | PayError::NotAccepted { reason, .. }
            | PayError::Unknown { reason, .. },
        ) => (None, reason),
    };
    Ok(LegResult { status, refund: id.map(|id| (id, request.payment().amount)), reason })
}
