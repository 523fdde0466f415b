//! The invariants that must hold whatever goes wrong. There is one file for each checker. This file
//! calls them.
//!
//! The first violation ends a run. Checkers look at what the machines do, not at what they report:
//! executed blocks, sent bytes, and disks.
//!
//! | checker | promise |
//! | --- | --- |
//! | agreement | replicas execute equal headers at every height; block time never goes back |
//! | time | one wrong clock cannot move block time into the future |
//! | certificates | a certificate is for an executed header, signed by a quorum of its set |
//! | validators | they change by an order or a resolution, one at a time; a quorum signs the next set |
//! | once | an id moves money at most once; a replay returns the first outcome |
//! | once per payer | an id is decided once for each payer, over all chains |
//! | signed once | a joint signature pays at most once, over all ids, chains and institutions |
//! | places | an account is live in exactly one place, with the totals that its outcomes give |
//! | names | a name has one account, whatever placement rules come and end |
//! | order | the payments of one payer in one request execute in that order |
//! | status | the SDK's verdict on a payment is what its chain decided |
//! | rules | only the operator or a resolution changes the rules; no block before the upgrade contains terms |
//! | keys | a key executes once while it is kept; other content is refused |
//! | refunds | the refunds and reversals of a payment never exceed it, and it was committed |
//! | holds | captures never exceed a hold; held money is not spent; holds end; an escrow needs its keys |
//! | splits | a split pays all of its legs or none |
//! | transactions | a transaction books all of its legs or none, in one slot, for its payers' institution |
//! | credit | a debt is its loans less repayments and write-offs; no loan passes the limit |
//! | exchanges | a quote pays once, over all chains; all legs commit or all come back; refunds are bounded |
//! | added legs | a fee has its payment, and stays within the signed maximum; an order seizes once |
//! | clearing | no debt exceeds its cover, no supply its maximum; windows are exact; a wire counts once |
//! | channels | every message arrives exactly once, in order, unchanged |
//! | conservation | the books of each chain balance after each block, and those of all chains |
//! | balances | only issuer and control accounts may be negative |
//! | state | the invariants of a state hold after each block; its hashes are verified less often |
//! | model | every outcome and every total is what the reference model says |
//! | acknowledged | what was acknowledged is durable on a quorum and never changes |
//! | concluded | the final outcome that a front-end got is the one that the chain decided |
//! | durability | votes and log entries are on disk before they are confirmed |
//! | signatures | an honest validator signs once on each occasion, after its journal is on disk |
//! | decisions | under BFT, over two thirds have precommitted an executed block, and have it on disk |
//! | evidence | it holds, and accuses no honest validator; repeated double votes are found |
//! | reported | a router reports only true receipts, and "not executed" only if that stays so |
//! | censorship | without other faults, censored batches and due work are executed in time |
//! | idle | a BFT chain without work makes no blocks |
//! | proofs | every row of a certified state has a proof that holds for that header only |
//! | encoding | every message of a replica to its peers can be decoded |
//! | replies | every request gets at most one answer, which fits the request |
//! | reads | a read sees everything that was acknowledged before it |
//! | rights | a reader sees all that concerns it and nothing else; only institutions write |
//! | bounds | queues, logs and outboxes stay within their limits |
//! | restart | a process can start from whatever a crash left; it refuses damaged data |
//! | broken link | while one link is broken, all work goes on and no leader changes |
//! | purposes | see [`crate::purposes`] |
//! | liveness | after the faults all is decided and settled, replicas are equal, time advances |

mod accounts;
mod acknowledged;
mod agreement;
mod balances;
mod bounds;
pub mod broken_link;
mod callers;
mod certificates;
mod channels;
mod concluded;
mod conservation;
mod credit;
mod durability;
mod evidence;
mod liveness;
mod model;
pub(crate) mod names;
mod nodes;
mod once;
mod once_per_payer;
mod order;
pub(crate) mod outcomes;
mod pace;
mod places;
mod proofs;
mod reported;
pub mod rights;
mod signatures;
mod signed_once;
mod state;
mod status;
mod terms;
mod time;
mod validators;

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::rules_version::RULES_OF_ADDED_CHAIN;
use tributary_ledger::{Genesis, Ledger, ShapeProof};
use tributary_replica::ExecutedBlock;
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs};

