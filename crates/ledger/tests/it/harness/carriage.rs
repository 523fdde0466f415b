//! Carries certified deliveries between chains.

use tributary_chain::channel::DELIVERY_BYTES_MAX;
use tributary_chain::{Delivery, InboxError};
use tributary_types::codec::decode_exact;
use tributary_types::{ChainId, Encode};

use super::World;

impl World {
    /// A delivery from `from` with all messages that `to` has not received.
    pub fn delivery(&self, from: ChainId, to: ChainId) -> Delivery {
        self.delivery_after(from, to, self.received(to, from), DELIVERY_BYTES_MAX)
    }

    pub fn delivery_after(
        &self,
        from: ChainId,
        to: ChainId,
        after: u64,
        bytes_max: usize,
    ) -> Delivery {
        let ledger = self.ledger(from);
        let outgoing = ledger.outgoing(to, after, bytes_max).expect("not dropped");
        let header = ledger.header().clone();
        let certificate = self.certificate(from);
        let delivery = outgoing.certified(header, certificate);
        decode_exact(&delivery.to_bytes()).unwrap()
    }

    /// Number of the last message that `chain` has received from `peer`.
    pub fn received(&self, chain: ChainId, peer: ChainId) -> u64 {
        let status = self.ledger(chain).channel_status();
        status.iter().find(|status| status.peer == peer).unwrap().received
    }

    /// Delivers to `to` in a separate block.
    pub fn deliver(&mut self, to: ChainId, delivery: Delivery) -> Result<u64, InboxError> {
        self.block(to, Vec::new(), vec![delivery]).deliveries.remove(0)
    }

    /// Carries all messages from one chain to another.
    pub fn carry(&mut self, from: ChainId, to: ChainId) -> Result<u64, InboxError> {
        let delivery = self.delivery(from, to);
        self.deliver(to, delivery)
    }

    /// The channels with messages to carry.
    pub fn busy_channels(&self) -> Vec<(ChainId, ChainId)> {
        let pairs = self.ledgers.keys().flat_map(|from| self.ledgers.keys().map(|to| (*from, *to)));
        pairs.filter(|(from, to)| self.is_busy(*from, *to)).collect()
    }

    fn is_busy(&self, from: ChainId, to: ChainId) -> bool {
        let end =
            |own, peer| self.ledger(own).channel_status().into_iter().find(|it| it.peer == peer);
        end(from, to)
            .zip(end(to, from))
            .is_some_and(|(from, to)| from.frozen.is_none() && from.sent > to.received)
    }

    /// Carries messages between all chains until none are left.
    pub fn relay(&mut self) {
        let chains = self.chains();
        for _ in 0..50 {
            let mut moved = false;
            for from in &chains {
                for to in chains.iter().filter(|to| *to != from) {
                    if self.is_busy(*from, *to) {
                        self.carry(*from, *to).unwrap();
                        self.carry(*to, *from).unwrap();
                        moved = true;
                    }
                }
            }
            if !moved {
                return;
            }
        }
        panic!("messages never end");
    }

    /// Lets every user chain settle, and carries the statements.
    pub fn settle(&mut self) {
        self.advance(self.genesis.parameters.settlement_interval_ms);
        for chain in self.chains() {
            self.tick(chain);
        }
        self.relay();
    }
}
