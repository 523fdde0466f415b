//! Under BFT: the orders of messages that are known to be hard for Tendermint, on a whole chain.
//!
//! The cluster itself checks that all replicas execute the same header at every height.

use bytes::Bytes;
use tributary_chain::Body;
use tributary_chain::consensus::VoteKind::{Precommit, Prevote};
use tributary_chain::consensus::{RoundProposal, RoundVote, Signed};
use tributary_replica::bft::{BftMessage, BodyBytes, Votes};
use tributary_replica::{PeerMessage, Reply};
use tributary_types::codec::{Encode as _, decode_exact};

use crate::cluster::Cluster;
use crate::fixture::{START, customer, open_and_issue, validator_key};
use crate::proposers::at_rest;

/// An idle chain, and the proposers of its next four rounds.
fn with_proposers(seed: u64) -> (Cluster, [u16; 4]) {
    let (cluster, first) = at_rest(4, seed);
    (cluster, [0, 1, 2, 3].map(|round| (first + round) % 4))
}

impl Cluster {
    /// `blind` gets no proposal, and a vote reaches only those that `sees` allows, by any route.
    /// No validator is helped by a whole polka or decision of another.
    fn script(&mut self, blind: u16, sees: impl Fn(u16, &Signed<RoundVote>) -> bool + 'static) {
        self.filter = Some(Box::new(move |_, to, mut message| {
            match &mut message {
                PeerMessage::Bft(BftMessage::Proposal(_)) if to == blind => return None,
                PeerMessage::Bft(BftMessage::Polka(_) | BftMessage::Decisions(_)) => return None,
                PeerMessage::Bft(BftMessage::Votes(votes)) => votes.0.retain(|vote| sees(to, vote)),
                _ => {}
            }
            Some(message)
        }));
    }

    #[track_caller]
    fn await_round(&mut self, validators: &[u16], round: u32) {
        self.run_until("the round begins", |cluster| {
            validators.iter().all(|it| cluster.replica(*it).bft_status().unwrap().round == round)
        });
    }

    fn has_customer(&self, validator: u16, number: u64) -> bool {
        self.replica(validator).ledger().account(&customer(number)).is_some()
    }
}

/// The proposer shows its prevote to one validator, which locks, and then it falls silent. The other
/// two can decide nothing without the locked one, and have never seen its polka.
#[test]
fn a_lock_that_only_one_validator_knows_does_not_stop_the_chain() {
    for restarts in [false, true] {
        let (mut cluster, [liar, blind, other, locked]) = with_proposers(1);
        cluster.script(blind, move |to, vote| {
            let is_shown = vote.validator != liar || to == locked && vote.content.kind == Prevote;
            is_shown && vote.content.round == 0
        });
        cluster.submit(liar, 1);
        cluster.await_round(&[blind, other, locked], 1);
        cluster.crash(liar);
        if restarts {
            cluster.crash(locked);
            cluster.restart(locked);
        }
        // Only the polka that comes with the locked one's own proposal tells the others.
        cluster.filter = Some(Box::new(move |_, _, mut message| {
            if let PeerMessage::Bft(BftMessage::Votes(votes)) = &mut message {
                votes.0.retain(|vote| vote.validator != liar);
            }
            Some(message)
        }));
        cluster.await_round(&[locked], 3);
        cluster.commit(2);
        cluster.check_members_have(&[1, 2]);
    }
}

