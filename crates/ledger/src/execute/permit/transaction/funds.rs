//! Runs the legs of a transaction on copies of the balances, and adds the loans that they need.
//!
//! Each leg must be covered in its turn, so no history shows a balance below zero.

use tributary_chain::AccountStatus;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode, PaymentKind, Reference};

use super::{Loan, Posting, TransactionPermit};
use crate::execute::permit::{Row, fits};
use crate::ledger::ChainState;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::account::credits_after;
use crate::state::proxy::GRANTS_ONLY;
use crate::user::UserChain;

/// One account of a transaction, after the legs so far.
pub(super) struct Purse {
    pub(super) id: AccountId,
    pub(super) row: Row,
    status: AccountStatus,
    kind: PurseKind,
    /// What is not held. A proxy starts with none: what it lacks is added to `from_float`.
    money: u128,
    pub(super) from_float: u128,
    pub(super) borrowed: u128,
    received: u128,
    paid: u128,
    /// Whether all that it pays asks for credit.
    on_credit: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PurseKind {
    /// Its balance and its debt are on this chain.
    Home,
    Proxy,
    /// A proxy whose income an order may block.
    GrantsOnly,
}

impl Purse {
    fn new(chain: &ChainState, core: &Core, id: AccountId, row: Row) -> Self {
        let (status, kind, money) = match (chain, row) {
            (_, Row::Account(row) | Row::Control(row)) => {
                (core.accounts.row(row).status, PurseKind::Home, core.unheld(row).get())
            }
            (ChainState::Hf(hf), Row::Proxy(row)) => {
                let merchant = hf.merchants.row(row);
                (merchant.status, PurseKind::Home, merchant.available().get())
            }
            (ChainState::User(user), Row::Proxy(row)) => {
                let proxy = user.proxies.row(row);
                let is_under_order = proxy.float == GRANTS_ONLY;
                let kind = if is_under_order { PurseKind::GrantsOnly } else { PurseKind::Proxy };
                (proxy.status, kind, 0)
            }
        };
        let (from_float, borrowed, received, paid, on_credit) = (0, 0, 0, 0, true);
        Self { id, row, status, kind, money, from_float, borrowed, received, paid, on_credit }
    }

    fn debt(&self, core: &Core) -> Amount {
        Amount::new(core.debt_of(self.row.number(), self.id).get() + self.borrowed)
    }

    /// For a payer that lacks money. A closed merchant can spend what it has, but cannot borrow.
    fn check_borrower(&self, on_credit: bool) -> Result<(), Refusal> {
        let is_closed = self.status == AccountStatus::Closed;
        ensure(!(on_credit && is_closed), OutcomeCode::DebitAccountClosed)
    }

    /// A proxy's money is checked after the last leg.
    fn check_free(&self, core: &Core, need: u128) -> Result<(), Refusal> {
        if self.kind != PurseKind::Home {
            return Ok(());
        }
        let unblocked = core.compliance.restrictions.unblocked(self.id, Amount::new(self.money));
        let free = unblocked.checked_sub(self.debt(core)).unwrap_or_default();
        if need > free.get() { Err(Refusal::insufficient(free)) } else { Ok(()) }
    }
}

impl TransactionPermit<'_> {
    /// The place of the account's purse.
    fn purse(&mut self, chain: &ChainState, core: &Core, id: AccountId, row: Row) -> usize {
        self.purses.iter().position(|it| it.id == id).unwrap_or_else(|| {
            self.purses.push(Purse::new(chain, core, id, row));
            self.purses.len() - 1
        })
    }

    /// The places of the payer's and the payee's purse.
    fn purses_of(&mut self, chain: &ChainState, core: &Core, leg: Posting<'_>) -> (usize, usize) {
        let Posting { payment, rows: (from, to), .. } = leg;
        (self.purse(chain, core, payment.debit, from), self.purse(chain, core, payment.credit, to))
    }

