//! The exchange that a refund gives back. The refund's receipts link only its own legs, so the answer is
//! read from the terms in its block.

use tributary_decisions::rights::Reader;
use tributary_ledger::outcome::Subject;
use tributary_types::{Link, PaymentId};
use tributary_wire::node::NodeError;
use tributary_wire::query::AnswerValue;

use super::Queries;
use crate::chain::{AsOf, ChainHandle};
use crate::history::archive::block::Block;
use crate::history::archive::history;
use crate::history::archive::search::Search;
use crate::server::payment::locate;

/// Only a reader of the refund's payer or payee gets the id.
pub async fn refunded_exchange(
    queries: &Queries,
    chain: &ChainHandle,
    reader: Reader,
    id: PaymentId,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, latest) = locate(queries, chain, id).await?;
    let Some(latest) = latest else { return Ok((as_of, AnswerValue::RefundedExchange(None))) };
    let (blocks, window) = (chain.reader.clone(), queries.window);
    let found = queries.archive.run(chain, move |wanted| {
        let height =
            Search::new(&blocks, id, &|| wanted.is_wanted()).submitted_in(window, latest)?;
        let block = history::block(&blocks, height)?;
        Ok(in_block(&block, reader, id))
    });
    Ok((as_of, AnswerValue::RefundedExchange(found.await?)))
}

fn in_block(block: &Block, reader: Reader, id: PaymentId) -> Option<PaymentId> {
    let mut outcomes = (0..).map_while(|index| Some((index, block.outcome(index)?)));
    // The submitted leg comes before the further legs, which are late outcomes.
    let (index, _) = outcomes.find(|(_, (subject, receipt))| {
        matches!(subject, Subject::Payment(_))
            && !receipt.replay
            && receipt.link() == Some(Link::ExchangeOf(id))
    })?;
    let exchange = block.terms(index)?.purpose.exchange()?;
    let (payer, payee) = exchange.parties()?;
    let original = exchange.refund.as_ref()?.original.first.parse().ok()?;
    (reader.covers(payer) || reader.covers(payee)).then_some(original.id)
}
