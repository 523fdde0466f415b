//! The validators of each chain as the operator reads them, and the machines that it sets up and
//! switches off for them.
//!
//! A joining validator gets a node of its own, which starts from an empty disk, or never comes. A
//! validator that has left goes on running until it is safe to switch it off, and for a while longer.

use std::collections::BTreeSet;

use tributary_chain::Header;
use tributary_ledger::shape::ChainStatus;
use tributary_ledger::{Ledger, Validators};
use tributary_types::{BlockHeight, ChainId};

use crate::context::Context;
use crate::node::disk::Disk;
use crate::runtime::event::Event;
use crate::runtime::prng::Chance;
use crate::runtime::trace::Place;
use crate::world::World;

/// Longest time from an order to the start of the new node.
const INSTALL_US_MAX: u64 = 2_000_000;
/// Longest time from "safe to switch it off" until that is done.
const SWITCH_OFF_US_MAX: u64 = 4_000_000;
const NEVER_COMES: Chance = Chance::percent(10);

/// The validators of one chain.
pub struct Roster {
    /// The newest that a replica has executed.
    pub now: Validators,
    height: BlockHeight,
    /// The validator that lies, if the run has one. After it has left, the next one to join does.
    pub liar: u16,
    /// Those that have left and are not yet safe to switch off.
    leaving: BTreeSet<u16>,
    /// Those that an order has named for removal. Such an order may execute long after it was given.
    pub named: BTreeSet<u16>,
}

impl Roster {
    #[must_use]
    pub fn new(now: Validators) -> Self {
        let (height, leaving, named) = Default::default();
        Self { liar: now.next_number - 1, now, height, leaving, named }
    }

    /// The present members, and those after each switch of the open change.
    #[must_use]
    pub fn coming_sets(&self) -> Vec<Vec<u16>> {
        let removed = self.now.change.and_then(|change| change.remove);
        let last = self.now.all().filter(|number| Some(*number) != removed);
        vec![self.now.numbers.clone(), self.now.all().collect(), last.collect()]
    }
}

impl Context {
    /// A replica has executed blocks.
    pub(crate) fn observe_validators(&mut self, ledger: &Ledger) {
        let (chain, now, Header { height, .. }) =
            (ledger.chain(), ledger.validators(), ledger.header());
        let Some(roster) = self.rosters.get_mut(&chain).filter(|it| it.height < *height) else {
            return;
        };
        roster.height = *height;
        let added = roster.now.next_number..now.next_number;
        if now.revision != roster.now.revision {
            let before = roster.now.all().chain(added.clone());
            roster.leaving.extend(before.filter(|number| now.has_left(*number)));
            if now.has_left(roster.liar) {
                roster.liar = now.next_number;
            }
            roster.now = now.clone();
        }
        let has_leaving = !roster.leaving.is_empty();
        added.for_each(|validator| self.set_up(chain, validator));
        // No peer hears a cancelled chain, so none acknowledges its new set.
        let is_awaited = |peer: &ChainId| self.is_active(*peer) && !self.is_abandoned(chain);
        if has_leaving && !ledger.validators_view().uninformed.iter().any(is_awaited) {
            self.schedule_switch_off(chain);
        }
    }

    #[must_use]
    pub fn is_active(&self, chain: ChainId) -> bool {
        self.cluster.chains.contains(&chain)
            || self.growth.status(chain) == Some(ChainStatus::Active)
    }

    fn set_up(&mut self, chain: ChainId, validator: u16) {
        let never_comes = self.process_prng.happens(NEVER_COMES);
        let node = self.cluster.add_node(chain, validator);
        self.disks.push(Disk::absent());
        if never_comes {
            self.cluster.remove_replica(chain, validator);
            return self.note(Place::Node(node), chain.get(), "validators: never comes", [0, 0]);
        }
        let delay_us = self.process_prng.below(INSTALL_US_MAX);
        self.disk(node).installed_at_us = self.now_us + delay_us;
        self.after(delay_us, Event::Start { node });
    }

    pub(crate) fn schedule_switch_off(&mut self, chain: ChainId) {
        let leaving = self.rosters.get_mut(&chain).map(|it| std::mem::take(&mut it.leaving));
        for validator in leaving.unwrap_or_default() {
            let delay_us = self.process_prng.below(SWITCH_OFF_US_MAX);
            self.after(delay_us, Event::SwitchOff { chain, validator });
        }
    }
}

impl World {
    /// Takes a replica out of the topology. Its node restarts if it has other replicas.
    pub(crate) fn switch_off(&mut self, chain: ChainId, validator: u16) {
        if !self.context.cluster.placed(chain).contains(&validator) {
            return;
        }
        let number = self.context.cluster.home(chain, validator);
        // A node with damaged data is mended as a whole, so its replicas stay until then.
        if self.damaged.contains(&number) && self.context.cluster.hosted(number).len() > 1 {
            return self.context.after(SWITCH_OFF_US_MAX, Event::SwitchOff { chain, validator });
        }
        self.end_twins(|of, twin| (of, twin) == (chain, validator));
        self.damaged.remove(&number);
        self.with_node(number, |node, context| {
            let numbers = [validator.into(), 0];
            context.note(node.place(), chain.get(), "validators: switched off", numbers);
            node.crash(context);
            context.cluster.remove_replica(chain, validator);
            context.disk(number).remove(chain);
        });
    }
}
