//! The answers of all processes, put together by process and by chain.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde::Serialize;
use tributary_client::{
    ChainId, ChainOverview, InstitutionId, PublicKey, TrustList, commonest, highest_witnessed,
};
use tributary_service::Topology;
use tributary_service::status::{
    LedgerReport, NodeStatus, ProcessStatus, ReplicaReport, SignerStatus,
};

use super::Process;
use super::ask::{Answer, Answers};
use super::ask_router::RouterAnswers;
use super::engine::EngineView;
use super::findings::Finding;

/// Most blocks that a ready replica may lack, if only a router tells of it.
const LAG_BLOCKS_MAX: u64 = 64;

#[derive(Debug)]
pub struct ClusterView {
    pub processes: Vec<ProcessView>,
    pub chains: Vec<ChainView>,
    /// Cancelled chains that the topology still has. The view lacks them, and nodes with no other.
    pub cancelled: Vec<ChainId>,
    /// Those with a router in the topology, and the caller's. Empty if the HF chain has not answered.
    pub institutions: Vec<InstitutionView>,
    /// As far as the caller may read it.
    pub clearing: Vec<Finding>,
}

#[derive(Debug, Serialize)]
pub struct InstitutionView {
    pub id: InstitutionId,
    /// `None` if it is not registered.
    pub name: Option<String>,
    pub keys: Vec<PublicKey>,
    /// Whether the charter's members have removed it.
    pub has_left: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Ready,
    NotReady,
    NoAnswer,
    /// A router reaches its machine, but no HTTP request of this one does.
    Hidden,
}

#[derive(Debug, Serialize)]
pub struct ProcessView {
    pub name: String,
    pub role: &'static str,
    pub http: SocketAddr,
    pub state: State,
    pub reasons: Vec<String>,
    /// How far its clock is ahead of the median of all processes.
    pub clock_offset_ms: Option<i64>,
    pub status: Option<ProcessStatus>,
    /// The name of its owner, if that has left the charter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_member: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct ChainView {
    pub chain: ChainId,
    pub commits: bool,
    pub leader: Option<String>,
    pub term: u64,
    pub height: Option<u64>,
    pub replicas: Vec<ReplicaView>,
    /// As the highest replica that is ready tells it.
    pub ledger: Option<LedgerReport>,
    /// Whether no node has told `ledger`. A router knows less.
    pub ledger_is_from_router: bool,
    /// Whether it is known as an added chain without slots.
    #[serde(skip)]
    pub is_spare: bool,
    #[serde(flatten)]
    pub engine: EngineView,
}

#[derive(Debug, Serialize)]
pub struct ReplicaView {
    pub node: String,
    pub validator: u16,
    /// Blocks behind the highest replica.
    pub lag: Option<u64>,
    /// `None` if nothing is known of it.
    pub report: Option<ReplicaReport>,
}

impl ClusterView {
    pub(super) fn of(topology: &Topology, answers: Answers) -> Self {
        let mut processes: Vec<_> = answers.processes.into_iter().map(ProcessView::of).collect();
        let (cancelled, live): (Vec<ChainId>, Vec<ChainId>) =
            topology.chains().into_iter().partition(|it| answers.router.cancelled.contains(it));
        processes.retain(|process| {
            let node = topology.node(&process.name).filter(|it| !it.replicas.is_empty());
            node.is_none_or(|node| node.replicas.iter().any(|it| live.contains(&it.chain)))
        });
        processes.iter_mut().for_each(|process| process.ignore_chains(&cancelled));
        let mut offsets: Vec<_> = processes.iter().filter_map(|it| it.clock_offset_ms).collect();
        offsets.sort_unstable();
        for offset in processes.iter_mut().filter_map(|it| it.clock_offset_ms.as_mut()) {
            *offset = offset.saturating_sub(offsets[offsets.len() / 2]);
        }
        let institutions = InstitutionView::all(topology, &answers.router);
        processes.iter_mut().for_each(|process| process.check_key(&institutions));
        let chain = |chain| ChainView::of(chain, topology, &processes, &answers.router);
        let mut chains: Vec<_> = live.into_iter().map(chain).collect();
        if answers.router.lasting.is_none() {
            let ledgers = chains.iter().filter_map(|it| it.ledger.as_ref());
            let spare: Vec<_> = ledgers.flat_map(|it| &it.spare_chains).copied().collect();
            chains.iter_mut().for_each(|it| it.is_spare = spare.contains(&it.chain));
        }
        let replicas = chains.iter().flat_map(|chain| &chain.replicas);
        let seen: BTreeSet<_> =
            replicas.filter(|it| it.report.is_some()).map(|it| &it.node).collect();
        let answering = processes.iter().filter(|it| it.state != State::NoAnswer);
        let open: BTreeSet<_> = answering.map(|it| it.http.ip()).collect();
        let reached = processes.iter().filter(|it| seen.contains(&it.name));
        let closed = &reached.map(|it| it.http.ip()).collect::<BTreeSet<_>>() - &open;
        for process in processes.iter_mut().filter(|it| closed.contains(&it.http.ip())) {
            if seen.contains(&process.name) || topology.node(&process.name).is_none() {
                process.state = State::Hidden;
            }
        }
        let clearing = answers.router.clearing;
        let mut view = Self { processes, chains, cancelled, institutions, clearing };
        view.mark_former_members(topology, answers.router.owners.as_ref());
        view
    }

