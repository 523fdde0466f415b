//! Under a charter: waivers, moves to weaker chains, and the quorums that a removal must leave.
//!
//! The model has no topology, so only the successor's statement places validators on nodes.

use std::collections::BTreeMap;

use tributary_chain::Action;
use tributary_chain::EngineKind::{self, Bft, Raft};
use tributary_chain::membership::Departure;
use tributary_chain::shape::ShapeChange;
use tributary_chain::trust::PeerName;
use tributary_types::OutcomeCode::{
    LimitReached, Malformed, RegistryConflict, Unauthorized, WrongChain,
};
use tributary_types::{ChainId, InstitutionId, PublicKey, SlotRange};

use super::chain::{Chain, Refused};
use super::difference::{Difference, expect};
use super::engine::Engine;

const STATED_MAX: usize = 1_024;

/// The engine that runs, and the one that is ordered.
type Engines = (EngineKind, EngineKind);

#[derive(Debug, Clone, Default)]
pub(crate) struct Consortium {
    pub(crate) waived: Vec<InstitutionId>,
    pub(crate) stated: BTreeMap<InstitutionId, Vec<(PublicKey, PeerName)>>,
    /// The proposed orders that would now move accounts to a weaker chain.
    pub(crate) weakening: Vec<ShapeChange>,
    /// The last notice to each chain. It is forgotten when that chain is given up.
    pub(super) told: BTreeMap<ChainId, Known>,
    engines: BTreeMap<ChainId, Engines>,
}

/// What the HF chain and a user chain tell each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Known {
    Waived(Vec<InstitutionId>),
    Engines(Engines),
}

impl Consortium {
    pub(super) fn learn(&mut self, source: ChainId, known: &Known) {
        match known {
            Known::Waived(all) => self.waived.clone_from(all),
            Known::Engines(engines) => _ = self.engines.insert(source, *engines),
        }
    }
}

impl Chain {
    pub(super) const fn guards_quorums(&self) -> bool {
        self.version().guards_quorums && self.governance.charter.is_some()
    }

    /// After a block, every chain that can be told has been sent the present state.
    pub(super) fn check_consortium_told(&self) -> Result<(), Difference> {
        let (own, here) = (&self.governance.consortium, (self.id, self.block.height));
        for (peer, _) in self.channels.iter().filter(|it| it.1.has_room_for_request()) {
            let due = if !self.guards_quorums() || self.peer_rules(*peer) < 9 {
                None
            } else if self.is_hf() {
                let is_due = !own.waived.is_empty() && self.plan.is_active(*peer);
                is_due.then(|| Known::Waived(own.waived.clone()))
            } else {
                (*peer == self.rules.hf_chain).then(|| Known::Engines(self.own_engines()))
            };
            expect(here, "the last notice of the consortium", &due.as_ref(), &own.told.get(peer))?;
        }
        Ok(())
    }

    pub(crate) fn state_nodes(
        &mut self,
        by: InstitutionId,
        nodes: &[(PublicKey, PeerName)],
    ) -> Result<(), Refused> {
        let mut members = self.governance.charter.iter().flat_map(|it| &it.members);
        let mistakes = [
            (!self.is_hf(), WrongChain),
            (!self.version().guards_quorums, Malformed),
            (self.governance.is_suspended(by), Unauthorized),
            (members.all(|it| it.institution != by), Unauthorized),
            (nodes.len() > STATED_MAX, LimitReached),
        ];
        mistakes.into_iter().find(|it| it.0).map_or(Ok(()), |(_, code)| Err(code))?;
        self.governance.consortium.stated.insert(by, nodes.to_vec());
        Ok(())
    }

    /// Runs before each operation, and after each block.
    pub(crate) fn find_weakening(&mut self) {
        if !self.is_hf() || !self.guards_quorums() {
            return;
        }
        let actions = self.governance.proposed_actions();
        let weakening = actions.into_iter().filter_map(|action| match action {
            Action::ChangeShape(change) if self.weakens(&change) => Some(change),
            _ => None,
        });
        self.governance.consortium.weakening = weakening.collect();
    }

