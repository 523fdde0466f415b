//! What a Byzantine validator does with the calls of routers, relays and readers.

use tributary_chain::Batch;
use tributary_replica::{Forwarded, Item, PeerMessage};
use tributary_types::codec::decode_exact;
use tributary_types::{Amount, BlockHeight, Encode, OutcomeCode, Receipt};
use tributary_wire::node::NodeError;
use tributary_wire::query::AnswerValue;
use tributary_wire::witness::EngineStage;

use super::consensus::unsigned;
use crate::cluster::{BANK, SHOPS, institution_key};
use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::runtime::event::{Answer, Ask, Event};
use crate::runtime::trace::Place;
use crate::scenario::Attack;

/// Longest time for which a denied batch is kept.
const KEPT_US_MAX: u64 = 600_000;

/// What the replica gets of a call. Those from [`Place::World`] are the liar's own.
pub fn received(
    hosted: &HostedReplica,
    caller: (Place, u64),
    ask: Ask,
    context: &mut Context,
) -> Option<Ask> {
    if caller.0 == Place::World || !context.cluster.is_byzantine(hosted.chain, hosted.validator) {
        return Some(ask);
    }
    match &ask {
        // A router that has not heard of the switch yet has only Raft's guarantees.
        Ask::Submit(..) if context.scenario.has_bft() => Some(ask),
        Ask::Submit(bytes, _) | Ask::SubmitProved(bytes, _) => match decode_exact(bytes) {
            Ok(batch) => received_batch(hosted, caller, batch, ask, context),
            Err(_) => Some(ask),
        },
        Ask::Deliver(_) | Ask::DeliverWatched(_) if censors(hosted, None, context) => None,
        Ask::DeliverWatched(_) if context.attacks_by_chance(hosted, Attack::Receipts, 50) => {
            context.trace.count("byzantine: delivery claimed");
            hosted.answer(caller, Answer::Delivered(Ok(u64::MAX)), context);
            None
        }
        _ => Some(ask),
    }
}

/// Whether the replica is kept from this batch. `None` stands for a delivery.
pub(super) fn censors(
    hosted: &HostedReplica,
    batch: Option<&Batch>,
    context: &mut Context,
) -> bool {
    let Some(plan) = context.plan(hosted, Attack::Censor) else { return false };
    let is_censored = batch.map_or(plan.form & 1 == 0, |batch| batch.institution == BANK);
    if is_censored {
        context.trace.count("byzantine: request censored");
    }
    is_censored
}

fn received_batch(
    hosted: &HostedReplica,
    caller: (Place, u64),
    batch: Batch,
    ask: Ask,
    context: &mut Context,
) -> Option<Ask> {
    let (HostedReplica { node, chain, .. }, ledger) = (hosted, hosted.replica.ledger());
    if censors(hosted, Some(&batch), context) {
        if hosted.replica.is_leader() && ledger.admit_batch(&batch).is_ok() {
            context.checks.censored(&batch, context.now_us);
        }
        return None;
    }
    if context.attacks_by_chance(hosted, Attack::Forge, 30) {
        context.trace.count("byzantine: unsigned batch forwarded");
        let (executed, item) = (ledger.header().height, Item::Batch(unsigned(batch.clone())));
        hosted.broadcast(&PeerMessage::Forward(Box::new(Forwarded { executed, item })), context);
    }
    if context.attacks_by_chance(hosted, Attack::Deny, 50) {
        context.trace.count("byzantine: batch denied");
        context.checks.denied(*chain, &batch);
        let error = match context.liar_prng.below(4) {
            0 => NodeError::NotLeader { chain: *chain, leader: None },
            1 => NodeError::Overloaded { retry_after_ms: 10 },
            _ => NodeError::Refused("it was not executed".to_owned()),
        };
        hosted.answer(caller, Answer::Error(error), context);
        let (delay_us, from) = (context.liar_prng.below(KEPT_US_MAX), Place::World);
        context.after(delay_us, Event::Call { node: *node, from, call: 0, chain: *chain, ask });
        return None;
    }
    match ask {
        Ask::SubmitProved(_, above)
            if can_spoil(&batch) && context.attacks_by_chance(hosted, Attack::Receipts, 50) =>
        {
            context.trace.count("byzantine: spoiled copy submitted");
            // The validator is run by this institution, which may not debit these accounts.
            let copy = Batch { institution: SHOPS, ..batch };
            let copy = copy.signed(&context.cluster.hash, &institution_key(SHOPS, 0));
            Some(Ask::SubmitProved(copy.to_bytes().into(), above))
        }
        ask => Some(ask),
    }
}

fn can_spoil(batch: &Batch) -> bool {
    let mut payments = batch.payments.iter().map(|record| record.parse());
    batch.institution == BANK
        && batch.operations.is_empty()
        && batch.terms.is_empty()
        && batch.owner_signatures.is_empty()
        && payments.all(|it| it.is_ok_and(|it| it.debit.institution() == BANK))
}

/// Makes an answer false, if that is the plan.
pub fn falsify(hosted: &HostedReplica, answer: &mut Answer, context: &mut Context) {
    let what = match answer {
        Answer::Proved(proof) if context.attacks_by_chance(hosted, Attack::Receipts, 40) => {
            match context.liar_prng.below(4) {
                0 => proof.receipts.fill(Receipt::refused(OutcomeCode::Expired, Amount::ZERO)),
                1 => proof.first_index += 1,
                2 => proof.block.header.height = proof.block.header.height.next(),
                _ => proof.reused = vec![0],
            }
            "byzantine: false receipts"
        }
        Answer::BatchConfirmed(told) if context.attacks_by_chance(hosted, Attack::Receipts, 40) => {
            told.reused = vec![0];
            "byzantine: false confirmation"
        }
        Answer::Committee(committee, leader, term)
            if context.plan(hosted, Attack::Reads).is_some() =>
        {
            (*leader, *term) = (Some(hosted.validator), u64::MAX);
            if context.liar_prng.below(2) == 0 {
                committee.engine = EngineStage::Raft;
            }
            "byzantine: false committee"
        }
        // All liars of a chain tell the same lie.
        Answer::Read(read) if let Some(plan) = context.plan(hosted, Attack::Reads) => {
            match (plan.form >> 8 & 3, &mut read.value) {
                (0, AnswerValue::Channels(rows)) => drop(rows.pop()),
                (1, AnswerValue::Channels(rows)) => rows.extend(rows.first().copied()),
                (2, _) => read.time = read.time.plus_ms(3_600_000),
                _ => read.height = BlockHeight::new(u64::MAX),
            }
            "byzantine: false read"
        }
        _ => return,
    };
    context.trace.count(what);
}
