//! For a dry run: what would become of each row, by the accounts as they are now.

use anyhow::Result;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tributary_client::{Balance, OutcomeCode};

use crate::import::{Import, READS_MAX, State};
use crate::items::Original;

impl Import {
    pub(crate) async fn expect_outcomes(&mut self) -> Result<()> {
        let mut spends = vec![false; self.accounts.len()];
        self.unpaid().for_each(|(_, row)| spends[row.payer()] = true);
        let reads = stream::iter(spends.into_iter().enumerate()).map(|it| self.available(it));
        let mut money: Vec<Balance> = reads.buffered(READS_MAX).try_collect().await?;
        for (money, funding) in money.iter_mut().zip(&mut self.funding) {
            *money = money.plus(funding.amount().into());
            funding.is_created = true;
        }
        for (index, row) in self.rows.rows.iter().enumerate() {
            if self.states[index] != State::Unpaid {
                continue;
            }
            let rest = money[row.payer()].minus(row.amount.into());
            let is_unpaid = |at: usize| self.states[at] != State::Final(OutcomeCode::Committed);
            let code = match (self.originals.get(&index), self.obstacle(row)) {
                (Some(Original::Index(at)), _) if is_unpaid(*at) => OutcomeCode::NotRefundable,
                (_, Some(code)) => code,
                _ if rest.is_negative() => OutcomeCode::InsufficientFunds,
                _ => {
                    money[row.payer()] = rest;
                    money[row.payee()] = money[row.payee()].plus(row.amount.into());
                    OutcomeCode::Committed
                }
            };
            self.states[index] = State::Final(code);
        }
        Ok(())
    }

    /// The money of an account, if it matters.
    async fn available(&self, (at, spends): (usize, bool)) -> Result<Balance> {
        let (client, account) = (&self.client, &self.accounts[at]);
        let money = if !spends || !account.exists() {
            None
        } else if self.rows.parties[at].is_merchant {
            let report = client.merchant(account.id).await?;
            report.map(|it| it.balance_when_settled())
        } else if self.keys.exist() {
            client.holds(account.id, None).await?.map(|holds| holds.value.available)
        } else {
            client.account(account.id).await?.map(|found| found.value.balance)
        };
        Ok(money.unwrap_or(Balance::ZERO))
    }
}
