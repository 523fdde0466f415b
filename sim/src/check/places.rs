//! Each user account is live in exactly one place: on the chain that owns its slot, or on its way to
//! the next. No slot has two owners. Wherever an account is, it has the owner's key, the status and
//! the totals that the outcomes of all chains give.
//!
//! A receiver executes a hand-over only after the giver's state was checked, so the newest states of
//! all chains can be compared.

use std::collections::BTreeMap;

use tributary_chain::signers::{SignersChange, SignersOrder};
use tributary_chain::{AccountStatus, Action};
use tributary_ledger::{AccountView, Ledger};
use tributary_routing::{RouteTable, route_account};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, AssetId, ChainId, OutcomeCode, PublicKey, SlotRange};

use super::once_per_payer::Booking;
use crate::cluster::Cluster;
use crate::runtime::tally::Tally;

#[derive(Debug)]
pub struct Places {
    /// Each with its chain; `None` while it is in a channel.
    accounts: BTreeMap<AccountId, (Row, Option<ChainId>)>,
    /// The owner that the latest request for a reset would give each account.
    requested: BTreeMap<AccountId, PublicKey>,
    /// The table in the newest state of each chain.
    tables: BTreeMap<ChainId, RouteTable>,
    hf: ChainId,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Row {
    asset: AssetId,
    owner: Option<PublicKey>,
    status: AccountStatus,
    debits: u128,
    credits: u128,
}

impl Places {
    pub fn new(cluster: &Cluster) -> Self {
        let chains = cluster.chains.iter().chain(&cluster.planned);
        let tables = chains.map(|chain| (*chain, cluster.genesis.routes.clone())).collect();
        Self { accounts: BTreeMap::new(), requested: BTreeMap::new(), tables, hf: cluster.hf }
    }

    /// An operation was committed.
    pub fn operation(&mut self, action: &Action) {
        let reserved = if let Action::ReserveName(it) = action { Some(&it.open) } else { None };
        if let Some(open) = action.opening().or(reserved) {
            let (asset, owner, status) = (open.asset, open.owner, AccountStatus::Open);
            let row = Row { asset, owner, status, debits: 0, credits: 0 };
            self.accounts.entry(open.account).or_insert((row, None));
        } else if let Action::SetAccountStatus(set) = action {
            self.change(set.account, |it| it.status = set.status);
        } else if let Action::ChangeSigners(order) = action {
            self.change_owner(order);
        }
    }

    fn change_owner(&mut self, SignersOrder { account, change, .. }: &SignersOrder) {
        match change {
            SignersChange::Set(new) => self.change(*account, |it| it.owner = Some(new.owner())),
            SignersChange::RequestReset(it) => {
                _ = self.requested.insert(*account, it.signers.owner())
            }
            SignersChange::CompleteReset(_) => {
                let owner = self.requested.remove(account);
                self.change(*account, |it| it.owner = owner);
            }
            SignersChange::WithdrawReset(_) | SignersChange::ObjectToReset(_) => {
                self.requested.remove(account);
            }
        }
    }

    pub fn has_owner(&self, account: AccountId) -> bool {
        self.accounts.get(&account).is_some_and(|(row, _)| row.owner.is_some())
    }

    /// Fails if a payment or transaction was refused for an unknown account, and all are open somewhere.
    pub fn known(&self, legs: &[Payment], code: OutcomeCode) -> Result<(), String> {
        let unknown: fn(&Payment) -> AccountId = match code {
            OutcomeCode::UnknownDebitAccount => |it| it.debit,
            OutcomeCode::UnknownCreditAccount => |it| it.credit,
            _ => return Ok(()),
        };
        match legs.iter().map(|it| self.accounts.get(&unknown(it))).collect::<Option<Vec<_>>>() {
            Some(found) => Err(format!("{code} for {legs:?}, although there is {found:?}")),
            None => Ok(()),
        }
    }

    pub fn book(&mut self, payment: &Payment, booking: Booking) {
        let amount = payment.amount.get();
        if matches!(booking, Booking::Debit | Booking::DebitAndCredit) {
            self.change(payment.debit, |row| row.debits += amount);
        }
        if matches!(booking, Booking::Credit | Booking::DebitAndCredit) {
            self.change(payment.credit, |row| row.credits += amount);
        }
        if booking == Booking::Return {
            self.change(payment.debit, |row| row.credits += amount);
        }
    }

    /// Checks the slots in the newest state of a chain. Returns those that it has handed over, each
    /// with the receiver.
    pub fn slots(&mut self, ledger: &Ledger) -> Result<Vec<SlotRange>, String> {
        let (chain, routes) = (ledger.chain(), ledger.routes());
        let Some(known) = self.tables.get_mut(&chain).filter(|known| *known != routes) else {
            return Ok(Vec::new());
        };
        let before = own_slots(chain, &std::mem::replace(known, routes.clone()));
        let own = own_slots(chain, routes);
        let others = self.tables.iter().filter(|(other, _)| **other != chain);
        for theirs in others.flat_map(|(other, table)| own_slots(*other, table)) {
            if own.iter().any(|own| own.within(theirs).is_some()) {
                return Err(format!("chain {chain} owns slots of {theirs:?}"));
            }
        }
        Ok(routes.misplaced(&before).map(|(chain, slots)| SlotRange { chain, ..slots }).collect())
    }

    /// Checks the accounts in the newest state of a chain.
    pub fn accounts(&mut self, ledger: &Ledger, tally: &mut Tally) -> Result<(), String> {
        let chain = ledger.chain();
        for (account, (row, place)) in &mut self.accounts {
            let Some(found) = ledger.account(account) else {
                if route_account(*account, ledger.routes()) == chain {
                    return Err(format!("chain {chain} owns the slot of {account}, and lacks it"));
                }
                if place.take_if(|place| *place == chain).is_some() {
                    tally.count("growth: account moved");
                }
                continue;
            };
            if let Some(other) = place.replace(chain).filter(|other| *other != chain) {
                return Err(format!("{account} is live on chains {other} and {chain}"));
            }
            if Row::from(&found) != *row {
                return Err(format!("chain {chain} has {found:?}, the outcomes give {row:?}"));
            }
        }
        Ok(())
    }

    /// After all moves, every account is where the HF chain's table says.
    pub fn finish(&self) -> Result<(), String> {
        let routes = self.routes();
        let is_lost = |(account, (_, place)): &(&AccountId, &(Row, Option<ChainId>))| {
            *place != Some(route_account(**account, routes))
        };
        match self.accounts.iter().find(is_lost) {
            Some((account, (_, place))) => Err(format!("{account} is on {place:?} by {routes:?}")),
            None => Ok(()),
        }
    }

    /// The newest table of the HF chain.
    pub fn routes(&self) -> &RouteTable {
        &self.tables[&self.hf]
    }

    /// Has no effect for merchants and issuers.
    fn change(&mut self, account: AccountId, change: impl FnOnce(&mut Row)) {
        if let Some((row, _)) = self.accounts.get_mut(&account) {
            change(row);
        }
    }
}

impl From<&AccountView> for Row {
    fn from(view: &AccountView) -> Self {
        let AccountView { asset, owner, status, debits, credits, .. } = *view;
        Self { asset, owner, status, debits: debits.get(), credits: credits.get() }
    }
}

fn own_slots(chain: ChainId, table: &RouteTable) -> Vec<SlotRange> {
    table.user_ranges().iter().copied().filter(|range| range.chain == chain).collect()
}
