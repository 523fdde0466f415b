//! What regulators have blocked of an account. The ledger keeps orders apart from accounts, so every
//! view of a status or of available money passes here.

use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use tributary_client::compliance::Restriction;
use tributary_client::{
    AccountId, AccountStatus, Amount, AskError, AssetId, Balance, Client, MerchantView,
};

use crate::word;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Blocked(pub Restriction);

impl Blocked {
    pub fn read(client: &Client, account: AccountId) -> BoxFuture<'_, Result<Self, AskError>> {
        Box::pin(async move {
            match client.compliance().account(account).await {
                // Older programs have no orders.
                Err(AskError::Refused(_)) => Ok(Self::default()),
                found => Ok(Self(found?.map(|it| it.restriction).unwrap_or_default())),
            }
        })
    }

    /// One for each account.
    pub fn read_all<'a>(
        client: &'a Client,
        accounts: &'a [AccountId],
    ) -> BoxFuture<'a, Result<Vec<Self>, AskError>> {
        Box::pin(async move {
            Ok(client.compliance().restrictions(accounts).await?.into_iter().map(Self).collect())
        })
    }

    pub fn is_nothing(self) -> bool {
        self == Self::default()
    }

    /// A blocked account counts as frozen, as it does for payments.
    pub const fn status(self, set_by_institution: AccountStatus) -> AccountStatus {
        match set_by_institution {
            AccountStatus::Open if self.0.is_blocked => AccountStatus::Frozen,
            status => status,
        }
    }

    /// What the orders leave of this money.
    pub fn available(self, money: Balance) -> Balance {
        let rest = money.minus(self.0.amount.into());
        if self.0.is_blocked || rest.is_negative() { Amount::ZERO.into() } else { rest }
    }

    /// For output only: the float no longer follows from the result's sums.
    pub fn merchant(self, view: &MerchantView) -> MerchantView {
        let (status, available) = (self.status(view.status), self.0.unblocked(view.available));
        MerchantView { status, available, ..view.clone() }
    }

    /// The status for people.
    pub fn describe(self, status: AccountStatus, client: &Client, asset: AssetId) -> String {
        let (status, amount) = (word(self.status(status)), client.money(self.0.amount, asset));
        match self.0.is_blocked {
            true => format!("{status}, blocked by a regulator"),
            false if self.is_nothing() => status,
            false => format!("{status}, {amount} blocked by a regulator"),
        }
    }

    /// Adds `is_blocked` and `blocked_amount` while an order is in force.
    pub fn add_to(self, object: &mut Value) {
        if !self.is_nothing() {
            object["is_blocked"] = json!(self.0.is_blocked);
            object["blocked_amount"] = json!(self.0.amount);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocked_money_is_not_available_and_a_blocked_account_is_not_open() {
        use AccountStatus::{Closed, Frozen, Open};
        for (is_blocked, amount, status, available) in [
            (false, 0, Open, 90),
            (false, 80, Open, 10),
            (false, u128::MAX, Open, 0),
            (true, 0, Frozen, 0),
        ] {
            let blocked = Blocked(Restriction { is_blocked, amount: Amount::new(amount) });
            assert_eq!([Open, Closed].map(|it| blocked.status(it)), [status, Closed]);
            assert_eq!(blocked.available(Amount::new(90).into()), Amount::new(available).into());
        }
    }
}
