//! What `pay`, `refund` and `holds` submit: their options, and the request that they prepare.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use tokio::task::JoinHandle;
use tributary_client::{
    AccountId, Amount, AmountText, Client, Escrow, KEY_KEPT_MIN, Key, LookupError, PaymentId,
    PublicKey, Request, reference_of,
};
use tributary_reports::texts::SentTexts;

use super::related::Leg;
use crate::accounts::names::{HurriedLabels, Name, find_customer, lacks_name};
use crate::connect::USUAL_TIMEOUT_TEXT;
use crate::exit::WrongUsage;
use crate::features::exchange::amounts::learn_assets;
use crate::features::records::documents::{DocumentOptions, unsalted};
use crate::output::Format;
use crate::payments::signatures::{ApprovalOptions, SignatureOptions};
use crate::payments::texts::{TextOptions, parse_reference};
use crate::times::{parse_key_period, parse_timeout};

#[derive(Debug, Args)]
pub struct SubmitOptions {
    /// Your own reference, of up to 255 characters. Above 16 bytes, the block has only its hash.
    #[arg(long, value_parser = parse_reference)]
    pub reference: Option<String>,
    #[command(flatten)]
    texts: TextOptions,
    #[command(flatten)]
    pub document: DocumentOptions,
    /// Payment id (UUIDv7) to use; the same id never pays twice.
    #[arg(long)]
    pub id: Option<PaymentId>,
    /// Any text, such as an order number. For 24 hours, the same payer and key get the first answer.
    ///
    /// After that, or after --keep-key, the same command pays again. Stop retrying 11 minutes earlier.
    /// Where a merchant pays a customer, a key holds for these two.
    #[arg(long = "idempotency-key", alias = "key", value_name = "TEXT", value_parser = Key::new)]
    pub key: Option<Key>,
    /// How long the chain keeps the key, such as 30d. At least 24h, which is the default.
    #[arg(long, value_name = "PERIOD", requires = "key", value_parser = parse_key_period)]
    keep_key: Option<Duration>,
    /// How long the whole command may take, such as 5s.
    #[arg(long, default_value = USUAL_TIMEOUT_TEXT.as_str(), value_parser = parse_timeout)]
    pub timeout: Duration,
    /// Exit with 3 instead of 0 if a refund or transfer is still pending.
    #[arg(long)]
    pub require_final: bool,
    /// Cancel the payment after a temporary refusal, so that it never executes. That uses up its id and key.
    #[arg(long = "final")]
    pub wants_final: bool,
    #[command(flatten)]
    pub signatures: SignatureOptions,
    /// The most that the payer pays in the fees of policies. An account with keys pays none without it.
    #[arg(long, value_name = "AMOUNT")]
    pub fee_max: Option<AmountText>,
    #[command(flatten)]
    pub approvals: ApprovalOptions,
    /// Submit nothing, and show the fees, the needed approvals, or why it would be refused.
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Args)]
pub struct EscrowOptions {
    /// Make it an escrow: every capture and void needs signatures of these public keys.
    #[arg(long, value_name = "KEY", value_delimiter = ',', requires = "escrow_threshold")]
    escrow_keys: Vec<PublicKey>,
    /// How many of those keys must sign.
    #[arg(long, value_name = "COUNT", requires = "escrow_keys")]
    escrow_threshold: Option<u16>,
    /// A capture must have this file as its --document. Only its SHA-256 fingerprint is used.
    #[arg(long, value_name = "FILE", requires = "escrow_keys")]
    escrow_document: Option<PathBuf>,
}

impl EscrowOptions {
    /// `None` for a plain hold.
    pub fn checked(&self) -> Result<Option<Escrow>> {
        let Some(threshold) = self.escrow_threshold else { return Ok(None) };
        let document = unsalted(self.escrow_document.as_deref())?;
        let escrow = Escrow::new(threshold, self.escrow_keys.clone(), document);
        escrow.signers.validate().map_err(|error| WrongUsage(error.to_string()))?;
        Ok(Some(escrow))
    }
}

