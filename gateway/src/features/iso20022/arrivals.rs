//! Puts the messages of other institutions into the inbox. Their senders may lie.
//!
//! A pacs.008 or pacs.004 gets there only if the ledger has its committed payment from the sender, with the same
//! amount and with the message's fingerprint. Any other message must be about a transfer between the two.

use tributary_client::messages::{Message, Reply};
use tributary_client::{
    AccountId, Client, InstitutionId, LegRole, Link, LookupError, Payment, PaymentId, PaymentKind,
    fingerprint, wall_clock,
};
use tributary_database::iso20022::{InboxRow, Name};
use tributary_database::names::ProfileKey;
use tributary_reports::iso20022::{Document, Kind, Order, OrderDetails, Uetr};
use tributary_reports::payees::is_called;
use tributary_routing::routing_account;

use super::payment_orders::StoredOrder;
use super::uetrs::name_row;
use super::{AGE_MS_MAX, Notice, NoticedPayment, TAKES_MERCHANTS, hash_of, institution_of};
use crate::api::Api;
use crate::features::compliance::screening::transfers::{Screened, Transfer};
use crate::features::messages::{refusal, reply};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// Of each kind, about one transfer.
const MESSAGES_MAX: usize = 32;
/// Of one sender. Its gateway repeats further ones.
const UNREAD_MAX: u32 = 10_000;

pub async fn answer(api: &Api, message: &Message) -> Result<Reply, Problem> {
    if message.body.is_empty() {
        return Ok(reply(TAKES_MERCHANTS));
    }
    match take(api, message).await {
        Err(problem) if problem.is(Code::InvalidRequest) => Ok(refusal(problem.0.detail)),
        taken => taken.map(|()| reply("")),
    }
}

async fn take(api: &Api, message: &Message) -> Result<(), Problem> {
    let notice: Notice =
        serde_json::from_slice(&message.body).map_err(|_| wrong("it is no notice"))?;
    let (document, sender) = (Document::read_forwarded(&notice.document)?, message.from);
    let (uetr, account, transaction_id) = match (document.kind, notice.payment) {
        (Kind::Transfer | Kind::Return, Some(paid)) => {
            let [order] = &document.orders()?[..] else {
                return Err(wrong("it has several transactions"));
            };
            check_payment(api, sender, (order, &notice.document), paid).await?;
            (order.original.uetr, paid.payee, order.original.transaction_id.clone())
        }
        (Kind::Recall | Kind::RecallAnswer | Kind::Status, None) => {
            let uetr = document.case()?.uetr;
            (uetr, account_of_case(api, sender, document.kind, uetr).await?, None)
        }
        _ => return Err(wrong("institutions do not send each other this message")),
    };
    let (payment, payer) = notice.payment.map(|it| (it.id, it.payer)).unzip();
    let row = InboxRow {
        id: hash_of(&(sender, payment, &notice.document)),
        received: wall_clock(),
        kind: document.kind.name().to_owned(),
        uetr: uetr.to_string(),
        sender,
        account,
        payment,
        payer,
        document: Some(notice.document),
    };
    let earlier = api.database.iso_messages(&row.uetr, &row.kind).await?;
    // A repeated notice must undo no erasure. So the inbox's row is written last.
    if earlier.iter().any(|it| it.id == row.id) {
        return Ok(());
    }
    check_room(api, &row, document.kind, earlier).await?;
    screen(api, &row, &document).await?;
    let named = name_row(Some(sender), uetr);
    if let (Kind::Transfer, Some(id)) = (document.kind, &transaction_id) {
        api.database.claim_iso_name(Name::Arrived(id), &named).await?;
    } else if document.kind == Kind::Recall {
        let ids = document.references()?.pop().map(|it| it.recall_ids).unwrap_or_default();
        for id in &ids {
            api.database.claim_iso_name(Name::Recall(id), &named).await?;
        }
    }
    if let Some(NoticedPayment { id, payer, payee }) = notice.payment {
        api.database.add_remittance(id, payer, payee, &document.remittance()).await?;
    }
    Ok(api.database.add_to_iso_inbox(&row).await?)
}

/// The money is booked, so a hit freezes the account, and the message is still delivered.
async fn screen(api: &Api, row: &InboxRow, document: &Document) -> Result<(), Problem> {
    let Some(other) = row.payer.map(ProfileKey::of) else { return Ok(()) };
    let names = document.party_names();
    let transfer =
        Transfer { uetr: &row.uetr, own: row.account, other, names: &names, has_arrived: true };
    if Box::pin(api.screen_transfer(&transfer)).await? == Screened::NotHere {
        return Err(Code::Unavailable.because("this gateway lacks the current sanctions lists"));
    }
    Ok(())
}