    /// The nodes tell who has left, because a former member's router gets no answers.
    fn mark_former_members(&mut self, topology: &Topology, owners: Option<&TrustList>) {
        let ledgers = self.chains.iter().filter_map(|chain| chain.ledger.as_ref());
        // Where the charter could be read, one node's word does not count against it.
        let charter = owners.filter(|it| it.serial > 0);
        let departed = ledgers.flat_map(|ledger| &ledger.departed);
        for (id, member) in
            departed.filter(|it| charter.is_none_or(|all| all.member(it.0).is_none()))
        {
            self.institutions.iter_mut().for_each(|it| it.has_left |= it.id == *id);
            for ProcessView { name, former_member, .. } in &mut self.processes {
                let is_own = match topology.router(name) {
                    Some(router) => router.institution == *id,
                    None => {
                        name.starts_with(&format!("{member}-"))
                            && charter.is_none_or(|it| it.owner_of(name).is_none())
                    }
                };
                if is_own {
                    *former_member = Some(member.clone());
                }
            }
        }
    }

    pub fn process(&self, name: &str) -> Option<&ProcessView> {
        self.processes.iter().find(|process| process.name == name)
    }

    /// All processes but those of members that have left.
    pub fn active_processes(&self) -> impl Iterator<Item = &ProcessView> {
        self.processes.iter().filter(|process| process.former_member.is_none())
    }

    pub fn has_bft(&self) -> bool {
        self.chains.iter().any(|chain| !chain.engine.kind.is_raft())
    }

    /// The chains that a node leads.
    pub fn led_by(&self, node: &str) -> Vec<String> {
        let led = self.chains.iter().filter(|chain| chain.leader.as_deref() == Some(node));
        led.map(|chain| chain.chain.to_string()).collect()
    }
}

impl InstitutionView {
    fn all(topology: &Topology, router: &RouterAnswers) -> Vec<Self> {
        let Some(registered) = &router.institutions else { return Vec::new() };
        let ids = topology.routers.iter().map(|it| it.institution).chain(router.own);
        let view = |id| {
            let entry = registered.iter().find(|entry| entry.id == id);
            let keys = entry.map(|it| it.keys.clone()).unwrap_or_default();
            Self { id, name: entry.map(|it| it.name.to_string()), keys, has_left: false }
        };
        ids.collect::<BTreeSet<_>>().into_iter().map(view).collect()
    }
}

impl ProcessView {
    fn of((process, answer): (Process, Answer)) -> Self {
        let state = |reasons: &[String]| match reasons {
            [] => State::Ready,
            _ => State::NotReady,
        };
        let (state, reasons, clock_offset_ms, status) = match answer {
            Answer::Status(status, ahead_ms) => {
                (state(&status.reasons), status.reasons.clone(), Some(ahead_ms), Some(*status))
            }
            Answer::Readiness(reasons) => (state(&reasons), reasons, None, None),
            Answer::Silence(reason) => (State::NoAnswer, vec![reason], None, None),
        };
        let Process { name, role, http, .. } = process;
        Self {
            name,
            role: role.name(),
            http,
            state,
            reasons,
            clock_offset_ms,
            status,
            former_member: None,
        }
    }

