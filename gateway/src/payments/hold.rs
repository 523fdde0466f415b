//! A hold as the API shows it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, Amount, AskError, AssetCode, ChainId, Client, DocumentFingerprint, Escrow,
    HoldReport, OutcomeCode, Payment, PaymentId, PublicKey, TimeMs,
};
use tributary_database::index::{Entry, HoldStatus};
use tributary_database::texts::{Description, Metadata, Texts};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use crate::access::caller::Caller;
use crate::accounts::parties::AccountType;
use crate::accounts::party_names::PartyDetails;
use crate::features::compliance::policies::{Fee, PaidFees};
use crate::limits::ESCROW_WAIT_MAX;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

#[derive(Serialize, ToSchema)]
pub struct Hold {
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    #[schema(value_type = String)]
    payer: AccountId,
    payer_type: AccountType,
    #[schema(value_type = String)]
    payee: AccountId,
    payee_type: AccountType,
    #[schema(value_type = String)]
    amount: Amount,
    /// What can still be captured. Zero once the hold has ended.
    #[schema(value_type = String)]
    remaining: Amount,
    /// `false` once it is captured in full, voided or over.
    is_open: bool,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(format = DateTime)]
    until: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    escrow: Option<Box<HoldEscrow>>,
    /// `true` if the hold may be in escrow, which could not be read. Read it again. A hold with neither
    /// this nor `escrow` is plain.
    #[serde(skip_serializing_if = "Option::is_none")]
    escrow_missing: Option<bool>,
    /// `open`, `captured` in full, `voided` or `expired`. Like `captured` and `released`, it can be
    /// missing for a hold that has ended and is not in the index.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<&'static str>,
    /// What all captures have paid, with their legs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    captured: Option<Amount>,
    /// What the void or the expiry gave back.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    released: Option<Amount>,
    /// What policies have taken from the payer besides `amount`. Absent if that is nothing, in
    /// lists, and for a merchant's key.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees: Option<Vec<Fee>>,
    /// `true` if it may have fees, which could not be read. Read it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees_missing: Option<bool>,
    /// As in a payment, like the texts.
    reference: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference_text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    description: Option<Description>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    texts_erased: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    texts_missing: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    payer_details: Option<PartyDetails>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    payee_details: Option<PartyDetails>,
}

/// Every capture and void needs the `approval` of these keys. The hold's expiry needs nobody.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldEscrow {
    /// How many of the keys must sign.
    threshold: u16,
    /// Ed25519 keys in hexadecimal.
    #[schema(value_type = Vec<String>, min_items = 1, max_items = 32)]
    keys: Vec<PublicKey>,
    /// The SHA-256 hash that a capture must have as its `document`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
}

impl HoldEscrow {
    pub(crate) fn checked(self) -> Result<Escrow, Problem> {
        let escrow = Escrow::new(self.threshold, self.keys, self.document);
        escrow.signers.validate().map_err(|it| Code::InvalidRequest.because(it).at("escrow"))?;
        Ok(escrow)
    }
}

impl From<Escrow> for HoldEscrow {
    fn from(Escrow { signers, document }: Escrow) -> Self {
        Self { threshold: signers.threshold, keys: signers.keys, document }
    }
}

type EscrowRead = Result<Option<Escrow>, AskError>;

/// One result for each entry. It reads once from each chain that has one of their holds.
pub async fn read_escrows(client: &Client, entries: &[Entry]) -> Vec<EscrowRead> {
    let mut holds = BTreeMap::<ChainId, Vec<usize>>::new();
    for (at, it) in entries.iter().enumerate().filter(|(_, it)| it.outcome == OutcomeCode::Held) {
        holds.entry(it.chain).or_default().push(at);
    }
    let mut all: Vec<EscrowRead> = vec![Ok(None); entries.len()];
    for (chain, places) in holds {
        let positions: Vec<_> = places.iter().map(|at| entries[*at].position).collect();
        match Box::pin(client.escrows(chain, &positions)).await {
            Ok(escrows) => places.into_iter().zip(escrows).for_each(|(at, it)| all[at] = Ok(it)),
            Err(error) => places.into_iter().for_each(|at| all[at] = Err(error.clone())),
        }
    }
    all
}

