//! Opening money: what an import creates for the accounts of its file.
//!
//! With `auto`, an account gets what its unpaid rows spend. The reference of that payment has a
//! digest of all rows that the account spends in the file, paid or not. It says that these rows need
//! no more money. So a file that repeats them and adds others, as a month does with its first week,
//! gets money only for the others, even if the first import was interrupted.

use anyhow::{Result, ensure};
use tributary_client::{AccountStatus, Amount, PaymentId};

use crate::accounts::Account;
use crate::import::{Import, State};
use crate::items::{Item, OPENING, content_of_row};
use crate::keys::{CHUNK_ITEMS, Kept};
use crate::rows::Party;

/// How much money an account gets before the rows of the file are submitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opening {
    /// What it has yet to spend in the file: a customer's payments, or a merchant's refunds. Then no
    /// row has to wait for money from another row.
    Auto,
    /// Once for the account, whatever the file.
    Fixed(Amount),
}

impl std::str::FromStr for Opening {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        if text == "auto" {
            return Ok(Self::Auto);
        }
        text.parse().map(Self::Fixed).map_err(|error| format!("{error}; or auto"))
    }
}

/// The opening money of one account.
#[derive(Debug, Clone, Copy, Default)]
pub struct Funding {
    /// The sum of the digests of the rows that it spends. `None` for a fixed amount.
    pub(crate) digest: Option<u128>,
    /// What its unpaid rows spend, or the fixed amount.
    pub(crate) needed: u128,
    /// The part of that for which money was created before.
    pub(crate) covered: u128,
    attempt: u16,
    open_id: Option<PaymentId>,
    pub is_created: bool,
}

impl Funding {
    pub const fn amount(&self) -> Amount {
        Amount::new(self.needed - self.covered)
    }
}

impl Import {
    pub(crate) async fn plan_funding(
        &mut self,
        customers: Opening,
        merchants: Opening,
    ) -> Result<()> {
        let start = |(party, account): (&Party, &Account)| {
            let takes_money =
                account.is_used && account.status.is_none_or(|it| it == AccountStatus::Open);
            match if party.is_merchant { merchants } else { customers } {
                Opening::Auto => Funding { digest: Some(0), ..Funding::default() },
                Opening::Fixed(amount) if takes_money => {
                    Funding { needed: amount.get(), ..Funding::default() }
                }
                Opening::Fixed(_) => Funding::default(),
            }
        };
        self.funding = self.rows.parties.iter().zip(&self.accounts).map(start).collect();
        let mut asked = Vec::new();
        for index in 0..self.rows.rows.len() {
            let (row, state) = (&self.rows.rows[index], self.states[index]);
            let (at, is_payable) =
                (row.payer(), state != State::Bad && self.obstacle(row).is_none());
            let Some(digest) = self.funding[at].digest.filter(|_| is_payable) else { continue };
            let content = content_of_row(row, self.rows.payment_reference(row), &self.accounts);
            self.funding[at].digest = Some(digest.wrapping_add(content.short()));
            self.funding[at].needed += if state == State::Unpaid { row.amount.get() } else { 0 };
            self.ask_later(&mut asked, at).await?;
        }
        for at in 0..self.funding.len() {
            if self.funding[at].digest.is_none() {
                self.ask_later(&mut asked, at).await?;
            }
        }
        self.ask(&mut asked).await?;
        self.count_first_release();
        self.count_former_readings().await
    }

    /// Asks whether an earlier import created what the account needs so far.
    async fn ask_later(&mut self, asked: &mut Vec<Item>, at: usize) -> Result<()> {
        let needed = self.funding[at].needed;
        if needed > 0 && self.accounts[at].exists() {
            asked.push(self.opening_of(at, Amount::new(needed)));
        }
        if asked.len() == CHUNK_ITEMS { self.ask(asked).await } else { Ok(()) }
    }

    /// The items of one account come in order, and the last one is that of the whole file.
    async fn ask(&mut self, asked: &mut Vec<Item>) -> Result<()> {
        let kept = self.keys.look_up(&self.client, asked).await?;
        for (item, kept) in asked.drain(..).zip(kept) {
            let funding = &mut self.funding[item.index];
            let entry = self.earlier.openings.get(&item.reference);
            let is_same = match (entry.filter(|entry| entry.outcome.is_some()), kept) {
                (Some(entry), _) => entry.content == item.content,
                (None, Kept::Paid(_)) => true,
                (None, Kept::Other(_)) => false,
                (None, Kept::Free(attempt)) => {
                    (funding.attempt, funding.open_id) = (attempt, entry.map(|entry| entry.id));
                    continue;
                }
            };
            // An automatic amount differs if some of its rows were paid since.
            ensure!(
                is_same || funding.digest.is_some(),
                "{}: an earlier import gave another amount; nothing was submitted",
                item.reference
            );
            funding.covered = item.payment.amount.get();
        }
        Ok(())
    }

    /// The first release created automatic amounts once for each file.
    fn count_first_release(&mut self) {
        if self.earlier.openings.is_empty() {
            return;
        }
        let file = self.rows.digest();
        for at in 0..self.funding.len() {
            let entry = self.earlier.openings.get(&self.opening_reference(at, &file));
            let funding = &mut self.funding[at];
            match entry.filter(|_| funding.digest.is_some()) {
                Some(entry) if entry.outcome.is_some() => funding.covered = funding.needed,
                // Under the same id, only one of the two payments can execute.
                Some(entry) => funding.open_id = funding.open_id.or(Some(entry.id)),
                None => {}
            }
        }
    }

    /// The payment that gives an account its opening money, if it gets any.
    pub(crate) fn opening(&self, at: usize) -> Option<Item> {
        let funding @ Funding { attempt, open_id, .. } = self.funding[at];
        let amount = Some(funding.amount()).filter(|amount| !amount.is_zero())?;
        Some(Item { attempt, open_id, ..self.opening_of(at, amount) })
    }

    fn opening_of(&self, at: usize, amount: Amount) -> Item {
        self.opening_for(at, self.funding[at].digest, amount)
    }

    pub(crate) fn opening_for(&self, at: usize, digest: Option<u128>, amount: Amount) -> Item {
        let purpose = digest.map_or_else(|| "once".to_owned(), |it| format!("{it:032x}"));
        let reference = self.opening_reference(at, &purpose);
        Item::of_opening(&self.client, (at, &self.accounts[at]), reference, amount)
    }

    fn opening_reference(&self, at: usize, purpose: &str) -> String {
        let party = &self.rows.parties[at];
        let side = if party.is_merchant { "merchant" } else { "customer" };
        [OPENING, side, "/", purpose, "/", party.name.as_str()].concat()
    }
}
