//! Evidence holds, and is never against an honest validator. A validator that keeps signing twice is
//! found. No honest validator refuses a consensus message of another one.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::consensus::{RoundVote, VoteKind};
use tributary_chain::evidence::DoubleSignature;
use tributary_replica::bft::BftMessage;
use tributary_replica::{PeerError, PeerMessage};
use tributary_types::{BlockHeight, ChainId, Hash};

use crate::cluster::validator_key;
use crate::context::Context;
use crate::faults::liars::has_lying_validators;
use crate::node::hosted::HostedReplica;

/// A replica that lags or restarts may miss a double vote, but not at so many heights.
const MISSED_HEIGHTS_MAX: usize = 5;

/// By chain and Byzantine validator.
pub type Suspects = BTreeMap<(ChainId, u16), Suspect>;

#[derive(Debug, Default)]
pub struct Suspect {
    /// Its votes of first rounds, by the node that has got them in time.
    votes: BTreeMap<(u16, BlockHeight, VoteKind), Option<Hash>>,
    double_votes: BTreeSet<BlockHeight>,
    is_accused: bool,
}

impl Context {
    pub(crate) fn check_evidence(&mut self, finder: &HostedReplica, evidence: &DoubleSignature) {
        let (chain, accused) = (finder.chain, evidence.validator());
        let (roster, is_of_headers) = (&self.rosters[&chain], evidence.round().is_none());
        let forges_headers = self.scenario.profile.liars.quorum
            || has_lying_validators(self)
                && (roster.liar == accused || roster.now.has_left(accused));
        let is_guilty =
            self.cluster.is_byzantine(chain, accused) || is_of_headers && forges_headers;
        if !is_guilty || evidence.key != validator_key(chain, accused).public() {
            return self.checks.violate("evidence", format!("against an honest one: {evidence}"));
        }
        if let Err(error) = evidence.verify(finder.replica.ledger().epochs()) {
            return self.checks.violate("evidence", format!("{evidence}: {error}"));
        }
        self.trace.count(if is_of_headers {
            "evidence: two headers"
        } else {
            "evidence: two votes or proposals"
        });
        self.checks.suspects.entry((chain, accused)).or_default().is_accused |= !is_of_headers;
    }

    /// A replica is about to get a message.
    pub(crate) fn check_double_votes(
        &mut self,
        to: &HostedReplica,
        from: u16,
        message: &PeerMessage,
    ) {
        let (PeerMessage::Bft(BftMessage::Votes(votes)), chain) = (message, to.chain) else {
            return;
        };
        if !self.cluster.is_byzantine(chain, from) || self.cluster.is_byzantine(chain, to.validator)
        {
            return;
        }
        let (suspect, ledger) =
            (self.checks.suspects.entry((chain, from)).or_default(), to.replica.ledger());
        for vote in votes.0.iter().filter(|it| it.validator == from && !suspect.is_accused) {
            let (RoundVote { height, round, kind, body }, scope) =
                (vote.content, ledger.vote_scope());
            if (height, round) == (ledger.header().height.next(), 0)
                && !scope.is_provisional()
                && ledger
                    .validators()
                    .key_of(from)
                    .is_some_and(|key| vote.is_signed_by(&scope, &key))
                && suspect.votes.insert((to.node, height, kind), body).is_some_and(|it| it != body)
            {
                suspect.double_votes.insert(height);
            }
        }
        if !suspect.is_accused && suspect.double_votes.len() > MISSED_HEIGHTS_MAX {
            let text = format!(
                "none for the double votes of validator {from} of chain {chain} at {:?}",
                suspect.double_votes
            );
            self.checks.violate("evidence", text);
        }
    }

    pub(crate) fn check_refusal(&mut self, by: &HostedReplica, from: u16, error: &PeerError) {
        let are_honest =
            [from, by.validator].iter().all(|it| !self.cluster.is_byzantine(by.chain, *it));
        if are_honest && matches!(error, PeerError::Bft(_) | PeerError::Forwarded(_)) {
            let text = format!(
                "node {} chain {} refuses honest validator {from}: {error}",
                by.node, by.chain
            );
            self.checks.violate("evidence", text);
        }
    }
}
