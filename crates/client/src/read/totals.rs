//! The sums that explain a merchant's balance. The gateway, the pages and the command line show
//! these, and compute none of their own.

use serde::Serialize;
use tributary_ledger::{Balance, MerchantView, ProxyView};
use tributary_types::{AccountId, Amount};
use tributary_wire::history::HistoryTotals;
use tributary_wire::query::HistoryEntry;

use crate::{AsOf, MerchantReport};

/// The two parts of a merchant's settled balance, in minor units.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct MerchantFunds {
    /// What can be withdrawn or transferred now, unless the merchant is frozen or a regulator's order
    /// [restricts](crate::compliance::Compliance::restrictions) it.
    pub available: Balance,
    /// What is on the user chains, for refunds and payouts.
    pub float: Balance,
}

impl MerchantFunds {
    /// Needs only the HF chain's view of the merchant.
    #[must_use]
    pub fn of(merchant: &MerchantView) -> Self {
        let available = Balance::from(merchant.available);
        Self { available, float: merchant.balance.minus(available) }
    }
}

/// Where a merchant's money came from and went to, in minor units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct MerchantTotals {
    /// Payments of customers. [`Self::of`] also counts what merchants pay it in customers' transactions.
    pub received: Balance,
    /// Refunds and payouts. [`Self::of`] also counts what it pays merchants in customers' transactions.
    pub refunded: Balance,
    /// Withdrawals, and transfers to other merchants.
    pub paid_out: Balance,
    /// Deposits, such as opening money, and transfers from other merchants.
    pub paid_in: Balance,
}

impl MerchantTotals {
    /// The settled totals since the merchant was opened. Their [`sum`](Self::sum) is its balance.
    #[must_use]
    pub fn of(merchant: &MerchantView) -> Self {
        // The account's debits and credits also count what it exchanged with its own proxies.
        let proxies = || merchant.chains.iter();
        let swept = proxies().map(|proxy| Balance::from(proxy.counters.swept)).sum();
        let sent = proxies().map(|proxy| Balance::from(proxy.funds_sent)).sum();
        Self {
            received: merchant.received.into(),
            refunded: merchant.refunded.into(),
            paid_out: Balance::from(merchant.debits).minus(sent),
            paid_in: Balance::from(merchant.credits).minus(swept),
        }
    }

    /// Received − refunded.
    #[must_use]
    pub fn net(&self) -> Balance {
        self.received.minus(self.refunded)
    }

    /// Received − refunded − paid out + paid in.
    #[must_use]
    pub fn sum(&self) -> Balance {
        self.net().minus(self.paid_out).plus(self.paid_in)
    }
}

/// The sums of a merchant's movements by their kind, in minor units. None is negative.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct MovementSums {
    /// From customers.
    pub payments: Balance,
    /// To customers, naming a payment.
    pub refunds: Balance,
    /// To customers, naming no payment.
    pub payouts: Balance,
    /// To the issuer.
    pub withdrawals: Balance,
    /// From the issuer.
    pub deposits: Balance,
    /// From other merchants.
    pub transfers_in: Balance,
    /// To other merchants.
    pub transfers_out: Balance,
}

impl MovementSums {
    /// Counts an entry of the merchant's history.
    pub fn add(&mut self, merchant: AccountId, entry: &HistoryEntry) {
        let mut one = HistoryTotals::default();
        one.add(merchant, &entry.payment, &entry.receipt);
        *self = self.plus(&one);
    }

    pub(crate) fn plus(self, more: &HistoryTotals) -> Self {
        let plus = |sum: Balance, more| sum.plus(Amount::new(more).into());
        Self {
            payments: plus(self.payments, more.payments),
            refunds: plus(self.refunds, more.refunds),
            payouts: plus(self.payouts, more.payouts),
            withdrawals: plus(self.withdrawals, more.withdrawals),
            deposits: plus(self.deposits, more.deposits),
            transfers_in: plus(self.transfers_in, more.transfers_in),
            transfers_out: plus(self.transfers_out, more.transfers_out),
        }
    }

    /// The same money in the four totals that the chains keep.
    #[must_use]
    pub fn totals(&self) -> MerchantTotals {
        MerchantTotals {
            received: self.payments,
            refunded: self.refunds.plus(self.payouts),
            paid_out: self.withdrawals.plus(self.transfers_out),
            paid_in: self.deposits.plus(self.transfers_in),
        }
    }
}

/// What is final on one user chain and not in the merchant's balance yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unsettled {
    /// Payments of customers, in minor units.
    pub received: Balance,
    /// Refunds and payouts, in minor units.
    pub refunded: Balance,
    /// The number of the proxy's payments that are not settled.
    pub payments: u64,
}

impl Unsettled {
    /// This chain's part of [`MerchantReport::on_its_way`].
    #[must_use]
    pub fn on_its_way(&self) -> Balance {
        self.received.minus(self.refunded)
    }
}

impl MerchantReport {
    /// What can be withdrawn now: the balance less the [float](Self::float).
    #[must_use]
    pub fn available(&self) -> Balance {
        MerchantFunds::of(&self.merchant.value).available
    }

    /// The part of the balance that is on the user chains, for refunds and payouts.
    #[must_use]
    pub fn float(&self) -> Balance {
        MerchantFunds::of(&self.merchant.value).float
    }

    /// Payments less refunds that are final on the user chains and not in the balance yet.
    #[must_use]
    pub fn on_its_way(&self) -> Balance {
        let counters = self.proxies.iter().map(|proxy| proxy.value.counters);
        let committed: Balance = counters.map(|it| Balance::of(it.received, it.refunded)).sum();
        let settled = &self.merchant.value;
        committed.minus(Balance::of(settled.received, settled.refunded))
    }

    /// The balance once all that is [on its way](Self::on_its_way) has arrived.
    #[must_use]
    pub fn balance_when_settled(&self) -> Balance {
        self.merchant.value.balance.plus(self.on_its_way())
    }

    /// What is on its way from one of the [proxies](Self::proxies).
    #[must_use]
    pub fn unsettled(&self, proxy: &AsOf<ProxyView>) -> Unsettled {
        let known = self.merchant.value.chains.iter().find(|it| it.chain == proxy.chain);
        let (settled, now) =
            (known.map(|it| it.counters).unwrap_or_default(), proxy.value.counters);
        Unsettled {
            received: Balance::of(now.received, settled.received),
            refunded: Balance::of(now.refunded, settled.refunded),
            payments: now.payments.saturating_sub(settled.payments),
        }
    }

    /// The refunds and payouts that wait for the merchant's money. `None` if none waits.
    #[must_use]
    pub fn waiting(&self) -> Option<Balance> {
        let proxies = || self.proxies.iter().map(|proxy| &proxy.value);
        let sum = proxies().map(|it| Balance::from(it.waiting_amount)).sum();
        proxies().any(|it| it.waiting > 0).then_some(sum)
    }
}
