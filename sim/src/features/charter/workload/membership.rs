//! The members suspend, reinstate and remove each other. The two institutions of the genesis are spared,
//! because their front-ends need a final answer to every order.

use tributary_chain::Action;
use tributary_chain::charter::{Charter, CharterChange};
use tributary_chain::membership::Departure;

use super::Draft;
use crate::cluster::{BANK, SHOPS};
use crate::context::Context;
use crate::runtime::prng::{Chance, Prng};
use crate::workload::Workload;

/// Share of runs with these changes. Each one ends all other proposals.
const RUNS: Chance = Chance::percent(50);
/// In one round of such a run.
const NEW_DRAFT: Chance = Chance::percent(30);

impl Workload {
    pub(super) fn change_membership(&mut self, context: &Context) -> Option<()> {
        let has_changes = Prng::new(context.scenario.seed).fork("membership").happens(RUNS);
        (has_changes && self.prng.happens(NEW_DRAFT)).then_some(())?;
        let charter = context.checks.ledger(context.cluster.hf)?.charter()?;
        let members = charter.members.iter().map(|it| (it.institution, it.name));
        let departed = charter.inactive.departed.iter().map(|it| (it.institution, it.name));
        let all = members.chain(departed).filter(|(id, _)| ![BANK, SHOPS].contains(id));
        let (institution, name) = *self.prng.pick(&all.collect::<Vec<_>>())?;
        let has_version_9 = context.archive.version(context.cluster.hf) >= 9;
        let change = match self.prng.below(10) {
            0..3 if charter.departure(institution).is_some() => {
                CharterChange::Recover(self.new_keys(institution, name))
            }
            0..6 if has_version_9 && charter.departure(institution).is_some() => {
                CharterChange::WaiveLimits(institution)
            }
            0..4 if charter.is_suspended(institution) => CharterChange::Reinstate(institution),
            0..5 => CharterChange::Suspend(institution),
            _ => {
                let successor = self.prng.pick(&charter.members)?.institution;
                let departure = Departure { institution, name, successor };
                if has_version_9 && self.prng.below(2) == 0 {
                    self.state_nodes(departure, charter, context);
                }
                self.draft_change(CharterChange::Remove(departure), context);
                let absent = [None, Some(institution), Some(successor)];
                self.members.drafts.last_mut()?.absent = *self.prng.pick(&absent)?;
                return Some(());
            }
        };
        self.draft_change(change, context);
        Some(())
    }

    /// The successor places each validator of one chain on a node of its own, the leaver or nobody.
    fn state_nodes(&mut self, of: Departure, charter: &Charter, context: &Context) -> Option<()> {
        let hf = context.checks.ledger(context.cluster.hf)?;
        let peers = hf.channel_status().into_iter().map(|it| it.peer);
        let chain = *self.prng.pick(&peers.chain([hf.chain()]).collect::<Vec<_>>())?;
        let own = charter.member(of.successor)?.name.as_str();
        let owners = [own, own, of.name.as_str(), of.name.as_str(), "nobody"];
        let mut nodes = Vec::new();
        for key in context.checks.ledger(chain)?.validator_set().keys() {
            nodes.push((*key, format!("{}-node", self.prng.pick(&owners)?).parse().ok()?));
        }
        self.members.outbox.push((of.successor, Action::StateNodes(nodes)));
        Some(())
    }

    /// Sometimes a suspended member approves the draft, whether it may or not.
    pub(super) fn vote_while_suspended(
        &mut self,
        draft: &Draft,
        charter: &Charter,
        context: &Context,
    ) -> Option<()> {
        let member = charter.member(*charter.inactive.suspended.last()?)?;
        (draft.absent.is_none() && self.prng.below(3) == 0).then_some(())?;
        let chain = draft.action.chain(context.cluster.hf);
        let ballot = self.ballot(chain, &draft.resolution, member, true, context)?;
        self.cast(member.institution, ballot);
        Some(())
    }
}
