//! The payments that a chain makes by itself: repayments, and loans for the claims of proxies.

use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, Domain, Link, PaymentId, PaymentKind, Receipt, Reference, TimeMs,
};

use super::NEVER;
use crate::execute::block::Block;
use crate::execute::party::PartyRow as _;
use crate::execute::permit::Permit;
use crate::execute::permit::hf::HfPermit;
use crate::hf::HfChain;
use crate::ledger::ChainState;
use crate::limits::{
    LATE_OUTCOMES_WITH_FEES_MAX, REPAYMENT_PAUSE_MS, REPAYMENT_RETRY_MS, REPAYMENTS_PER_BLOCK_MAX,
};
use crate::state::Core;

impl ChainState {
    /// Runs after the batches of every block.
    pub(crate) fn collect_debts(&mut self, core: &mut Core, block: &mut Block) {
        let waiting = if let Self::User(user) = self { user.waiting_refunds } else { 0 };
        for _ in 0..REPAYMENTS_PER_BLOCK_MAX {
            let Some(&(due, account)) = core.credit.queue.first() else { return };
            if block.time < due || !has_room(block, waiting) {
                return;
            }
            let next = self.collect(core, block, account);
            let next = next.unwrap_or_else(|| block.time.plus_ms(REPAYMENT_PAUSE_MS));
            core.credit.change(account, |line| line.due = next);
        }
    }

    /// Repays what the account can, and returns when to try again. `None` if it cannot be tried now.
    fn collect(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        account: AccountId,
    ) -> Option<TimeMs> {
        // A line arrives before the holds of its account, and before the hand-over.
        core.check_slot(account).ok()?;
        let (id, row) = (unused_id(core, block, account)?, self.borrower_row(core, account)?);
        let (lender, debt) = core.credit.lines.get(account.get()).map(|it| (it.lender, it.debt))?;
        let (asset, money) = match self {
            Self::User(_) => (core.accounts.row(row).asset, core.unheld(row)),
            Self::Hf(hf) => (hf.merchants.row(row).asset, hf.merchants.row(row).available()),
        };
        let amount = debt.min(core.compliance.restrictions.unblocked(account, money));
        let (repayment, mut repaid) = (payment(id, (account, lender), asset, amount), Amount::ZERO);
        if !amount.is_zero()
            && let Some(receipt) = self.book_repayment(core, block, row, &repayment)
        {
            core.record_added_leg(block, &repayment, Link::Repayment(id), receipt);
            core.credit.change(account, |line| {
                line.debt = Amount::new(debt.get() - amount.get());
                line.booked_at = line.booked_at.max(block.time);
            });
            repaid = amount;
        }
        if repaid == debt {
            core.credit.debtors.unmark(row);
        }
        // The end of a regulator's order is no income, so only a retry finds that money.
        Some(if repaid < debt.min(money) { block.time.plus_ms(REPAYMENT_RETRY_MS) } else { NEVER })
    }

    /// `None` if the lender's proxy has not arrived, or a total would overflow.
    fn book_repayment(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        payer: u32,
        repayment: &Payment,
    ) -> Option<Receipt> {
        match self {
            Self::User(user) => {
                let has_asset = |row: &u32| user.proxies.row(*row).asset == repayment.asset;
                let rows = (payer, user.proxies.find(repayment.credit).filter(has_asset)?);
                let permit = Permit::for_forced(user, core, block, repayment, rows).ok()?;
                Some(user.book(core, block, permit))
            }
            Self::Hf(hf) => {
                let rows = (payer, hf.merchants.find(repayment.credit)?);
                let position = block.late_position();
                let permit = HfPermit::for_forced(hf, rows, repayment.amount, position).ok()?;
                Some(hf.book(core, permit))
            }
        }
    }
}

impl HfChain {
    /// Lends a merchant what it lacks of `need`. It may then spend that much, whatever it owes.
    ///
    /// Returns `None` if it gets no credit. Then nothing is changed.
    pub(crate) fn lend_for_claim(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        number: u32,
        need: Amount,
    ) -> Option<()> {
        let merchant = self.merchants.row(number);
        let (account, debt) = (merchant.id, core.debt_of(number, merchant.id));
        let (lender, amount) = core.loan_for(account, need, merchant.available(), debt)?;
        if amount.is_zero() {
            return Some(());
        }
        let (id, row) = (unused_id(core, block, account)?, self.merchants.find(lender)?);
        let loan = payment(id, (lender, account), merchant.asset, amount);
        let payer = self.merchants.row(row);
        core.check_parties(&loan, Some(payer.party()), Some(merchant.party())).ok()?;
        payer.debits_after(core, amount).ok()?;
        if !core.may_lend(&loan, payer.status) || !has_room(block, 0) {
            return None;
        }
        let permit =
            HfPermit::for_forced(self, (row, number), amount, block.late_position()).ok()?;
        let receipt = self.book(core, permit);
        core.record_added_leg(block, &loan, Link::Loan(id), receipt);
        core.add_debt(number, account, amount, block.time);
        Some(())
    }
}

/// Whether the block can take another late outcome, beside those of all waiting refunds.
const fn has_room(block: &Block, waiting_refunds: u64) -> bool {
    block.late_count() as u64 + waiting_refunds < LATE_OUTCOMES_WITH_FEES_MAX
}

/// The id of the block's next late outcome. `None` if a sender has guessed and used it.
fn unused_id(core: &Core, block: &Block, borrower: AccountId) -> Option<PaymentId> {
    let hash = Domain::Terms.hash_value(&((core.rules.chain, block.late_position()), borrower));
    let id = PaymentId::of_bits(block.time, hash.short());
    core.window.content_of(id).is_none().then_some(id)
}

fn payment(
    id: PaymentId,
    (debit, credit): (AccountId, AccountId),
    asset: AssetId,
    amount: Amount,
) -> Payment {
    let kind = PaymentKind::between(debit, credit);
    Payment { id, kind, debit, credit, amount, asset, reference: Reference([0; 16]) }
}
