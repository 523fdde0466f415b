//! Lying relays: they deliver something else than the source sent.

use std::sync::Arc;

use tributary_chain::certificate::Vote;
use tributary_chain::channel::{channels_root, extend_digest, message_hash};
use tributary_chain::succession::Succession;
use tributary_chain::{Delivery, DenseTree, ValidatorSet};
use tributary_types::{BlockHeight, Hash};

use super::messages::forge_message;
use super::validators::Liar;
use super::{KEPT_MAX, lying_validator};
use crate::cluster::strangers_key;
use crate::context::Context;
use crate::runtime::prng::Prng;

/// The delivery of a relay, which may be forged.
pub fn delivery(honest: &Arc<Delivery>, context: &mut Context) -> Delivery {
    let chance = context.scenario.profile.liars.relay;
    let kept = &mut context.lies.deliveries;
    if kept.len() == KEPT_MAX {
        kept.remove(0);
    }
    kept.push(Arc::clone(honest));
    if context.healing || !context.liar_prng.happens(chance) {
        return Delivery::clone(honest);
    }
    let other = context
        .liar_prng
        .pick(kept)
        .map_or_else(|| Delivery::clone(honest), |kept| Delivery::clone(kept));
    let (what, lie) = lie(honest, other, context);
    if lie != **honest {
        context.trace.count(what);
    }
    lie
}

/// A random forgery of a delivery. It may change nothing.
fn lie(honest: &Arc<Delivery>, other: Delivery, context: &mut Context) -> (&'static str, Delivery) {
    let mut lie = Delivery::clone(honest);
    let prng = &mut context.liar_prng;
    let what = match prng.below(18) {
        0 if lie.header.height.get().is_multiple_of(2) => {
            lie = other;
            "lie: another delivery"
        }
        0 => {
            lie = acknowledgement_of_another(honest, &context.lies.deliveries).unwrap_or(other);
            "lie: another chain's acknowledgement"
        }
        1 => {
            lie.messages.reverse();
            "lie: messages in another order"
        }
        2 => {
            drop_message(&mut lie, prng);
            "lie: a message less"
        }
        3 => {
            lie.messages.truncate(lie.messages.len() / 2);
            lie.tail.clear();
            "lie: half of the messages"
        }
        4 => {
            lie.messages = other.messages;
            "lie: messages of another delivery"
        }
        5 => {
            (lie.header, lie.certificate) = (other.header, other.certificate);
            "lie: the header of another delivery"
        }
        6 => {
            (lie.leaf, lie.path, lie.channels) = (other.leaf, other.path, other.channels);
            "lie: the leaf of another delivery"
        }
        7 => {
            lie.first_sequence = prng.below(lie.first_sequence + 3);
            "lie: another first number"
        }
        8..=10 => forge_message(&mut lie, prng).unwrap_or("lie: nothing to forge"),
        drawn @ 11..=14 => lie_about_signers(drawn, &mut lie, context),
        15 => {
            lie.leaf.sent_sequence += prng.between(1, 5);
            "lie: more was sent"
        }
        16 => {
            lie.leaf.received_sequence += prng.between(1, 5);
            "lie: more was received"
        }
        _ => {
            lie.messages.extend(other.messages);
            "lie: messages of two deliveries"
        }
    };
    (what, lie)
}

fn lie_about_signers(drawn: u64, lie: &mut Delivery, context: &mut Context) -> &'static str {
    match drawn {
        11 | 12 if context.scenario.growth && context.liar_prng.below(2) == 0 => {
            forge_succession(lie, context);
            "lie: a set that no quorum named"
        }
        11 => {
            forge_header(lie, None, context);
            "lie: a header that strangers signed"
        }
        12 => {
            forge_header(lie, lying_validator(&lie.header, context), context);
            "lie: a header that one validator signed"
        }
        13 => {
            repeat_signer(lie);
            "lie: one signer twice"
        }
        _ => {
            lie.certificate.votes.truncate(1);
            "lie: one signer"
        }
    }
}

/// The last acknowledgement that the source sent to another chain.
fn acknowledgement_of_another(honest: &Delivery, kept: &[Arc<Delivery>]) -> Option<Delivery> {
    let fits = |other: &&Arc<Delivery>| {
        other.header.chain == honest.header.chain && other.leaf.peer != honest.leaf.peer
    };
    let other = kept.iter().rev().find(fits)?;
    Some(Delivery { messages: Vec::new(), tail: Vec::new(), ..Delivery::clone(other) })
}

fn drop_message(lie: &mut Delivery, prng: &mut Prng) {
    if !lie.messages.is_empty() {
        lie.messages.remove(prng.index(lie.messages.len()));
    }
}

/// Forges a header that commits to the forged messages, and signs it with unregistered keys. With
/// `member`, that validator makes its own signature or all of them.
fn forge_header(lie: &mut Delivery, member: Option<Liar>, context: &mut Context) {
    let prng = &mut context.liar_prng;
    let (from, to) = (lie.header.chain, lie.leaf.peer);
    forge_message(lie, prng);
    lie.tail.clear();
    let before = lie.first_sequence.saturating_sub(1);
    let mut digest = context.checks.digest(from, to, before).unwrap_or(Hash::ZERO);
    for (sequence, message) in (lie.first_sequence..).zip(&lie.messages) {
        digest = extend_digest(&digest, from, to, sequence, &message_hash(message));
    }
    lie.leaf.sent_sequence = before + lie.messages.len() as u64;
    lie.leaf.sent_digest = digest;
    let tree = DenseTree::from_leaves(vec![lie.leaf.hash()]);
    lie.channels = tree.commitment();
    if let Some(path) = tree.path(0) {
        lie.path = path;
    }
    lie.header.channels_root = channels_root(&lie.channels);
    lie.header.height = BlockHeight::new(lie.header.height.get() + prng.below(3));
    let hash = lie.header.hash(&context.cluster.hash);
    let signs_all = lie.header.height.get().is_multiple_of(2);
    let sign = |index: u16| match member {
        Some(member) if signs_all || index == member.index => member.sign(&hash),
        _ => Vote::sign(index, &strangers_key(u32::from(index)), &hash),
    };
    let count = context.checks.signers(&lie.header).map_or(0, <[u16]>::len);
    lie.certificate.votes = (0..).take(count).map(sign).collect();
}

/// Forges a header of a made-up next set. Of the true set, at most the liar signs the succession.
fn forge_succession(lie: &mut Delivery, context: &mut Context) {
    let (chain, liar) = (lie.header.chain, lying_validator(&lie.header, context));
    let version = context.rosters[&chain].now.set.version() + 1;
    let Ok(next) = ValidatorSet::new(version, vec![strangers_key(0).public()]) else { return };
    forge_header(lie, None, context);
    lie.header.validator_set = next.hash();
    let cluster = &context.cluster.hash;
    let signed = Succession::signing_hash(cluster, chain, &next);
    let votes = match liar {
        Some(liar) if context.liar_prng.below(2) == 0 => liar.sign_for_all(&signed),
        _ => liar.iter().map(|liar| liar.sign(&signed)).collect(),
    };
    lie.certificate.successions.push(Succession { next, votes });
    lie.certificate.votes = vec![Vote::sign(0, &strangers_key(0), &lie.header.hash(cluster))];
}

fn repeat_signer(lie: &mut Delivery) {
    let votes = &mut lie.certificate.votes;
    if let Some(first) = votes.first().copied() {
        votes.truncate(1);
        votes.push(first);
    }
}
