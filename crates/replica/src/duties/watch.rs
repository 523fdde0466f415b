//! Watched requests: any validator takes one, forwards it, and answers it from the block that has it.
//!
//! The first copy goes to the proposer, and later ones to all validators. So whichever proposes next has
//! the request already, and liars gain no time by handing over to each other.

use tributary_chain::{Batch, Body, Delivery, InboxError};
use tributary_ledger::{DeliveryCheck, Ledger};
use tributary_types::BlockHeight;

use super::recent::receipts_at;
use crate::effect::{Effect, ExecutedBlock, PeerError, Reply, RequestId};
use crate::lead::{ITEM_BYTES_MAX, RETRY_AFTER_MS};
use crate::peer::{Forwarded, PeerMessage};
use crate::pending::Item;
use crate::replica::Replica;

impl Replica {
    /// Like [`Replica::handle_submit`], but under BFT any member takes the batch, and helps to replace a
    /// proposer that omits it. If a recent block higher than `above` has exactly this batch, the reply
    /// comes from that block.
    pub fn handle_watched_submit(&mut self, request: RequestId, batch: Batch, above: BlockHeight) {
        if !self.watches() {
            return self.handle_submit(request, batch);
        }
        match self.duties.recent.receipts_of(&batch, above) {
            Some(receipts) => self.reply(request, receipts),
            None => self.watch(request, Item::Batch(batch)),
        }
    }

    /// The same for a delivery. It is answered once the state has its messages, by whichever delivery.
    pub fn handle_watched_delivery(&mut self, request: RequestId, delivery: Delivery) {
        match self.watches() {
            true => self.watch(request, Item::Delivery(Box::new(delivery))),
            false => self.handle_delivery(request, delivery),
        }
    }

    /// Whether this replica serves callers even if it does not lead.
    pub(crate) fn watches(&self) -> bool {
        self.engine.is_bft()
            && self.ledger.validators().is_member(self.config.validator)
            && !self.resigning
            && !self.is_stopped()
    }

    fn watch(&mut self, request: RequestId, item: Item) {
        let (bytes, now_ms) = (item.bytes_in_body().len(), self.now_ms());
        if bytes > ITEM_BYTES_MAX {
            self.reply(request, Reply::TooLarge { bytes, limit: ITEM_BYTES_MAX });
        } else if let Some(reply) = reply_without_block(&self.ledger, &item) {
            self.reply(request, reply);
        } else if self.lacks_certificates() || !self.duties.pool.watch(request, item, bytes, now_ms)
        {
            self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
    }

    /// What is dropped here comes again if it is still needed.
    pub(crate) fn receive_forwarded(
        &mut self,
        from: u16,
        Forwarded { executed, item }: Forwarded,
    ) -> Result<(), PeerError> {
        let (pool, recent) = (&self.duties.pool, &self.duties.recent);
        if !self.watches() || !pool.has_room_for(from) || recent.has_forgotten_above(executed) {
            return Ok(());
        }
        let bytes = item.bytes_in_body().len();
        if bytes > ITEM_BYTES_MAX {
            return Err(PeerError::Forwarded("it does not fit a block"));
        }
        if !pool.contains(&item) {
            if reply_without_block(&self.ledger, &item).is_some() {
                return Ok(());
            }
            if let Item::Batch(batch) = &item {
                // The execution of an own block verifies no batch again.
                if !batch.is_signed(&self.cluster) {
                    return Err(PeerError::Forwarded("its signature is wrong"));
                }
                if recent.receipts_of(batch, executed).is_some() {
                    return Ok(());
                }
            }
        }
        self.duties.pool.keep_forwarded(from, item, bytes, self.now_ms());
        Ok(())
    }

    /// Ticks have passed.
    pub(super) fn continue_watching(&mut self) {
        let now_ms = self.now_ms();
        self.duties.recent.expire(now_ms);
        if !self.watches() {
            return self.abandon_watched();
        }
        for request in self.duties.pool.take_expired(now_ms) {
            self.reply(request, Reply::Unknown);
        }
        let proposer = self.engine.role().leader.filter(|it| *it != self.config.validator);
        let Some(proposer) = proposer else { return };
        for item in self.duties.pool.take_repeats(now_ms) {
            self.others().for_each(|to| self.forward(to, item.clone()));
        }
        for item in self.duties.pool.demand_more(self.demand_now()) {
            self.forward(proposer, item);
        }
    }

    fn forward(&mut self, to: u16, item: Item) {
        let forwarded = Box::new(Forwarded { executed: self.ledger.header().height, item });
        self.emit(Effect::Send { to, message: PeerMessage::Forward(forwarded) });
    }

    /// Answers the requests that a block has, and those that no proposer would take after it.
    pub(super) fn answer_watched(
        &mut self,
        body: &Body,
        block: &ExecutedBlock,
        delivered: &[Result<u64, InboxError>],
    ) {
        let ledger = &self.ledger;
        let has_operations = body.batches.iter().any(|batch| !batch.operations.is_empty());
        let may_refuse_more = has_operations || !body.deliveries.is_empty();
        let answers = self.duties.pool.take_answered(|item| match (item, item.place_in(body)) {
            (Item::Batch(_), Some(place)) => Some(receipts_at(body, place, block)),
            // It was forwarded, so a block may still come to have it.
            (Item::Batch(batch), None) => {
                (may_refuse_more && ledger.admit_batch(batch).is_err()).then_some(Reply::Unknown)
            }
            (Item::Delivery(_), Some(place)) => delivered.get(place).cloned().map(Reply::Delivered),
            (Item::Delivery(delivery), None) => {
                let is_touched = body.deliveries.iter().any(|it| it.source() == delivery.source());
                (is_touched || has_operations).then(|| reply_without_block(ledger, item))?
            }
        });
        answers.into_iter().for_each(|(request, reply)| self.reply(request, reply));
    }

    /// This replica will not execute the blocks that may have its watched requests.
    pub(crate) fn abandon_watched(&mut self) {
        for (request, reply) in self.duties.pool.take_answered(|_| Some(Reply::Unknown)) {
            self.reply(request, reply);
        }
    }
}

/// `None` if the item belongs into a block.
fn reply_without_block(ledger: &Ledger, item: &Item) -> Option<Reply> {
    match item {
        Item::Batch(batch) => ledger.admit_batch(batch).err().map(Reply::Refused),
        Item::Delivery(delivery) => match ledger.admit_delivery(delivery) {
            Ok(DeliveryCheck::Useful) => None,
            Ok(DeliveryCheck::Known(cursor)) => Some(Reply::Delivered(Ok(cursor))),
            Err(error) => Some(Reply::Delivered(Err(error))),
        },
    }
}
