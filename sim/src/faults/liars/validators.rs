//! Lying validators: one of each chain signs headers that it did not execute, and sends invalid
//! certificates.

use tributary_chain::certificate::Vote;
use tributary_chain::{Certificate, Header};
use tributary_replica::peer::CertifiedHeader;
use tributary_replica::{HeaderVote, PeerMessage};
use tributary_types::{BlockHeight, ChainId, Domain, Hash};

use crate::cluster::{strangers_key, validator_key};
use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::runtime::prng::{Chance, Prng};

/// A lying validator sends a certificate instead of a vote.
const CERTIFIES: Chance = Chance::percent(35);

/// A lying validator in one set.
#[derive(Debug, Clone, Copy)]
pub struct Liar {
    chain: ChainId,
    pub number: u16,
    /// Its place in the set, which certificates name.
    pub index: u16,
    pub set_size: u16,
}

impl Liar {
    /// Its vote in a certificate.
    #[must_use]
    pub fn sign(&self, hash: &Hash) -> Vote {
        Vote::sign(self.index, &validator_key(self.chain, self.number), hash)
    }

    /// Its own vote, and made-up ones of all others.
    #[must_use]
    pub fn sign_for_all(&self, hash: &Hash) -> Vec<Vote> {
        let in_the_name_of = |index: u16| match index == self.index {
            true => self.sign(hash),
            false => Vote::sign(index, &strangers_key(u32::from(index)), hash),
        };
        (0..self.set_size).map(in_the_name_of).collect()
    }
}

#[must_use]
pub fn has_lying_validators(context: &Context) -> bool {
    context.scenario.profile.liars.validator != Chance::NEVER && context.cluster.spare() > 0
}

/// The lying validator among the signers of a header, if their set tolerates one.
#[must_use]
pub fn lying_validator(header: &Header, context: &Context) -> Option<Liar> {
    let chain = header.chain;
    let number = context.rosters.get(&chain).filter(|_| has_lying_validators(context))?.liar;
    let numbers = context.checks.signers(header).filter(|numbers| numbers.len() > 2)?;
    let (index, _) = (0..).zip(numbers).find(|(_, it)| **it == number)?;
    Some(Liar { chain, number, index, set_size: u16::try_from(numbers.len()).ok()? })
}

/// The message of a validator, which may be forged.
pub fn message(hosted: &HostedReplica, honest: PeerMessage, context: &mut Context) -> PeerMessage {
    let (chain, from) = (hosted.chain, hosted.validator);
    match honest {
        PeerMessage::Vote(vote) if context.scenario.profile.liars.quorum && from > 0 => {
            PeerMessage::Vote(vote_of_a_quorum(chain, from, vote))
        }
        PeerMessage::Vote(_)
        | PeerMessage::Certified(_)
        | PeerMessage::Snapshot(_)
        | PeerMessage::SnapshotOffer(_) => {
            let executed = hosted.replica.ledger().header();
            match lies_now(from, executed, context) {
                Some(liar) => lie(liar, honest, executed.clone(), context),
                None => honest,
            }
        }
        _ => honest,
    }
}

/// Forges a message. `executed` is the last executed header.
fn lie(from: Liar, honest: PeerMessage, executed: Header, context: &mut Context) -> PeerMessage {
    match honest {
        PeerMessage::Vote(vote) if !context.liar_prng.happens(CERTIFIES) => {
            PeerMessage::Vote(forged_vote(from.number, vote, &executed, context))
        }
        PeerMessage::Certified(CertifiedHeader { header, certificate }) => {
            let real = Some(certificate);
            PeerMessage::Certified(forged_certificate(from, header, real, context))
        }
        PeerMessage::Snapshot(mut snapshot) => {
            let header = snapshot.header.clone();
            let real = snapshot.certificate.take();
            let forged = forged_certificate(from, header, real, context);
            // The pages belong to consensus, which no liar touches. The certificate does not.
            (snapshot.header, snapshot.certificate) = (forged.header, Some(forged.certificate));
            context.trace.count("lie: a snapshot with an invalid certificate");
            PeerMessage::Snapshot(snapshot)
        }
        PeerMessage::SnapshotOffer(mut offer) => {
            let (header, real) = (offer.header.clone(), offer.certificate.take());
            let forged = forged_certificate(from, header, real, context);
            (offer.header, offer.certificate) = (forged.header, Some(forged.certificate));
            context.trace.count("lie: a snapshot with an invalid certificate");
            PeerMessage::SnapshotOffer(offer)
        }
        _ => PeerMessage::Certified(forged_certificate(from, executed, None, context)),
    }
}

