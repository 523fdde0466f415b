//! `withdrawals`: money that leaves for a bank.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use tributary_client::{
    AccountId, AccountStatus, AmountText, AskError, Client, OutcomeCode, PayError, reference_of,
};
use tributary_reports::party_word;
use tributary_reports::texts::{self, SentTexts};
use tributary_reports::withdrawals::{
    PLANNED_AGAIN, Step, Withdrawal, WithdrawalError, WithdrawalFilter, WithdrawalId,
    WithdrawalRequest, WithdrawalState, Withdrawals, recall_advice,
};

use crate::accounts::names::{Found, HurriedLabels, Name, find_customer, find_merchant};
use crate::commands::{amount, currency};
use crate::connect::connect;
use crate::exit::{OutcomeUnknown, is_unanswered, tell};
use crate::output::{Format, Rows, print};
use crate::payments::signatures::SignatureOptions;
use crate::payments::texts::{NotStored, TextOptions, of_all, of_one, parse_reference, tell_of};
use crate::times::iso;

const PAGE_ROWS: usize = 200;
const COLUMNS: &[&str] = &[
    "id",
    "state",
    "is_lost",
    "is_recovered",
    "account",
    "account_type",
    "amount",
    "currency",
    "reference",
    "payment",
    "return_payment",
    "bank_reference",
    "requested_at",
    "sent_at",
    "returned_at",
    "returnable_until",
    "replayed",
    "reference_text",
    "description",
    "metadata",
    "texts",
    "is_owed",
    "return_refusal",
    "rebooking_refusal",
];
const IN_TABLE: &[&str] =
    &["state", "amount", "account", "reference_text", "bank_reference", "requested_at", "id"];

#[derive(Debug, Subcommand)]
pub enum WithdrawalCommand {
    /// Request a withdrawal. The money leaves the account at once. Exit codes as for `pay`.
    #[command(mut_group("Whose", |group| group.required(true)))]
    Create(Box<NewWithdrawal>),
    /// List withdrawals, newest first. Each is checked at the ledger.
    List(ListArguments),
    /// Show a withdrawal.
    Show {
        /// Its id.
        id: WithdrawalId,
    },
    /// Mark a withdrawal as sent. Give the bank its order only after exit code 0.
    Sent {
        /// Its id.
        id: WithdrawalId,
        /// Your id of the transfer. It cannot be changed or erased.
        #[arg(long, value_name = "TEXT")]
        bank_reference: Option<String>,
        /// Record an order that the bank has already, as after a restore of the database.
        ///
        /// It also marks for a frozen or blocked account. Exit code 0 then permits no new order.
        #[arg(long)]
        already_sent: bool,
    },
    /// Give the money back to the account, once.
    Return {
        /// Its id.
        id: WithdrawalId,
        /// Cancel it: fail if it may have been sent.
        #[arg(long)]
        unsent: bool,
        #[command(flatten)]
        texts: TextOptions,
    },
    /// Book again what a restore of the cluster has lost of a withdrawal.
    Rebook {
        /// Its id, from `withdrawals list --lost`.
        id: WithdrawalId,
        #[command(flatten)]
        signatures: SignatureOptions,
    },
}

#[derive(Debug, Args)]
#[group(multiple = false)]
struct Whose {
    /// A merchant's name or id.
    #[arg(long)]
    merchant: Option<Name>,
    /// A customer's name or id.
    #[arg(long)]
    customer: Option<Name>,
}

#[derive(Debug, Args)]
pub struct NewWithdrawal {
    #[command(flatten)]
    whose: Whose,
    /// With exactly the currency's decimals (2.50), or in minor units (250).
    #[arg(allow_hyphen_values = true)]
    amount: AmountText,
    /// Any text. The same account and key are the same withdrawal, for at least 400 days.
    #[arg(long = "idempotency-key", alias = "key", value_name = "TEXT")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    key: String,
    /// Your own reference, of up to 255 characters.
    #[arg(long, value_parser = parse_reference)]
    reference: Option<String>,
    #[command(flatten)]
    texts: TextOptions,
    #[command(flatten)]
    signatures: SignatureOptions,
}

#[derive(Debug, Args)]
pub struct ListArguments {
    #[command(flatten)]
    whose: Whose,
    /// requested, sent or returned. `requested` alone leaves out lost, recovered and owed ones.
    #[arg(long, value_parser = WithdrawalState::named)]
    state: Option<WithdrawalState>,
    /// Only those of which a restore of the cluster has lost a payment.
    #[arg(long)]
    lost: bool,
    /// Only those whose return has begun and is not booked.
    #[arg(long)]
    owed: bool,
    /// At most this many.
    #[arg(long, default_value_t = 1_000)]
    limit: usize,
}

pub async fn run(root: &Path, command: &WithdrawalCommand, format: Format) -> Result<ExitCode> {
    let mut result = Box::pin(execute(root, command, format)).await;
    let refusal = result.as_ref().err().and_then(|it| refusal_in(it.downcast_ref()?));
    if matches!(command, WithdrawalCommand::Return { .. } | WithdrawalCommand::Rebook { .. })
        && refusal.is_some_and(|code| PLANNED_AGAIN.contains(&code))
    {
        result = Box::pin(execute(root, command, format)).await;
    }
    result.map(|()| ExitCode::SUCCESS).map_err(|error| explained(error, command))
}

