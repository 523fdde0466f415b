//! A delivery to all validators of a BFT chain. [`DeliveryReplies`] decides whether it has arrived.

use std::sync::Arc;

use tributary_chain::Delivery;
use tributary_decisions::relay::delivered::DeliveryReplies;
use tributary_types::ChainId;

use crate::context::Context;
use crate::runtime::event::{Answer, Ask, Event};
use crate::runtime::trace::Place;

pub(super) struct Watched {
    pub calls: Vec<u64>,
    channel: (ChainId, ChainId),
    replies: DeliveryReplies,
}

impl Watched {
    /// `bytes` may be a forgery of the delivery.
    pub fn send(
        from: Place,
        delivery: &Delivery,
        bytes: &Arc<[u8]>,
        context: &mut Context,
    ) -> Self {
        let chain = delivery.leaf.peer;
        let members = &context.rosters[&chain].now;
        let last = if delivery.messages.is_empty() { 0 } else { delivery.last_sequence() };
        let replies = DeliveryReplies::new(last, members.numbers.len(), members.set.witnesses());
        let calls = members.numbers.clone().into_iter().map(|validator| {
            let (node, call) = (context.cluster.home(chain, validator), context.next_call());
            let ask = Ask::DeliverWatched(Arc::clone(bytes));
            context.send(from, Place::Node(node), Event::Call { node, from, call, chain, ask });
            call
        });
        Self { calls: calls.collect(), channel: (delivery.source(), chain), replies }
    }

    /// The chain's answer, once enough validators have given theirs.
    pub fn answer(&mut self, call: u64, answer: &Answer, context: &mut Context) -> Option<Answer> {
        self.calls.retain(|open| *open != call);
        self.replies.handle_reply(match answer {
            Answer::Delivered(Ok(received)) => Ok(*received),
            _ => Err("not delivered".to_owned()),
        });
        let result = self.replies.result()?.map_err(drop);
        if result == Ok(u64::MAX) {
            context.checks.violate(
                "reported",
                format!("a relay of {:?} believes a liar's count", self.channel),
            );
        }
        Some(Answer::Delivered(result))
    }
}
