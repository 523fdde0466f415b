//! Plans which validators move to which nodes. A machine's load is the number of its validators.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use tributary_client::{ChainId, ListedProcess, ListedReplica, PeerName, ProcessKind, TrustList};

use super::listing::Listing;
use super::machine::machine_of;
use crate::exit::tell;
use crate::output::{Format, Rows, print};

#[derive(Debug, Clone, Copy, Args)]
pub struct DryRun {
    /// Show the plan, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
}

/// A validator leaves its node, and a new one joins at another node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Step {
    pub chain: ChainId,
    pub validator: u16,
    pub from: PeerName,
    /// `None` if the chain goes on with one validator less.
    pub to: Option<PeerName>,
}

pub struct Placement {
    pub processes: Vec<ListedProcess>,
    /// The nodes that take no validator now.
    unavailable: BTreeSet<String>,
    /// Under a charter: it says which member has a node.
    trust: Option<TrustList>,
}

impl Placement {
    /// Asks every node whether it can take a validator.
    pub async fn survey(listing: &Listing<'_>) -> Result<Self> {
        let mut placement = Self::of(listing).await?;
        let nodes = placement.processes.iter().filter(|process| process.kind.is_node());
        let offers =
            listing.ask_for_keys(nodes, listing.client.genesis().hf_chain(), 0).join_all().await;
        for (name, error) in offers.into_iter().filter_map(|(name, key)| Some((name, key.err()?))) {
            tell(&format!("warning: {name} gets no validator: {error}"));
            placement.unavailable.insert(name.into());
        }
        Ok(placement)
    }

    /// As [`Placement::survey`], but all nodes count as available.
    pub async fn of(listing: &Listing<'_>) -> Result<Self> {
        let (processes, trust) = (listing.present().await?, listing.client.trust_list());
        Ok(Self { processes, unavailable: BTreeSet::new(), trust })
    }

    /// Each step takes a validator from a machine that has at least two more than the receiver. No member of a
    /// charter comes to have more validators of a chain than the giver had.
    pub fn spread(mut self) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::new();
        loop {
            let mut best = None;
            for (from, replica) in self.replicas().filter(|(_, it)| !it.is_new) {
                for to in self.receivers(from, replica.chain) {
                    let gap = self.load(from).saturating_sub(self.load(to));
                    let is_fair = self.member(from) == self.member(to)
                        || self.share(to, replica.chain) < self.share(from, replica.chain);
                    // A change of the HF chain's validators concerns every anchor, so user chains go first.
                    let moved = steps.iter().filter(|step| step.chain == replica.chain).count();
                    let rank = (gap, from.kind == ProcessKind::ShardNode, Reverse(moved));
                    if gap >= 2 && is_fair && best.as_ref().is_none_or(|(other, _)| rank > *other) {
                        best = Some((rank, Step::new(from, replica, Some(to))));
                    }
                }
            }
            let Some((_, step)) = best else { return steps };
            self.apply(&step);
            steps.push(step);
        }
    }

    /// Takes all validators off a machine. They go to `successor`, or else to the emptiest machines.
    pub fn vacate(
        mut self,
        machine: &str,
        successor: Option<&str>,
        may_shrink: bool,
    ) -> Result<Vec<Step>> {
        let mut steps = Vec::new();
        loop {
            let Some((from, replica)) =
                self.replicas().find(|(node, _)| machine_of(node) == machine)
            else {
                return Ok(steps);
            };
            let chain = replica.chain;
            let receivers = self
                .receivers(from, chain)
                .filter(|to| successor.is_none_or(|it| it == machine_of(to)));
            let to = receivers.min_by_key(|to| {
                let share = self
                    .share(to, chain)
                    .saturating_sub(usize::from(self.member(from) == self.member(to)));
                (share, self.load(to))
            });
            match (to, successor) {
                (None, Some(successor)) if !may_shrink => bail!(
                    "{successor} cannot take chain {chain}: it has no {}, or that has a validator of the chain already",
                    from.kind
                ),
                (None, None) if !may_shrink => bail!(
                    "no other running machine can take chain {chain}: first add one by `deploy admit`, or give \
                     --shrink to go on with one validator less"
                ),
                _ => {}
            }
            let step = Step::new(from, replica, to);
            self.apply(&step);
            steps.push(step);
        }
    }

    fn replicas(&self) -> impl Iterator<Item = (&ListedProcess, &ListedReplica)> {
        self.processes.iter().flat_map(|node| node.replicas.iter().map(move |it| (node, it)))
    }

    fn receivers<'a>(
        &'a self,
        from: &'a ListedProcess,
        chain: ChainId,
    ) -> impl Iterator<Item = &'a ListedProcess> {
        self.processes.iter().filter(move |to| {
            to.kind == from.kind
                && to.replicas.iter().all(|it| it.chain != chain)
                && !self.unavailable.contains(to.name.as_str())
        })
    }

    /// Of the node's machine.
    fn load(&self, node: &ListedProcess) -> usize {
        self.replicas().filter(|(other, _)| machine_of(other) == machine_of(node)).count()
    }

    fn member(&self, node: &ListedProcess) -> Option<u32> {
        Some(self.trust.as_ref()?.owner_of(node.name.as_str())?.institution.get())
    }

    /// How many validators of a chain the node's member has.
    fn share(&self, node: &ListedProcess, chain: ChainId) -> usize {
        self.replicas()
            .filter(|(other, it)| it.chain == chain && self.member(other) == self.member(node))
            .count()
    }

    /// The moved replica counts as new, so no plan moves it twice.
    fn apply(&mut self, step: &Step) {
        let from = self.processes.iter_mut().filter(|node| node.name == step.from);
        let moved: Vec<_> = from
            .flat_map(|node| node.replicas.extract_if(.., |it| it.chain == step.chain))
            .collect();
        if let Some(to) =
            self.processes.iter_mut().find(|node| Some(&node.name) == step.to.as_ref())
        {
            to.replicas.extend(moved.into_iter().map(|it| ListedReplica { is_new: true, ..it }));
        }
    }
}

