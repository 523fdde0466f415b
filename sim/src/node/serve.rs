//! The messages and requests that a node process receives from validators, relays and routers.

use std::sync::Arc;

use tributary_chain::{Batch, CertificateError, Delivery};
use tributary_replica::PeerMessage;
use tributary_replica::effect::PeerError;
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::NodeError;
use tributary_wire::witness::Committee;

use crate::context::Context;
use crate::faults::{byzantine, liars};
use crate::node::Node;
use crate::node::hosted::{Caller, HostedReplica, Purpose};
use crate::node::receipts::Wanted;
use crate::runtime::event::{Answer, Ask};
use crate::runtime::trace::Place;

impl Node {
    pub fn peer(
        &mut self,
        chain: ChainId,
        from: u16,
        bytes: &[u8],
        garbled: bool,
        context: &mut Context,
    ) {
        // The transport drops a message that was changed on the way. Decoding such a message must
        // not end the process anyway. A changed vote or certificate is passed on, because the
        // replica has to verify its signatures.
        let Ok(message) = decode_exact::<PeerMessage>(bytes) else {
            if !garbled {
                context.checks.violate("encoding", "a peer's message does not decode".to_owned());
            }
            return;
        };
        if garbled && !matches!(message, PeerMessage::Vote(_) | PeerMessage::Certified(_)) {
            return;
        }
        self.input(chain, context, |hosted, context| {
            let Some(message) = byzantine::consensus::received(hosted, from, message, context)
            else {
                return;
            };
            context.check_double_votes(hosted, from, &message);
            if let Err(error) = hosted.replica.handle_peer(from, message) {
                context.trace.count(refusal(&error));
                context.check_refusal(hosted, from, &error);
            }
        });
    }

    pub fn call(
        &mut self,
        chain: ChainId,
        from: Place,
        call: u64,
        ask: Ask,
        context: &mut Context,
    ) {
        self.input(chain, context, |hosted, context| {
            if let Some(ask) = byzantine::replies::received(hosted, (from, call), ask, context) {
                hosted.serve(from, call, ask, context);
            }
        });
    }
}

impl HostedReplica {
    fn serve(&mut self, from: Place, call: u64, ask: Ask, context: &mut Context) {
        let place = Place::Node(self.node);
        let acknowledged = context.checks.acknowledged_height(self.chain);
        let caller = |purpose| Caller { place: from, call, purpose };
        match ask {
            Ask::Submit(bytes, after) => match decode_exact::<Batch>(&bytes) {
                Ok(batch)
                    if !self.replica.is_leader() || batch.is_signed(&context.cluster.hash) =>
                {
                    let request = self.open(caller(Purpose::Submit));
                    self.replica.handle_submit_after(request, batch, after);
                }
                _ => context.answer(place, from, call, Answer::refused("no signed batch")),
            },
            Ask::SubmitProved(bytes, above) => {
                self.submit_proved(caller(Purpose::SubmitProved), &bytes, above, context)
            }
            Ask::ConfirmBatch(first) => {
                self.await_certificate((from, call), Wanted::Confirmation(first), context)
            }
            Ask::Committee => {
                let (status, committee) =
                    (self.replica.status(), Committee::of(self.replica.ledger()));
                let answer = Answer::Committee(Box::new(committee), status.leader, status.term);
                self.answer((from, call), answer, context);
            }
            Ask::Witness { align_ms } => {
                let request = self.open(caller(Purpose::Witness { align_ms, acknowledged }));
                self.replica.handle_read(request);
            }
            Ask::Deliver(ref bytes) | Ask::DeliverWatched(ref bytes) => {
                match decode_exact::<Delivery>(bytes) {
                    Ok(delivery) => {
                        let request = self.open(caller(Purpose::Deliver));
                        match ask {
                            Ask::Deliver(_) => self.replica.handle_delivery(request, delivery),
                            _ => self.replica.handle_watched_delivery(request, delivery),
                        }
                    }
                    Err(error) => context.answer(place, from, call, Answer::refused(error)),
                }
            }
            Ask::Outgoing { peer, after, acknowledged } => {
                self.open_outgoing_call(from, call, peer, after, acknowledged);
                self.answer_poll(from, call, context);
            }
            Ask::Routes => {
                let proof = self.routes();
                let table = proof.as_ref().map(|it| (it.routes.version(), it.routes.clone()));
                context.growth.proved_routes.extend(table);
                let shown = proof
                    .map(|proof| liars::routers::proof(self.validator, proof, context))
                    .map(Arc::new);
                context.answer(place, from, call, Answer::Routes(shown));
            }
            Ask::Cursor { peer } => {
                let request = self.open(caller(Purpose::Cursor { peer, acknowledged }));
                self.replica.handle_read(request);
            }
        }
    }

    /// A validator that has left lets no relay wait.
    fn answer_poll(&mut self, from: Place, call: u64, context: &mut Context) {
        let mut answers = self.answer_outgoing_calls();
        if self.replica.ledger().validators().has_left(self.validator)
            && answers.iter().all(|it| it.1 != call)
        {
            let error = NodeError::Unavailable("this validator has left".to_owned());
            answers.push((from, call, Answer::Error(error)));
        }
        for (to, call, answer) in answers {
            context.answer(Place::Node(self.node), to, call, answer);
        }
    }

    fn submit_proved(
        &mut self,
        caller: Caller,
        bytes: &[u8],
        watch_above: Option<BlockHeight>,
        context: &mut Context,
    ) {
        let batch =
            decode_exact::<Batch>(bytes).ok().filter(|it| it.is_signed(&context.cluster.hash));
        let Some(batch) = batch else {
            return self.answer(
                (caller.place, caller.call),
                Answer::refused("no signed batch"),
                context,
            );
        };
        let request = self.open(caller);
        match watch_above {
            Some(above) => self.replica.handle_watched_submit(request, batch, above),
            None => self.replica.handle_submit(request, batch),
        }
    }
}

const fn refusal(error: &PeerError) -> &'static str {
    match error {
        PeerError::Certificate { error, .. } => match error {
            CertificateError::NoQuorum { .. } => "certificate refused: no quorum",
            CertificateError::NotAscending(_) => "certificate refused: not ascending",
            CertificateError::WrongSignature(_) => "certificate refused: signature",
            _ => "certificate refused",
        },
        PeerError::Vote { .. } => "vote refused",
        PeerError::Bft(_) => "bft: message refused",
        PeerError::Forwarded(_) => "bft: forwarded request refused",
        _ => "peer's message refused",
    }
}