    fn ignore_chains(&mut self, chains: &[ChainId]) {
        for chain in chains {
            self.reasons.retain(|reason| !reason.starts_with(&format!("chain {chain} ")));
        }
        if self.state == State::NotReady && self.reasons.is_empty() {
            self.state = State::Ready;
        }
    }

    /// A router takes a second to notice that its key is revoked.
    fn check_key(&mut self, institutions: &[InstitutionView]) {
        let Some(signer) = self.status.as_ref().and_then(|status| status.signer) else { return };
        let own = institutions.iter().find(|it| it.id == signer.institution);
        let is_registered = own.map(|it| it.keys.contains(&signer.key));
        if signer.problem().is_none()
            && let Some(problem) = (SignerStatus { is_registered, ..signer }).problem()
        {
            self.state = State::NotReady;
            self.reasons.push(problem);
        }
    }

    /// Of a node: whether it has ended, or answers only to say why it does not start. The network is
    /// then not to blame for its missing links.
    pub fn is_down(&self) -> bool {
        let refused = std::io::ErrorKind::ConnectionRefused.to_string();
        match &self.status {
            Some(status) => status.node.is_none(),
            None => self.state == State::NoAnswer && self.reasons.contains(&refused),
        }
    }

    pub fn is_drained(&self) -> bool {
        self.node().is_some_and(|node| node.drained)
    }

    /// Whether it answers this machine's HTTP requests, ready or not.
    pub const fn answers(&self) -> bool {
        matches!(self.state, State::Ready | State::NotReady)
    }

    /// Whether it answers, and its program knows neither `/status` nor drains.
    pub fn is_older(&self) -> bool {
        self.status.is_none() && self.answers()
    }

    pub fn node(&self) -> Option<&NodeStatus> {
        self.status.as_ref()?.node.as_ref()
    }
}

impl ChainView {
    fn of(
        chain: ChainId,
        topology: &Topology,
        processes: &[ProcessView],
        router: &RouterAnswers,
    ) -> Self {
        let overview = router.chains.iter().find(|it| it.chain == chain);
        let nodes = topology.nodes_of(chain);
        let process = |name: &str| processes.iter().find(|process| process.name == name);
        let own = |name: &str| process(name)?.node()?.replicas.get(&chain);
        let highest = nodes.iter().filter_map(|(_, node)| Some(own(&node.name)?.height)).max();
        let replica = |validator, name: &String| {
            let direct = own(name).cloned().zip(highest);
            let found = direct.or_else(|| by_router(overview?, validator, process(name)?));
            let lag = found.as_ref().map(|(report, highest)| highest.saturating_sub(report.height));
            ReplicaView { node: name.clone(), validator, lag, report: found.map(|it| it.0) }
        };
        let mut replicas: Vec<_> =
            nodes.iter().map(|(at, node)| replica(*at, &node.name)).collect();
        let engine = EngineView {
            is_declared: topology.uses_bft,
            ..EngineView::of(chain, &replicas, router)
        };
        let ledgers = replicas.iter_mut().filter_map(|replica| {
            let report = replica.report.as_mut()?;
            Some((report.height, report.ledger.take()?))
        });
        let mut ledgers: Vec<_> = ledgers.collect();
        if !engine.kind.is_raft() {
            let validators = commonest(ledgers.iter().map(|it| it.1.validators.clone()).collect());
            ledgers.retain(|it| Some(&it.1.validators) == validators.as_ref());
        }
        let ledger =
            ledgers.into_iter().max_by_key(|(height, _)| *height).map(|(_, ledger)| ledger);
        let ledger_is_from_router = ledger.is_none() && router.ledgers.contains_key(&chain);
        let ledger = ledger.or_else(|| router.ledgers.get(&chain).cloned());
        let reports = || replicas.iter().filter_map(|replica| replica.report.as_ref());
        let newest = reports().map(|report| (report.term, report.leader)).max();
        let (term, leader) = newest.unwrap_or_default();
        let leader = replicas.iter().find(|replica| Some(replica.validator) == leader);
        let ready = replicas.iter().filter(|replica| replica.is_ready()).count();
        let commits = leader.is_some_and(|it| it.is_ready() || it.report.is_none() && ready > 0);
        let height = reports().map(|report| report.height).max();
        let leader = leader.map(|it| it.node.clone());
        let mut view = Self {
            chain,
            commits,
            leader,
            term,
            height,
            replicas,
            ledger,
            ledger_is_from_router,
            is_spare: router.lasting.as_ref().is_some_and(|it| !it.contains(&chain)),
            engine,
        };
        let nodes: Vec<_> = view.voters().map(|it| it.node.clone()).collect();
        view.engine.count_seats(&nodes, router.owners.as_ref());
        if !view.engine.kind.is_raft() {
            view.outvote_liars();
        }
        view
    }

