//! What a verifier remembers of valid proofs, so that replaced keys can sign nothing new.
//!
//! A succession names the next validator set, but not the block from which on it signs. So the state
//! keeps the earliest block that it has seen of each set. All blocks of earlier sets lie before that one,
//! in height and in time. Below it, the state cannot tell a true block from one that was signed later.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::Header;
use tributary_chain::epoch::{Epoch, Epochs};
use tributary_ledger::Genesis;
use tributary_ledger::proof::BlockProof;
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs};

use crate::proof::Certified;
use crate::words::iso;

/// The content of a state file. It has no signatures, so only its owner may be able to change it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct State {
    format: Format,
    /// The hash of the genesis.
    cluster: Hash,
    epochs: Vec<Epoch>,
    /// Each chain's validator sets in their order, up to the newest one that has signed a proof.
    chains: BTreeMap<ChainId, Vec<KnownSet>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Format {
    #[serde(rename = "tributary-verify 1")]
    First,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KnownSet {
    hash: Hash,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    earliest: Option<SeenBlock>,
}

/// Enough of a header to tell whether a restore has lost it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SeenBlock {
    height: BlockHeight,
    time: TimeMs,
    body_root: Hash,
}

/// A proof with valid signatures contradicts the state.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum StateConflict {
    #[error("the state is of the cluster {state}, but the genesis is of {genesis}")]
    OtherCluster { state: Hash, genesis: Hash },
    #[error(
        "it is signed by replaced validators of chain {chain}: later ones have signed block {height} \
         ({}) already. If the cluster was restored since, give --epochs",
        iso(*time)
    )]
    Replaced { chain: ChainId, height: BlockHeight, time: TimeMs },
    #[error(
        "its validator set {version} of chain {chain} is not the one in the state: this proof or an \
         earlier one is forged. If the cluster was restored since, give --epochs"
    )]
    OtherValidators { chain: ChainId, version: usize },
    #[error(
        "only replaced validators of the HF chain vouch for chain {0}: first verify a proof of that \
         chain that the command line has just written"
    )]
    UnknownChain(ChainId),
    #[error(
        "it is signed by replaced validators of the HF chain, and the later ones have not signed in \
         its epoch. If a restore has really undone their change, begin a new state"
    )]
    ReplacedEpochs,
}

impl State {
    /// One that knows only the genesis.
    #[must_use]
    pub fn new(genesis: &Genesis) -> Self {
        let (cluster, chains) = (genesis.hash(), BTreeMap::new());
        Self { format: Format::First, cluster, epochs: Vec::new(), chains }
    }

    pub(crate) fn check_cluster(&self, genesis: &Genesis) -> Result<(), StateConflict> {
        let (state, genesis) = (self.cluster, genesis.hash());
        if state == genesis { Ok(()) } else { Err(StateConflict::OtherCluster { state, genesis }) }
    }

    pub(crate) fn epochs(&self) -> Epochs {
        Epochs { begun: self.epochs.clone(), awaited: None }
    }

