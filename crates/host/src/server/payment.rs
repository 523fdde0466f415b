//! The latest outcome of an id: looked up in the ledger first, then in the archive.

use tributary_ledger::outcome::Subject;
use tributary_types::{InstitutionId, PaymentId, Position};
use tributary_wire::node::NodeError;
use tributary_wire::query::{AnswerValue, PaymentFound};

use super::query::{Queries, wrong_reply_kind};
use crate::chain::{AsOf, ChainHandle, Found, StateRead};
use crate::history::archive::search::Search;

/// The payment or operation and its latest outcome on this chain.
pub async fn find(
    queries: &Queries,
    chain: &ChainHandle,
    id: PaymentId,
) -> Result<(AsOf, Option<PaymentFound>), NodeError> {
    let (as_of, position) = match chain.read_state(StateRead::Payment(id)).await? {
        (as_of, Found::ReservedFee(fee)) => return Ok((as_of, Some(*fee))),
        read => locate_after(queries, chain, id, read).await?,
    };
    let Some(position) = position else { return Ok((as_of, None)) };
    let block = queries.archive.block(chain, position.height()).await?;
    let found = block.outcome(position.index()).map(|(subject, receipt)| PaymentFound {
        payment: match subject {
            Subject::Payment(record) => record.parse().ok(),
            Subject::Operation(_) => None,
        },
        receipt: *receipt,
        position,
        time: block.header.time,
    });
    Ok((as_of, found))
}

/// The position of an id's latest outcome. The ledger remembers all ids within the id window. So an
/// id in the window that it does not know has no outcome here, and the archive is not searched.
pub async fn locate(
    queries: &Queries,
    chain: &ChainHandle,
    id: PaymentId,
) -> Result<(AsOf, Option<Position>), NodeError> {
    let read = chain.read_state(StateRead::Payment(id)).await?;
    locate_after(queries, chain, id, read).await
}

async fn locate_after(
    queries: &Queries,
    chain: &ChainHandle,
    id: PaymentId,
    read: (AsOf, Found),
) -> Result<(AsOf, Option<Position>), NodeError> {
    let (as_of, remembered) = match read {
        (as_of, Found::ReservedFee(_)) => return Ok((as_of, None)),
        (as_of, Found::Payment(remembered)) => (as_of, remembered),
        _ => return Err(wrong_reply_kind()),
    };
    let window = queries.window;
    let is_in_window = id.time() >= as_of.time.minus_ms(window.back_ms);
    if remembered.is_some() || is_in_window {
        return Ok((as_of, remembered));
    }
    let reader = chain.reader.clone();
    let search = queries.archive.run(chain, move |wanted| {
        Search::new(&reader, id, &|| wanted.is_wanted()).run(window, as_of.height)
    });
    Ok((as_of, search.await?))
}

/// The institution that submitted the outcome in an answer; `None` where that does not matter.
pub async fn submitter(
    queries: &Queries,
    chain: &ChainHandle,
    value: &AnswerValue,
) -> Result<Option<InstitutionId>, NodeError> {
    let position = match value {
        // Only one of its two sides gets a payment accepted, and both may read it anyway. But a merchant that pays an
        // exchange is no side of the leg that it submits.
        AnswerValue::Payment(Some(PaymentFound { payment: Some(_), receipt, .. }))
            if !receipt.code.is_refused() && receipt.exchange_step().is_none() =>
        {
            return Ok(None);
        }
        AnswerValue::Payment(Some(found)) => Some(found.position),
        AnswerValue::OutcomeProof(Some(proof)) => u32::try_from(proof.path.index)
            .ok()
            .and_then(|index| Position::new(proof.header.height, index)),
        _ => None,
    };
    let Some(position) = position else { return Ok(None) };
    Ok(queries.archive.block(chain, position.height()).await?.submitter(position.index()))
}
