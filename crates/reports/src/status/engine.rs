//! A chain's engine, the faults that it bears, who holds its seats, and the evidence against them.

use std::collections::BTreeMap;

use serde::Serialize;
use tributary_client::{
    ChainId, EngineKind, EngineStage, Offence, PublicKey, TrustList, highest_witnessed,
};
use tributary_service::status::ReplicaReport;

use super::ask_router::RouterAnswers;
use super::view::ReplicaView;
use crate::status::validators::faults_borne;

#[derive(Debug, Default, Serialize)]
pub struct EngineView {
    #[serde(rename = "engine")]
    pub kind: EngineKind,
    /// Whether the switch from Raft is ordered and has not happened.
    pub awaits_bft: bool,
    /// Whether the reader's topology says that the cluster uses BFT.
    #[serde(skip)]
    pub is_declared: bool,
    pub tolerated_crashes: usize,
    pub tolerated_liars: usize,
    /// How many validators each institution runs, as far as that is known. Empty for one platform.
    pub seats: BTreeMap<String, usize>,
    /// Against present validators, and verified by this program.
    pub evidence: Vec<OffenceView>,
    /// The nodes that report a double signature that this program could not verify.
    pub unproved_from: Vec<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct OffenceView {
    pub validator: u16,
    pub kind: &'static str,
    pub height: u64,
    pub round: Option<u32>,
    pub key: PublicKey,
}

impl EngineView {
    /// [`Self::count_seats`] completes it.
    pub(super) fn of(chain: ChainId, replicas: &[ReplicaView], router: &RouterAnswers) -> Self {
        let of_router = router.engines.iter().find(|it| it.0.chain == chain);
        let told = replicas.iter().filter_map(|it| it.report.as_ref()).map(stage_of);
        let stage = highest_witnessed(told, replicas.len()).max(of_router.map(|it| it.0.stage));
        let offences = || of_router.iter().flat_map(|it| &it.1.offences);
        let is_proved =
            |number: &u16| offences().any(|it| it.proof.evidence.validator() == *number);
        let unproved = replicas.iter().filter(|replica| {
            !replica.report.iter().flat_map(|it| &it.double_signers).all(is_proved)
        });
        Self {
            kind: if stage == Some(EngineStage::Bft) { EngineKind::Bft } else { EngineKind::Raft },
            awaits_bft: stage == Some(EngineStage::BftOrdered),
            evidence: offences().filter(|it| it.is_member).map(OffenceView::of).collect(),
            unproved_from: unproved.map(|it| it.node.clone()).collect(),
            ..Self::default()
        }
    }

    /// `nodes` are those of the chain's validators.
    pub(super) fn count_seats(&mut self, nodes: &[String], owners: Option<&TrustList>) {
        self.tolerated_crashes = self.kind.tolerated_crashes(nodes.len().max(1));
        self.tolerated_liars = self.kind.tolerated_liars(nodes.len().max(1));
        for owner in nodes.iter().filter_map(|node| owners?.owner_of(node)) {
            *self.seats.entry(owner.name.to_string()).or_default() += 1;
        }
    }

    pub fn bears(&self) -> String {
        faults_borne(self.kind, self.tolerated_crashes)
    }
}

impl OffenceView {
    pub fn of(offence: &Offence) -> Self {
        let pair = &offence.proof.evidence;
        let (height, round) = (pair.height().get(), pair.round());
        Self { validator: pair.validator(), kind: pair.kind(), height, round, key: pair.key }
    }
}

const fn stage_of(report: &ReplicaReport) -> EngineStage {
    match (report.bft_round, report.awaits_bft) {
        (Some(_), _) => EngineStage::Bft,
        (None, true) => EngineStage::BftOrdered,
        (None, false) => EngineStage::Raft,
    }
}