    pub(super) fn check_funds(&mut self, chain: &ChainState, core: &Core) -> Result<(), Refusal> {
        self.purses.reserve(self.postings.len() + 1);
        // The order of the purses decides which merchant a refusal names. Lenders come last.
        let places =
            (0..self.postings.len()).map(|it| self.purses_of(chain, core, self.postings[it]));
        let places: Vec<_> = places.collect();
        for (place, (payer, payee)) in places.into_iter().enumerate() {
            let leg = self.postings[place];
            let need = leg.payment.amount.get().saturating_add(self.fees_due_with(place));
            if !leg.is_held
                && let Err(short) = self.purses[payer].check_free(core, need)
            {
                self.purses[payer].check_borrower(leg.on_credit)?;
                let loan = self.loan(core, leg, &self.purses[payer], need).ok_or(short)?;
                // A debtor may have the money, which only a leg on credit can spend.
                if !loan.amount.is_zero() {
                    self.lend(chain, core, loan, place).ok_or(short)?;
                }
            }
            self.apply(leg, (payer, payee), need);
        }
        Ok(())
    }

    /// Adds a loan for the posting at `before`. `None` if the lender cannot pay it.
    fn lend(
        &mut self,
        chain: &ChainState,
        core: &Core,
        loan: Payment,
        before: usize,
    ) -> Option<()> {
        let (from, lender) = chain.find_party(core, loan.debit, None)?;
        let (to, borrower) = chain.find_party(core, loan.credit, None)?;
        // The bank has taken the top-up back already, so a freeze does not stop the loan for it.
        let borrower = if self.pays_issuer { borrower.unfrozen() } else { borrower };
        core.check_parties(&loan, Some(lender), Some(borrower)).ok()?;
        core.may_lend(&loan, lender.status).then_some(())?;
        let (rows, amount) = ((from, to), loan.amount.get());
        let posting = Posting { payment: &loan, rows, is_held: false, on_credit: false };
        let (payer, payee) = self.purses_of(chain, core, posting);
        self.purses[payer].check_free(core, amount).ok()?;
        self.apply(posting, (payer, payee), amount);
        self.purses[payee].borrowed += amount;
        self.loans.push(Loan { before, payment: loan, rows });
        Some(())
    }

    /// A payer's fees are due with its last leg that has no hold.
    fn fees_due_with(&self, place: usize) -> u128 {
        let payer = self.postings[place].payment.debit;
        let fees = self.writes.fees().filter(|fee| fee.debit == payer);
        let sum = fees.fold(0, |sum: u128, fee| sum.saturating_add(fee.amount.get()));
        let pays = |it: &Posting<'_>| it.payment.debit == payer && !it.is_held;
        if sum > 0 && self.postings.iter().rposition(pays) == Some(place) { sum } else { 0 }
    }

    /// `None` if the leg asks for no credit, or its payer has too little.
    fn loan(&self, core: &Core, leg: Posting<'_>, borrower: &Purse, need: u128) -> Option<Payment> {
        if !leg.on_credit {
            return None;
        }
        let (credit, money, debt) = (borrower.id, Amount::new(borrower.money), borrower.debt(core));
        let (debit, amount) = core.loan_for(credit, Amount::new(need), money, debt)?;
        let kind = if credit.is_user() { PaymentKind::Payout } else { PaymentKind::Transfer };
        let id = self.id.leg(u16::try_from(self.postings.len() + self.loans.len()).ok()?);
        let (asset, reference) = (leg.payment.asset, Reference([0; 16]));
        Some(Payment { id, kind, debit, credit, asset, amount, reference })
    }

