//! Executes deliveries, in which relays bring another chain's messages. The replica checks each
//! against its inbox before consensus sees it.

use tributary_chain::{Delivery, Header};
use tributary_ledger::Genesis;
use tributary_wire::Canonical;
use tributary_wire::node::{DELIVERIES_PER_REQUEST_MAX, NodeError};

use crate::chain::{ChainHandle, Published};

/// Executes deliveries in the order given. All of them are sent to the chain before the first reply
/// is awaited, so that they share blocks.
///
/// # Errors
/// [`NodeError`] if one was not carried out or its outcome is unknown. Delivering again is
/// harmless.
pub async fn deliver(
    chain: &ChainHandle,
    genesis: &Genesis,
    deliveries: Vec<Canonical<Delivery>>,
    is_watched: bool,
) -> Result<Vec<Result<u64, String>>, NodeError> {
    if deliveries.len() > DELIVERIES_PER_REQUEST_MAX {
        let found = deliveries.len();
        let rule = format!("{found} deliveries, at most {DELIVERIES_PER_REQUEST_MAX}");
        return Err(NodeError::Refused(rule));
    }
    // The chain may have been added after the node's start.
    if genesis.chain(chain.chain).is_none() {
        if !is_watched {
            chain.check_leads()?;
        }
        deliveries.iter().try_for_each(|it| check_epoch(&chain.published, &it.0.header))?;
    }
    let mut answers = Vec::with_capacity(deliveries.len());
    for delivery in deliveries {
        answers.push(chain.begin_deliver(delivery.0, is_watched)?);
    }
    let mut results = Vec::with_capacity(answers.len());
    for answer in answers {
        results.push(answer.await.unwrap_or(Err(NodeError::OutcomeUnknown))?);
    }
    Ok(results)
}

/// Refuses a block that a restore has lost. An added chain's ledger cannot detect that until the HF
/// chain's first message.
fn check_epoch(published: &Published, header: &Header) -> Result<(), NodeError> {
    match (published.epochs(), published.epochs_of_hf_chain.get()) {
        (Some(_), _) => Ok(()),
        (None, Some(epochs)) => {
            epochs.check(header).map_err(|it| NodeError::Refused(it.to_string()))
        }
        (None, None) => Err(NodeError::Unavailable("the HF chain has not told its epoch".into())),
    }
}

#[cfg(test)]
mod tests {
    use tributary_chain::epoch::{Cut, Epoch, Epochs, Restore, ShortId};
    use tributary_types::codec::{Decode as _, decode_exact};
    use tributary_types::{BlockHeight, Hash};

    use super::*;

    #[test]
    fn a_new_chain_takes_no_delivery_to_a_lost_chain_of_its_number() {
        let lost: Header = decode_exact(&[1; Header::BYTES_MIN]).unwrap();
        let cuts = vec![Cut { chain: lost.chain, height: BlockHeight::new(9), time: lost.time }];
        let begun = Epoch::append(&[], Restore { backup: ShortId(1), cuts }, Hash::ZERO, lost.time);
        let (epochs, published) = (Epochs { begun, awaited: None }, Published::default());
        let present = Header { body_root: epochs.body_root(lost.body_root), ..lost.clone() };
        assert!(matches!(check_epoch(&published, &present), Err(NodeError::Unavailable(_))));
        published.epochs_of_hf_chain.set(epochs).unwrap();
        assert!(matches!(check_epoch(&published, &lost), Err(NodeError::Refused(_))));
        check_epoch(&published, &present).unwrap();
    }
}
