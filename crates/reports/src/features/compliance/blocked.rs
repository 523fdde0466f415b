//! What regulators have blocked of an account, and what it owes. The ledger keeps both apart from
//! accounts, so every view of a status or of available money passes here.

use std::slice::from_ref;

use futures_util::future::{BoxFuture, join};
use serde::Serialize;
use serde_json::{Value, json};
use tributary_client::compliance::Restriction;
use tributary_client::{
    AccountId, AccountStatus, Amount, AskError, AssetId, Balance, Client, CreditLine, MerchantView,
};

use crate::word;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Blocked {
    pub orders: Restriction,
    pub credit: Option<CreditSummary>,
    /// The rules have credit lines, but a router or node is too old to read them.
    pub is_debt_unknown: bool,
}

/// A credit line, as views of its account show it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct CreditSummary {
    pub lender: AccountId,
    pub limit: Amount,
    pub debt: Amount,
    pub written_off: Amount,
}

impl From<&CreditLine> for CreditSummary {
    fn from(line: &CreditLine) -> Self {
        let CreditLine { lender, limit, debt, written_off, .. } = *line;
        Self { lender, limit, debt, written_off }
    }
}

impl Blocked {
    pub fn read(client: &Client, account: AccountId) -> BoxFuture<'_, Result<Self, AskError>> {
        Box::pin(async move {
            let lines = client.credit_lines(from_ref(&account));
            let (found, lines) = join(client.compliance().account(account), lines).await;
            let orders = match found {
                // Older programs have no orders.
                Err(AskError::Refused(_)) => Restriction::default(),
                found => found?.map(|it| it.restriction).unwrap_or_default(),
            };
            Ok(Self::with_lines(vec![orders], lines)?.remove(0))
        })
    }

    /// One for each account.
    pub fn read_all<'a>(
        client: &'a Client,
        accounts: &'a [AccountId],
    ) -> BoxFuture<'a, Result<Vec<Self>, AskError>> {
        Box::pin(async move {
            let lines = client.credit_lines(accounts);
            let (orders, lines) = join(client.compliance().restrictions(accounts), lines).await;
            Self::with_lines(orders?, lines)
        })
    }

    fn with_lines(
        orders: Vec<Restriction>,
        lines: Result<Vec<Option<CreditLine>>, AskError>,
    ) -> Result<Vec<Self>, AskError> {
        let is_debt_unknown = matches!(lines, Err(AskError::Refused(_)));
        let mut lines = if is_debt_unknown { Vec::new() } else { lines? }.into_iter();
        let all = orders.into_iter().map(|orders| {
            let credit = lines.next().flatten().as_ref().map(CreditSummary::from);
            Self { orders, credit, is_debt_unknown }
        });
        Ok(all.collect())
    }

    /// Whether no order is in force. The account can still have a debt.
    pub fn is_nothing(self) -> bool {
        self.orders == Restriction::default()
    }

    /// `None` if it is unknown.
    pub fn debt(self) -> Option<Amount> {
        (!self.is_debt_unknown).then(|| self.credit.map_or(Amount::ZERO, |it| it.debt))
    }

    /// A blocked account counts as frozen, as it does for payments.
    pub const fn status(self, set_by_institution: AccountStatus) -> AccountStatus {
        match set_by_institution {
            AccountStatus::Open if self.orders.is_blocked => AccountStatus::Frozen,
            status => status,
        }
    }

    /// What the orders and the debt leave of this money.
    pub fn available(self, money: Balance) -> Balance {
        let debt = self.debt().unwrap_or_default();
        let rest = money.minus(self.orders.amount.into()).minus(debt.into());
        if self.orders.is_blocked || rest.is_negative() { Amount::ZERO.into() } else { rest }
    }

    /// For output only: the float no longer follows from the result's sums.
    pub fn merchant(self, view: &MerchantView) -> MerchantView {
        let (status, available) = (self.status(view.status), self.orders.unblocked(view.available));
        let available = available.checked_sub(self.debt().unwrap_or_default()).unwrap_or_default();
        MerchantView { status, available, ..view.clone() }
    }

    /// The status and the debt, for people.
    pub fn describe(self, status: AccountStatus, client: &Client, asset: AssetId) -> String {
        let (status, amount) = (word(self.status(status)), client.money(self.orders.amount, asset));
        let status = match self.orders.is_blocked {
            true => format!("{status}, blocked by a regulator"),
            false if self.is_nothing() => status,
            false => format!("{status}, {amount} blocked by a regulator"),
        };
        match self.debt() {
            None => format!("{status}, debt unknown: upgrade the router"),
            Some(debt) if debt.is_zero() => status,
            Some(debt) => format!("{status}, owes {}", client.money(debt, asset)),
        }
    }

    /// Adds `debt`, any `credit_line`, and `is_blocked` and `blocked_amount` while an order is in force.
    pub fn add_to(self, object: &mut Value) {
        object["debt"] = json!(self.debt());
        if let Some(line) = self.credit {
            object["credit_line"] = json!(line);
        }
        if !self.is_nothing() {
            object["is_blocked"] = json!(self.orders.is_blocked);
            object["blocked_amount"] = json!(self.orders.amount);
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_client::{AccountClass, InstitutionId, Slot};

    use super::*;

    #[test]
    fn owed_money_is_not_available_and_an_unknown_debt_is_not_zero() {
        let (name, slot) = ("loans".parse().unwrap(), Slot::new(1).unwrap());
        let lender = AccountId::named(AccountClass::Hf, InstitutionId::new(1), &name, slot);
        for row in [[0, 30, 60], [50, 30, 10], [50, 41, 0]] {
            let [amount, debt, available] = row.map(Amount::new);
            let line = CreditSummary { lender, limit: debt, debt, written_off: Amount::ZERO };
            let orders = Restriction { is_blocked: false, amount };
            let blocked = Blocked { orders, credit: Some(line), is_debt_unknown: false };
            assert_eq!(blocked.available(Amount::new(90).into()), Balance::from(available));
            assert_eq!(blocked.is_nothing(), amount.is_zero());
        }
        for (lines, debt) in
            [(Ok(vec![None]), Some("0")), (Err(AskError::Refused("old".into())), None)]
        {
            let mut object = json!({});
            Blocked::with_lines(vec![Restriction::default()], lines).unwrap()[0]
                .add_to(&mut object);
            assert_eq!(object, json!({ "debt": debt }));
        }
    }

    #[test]
    fn blocked_money_is_not_available_and_a_blocked_account_is_not_open() {
        use AccountStatus::{Closed, Frozen, Open};
        for (is_blocked, amount, status, available) in [
            (false, 0, Open, 90),
            (false, 80, Open, 10),
            (false, u128::MAX, Open, 0),
            (true, 0, Frozen, 0),
        ] {
            let orders = Restriction { is_blocked, amount: Amount::new(amount) };
            let blocked = Blocked { orders, ..Blocked::default() };
            assert_eq!([Open, Closed].map(|it| blocked.status(it)), [status, Closed]);
            assert_eq!(blocked.available(Amount::new(90).into()), Amount::new(available).into());
        }
    }
}