    /// Compares the verified blocks of one proof with the state, and learns from them unless one is
    /// refused. Returns whether the proof rests on replaced keys.
    pub(crate) fn admit(
        &mut self,
        genesis: &Genesis,
        epochs: &Epochs,
        blocks: &[Certified<'_>],
    ) -> Result<bool, StateConflict> {
        let (mut next, mut has_replaced_signers) = (self.clone(), false);
        for block in blocks {
            let Header { chain, height, time, .. } = *block.header;
            let mut is_chain_proved = true;
            if let Some(shape) = block.shape.map(Certified::of_shape) {
                let sets = sets_of(genesis, &shape);
                let is_known = genesis.chain(chain).is_some() || next.chains.contains_key(&chain);
                match next.earliest_after(genesis.hf_chain(), &sets)? {
                    Some(_) if is_known => {}
                    Some(later) if time > later.time => {
                        return Err(StateConflict::UnknownChain(chain));
                    }
                    Some(_) => is_chain_proved = false,
                    None => next.learn(epochs, shape.signed, &sets),
                }
            }
            let sets = sets_of(genesis, block);
            let later = next.earliest_after(chain, &sets)?;
            if let Some(later) = later.filter(|it| height >= it.height || time > it.time) {
                return Err(StateConflict::Replaced {
                    chain,
                    height: later.height,
                    time: later.time,
                });
            }
            has_replaced_signers |= later.is_some() || !is_chain_proved;
            // Replaced keys must not move the bound of the sets before them.
            if later.is_none() && is_chain_proved {
                next.learn(epochs, block.signed, &sets);
            }
        }
        *self = next;
        Ok(has_replaced_signers)
    }

    /// Takes the epochs of a verified record, and forgets the blocks that they have lost.
    ///
    /// Replaced keys could invent a restore that undoes their replacement. So their record counts only
    /// if the newest set has signed a block of its last epoch.
    pub(crate) fn begin_epochs(
        &mut self,
        genesis: &Genesis,
        epochs: &Epochs,
        block: &BlockProof,
    ) -> Result<(), StateConflict> {
        let (chain, block) = (genesis.hf_chain(), Certified::of_block(block));
        let sets = sets_of(genesis, &block);
        let is_replaced = self.earliest_after(chain, &sets)?.is_some();
        let newest = self.chains.get(&chain).and_then(|known| known.last()?.earliest);
        let is_confirmed =
            epochs.present().zip(newest).is_some_and(|(id, seen)| id.is_in(&seen.header(chain)));
        if is_replaced && !is_confirmed {
            return Err(StateConflict::ReplacedEpochs);
        }
        self.chains.retain(|chain, known| {
            for set in known.iter_mut() {
                set.earliest.take_if(|seen| epochs.check(&seen.header(*chain)).is_err());
            }
            known.truncate(
                known.iter().rposition(|it| it.earliest.is_some()).map_or(0, |it| it + 1),
            );
            !known.is_empty()
        });
        self.epochs.clone_from(&epochs.begun);
        if !is_replaced {
            self.learn(epochs, block.signed, &sets);
        }
        Ok(())
    }

    /// The earliest known block of a set that came after `sets`.
    fn earliest_after(
        &self,
        chain: ChainId,
        sets: &[Hash],
    ) -> Result<Option<SeenBlock>, StateConflict> {
        let known = self.chains.get(&chain).map_or(&[][..], Vec::as_slice);
        match known.iter().zip(sets).position(|(known, hash)| known.hash != *hash) {
            Some(version) => Err(StateConflict::OtherValidators { chain, version }),
            None => Ok(known.iter().skip(sets.len()).find_map(|it| it.earliest)),
        }
    }

    /// `sets` continue the known ones or equal them, and the last of them has signed the header.
    fn learn(&mut self, epochs: &Epochs, signed: &Header, sets: &[Hash]) {
        if epochs.check(signed).is_err() {
            return;
        }
        let known = self.chains.entry(signed.chain).or_default();
        let new = sets.iter().skip(known.len());
        known.extend(new.map(|hash| KnownSet { hash: *hash, earliest: None }));
        let Header { height, time, body_root, .. } = *signed;
        let newest = known.last_mut().filter(|it| it.earliest.is_none_or(|it| height < it.height));
        if let Some(newest) = newest {
            newest.earliest = Some(SeenBlock { height, time, body_root });
        }
    }
}

impl SeenBlock {
    /// With all that [`Epochs::check`] reads.
    const fn header(self, chain: ChainId) -> Header {
        Header {
            chain,
            height: self.height,
            time: self.time,
            body_root: self.body_root,
            parent: Hash::ZERO,
            validator_set: Hash::ZERO,
            receipts_root: Hash::ZERO,
            state_root: Hash::ZERO,
            channels_root: Hash::ZERO,
        }
    }
}

/// The hashes of a chain's sets, from the first to the one that has signed a verified block. A
/// certificate can have further successions, which its verification has skipped.
fn sets_of(genesis: &Genesis, block: &Certified<'_>) -> Vec<Hash> {
    let chain = block.header.chain;
    let added = block.shape.and_then(|shape| shape.added.iter().find(|it| it.id == chain));
    let first = genesis.validator_set(chain).or_else(|| Some(added?.validators.clone()));
    let version = first.as_ref().map_or(0, |first| first.version());
    let later = block.certificate.successions.iter().map(|it| &it.next);
    let mut sets = Vec::new();
    for set in first.iter().chain(later.filter(|it| it.version() > version)) {
        sets.push(set.hash());
        if sets.last() == Some(&block.signed.validator_set) {
            break;
        }
    }
    sets
}
