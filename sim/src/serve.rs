//! The messages and requests that a node process receives from validators, relays and routers.

use std::sync::Arc;

use tributary_chain::{Batch, CertificateError, Delivery};
use tributary_replica::PeerMessage;
use tributary_replica::effect::PeerError;
use tributary_types::ChainId;
use tributary_types::codec::decode_exact;

use crate::context::Context;
use crate::event::{Answer, Ask};
use crate::hosted::{Caller, Purpose};
use crate::liars;
use crate::node::Node;
use crate::trace::Place;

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
            if let Err(error) = hosted.replica.handle_peer(from, message) {
                context.trace.count(refusal(&error));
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
        let place = self.place();
        self.input(chain, context, |hosted, context| {
            let caller = |purpose| Caller { place: from, call, purpose };
            match ask {
                Ask::Submit(bytes, after) => match decode_exact::<Batch>(&bytes) {
                    Ok(batch)
                        if !hosted.replica.is_leader()
                            || batch.is_signed(&context.cluster.hash) =>
                    {
                        let request = hosted.open(caller(Purpose::Submit));
                        hosted.replica.handle_submit_after(request, batch, after);
                    }
                    _ => context.answer(place, from, call, Answer::refused("no signed batch")),
                },
                Ask::Deliver(bytes) => match decode_exact::<Delivery>(&bytes) {
                    Ok(delivery) => {
                        let request = hosted.open(caller(Purpose::Deliver));
                        hosted.replica.handle_delivery(request, delivery);
                    }
                    Err(error) => context.answer(place, from, call, Answer::refused(error)),
                },
                Ask::Outgoing { peer, after, acknowledged } => {
                    hosted.open_outgoing_call(from, call, peer, after, acknowledged);
                    for (to, call, answer) in hosted.answer_outgoing_calls() {
                        context.answer(place, to, call, answer);
                    }
                }
                Ask::Routes => {
                    let proof = hosted.routes();
                    let table = proof.as_ref().map(|it| (it.routes.version(), it.routes.clone()));
                    context.growth.proved_routes.extend(table);
                    let shown = proof
                        .map(|proof| liars::routers::proof(hosted.validator, proof, context))
                        .map(Arc::new);
                    context.answer(place, from, call, Answer::Routes(shown));
                }
                Ask::Cursor { peer } => {
                    let acknowledged = context.checks.acknowledged_height(chain);
                    let request = hosted.open(caller(Purpose::Cursor { peer, acknowledged }));
                    hosted.replica.handle_read(request);
                }
            }
        });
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
        _ => "peer's message refused",
    }
}
