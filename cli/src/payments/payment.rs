//! `payments show`: the status of a payment, and its proof.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use serde_json::json;
use tributary_client::{
    ChainId, Client, Detail, DocumentFingerprint, HoldReport, LocatedOutcome, Money, OutcomeCode,
    OutcomeProof, Payment, PaymentDocumentProof, PaymentId, PaymentKind, PaymentReport, Verdict,
};

use tributary_database::index::HoldStatus;
use tributary_database::texts::Texts;
use tributary_reports::PresentPayment;
use tributary_reports::index::Index;
use tributary_reports::{PaymentWords, party_word};

use super::pay::related::HoldFacts;
use super::payment_cells;
use crate::accounts::names::HurriedLabels;
use crate::audit::verify::{Proof, write};
use crate::commands::{currency, if_known};
use crate::connect::{USUAL_TIMEOUT_TEXT, connect_within};
use crate::exit::{OutcomeUnknown, is_denied, is_unanswered, tell};
use crate::features::compliance::policy::effects::PolicyEffects;
use crate::features::exchange::amounts::{AMOUNT_COLUMNS, Amounts};
use crate::features::exchange::payment_exchange::{self, ShownExchange};
use crate::output::{Extended, Format, NamedCell, Rows, print};
use crate::times::{iso, parse_timeout};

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
    "movement",
    "payer_type",
    "payee_type",
    "is_open",
    "remaining",
    "until",
    "void_of",
    "released",
    "document",
    "reference_text",
    "description",
    "metadata",
    "texts",
    "state",
    "captured",
    "sent",
    "sent_currency",
    "received",
    "received_currency",
    "rate",
];
/// Those of [`HoldFacts::cells`].
const HOLD_COLUMNS: [&str; 5] = ["is_open", "remaining", "until", "void_of", "released"];
const IN_TABLE: &[&str] =
    &["verdict", "outcome", "amount", "payer", "payee", "reference", "time", "chain", "position"];

