//! After a restore, agents enter the lost wires, and members cannot pay each other meanwhile.
//!
//! The ledger chooses when a member of a resumed asset can pay again, because that waits for its recalls.

use tributary_types::AssetId;
use tributary_types::payment::Payment;

use super::{Party, is_to_other};
use crate::model::chain::Chain;
use crate::model::difference::Difference;
use crate::model::rules::Version;

#[derive(Debug, Clone, Default)]
pub(crate) struct Pause {
    /// All assets are paused until the first list of the epoch.
    awaits_list: bool,
    /// Each is an asset with one paused member, or `None` for all.
    pub payers: Vec<(AssetId, Party)>,
}

impl Pause {
    pub(super) fn has(&self, asset: AssetId, member: Party) -> bool {
        self.awaits_list || [None, member].iter().any(|it| self.payers.contains(&(asset, *it)))
    }

    pub fn set(&mut self, payers: &[(AssetId, Party)]) {
        *self = Self { awaits_list: false, payers: payers.to_vec() };
    }
}

impl Chain {
    /// Takes a capture or a void.
    pub(crate) fn is_hold_paused(&self, payment: &Payment) -> bool {
        is_to_other(payment)
            && self.clearing.is_enforced(payment.asset)
            && self.clearing.issuer(payment.asset).is_none()
            && self.clearing.pause.has(payment.asset, Some(payment.debit.institution()))
    }

    /// An epoch begins.
    pub(crate) fn pause_clearing(&mut self) {
        self.clearing.pause.awaits_list = self.version().pauses_clearing
            && (self.is_hf() || self.peer_rules(self.rules.hf_chain) >= 9);
        for (asset, books) in &mut self.clearing.books {
            books.agent.awaits_wires = self.clearing.schemes.contains_key(asset);
        }
    }

    /// The HF chain's list must have every asset that waits for wires, and gains no other.
    pub(crate) fn adopt_pause(&mut self, listed: &[(AssetId, Party)]) -> Result<(), Difference> {
        if !self.is_hf() {
            return Ok(());
        }
        let (clearing, version) = (&self.clearing, Version::of(self.version_after_block()));
        for (&asset, books) in &clearing.books {
            let is_limited = clearing.is_enforced(asset) && clearing.issuer(asset).is_none();
            let must = is_limited && books.agent.awaits_wires && version.pauses_clearing;
            let mut members = listed.iter().filter(|it| it.0 == asset && it.1.is_some());
            let were_paused = members.all(|it| is_limited && clearing.pause.has(asset, it.1));
            if listed.contains(&(asset, None)) != must || !were_paused {
                return Err(self.differs(format!("whether {asset} is paused"), must, listed));
            }
        }
        self.clearing.pause.set(listed);
        Ok(())
    }
}