/// All validators but the first vote for the same false header. No chain survives that.
fn vote_of_a_quorum(chain: ChainId, from: u16, honest: HeaderVote) -> HeaderVote {
    let header_hash = Domain::Header.hash(&honest.height.get().to_le_bytes());
    let vote = Vote::sign(from, &validator_key(chain, from), &header_hash);
    HeaderVote { header_hash, vote, ..honest }
}

fn lies_now(from: u16, executed: &Header, context: &mut Context) -> Option<Liar> {
    let chance = context.scenario.profile.liars.validator;
    let liar = lying_validator(executed, context).filter(|liar| liar.number == from)?;
    (!context.healing && context.liar_prng.happens(chance)).then_some(liar)
}

fn forged_vote(
    from: u16,
    honest: HeaderVote,
    executed: &Header,
    context: &mut Context,
) -> HeaderVote {
    let key = validator_key(executed.chain, from);
    let mut plausible = executed.clone();
    plausible.height = honest.height;
    change(&mut plausible, &mut context.liar_prng);
    let other = plausible.hash(&context.cluster.hash);
    let prng = &mut context.liar_prng;
    let signed = |header_hash, height| HeaderVote {
        height,
        header_hash,
        vote: Vote::sign(from, &key, &header_hash),
    };
    let (what, lie) = match prng.below(4) {
        0 => ("lie: a vote for another header", signed(other, honest.height)),
        1 => {
            let height = BlockHeight::new(honest.height.get() + prng.between(1, 2_000));
            ("lie: a vote for another height", signed(honest.header_hash, height))
        }
        2 => {
            let lie = HeaderVote { header_hash: other, ..honest };
            ("lie: a vote over another hash", lie)
        }
        _ => {
            let another = (from + 1) % context.cluster.replicas();
            let vote = Vote { validator: another, ..honest.vote };
            ("lie: a vote in another's name", HeaderVote { vote, ..honest })
        }
    };
    context.trace.count(what);
    lie
}

/// An invalid certificate for a true or changed header.
fn forged_certificate(
    from: Liar,
    mut header: Header,
    real: Option<Certificate>,
    context: &mut Context,
) -> CertifiedHeader {
    let prng = &mut context.liar_prng;
    let drawn = prng.below(5);
    // True signatures are only a lie for another header.
    let real = real.filter(|_| drawn == 4);
    if real.is_some() || prng.below(2) == 0 {
        change(&mut header, prng);
    }
    let hash = header.hash(&context.cluster.hash);
    let own = from.sign(&hash);
    let (what, votes) = match (drawn, real) {
        (_, Some(real)) => ("lie: a certificate of another header", real.votes),
        (0, None) => ("lie: a certificate without votes", Vec::new()),
        (1, None) => ("lie: a certificate of too few", vec![own]),
        (2, None) => {
            let votes = vec![own; usize::from(from.set_size)];
            ("lie: a certificate with one vote repeated", votes)
        }
        _ => ("lie: a certificate with made-up signatures", from.sign_for_all(&hash)),
    };
    context.trace.count(what);
    CertifiedHeader { header, certificate: Certificate::new(votes) }
}

/// Changes one field of a header.
fn change(header: &mut Header, prng: &mut Prng) {
    let other: Hash = Domain::Header.hash(&prng.bits().to_le_bytes());
    match prng.below(5) {
        0 => header.state_root = other,
        1 => header.channels_root = other,
        2 => header.receipts_root = other,
        3 => header.parent = other,
        _ => header.time = header.time.plus_ms(prng.between(1, 5_000)),
    }
}
