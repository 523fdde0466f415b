//! Placement rules: the HF chain records and announces them, and user chains apply them.
//!
//! A name's *usual id* is the one that it has without any rule. The chain of that id decides once
//! where the account is: the row of the usual id becomes the account, or a pointer to its slot. So a
//! name has one account even while chains differ in their rules and clocks. A pointer never changes,
//! and moves with its slot like any row.

use tributary_chain::operation::OpenAccount;
use tributary_chain::placement::{Placement, PlacementEntry};
use tributary_routing::placement::PLACEMENT_RULES_MAX;
use tributary_types::{AccountId, AccountName, OutcomeCode, Slot, TimeMs};

use super::ShapeMessage;
use crate::ledger::Ledger;
use crate::refusal::{Refusal, RuleBroken};
use crate::state::Core;

impl Ledger {
    /// The id that a rule gave the name of this usual id, if that is another one.
    #[must_use]
    pub fn placed_id(&self, usual: AccountId) -> Option<AccountId> {
        self.core.accounts.get(usual)?.placed_id()
    }
}

impl Core {
    pub(super) fn add_placement(&mut self, rule: &Placement) -> Result<(), Refusal> {
        if !rule.is_well_formed() {
            return Err(OutcomeCode::Malformed.into());
        }
        rule.asset.map_or(Ok(()), |asset| self.check_asset(asset))?;
        let is_known = |id| self.registry.get().institutions().any(|entry| entry.id == id);
        if !rule.institution.or(rule.user.map(AccountId::institution)).is_none_or(is_known) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let entries = self.shape.placement.get();
        if entries.iter().any(|entry| !entry.is_ended && entry.rule == *rule) {
            return Ok(());
        }
        if entries.len() >= PLACEMENT_RULES_MAX {
            return Err(OutcomeCode::LimitReached.into());
        }
        let number = entries.len() as u64 + 1;
        self.announce_placement(PlacementEntry { number, rule: rule.clone(), is_ended: false })
    }

    pub(super) fn end_placement(&mut self, number: u64) -> Result<(), Refusal> {
        match self.shape.placement.get().iter().find(|entry| entry.number == number).cloned() {
            None => Err(OutcomeCode::RegistryConflict.into()),
            Some(entry) if entry.is_ended => Ok(()),
            Some(entry) => self.announce_placement(PlacementEntry { is_ended: true, ..entry }),
        }
    }

    pub(super) fn learn_placement(&mut self, entry: PlacementEntry) -> Result<(), RuleBroken> {
        let number_max = PLACEMENT_RULES_MAX.min(self.shape.placement.get().len() + 1);
        if !(1..=number_max as u64).contains(&entry.number) || !entry.rule.is_well_formed() {
            return Err(RuleBroken("placement rule that is malformed or out of order"));
        }
        self.store_placement(entry);
        Ok(())
    }

    /// The slot for a new account, if the rules do not allow that of its id. The most specific rule
    /// decides, and among equals the newest.
    pub(crate) fn other_slot(
        &self,
        open: &OpenAccount,
        purpose: Option<AccountName>,
        time: TimeMs,
    ) -> Option<Slot> {
        let in_force = self.shape.placement.get().iter().filter(|entry| entry.is_in_force(time));
        let matching = in_force.map(|entry| &entry.rule).filter(|rule| {
            rule.concerns(open) && (rule.purpose.is_none() || rule.purpose == purpose)
        });
        let rule = matching.max_by_key(|it| {
            [it.user.is_some(), it.purpose.is_some(), it.institution.is_some(), it.asset.is_some()]
        })?;
        rule.slot_for(open.account).filter(|slot| Some(*slot) != open.account.slot())
    }

    /// Whether some rule, at some time and for some purpose, allows this id.
    pub(crate) fn may_be_reserved(&self, open: &OpenAccount) -> bool {
        let mut rules = self.shape.placement.get().iter().map(|entry| &entry.rule);
        rules.any(|rule| rule.concerns(open) && rule.slot_for(open.account) == open.account.slot())
    }

    fn announce_placement(&mut self, entry: PlacementEntry) -> Result<(), Refusal> {
        self.announce(&ShapeMessage::Placement(entry.clone()).into())?;
        self.store_placement(entry);
        Ok(())
    }

    fn store_placement(&mut self, entry: PlacementEntry) {
        let entries = self.shape.placement.change();
        match entries.iter_mut().find(|known| known.number == entry.number) {
            Some(known) => *known = entry,
            None => entries.push(entry),
        }
    }
}