impl Step {
    fn new(from: &ListedProcess, replica: &ListedReplica, to: Option<&ListedProcess>) -> Self {
        let (chain, validator) = replica.place();
        Self { chain, validator, from: from.name.clone(), to: to.map(|node| node.name.clone()) }
    }
}

pub fn show(steps: &[Step], format: Format) -> Result<()> {
    let mut rows = Rows::new(&["chain", "validator", "from", "to"]);
    for Step { chain, validator, from, to } in steps {
        let to = to.as_ref().map_or_else(|| "(none)".to_owned(), ToString::to_string);
        rows.push(vec![chain.to_string(), validator.to_string(), from.to_string(), to]);
    }
    print(format, &rows, &steps)
}

#[cfg(test)]
mod tests {
    use tributary_chain::trust::MemberCas;
    use tributary_client::{InstitutionId, SigningKey};

    use super::*;
    use crate::admin::machines::listing::entry;

    const HF: u16 = 4;

    /// Machines with their chains, such as `a:1234`. Chain 4 is the HF chain.
    fn placement(machines: &str) -> Placement {
        let (key, address) =
            (SigningKey::from_seed([1; 32]).public(), "10.0.0.1:1".parse().unwrap());
        let mut processes = Vec::new();
        for (validator, machine) in (0..).zip(machines.split(' ')) {
            let (name, chains) = machine.split_once(':').unwrap();
            for (suffix, kind) in
                [("shard", ProcessKind::ShardNode), ("hf", ProcessKind::HfAggregator)]
            {
                let chains = chains.bytes().map(|digit| u16::from(digit - b'0'));
                let own =
                    chains.filter(|chain| (*chain == HF) == (kind == ProcessKind::HfAggregator));
                let replica = |chain| ListedReplica {
                    chain: ChainId::new(chain),
                    validator,
                    key,
                    is_new: false,
                };
                let node =
                    entry(&format!("{name}-{suffix}"), kind, Some(&address), &address).unwrap();
                processes.push(ListedProcess { replicas: own.map(replica).collect(), ..node });
            }
        }
        Placement { processes, unavailable: BTreeSet::new(), trust: None }
    }

    fn words(steps: &[Step]) -> String {
        let to = |step: &Step| step.to.as_ref().map_or("-".to_owned(), ToString::to_string);
        steps
            .iter()
            .map(|it| format!("{} {}>{}", it.chain, it.from, to(it)))
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn with_members(mut placement: Placement) -> Placement {
        let member = |(number, name): (u32, &str)| MemberCas {
            institution: InstitutionId::new(number),
            name: name.parse().unwrap(),
            cas: Vec::new(),
        };
        let members = (1..).zip(["a", "b", "c", "d"]).map(member).collect();
        placement.trust = Some(TrustList { members, ..TrustList::default() });
        placement
    }

    #[test]
    fn a_new_machine_takes_another_chain_from_each_old_one_and_a_second_run_moves_nothing() {
        let steps = placement("a:1234 b:1234 c:1234 d:").spread();
        assert_eq!(words(&steps), "1 a-shard>d-shard, 2 b-shard>d-shard, 3 c-shard>d-shard");
        assert_eq!(placement("a:234 b:134 c:124 d:123").spread(), []);
    }

    #[test]
    fn a_node_that_does_not_answer_gets_nothing() {
        let mut before = placement("a:1234 b:1234 c:1234 d:");
        before.unavailable.insert("d-shard".to_owned());
        assert_eq!(words(&before.spread()), "4 a-hf>d-hf");
    }

    #[test]
    fn under_a_charter_no_member_gets_a_second_validator_of_a_chain() {
        let steps = with_members(placement("a:1234 b:1234 c:1234 b-2:")).spread();
        assert_eq!(words(&steps), "1 b-shard>b-2-shard, 2 b-shard>b-2-shard");
        assert_eq!(with_members(placement("a:1234 b:1234 c:1234 d:")).spread().len(), 3);
        let steps =
            with_members(placement("a:1 b:1 c:1 a-2: d:23")).vacate("c", None, false).unwrap();
        assert_eq!(words(&steps), "1 c-shard>d-shard");
    }

    #[test]
    fn a_machine_is_vacated_to_the_emptiest_or_to_its_successor_or_its_chains_shrink() {
        let vacate = |machines, successor, may_shrink| {
            let steps = placement(machines).vacate("a", successor, may_shrink);
            steps.map_or_else(|error| error.to_string(), |steps| words(&steps))
        };
        assert_eq!(
            vacate("a:124 b:124 c:124 d:3 e:", None, false),
            "1 a-shard>e-shard, 2 a-shard>d-shard, 4 a-hf>e-hf"
        );
        assert_eq!(vacate("a:14 b:14 d:3 e:", Some("d"), false), "1 a-shard>d-shard, 4 a-hf>d-hf");
        assert!(vacate("a:14 b:14 d:", Some("b"), false).starts_with("b cannot take chain 1"));
        assert!(vacate("a:14 b:14", None, false).contains("--shrink"));
        assert_eq!(vacate("a:14 b:14 c:4", None, true), "1 a-shard>c-shard, 4 a-hf>-");
    }
}
