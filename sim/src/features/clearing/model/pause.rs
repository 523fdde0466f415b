//! After a restore, agents enter the lost wires, and members cannot pay each other meanwhile.
//!
//! The ledger chooses when the pause of a resumed asset ends, because that waits for its recalls.

use tributary_types::AssetId;

use crate::model::chain::Chain;
use crate::model::difference::Difference;
use crate::model::rules::Version;

#[derive(Debug, Clone, Default)]
pub(crate) struct Pause {
    /// All assets are paused until the first list of the epoch.
    awaits_list: bool,
    pub assets: Vec<AssetId>,
}

impl Pause {
    pub(super) fn has(&self, asset: AssetId) -> bool {
        self.awaits_list || self.assets.contains(&asset)
    }

    pub fn set(&mut self, assets: &[AssetId]) {
        *self = Self { awaits_list: false, assets: assets.to_vec() };
    }
}

impl Chain {
    /// An epoch begins.
    pub(crate) fn pause_clearing(&mut self) {
        self.clearing.pause.awaits_list = self.version().pauses_clearing
            && (self.is_hf() || self.peer_rules(self.rules.hf_chain) >= 9);
        for (asset, books) in &mut self.clearing.books {
            books.agent.awaits_wires = self.clearing.schemes.contains_key(asset);
        }
    }

    /// The HF chain's list must have every asset that waits for wires, and gains no other.
    pub(crate) fn adopt_pause(&mut self, listed: &[AssetId]) -> Result<(), Difference> {
        if !self.is_hf() {
            return Ok(());
        }
        let (clearing, version) = (&self.clearing, Version::of(self.version_after_block()));
        for (&asset, books) in &clearing.books {
            let is_limited = clearing.is_enforced(asset) && clearing.issuer(asset).is_none();
            let must = is_limited && books.agent.awaits_wires && version.pauses_clearing;
            let may = must || is_limited && clearing.pause.has(asset);
            let is_right = if listed.contains(&asset) { may } else { !must };
            if !is_right {
                return Err(self.differs(format!("whether {asset} is paused"), must, listed));
            }
        }
        self.clearing.pause.set(listed);
        Ok(())
    }
}
