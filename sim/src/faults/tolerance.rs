//! How many validators of a chain may lie or lack their data at once.

use tributary_types::ChainId;

use crate::context::Context;
use crate::faults::liars::has_lying_validators;
use crate::node::disk::Disk;
use crate::world::World;

impl World {
    /// Whether each chain of a node can do without the node's data. A chain of three tolerates one
    /// replica that lies or has lost its data; these may be the same one.
    pub(super) fn can_spare(&self, node: u16) -> bool {
        let Context { cluster, rosters, .. } = &self.context;
        let has_liars = has_lying_validators(&self.context);
        let tolerates = |(chain, validator): &(ChainId, u16)| {
            let is_faulty = |other: &&u16| {
                *other != validator
                    && (cluster.is_byzantine(*chain, **other)
                        || self.is_lost(cluster.home(*chain, **other)))
            };
            let liar = rosters[chain].liar;
            let lies = has_liars && liar != *validator && !cluster.is_byzantine(*chain, liar);
            rosters[chain].coming_sets().iter().all(|set| {
                set.iter().filter(is_faulty).count() + usize::from(lies)
                    < self.faults_max(*chain, set.len())
            })
        };
        // A replica with an empty disk judges by the first set whether it can recover.
        self.context.exists(node)
            && cluster.spare() > 0
            && !cluster.is_twin(node)
            && cluster.hosted(node).iter().all(tolerates)
    }

    fn faults_max(&self, chain: ChainId, validators: usize) -> usize {
        let others = validators.saturating_sub(1);
        match self.context.checks.runs_bft(chain) {
            true => others / 3,
            // It will have four validators.
            false if self.context.scenario.has_bft() => (others / 2).min(1),
            false => others / 2,
        }
    }

    /// Whether a node lacks data that was on its disk.
    fn is_lost(&self, node: u16) -> bool {
        let disk = self.context.disks.get(usize::from(node));
        self.damaged.contains(&node) || disk.is_some_and(Disk::is_recovering)
    }
}
