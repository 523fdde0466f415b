//! Operations on a user chain open user accounts and change their status.

use tributary_chain::operation::{AccountStatus, Action, OpenAccount, Operation, SetStatus};
use tributary_chain::placement::{PlaceAccount, ReserveName, in_slot};
use tributary_types::{InstitutionId, OutcomeCode, TimeMs};

use crate::execute::block::Block;
use crate::execute::operation::{check_opening, check_status_change};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::account::Account;
use crate::user::UserChain;

impl UserChain {
    /// Executes an operation that has passed [`Core::check_operation`].
    ///
    /// # Errors
    /// [`Refusal`]. Then nothing is changed, except that a name may be reserved.
    pub(crate) fn operate(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        institution: InstitutionId,
        operation: &Operation,
    ) -> Result<(), Refusal> {
        let time = block.time;
        match &operation.action {
            Action::OpenAccount(open) => open_account(core, open, time),
            Action::PlaceAccount(place) => place_account(core, place, time),
            Action::ReserveName(order) => reserve_name(core, order, time),
            Action::ChangeCredit(change) => {
                let asset = core.accounts.row(core.accounts.debit_row(change.account, None)?).asset;
                core.credit.operate(*change, (asset, false), &self.proxies, time)
            }
            Action::SetAccountStatus(set) => self.set_status(core, set),
            Action::ChangeSigners(order) => core.change_signers(order, time),
            Action::ChangeProfile(change) => core.change_profile(change),
            // It takes effect at the end of the block.
            Action::SetRules(_) => Ok(()),
            Action::SetSettlement(set) => core.set_settlement(*set),
            Action::ChangeValidators(order) => core.change_validators(order),
            Action::Enforce(signed) => self.enforce(core, block, operation.id, signed),
            Action::Vote(ballot) => core.vote(institution, ballot, time),
            Action::OpenMerchant(_)
            | Action::ChangeClearing(_)
            | Action::Clear(_)
            | Action::ChangeCompliance(_)
            | Action::ChangeTopology(_)
            | Action::ChangeCharter(_)
            | Action::StateNodes(_)
            | Action::SetMerchantStatus(_)
            | Action::SetFloat(_)
            | Action::ChangeShape(_)
            | Action::AddDocument(_)
            | Action::AnswerDocument(_)
            | Action::Register(_) => Err(OutcomeCode::WrongChain.into()),
        }
    }

    fn set_status(&self, core: &mut Core, set: &SetStatus) -> Result<(), Refusal> {
        let number = core.accounts.debit_row(set.account, None)?;
        let account = core.accounts.row(number);
        if !check_status_change(account.status, set.status)? {
            return Ok(());
        }
        core.compliance.restrictions.check_status(set.account, set.status)?;
        core.credit.check_status(set.account, set.status)?;
        let awaits_refund = core.rules.version.keeps_refunded_users_open
            && self.waiting_payees.contains_key(&account.id);
        let awaits_money = awaits_refund || self.transfers.has_payer(account.id);
        if set.status == AccountStatus::Closed && (awaits_money || !account.balance().is_zero()) {
            return Err(OutcomeCode::AccountNotEmpty.into());
        }
        core.accounts.row_mut(number).status = set.status;
        if set.status == AccountStatus::Closed && !core.keep_signers_of_closed(set.account) {
            core.signers.remove(set.account.get());
        }
        Ok(())
    }
}

fn open_account(core: &mut Core, open: &OpenAccount, time: TimeMs) -> Result<(), Refusal> {
    if !is_new(core, open)? {
        return Ok(());
    }
    if let Some(slot) = core.other_slot(open, None, time) {
        return Err(Refusal::placed(in_slot(open.account, slot)));
    }
    core.accounts.insert(Account::open(open.account, open.asset, open.owner));
    Ok(())
}

fn place_account(core: &mut Core, place: &PlaceAccount, time: TimeMs) -> Result<(), Refusal> {
    let open = &place.open;
    if !is_new(core, open)? {
        return Ok(());
    }
    if place.is_reserved {
        let is_allowed =
            core.rules.version.has_transactions && core.other_slot(open, None, time).is_none();
        if !is_allowed && !core.may_be_reserved(open) {
            return Err(OutcomeCode::WrongChain.into());
        }
    } else if let Some(slot) = core.other_slot(open, place.purpose, time) {
        core.accounts.insert(Account::pointer(open.account, open.asset, slot));
        return Err(Refusal::placed(in_slot(open.account, slot)));
    }
    core.accounts.insert(Account::open(open.account, open.asset, open.owner));
    Ok(())
}

/// As the first step of a [`PlaceAccount`], but the sender chooses among the slots that the rules allow.
fn reserve_name(core: &mut Core, order: &ReserveName, time: TimeMs) -> Result<(), Refusal> {
    let (open, account) = (&order.open, in_slot(order.open.account, order.slot));
    if !is_new(core, open)? {
        return Ok(());
    }
    if core.other_slot(&OpenAccount { account, ..*open }, None, time).is_some() {
        return Err(OutcomeCode::RegistryConflict.into());
    }
    if account == open.account {
        return open_account(core, open, time);
    }
    core.accounts.insert(Account::pointer(open.account, open.asset, order.slot));
    Err(Refusal::placed(account))
}

/// Checks an opening, apart from the placement rules. `false` if the same account exists.
fn is_new(core: &Core, open: &OpenAccount) -> Result<bool, Refusal> {
    core.check_asset(open.asset)?;
    let known = core.accounts.get(open.account).filter(|known| known.asset == open.asset);
    if let Some(placed) = known.and_then(Account::placed_id) {
        return Err(Refusal::placed(placed));
    }
    let is_same = |known: &Account| (known.asset, known.owner) == (open.asset, open.owner);
    let is_new = check_opening(&core.accounts, open.account, is_same)?;
    if is_new && open.owner.is_some_and(|owner| owner.is_weak()) {
        return Err(OutcomeCode::WeakKey.into());
    }
    Ok(is_new)
}