use crate::auditor::Auditor;
use crate::cluster::Cluster;
use crate::features::{clearing, compliance, exchange};
use crate::node::disk::Disk;
use crate::runtime::prng::Prng;
use crate::runtime::tally::Tally;
use crate::scenario::Scenario;

pub use acknowledged::SentReceipts;
pub use liveness::{ClusterView, unanswered, under_way, unfinished};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The name of the checker.
    pub checker: &'static str,
    pub text: String,
}

impl Violation {
    /// Makes a checker's violations in this block.
    pub(crate) fn at(checker: &'static str, header: &Header) -> impl Fn(String) -> Self {
        let Header { chain, height, .. } = *header;
        move |text| Self { checker, text: format!("chain {chain} height {height}: {text}") }
    }
}

/// Where and when a block was executed.
#[derive(Clone, Copy)]
pub struct Witness<'a> {
    pub node: u16,
    /// The true time.
    pub now: TimeMs,
    /// The ledger, which may have executed later blocks already.
    pub ledger: &'a Ledger,
    /// The disks of all nodes.
    pub disks: &'a [Disk],
}

pub struct Checks {
    violation: Option<Violation>,
    agreement: agreement::Agreement,
    certificates: certificates::Certificates,
    pub(crate) validators: validators::ValidatorChecks,
    once: once::Once,
    accounts: accounts::AccountChecks,
    added_legs: compliance::check::AddedLegs,
    exchanges: exchange::check::Exchanges,
    pub(crate) order: order::RequestOrder,
    pub(crate) terms: BTreeMap<ChainId, terms::TermsChecks>,
    pub(crate) tally: Tally,
    channels: channels::Channels,
    pub(crate) clearing: Option<clearing::check::ClearingChecks>,
    conservation: conservation::Conservation,
    pub(crate) predicted: model::Predicted,
    balances: balances::Balances,
    acknowledged: acknowledged::Acknowledged,
    concluded: concluded::Concluded,
    bounds: bounds::Bounds,
    proofs: proofs::Proofs,
    state: state::State,
    pub(crate) time: time::Time,
    auditor: Auditor,
    signatures: signatures::Signatures,
    suspects: evidence::Suspects,
    reported: reported::Reported,
    pace: pace::Pace,
    /// Chains that were idle after the faults and advanced their time for a read.
    time_advanced: BTreeSet<ChainId>,
    /// Nodes and chains whose stored data was damaged.
    damaged: BTreeSet<(u16, ChainId)>,
    blocks: u64,
}

impl Checks {
    /// Checkers that have seen nothing.
    pub fn new(scenario: &Scenario, cluster: &Cluster) -> Result<Self, String> {
        let every = state::blocks_between(scenario);
        let terms = || terms::TermsChecks::new(scenario.parameters.rules, &scenario.parameters);
        Ok(Self {
            violation: None,
            agreement: agreement::Agreement::new(cluster),
            certificates: certificates::Certificates::default(),
            validators: validators::ValidatorChecks::new(cluster),
            once: once::Once::default(),
            accounts: accounts::AccountChecks::new(cluster),
            added_legs: compliance::check::AddedLegs::default(),
            exchanges: exchange::check::Exchanges::default(),
            order: order::RequestOrder::default(),
            terms: cluster.chains.iter().map(|chain| (*chain, terms())).collect(),
            tally: Tally::default(),
            channels: channels::Channels::default(),
            clearing: scenario.clearing.then(Default::default),
            conservation: conservation::Conservation::new(every),
            predicted: model::Predicted::new(cluster, scenario.upgrades, every)?,
            balances: balances::Balances::new(cluster),
            acknowledged: acknowledged::Acknowledged::default(),
            concluded: concluded::Concluded::new(scenario),
            bounds: bounds::Bounds::new(scenario),
            proofs: proofs::Proofs::new(cluster, every),
            state: state::State::new(every),
            time: time::Time::new(scenario),
            auditor: Auditor::new(cluster, &Prng::new(scenario.seed))?,
            signatures: signatures::Signatures::default(),
            suspects: evidence::Suspects::new(),
            reported: reported::Reported::default(),
            pace: pace::Pace::new(scenario),
            time_advanced: BTreeSet::new(),
            damaged: BTreeSet::new(),
            blocks: 0,
        })
    }

