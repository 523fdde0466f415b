//! Handles a node's write requests: batches from routers, and deliveries from relays.

use std::sync::Arc;
use std::time::Duration;

use tributary_chain::{Batch, Delivery};
use tributary_transport::Identity;
use tributary_types::{BlockHeight, ChainId, Position, Signature};
use tributary_wire::Canonical;
use tributary_wire::node::{NodeError, NodeReply};

use super::{Server, access, deliver};
use crate::chain::Turn;

/// Well below a router's timeout for one attempt, so that it learns that nothing was executed.
const ROOM_WAIT_MAX: Duration = Duration::from_secs(2);

impl Server {
    pub(super) async fn submit(
        &self,
        caller: &Arc<Identity>,
        batch: Batch,
        after: Vec<Signature>,
    ) -> Result<NodeReply, NodeError> {
        let (chain, share) = (&*self.chain(batch.chain)?, self.trust.share_of(caller));
        let (submitted, reused) =
            self.admission.submit(&share, chain, batch, Turn::After(after), ROOM_WAIT_MAX).await?;
        Ok(NodeReply::Submitted(submitted.with_reused(&reused)))
    }

    pub(super) async fn submit_proved(
        &self,
        caller: &Arc<Identity>,
        batch: Batch,
        watch_above: Option<BlockHeight>,
    ) -> Result<NodeReply, NodeError> {
        let (chain, share) = (&*self.chain(batch.chain)?, self.trust.share_of(caller));
        let turn = watch_above.map_or(Turn::After(Vec::new()), Turn::Watched);
        // The router repeats the batch at other validators, so a copy that waited here could pay after its answer.
        let (submitted, reused) =
            self.admission.submit(&share, chain, batch, turn, Duration::ZERO).await?;
        let proved =
            self.queries.receipts.prove(chain, submitted, reused).await.map_err(|error| {
                NodeError::Unavailable(format!("the batch is executed, but has no proof: {error}"))
            })?;
        Ok(NodeReply::Proved(Box::new(proved)))
    }

    pub(super) async fn confirm(
        &self,
        caller: &Arc<Identity>,
        chain: ChainId,
        first: Position,
    ) -> Result<NodeReply, NodeError> {
        let (chain, reader) = (&*self.chain(chain)?, access::reader(caller.role));
        let _permit = self.waiter(caller, chain.chain)?;
        let checks = (self.cluster.hash, &self.admission.duplicates);
        Ok(NodeReply::BatchConfirmed(
            self.queries.receipts.confirm(checks, chain, reader, first).await?,
        ))
    }

    pub(super) async fn deliver(
        &self,
        chain: ChainId,
        deliveries: Vec<Canonical<Delivery>>,
        is_watched: bool,
    ) -> Result<NodeReply, NodeError> {
        let (chain, genesis) = (&*self.chain(chain)?, &self.cluster.genesis);
        Ok(NodeReply::Delivered(deliver::deliver(chain, genesis, deliveries, is_watched).await?))
    }
}
