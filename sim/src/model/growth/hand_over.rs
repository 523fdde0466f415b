//! Slots leave one chain and arrive on the next.
//!
//! The giver's model packs all that the slots have. Whatever the ledger copies ahead and in whatever
//! order, the receiver must have exactly that when it gets the slots.

use std::collections::BTreeMap;

use tributary_routing::RouteTable;
use tributary_types::{AccountId, AssetId, ChainId, Position, SlotRange, TimeMs};

use super::Note;
use super::former_owners::FormerOwner;
use crate::features::compliance::model::Executed;
use crate::model::chain::Chain;
use crate::model::choices::Told;
use crate::model::credit::Line;
use crate::model::difference::{Difference, expect};
use crate::model::holder::Account;
use crate::model::terms::{Hold, Key, Refunded};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parcel {
    /// With the receiver.
    slots: SlotRange,
    accounts: Vec<(AccountId, Row)>,
    holds: Vec<Hold>,
    lines: Vec<(AccountId, Line)>,
    orders: BTreeMap<AccountId, Vec<Executed>>,
    keys: Vec<Key>,
    sums: Vec<Refunded>,
    owners: Vec<FormerOwner>,
    refund_cutoff: TimeMs,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Row {
    Account(Box<Account>),
    /// The name has its account under this id.
    Pointer(AssetId, AccountId),
}

impl Chain {
    /// Gives away the slots that the ledger's table no longer has. They must be the first of those
    /// that the HF chain ordered, and have no pending payment.
    pub(in crate::model) fn hand_over(&mut self, routes: &RouteTable) -> Result<(), Difference> {
        if *routes == self.shape.routes {
            return Ok(());
        }
        let slots = self.shape.giving.and_then(|(_, ordered)| {
            let last = ordered.slots().take_while(|it| routes.owns(ordered.chain, *it)).last()?;
            Some(SlotRange { last, ..ordered })
        });
        let Some(slots) = slots.filter(|it| self.shape.routes.with(&[*it]).as_ref() == Ok(routes))
        else {
            return Err(self.differs("the route table", &self.shape.routes, routes));
        };
        let refunded = self.proxies.values().flat_map(|it| &it.waiting).map(|it| it.credit);
        let mut pending = self.in_transit.values().flatten().map(|it| it.debit).chain(refunded);
        let pending = pending.find(|user| slots.has_user(*user));
        expect((self.id, self.block.height), "a pending user that leaves", &None, &pending)?;
        if self.awaits_greeting(slots.chain) {
            return Err(self.differs("slots for a chain that has not greeted", "stay", slots));
        }
        self.shape.has_given_slots = true;

        self.shape.left_sealed.extend(self.terms.sealed_slots().filter(|it| slots.contains(*it)));
        self.shape.parcel = Some(Parcel {
            slots,
            accounts: self.give_accounts(slots)?,
            holds: self.give_holds(slots),
            lines: self.credit_lines.extract_if(.., |id, _| slots.has_user(*id)).collect(),
            orders: self.give_orders(slots),
            keys: self.give_keys(slots),
            sums: self.give_sums(slots),
            owners: self.owners_of(slots),
            refund_cutoff: self.refund_cutoff_of(|other| other.within(slots).is_some()),
        });
        self.shape.routes = routes.clone();
        self.follow_slots();
        Ok(())
    }

    /// The chain owes their money to the receiver, and keeps the end of each history.
    fn give_accounts(&mut self, slots: SlotRange) -> Result<Vec<(AccountId, Row)>, Difference> {
        let pointers = self.pointers.extract_if(.., |id, _| slots.has_user(*id));
        let mut rows: Vec<_> = pointers.map(|(id, it)| (id, Row::Pointer(it.0, it.1))).collect();
        self.left.extend(rows.iter().map(|(id, _)| (*id, Position::NONE)));
        let accounts: BTreeMap<_, _> =
            self.accounts.extract_if(.., |id, _| slots.has_user(*id)).collect();
        for (id, account) in accounts {
            if !self.owe(slots.chain, account.asset, account.credits - account.debits) {
                return Err(self.differs("an account with too much money", "stays", id));
            }
            self.left.insert(id, account.last);
            rows.push((id, Row::Account(Box::new(account))));
        }
        Ok(rows)
    }

    /// The model's rows for a message with rows, or for the one that ends a hand-over.
    pub(super) fn note_of_rows(
        &mut self,
        to: ChainId,
        told: &Told,
    ) -> Result<Option<Note>, Difference> {
        let unexpected = self.differs(format!("a message to chain {to}"), "none", told);
        let giving = self.shape.giving.filter(|(_, slots)| slots.chain == to);
        let (_, slots) = giving.ok_or_else(|| unexpected.clone())?;
        let mut parcel = self.shape.parcel.take();
        let (keys, sums) = parcel.as_ref().map_or((&[][..], &[][..]), |it| (&it.keys, &it.sums));
        let note = match told {
            Told::Keys(rows) => Some(Note::Keys(slots, self.keys_to_send(rows, keys)?)),
            Told::Refunded(rows) => Some(Note::Refunded(self.sums_to_send(rows, sums)?)),
            Told::Accounts => parcel.as_mut().map(|it| Note::Accounts(it.accounts.split_off(0))),
            Told::Holds | Told::Escrows => parcel.as_mut().map(|it| {
                let is_sent =
                    |hold: &mut Hold| hold.escrow.is_some() == matches!(told, Told::Escrows);
                Note::Holds(it.holds.extract_if(.., is_sent).collect())
            }),
            Told::CreditLines => parcel.as_mut().map(|it| Note::CreditLines(it.lines.split_off(0))),
            Told::Orders => parcel.as_mut().map(|it| Note::Orders(std::mem::take(&mut it.orders))),
            Told::HandOver => {
                let sent = parcel.take().filter(|it| {
                    it.accounts.is_empty()
                        && it.holds.is_empty()
                        && it.orders.is_empty()
                        && it.lines.is_empty()
                });
                sent.map(|it| Note::HandOver(Box::new(it)))
            }
            _ => None,
        };
        (self.shape.parcel, self.shape.has_copied) = (parcel, true);
        note.map(Some).ok_or(unexpected)
    }

    pub(super) fn take_accounts(
        &mut self,
        source: ChainId,
        rows: &[(AccountId, Row)],
    ) -> Result<(), Difference> {
        for (id, row) in rows {
            let last = self.left.remove(id).unwrap_or(Position::NONE);
            match row {
                Row::Pointer(asset, placed) => _ = self.pointers.insert(*id, (*asset, *placed)),
                Row::Account(account) => {
                    if account.changed_keys.is_some() {
                        if !self.version().has_signers {
                            return Err(self.differs("signers under older rules", "none", id));
                        }
                        self.block.seen.push("signers: moved");
                    }
                    if account.counters.is_some() {
                        self.block.seen.push("policies: totals moved");
                    }
                    let owed =
                        self.be_owed(source, account.asset, account.credits - account.debits);
                    owed.ok_or_else(|| self.differs("the asset of an account", "known", id))?;
                    self.accounts.insert(*id, Account { last, ..Account::clone(account) });
                }
            }
        }
        Ok(())
    }

    pub(super) fn take_slots(&mut self, parcel: &Parcel) -> Result<(), Difference> {
        let slots = parcel.slots;
        self.check_arrived(&parcel.keys, &parcel.sums)?;
        let routes = self.shape.routes.with(&[slots]);
        self.shape.routes = routes.map_err(|error| self.differs("a group", "user slots", error))?;
        self.add_former_owners(&parcel.owners);
        let (own, floors) = (self.refund_cutoff(), &mut self.shape.refund_floors);
        floors.retain(|(old, floor)| *floor > own && old.within(slots) != Some(*old));
        floors.extend((parcel.refund_cutoff > own).then_some((slots, parcel.refund_cutoff)));
        let returned: Vec<_> =
            self.shape.left_sealed.extract_if(.., |it| slots.contains(*it)).collect();
        if self.terms.sealed_slots().any(|slot| returned.contains(&slot)) {
            self.block.seen.push("sealed: a slot returned to its old pages");
        }
        self.follow_slots();
        Ok(())
    }
}