    /// Under BFT the highest term or block may be invented, and a proposer may say that all is well.
    fn outvote_liars(&mut self) {
        let count = self.replicas.len();
        let reports = || self.replicas.iter().filter_map(|it| it.report.as_ref());
        let leader =
            commonest(reports().filter(|it| it.votes).map(|it| it.leader).collect()).flatten();
        let leader = self.replicas.iter().find(|it| Some(it.validator) == leader);
        self.leader = leader.map(|it| it.node.clone());
        self.term = highest_witnessed(reports().map(|it| it.term), count).unwrap_or_default();
        self.height = highest_witnessed(reports().map(|it| it.height), count);
        let are_ready = reports().map(|it| it.votes && it.problem.is_none());
        self.commits = highest_witnessed(are_ready, count) == Some(true);
        for replica in &mut self.replicas {
            let heights = self.height.zip(replica.report.as_ref());
            replica.lag = heights.map(|(height, own)| height.saturating_sub(own.height));
        }
    }

    /// The replicas that count for the quorum. One that is not known counts, unless the chain says
    /// that it is no validator.
    pub fn voters(&self) -> impl Iterator<Item = &ReplicaView> {
        // Under BFT a validator cannot talk itself out of the count.
        let is_agreed = !self.engine.kind.is_raft() && self.ledger.is_some();
        self.replicas.iter().filter(move |it| {
            (is_agreed || it.report.as_ref().is_none_or(|report| report.votes))
                && self
                    .ledger
                    .as_ref()
                    .is_none_or(|ledger| ledger.validators.contains(&it.validator))
        })
    }

    /// How many of its validators the topology lacks. Nothing is known of them.
    pub fn unplaced(&self) -> usize {
        let validators = self.ledger.iter().flat_map(|it| &it.validators);
        validators.filter(|number| self.replicas.iter().all(|it| it.validator != **number)).count()
    }

    pub fn quorum(&self) -> usize {
        self.engine.kind.ordering_quorum(self.voters().count())
    }
}

impl ReplicaView {
    pub fn is_ready(&self) -> bool {
        self.report.as_ref().is_some_and(|report| report.votes && report.problem.is_none())
    }
}

/// A replica as a router sees it, and the highest block of its chain at that moment.
fn by_router(
    overview: &ChainOverview,
    validator: u16,
    process: &ProcessView,
) -> Option<(ReplicaReport, u64)> {
    let seen = overview.replicas.iter().find(|(number, _)| *number == validator)?.1.as_ref()?;
    let (height, highest) = (seen.height.get(), overview.height.get());
    let subject = format!("chain {} ", overview.chain);
    let problem = match (process.state, seen.value.leader) {
        (State::NoAnswer, None) => Some(format!("{subject}knows no leader")),
        (State::NoAnswer, Some(_)) => (highest.saturating_sub(height) > LAG_BLOCKS_MAX)
            .then(|| format!("{subject}has {height} of {highest} blocks")),
        _ => process.reasons.iter().find(|reason| reason.starts_with(&subject)).cloned(),
    };
    let (leader, term) = (seen.value.leader, seen.value.term);
    Some((
        ReplicaReport { leader, term, height, votes: true, problem, ..Default::default() },
        highest,
    ))
}
