//! What chains know beside the charter: waivers, each other's engines, and the nodes of validators.
//!
//! A notice goes only to a peer that has greeted with a version that knows it. Each block sends what
//! is still untold, so a full outbox or a late upgrade only delays it.

use tributary_chain::EngineKind;
use tributary_chain::membership::DEPARTED_MAX;
use tributary_chain::trust::PeerName;
use tributary_types::{ChainId, InstitutionId, PublicKey, canonical, canonical_enum};

use crate::engine::EngineState;
use crate::refusal::RuleBroken;
use crate::resharding::ShapeMessage;
use crate::rules_version::RULES_WITH_GREETINGS;
use crate::state::Core;
use crate::state::parts::Optional;

/// No entry is ever removed, so the page never disappears from a checkpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Consortium {
    /// The leavers whose pay-out the cluster's limits and fees do not bind.
    pub(super) waived: Vec<InstitutionId>,
    /// On the HF chain: how many of them each chain was sent.
    waivers_told: Vec<(ChainId, u64)>,
    /// On the HF chain: as reported. A user chain has only its own last report.
    pub(super) engines: Vec<(ChainId, Engines)>,
    /// On the HF chain: what each member has stated since the last removal.
    pub(super) nodes: Vec<(InstitutionId, Vec<(PublicKey, PeerName)>)>,
}
canonical!(Consortium {
    waived: Vec<InstitutionId>,
    waivers_told: Vec<(ChainId, u64)>,
    engines: Vec<(ChainId, Engines)>,
    nodes: Vec<(InstitutionId, Vec<(PublicKey, PeerName)>)>,
});

/// The two differ while a chain is about to switch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Engines {
    pub(super) running: EngineKind,
    pub(super) ordered: EngineKind,
}
canonical!(Engines { running: EngineKind, ordered: EngineKind });

#[derive(Debug, Clone)]
pub(crate) enum ConsortiumNotice {
    /// From the HF chain: all waivers so far.
    Waived(Vec<InstitutionId>),
    /// To the HF chain.
    Engines(Engines),
}
canonical_enum!(ConsortiumNotice, "notice of the consortium", {
    1 => Waived(Vec<InstitutionId>),
    2 => Engines(Engines),
});

impl Optional for Consortium {
    fn is_absent(&self) -> bool {
        *self == Self::default()
    }
}

impl Core {
    pub(crate) fn tell_consortium(&mut self) {
        if !self.rules.version.guards_quorums || self.governance.get().charter.is_none() {
            return;
        }
        let (own, hf_chain) = (self.rules.chain, self.rules.hf_chain);
        let count = self.consortium.get().waived.len() as u64;
        if own != hf_chain {
            let engines = self.own_engines();
            if entry(&self.consortium.get().engines, &own) != Some(&engines)
                && self.try_to_tell(hf_chain, ConsortiumNotice::Engines(engines))
            {
                put(&mut self.consortium.change().engines, own, engines);
            }
        } else if count > 0 {
            for chain in self.active_chains() {
                if entry(&self.consortium.get().waivers_told, &chain) == Some(&count) {
                    continue;
                }
                let notice = ConsortiumNotice::Waived(self.consortium.get().waived.clone());
                if self.try_to_tell(chain, notice) {
                    put(&mut self.consortium.change().waivers_told, chain, count);
                }
            }
        }
    }

    pub(crate) fn learn_consortium(
        &mut self,
        source: ChainId,
        notice: ConsortiumNotice,
    ) -> Result<(), RuleBroken> {
        let hf_chain = self.rules.hf_chain;
        match notice {
            ConsortiumNotice::Waived(all) if source == hf_chain && all.len() <= DEPARTED_MAX => {
                all.into_iter().for_each(|leaver| self.waive_limits(leaver));
            }
            ConsortiumNotice::Engines(engines) if self.rules.chain == hf_chain => {
                put(&mut self.consortium.change().engines, source, engines);
            }
            _ => return Err(RuleBroken("malformed notice of the consortium")),
        }
        Ok(())
    }

    pub(super) fn waive_limits(&mut self, leaver: InstitutionId) {
        let waived = &mut self.consortium.change().waived;
        if !waived.contains(&leaver) && waived.len() < DEPARTED_MAX {
            waived.push(leaver);
        }
    }

    pub(super) fn own_engines(&self) -> Engines {
        let running = self.engine().kind();
        let switches = self.engine() == EngineState::BftOrdered;
        Engines { running, ordered: if switches { EngineKind::Bft } else { running } }
    }

    fn try_to_tell(&mut self, peer: ChainId, notice: ConsortiumNotice) -> bool {
        let can_send = u64::from(self.peer_rules(peer)) >= RULES_WITH_GREETINGS
            && self.channels.can_send_request(peer);
        if can_send {
            self.channels.send(peer, ShapeMessage::Consortium(notice).into());
        }
        can_send
    }
}

/// Of a list that ascends by its keys.
pub(super) fn entry<'a, K: Ord, V>(list: &'a [(K, V)], key: &K) -> Option<&'a V> {
    list.binary_search_by(|it| it.0.cmp(key)).ok().map(|place| &list[place].1)
}

pub(super) fn put<K: Ord, V>(list: &mut Vec<(K, V)>, key: K, value: V) {
    match list.binary_search_by(|it| it.0.cmp(&key)) {
        Ok(place) => list[place].1 = value,
        Err(place) => list.insert(place, (key, value)),
    }
}