    fn weakens(&self, change: &ShapeChange) -> bool {
        let ranges = match change {
            ShapeChange::MoveSlots(order) => Some(&order.ranges),
            ShapeChange::ResumeMove(number) => self.plan.moves.get(number),
            _ => None,
        };
        let Some(ranges) = ranges else { return false };
        let engines = &self.governance.consortium.engines;
        let is_weaker = |new: &SlotRange, old: &SlotRange| {
            new.within(*old).filter(|_| new.chain != old.chain)?;
            let (taker, giver) = (self.known_keys(new.chain)?, self.known_keys(old.chain)?);
            let after = tolerated(engines.get(&new.chain).map_or(Raft, |it| it.0), taker.len());
            let (one, other) = engines.get(&old.chain).copied().unwrap_or((Raft, Bft));
            let before = [one, other].map(|it| tolerated(it, giver.len()));
            Some(before.iter().any(|it| it.0 > after.0 || it.1 > after.1))
        };
        let mut present = self.shape.routes.user_ranges().to_vec();
        present.extend(self.plan.in_flight.map(|it| it.1));
        ranges.iter().all(|it| it.first <= it.last)
            && ranges.windows(2).all(|pair| pair[0].last < pair[1].first)
            && ranges.iter().any(|new| present.iter().any(|old| is_weaker(new, old) == Some(true)))
    }

    pub(crate) fn check_quorums(&mut self, departure: &Departure) -> Result<(), Refused> {
        let (own, leaver) = (&self.governance.consortium, Some(departure.institution));
        let Some(stated) = own.stated.get(&departure.successor) else { return Ok(()) };
        let mut next = self.validators.members.clone();
        match self.validators.change.map(|it| (it.add, it.remove)) {
            Some((Some(new), _)) => _ = next.insert(new.number, new.key),
            Some((None, gone)) => next.retain(|number, _| Some(*number) != gone),
            None => {}
        }
        let mut sets: Vec<(ChainId, Vec<PublicKey>, EngineKind)> = Vec::new();
        for members in [&self.validators.members, &next] {
            sets.push((self.id, members.values().copied().collect(), self.own_engines().1));
        }
        for chain in self.channels.keys().filter(|it| self.plan.is_active(**it)) {
            let engine = own.engines.get(chain).map_or(Raft, |it| it.1);
            sets.extend(self.known_keys(*chain).map(|keys| (*chain, keys.to_vec(), engine)));
        }
        let broken = sets.iter().find(|(_, keys, engine)| {
            let nodes = keys.iter().filter_map(|key| stated.iter().find(|it| it.0 == *key));
            let owners = nodes.map(|it| self.owner_of_node(&it.1));
            let lost: Vec<_> = owners.filter(|it| it.is_none() || *it == leaver).collect();
            lost.contains(&leaver) && lost.len() > tolerated(*engine, keys.len()).0
        });
        let Some((chain, ..)) = broken else { return Ok(()) };
        self.block.seen.push("members: refused, quorum");
        Err(Refused { code: RegistryConflict, detail: chain.get().into() })
    }

    /// By an assignment, or else by the longest name before a hyphen.
    fn owner_of_node(&self, node: &PeerName) -> Option<InstitutionId> {
        let (trust, name) = (&self.governance.charter.as_ref()?.trust, node.as_str());
        let assigned = trust.assignments.iter().find(|it| it.process == *node);
        let mut prefixes = name.rmatch_indices('-').map(|(end, _)| &name[..end]);
        let named = prefixes.find_map(|it| trust.members.iter().find(|m| m.name.as_str() == it));
        assigned.map(|it| it.institution).or(named.map(|it| it.institution))
    }

    fn known_keys(&self, peer: ChainId) -> Option<&[PublicKey]> {
        Some(self.channels.get(&peer)?.sets.last()?.keys())
    }

    const fn own_engines(&self) -> Engines {
        match self.validators.engine {
            Engine::Raft => (Raft, Raft),
            Engine::Ordered => (Raft, Bft),
            Engine::Bft { .. } => (Bft, Bft),
        }
    }
}

/// How many of so many validators may be down, and how many may lie.
const fn tolerated(engine: EngineKind, count: usize) -> (usize, usize) {
    match engine {
        Raft => ((count - 1) / 2, 0),
        Bft => ((count - 1) / 3, (count - 1) / 3),
    }
}
