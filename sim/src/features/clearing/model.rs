//! Clearing on every chain: what institutions pay each other, and the shares that limit it.
//!
//! The model keeps no share and no reservation. It derives them from what is open:
//!
//! ```text
//! share = granted + received - paid - open holds, waiting refunds and unanswered transfers
//! ```
//!
//! The ledger chooses the orders for shares, and when a chain reports. The model makes the reports.

mod agent;
mod messages;
mod pause;
mod schemes;

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::clearing::Backing;
use tributary_routing::routing_account;
use tributary_types::OutcomeCode::{NoHeadroom, Unauthorized, UnknownCreditAccount};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AssetId, ChainId, InstitutionId, OutcomeCode, PaymentKind};

pub(crate) use self::messages::{Report, Scheme, ShareOrder};
pub(super) use self::schemes::Books;
use crate::model::chain::{Chain, Refused};
use crate::model::rules::PAYMENT_MAX;
use crate::model::terms::Hold;

/// An institution, or the supply of an asset.
pub(crate) type Party = Option<InstitutionId>;

#[derive(Debug, Clone, Default)]
pub(crate) struct Clearing {
    pub(crate) schemes: BTreeMap<AssetId, Scheme>,
    pub(crate) pause: pause::Pause,
    rows: BTreeMap<(AssetId, Party), Row>,
    /// The assets that institutions paid each other here before the count.
    uncounted: BTreeSet<AssetId>,
    /// This and the next field stay empty on a user chain.
    pub(super) books: BTreeMap<AssetId, Books>,
    opened: BTreeSet<ChainId>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Row {
    paid: Sum,
    received: Sum,
    /// By wires, by orders for shares, and by holds that moved.
    granted: i128,
    /// The answer to an order, until the next report.
    returned: Option<i128>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Sum {
    pub(crate) amount: i128,
    pub(crate) count: u64,
}

/// One party on one chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Figures {
    pub(crate) paid: Sum,
    pub(crate) received: Sum,
    pub(super) reserved: i128,
    pub(crate) share: i128,
}

impl Clearing {
    fn row(&mut self, asset: AssetId, party: Party) -> &mut Row {
        self.rows.entry((asset, party)).or_default()
    }

    pub(crate) fn issuer(&self, asset: AssetId) -> Option<InstitutionId> {
        let Backing::Issuer((issuer, _)) = self.schemes.get(&asset)?.backing else { return None };
        Some(issuer)
    }

    fn is_enforced(&self, asset: AssetId) -> bool {
        self.schemes.get(&asset).is_some_and(|it| it.is_enforced)
    }
}

impl Sum {
    const fn add(&mut self, amount: i128) {
        self.amount += amount;
        self.count += 1;
    }
}

impl Chain {
    pub(super) fn figures(&self, asset: AssetId, party: Party) -> Figures {
        let Row { paid, received, granted, .. } =
            self.clearing.rows.get(&(asset, party)).copied().unwrap_or_default();
        let refunds = self.proxies.values().flat_map(|it| &it.waiting);
        let pending = refunds
            .chain(self.in_transit.values().flatten())
            .chain(self.reserved_fees())
            .map(|it| (it, it.amount.get()));
        let open = pending.chain(self.terms.holds.values().map(|it| (&it.payment, it.rest)));
        let own = open.filter(|(it, _)| it.asset == asset && Some(it.debit.institution()) == party);
        let reserved =
            own.filter(|(it, _)| is_to_other(it)).map(|(_, amount)| counted(amount)).sum();
        Figures {
            paid,
            received,
            reserved,
            share: granted + received.amount - paid.amount - reserved,
        }
    }