fn refusal_in(error: &WithdrawalError) -> Option<OutcomeCode> {
    let WithdrawalError::Pay(failure) = error else { return None };
    match &**failure {
        PayError::Refused { code, .. } => Some(*code),
        PayError::NotAccepted { outcome, .. } => outcome.as_ref().map(|it| it.receipt.code),
        PayError::Pending { .. } | PayError::Unknown { .. } => None,
    }
}

async fn execute(root: &Path, command: &WithdrawalCommand, format: Format) -> Result<()> {
    let (client, database) = (connect(root).await?, crate::database::open(root)?);
    let all = Withdrawals { client: &client, database: &database };
    let one = match command {
        WithdrawalCommand::List(arguments) => {
            let (rows, documents) =
                table(all, root, &list(all, root, arguments).await?, format).await;
            return print(format, &rows, &documents);
        }
        WithdrawalCommand::Show { id } => {
            let one = all.get(*id).await?;
            let texts = of_one(root, Some(one.first_payment)).await;
            let (rows, documents) = table(all, root, &[one], format).await;
            return print(format, &rows, &documents[0]).map(|()| tell_of(&texts, format));
        }
        WithdrawalCommand::Create(new) => create(all, root, new).await?,
        WithdrawalCommand::Sent { id, bank_reference, already_sent: true } => {
            all.mark_already_sent(*id, bank_reference.as_deref()).await?
        }
        WithdrawalCommand::Sent { id, bank_reference, already_sent: false } => {
            all.mark_sent(*id, bank_reference.as_deref()).await?
        }
        WithdrawalCommand::Return { id, unsent, texts } => {
            // Wrong texts must fail before the return begins.
            let texts = texts.sent(None)?;
            let one = book(all, root, *id, all.plan_return(*id, *unsent).await?, &texts).await?;
            tell_if_frozen(&client, one.account).await;
            one
        }
        WithdrawalCommand::Rebook { id, signatures } => {
            let step = all.plan_rebooking(*id).await?;
            let advice = recall_advice(&step);
            let booked = all.carry_out(*id, signed(&client, root, step, signatures).await?).await;
            let refusal = booked.as_ref().err().and_then(refusal_in);
            if let (Some(advice), Some(OutcomeCode::InsufficientFunds)) = (advice, refusal) {
                tell(&format!("note: {advice}."));
            }
            booked?
        }
    };
    match command {
        _ if !one.replayed => {}
        WithdrawalCommand::Sent { already_sent: true, .. } => {
            tell("It is marked as sent. Do not order it again.")
        }
        WithdrawalCommand::Sent { .. } => {
            return Err(anyhow!("it is marked, but may have been sent before: ask the bank first"));
        }
        _ => tell("This was done before, and was not done again."),
    }
    let (rows, documents) = table(all, root, &[one], format).await;
    super::print_after_paying(format, &rows, &documents[0]);
    Ok(())
}

/// The return is booked, so a failed read must not change the exit code.
async fn tell_if_frozen(client: &Client, account: AccountId) {
    if !account.is_user() {
        return;
    }
    match client.account(account).await {
        Ok(Some(it)) if it.value.status == AccountStatus::Frozen => tell(
            "The account is frozen. To pay the money out, run `customers reopen` and withdraw again.",
        ),
        Ok(_) => {}
        Err(error) => tell(&format!("warning: cannot read whether the account is frozen: {error}")),
    }
}

/// Exit code 1 must not stand for a step that may have been made.
fn explained(error: anyhow::Error, command: &WithdrawalCommand) -> anyhow::Error {
    let advice = match command {
        WithdrawalCommand::Create(_) => {
            "use a new --idempotency-key. After a restore, first check `withdrawals list --lost`"
        }
        WithdrawalCommand::Return { .. } => {
            "remove the cause and repeat the command. Until then the money is owed to the account"
        }
        _ => "remove the cause and repeat the command",
    };
    let is_open = match error.downcast_ref() {
        Some(WithdrawalError::Pay(failure)) => match &**failure {
            PayError::Refused { code, reason, .. } => {
                return anyhow!("refused ({code}): {reason}. To try again, {advice}");
            }
            PayError::NotAccepted { reason, .. } => return anyhow!("not accepted: {reason}"),
            PayError::Pending { .. } | PayError::Unknown { .. } => true,
        },
        Some(WithdrawalError::Ask(it)) => !matches!(it, AskError::Denied(_) | AskError::Refused(_)),
        Some(WithdrawalError::Unconfirmed(_) | WithdrawalError::Database(_)) => true,
        _ => is_unanswered(&error) || error.is::<NotStored>(),
    };
    let unknown =
        OutcomeUnknown("no answer: the same command is safe to repeat for 400 days".to_owned());
    if is_open { error.context(unknown) } else { error }
}

