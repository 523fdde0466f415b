//! Finds the UETR of a transfer that a message names by its `TxId`, by an alias or by its recall.
//!
//! An order claims its `TxId` before it is bound, so the database decides between a message without a UETR and its
//! retry with one. Every gateway honours these names, whatever its settings.

use std::borrow::Cow;

use tokio::time::timeout_at;
use tributary_client::{InstitutionId, wall_clock};
use tributary_database::Error;
use tributary_database::iso20022::{Name, NameRow};
use tributary_reports::iso20022::{Document, Kind, References, Uetr};

use super::payment_orders::StoredOrder;
use super::{arrival, institution_of};
use crate::access::caller::Caller;
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

const NAMED_PER_PAGE_MAX: u32 = 100;

/// The transfer that one transaction of a message is about.
pub struct Resolved {
    pub uetr: Uetr,
    /// The UETR in the message.
    pub given: Option<Uetr>,
    /// Several transfers have the `TxId`, so `uetr` only fills the place.
    pub is_ambiguous: bool,
    /// Only of a transfer that this institution sends.
    transaction_id: Option<String>,
}

impl Resolved {
    /// For a new order. `false` if another got the `TxId` first, and this may be its retry.
    pub async fn claim(&self, api: &Api) -> Result<bool, Problem> {
        let Some(id) = &self.transaction_id else { return Ok(true) };
        let new = NameRow { is_derived: self.given.is_none(), ..name_row(None, self.uetr) };
        let kept = api.database.claim_iso_name(Name::Sent(id), &new).await?;
        Ok(kept.uetr == new.uetr || !(kept.is_derived || new.is_derived))
    }

    /// For a bound order: the UETR that its retry has added names it too.
    pub async fn keep_alias(&self, api: &Api) -> Result<(), Problem> {
        if let Some(alias) = self.given.filter(|it| *it != self.uetr).map(|it| it.to_string()) {
            api.database.claim_iso_name(Name::Alias(&alias), &name_row(None, self.uetr)).await?;
        }
        Ok(())
    }
}

pub fn name_row(sender: Option<InstitutionId>, uetr: Uetr) -> NameRow {
    let (uetr, received) = (uetr.to_string(), wall_clock());
    NameRow { sender, uetr, is_derived: false, is_shared: false, received }
}

/// The message with the UETR of each transaction's transfer. It claims nothing.
pub async fn resolve<'a>(
    caller: &Caller,
    document: &'a Document,
) -> Result<(Cow<'a, Document>, Vec<Resolved>), Problem> {
    let references = document.references()?;
    let is_sent = matches!(document.kind, Kind::Transfer | Kind::Recall);
    if document.kind == Kind::Transfer {
        check_derivable(&caller.api, &references)?;
    }
    if is_sent && references.iter().any(|it| it.uetr.is_none()) {
        let busy =
            |_| Code::Unavailable.because("the TxIds of earlier transfers are still being read");
        timeout_at(caller.deadline(), name_earlier_orders(&caller.api)).await.map_err(busy)??;
    }
    let mut all = Vec::with_capacity(references.len());
    for it in references {
        all.push(if is_sent {
            of_sent(&caller.api, it).await?
        } else {
            let uetr = of_arrived(caller, &it).await?;
            Resolved { uetr, given: it.uetr, is_ambiguous: false, transaction_id: None }
        });
    }
    if all.iter().all(|it| it.given == Some(it.uetr)) {
        return Ok((Cow::Borrowed(document), all));
    }
    let uetrs: Vec<_> = all.iter().map(|it| it.uetr).collect();
    Ok((Cow::Owned(document.with_uetrs(&uetrs)?), all))
}

/// The UETR of the own order that is meant. Transfers that came with their own UETRs may share a `TxId`.
pub async fn of_given(api: &Api, given: Uetr, transaction_id: Option<&str>) -> Result<Uetr, Error> {
    let text = given.to_string();
    let mut other = api.database.iso_names(Name::Alias(&text)).await?.pop();
    if let (None, Some(id)) = (&other, transaction_id) {
        other = api.database.iso_names(Name::Sent(id)).await?.pop().filter(|it| it.is_derived);
    }
    let Some(other) = other else { return Ok(given) };
    if api.database.iso_order(&text).await?.is_some() { Ok(given) } else { uetr_of(&other) }
}

