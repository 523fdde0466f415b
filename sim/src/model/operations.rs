//! Operations: accounts on user chains, merchants and registry on the HF chain.

use std::collections::BTreeMap;

use tributary_chain::operation::{
    Action, FloatPolicy, OpenMerchant, RegistryChange, SetFloat, SetStatus,
};
use tributary_chain::placement::PlaceAccount;
use tributary_chain::succession::ValidatorOrder;
use tributary_chain::{AccountStatus, Message, Operation};
use tributary_types::{AccountClass, AccountId, InstitutionId, OutcomeCode, PaymentId, Position};

use super::chain::{Chain, Refused};
use super::channel::Sent;
use super::holder::Merchant;
use crate::features::charter::model::Business;

impl Chain {
    /// The first failed check is the outcome. All checks come before any change. `has_right` tells
    /// whether the action is allowed if it is an administrative one.
    pub(crate) fn operate(
        &mut self,
        by: InstitutionId,
        Operation { id, action }: &Operation,
        has_right: bool,
    ) -> Result<(), Refused> {
        match (action, self.is_hf()) {
            (Action::PlaceAccount(_), false)
            | (Action::ChangeShape(_), true)
            | (Action::ChangeValidators(_), _)
                if !self.version().has_shape =>
            {
                Err(OutcomeCode::Malformed.into())
            }
            (Action::OpenAccount(open), false) => {
                self.check_sponsor(AccountClass::User, by, open.account, Business::New)?;
                self.open_account(open, None)
            }
            (Action::PlaceAccount(step), false) => {
                self.check_sponsor(AccountClass::User, by, step.open.account, Business::New)?;
                self.open_account(&step.open, Some(step))
            }
            (Action::SetAccountStatus(set), false) => self.set_account_status(by, set),
            (Action::ChangeSigners(_), false) if !self.version().has_signers => {
                Err(OutcomeCode::Malformed.into())
            }
            (Action::ChangeSigners(order), false) => self.change_signers(by, order),
            (Action::OpenMerchant(open), true) => self.open_merchant(by, open),
            (Action::SetMerchantStatus(set), true) => self.set_merchant_status(by, set),
            (Action::SetSettlement(set), _) => self.set_settlement(has_right, *set),
            (Action::SetFloat(set), true) => self.set_float(by, set),
            (Action::Register(change), true) => self.register(has_right, change),
            (Action::SetRules(set), _) => self.accept_rules(has_right, *set),
            (Action::ChangeShape(change), true) => {
                check_right(has_right)?;
                self.change_shape(change)
            }
            (Action::ChangeValidators(it), _)
                if matches!(it.order, ValidatorOrder::Engine(_)) && !self.version().has_engines =>
            {
                Err(OutcomeCode::Malformed.into())
            }
            (Action::ChangeValidators(order), _) if order.chain == self.id => {
                check_right(has_right)?;
                self.validators.order(order.order)
            }
            (Action::ChangeCharter(_), true) | (Action::Vote(_), _)
                if !self.version().has_charters =>
            {
                Err(OutcomeCode::Malformed.into())
            }
            (Action::ChangeCharter(change), true) => {
                check_right(has_right)?;
                self.change_charter(change)
            }
            (Action::ChangeClearing(_) | Action::Clear(_), true)
                if !self.version().has_clearing =>
            {
                Err(OutcomeCode::Malformed.into())
            }
            (Action::ChangeClearing(change), true) => {
                check_right(has_right)?;
                self.change_clearing(change)
            }
            (Action::Clear(order), true) => self.take_agents_order(by, order),
            (Action::Vote(ballot), _) if ballot.chain == self.id => self.vote(by, ballot),
            _ => self.operate_by_account(by, (*id, action), has_right),
        }
    }