impl Whose {
    async fn find(&self, client: &Client, root: &Path) -> Result<Option<Found>> {
        match (&self.merchant, &self.customer) {
            (Some(name), _) => find_merchant(client, root, name).await.map(Some),
            (_, Some(name)) => find_customer(client, root, name).await.map(Some),
            (None, None) => Ok(None),
        }
    }
}

async fn create(all: Withdrawals<'_>, root: &Path, new: &NewWithdrawal) -> Result<Withdrawal> {
    let texts = new.texts.sent(new.reference.as_deref())?;
    let account =
        new.whose.find(all.client, root).await?.context("give --merchant or --customer")?;
    let wanted = WithdrawalRequest {
        id: WithdrawalId::new(account.id, &new.key),
        amount: amount(all.client, &new.amount, account.asset).await?,
        asset: account.asset,
        reference: new.reference.as_deref().map(reference_of).unwrap_or_default(),
    };
    let step = signed(all.client, root, all.plan_request(&wanted).await?, &new.signatures).await?;
    if !all.store_request(&wanted).await? {
        return Ok(all.carry_out(wanted.id, step).await?);
    }
    book(all, root, wanted.id, step, &texts).await
}

async fn book(
    all: Withdrawals<'_>,
    root: &Path,
    id: WithdrawalId,
    step: Step,
    texts: &SentTexts,
) -> Result<Withdrawal> {
    let Some(request) = step else { return Ok(all.confirm(id, true).await?) };
    let done = super::send_with_texts(all.client, root, &request, texts).await?;
    let done = done.map_err(|error| WithdrawalError::Pay(Box::new(error)))?;
    Ok(all.confirm(id, done.outcome.receipt.replay).await?)
}

async fn signed(
    client: &Client,
    root: &Path,
    step: Step,
    signatures: &SignatureOptions,
) -> Result<Step> {
    let Some(request) = step else { return Ok(None) };
    signatures.sign_payment(client, root, request).await.map(Some)
}

async fn list(
    all: Withdrawals<'_>,
    root: &Path,
    wanted: &ListArguments,
) -> Result<Vec<Withdrawal>> {
    let account = wanted.whose.find(all.client, root).await?.map(|it| it.id);
    let (state, only_lost, only_owed, limit) = (wanted.state, wanted.lost, wanted.owed, PAGE_ROWS);
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = all
            .list(WithdrawalFilter {
                account,
                state,
                only_lost,
                only_owed,
                from: None,
                before: None,
                after,
                limit,
            })
            .await?;
        found.extend(page.withdrawals);
        after = page.next;
        if found.len() > wanted.limit {
            tell("There are more: raise --limit.");
            found.truncate(wanted.limit);
            return Ok(found);
        }
        if after.is_none() {
            return Ok(found);
        }
    }
}

async fn table(
    all: Withdrawals<'_>,
    root: &Path,
    found: &[Withdrawal],
    format: Format,
) -> (Rows, Vec<Value>) {
    let (mut rows, mut documents) = (Rows::new(COLUMNS).in_table(IN_TABLE), Vec::new());
    let mut labels = HurriedLabels::new(all.client, root);
    let redeems: Vec<_> = found.iter().map(|it| it.first_payment).collect();
    for (it, attached) in found.iter().zip(of_all(root, &redeems).await) {
        let mut document = json!({
            "id": it.id.to_string(),
            "state": it.state,
            "is_lost": it.is_lost,
            "is_recovered": it.is_recovered,
            "is_owed": it.is_owed,
            "return_refusal": it.return_refusal.map(|code| code.as_str()),
            "rebooking_refusal": it.rebooking_refusal.map(|code| code.as_str()),
            "account": labels.of(it.account).await,
            "account_type": party_word(it.account),
            "amount": it.amount,
            "currency": currency(all.client, it.asset),
            "reference": it.reference.to_string(),
            "payment": it.payment,
            "return_payment": it.return_payment,
            "bank_reference": it.bank_reference,
            "requested_at": iso(it.requested),
            "sent_at": it.sent.map(iso),
            "returned_at": it.returned.map(iso),
            "returnable_until": iso(it.returnable_until),
            "replayed": it.replayed,
        });
        let cells = COLUMNS.iter().map(|&column| match &document[column] {
            _ if column == "amount" => (column, all.client.money(it.amount, it.asset).into()),
            _ if column == "state" && it.is_owed && format == Format::Table => {
                (column, "owed".into())
            }
            Value::Bool(value) => (column, value.to_string().into()),
            value => (column, value.as_str().into()),
        });
        rows.push_named(cells.chain(texts::named_cells(&attached)));
        texts::add_to(&mut document, &attached);
        documents.push(document);
        if it.is_lost {
            tell(&format!(
                "warning: a restore has lost a payment of {}: see `withdrawals rebook`.",
                it.id
            ));
        } else if it.is_owed {
            tell(&format!("warning: {} is owed to its account: its return is not booked.", it.id));
        }
    }
    (rows, documents)
}
