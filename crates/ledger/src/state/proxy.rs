//! A proxy is a merchant's account on one user chain.
//!
//! It has four totals that only grow. Its balance follows from them.

use std::slice::from_ref;

use prefetch_index::prefetch_index;
use serde::{Deserialize, Serialize};
use tributary_chain::Counters;
use tributary_chain::operation::{AccountStatus, FloatPolicy};
use tributary_types::{AccountId, Amount, AssetId, Domain, OutcomeCode, Position, canonical};

use crate::collections::queue::QueueCommitment;
use crate::collections::row::Row;
use crate::limits::PROXY_TOTAL_MAX;
use crate::refusal::Refusal;
use crate::view::ProxyView;

/// The *modes* are floats that no operation can set, and that rules before version 9 take for none.
/// With this one, the HF chain waits for the proxy's money.
pub(crate) const RECALLED: FloatPolicy =
    FloatPolicy { target: Amount::ZERO, low_mark: Amount::new(1) };
/// As [`RECALLED`], and the proxy may pay only what the HF chain grants, not its income.
pub(crate) const GRANTS_ONLY: FloatPolicy = FloatPolicy { low_mark: Amount::new(2), ..RECALLED };

pub(crate) fn is_mode(float: FloatPolicy) -> bool {
    float == RECALLED || float == GRANTS_ONLY
}

/// A merchant's account on this chain. A row of the proxies table. Rare parts are boxed, so a row
/// takes less than three cache lines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Proxy {
    /// The merchant's id.
    pub id: AccountId,
    pub asset: AssetId,
    pub status: AccountStatus,
    /// Whether the proxy changed since the last statement.
    pub unsettled: bool,
    /// Whether a fund request is due, but could not be sent yet.
    pub asking: bool,
    /// How much the proxy keeps at a settlement.
    pub float: FloatPolicy,
    /// Totals since the proxy was opened.
    pub counters: Counters,
    /// The position of the newest entry in its history.
    pub last: Position,
    /// The unanswered fund request.
    pub request: Option<Box<FundsRequested>>,
    /// The queue of refunds and payouts that wait for money.
    pub waiting: Option<Box<QueueCommitment>>,
}
canonical!(Proxy {
    id: AccountId,
    asset: AssetId,
    status: AccountStatus,
    unsettled: bool,
    asking: bool,
    float: FloatPolicy,
    counters: Counters,
    last: Position,
    request: Option<Box<FundsRequested>>,
    waiting: Option<Box<QueueCommitment>>,
});

/// An unanswered fund request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FundsRequested {
    pub amount: Amount,
    /// Number of currently waiting refunds that were already waiting when the request was sent. The
    /// reply decides these.
    pub covered: u64,
}
canonical!(FundsRequested { amount: Amount, covered: u64 });

impl Row for Proxy {
    const DOMAIN: Domain = Domain::Proxy;
    const ROWS_PER_PAGE: u32 = 256;

    fn id(&self) -> AccountId {
        self.id
    }

    fn prefetch(&self) {
        prefetch_index(from_ref(&self.id), 0);
        prefetch_index(from_ref(&self.counters.received), 0);
        prefetch_index(from_ref(&self.counters.swept), 0);
        prefetch_index(from_ref(&self.last), 0);
    }
}

impl Proxy {
    #[must_use]
    pub fn open(id: AccountId, asset: AssetId, status: AccountStatus, float: FloatPolicy) -> Self {
        Self {
            id,
            asset,
            status,
            unsettled: false,
            asking: false,
            float,
            counters: Counters::default(),
            last: Position::NONE,
            request: None,
            waiting: None,
        }
    }

    /// Never negative, because execution checks before every debit.
    #[must_use]
    pub fn balance(&self) -> Amount {
        self.counters.balance().unwrap_or(Amount::ZERO)
    }

    /// Whether it has no waiting refund, and no request that is open or due.
    pub(crate) const fn is_idle(&self) -> bool {
        self.request.is_none() && self.waiting.is_none() && !self.asking
    }

    /// The counters after a payment of `amount`.
    ///
    /// # Errors
    /// `amount_overflow`.
    #[inline(always)]
    pub(crate) fn after_payment(&self, amount: Amount) -> Result<Counters, Refusal> {
        self.counters_after(|counters| {
            counters.received = bounded(counters.received.checked_add(amount)?)?;
            counters.payments = counters.payments.checked_add(1)?;
            Some(())
        })
        .ok_or(OutcomeCode::AmountOverflow.into())
    }

    /// The counters after a refund or payout of `amount`.
    ///
    /// # Errors
    /// `insufficient_funds` with the balance; `amount_overflow`.
    pub(crate) fn after_refund(&self, amount: Amount) -> Result<Counters, Refusal> {
        let available = self.balance();
        if available < amount {
            return Err(Refusal::insufficient(available));
        }
        self.counters_after(|counters| {
            counters.refunded = counters.refunded.checked_add(amount)?;
            counters.payments = counters.payments.checked_add(1)?;
            Some(())
        })
        .ok_or(OutcomeCode::AmountOverflow.into())
    }

    /// The counters after money from the HF chain arrived. `None` if a total would be too large.
    pub(crate) fn after_fund(&self, granted: Amount) -> Option<Counters> {
        self.counters_after(|counters| {
            counters.funded = bounded(counters.funded.checked_add(granted)?)?;
            Some(())
        })
    }

    /// The counters after money was swept to the HF chain. `None` if a total would be too large.
    pub(crate) fn after_sweep(&self, swept: Amount) -> Option<Counters> {
        self.counters_after(|counters| {
            counters.swept = counters.swept.checked_add(swept)?;
            Some(())
        })
    }

    /// The changed counters. `None` if a sum over them overflows.
    #[inline(always)]
    fn counters_after(&self, change: impl FnOnce(&mut Counters) -> Option<()>) -> Option<Counters> {
        let mut counters = self.counters;
        change(&mut counters)?;
        counters.balance().map(|_| counters)
    }

    /// `waiting_amount` is the sum of the proxy's queue.
    #[must_use]
    pub(crate) fn view(&self, waiting_amount: Amount) -> ProxyView {
        ProxyView {
            account: self.id,
            asset: self.asset,
            status: self.status,
            float: if is_mode(self.float) { FloatPolicy::default() } else { self.float },
            counters: self.counters,
            balance: self.balance(),
            requested: self.request.as_ref().map(|request| request.amount),
            waiting: self.waiting.as_ref().map_or(0, |queue| queue.count),
            waiting_amount,
            unsettled: self.unsettled,
            last: self.last,
        }
    }
}

/// `None` if a proxy may not have received this much.
fn bounded(total: Amount) -> Option<Amount> {
    (total.get() <= PROXY_TOTAL_MAX).then_some(total)
}