    #[must_use]
    pub const fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    #[must_use]
    pub const fn blocks(&self) -> u64 {
        self.blocks
    }

    #[must_use]
    pub const fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Reports a violation. Only the first one is kept.
    pub fn violate(&mut self, checker: &'static str, text: String) {
        self.violation.get_or_insert(Violation { checker, text });
    }

    /// The highest height that a replica of the chain has executed.
    #[must_use]
    pub fn height(&self, chain: ChainId) -> BlockHeight {
        self.agreement.height(chain)
    }

    /// The highest block of which receipts were sent.
    #[must_use]
    pub fn acknowledged_height(&self, chain: ChainId) -> BlockHeight {
        self.acknowledged.height(chain)
    }

    /// The running digest of a channel after this many messages.
    #[must_use]
    pub fn digest(&self, from: ChainId, to: ChainId, sequence: u64) -> Option<Hash> {
        self.channels.digest(from, to, sequence)
    }

    /// A replica executed a block. Its ledger may have executed later ones already.
    pub fn executed(&mut self, block: &ExecutedBlock, witness: &Witness<'_>, cluster: &Cluster) {
        let header = &block.header;
        let Witness { node, now, ledger, disks } = *witness;
        match self.agreement.executed(header, node) {
            _ if self.violation.is_some() => return,
            Ok(true) => {}
            Ok(false) => return,
            Err(text) => return self.violate("agreement", text),
        }
        self.blocks += 1;
        let time = self.time.executed(header, now);
        self.check("time", time);
        let Ok(body) = decode_exact::<Body>(&block.body) else {
            return self.violate("agreement", "an executed body does not decode".to_owned());
        };
        self.check_decision(block, witness, cluster);
        let (is_bft, pace) = (self.runs_bft(header.chain), self.check_pace(header, &body, now));
        self.report(pace);
        self.reported.executed(header, &body, &block.outcomes);
        self.order.executed(header, &body);
        let once = self.once.executed(header.chain, &body, &block.outcomes);
        self.check("once", once);
        let accounts = self.accounts.executed(header, &body, &block.outcomes, &mut self.tally);
        self.report(accounts);
        let reserves_fees = ledger.rules().version >= 9 && ledger.rules().since < header.height;
        let added = self.added_legs.executed(&body, &block.outcomes, reserves_fees);
        self.report(added.map_err(Violation::at("added legs", header)));
        let exchanges = self.exchanges.executed(header, &body, &block.outcomes, &mut self.tally);
        self.report(exchanges.map_err(Violation::at("exchanges", header)));
        self.note_clearing_rules(header.chain);
        let predicted = self.predicted.executed(header, &body, &block.outcomes, &mut self.tally);
        let authority = self.predicted.authority(header.chain);
        if let Some(terms) = self.terms.get_mut(&header.chain) {
            let strays = self.predicted.strays(header.chain);
            let checked =
                terms.executed(header, &body, &block.outcomes, &authority, strays, &mut self.tally);
            self.report(checked);
        }
        let members = self.validators.present(header.chain).into_iter().flat_map(|it| &it.numbers);
        let homes = members.map(|number| cluster.home(header.chain, *number));
        let has_twins = (0..cluster.replicas()).any(|it| cluster.twin(header.chain, it).is_some());
        let nodes = (!is_bft && !has_twins).then(|| homes.collect());
        let told = self.acknowledged.executed(header, &block.body, &block.outcomes, nodes, disks);
        self.check("acknowledged", told);
        let validators =
            self.validators.executed(header, &body, &block.outcomes, &authority, &mut self.tally);
        self.report(validators.map_err(Violation::at("validators", header)));
        self.check_clearing(header, &body, &block.outcomes, now);
        self.check_embargo(header, &body, &block.outcomes);
        self.check("model", predicted);
        self.concluded.executed(header, &body, &block.outcomes);
        self.auditor.executed(block);
        self.channels.ordered(header.chain, body.deliveries);
        if ledger.header() == header {
            self.state(ledger);
        }
    }

