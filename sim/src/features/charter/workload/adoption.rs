//! The operator registers a third institution, plants a batch key, ends its open orders, and proposes
//! the charter.

use tributary_chain::Action;
use tributary_chain::charter::{Adoption, CharterChange};
use tributary_chain::operation::{InstitutionEntry, InstitutionKey, RegistryChange};
use tributary_chain::resolution::AdminAction;
use tributary_chain::set_rules::SetRules;
use tributary_chain::shape::ShapeChange;
use tributary_chain::succession::ValidatorOrder;
use tributary_ledger::Ledger;
use tributary_ledger::rules_version::RULES_WITH_CHARTERS;

use crate::archive::UPGRADED;
use crate::cluster::{BANK, PLANTED_KEY, SHOPS, THIRD, institution_key};
use crate::context::Context;
use crate::runtime::prng::{Chance, Prng};
use crate::workload::Workload;

/// Share of runs with growth in which the adoption is late.
const LATE: Chance = Chance::percent(25);

/// A charter upgrades all chains. Before a late one, added chains keep their first rules, and accounts
/// with signers are ordered to move there.
pub fn is_adoption_late(Context { scenario, .. }: &Context) -> bool {
    scenario.charter && scenario.growth && Prng::new(scenario.seed).fork("late").happens(LATE)
}

/// Whether the time for the adoption has come, and the HF chain has no charter yet.
pub(super) fn is_due(context: &Context) -> bool {
    let mut prng = Prng::new(context.scenario.seed).fork("adoption");
    let fifth_us = context.scenario.faulty_ms * 1_000 / 5;
    let earliest_us = if is_adoption_late(context) { 4 * fifth_us } else { 0 };
    context.now_us >= earliest_us + prng.below(fifth_us)
        && context.checks.ledger(context.cluster.hf).is_some_and(|it| it.charter().is_none())
}

/// Whether the operator holds this order back. It changes the validators of user chains to the end.
pub(super) fn is_delayed_by(action: &AdminAction, context: &Context) -> bool {
    let hinders = match action {
        AdminAction::ChangeShape(ShapeChange::AddChain(_) | ShapeChange::MoveSlots(_)) => true,
        AdminAction::ChangeValidators(it) => {
            it.chain == context.cluster.hf && matches!(it.order, ValidatorOrder::Change(_))
        }
        _ => false,
    };
    // After the faults no one proposes the charter, so the order would wait for ever.
    hinders && !context.healing && is_due(context)
}

/// The operator registers this key in the name of another institution.
pub(super) fn planted_key() -> InstitutionKey {
    InstitutionKey { institution: SHOPS, key: institution_key(SHOPS, PLANTED_KEY).public() }
}

impl Workload {
    pub(super) fn prepare_adoption(&mut self, context: &mut Context) -> Option<()> {
        // Routers now sign some batches with the planted key.
        context.orders.further_keys = context.orders.further_keys.max(PLANTED_KEY);
        let hf = context.checks.ledger(context.cluster.hf)?;
        let mut orders = preparations(hf, context)?;
        if !hf.registry().has_key(SHOPS, &planted_key().key) {
            orders.push(Action::Register(RegistryChange::AddKey(planted_key())));
        }
        if orders.is_empty() && self.members.drafts.is_empty() {
            let mut adoption = self.adoption(hf, context);
            self.draft_change(CharterChange::Adopt(adoption.clone()), context);
            self.spoil_adoption(&mut adoption);
            let action = AdminAction::from(CharterChange::Adopt(adoption));
            self.draft(vec![action], Some(BANK), context);
        }
        if let Some(shape) = &context.growth.shape {
            let cancels = shape.joining.iter().map(|it| ShapeChange::CancelChain(it.chain));
            let aborts = shape.moves.iter().map(|it| ShapeChange::AbortMove(it.number));
            orders.extend(cancels.chain(aborts).map(Action::ChangeShape));
        }
        self.members.outbox.extend(orders.into_iter().map(|action| (BANK, action)));
        Some(())
    }

    /// Each member lists only its first batch key.
    fn adoption(&mut self, hf: &Ledger, context: &Context) -> Adoption {
        let members: Vec<_> =
            hf.registry().institutions().map(|it| self.new_keys(it.id, it.name)).collect();
        let active = context.rosters.iter().filter(|(chain, _)| context.is_active(**chain));
        let validators = active.map(|(chain, roster)| (*chain, roster.now.set.hash())).collect();
        let (requirements, assignments, auditors) =
            (self.requirements(members.len()), Vec::new(), Vec::new());
        Adoption { members, requirements, validators, assignments, auditors }
    }
}

/// The orders that must come before a charter or a scheme. A user chain may get its last upgrade by those.
pub fn preparations(hf: &Ledger, context: &Context) -> Option<Vec<Action>> {
    let mut orders = Vec::new();
    for chain in context.cluster.chains.iter().copied() {
        let version = if chain == hf.chain() { RULES_WITH_CHARTERS } else { UPGRADED };
        if context.archive.version(chain) < version {
            orders.push(Action::SetRules(SetRules { chain, version, limits: None }));
        }
    }
    if hf.registry().institution(THIRD).is_none() {
        let (name, keys) = ("third".parse().ok()?, vec![institution_key(THIRD, 0).public()]);
        let entry = InstitutionEntry { id: THIRD, name, keys, operator: false };
        orders.push(Action::Register(RegistryChange::Institution(entry)));
    }
    Some(orders)
}

#[cfg(test)]
mod tests {
    use tributary_chain::succession::{ChangeValidators, ValidatorChange};

    use super::*;
    use crate::scenario::{Overrides, Scenario};

    #[test]
    fn no_order_waits_for_a_charter_that_was_not_adopted_during_the_faults() {
        let given = Overrides { charter: true, ..Overrides::default() };
        let mut context = Context::new(Scenario::draw(1, &given), false).unwrap();
        context.now_us = context.scenario.faulty_ms * 1_000;
        let order = ValidatorOrder::Change(ValidatorChange { add: None, remove: Some(0) });
        let action =
            AdminAction::ChangeValidators(ChangeValidators { chain: context.cluster.hf, order });
        assert!(is_delayed_by(&action, &context));
        context.healing = true;
        assert!(!is_delayed_by(&action, &context));
    }
}
