//! What honest validators sign under BFT, and what a block needs before it is executed.
//!
//! - A validator signs one proposal, prevote and precommit in a round. Each is on its disk first.
//! - After the loss of its disk it signs nothing at a height at which it may have signed before.
//! - It signs only executed headers.
//! - More than two thirds of the validators have precommitted a block in one round, and have its body on
//!   disk. Byzantine ones count as having done both.

use std::collections::BTreeMap;

use tributary_chain::Body;
use tributary_chain::consensus::VoteKind;
use tributary_replica::bft::BftMessage;
use tributary_replica::{ExecutedBlock, HeaderVote, PeerMessage};
use tributary_types::{BlockHeight, ChainId, Hash, Signature};

use super::{Checks, Violation, Witness};
use crate::cluster::Cluster;
use crate::node::disk::Disk;
use crate::node::hosted::HostedReplica;

/// Round, kind and signer. A proposal has no kind.
type Occasion = (u32, Option<VoteKind>, u16);

#[derive(Debug, Default)]
pub struct Signatures {
    signed: BTreeMap<(ChainId, BlockHeight), BTreeMap<Occasion, Content>>,
    /// By chain and validator: the height that was open when its empty disk was first used.
    forgotten: BTreeMap<(ChainId, u16), BlockHeight>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Content {
    body: Option<Hash>,
    signature: Signature,
}

impl Checks {
    #[must_use]
    pub fn runs_bft(&self, chain: ChainId) -> bool {
        self.ledger(chain).is_some_and(|it| it.bft().is_some())
    }

    /// Whether an honest validator has signed for a height that is not executed yet.
    #[must_use]
    pub fn is_voting(&self, chain: ChainId) -> bool {
        self.signatures.signed.contains_key(&(chain, self.height(chain).next()))
    }

    /// A validator starts with an empty disk in place of its lost one.
    pub fn starts_empty(&mut self, chain: ChainId, validator: u16) {
        let height = self.height(chain);
        if self.ledger(chain).and_then(|it| it.bft()).is_some_and(|it| it.since < height) {
            self.signatures.forgotten.insert((chain, validator), height.next());
        }
    }

    /// A replica asks for a message to be sent.
    pub fn signs(
        &mut self,
        from: &HostedReplica,
        message: &PeerMessage,
        cluster: &Cluster,
        disks: &[Disk],
    ) {
        let HostedReplica { node, chain, validator, .. } = *from;
        let checked = match message {
            _ if cluster.is_byzantine(chain, validator) => return,
            PeerMessage::Vote(vote) => self.check_header_vote(chain, vote),
            PeerMessage::Bft(message) => {
                let mut own = signatures_in(message).into_iter().filter(|it| it.1.2 == validator);
                own.try_for_each(|it| self.signatures.add(chain, it, &disks[usize::from(node)]))
            }
            _ => return,
        };
        self.check(
            "signatures",
            checked.map_err(|it| format!("validator {validator} of chain {chain} {it}")),
        );
    }

    fn check_header_vote(&self, chain: ChainId, vote: &HeaderVote) -> Result<(), String> {
        match self.agreement.executed_at(chain, vote.height) {
            Some((_, hash)) if *hash == vote.header_hash => Ok(()),
            _ => Err(format!("signs a header at {} that was not executed", vote.height)),
        }
    }

    /// Call it before the checkers' own ledger has the block.
    pub(super) fn check_decision(
        &mut self,
        block: &ExecutedBlock,
        witness: &Witness<'_>,
        cluster: &Cluster,
    ) {
        match self.deciding_round(block, witness, cluster) {
            Ok(round) => (0..round).for_each(|_| self.tally.count("bft: failed round")),
            Err(violation) => self.report(Err(violation)),
        }
    }

    /// The first round in which a quorum has precommitted the block; 0 under Raft.
    fn deciding_round(
        &self,
        block: &ExecutedBlock,
        witness: &Witness<'_>,
        cluster: &Cluster,
    ) -> Result<u32, Violation> {
        let (header, chain) = (&block.header, block.header.chain);
        let before = self.ledger(chain).filter(|it| it.bft().is_some() && it.header() != header);
        let Some(members) = before.map(|it| &it.validators().numbers) else { return Ok(0) };
        let is_quorum = |has: &dyn Fn(u16) -> bool| {
            let counted =
                members.iter().filter(|it| cluster.is_byzantine(chain, **it) || has(**it));
            3 * counted.count() > 2 * members.len()
        };
        // After a restore, the root in the header also names the epoch.
        let (root, none) = (Body::root_of_bytes(&block.body), BTreeMap::new());
        let signed = self.signatures.signed.get(&(chain, header.height)).unwrap_or(&none);
        let has_precommitted =
            |round, member| match signed.get(&(round, Some(VoteKind::Precommit), member)) {
                Some(content) => content.body == Some(root),
                // A crash may have come between its journal and its message.
                None => cluster.home(chain, member) == witness.node,
            };
        let violation = Violation::at("decisions", header);
        let mut rounds = signed.keys().map(|(round, ..)| *round);
        let Some(round) = rounds.find(|it| is_quorum(&|member| has_precommitted(*it, member)))
        else {
            return Err(violation(format!(
                "no quorum has precommitted it; signed are {:?}",
                signed.keys()
            )));
        };
        let disk = |member| &witness.disks[usize::from(cluster.home(chain, member))];
        if !is_quorum(&|member| disk(member).holds_block(header, &block.body)) {
            return Err(violation("no quorum has its body on disk".to_owned()));
        }
        Ok(round)
    }
}

impl Signatures {
    pub(super) fn forget(&mut self, restored: ChainId) {
        self.signed.retain(|(chain, _), _| *chain != restored);
        self.forgotten.retain(|(chain, _), _| *chain != restored);
    }

    fn add(
        &mut self,
        chain: ChainId,
        (height, occasion, content): (BlockHeight, Occasion, Content),
        disk: &Disk,
    ) -> Result<(), String> {
        let (round, kind, validator) = occasion;
        let fault = match self.signed.entry((chain, height)).or_default().insert(occasion, content)
        {
            Some(first) if first == content => return Ok(()),
            Some(_) => "for the second time",
            None if self.forgotten.get(&(chain, validator)) >= Some(&height) => {
                "after the loss of its disk"
            }
            None if !disk.holds_signature(chain, height, &content.signature) => {
                "before its disk has it"
            }
            None => return Ok(()),
        };
        Err(format!("signs {kind:?} at height {height} in round {round} {fault}"))
    }
}

fn signatures_in(message: &BftMessage) -> Vec<(BlockHeight, Occasion, Content)> {
    let mut all = Vec::new();
    let mut add = |height, occasion, body, signature| {
        all.push((height, occasion, Content { body, signature }))
    };
    match message {
        BftMessage::Proposal(proposal) => {
            let (signed, it) = (proposal.signed, proposal.signed.content);
            add(it.height, (it.round, None, signed.validator), Some(it.body), signed.signature);
        }
        BftMessage::Votes(votes) => {
            for (signed, it) in votes.0.iter().map(|it| (it, it.content)) {
                add(
                    it.height,
                    (it.round, Some(it.kind), signed.validator),
                    it.body,
                    signed.signature,
                );
            }
        }
        // After a crash, a precommit may leave for the first time as part of a decision.
        BftMessage::Decisions(decisions) => {
            for it in decisions.0.iter().map(|it| &it.precommits) {
                for &(validator, signature) in &it.signatures {
                    let occasion = (it.round, Some(VoteKind::Precommit), validator);
                    add(it.height, occasion, Some(it.body), signature);
                }
            }
        }
        _ => {}
    }
    all
}
