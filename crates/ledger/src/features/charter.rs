//! Under a charter, no institution administers the cluster alone.
//!
//! ```text
//! ballots ──▶ proposal ── enough approvals, then the delay ──▶ the action is allowed once ──▶ log
//! ```
//!
//! The HF chain decides the charter and announces it ([`changes`]). Each chain keeps the proposals for
//! its own actions ([`ballots`]), so it needs no other chain to replace a validator. Whether a proposal
//! has passed is never stored: it follows from its votes and the present charter ([`standing`]).
//!
//! The state has these parts only from the first ballot or charter on.

mod ballots;
mod changes;
mod consortium;
mod inactive;
mod log;
mod quorums;
mod standing;

use std::ops::Range;

use serde::{Deserialize, Serialize};
use tributary_chain::charter::Charter;
use tributary_chain::epoch::ShortId;
use tributary_chain::resolution::{AdminAction, Resolution};
use tributary_types::{ChainId, Encode, Hash, InstitutionId, PublicKey, TimeMs, canonical};

pub(crate) use self::changes::CharterNotice;
pub(crate) use self::consortium::{Consortium, ConsortiumNotice};
pub use self::inactive::Inventory;
pub use self::log::Act;
pub(crate) use self::log::ActLog;
pub use self::standing::{Needed, Standing};

use crate::ledger::Ledger;
use crate::rules_version::RULES_MAX;
use crate::state::parts::Optional;

/// A page of proposals or acts ends once it has this many bytes.
const ANSWER_BYTES: usize = 256 << 10;

#[derive(Debug, Clone, Default)]
pub(crate) struct Governance {
    pub(crate) charter: Option<Charter>,
    /// The hash of the charter's trust list, which every block of the HF chain needs.
    pub(crate) trust_hash: Option<Hash>,
    /// Ascending by hash.
    proposals: Vec<Proposal>,
    /// On the HF chain: the user chains that have not confirmed the charter, each with the hash of the
    /// validators that the members have approved. Until the charter arrives, a chain obeys the operator.
    unconfirmed: Vec<(ChainId, Hash)>,
    /// Chains whose messages are refused. The members may never have approved their validators.
    cancelled: Vec<ChainId>,
}
canonical!(Governance {
    charter: Option<Charter>,
    trust_hash: Option<Hash>,
    proposals: Vec<Proposal>,
    unconfirmed: Vec<(ChainId, Hash)>,
    cancelled: Vec<ChainId>,
});

/// A resolution as one chain has recorded it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    pub hash: Hash,
    pub resolution: Resolution,
    pub proposer: InstitutionId,
    pub proposed: TimeMs,
    /// At most one of each member, oldest first.
    pub votes: Vec<RecordedVote>,
    /// Whether its action was executed on this chain.
    pub is_used: bool,
}
canonical!(Proposal {
    hash: Hash,
    resolution: Resolution,
    proposer: InstitutionId,
    proposed: TimeMs,
    votes: Vec<RecordedVote>,
    is_used: bool,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedVote {
    pub member: InstitutionId,
    /// An approval counts only while this is the member's governing key.
    pub key: PublicKey,
    pub approves: bool,
    pub time: TimeMs,
}
canonical!(RecordedVote { member: InstitutionId, key: PublicKey, approves: bool, time: TimeMs });

/// What one chain knows of the charter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GovernanceView {
    pub charter: Option<Charter>,
    /// What a new resolution must name.
    pub epoch: Option<ShortId>,
    /// Slots move to these chains only with the threshold for validators.
    pub unapproved: Vec<ChainId>,
    /// Those that have not expired, ascending by hash.
    pub proposals: Vec<(Proposal, Standing)>,
}

impl GovernanceView {
    /// A resolution under this charter, valid for this time.
    #[must_use]
    pub fn draft(&self, actions: Vec<AdminAction>, valid: Range<TimeMs>, nonce: u64) -> Resolution {
        let charter = self.charter.as_ref().map_or(0, |charter| charter.version);
        Resolution {
            actions,
            charter,
            epoch: self.epoch,
            drafted: valid.start,
            expires: valid.end,
            nonce,
        }
    }

    /// `None` if no resolution can allow this action.
    #[must_use]
    pub fn needed_for(&self, action: &AdminAction) -> Option<Needed> {
        Needed::of(action, self.charter.as_ref(), &self.unapproved)
    }
}

impl Governance {
    pub(crate) fn unapproved(&self) -> Vec<ChainId> {
        self.unconfirmed.iter().map(|(chain, _)| *chain).collect()
    }

    pub(crate) fn hears(&self, chain: ChainId) -> bool {
        !self.cancelled.contains(&chain)
    }

    fn version(&self) -> u64 {
        self.charter.as_ref().map_or(0, |charter| charter.version)
    }
}

impl Optional for Governance {
    fn is_absent(&self) -> bool {
        self.charter.is_none() && self.proposals.is_empty()
    }
}

impl Ledger {
    #[must_use]
    pub const fn charter(&self) -> Option<&Charter> {
        self.core.governance.get().charter.as_ref()
    }

    /// As [`GovernanceView::needed_for`], but it also knows whether a move goes to a weaker chain.
    #[must_use]
    pub fn needed(&self, action: &AdminAction) -> Option<Needed> {
        self.core.needed(action)
    }

    /// The proposals that have not ended at this time, used ones included.
    pub fn proposals(&self, time: TimeMs) -> impl Iterator<Item = (&Proposal, Standing)> {
        let current = self.core.current_proposals(time);
        current.map(|(proposal, action)| (proposal, self.core.standing(proposal, action)))
    }

    /// With one page of the proposals after this hash. The page after the last one is empty.
    #[must_use]
    pub fn governance(&self, after: Option<Hash>) -> GovernanceView {
        self.governance_for(RULES_MAX, after)
    }

    /// As [`Ledger::governance`], without the proposals that have actions of later rules.
    #[must_use]
    pub fn governance_for(&self, rules: u64, after: Option<Hash>) -> GovernanceView {
        let is_known = |action: &AdminAction| action.first_rules() <= rules;
        let later = self
            .proposals(self.header.time)
            .filter(|(it, _)| Some(it.hash) > after && it.resolution.actions.iter().all(is_known));
        let page = first_page(later, |(proposal, _)| proposal.to_bytes().len());
        GovernanceView {
            charter: self.charter().cloned(),
            epoch: self.epochs().present(),
            unapproved: self.core.governance.get().unapproved(),
            proposals: page.map(|(proposal, standing)| (proposal.clone(), standing)).collect(),
        }
    }

    /// One page of this chain's log, after its first `skipped` acts.
    #[must_use]
    pub fn acts(&self, skipped: u64) -> Vec<Act> {
        self.acts_for(RULES_MAX, skipped)
    }

    /// As [`Ledger::acts`], of a log without the actions of later rules.
    #[must_use]
    pub fn acts_for(&self, rules: u64, skipped: u64) -> Vec<Act> {
        let known = self.core.acts.all().iter().filter(|it| it.action.first_rules() <= rules);
        let later = known.skip(usize::try_from(skipped).unwrap_or(usize::MAX));
        first_page(later, |act| act.to_bytes().len()).cloned().collect()
    }
}

fn first_page<T>(
    items: impl Iterator<Item = T>,
    bytes_of: impl Fn(&T) -> usize,
) -> impl Iterator<Item = T> {
    let mut bytes = 0;
    items.take_while(move |item| {
        let has_room = bytes < ANSWER_BYTES;
        bytes += bytes_of(item);
        has_room
    })
}