/// A payment or hold that a command acts on.
#[derive(Debug, Args)]
pub struct Earlier {
    /// The id of the payment, capture, leg or hold.
    #[arg(value_name = "ID")]
    pub earlier_id: PaymentId,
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

    pub async fn customer(&self, client: &Client, root: &Path) -> Result<Option<AccountId>> {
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
    /// The order's number. The id then follows from it and from the accounts.
    pub order: Option<&'a str>,
    /// Payer and payee as typed, if the command names them.
    pub typed: (String, String),
    /// Whether the command names a quote, from which a key follows.
    pub has_quote: bool,
}

/// A request whose accounts are looked up.
pub struct Prepared {
    pub request: Request,
    pub payer: String,
    /// One for each leg.
    pub payees: Vec<String>,
    /// For a refund of one leg of a split: those that it does not give back.
    pub other_legs: Vec<Leg>,
    /// What was left for a request for the rest, if it names the whole amount only to be refused.
    pub rest: Option<Amount>,
}

impl<'a> Submission<'a> {
    pub fn new(root: &'a Path, options: &'a SubmitOptions, format: Format) -> Self {
        Self { root, options, format, order: None, typed: Default::default(), has_quote: false }
    }

    pub fn texts(&self) -> Result<SentTexts> {
        self.options.texts.sent(self.options.reference.as_deref().or(self.order))
    }

    /// Whether the same command is always the same payment.
    pub const fn is_repeatable(&self) -> bool {
        self.order.is_some() || self.options.id.is_some() || self.has_key()
    }

    pub const fn has_key(&self) -> bool {
        self.options.key.is_some() || self.has_quote
    }
}

impl SubmitOptions {
    /// A key that the command has derived must stay free, because no other could take its place.
    pub fn may_cancel(&self, request: &Request) -> bool {
        self.key.is_some() || request.terms().key.is_none()
    }

    pub fn apply(&self, request: Request, id: Option<PaymentId>) -> Request {
        let first = *request.payment();
        let id = id.unwrap_or(first.id);
        let reference = self.reference.as_deref().map_or(first.reference, reference_of);
        let request = request.with_id(id).with_reference(reference);
        match self.key {
            Some(key) => request.with_key(key.kept_for(self.keep_key.unwrap_or(KEY_KEPT_MIN))),
            None => request,
        }
    }
}

impl Prepared {
    pub const fn new(request: Request, payer: String, payees: Vec<String>) -> Self {
        Self { request, payer, payees, other_legs: Vec::new(), rest: None }
    }

    /// The account that a report names as the payer. For a transaction, it is the one that has its key.
    pub fn payer_of(request: &Request) -> AccountId {
        request.terms().purpose.transaction().map_or_else(|| request.sent().debit, |it| it.account)
    }

    /// For a request whose accounts come from an earlier payment or hold.
    pub async fn labelled(labels: &mut HurriedLabels, request: Request) -> Self {
        let payment = request.sent();
        let payer = labels.without_database(payment.debit).await;
        let payee = labels.without_database(payment.credit).await;
        Self::new(request, payer, vec![payee])
    }

    pub async fn of_exchange(client: &Client, root: &Path, request: Request) -> Self {
        learn_assets(client, &request.exchange_legs()).await;
        Self::labelled(&mut HurriedLabels::new(client, root), request).await
    }

    /// Begins to read the names of payer and payee, where only the database has them.
    pub fn read_names(&self, client: &Client, root: &Path) -> JoinHandle<[String; 2]> {
        let (payer, payee) = (Self::payer_of(&self.request), self.request.sent().credit);
        let mut sides = [(payer, self.payer.clone()), (payee, self.payees.join(","))];
        let (client, root) = (client.clone(), root.to_owned());
        tokio::spawn(async move {
            let mut labels = None;
            for (account, label) in &mut sides {
                if lacks_name(*account, label) {
                    let labels = labels.get_or_insert_with(|| HurriedLabels::new(&client, &root));
                    *label = labels.of(*account).await;
                }
            }
            sides.map(|(_, label)| label)
        })
    }
}
