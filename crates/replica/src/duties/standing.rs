//! Sends and takes [`Standing`]: whether a validator needs a block, and whether it would take over.
//!
//! A block without requests has a state root and the present time. So it serves a read for a proof, a
//! read after the end of an id's window, and a validator with a lost disk. Every validator that hears of
//! the need makes it its own, and passes it on. So one honest validator is enough to get the block, and
//! a liar cannot keep the need from the proposer alone.

use crate::bft;
use crate::effect::Effect;
use crate::engine::Offer;
use crate::handover::PROBATION_MS;
use crate::peer::{PeerMessage, Standing};
use crate::replica::Replica;

impl Replica {
    /// Returns whether it has asked for a block just now.
    pub(crate) fn ask_for_block(&mut self) -> bool {
        let is_needed = self.reads.want_provable()
            || self.reads.want_later()
            || self.votes.needs_block_to_sign()
            || self.engine.bft().is_some_and(bft::Engine::wants_block);
        let is_new = is_needed && self.duties.wanted_block.is_none();
        if is_new {
            self.duties.wanted_block = Some(self.demand_now());
            self.send_standing();
        }
        is_new
    }

    pub(crate) fn send_standing(&mut self) {
        if !self.engine.is_bft() {
            return;
        }
        let standing = Standing {
            offer: self.duties.own_offer.number(),
            wants_block_after: self.duties.wanted_block.map(|_| self.ledger.header().height),
        };
        for to in self.others() {
            self.emit(Effect::Send { to, message: PeerMessage::Standing(standing) });
        }
    }

    pub(crate) fn receive_standing(&mut self, from: u16, standing: Standing) {
        if !self.engine.is_bft() {
            return;
        }
        self.duties.offers.insert(from, (Offer::of_number(standing.offer.into()), self.now_ms()));
        let is_open = |after| self.duties.last_empty.is_none_or(|last| last.height <= after);
        if standing.wants_block_after.is_some_and(is_open) && self.duties.wanted_block.is_none() {
            self.duties.wanted_block = Some(self.demand_now());
        }
    }

    /// A member's last offer, with the time of its arrival. A liar would skip its probation, so a
    /// member that has failed lately is only the last choice, whatever it offers.
    pub(crate) fn standing_offer_of(&self, member: u16) -> Option<(Offer, u64)> {
        let is_barred = self.duties.fruitless.bar(member, self.now_ms());
        let (offer, at_ms) = *self.duties.offers.get(&member).filter(|_| !is_barred)?;
        let failed_ms = self.duties.failed_at_ms.get(&member);
        let is_doubted = failed_ms.is_some_and(|it| self.now_ms() < it + PROBATION_MS);
        Some((if is_doubted && offer != Offer::Declines { Offer::Unknown } else { offer }, at_ms))
    }
}
