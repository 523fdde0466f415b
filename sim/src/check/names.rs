//! A name has one account, whatever placement rules come and end, and wherever its slots move. Every
//! first step of an opening names that account.

use std::collections::BTreeMap;

use tributary_chain::Action;
use tributary_chain::placement::without_slot;
use tributary_types::{AccountId, OutcomeCode, Receipt};

use crate::runtime::tally::Tally;

#[derive(Debug, Default)]
pub struct Names {
    accounts: BTreeMap<u128, AccountId>,
}

impl Names {
    pub fn executed(
        &mut self,
        action: &Action,
        receipt: &Receipt,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let (open, is_reserved) = match action {
            Action::PlaceAccount(it) => (&it.open, it.is_reserved),
            Action::ReserveName(it) => (&it.open, false),
            _ => return Ok(()),
        };
        let (account, line) = match (reserved_id(receipt), is_reserved) {
            (Some(reserved), _) => (reserved, "placement: name reserved"),
            _ if !receipt.code.is_committed() => return Ok(()),
            (None, true) => (open.account, "placement: opened by a rule"),
            (None, false) => (open.account, "placement: opened as usual"),
        };
        tally.count(line);
        match *self.accounts.entry(without_slot(account)).or_insert(account) {
            first if first == account => Ok(()),
            first => Err(format!("one name has the accounts {first} and {account}")),
        }
    }
}

/// The id that the first step of an opening has reserved.
pub fn reserved_id(receipt: &Receipt) -> Option<AccountId> {
    let id = AccountId::from_u128(receipt.detail.get()).ok();
    id.filter(|_| receipt.code == OutcomeCode::WrongChain && !receipt.replay)
}
