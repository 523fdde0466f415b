//! The explorer: chains, blocks, statements, accounts and payments, as far as the key may read them.

pub mod account;
pub mod block;
pub mod chains;
pub mod payment;
pub mod proofs;
pub mod search;
pub mod settlement;

mod evidence;
mod hold;
mod list;
mod timeline;

use maud::Markup;
use tributary_client::ChainId;
use tributary_gateway::api_keys::Scope;

use crate::frame::{Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

pub(crate) fn show(
    visit: &Visit,
    title: &str,
    live: Live,
    csv: Option<&Table>,
    content: &Markup,
) -> Outcome {
    Page { title, part: Part::Explorer, live, csv }.show(visit, content)
}

/// The chain that the address names. Only an institution's key explores.
async fn chain_in_path(visit: &Visit) -> Outcome<ChainId> {
    visit.require(Scope::Read)?;
    let chain = ChainId::new(visit.segment("chain")?);
    match visit.client.has_chain(chain).await? {
        true => Ok(chain),
        false => Err(Failure::not_found(format!("There is no active chain {chain}."))),
    }
}