/// Claims the `TxId`s of the orders from before the upgrade, so that a retry which drops its UETR pays once.
pub async fn name_earlier_orders(api: &Api) -> Result<(), Error> {
    while let Some(page) = api.database.unnamed_iso_orders(NAMED_PER_PAGE_MAX).await? {
        let last = page.last().map(|it| it.id.clone());
        for row in page {
            let (received, original) = (row.received, StoredOrder::of(row)?.content.original);
            if let (Some(id), false) = (&original.transaction_id, original.is_return) {
                let new = NameRow { received, ..name_row(None, original.uetr) };
                api.database.claim_iso_name(Name::Sent(id), &new).await?;
            }
        }
        api.database.mark_iso_orders_named(last.as_deref()).await?;
    }
    Ok(())
}

fn check_derivable(api: &Api, all: &[References]) -> Result<(), Problem> {
    let derives = api.iso20022.as_ref().is_some_and(|it| it.derive_uetr);
    let fails = |it: &References| it.uetr.is_none() && !(derives && it.transaction_id.is_some());
    let Some(number) = all.iter().position(fails).map(|it| it + 1) else { return Ok(()) };
    Err(Code::InvalidRequest.because(format!(
        "CdtTrfTxInf {number}: CdtTrfTxInf lacks PmtId/UETR. Without it, a transfer needs \
         PmtId/TxId and the gateway's setting iso20022.derive_uetr"
    )))
}

async fn of_sent(api: &Api, references: References) -> Result<Resolved, Problem> {
    let References { uetr: given, transaction_id, .. } = references;
    let (uetr, is_ambiguous) = match (given, transaction_id.as_deref()) {
        (Some(given), id) => (of_given(api, given, id).await?, false),
        (None, Some(id)) => match api.database.iso_names(Name::Sent(id)).await?.pop() {
            Some(row) if !row.is_shared => (uetr_of(&row)?, false),
            shared => (Uetr::derived(api.client.institution(), id), shared.is_some()),
        },
        (None, None) => return Err(unnamed()),
    };
    Ok(Resolved { uetr, given, is_ambiguous, transaction_id })
}

async fn of_arrived(caller: &Caller, references: &References) -> Result<Uetr, Problem> {
    let References { uetr, transaction_id, recall_ids, agent } = references;
    let names: Vec<_> = match (uetr, transaction_id) {
        (Some(uetr), _) => return Ok(*uetr),
        (None, Some(id)) => vec![Name::Arrived(id)],
        (None, None) if recall_ids.is_empty() => return Err(unnamed()),
        (None, None) => recall_ids.iter().map(String::as_str).map(Name::Recall).collect(),
    };
    let (api, client) = (&caller.api, caller.client());
    let named = match agent {
        Some(agent) => institution_of(api, &client, agent).await?,
        None => None,
    };
    // A system can address its message to its own gateway.
    let peer = named.filter(|it| *it != client.institution());
    let mut rows = Vec::new();
    for name in names {
        rows = api.database.iso_names(name).await?;
        rows.retain(|it| peer.is_none() || it.sender == peer);
        if !rows.is_empty() {
            break;
        }
    }
    let unknown = || {
        Code::UnknownPayment
            .because("no transfer has arrived with these ids: retry, or give OrgnlUETR")
    };
    let (uetr, sender) = match (&rows[..], peer, transaction_id) {
        ([row], ..) if !row.is_shared => (uetr_of(row)?, row.sender),
        // Release 0.3 keeps no name of what arrives.
        ([], Some(peer), Some(id)) => (Uetr::derived(peer, id), Some(peer)),
        ([], ..) => return Err(unknown()),
        _ => {
            let rule = "several transfers have these ids: give OrgnlUETR";
            return Err(Code::UnknownPayment.because(rule));
        }
    };
    match arrival(api, &client, uetr, agent.as_ref()).await {
        Ok(arrived) if Some(arrived.sender) == sender => Ok(uetr),
        Err(problem) if !problem.is(Code::UnknownPayment) => Err(problem),
        _ => Err(unknown()),
    }
}

fn uetr_of(row: &NameRow) -> Result<Uetr, Error> {
    row.uetr.parse().map_err(|_| Error::Damaged(format!("{} in iso_names is no UETR", row.uetr)))
}

fn unnamed() -> Problem {
    Code::InvalidRequest.because("a transaction lacks both OrgnlUETR and OrgnlTxId")
}