/// The fields `escrow` and `escrow_missing`.
pub fn escrow_fields(read: EscrowRead) -> (Option<Box<HoldEscrow>>, Option<bool>) {
    match read {
        Ok(escrow) => (escrow.map(|it| Box::new(it.into())), None),
        Err(error) => {
            tracing::debug!(%error, "the escrow of a hold was not read");
            (None, Some(true))
        }
    }
}

impl Hold {
    pub async fn of(caller: &Caller, report: &HoldReport) -> Result<Self, Problem> {
        let HoldReport { payment, remaining, until, .. } = *report;
        let status = caller.api.index().hold_status(report).await;
        let texts = caller.texts(&[payment]).await.pop().unwrap_or_default();
        let currency = caller.currency(payment.asset).await?;
        let mut hold = Self::new(&payment, currency, remaining, until, status, texts);
        add_names(caller, std::slice::from_mut(&mut hold)).await;
        let escrow = Box::pin(caller.client().escrow(payment.debit, payment.id)).await;
        (hold.escrow, hold.escrow_missing) = escrow_fields(escrow);
        let PaidFees { fees, is_missing } = caller.fees_of(&payment, Some(report.chain)).await;
        Ok(Self { fees, fees_missing: is_missing, ..hold })
    }

    pub async fn of_entries(caller: &Caller, entries: &[Entry]) -> Result<Vec<Self>, Problem> {
        let payments: Vec<_> = entries.iter().map(|it| it.payment).collect();
        let mut holds = Vec::with_capacity(entries.len());
        for (it, texts) in entries.iter().zip(caller.texts(&payments).await) {
            let currency = caller.currency(it.payment.asset).await?;
            let (until, status) = (it.held_until().unwrap_or(it.time), it.hold_status());
            holds.push(Self::new(&it.payment, currency, it.remaining(), until, status, texts));
        }
        let escrows = read_escrows(&caller.client().with_deadline(ESCROW_WAIT_MAX), entries).await;
        for (hold, escrow) in holds.iter_mut().zip(escrows) {
            (hold.escrow, hold.escrow_missing) = escrow_fields(escrow);
        }
        add_names(caller, &mut holds).await;
        Ok(holds)
    }

    fn new(
        payment: &Payment,
        currency: AssetCode,
        remaining: Amount,
        until: TimeMs,
        status: Option<HoldStatus>,
        texts: Texts,
    ) -> Self {
        Self {
            id: payment.id,
            payer: payment.debit,
            payer_type: AccountType::of(payment.debit),
            payee: payment.credit,
            payee_type: AccountType::of(payment.credit),
            amount: payment.amount,
            remaining,
            is_open: !remaining.is_zero(),
            currency,
            until: iso(until),
            escrow: None,
            escrow_missing: None,
            state: status.map(|it| it.state.as_str()),
            captured: status.map(|it| it.captured),
            released: status.map(|it| it.released),
            fees: None,
            fees_missing: None,
            reference: payment.reference.to_string(),
            reference_text: texts.reference_text,
            description: texts.description,
            metadata: texts.metadata,
            texts_erased: texts.is_erased.then_some(true),
            texts_missing: texts.is_missing.then_some(true),
            payer_details: None,
            payee_details: None,
        }
    }
}

async fn add_names(caller: &Caller, holds: &mut [Hold]) {
    let accounts: Vec<_> = holds.iter().flat_map(|it| [it.payer, it.payee]).collect();
    let names = caller.api.party_names(caller.key().rights.merchant(), &accounts).await;
    for hold in holds {
        match &names {
            Ok(names) => {
                hold.payer_details = names.get(hold.payer).cloned();
                hold.payee_details = names.get(hold.payee).cloned();
            }
            Err(_) => hold.texts_missing = Some(true),
        }
    }
}
