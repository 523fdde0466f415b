//! The HF chain tells whether a move weakens accounts, and whether a removal would stop a chain.
//!
//! A removal is refused only on what the ledger knows: a validator that neither the topology nor the
//! successor places on a node counts as kept. No other member's word counts, or it would be a veto.

use tributary_chain::EngineKind::{self, Bft, Raft};
use tributary_chain::charter::{CharterChange, MEMBERS_MAX};
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_chain::shape::ShapeChange;
use tributary_chain::topology::LedgerTopology;
use tributary_chain::trust::{NAME_BYTES_MAX, PeerName};
use tributary_types::{Amount, ChainId, InstitutionId, OutcomeCode, PublicKey};

use super::consortium::{Engines, entry, put};
use crate::limits::STATED_NODES_MAX;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::page::PAGE_BYTES_MAX;

const _: () = assert!(MEMBERS_MAX * STATED_NODES_MAX * (NAME_BYTES_MAX + 40) < PAGE_BYTES_MAX / 2);

impl Core {
    /// Replaces the member's statement.
    pub(crate) fn state_nodes(
        &mut self,
        member: InstitutionId,
        nodes: &[(PublicKey, PeerName)],
    ) -> Result<(), Refusal> {
        let charter = self.governance.get().charter.as_ref();
        ensure(charter.is_some_and(|it| it.member(member).is_some()), OutcomeCode::Unauthorized)?;
        ensure(nodes.len() <= STATED_NODES_MAX, OutcomeCode::LimitReached)?;
        put(&mut self.consortium.change().nodes, member, nodes.to_vec());
        Ok(())
    }

    /// Whether the order sends slots to a chain that may tolerate fewer faults than their present one.
    /// Slots in flight may end up on either chain of their step.
    pub(super) fn weakens(&self, change: &ShapeChange) -> bool {
        let (ranges, in_flight) = (self.ranges_moved_by(change), self.slots_in_flight());
        let sent_on = ranges.iter().filter_map(|range| {
            let landing = in_flight.filter(|it| it.chain != range.chain)?;
            Some((landing.chain, range.within(landing)?))
        });
        let mut moved = self.rules.routes.misplaced(ranges).chain(sent_on);
        moved.any(|(giver, range)| self.is_weaker(range.chain, giver) == Some(true))
    }

    /// # Errors
    /// `registry_conflict`, with the chain whose quorum a removal would break.
    pub(super) fn check_quorums(
        &self,
        topology: &LedgerTopology,
        change: &CharterChange,
    ) -> Result<(), Refusal> {
        let (CharterChange::Remove(departure), Some(charter), true) =
            (change, &self.governance.get().charter, self.rules.version.guards_quorums)
        else {
            return Ok(());
        };
        let (own, leaver) = (self.rules.chain, Some(departure.institution));
        let stated = entry(&self.consortium.get().nodes, &departure.successor);
        let owner = |it: &PeerName| charter.trust.owner_of(it.as_str()).map(|it| it.institution);
        let validators = self.shape.validators.get();
        let next = validators.next().map(|(set, _)| set);
        let own_sets = [&validators.set].into_iter().chain(&next);
        let own_sets = own_sets.map(|set| (own, (set.keys(), Some(self.own_engines()))));
        let others = self.active_chains().into_iter();
        let others = others.filter_map(|chain| Some((chain, self.keys_and_engines(chain)?)));
        for (chain, (keys, engines)) in own_sets.chain(others) {
            let listed: Vec<_> = topology.replicas().filter(|it| it.1.chain == chain).collect();
            let (mut kept, mut has_leaver) = (0, false);
            for key in keys {
                let nodes = listed.iter().filter(|it| it.1.key == *key);
                let mut owners: Vec<_> = nodes.map(|it| owner(&it.0.name)).collect();
                if owners.is_empty() {
                    let found = stated.into_iter().flatten().find(|it| it.0 == *key);
                    owners.extend(found.map(|it| owner(&it.1)));
                }
                // The leaver could list the key of another member on a node of its own.
                if owners.is_empty() || owners.iter().any(|it| it.is_some() && *it != leaver) {
                    kept += 1;
                } else {
                    has_leaver |= owners.contains(&leaver);
                }
            }
            let quorum = engines.map_or(Raft, |it| it.ordered).ordering_quorum(keys.len());
            if has_leaver && kept < quorum {
                let detail = Amount::new(chain.get().into());
                return Err(Refusal { code: OutcomeCode::RegistryConflict, detail });
            }
        }
        Ok(())
    }

    /// Until it has reported, a taker counts as Raft, and a giver as any engine that it could run.
    fn is_weaker(&self, taker: ChainId, giver: ChainId) -> Option<bool> {
        let tolerated = |engine: EngineKind, keys: &[PublicKey]| {
            (engine.tolerated_liars(keys.len()), engine.tolerated_crashes(keys.len()))
        };
        let (keys, engines) = self.keys_and_engines(taker)?;
        let (liars, crashes) = tolerated(engines.map_or(Raft, |it| it.running), keys);
        let (keys, engines) = self.keys_and_engines(giver)?;
        let unreported = [Raft, if keys.len() < BFT_VALIDATORS_MIN { Raft } else { Bft }];
        let possible = engines.map_or(unreported, |it| [it.running, it.ordered]);
        Some(possible.map(|it| tolerated(it, keys)).iter().any(|it| liars < it.0 || crashes < it.1))
    }

    fn keys_and_engines(&self, peer: ChainId) -> Option<(&[PublicKey], Option<Engines>)> {
        let keys = self.channels.inbox(peer)?.validators().keys();
        Some((keys, entry(&self.consortium.get().engines, &peer).copied()))
    }
}
