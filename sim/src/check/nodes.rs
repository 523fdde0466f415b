//! Calls the checkers for what a node process does beside executing: it saves, sends and starts.

use tributary_chain::Header;
use tributary_chain::epoch::Restore;
use tributary_replica::peer::ChangeNotice;
use tributary_replica::store::Checkpoint;
use tributary_replica::{CertifiedHeader, Replica};
use tributary_types::{BlockHeight, ChainId};

use super::{Checks, SentReceipts, durability};
use crate::node::disk::Disk;

impl Checks {
    /// A replica starts to save a state that it executed or received. Its log ends at `log_last`.
    pub fn checkpoint(&mut self, checkpoint: &Checkpoint, node: u16, log_last: u64) {
        let known = self.agreement.known(&checkpoint.header, node);
        self.check("agreement", known);
        self.bounds.save_begins(node, checkpoint.header.chain, log_last);
    }

    /// The state is saved.
    pub fn saved(&mut self, node: u16, chain: ChainId, log_last: u64) {
        self.bounds.save_ends(node, chain, log_last);
    }

    /// A node sends a message to another validator.
    pub fn sent(&mut self, chain: ChainId, node: u16, bytes: &[u8], disks: &[Disk]) {
        if let Some(disk) = disks.get(usize::from(node)) {
            let sent = durability::sent(chain, bytes, disk);
            self.check(
                "durability",
                sent.map_err(|text| format!("node {node} chain {chain}: {text}")),
            );
        }
    }

    /// A replica answers a batch.
    pub fn acknowledged(&mut self, told: SentReceipts, disks: &[Disk]) {
        let told = self.acknowledged.told(told, disks);
        self.check("acknowledged", told);
    }

    /// A read of a chain is answered at `height`. Receipts up to `acknowledged` had been sent when
    /// the read arrived.
    pub fn read(&mut self, chain: ChainId, acknowledged: BlockHeight, height: BlockHeight) {
        if height < acknowledged {
            let text =
                format!("chain {chain}: a read sees height {height}, older than {acknowledged}");
            self.violate("reads", text);
        }
    }

    /// A validator tells the others that it is ready for a change.
    pub fn change_notice(&mut self, chain: ChainId, notice: &ChangeNotice) {
        if notice.signature.is_some() {
            self.check("validators", self.validators.signed(chain, notice.revision));
        }
    }

    /// The numbers of the validators that sign a header.
    #[must_use]
    pub fn signers(&self, header: &Header) -> Option<&[u16]> {
        Some(&self.validators.signers(header)?.numbers)
    }

    /// The header that replicas have executed at this height.
    #[must_use]
    pub fn header(&self, chain: ChainId, height: BlockHeight) -> Option<&Header> {
        self.agreement.executed_at(chain, height).map(|(header, _)| header)
    }

    #[must_use]
    pub const fn conflicting_certificates(&self) -> Option<&[CertifiedHeader; 2]> {
        self.certificates.conflict.as_ref()
    }

    /// All nodes are restored from a backup.
    pub fn restored(&mut self, restore: &Restore) {
        // A chain that was given up is in no backup, and runs on.
        for cut in &restore.cuts {
            self.signatures.forget(cut.chain);
            self.suspects.retain(|(chain, _), _| *chain != cut.chain);
        }
        self.clearing.iter_mut().for_each(|it| it.restored());
        let restored = self.predicted.restored(restore);
        self.check("epochs", restored);
    }

    pub fn damage(&mut self, node: u16, chain: ChainId) {
        self.damaged.insert((node, chain));
    }

    /// A node gets a new disk.
    pub fn replaced(&mut self, node: u16) {
        self.damaged.retain(|(damaged, _)| *damaged != node);
    }

    pub fn started(&mut self, node: u16, chain: ChainId) {
        if self.damaged.contains(&(node, chain)) {
            self.violate("restart", format!("node {node} starts chain {chain} from changed bytes"));
        }
    }

    /// A replica refuses to start. Returns whether the node stays down.
    pub fn refused_to_start(&mut self, node: u16, chain: ChainId, error: &str) -> bool {
        if !self.damaged.contains(&(node, chain)) {
            self.violate("restart", format!("node {node} chain {chain}: {error}"));
        }
        true
    }

    /// Checks the limits of a replica.
    pub fn inspect(&mut self, node: u16, replica: &Replica) {
        let bft = replica.bft_status().unwrap_or_default();
        let refusals = [
            (bft.refused_for_time, "bft: body refused for its time"),
            (bft.refused_for_omission, "bft: body refused for an omission"),
        ];
        // The tally counts the runs in which they occur.
        for (_, line) in refusals.into_iter().filter(|it| it.0 > 0) {
            if self.tally.of(line) == 0 {
                self.tally.count(line);
            }
        }
        let bounded = self.bounds.replica(node, replica);
        let chain = replica.ledger().chain();
        self.check("bounds", bounded.map_err(|text| format!("node {node} chain {chain}: {text}")));
    }

    /// Checks the limit of a queue of the simulation.
    pub fn inspect_queues(&mut self, what: &str, found: usize, limit: usize) {
        if found > limit {
            self.violate("bounds", format!("{found} {what}, at most {limit} are allowed"));
        }
    }
}