    /// Checks the newest state of a chain.
    fn state(&mut self, ledger: &Ledger) {
        let validators = self.validators.state(ledger);
        self.report(validators.map_err(Violation::at("validators", ledger.header())));
        let channels = self.channels.state(ledger);
        self.check("channels", channels);
        let conservation = self.conservation.state(ledger);
        self.check("conservation", conservation);
        let balances = self.balances.state(ledger);
        self.check("balances", balances);
        let predicted = self.predicted.state(ledger);
        self.check("model", predicted);
        let state = self.state.state(ledger);
        self.check("state", state);
        let accounts = self.accounts_and_terms(ledger);
        self.report(accounts);
    }

    /// What the checkers of terms know of a slot follows it to its next chain.
    fn accounts_and_terms(&mut self, ledger: &Ledger) -> Result<(), Violation> {
        let (giver, time) = (ledger.chain(), ledger.header().time);
        for slots in self.accounts.state(ledger, &mut self.tally)? {
            let rules = self.ledger(slots.chain).map(|it| it.rules().version);
            self.concluded.handed_over(slots, giver, rules);
            let Some(mut terms) = self.terms.remove(&giver) else { continue };
            if let Some(receiver) = self.terms.get_mut(&slots.chain) {
                terms.hand_over(slots, time, receiver, &mut self.tally);
            }
            self.terms.insert(giver, terms);
        }
        self.terms.get_mut(&giver).map_or(Ok(()), |terms| terms.state(ledger))
    }

    /// The HF chain has added a chain. Its books count from now on, even if it never comes up.
    pub fn chain_added(&mut self, grown: &Genesis, chain: ChainId) {
        self.terms.insert(chain, terms::TermsChecks::new(RULES_OF_ADDED_CHAIN, &grown.parameters));
        let ledger = Ledger::genesis(grown, chain).map_err(|error| error.to_string());
        let books = ledger.and_then(|ledger| self.conservation.state(&ledger));
        self.check("conservation", books);
        let added = self.predicted.add_ledger(grown, chain);
        self.check("model", added);
    }

    /// Proofs of added chains carry this from now on.
    pub fn shape_proved(&mut self, shape: ShapeProof) {
        self.proofs.shape = Some(Box::new(shape.clone()));
        self.auditor.shape = Some(Box::new(shape));
    }

    /// A replica reports a certified header.
    pub fn certified(
        &mut self,
        header: &Header,
        certificate: &Certificate,
        node: u16,
        ledger: &Ledger,
    ) {
        self.certificates.compare(header, certificate);
        if self.violation.is_some() {
            return;
        }
        let proofs = self.proofs.certified(header, certificate, ledger);
        self.check("proofs", proofs);
        let audited = self.auditor.certified(header, certificate, ledger);
        self.check("proofs", audited);
        let hash = self.agreement.hash(header);
        let set = self.validators.signers(header).map(|members| &members.set);
        let certified = self.certificates.certified(header, &hash, certificate, set);
        self.check("certificates", certified);
        let known = self.agreement.known(header, node);
        self.check("certificates", known);
    }

    /// After the faults, a chain has advanced its time for a read.
    pub fn time_advanced(&mut self, chain: ChainId) {
        self.time_advanced.insert(chain);
    }

    #[must_use]
    pub fn has_time_advanced(&self, chain: ChainId) -> bool {
        self.time_advanced.contains(&chain)
    }

    /// The run is over. Checks that all books balance and all states are complete.
    pub fn finish<'a>(&mut self, ledgers: impl Iterator<Item = &'a Ledger>) {
        for ledger in ledgers {
            self.check("model", self.predicted.whole(ledger));
            self.check("state", state::State::whole(ledger));
        }
        let books = self.conservation.finish();
        self.check("conservation", books);
        let told = self.acknowledged.finish();
        self.check("acknowledged", told);
        let concluded = self.concluded.finish();
        self.check("concluded", concluded);
        self.check("order", self.order.finish());
        self.check("exchanges", self.exchanges.finish());
        self.report(self.accounts.finish());
        self.finish_clearing();
    }

    pub(crate) fn report(&mut self, result: Result<(), Violation>) {
        self.violation = self.violation.take().or(result.err());
    }

    pub(crate) fn check(&mut self, checker: &'static str, result: Result<(), String>) {
        if let Err(text) = result {
            self.violate(checker, text);
        }
    }
}
