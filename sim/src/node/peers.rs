//! The way of a message from one validator to another.

use tributary_replica::PeerMessage;
use tributary_replica::bft::BftMessage;
use tributary_types::Encode;

use crate::context::Context;
use crate::faults::{byzantine, liars};
use crate::node::hosted::HostedReplica;
use crate::runtime::event::Event;
use crate::runtime::trace::Place;

impl HostedReplica {
    /// Sends what the replica has asked for. A lying validator may replace it.
    pub(crate) fn send_own(&mut self, to: u16, message: PeerMessage, context: &mut Context) {
        let Self { node, chain, .. } = *self;
        context.checks.signs(self, &message, &context.cluster, &context.disks);
        if matches!(message, PeerMessage::Bft(BftMessage::Proposal(_))) {
            context.release_due_strikes();
        }
        context.keep_for_restore(chain, &message);
        let message = liars::validators::message(self, message, context);
        let Some(message) = byzantine::consensus::sent(self, to, message, context) else { return };
        if let PeerMessage::Change(notice) = &message {
            context.checks.change_notice(chain, notice);
        }
        if let PeerMessage::SnapshotRequest(request) = &message {
            context.note(Place::Node(node), chain.get(), "requests snapshot", [request.applied, 0]);
        }
        // A sender sometimes notices that its connection is gone. It may also be told, perhaps
        // wrongly, that its peer has ended.
        if context.network.is_cut(Place::Node(node), Place::Node(context.cluster.home(chain, to))) {
            match context.process_prng.below(32) {
                0 => self.replica.handle_peer_ended(to),
                1..4 => self.replica.handle_peer_unreachable(to),
                _ => {}
            }
        }
        self.send(to, &message, context);
    }

    pub(crate) fn broadcast(&self, message: &PeerMessage, context: &mut Context) {
        for to in self.replica.ledger().validators().all().filter(|to| *to != self.validator) {
            self.send(to, message, context);
        }
    }

    /// Gives a message to the network, for each process of the validator.
    pub(crate) fn send(&self, to: u16, message: &PeerMessage, context: &mut Context) {
        let processes =
            [Some(context.cluster.home(self.chain, to)), context.cluster.twin(self.chain, to)];
        for node in processes.into_iter().flatten() {
            if !context.is_split(self.chain, [(self.node, self.validator), (node, to)], message) {
                self.transmit(node, message, context);
            }
        }
    }

    fn transmit(&self, node: u16, message: &PeerMessage, context: &mut Context) {
        let (chain, mut from, mut bytes) = (self.chain, self.validator, message.to_bytes());
        context.checks.sent(chain, self.node, &bytes, &context.disks);
        let names_sender = matches!(
            message,
            PeerMessage::Raft(_) | PeerMessage::Snapshot(_) | PeerMessage::SnapshotOffer(_)
        );
        let mut garbled = context.network.garbles();
        if garbled && names_sender && context.process_prng.below(2) == 0 {
            // The sender field contradicts the certificate of the connection, which must be
            // noticed.
            (from, garbled) = ((from + 1) % (context.cluster.replicas() + 1), false);
        }
        if garbled {
            context.network.garble(&mut bytes);
        }
        let event = Event::Peer { node, chain, from, bytes, garbled };
        context.send(Place::Node(self.node), Place::Node(node), event);
    }
}
