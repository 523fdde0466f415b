//! The sums that explain a merchant's balance.

use serde::Serialize;
use tributary_ledger::{Balance, MerchantView};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId};

use crate::accounts::MerchantReport;

/// Where a merchant's money came from and went to, in minor units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct MerchantTotals {
    /// From customers.
    pub received: Balance,
    /// To customers.
    pub refunded: Balance,
    /// To the issuer and to other merchants.
    pub paid_out: Balance,
    /// From the issuer, such as opening money, and from other merchants.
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

    /// Received − refunded − paid out + paid in.
    #[must_use]
    pub fn sum(&self) -> Balance {
        self.received.minus(self.refunded).minus(self.paid_out).plus(self.paid_in)
    }

    pub(crate) fn add(&mut self, merchant: AccountId, payment: &Payment) {
        let total = match (payment.debit.class(), payment.credit.class()) {
            (AccountClass::User, _) => &mut self.received,
            (_, AccountClass::User) => &mut self.refunded,
            _ if payment.debit == merchant => &mut self.paid_out,
            _ => &mut self.paid_in,
        };
        *total = total.plus(payment.amount.into());
    }
}

impl MerchantReport {
    /// Payments less refunds that are final on the user chains and not in the balance yet.
    #[must_use]
    pub fn on_its_way(&self) -> Balance {
        let counters = self.proxies.iter().map(|proxy| proxy.value.counters);
        let committed: Balance = counters.map(|it| Balance::of(it.received, it.refunded)).sum();
        let settled = &self.merchant.value;
        committed.minus(Balance::of(settled.received, settled.refunded))
    }
}