/// The proposer decides with its own precommit, which no other validator has, and they go on.
#[test]
fn a_block_that_one_validator_has_decided_in_a_past_round_is_the_block_of_all() {
    for is_told_late in [false, true] {
        let (mut cluster, [decider, rest @ ..]) = with_proposers(2);
        cluster.script(rest[0], move |_, vote| {
            vote.content.round == 0 && (vote.validator, vote.content.kind) != (decider, Precommit)
        });
        let request = cluster.submit(decider, 1);
        assert!(matches!(cluster.await_reply(request), Reply::Receipts { .. }));
        let ledger = cluster.replica(decider).ledger();
        let (height, body) = (ledger.header().height, Some(ledger.header().body_root));
        let vote = RoundVote { height, round: 0, kind: Precommit, body };
        let vote = Signed::sign(vote, &ledger.vote_scope(), decider, &validator_key(decider));
        cluster.isolate(decider);
        cluster.await_round(&rest, 1);
        assert!(!rest.iter().any(|it| cluster.has_customer(*it, 1)));
        if is_told_late {
            for validator in rest {
                let late = PeerMessage::Bft(BftMessage::Votes(Votes(vec![vote])));
                cluster.act(validator, |replica| replica.handle_peer(decider, late).unwrap());
            }
        } else {
            cluster.filter = None;
        }
        cluster
            .run_until("the others decide", |it| rest.iter().all(|one| it.has_customer(*one, 1)));
        // They must agree on the next proposer, in whichever round each has decided.
        cluster.filter = None;
        cluster.heal();
        cluster.commit(2);
        cluster.check_members_have(&[1, 2]);
    }
}

#[test]
fn of_two_bodies_of_one_proposer_at_most_one_is_decided_and_it_is_found_out() {
    for deceived in [&[1][..], &[2], &[3], &[1, 2], &[1, 3], &[2, 3]] {
        let (mut cluster, proposers @ [liar, ..]) = with_proposers(3);
        equivocate(&mut cluster, liar, deceived.iter().map(|it| proposers[*it]).collect());
        cluster.submit(liar, 1);
        cluster.run(2_000);
        cluster.crash(liar);
        cluster.commit(3);
        cluster.check_members_have(&[3]);
        let decided = [1, 2].map(|number| cluster.has_customer(proposers[1], number));
        assert_ne!(decided, [true, true], "{deceived:?}");
        let honest = proposers[1..].iter().map(|it| &cluster.nodes[usize::from(*it)]);
        let evidence: Vec<_> = honest.flat_map(|node| &node.evidence).collect();
        assert!(!evidence.is_empty(), "{deceived:?}");
        for found in evidence {
            assert_eq!(found.validator(), liar);
            cluster.replica(proposers[1]).ledger().check_evidence(found).unwrap();
        }
    }
}

/// In the next round, the deceived get a body with customer 2 from the liar, and its votes for that.
fn equivocate(cluster: &mut Cluster, liar: u16, deceived: Vec<u16>) {
    let (ledger, key) = (cluster.replica(liar).ledger(), validator_key(liar));
    let (scope, turn) = (ledger.vote_scope(), (liar, ledger.header().height.next(), 0));
    let (batch, mut rival) = (open_and_issue(&cluster.genesis, 2, START), None);
    cluster.filter = Some(Box::new(move |from, to, mut message| {
        match &mut message {
            _ if from != liar || !deceived.contains(&to) => {}
            PeerMessage::Bft(BftMessage::Proposal(proposal)) => {
                let Signed { content, validator, .. } = proposal.signed;
                if (validator, content.height, content.round) == turn {
                    let first: Body = decode_exact(&proposal.body.as_ref()?.0).unwrap();
                    let bytes =
                        Bytes::from(Body { batches: vec![batch.clone()], ..first }.to_bytes());
                    let body = *rival.insert(Body::root_of_bytes(&bytes));
                    proposal.signed =
                        Signed::sign(RoundProposal { body, ..content }, &scope, liar, &key);
                    proposal.body = Some(BodyBytes(bytes));
                }
            }
            PeerMessage::Bft(BftMessage::Votes(votes)) => {
                for vote in &mut votes.0 {
                    if (vote.validator, vote.content.height, vote.content.round) == turn {
                        *vote = Signed::sign(
                            RoundVote { body: rival, ..vote.content },
                            &scope,
                            liar,
                            &key,
                        );
                    }
                }
            }
            _ => {}
        }
        Some(message)
    }));
}