    /// The last check of a payment, a hold, or all legs of a split. `line` counts its refusal.
    pub(crate) fn check_headroom(
        &mut self,
        legs: &[Payment],
        line: &'static str,
    ) -> Result<(), Refused> {
        let (first, issuer) = (&legs[0], self.clearing.issuer(legs[0].asset));
        let named =
            [first.debit, first.credit].into_iter().find(|it| it.class() == AccountClass::Issuer);
        if issuer.zip(named).is_some_and(|(issuer, named)| issuer != named.institution()) {
            return self.tally(Err((Unauthorized, "clearing: refused, not the issuer")));
        }
        if issuer.is_some() && first.kind == PaymentKind::Issue {
            self.check_share(
                first,
                None,
                counted(first.amount.get()),
                "clearing: no headroom, supply",
            )?;
        }
        let owed =
            legs.iter().filter(|it| is_to_other(it)).map(|it| counted(it.amount.get())).sum();
        if owed == 0 || !self.clearing.schemes.contains_key(&first.asset) {
            return Ok(());
        }
        let is_enforced = self.clearing.is_enforced(first.asset);
        if !self.version().has_clearing {
            return require(!is_enforced, NoHeadroom);
        }
        require(
            self.registry.institutions.contains_key(&first.credit.institution()),
            UnknownCreditAccount,
        )?;
        if is_enforced && issuer.is_none() {
            self.check_share(first, Some(first.debit.institution()), owed, line)?;
        }
        Ok(())
    }

    fn check_share(
        &mut self,
        payment: &Payment,
        party: Party,
        amount: i128,
        line: &'static str,
    ) -> Result<(), Refused> {
        let is_paused = party.is_some() && self.clearing.pause.has(payment.asset, party);
        if !is_paused && amount <= self.figures(payment.asset, party).share {
            return self.tally(Ok("clearing: within the share"));
        }
        self.postpone(payment);
        self.tally(Err((NoHeadroom, line)))
    }

    /// No payment overtakes one of its batch and its accounts that lacked headroom.
    pub(crate) fn check_turn(&mut self, payment: &Payment) -> Result<(), Refused> {
        if self.block.postponed.iter().all(|it| *it != payment.debit && *it != payment.credit) {
            return Ok(());
        }
        self.postpone(payment);
        self.block.seen.push("clearing: no headroom, behind another");
        Err(Refused { code: NoHeadroom, detail: 1 })
    }

    /// A payee of the same institution waits too, unless it is a proxy. An issuer never waits.
    pub(crate) fn postpone(&mut self, payment: &Payment) {
        let (Payment { debit, credit, .. }, postponed) = (*payment, &mut self.block.postponed);
        postponed.insert(routing_account(debit, credit));
        if !is_to_other(payment)
            && (debit.class(), credit.class()) != (AccountClass::User, AccountClass::Hf)
        {
            postponed.insert(credit);
        }
        postponed.retain(|it| it.class() != AccountClass::Issuer);
    }

    /// A payment is committed on the chain on which it began.
    pub(crate) fn count(&mut self, payment: &Payment) {
        let (asset, amount) = (payment.asset, counted(payment.amount.get()));
        match (payment.kind, self.clearing.issuer(asset)) {
            (PaymentKind::Issue, Some(_)) => self.clearing.row(asset, None).paid.add(amount),
            (PaymentKind::Redeem, Some(_)) => self.clearing.row(asset, None).received.add(amount),
            _ => {}
        }
        if is_to_other(payment) && self.version().has_clearing {
            self.clearing.row(asset, Some(payment.debit.institution())).paid.add(amount);
            self.clearing.row(asset, Some(payment.credit.institution())).received.add(amount);
        } else if is_to_other(payment) {
            self.clearing.uncounted.insert(asset);
        }
    }

    /// Under a scheme, holds take their headroom along. `sign` is 1 where they arrive, and -1 where they leave.
    pub(crate) fn move_headroom(&mut self, holds: &[Hold], sign: i128) {
        for Hold { payment, rest, .. } in holds {
            if is_to_other(payment) && self.clearing.schemes.contains_key(&payment.asset) {
                self.clearing.row(payment.asset, Some(payment.debit.institution())).granted +=
                    sign * counted(*rest);
                self.block.seen.push("clearing: a reservation moves");
            }
        }
    }
}

fn is_to_other(payment: &Payment) -> bool {
    payment.debit.institution() != payment.credit.institution()
}

/// Old rules allowed larger payments, which count as the largest one.
fn counted(amount: u128) -> i128 {
    amount.min(PAYMENT_MAX).cast_signed()
}

fn require(holds: bool, otherwise: OutcomeCode) -> Result<(), Refused> {
    holds.then_some(()).ok_or(otherwise.into())
}