/// `earlier` has the messages of this kind and UETR.
async fn check_room(
    api: &Api,
    row: &InboxRow,
    kind: Kind,
    mut earlier: Vec<InboxRow>,
) -> Result<(), Problem> {
    earlier.retain(|it| it.sender == row.sender);
    if earlier.len() >= MESSAGES_MAX {
        return Err(wrong("there are too many messages of this kind about the transfer"));
    }
    // A return finds its transfer by the UETR. So only a transfer that a restore has lost gets a successor.
    if let Some(&InboxRow { payment: Some(id), payer: Some(payer), account, .. }) = earlier.last()
        && kind == Kind::Transfer
        && api
            .client
            .payment_at(routing_account(payer, account), id)
            .await?
            .is_some_and(|it| it.1.receipt.code.is_committed())
    {
        return Err(wrong("another transfer of the sender has arrived with this UETR"));
    }
    if api.database.unread_iso_messages(row.sender, UNREAD_MAX).await? >= UNREAD_MAX {
        return Err(Code::Overloaded.because("too many messages of the sender wait in the inbox"));
    }
    Ok(())
}

async fn check_payment(
    api: &Api,
    sender: InstitutionId,
    (order, text): (&Order, &str),
    NoticedPayment { id, payer, payee }: NoticedPayment,
) -> Result<(), Problem> {
    let client = &api.client;
    if (payer.institution(), payee.institution()) != (sender, client.institution()) {
        return Err(wrong("the payment is not between the two institutions"));
    }
    if id.time() < wall_clock().minus_ms(AGE_MS_MAX) {
        return Err(wrong("the payment is so old that its message may have arrived before"));
    }
    // The chain that has executed it has the link and the fingerprint.
    let found = client.payment_at(routing_account(payer, payee), id).await?;
    let unpaid = || Code::NotSeen.because("the ledger shows no such committed payment");
    let (payment, at) = found.filter(|it| it.1.receipt.code.is_committed()).ok_or_else(unpaid)?;
    let asset = client.find_asset(order.amount.currency).await?.filter(|it| it.id == payment.asset);
    let proved = client.prove_document(&payment).await?.map(|it| it.fingerprint);
    if (payment.debit, payment.credit, payment.reference)
        != (payer, payee, order.original.uetr.reference())
        || asset.and_then(|it| order.amount.in_minor_units(it.scale)) != Some(payment.amount)
        || proved != Some(fingerprint(text.as_bytes(), None).expect("memory can be read"))
    {
        return Err(wrong(
            "the payment has other accounts, or another amount, UETR or fingerprint",
        ));
    }
    let fits = match &order.details {
        OrderDetails::Transfer(parties) => {
            let is_plain = matches!(payment.kind, PaymentKind::Payout | PaymentKind::Transfer)
                && !matches!(at.receipt.link(), Some(Link::RefundOf(_) | Link::ReversalIn(_)));
            (payer.is_user() || payer.is_merchant() && is_plain)
                && is_called(payee, client.institution(), &parties.creditor_account)
                && institution_of(api, client, &parties.debtor_agent)
                    .await?
                    .is_none_or(|it| it == sender)
        }
        OrderDetails::Return(_) => {
            let transfer = sent_transfer(api, client, sender, order.original.uetr).await?;
            let returned = match at.receipt.link() {
                Some(Link::RefundOf(original)) => Some(original),
                Some(Link::ReversalIn(_)) => reversed_by(client, payment).await?,
                _ => None,
            };
            returned == Some(transfer.0) && payee == transfer.1
        }
    };
    fits.then_some(()).ok_or_else(|| {
        wrong("the message names other parties or another transfer than its payment")
    })
}

/// The payment that this leg of a reversal gives back.
async fn reversed_by(client: &Client, leg: Payment) -> Result<Option<PaymentId>, Problem> {
    let booked = match Box::pin(client.find_transaction(leg.id, Some(leg.debit))).await {
        Ok((_, booked)) => booked,
        Err(LookupError::Ask(error)) => return Err(error.into()),
        Err(error) => return Err(Code::NotSeen.because(error)),
    };
    Ok(booked.legs.iter().find_map(|it| match it.role {
        LegRole::Requested { reverses, .. } if it.payment == leg => reverses,
        _ => None,
    }))
}

async fn account_of_case(
    api: &Api,
    sender: InstitutionId,
    kind: Kind,
    uetr: Uetr,
) -> Result<AccountId, Problem> {
    if kind != Kind::Recall {
        return Ok(sent_transfer(api, &api.client, sender, uetr).await?.1);
    }
    let arrived = api.database.iso_messages(&uetr.to_string(), Kind::Transfer.name()).await?;
    let arrived = arrived.into_iter().rfind(|it| it.sender == sender);
    arrived
        .map(|it| it.account)
        .ok_or_else(|| wrong("no transfer of the sender has arrived with this UETR"))
}

/// The id and the payer of the own paid transfer to `peer`.
async fn sent_transfer(
    api: &Api,
    client: &Client,
    peer: InstitutionId,
    uetr: Uetr,
) -> Result<(PaymentId, AccountId), Problem> {
    let unknown = || wrong("no transfer to the sender was paid with this UETR");
    let order =
        StoredOrder::of(api.database.iso_order(&uetr.to_string()).await?.ok_or_else(unknown)?)?;
    let plan = order.content.plan.filter(|it| it.peer == peer).ok_or_else(unknown)?;
    let id = order.in_ledger(client).await?.and_then(|it| it.payment());
    Ok((id.ok_or_else(unknown)?, plan.account))
}

fn wrong(rule: &str) -> Problem {
    Code::InvalidRequest.because(rule)
}