    /// These run on the chain of their user, or without one on the HF chain.
    fn operate_by_account(
        &mut self,
        by: InstitutionId,
        (id, action): (PaymentId, &Action),
        has_right: bool,
    ) -> Result<(), Refused> {
        let is_for_hf = user_of(action).is_none();
        match action {
            Action::ChangeCompliance(_) | Action::ChangeProfile(_) | Action::Enforce(_)
                if is_for_hf == self.is_hf() && !self.version().has_compliance =>
            {
                Err(OutcomeCode::Malformed.into())
            }
            _ if is_for_hf != self.is_hf() => Err(OutcomeCode::WrongChain.into()),
            Action::ChangeCredit(_) | Action::ReserveName(_)
                if !self.version().has_transactions =>
            {
                Err(OutcomeCode::Malformed.into())
            }
            Action::ChangeCredit(order) => self.change_credit(by, order),
            Action::ReserveName(it) => {
                self.check_sponsor(AccountClass::User, by, it.open.account, Business::New)?;
                self.reserve_name(it)
            }
            Action::ChangeCompliance(change) => self.change_compliance(by, change, has_right),
            Action::ChangeProfile(change) => {
                self.check_sponsor(AccountClass::User, by, change.account, Business::Existing)?;
                self.change_profile(change)
            }
            Action::Enforce(signed) => {
                user_of(action).map_or(Ok(()), |user| self.check_home(user))?;
                self.execute_order(id, signed)
            }
            _ => Err(OutcomeCode::WrongChain.into()),
        }
    }

    /// An account can be closed only if it is empty and neither a transfer nor a refund may come to it.
    fn set_account_status(&mut self, by: InstitutionId, set: &SetStatus) -> Result<(), Refused> {
        self.check_sponsor(AccountClass::User, by, set.account, Business::Existing)?;
        let status = self.accounts.get(&set.account).map_or(set.status, |it| it.status);
        self.check_closing(set.account, (status, set.status))?;
        let keeps_keys = self.version().has_corrections;
        let mut in_transit = self.in_transit.values().flatten();
        let mut waiting = self.proxies.values().flat_map(|proxy| &proxy.waiting);
        let expects = in_transit.any(|payment| payment.debit == set.account)
            || self.version().closing_awaits_refunds
                && waiting.any(|refund| refund.credit == set.account);
        let account = self.accounts.get_mut(&set.account);
        let account = account.ok_or(OutcomeCode::UnknownDebitAccount)?;
        check_status(account.status, set.status)?;
        let closes = account.status != AccountStatus::Closed && set.status == AccountStatus::Closed;
        if closes && (account.credits != account.debits || expects) {
            return Err(OutcomeCode::AccountNotEmpty.into());
        }
        account.status = set.status;
        if closes && let Some(mut keys) = account.changed_keys.take() {
            keys.reset = None;
            account.changed_keys = keeps_keys.then_some(keys);
            self.block.seen.push("signers: account closed");
        }
        Ok(())
    }

    fn open_merchant(&mut self, by: InstitutionId, open: &OpenMerchant) -> Result<(), Refused> {
        let business =
            if self.version().frees_leavers { Business::Existing } else { Business::New };
        self.check_sponsor(AccountClass::Hf, by, open.account, business)?;
        self.check_asset(open.asset)?;
        check_float(&open.float)?;
        if !open.account.is_named(open.account.institution(), &open.name) {
            return Err(OutcomeCode::Malformed.into());
        }
        if let Some(known) = self.merchants.get(&open.account) {
            let same =
                (known.name, known.asset, known.float) == (open.name, open.asset, open.float);
            return if same { Ok(()) } else { Err(OutcomeCode::AccountExists.into()) };
        }
        let merchant = Merchant {
            name: open.name,
            asset: open.asset,
            status: AccountStatus::Open,
            float: open.float,
            debits: 0,
            credits: 0,
            received: 0,
            refunded: 0,
            payments: 0,
            last: Position::NONE,
            chains: BTreeMap::new(),
        };
        self.announce_merchant(open.account, merchant)
    }

    fn set_merchant_status(&mut self, by: InstitutionId, set: &SetStatus) -> Result<(), Refused> {
        self.check_sponsor(AccountClass::Hf, by, set.account, Business::Existing)?;
        let known = self.merchants.get(&set.account);
        let mut merchant = known.ok_or(OutcomeCode::UnknownDebitAccount)?.clone();
        check_status(merchant.status, set.status)?;
        self.check_closing(set.account, (merchant.status, set.status))?;
        merchant.status = set.status;
        self.announce_merchant(set.account, merchant)
    }

