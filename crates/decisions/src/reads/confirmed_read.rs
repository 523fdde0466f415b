//! One read from a chain whose validators may lie.
//!
//! All members are asked. An answer counts once [`Committee::witnesses`] of them have given the same
//! one, with the same height and time. One of them is honest and has passed a read barrier, so the
//! answer is true, complete and fresh. The same goes for a refusal. A reader can also require
//! that named members are among them.
//!
//! On a busy chain honest members answer from different blocks. The next round then asks them to
//! [align](super::aligned_reads), with a longer period each time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tributary_types::{AccountId, BlockHeight, ChainId, Hash};
use tributary_wire::node::{NodeError, NodeRequest};
use tributary_wire::query::{Answer, Check, Query};
use tributary_wire::witness::{ALIGN_MS_MAX, Committee, EngineStage, ReadPoint};

use super::proofs::{self, Signatures};

const ALIGN_MS_FIRST: u16 = 16;
const ALIGN_GROWTH: u16 = 4;
/// The pause between two rounds doubles from the first to the second value.
const PAUSE_MS_FIRST: u64 = 4;
const PAUSE_MS_MAX: u64 = 256;
/// So many of a member's latest answers are kept. A slow member may still match an earlier one.
const CLAIMS_PER_MEMBER_MAX: usize = 2;

/// Call [`ConfirmedRead::begin_round`], send its requests, and pass on every reply, also those of
/// earlier rounds. A request that fails or takes too long counts as [`NodeError::Unavailable`].
#[derive(Debug)]
pub struct ConfirmedRead {
    cluster: Hash,
    chain: ChainId,
    query: Query,
    chains: u64,
    merchant: Option<AccountId>,
    required: Vec<u16>,
    round: Round,
    claims: BTreeMap<u16, Vec<Claim>>,
    /// The members whose last reply was neither an answer nor a refusal.
    failures: BTreeMap<u16, NodeError>,
}

/// Stands for one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ticket {
    pub validator: u16,
    round: u32,
    after_barrier: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Wait,
    /// Begin the next round after this pause, unless a late reply ends the read.
    NextRound {
        pause_ms: u64,
    },
    /// The answer or refusal that is confirmed.
    Done(Result<Box<Answer>, NodeError>),
}

#[derive(Debug, Default)]
struct Round {
    number: u32,
    committee: Option<Arc<Committee>>,
    align_ms: u16,
    pause_ms: u64,
    /// Empty once the round is over.
    open: Vec<Ticket>,
    heights: BTreeSet<BlockHeight>,
}

#[derive(Debug)]
struct Claim {
    /// Without the signatures of a proof, in which honest members differ.
    content: Result<Answer, NodeError>,
    signatures: Option<Signatures>,
    after_barrier: bool,
}

impl ConfirmedRead {
    #[must_use]
    pub fn new(cluster: Hash, chain: ChainId, query: Query) -> Self {
        let (chains, merchant, required, round, claims, failures) = Default::default();
        Self { cluster, chain, query, chains, merchant, required, round, claims, failures }
    }

    /// Reads as [`NodeRequest::QueryOfChains`] does.
    #[must_use]
    pub fn for_client(self, chains: u64, merchant: Option<AccountId>) -> Self {
        Self { chains, merchant, ..self }
    }

    /// Each of these validators must give the answer too, while it is a member.
    #[must_use]
    pub fn requiring(self, required: Vec<u16>) -> Self {
        Self { required, ..self }
    }

    /// What the members are asked.
    #[must_use]
    pub fn query(&self) -> Query {
        match self.query.info().check {
            Check::CertifiedAs(account) => Query::ProveAccount(account),
            Check::Unchecked | Check::Confirmed | Check::Certified => self.query.clone(),
        }
    }

    #[must_use]
    pub fn request(&self, at: ReadPoint) -> NodeRequest {
        let Self { chain, chains, merchant, .. } = *self;
        NodeRequest::Witness { chain, chains, merchant, query: self.query(), at }
    }

    /// While Raft runs, only `leader` has a read barrier, so it must be among those that agree.
    pub fn begin_round(
        &mut self,
        committee: Arc<Committee>,
        leader: Option<u16>,
    ) -> Vec<(Ticket, ReadPoint)> {
        let Round { number, mut align_ms, pause_ms, .. } = self.round;
        if self.round.heights.len() > 1 {
            align_ms = (align_ms * ALIGN_GROWTH).clamp(ALIGN_MS_FIRST, ALIGN_MS_MAX);
        }
        let ticket = |&validator: &u16| Ticket {
            validator,
            round: number + 1,
            after_barrier: committee.engine == EngineStage::Bft || leader == Some(validator),
        };
        self.round = Round {
            number: number + 1,
            open: committee.numbers.iter().map(ticket).collect(),
            committee: Some(committee),
            align_ms,
            pause_ms: (2 * pause_ms).clamp(PAUSE_MS_FIRST, PAUSE_MS_MAX),
            heights: BTreeSet::new(),
        };
        let ask = |it: &Ticket| (*it, ReadPoint { after_barrier: it.after_barrier, align_ms });
        self.round.open.iter().map(ask).collect()
    }