    /// Takes `need` from the payer, and gives the leg's amount to the payee.
    fn apply(&mut self, leg: Posting<'_>, (payer, payee): (usize, usize), need: u128) {
        let payer = &mut self.purses[payer];
        payer.paid = payer.paid.saturating_add(need);
        if !leg.is_held {
            payer.from_float += need.saturating_sub(payer.money);
            payer.money = payer.money.saturating_sub(need);
            payer.on_credit &= leg.on_credit;
        }
        let (payee, amount) = (&mut self.purses[payee], leg.payment.amount.get());
        payee.received += amount;
        if payee.kind != PurseKind::GrantsOnly {
            payee.money = payee.money.saturating_add(amount);
        }
    }

    /// Checks that no total overflows with all legs, loans and fees.
    pub(super) fn check_totals(&mut self, chain: &ChainState, core: &Core) -> Result<(), Refusal> {
        let fees: Vec<_> = self.writes.fees().map(|fee| (fee.credit, fee.amount.get())).collect();
        for (merchant, amount) in fees {
            let found = chain.find_party(core, merchant, None);
            let (row, _) = found.ok_or(OutcomeCode::UnknownCreditAccount)?;
            let place = self.purse(chain, core, merchant, row);
            self.purses[place].received = self.purses[place].received.saturating_add(amount);
        }
        for purse in &self.purses {
            let received = Amount::new(purse.received);
            let (can_receive, debits) = match (chain, purse.row) {
                (ChainState::User(user), Row::Proxy(row)) => {
                    let proxy = user.proxies.row(row);
                    (proxy.after_payment(received).is_ok(), proxy.counters.refunded)
                }
                (ChainState::Hf(hf), Row::Proxy(row)) => {
                    let merchant = hf.merchants.row(row);
                    (credits_after(merchant.credits, received).is_ok(), merchant.debits)
                }
                (_, Row::Account(row) | Row::Control(row)) => {
                    let account = core.accounts.row(row);
                    (account.credits_after(received).is_ok(), account.debits)
                }
            };
            let debits = debits.checked_add(Amount::new(purse.paid));
            fits(debits.filter(|_| can_receive || received.is_zero()))?;
        }
        Ok(())
    }

    /// Every proxy that has too little claims its money, so that a repetition succeeds. While one serves
    /// another order, those with a greater id claim nothing. So two orders rarely wait for each other.
    ///
    /// # Errors
    /// `float_too_low`, with the first merchant whose last claim was granted too little, if any.
    /// `debit_account_closed` if that one is closed and asks for credit.
    pub(super) fn check_floats(
        &self,
        user: &mut UserChain,
        core: &mut Core,
    ) -> Result<(), Refusal> {
        let (mut short, mut exhausted) = (Vec::new(), None::<&Purse>);
        for purse in self.purses.iter().filter(|it| it.from_float > 0) {
            let (number, need) = (purse.row.number(), Amount::new(purse.from_float));
            let (proxy, on_credit) = (user.proxies.row(number), purse.on_credit);
            let lacks_money = proxy.waiting.is_some() || proxy.balance() < need;
            if lacks_money || core.lacks_grant(proxy, need, on_credit) {
                if exhausted.is_none() && core.is_exhausted(purse.id, need, on_credit) {
                    exhausted = Some(purse);
                }
                short.push((purse, core.serves_other(proxy, need, on_credit)));
            }
        }
        let first_busy = short.iter().filter_map(|(it, is_busy)| is_busy.then_some(it.id)).min();
        for &(purse, is_busy) in &short {
            // One that serves another order only asks for its float.
            if is_busy || first_busy.is_none_or(|first| purse.id < first) {
                let wanted = (purse.row.number(), Amount::new(purse.from_float));
                user.claim(core, wanted, purse.on_credit);
            }
        }
        exhausted.map_or(Ok(()), |it| it.check_borrower(it.on_credit))?;
        let detail = Amount::new(exhausted.map_or(0, |it| it.id.get()));
        if short.is_empty() {
            Ok(())
        } else {
            Err(Refusal { code: OutcomeCode::FloatTooLow, detail })
        }
    }
}
