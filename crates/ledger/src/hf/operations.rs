//! Operations on the HF chain change merchants and the registry. Every change is announced to all
//! user chains in the same step. Records stay on this chain.

use tributary_chain::Message;
use tributary_chain::operation::{
    Action, FloatPolicy, OpenMerchant, Operation, RegistryChange, SetFloat, SetStatus,
};
use tributary_types::{InstitutionId, OutcomeCode};

use crate::execute::block::Block;
use crate::execute::operation::{check_opening, check_status_change};
use crate::hf::HfChain;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::merchant::Merchant;

impl HfChain {
    /// Executes an operation that has passed [`Core::check_operation`].
    ///
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn operate(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        institution: InstitutionId,
        operation: &Operation,
    ) -> Result<(), Refusal> {
        let time = block.time;
        match &operation.action {
            Action::OpenMerchant(open) => self.open_merchant(core, open),
            Action::SetMerchantStatus(set) => self.set_status(core, set),
            Action::SetFloat(set) => self.set_float(core, set),
            Action::ChangeCredit(change) => {
                let merchant = self.merchants.row(self.merchants.debit_row(change.account, None)?);
                let borrower = (merchant.asset, !merchant.float.target.is_zero());
                core.credit.operate(*change, borrower, &self.merchants, time)
            }
            Action::Register(change) => register(core, change),
            // It takes effect at the end of the block.
            Action::SetRules(_) => Ok(()),
            Action::SetSettlement(set) => core.set_settlement(*set),
            Action::ChangeValidators(order) => core.change_validators(order),
            Action::ChangeShape(change) => self.change_shape(core, change, time),
            Action::ChangeCharter(change) => core.change_charter(change, self.topology.get()),
            Action::StateNodes(nodes) => core.state_nodes(institution, nodes),
            Action::ChangeClearing(change) => self.clearing.change(core, change, time),
            Action::ChangeCompliance(change) => core.change_compliance(change, block),
            Action::ChangeTopology(change) => self.topology.change(core, change),
            Action::Clear(order) => self.clearing.take_order(core, institution, order, time),
            Action::Enforce(signed) => self.enforce(core, block, operation.id, signed),
            Action::Vote(ballot) => core.vote(institution, ballot, time),
            Action::AddDocument(add) => self.records.add(core, institution, add, time),
            Action::AnswerDocument(answer) => self.records.answer(institution, answer, time),
            Action::OpenAccount(_)
            | Action::PlaceAccount(_)
            | Action::ReserveName(_)
            | Action::ChangeSigners(_)
            | Action::ChangeProfile(_)
            | Action::SetAccountStatus(_) => Err(OutcomeCode::WrongChain.into()),
        }
    }

    fn open_merchant(&mut self, core: &mut Core, open: &OpenMerchant) -> Result<(), Refusal> {
        core.check_asset(open.asset)?;
        check_float(&open.float)?;
        if !open.account.is_named(open.account.institution(), &open.name) {
            return Err(OutcomeCode::Malformed.into());
        }
        let merchant = Merchant::open(open.account, open.name, open.asset, open.float);
        let is_same = |known: &Merchant| {
            (known.name, known.asset, known.float)
                == (merchant.name, merchant.asset, merchant.float)
        };
        if !check_opening(&self.merchants, open.account, is_same)? {
            return Ok(());
        }
        core.announce(&Message::Merchant(core.notice_of(&merchant)))?;
        self.merchants.insert(merchant);
        Ok(())
    }

    fn set_status(&mut self, core: &mut Core, set: &SetStatus) -> Result<(), Refusal> {
        let number = self.merchants.debit_row(set.account, None)?;
        let merchant = self.merchants.row(number);
        if !check_status_change(merchant.status, set.status)? {
            return Ok(());
        }
        core.compliance.restrictions.check_status(set.account, set.status)?;
        core.credit.check_status(set.account, set.status)?;
        self.change(core, number, |merchant| merchant.status = set.status)
    }

    fn set_float(&mut self, core: &mut Core, set: &SetFloat) -> Result<(), Refusal> {
        check_float(&set.float)?;
        let number = self.merchants.debit_row(set.account, None)?;
        let merchant = self.merchants.row(number);
        if merchant.float == set.float {
            return Ok(());
        }
        // Income in a float would never repay a debt.
        if !set.float.target.is_zero() && core.credit.has_limit_or_debt(set.account) {
            return Err(OutcomeCode::StatusConflict.into());
        }
        self.change(core, number, |merchant| merchant.float = set.float)
    }

    /// Changes a merchant and announces it.
    fn change(
        &mut self,
        core: &mut Core,
        number: u32,
        change: impl Fn(&mut Merchant),
    ) -> Result<(), Refusal> {
        let mut changed = self.merchants.row(number).clone();
        change(&mut changed);
        core.announce(&Message::Merchant(core.notice_of(&changed)))?;
        *self.merchants.row_mut(number) = changed;
        Ok(())
    }
}

fn register(core: &mut Core, change: &RegistryChange) -> Result<(), Refusal> {
    if let (RegistryChange::AddKey(added), Some(charter)) = (change, &core.governance.get().charter)
        && charter.holder_of(&added.key).is_some()
    {
        return Err(OutcomeCode::RegistryConflict.into());
    }
    if core.registry.get().check(change)? {
        if let RegistryChange::Institution(_) = change {
            core.check_room_for_institution()?;
        }
        core.announce(&Message::Registry(change.clone()))?;
        core.change_registry(change);
    }
    Ok(())
}

fn check_float(float: &FloatPolicy) -> Result<(), Refusal> {
    if float.low_mark <= float.target { Ok(()) } else { Err(OutcomeCode::Malformed.into()) }
}