    pub fn handle_reply(&mut self, ticket: Ticket, mut reply: Result<Answer, NodeError>) -> Step {
        let Ticket { validator, after_barrier, .. } = ticket;
        let signatures = reply.as_mut().ok().and_then(|it| Signatures::take_from(&mut it.value));
        self.round.heights.extend(reply.as_ref().map(|answer| answer.height));
        match reply {
            Err(error) if !is_refusal(&error) => drop(self.failures.insert(validator, error)),
            content => {
                self.failures.remove(&validator);
                let claims = self.claims.entry(validator).or_default();
                claims.insert(0, Claim { content, signatures, after_barrier });
                claims.truncate(CLAIMS_PER_MEMBER_MAX);
                if let Some(result) = self.confirm(&self.claims[&validator][0].content) {
                    return Step::Done(result);
                }
            }
        }
        self.round.close(ticket, &self.required)
    }

    /// The rounds that were begun.
    #[must_use]
    pub const fn rounds(&self) -> u32 {
        self.round.number
    }

    /// The error to report when the time limit has passed.
    #[must_use]
    pub fn timeout_error(&self) -> NodeError {
        let Some(committee) = &self.round.committee else {
            return NodeError::Unavailable("no validator was asked".to_owned());
        };
        let needed = committee.witnesses();
        let is_overload = |it: &&NodeError| matches!(it, NodeError::Overloaded { .. });
        if self.failures.values().filter(is_overload).count() >= needed {
            return NodeError::Overloaded { retry_after_ms: PAUSE_MS_MAX };
        }
        // A member's own words are left out: a liar could choose them.
        let last = |member: &u16| {
            let claim = self.claims.get(member).and_then(|all| all.first());
            let role = if self.required.contains(member) { " (a required signer)" } else { "" };
            match (self.failures.contains_key(member), claim.map(|it| &it.content)) {
                (false, Some(Ok(it))) => {
                    format!("{member}{role} answers as of block {}", it.height)
                }
                (false, Some(Err(_))) => format!("{member}{role} refuses"),
                _ => format!("{member}{role} has no answer"),
            }
        };
        let all = committee.numbers.iter().map(last).collect::<Vec<_>>().join(", ");
        NodeError::Unavailable(format!(
            "no {needed} validators confirm one answer: validator {all}"
        ))
    }

    fn confirm(
        &self,
        content: &Result<Answer, NodeError>,
    ) -> Option<Result<Box<Answer>, NodeError>> {
        let committee = self.round.committee.as_deref()?;
        let is_same = |it: &&Claim| {
            (it.after_barrier || committee.engine != EngineStage::Bft) && it.content == *content
        };
        let of_members = committee.numbers.iter().filter_map(|member| self.claims.get(member));
        let same: Vec<_> = of_members.filter_map(|claims| claims.iter().find(is_same)).collect();
        if same.len() < committee.witnesses() || !same.iter().any(|it| it.after_barrier) {
            return None;
        }
        let agrees =
            |member| self.claims.get(member).is_some_and(|all| all.iter().any(|it| is_same(&it)));
        if !self.required.iter().filter(|it| committee.numbers.contains(it)).all(agrees) {
            return None;
        }
        let mut answer = match content.clone() {
            Ok(answer) => answer,
            Err(refusal) => return Some(Err(refusal)),
        };
        let offered = same.iter().filter_map(|it| it.signatures.as_ref()).collect();
        answer.value = proofs::certified(answer.value, offered, &self.cluster, committee)?;
        if let Check::CertifiedAs(_) = self.query.info().check {
            answer.value = proofs::balance(&self.query, answer.value)?;
        }
        Some(Ok(Box::new(answer)))
    }
}

impl Round {
    /// A round is over when only so many replies are missing as members may be silent.
    fn close(&mut self, ticket: Ticket, required: &[u16]) -> Step {
        let Some(committee) = self.committee.as_ref().filter(|_| self.open.contains(&ticket))
        else {
            return Step::Wait;
        };
        self.open.retain(|it| *it != ticket);
        let (awaited, awaits_leader) = match committee.engine {
            EngineStage::Bft => (committee.set.ordering_quorum(), false),
            _ => (committee.set.quorum(), self.open.iter().any(|it| it.after_barrier)),
        };
        let awaits_required = self.open.iter().any(|it| required.contains(&it.validator));
        if awaits_leader || awaits_required || committee.numbers.len() - self.open.len() < awaited {
            return Step::Wait;
        }
        self.open.clear();
        Step::NextRound { pause_ms: self.pause_ms }
    }
}

const fn is_refusal(error: &NodeError) -> bool {
    matches!(error, NodeError::Refused(_) | NodeError::RefusedFor(_) | NodeError::Forbidden(_))
}
