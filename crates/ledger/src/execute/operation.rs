//! Checks that operations on both kinds of chain have in common.

use tributary_chain::credit::CreditChange;
use tributary_chain::operation::{AccountStatus, Action, Target};
use tributary_chain::set_rules::SETTABLE_VERSIONS;
use tributary_types::{AccountClass, AccountId, InstitutionId, OutcomeCode};

use crate::collections::sums::Booked;
use crate::collections::table::Table;
use crate::execute::movement::{check_hf_slot, check_user_slot};
use crate::genesis::ChainKind;
use crate::refusal::{Refusal, ensure};
use crate::rules_version::RULES_WITH_GREETINGS;
use crate::state::Core;
use crate::state::rules::Rules;

impl Core {
    /// Checks what the action's row in [`Action::info`] declares: that it runs on this chain, that
    /// the rules have it, and that `institution` may order it. The code of each action relies on this.
    /// `is_resolved` tells whether a resolution allows it.
    ///
    /// # Errors
    /// `wrong_chain`, `malformed`, `unauthorized`, and those of [`check_account`].
    pub(crate) fn check_operation(
        &self,
        institution: InstitutionId,
        action: &Action,
        is_resolved: bool,
    ) -> Result<(), Refusal> {
        let (rules, target) = (&self.rules, action.info().target);
        let is_right_kind = match target {
            Target::Merchant(_)
            | Target::Cluster
            | Target::Record
            | Target::Scheme
            | Target::OwnPolicy(_)
            | Target::SupervisedMerchant => rules.kind == ChainKind::Hf,
            Target::User(_) | Target::OwnAccount(_) => rules.kind == ChainKind::User,

            Target::Chain(_) | Target::Proposals(_) => true,
        };
        if !is_right_kind {
            return Err(OutcomeCode::WrongChain.into());
        }
        if !self.has_action(action) {
            return Err(OutcomeCode::Malformed.into());
        }
        let check_sponsored = |account, class| {
            check_account(rules, account, class)?;
            if self.needs_sponsor(action) {
                self.check_sponsor(institution, account)
            } else {
                self.check_sponsor_or_successor(institution, account)
            }
        };
        match target {
            Target::User(account) => check_sponsored(account, AccountClass::User),
            Target::Merchant(account) => check_sponsored(account, AccountClass::Hf),
            Target::OwnAccount(account) => check_account(rules, account, AccountClass::User),
            Target::Chain(chain) | Target::Proposals(chain) if chain != rules.chain => {
                Err(OutcomeCode::WrongChain.into())
            }
            Target::Record | Target::Scheme if self.is_suspended(institution) => {
                Err(OutcomeCode::Unauthorized.into())
            }
            Target::OwnPolicy(owner) => ensure(
                owner == institution && self.may_have_own_policies(owner),
                OutcomeCode::Unauthorized,
            ),
            Target::Proposals(_) | Target::Record | Target::Scheme | Target::SupervisedMerchant => {
                Ok(())
            }
            Target::Chain(_) | Target::Cluster => {
                let needs_resolution = self.governance.get().charter.is_some()
                    || matches!(action, Action::ChangeCharter(_));
                let has_right = match needs_resolution {
                    true => is_resolved,
                    false => self.registry.get().is_operator(institution),
                };
                let is_allowed = has_right || self.may_raise_new_chain(institution, action);
                ensure(is_allowed, OutcomeCode::Unauthorized)
            }
        }
    }

    /// Whether it starts new business, which the successor of an institution may not.
    fn needs_sponsor(&self, action: &Action) -> bool {
        match action {
            // A successor may open a merchant, which only a seizure can reach.
            Action::OpenMerchant(_) => !self.rules.version.frees_leavers,
            Action::ChangeCredit(it) => {
                matches!(it.change, CreditChange::Set(terms) if !terms.limit.is_zero())
            }
            _ => action.opening().is_some(),
        }
    }

    /// The charter's notice raises an added chain only to version 8. Any member may take it to 9
    /// before its first accounts. It then takes those only once the HF chain has that version too.
    fn may_raise_new_chain(&self, member: InstitutionId, action: &Action) -> bool {
        let (Action::SetRules(set), Some(charter)) = (action, &self.governance.get().charter)
        else {
            return false;
        };
        (set.version, set.limits) == (RULES_WITH_GREETINGS, None)
            && charter.member(member).is_some()
            && !charter.is_suspended(member)
            && self.shape.never_had_slots()
            && !self.channels.peers().any(|peer| self.is_in_step_with(peer))
    }

    /// Whether the chain's rules have this action. A change of the rules runs under every version:
    /// it is the way to a newer one.
    pub(crate) fn has_action(&self, action: &Action) -> bool {
        if let Action::SetRules(set) = action {
            return SETTABLE_VERSIONS.contains(&set.version);
        }
        action.first_rules() <= self.rules.state.get().version
    }
}

/// Checks that an account has the class `class` and belongs on this chain.
///
/// # Errors
/// `kind_mismatch`, `moved`.
fn check_account(rules: &Rules, account: AccountId, class: AccountClass) -> Result<(), Refusal> {
    if account.class() != class {
        return Err(OutcomeCode::KindMismatch.into());
    }
    if class == AccountClass::Hf {
        check_hf_slot(account, rules)
    } else {
        check_user_slot(account, rules)
    }
}

/// Whether a row must be opened. `false` if it exists and `is_same` holds.
///
/// # Errors
/// `account_exists` if it exists with other properties; `limit_reached`.
pub(crate) fn check_opening<R: Booked>(
    table: &Table<R>,
    account: AccountId,
    is_same: impl FnOnce(&R) -> bool,
) -> Result<bool, Refusal> {
    match table.get(account) {
        Some(known) if is_same(known) => Ok(false),
        Some(_) => Err(OutcomeCode::AccountExists.into()),
        None if table.has_room() => Ok(true),
        None => Err(OutcomeCode::LimitReached.into()),
    }
}

/// Whether a status changes. `false` if it stays the same. A closed account cannot be reopened.
///
/// # Errors
/// `status_conflict`.
pub(crate) fn check_status_change(from: AccountStatus, to: AccountStatus) -> Result<bool, Refusal> {
    match (from, to) {
        (from, to) if from == to => Ok(false),
        (AccountStatus::Closed, _) => Err(OutcomeCode::StatusConflict.into()),
        _ => Ok(true),
    }
}