#[derive(Debug, Args)]
pub struct PaymentArguments {
    /// Its id.
    id: PaymentId,
    /// Also write a proof of its outcome to this file.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
    /// Also write a proof of its outcome and of the fingerprint that it carries to this file.
    #[arg(long, value_name = "FILE")]
    document_proof: Option<PathBuf>,
    /// How long the whole command may take, such as 5s.
    #[arg(long, default_value = USUAL_TIMEOUT_TEXT.as_str(), value_parser = parse_timeout)]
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
    let PaymentArguments { id, proof, timeout, .. } = arguments;
    let client = connect_within(root, *timeout).await?.with_deadline(*timeout);
    let mut report = payment_exchange::report_of(&client, *id).await?;
    if let (Some(payment), Verdict::Committed(at) | Verdict::Refused(at)) =
        (&report.payment, &mut report.verdict)
    {
        at.time = PresentPayment::time_of(&client, payment, &at.receipt, at.time).await?;
    }
    if let Some(path) = proof {
        write(path, &Proof::Outcome(Box::new(prove(&client, report.id).await?)))?;
    }
    let unpaid = match &report.verdict {
        Verdict::Committed(at) if report.payment.is_none() => Some(at.chain),
        _ => None,
    };
    let (held, hold) = match unpaid {
        Some(chain) => hold_or_void(&client, root, chain, *id).await?.unzip(),
        None => (None, None),
    };
    let hold = hold.unwrap_or_default();
    let document = document(&client, report.payment.or(held), arguments).await?;
    let texts = super::texts::of_one(root, report.payment.or(held)).await;
    show(&client, root, &report, (held, &hold), document, &texts, format).await?;
    super::texts::tell_of(&texts, format);
    if let Some(document) = document {
        tell(&format!("It carries the fingerprint {document}."));
    }
    if unpaid.is_some() {
        tell(&what_it_is(&hold));
    }
    if let Some(((state, captured), released)) = hold.state.zip(hold.released) {
        tell(&format!(
            "It is {}: {captured} was captured, and {released} released.",
            state.as_str()
        ));
    }
    if report.is_foreign || !report.others.is_empty() {
        tell("This may not be your payment: compare payer and amount, or repeat your `pay`.");
    }
    if let Verdict::NotSeen { until, .. } = report.verdict {
        tell(&format!("It can still be paid until {}. Retry only with the same id.", iso(until)));
    }
    Ok(if report.verdict.outcome().is_some() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn prove(client: &Client, id: PaymentId) -> Result<OutcomeProof> {
    client.prove_payment(id).await?.with_context(|| format!("{id} has no outcome to prove"))
}

/// The fingerprint that the payment carries. Writes its proof if that is asked for.
async fn document(
    client: &Client,
    payment: Option<Payment>,
    PaymentArguments { id, document_proof, .. }: &PaymentArguments,
) -> Result<Option<DocumentFingerprint>> {
    let proof = match &payment {
        Some(payment) if document_proof.is_some() => client.prove_document(payment).await?,
        Some(payment) => if_known(client.prove_document(payment).await)?.flatten(),
        None => None,
    };
    let fingerprint = proof.as_ref().map(|proof| proof.fingerprint);
    if let Some(path) = document_proof {
        let document = proof.with_context(|| format!("{id} was not accepted with a document"))?;
        let outcome = prove(client, *id).await?;
        write(path, &Proof::Payment(Box::new(PaymentDocumentProof { document, outcome })))?;
    }
    Ok(fingerprint)
}

/// `None` if the id is neither a hold's nor a void's. Their reports have no payment.
async fn hold_or_void(
    client: &Client,
    root: &Path,
    chain: ChainId,
    id: PaymentId,
) -> Result<Option<(Payment, HoldFacts)>> {
    let Some(found) = if_known(client.outcome_on(chain, id).await)?.flatten() else {
        return Ok(None);
    };
    let Some(payment) = found.payment else { return Ok(None) };
    let facts = match (found.receipt.code, found.receipt.detail()) {
        (OutcomeCode::Held, _) => {
            let hold = client.find_hold(id, Some(payment.debit)).await?;
            let status = hold_status(client, root, &hold).await;
            HoldFacts {
                state: status.map(|it| (it.state, client.money(it.captured, payment.asset))),
                released: status.map(|it| client.money(it.released, payment.asset)),
                ..HoldFacts::of_hold(client, &hold)
            }
        }
        (OutcomeCode::Voided, Detail::Remaining(released)) => HoldFacts {
            rest: None,
            state: None,
            void_of: client.voided_holds(chain, &[found.position]).await?.pop().flatten(),
            released: Some(client.money(released, payment.asset)),
        },
        _ => return Ok(None),
    };
    Ok(Some((payment, facts)))
}

async fn hold_status(client: &Client, root: &Path, hold: &HoldReport) -> Option<HoldStatus> {
    let warn = |error: &anyhow::Error| tell(&format!("warning: the state is left out: {error:#}"));
    Index::new(client, &crate::database::open(root).inspect_err(warn).ok()?).hold_status(hold).await
}

/// For a committed id without a payment.
fn what_it_is(facts: &HoldFacts) -> String {
    match (&facts.rest, &facts.released) {
        (Some((rest, until)), _) if facts.is_open() == Some(true) => {
            format!("It is a hold, not a payment: {rest} is held until {}.", iso(*until))
        }
        (Some(_), _) => "It is a hold, which has ended: it reserves nothing any more.".to_owned(),
        (_, Some(released)) => {
            let hold = facts.void_of.map_or("a hold".to_owned(), |id| format!("the hold {id}"));
            format!("It is a void, not a payment: it released {released} from {hold}.")
        }
        _ => "It is not a payment: it moved no money.".to_owned(),
    }
}

async fn show(
    client: &Client,
    root: &Path,
    report: &PaymentReport,
    (held, hold): (Option<Payment>, &HoldFacts),
    document: Option<DocumentFingerprint>,
    texts: &Texts,
    format: Format,
) -> Result<()> {
    let (at, payment) = (report.verdict.outcome(), report.payment);
    let mut labels = HurriedLabels::new(client, root);
    let exchange = ShownExchange::read(client, &mut labels, report).await?;
    let (payer, payee) = match payment {
        Some(it) => (Some(labels.of(it.debit).await), Some(labels.of(it.credit).await)),
        None => (None, None),
    };
    let currency = payment.or(held).map(|it| currency(client, it.asset));
    let (time, position) = at.map(|at| (iso(at.time), at.position.to_string())).unzip();
    let words = payment.zip(at).map(|(payment, at)| PaymentWords::of(&payment, &at.receipt));
    let (shown_type, movement) = words.map(|it| (it.type_field, it.movement)).unzip();
    let belongs_to = words.and_then(|it| it.belongs_to);
    let refunded = refunded(client, report, exchange.as_ref()).await?;
    let (payer_type, payee_type) =
        payment.map(|it| (party_word(it.debit), party_word(it.credit))).unzip();
    let mut more = json!({
        "currency": currency,
        "payer": payer,
        "payee": payee,
        "time_iso": time,
        "position_text": position,
        "type": shown_type,
        "belongs_to": belongs_to,
        "refunded": refunded.as_ref().map(|sum| sum.minor()),
        "movement": movement,
        "payer_type": payer_type,
        "payee_type": payee_type,
        "document": document,
    });
    let effects = effects(client, &mut labels, payment.or(held).zip(at)).await;
    effects.add_to(&mut more);
    hold.add_to(&mut more);
    exchange.iter().for_each(|it| more["exchange"] = it.json());
    tributary_reports::texts::add_to(&mut more, texts);
    let mut cells = vec![
        // A hold and a void have a currency, but no payment.
        ("currency", currency.into()),
        ("refunded", refunded.clone().into()),
        ("payer_type", payer_type.into()),
        ("payee_type", payee_type.into()),
        ("document", document.map(|it| it.to_string()).into()),
    ];
    cells.extend(verdict_cells(report));
    if let (Some(payment), Some(payer), Some(payee)) = (&payment, &payer, &payee) {
        cells.extend(payment_cells::of_payment(client, payment, payer, payee));
    }
    cells.extend(at.into_iter().flat_map(|at| payment_cells::of_place(at.time, at.position)));
    cells.extend(words.into_iter().flat_map(|words| payment_cells::of_words(words, format)));
    cells.extend(HOLD_COLUMNS.into_iter().zip(hold.cells()));
    cells.extend(tributary_reports::texts::named_cells(texts));
    cells.extend(hold.state_cells());
    let amounts = Amounts::cells(exchange.as_ref().map(|it| &it.amounts));
    cells.extend(AMOUNT_COLUMNS.into_iter().zip(amounts));
    let mut rows = Rows::new(COLUMNS).in_table(IN_TABLE);
    rows.push_named(cells);
    print(format, &rows, &Extended { first: report, more })?;
    tell_of_links(shown_type.zip(belongs_to), refunded, &effects, exchange.as_ref());
    Ok(())
}

fn verdict_cells(report: &PaymentReport) -> [NamedCell; 6] {
    let at = report.verdict.outcome();
    [
        ("id", report.id.to_string().into()),
        ("verdict", describe(&report.verdict).into()),
        ("outcome", at.map(|at| at.receipt.code.as_str()).into()),
        ("chain", at.map(|at| at.chain.to_string()).into()),
        ("height", at.map(|at| at.position.height().to_string()).into()),
        ("index", at.map(|at| at.position.index().to_string()).into()),
    ]
}

async fn effects(
    client: &Client,
    labels: &mut HurriedLabels,
    found: Option<(Payment, &LocatedOutcome)>,
) -> PolicyEffects {
    let Some((payment, at)) = found else { return PolicyEffects::default() };
    PolicyEffects::read(client, labels, &payment, (at.chain, &at.receipt)).await
}

fn tell_of_links(
    belongs_to: Option<(&str, PaymentId)>,
    refunded: Option<Money>,
    effects: &PolicyEffects,
    exchange: Option<&ShownExchange>,
) {
    if let Some(rule) = &effects.rule {
        tell(&format!("It is refused by the {rule}."));
    }
    effects.fee_lines().for_each(|line| tell(&line));
    if let Some(exchange) = exchange {
        return exchange.tell();
    }
    if let Some((name, id)) = belongs_to {
        tell(&format!("It is a {name} that belongs to {id}."));
    }
    if let Some(sum) = refunded {
        tell(&format!("{sum} of it is refunded."));
    }
}

/// `None` if nothing of it is refunded.
async fn refunded(
    client: &Client,
    report: &PaymentReport,
    exchange: Option<&ShownExchange>,
) -> Result<Option<Money>> {
    if let Some(exchange) = exchange {
        return Ok(exchange.refunded_of(report.id));
    }
    Ok(match (&report.verdict, report.payment) {
        (Verdict::Committed(_), Some(paid))
            if paid.kind == PaymentKind::Payment || client.reads_returns_of(&paid) =>
        {
            let sum =
                if_known(client.refunded(tributary_client::refund_account(&paid), paid.id).await)?;
            sum.filter(|sum| !sum.is_zero()).map(|sum| client.money(sum, paid.asset))
        }
        _ => None,
    })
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
