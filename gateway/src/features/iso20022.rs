//! ISO 20022 between the institution's systems and other institutions.
//!
//! ```text
//! pacs.008 ─▶ intake ─▶ payment_orders: check the payee ─▶ pay ─▶ notice ═▶ arrivals ─▶ the other bank's inbox
//! ```
//!
//! `intake` checks an order, and `identity` binds its id in the database. `payment_orders` takes it as far as it
//! can, any number of times, and `upkeep` does that for pending ones. `cases` passes on what moves no money.
//! `uetrs` finds the UETR where a message has none. `stops` screens own orders, and `approvals` those of other
//! institutions. The ledger alone tells what is paid.

pub mod approvals;
pub mod arrivals;
pub mod cases;
mod forgotten;
mod identity;
pub mod intake;
mod payment_orders;
mod requests;
pub(crate) mod routes;
mod stops;
mod uetrs;
pub mod upkeep;

use serde::{Deserialize, Serialize};
use tributary_client::messages::Reply;
use tributary_client::{AccountId, AskError, Client, InstitutionId, PaymentId};
use tributary_database::iso20022::InboxRow;
use tributary_reports::iso20022::{Agent, Invalid, Kind, Uetr};
use tributary_reports::times::DAY_MS;

use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

pub const TOPIC: &str = "iso20022";
/// For a UETR in the database, and its key in the ledger.
const KEPT_MS: u64 = 400 * DAY_MS;
/// A message may be dated a day ahead, and clocks differ. Within this age, the ledger still has its key.
const AGE_MS_MAX: u64 = KEPT_MS - 2 * DAY_MS;
/// The reply to an empty body. Release 0.3 replies nothing, and refuses the notice of a merchant's transfer.
const TAKES_MERCHANTS: &str = "merchants";

/// The body of a message on [`TOPIC`]. An empty body only asks whether a gateway serves the topic.
#[derive(Serialize, Deserialize)]
struct Notice {
    document: String,
    /// For a pacs.008 or pacs.004. Its receiver reads it from the ledger.
    payment: Option<NoticedPayment>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct NoticedPayment {
    id: PaymentId,
    payer: AccountId,
    payee: AccountId,
}

impl From<Invalid> for Problem {
    fn from(rule: Invalid) -> Self {
        Code::InvalidRequest.because(rule)
    }
}

/// Fails unless a gateway of that institution serves the topic. Returns whether a merchant can be the debtor.
async fn probe(client: &Client, to: InstitutionId) -> Result<bool, Problem> {
    Ok(send(client, to, Vec::new()).await?.body == TAKES_MERCHANTS.as_bytes())
}

/// A refusal is the problem `wrong_state`.
async fn notify(client: &Client, to: InstitutionId, notice: &Notice) -> Result<(), Problem> {
    let body = serde_json::to_vec(notice).expect("no map has other keys than text");
    let reply = send(client, to, body).await?;
    if reply.is_refusal {
        let reason = String::from_utf8_lossy(&reply.body);
        return Err(
            Code::WrongState.because(format!("the other institution has refused it: {reason}"))
        );
    }
    Ok(())
}

async fn send(client: &Client, to: InstitutionId, body: Vec<u8>) -> Result<Reply, Problem> {
    let message = client.messages().draft(to, TOPIC.parse().expect("a topic"), body);
    Ok(client.messages().send(message).await?.reply.reply)
}

/// By the settings, or else by an id that is an institution's name. A clearing system's numbers are not ours.
async fn institution_of(
    api: &Api,
    client: &Client,
    agent: &Agent,
) -> Result<Option<InstitutionId>, AskError> {
    let listed = agent.texts().find_map(|text| api.iso20022.as_ref()?.agents.get(text));
    let is_name =
        |text: &&String| !text.trim_start_matches('+').bytes().all(|it| it.is_ascii_digit());
    match listed.or_else(|| agent.ids.iter().find(is_name)) {
        Some(text) => Ok(api.institution(client, text).await?.ok()),
        None => Ok(None),
    }
}

/// The transfer that has arrived with this UETR. `agent` chooses among banks that have used the same one.
async fn arrival(
    api: &Api,
    client: &Client,
    uetr: Uetr,
    agent: Option<&Agent>,
) -> Result<InboxRow, Problem> {
    let mut all = api.database.iso_messages(&uetr.to_string(), Kind::Transfer.name()).await?;
    let has_several = |all: &[InboxRow]| all.iter().any(|it| it.sender != all[0].sender);
    if let Some(agent) = agent.filter(|_| has_several(&all)) {
        let wanted = institution_of(api, client, agent).await?;
        all.retain(|it| Some(it.sender) == wanted);
    }
    if has_several(&all) {
        let rule = format!(
            "several banks have used the UETR {uetr}: name one as the instructed agent or assignee"
        );
        return Err(Code::UnknownPayment.because(rule));
    }
    // After a restore, the transfer can have been paid anew.
    all.pop().ok_or_else(|| {
        Code::UnknownPayment.because(format!("no transfer has arrived with the UETR {uetr}"))
    })
}

fn hash_of(parts: &impl Serialize) -> String {
    let bytes = serde_json::to_vec(parts).expect("no map has other keys than text");
    hex::encode(&blake3::hash(&bytes).as_bytes()[..16])
}