    fn set_float(&mut self, by: InstitutionId, set: &SetFloat) -> Result<(), Refused> {
        self.check_sponsor(AccountClass::Hf, by, set.account, Business::Existing)?;
        check_float(&set.float)?;
        let known = self.merchants.get(&set.account);
        let mut merchant = known.ok_or(OutcomeCode::UnknownDebitAccount)?.clone();
        if !set.float.target.is_zero() && self.uses_credit(set.account) {
            return Err(OutcomeCode::StatusConflict.into());
        }
        merchant.float = set.float;
        self.announce_merchant(set.account, merchant)
    }

    fn register(&mut self, has_right: bool, change: &RegistryChange) -> Result<(), Refused> {
        check_right(has_right)?;
        if matches!(change, RegistryChange::AddKey(it) if self.governance.is_governing_key(&it.key))
        {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        if self.registry.check(change)? {
            self.announce(&Message::Registry(change.clone()).into())?;
            self.change_registry(change);
        }
        Ok(())
    }

    /// Tells every user chain about a change of a merchant, if there is one.
    fn announce_merchant(&mut self, account: AccountId, merchant: Merchant) -> Result<(), Refused> {
        let of = |merchant: &Merchant| (merchant.asset, merchant.status, merchant.float);
        if self.merchants.get(&account).map(of) != Some(of(&merchant)) {
            let notice = self.notice_of_merchant(account, &merchant);
            self.announce(&Message::Merchant(notice).into())?;
            self.merchants.insert(account, merchant);
        }
        Ok(())
    }

    /// Sends a message to all active user chains, or to none.
    pub(crate) fn announce(&mut self, message: &Sent) -> Result<(), Refused> {
        if message.note.as_ref().is_some_and(|note| self.is_early_notice(note)) {
            return Err(OutcomeCode::LimitReached.into());
        }
        let active = self.channels.iter_mut().filter(|(chain, _)| self.plan.is_active(**chain));
        let active: Vec<_> = active.map(|(_, channel)| channel).collect();
        if !active.iter().all(|channel| channel.has_room_for_request()) {
            return Err(OutcomeCode::LimitReached.into());
        }
        active.into_iter().for_each(|channel| channel.send(message.clone()));
        Ok(())
    }

    /// Checks that the account has this class and belongs to this chain, and that the institution
    /// acts for it.
    pub(super) fn check_sponsor(
        &mut self,
        class: AccountClass,
        by: InstitutionId,
        account: AccountId,
        business: Business,
    ) -> Result<(), Refused> {
        self.check_class_and_home(class, account)?;
        self.check_sender(by, account, business)
    }

    pub(super) fn check_class_and_home(
        &self,
        class: AccountClass,
        account: AccountId,
    ) -> Result<(), Refused> {
        if account.class() != class {
            return Err(OutcomeCode::KindMismatch.into());
        }
        self.check_home(account)
    }
}

/// The user whose slot decides the chain of an operation.
pub(super) fn user_of(action: &Action) -> Option<AccountId> {
    match action {
        Action::OpenAccount(open) | Action::PlaceAccount(PlaceAccount { open, .. }) => {
            Some(open.account)
        }
        Action::SetAccountStatus(set) => Some(set.account),
        Action::ChangeSigners(order) => Some(order.account),
        Action::ReserveName(it) => Some(it.open.account),
        Action::ChangeCredit(it) => Some(it.account).filter(|it| it.is_user()),
        Action::ChangeProfile(change) => Some(change.account),
        Action::Enforce(it) => Some(it.order.account).filter(|it| it.class() == AccountClass::User),
        _ => None,
    }
}

pub(crate) fn check_right(has_right: bool) -> Result<(), Refused> {
    if has_right { Ok(()) } else { Err(OutcomeCode::Unauthorized.into()) }
}

/// A closed account cannot be opened again.
fn check_status(from: AccountStatus, to: AccountStatus) -> Result<(), Refused> {
    if from == AccountStatus::Closed && to != from {
        return Err(OutcomeCode::StatusConflict.into());
    }
    Ok(())
}

fn check_float(float: &FloatPolicy) -> Result<(), Refused> {
    if float.low_mark <= float.target { Ok(()) } else { Err(OutcomeCode::Malformed.into()) }
}
