//! Placement rules, and the two steps that open an account under one.

use tributary_chain::operation::OpenAccount;
use tributary_chain::placement::{PlaceAccount, Placement, PlacementEntry, ReserveName, in_slot};
use tributary_types::{AccountId, AccountName, OutcomeCode};

use super::Note;
use crate::model::chain::{Chain, Refused};
use crate::model::channel::Sent;
use crate::model::holder::Account;
use crate::model::registry::check_key;

impl Chain {
    pub(super) fn add_placement(&mut self, rule: &Placement) -> Result<(), Refused> {
        if !rule.is_well_formed() {
            return Err(OutcomeCode::Malformed.into());
        }
        rule.asset.iter().try_for_each(|asset| self.check_asset(*asset))?;
        let named = rule.institution.or(rule.user.map(AccountId::institution));
        if named.is_some_and(|id| !self.registry.institutions.contains_key(&id)) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let entries = &self.shape.placement;
        if entries.iter().any(|entry| entry.rule == *rule && !entry.is_ended) {
            return Ok(());
        }
        let number = entries.len() as u64 + 1;
        self.announce_placement(PlacementEntry { number, rule: rule.clone(), is_ended: false })
    }

    pub(super) fn end_placement(&mut self, number: u64) -> Result<(), Refused> {
        let entry = self.shape.placement.iter().find(|entry| entry.number == number);
        let entry = entry.ok_or(OutcomeCode::RegistryConflict)?.clone();
        if entry.is_ended {
            return Ok(());
        }
        self.announce_placement(PlacementEntry { is_ended: true, ..entry })
    }

    fn announce_placement(&mut self, entry: PlacementEntry) -> Result<(), Refused> {
        self.announce(&Sent::from(Note::Placement(entry.clone())))?;
        self.store_placement(entry);
        Ok(())
    }

    pub(super) fn store_placement(&mut self, entry: PlacementEntry) {
        let entries = &mut self.shape.placement;
        entries.retain(|known| known.number != entry.number);
        entries.push(entry);
        entries.sort_by_key(|entry| entry.number);
    }

    /// Opens an account. `step` is `None` for a plain opening, which reserves no name.
    pub(in crate::model) fn open_account(
        &mut self,
        open: &OpenAccount,
        step: Option<&PlaceAccount>,
    ) -> Result<(), Refused> {
        if !self.is_new_account(open)? {
            return Ok(());
        }
        if step.is_some_and(|step| step.is_reserved) {
            let allows = |it: &Placement| it.slot_for(open.account) == open.account.slot();
            let is_free = self.version().has_transactions && self.other_id(open, None).is_none();
            if !is_free
                && !self.shape.placement.iter().any(|it| it.rule.concerns(open) && allows(&it.rule))
            {
                return Err(OutcomeCode::WrongChain.into());
            }
        } else if let Some(placed) = self.other_id(open, step.and_then(|step| step.purpose)) {
            self.pointers.extend(step.map(|_| (open.account, (open.asset, placed))));
            return Err(placed_at(placed));
        }
        self.accounts.insert(open.account, Account::open(open.asset, open.owner));
        Ok(())
    }

    /// The first step for a name that chooses its slot.
    pub(in crate::model) fn reserve_name(
        &mut self,
        ReserveName { open, slot }: &ReserveName,
    ) -> Result<(), Refused> {
        if !self.is_new_account(open)? {
            return Ok(());
        }
        let account = in_slot(open.account, *slot);
        if self.other_id(&OpenAccount { account, ..*open }, None).is_some() {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        if account == open.account {
            return self.open_account(open, None);
        }
        self.pointers.insert(open.account, (open.asset, account));
        Err(placed_at(account))
    }

    /// False if this very account exists.
    fn is_new_account(&self, open: &OpenAccount) -> Result<bool, Refused> {
        self.check_asset(open.asset)?;
        match (self.pointers.get(&open.account), self.accounts.get(&open.account)) {
            (Some((asset, placed)), _) if *asset == open.asset => Err(placed_at(*placed)),
            (_, Some(it)) if (it.asset, it.owner) == (open.asset, open.owner) => Ok(false),
            (None, None) => open.owner.iter().try_for_each(check_key).map(|()| true),
            _ => Err(OutcomeCode::AccountExists.into()),
        }
    }

    /// The id that the rules want, if it is another one. A rule for the user comes first, then one
    /// for the purpose, the institution, the asset. Among equals the newest decides.
    fn other_id(&self, open: &OpenAccount, purpose: Option<AccountName>) -> Option<AccountId> {
        let fitting = self.shape.placement.iter().filter(|entry| {
            entry.is_in_force(self.block.time)
                && entry.rule.concerns(open)
                && entry.rule.purpose.is_none_or(|wanted| Some(wanted) == purpose)
        });
        let chosen = fitting.max_by_key(|PlacementEntry { rule, number, .. }| {
            let (user, purpose) = (rule.user.is_some(), rule.purpose.is_some());
            (user, purpose, rule.institution.is_some(), rule.asset.is_some(), *number)
        })?;
        let placed = in_slot(open.account, chosen.rule.slot_for(open.account)?);
        (placed != open.account).then_some(placed)
    }
}

fn placed_at(id: AccountId) -> Refused {
    Refused { code: OutcomeCode::WrongChain, detail: id.get() }
}
