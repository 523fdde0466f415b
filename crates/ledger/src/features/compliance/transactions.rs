//! Applies the policies to a transaction.
//!
//! Each account is tested once with all that it pays, and once with all that it receives. So no limit is
//! avoided by cutting an amount into legs.

use tributary_chain::policy::rule::Tested;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode};

use super::checks::{PolicyWrites, refuse};
use super::fees::DueFees;
use super::profiles::Periods;
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Token;
use crate::ledger::ChainState;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::user::UserChain;

/// As [`PolicyWrites`], with the fees of several payers.
#[derive(Debug, Default)]
pub(crate) struct TransactionWrites {
    periods: Vec<(u32, Periods)>,
    due: Vec<DueFees>,
}

impl From<PolicyWrites> for TransactionWrites {
    fn from(PolicyWrites { periods, fees }: PolicyWrites) -> Self {
        Self { periods, due: fees.into_iter().collect() }
    }
}

impl TransactionWrites {
    pub(crate) fn fees(&self) -> impl Iterator<Item = &Payment> {
        self.due.iter().flat_map(|due| &due.fees).map(|(fee, _)| fee)
    }
}

impl ChainState {
    /// `legs` are those without a hold, and `outcomes` counts all legs and possible loans. The caller
    /// checks the funds and the headroom of the fees.
    pub(crate) fn transaction_policies(
        &self,
        token: Token,
        core: &Core,
        block: &Block,
        context: &PaymentContext<'_>,
        legs: &[Payment],
        outcomes: usize,
    ) -> Result<TransactionWrites, Refusal> {
        let mut writes = TransactionWrites::default();
        let (mut approvals, mut fee_sum) = (Vec::new(), 0_u128);
        for paid in grouped_by(legs, |leg| leg.debit) {
            let customer = self.customer(core, paid[0].debit);
            let (ruling, periods) = match customer {
                Some((user, row)) => user.rule_on(core, block.time, Tested::Payer, &paid, row),
                None => (core.rule_on_merchant(&paid), None),
            };
            refuse(ruling.refusal, OutcomeCode::PolicyRefused)?;
            if let Some((user, row)) = customer.filter(|_| !ruling.fees.is_empty()) {
                fee_sum = fee_sum.saturating_add(ruling.fee_sum().get());
                core.check_fee_maximum(context, row, Amount::new(fee_sum))?;
                let cause = Payment { debit: paid[0].debit, ..*context.payment };
                let before = (outcomes, writes.fees().count());
                writes.due.push(user.due_fees(
                    core,
                    block,
                    (&cause, row),
                    &ruling,
                    before,
                    None,
                )?);
            }
            writes.periods.extend(customer.map(|(_, row)| row).zip(periods));
            approvals.extend(ruling.approvals);
        }
        for income in grouped_by(legs, |leg| leg.credit) {
            self.income_policies(token, core, block, context, &income, &mut writes)?;
        }
        core.check_approvals(context, &approvals, block.time)?;
        Ok(writes)
    }

    /// Tests the account that all these legs pay, if it is a customer.
    pub(crate) fn income_policies(
        &self,
        _: Token,
        core: &Core,
        block: &Block,
        context: &PaymentContext<'_>,
        income: &[Payment],
        writes: &mut TransactionWrites,
    ) -> Result<(), Refusal> {
        let payee = income[0].credit;
        let Some((user, row)) = self.customer(core, payee) else { return Ok(()) };
        let (ruling, periods) = user.rule_on(core, block.time, Tested::Payee, income, row);
        writes.periods.extend(periods.map(|it| (row, it)));
        // Only the payee's institution learns the rule.
        let is_own = context.institution == payee.institution();
        refuse(ruling.refusal, OutcomeCode::CreditAccountFrozen)
            .map_err(|it| if is_own { it } else { it.code.into() })
    }

    fn customer(&self, core: &Core, account: AccountId) -> Option<(&UserChain, u32)> {
        match self {
            Self::User(user) if account.is_user() => {
                core.accounts.find(account).map(|row| (&**user, row))
            }
            _ => None,
        }
    }
}

impl UserChain {
    /// All periods come first, because a fee changes those of its payer.
    #[inline]
    pub(crate) fn write_for_transaction(
        &mut self,
        token: Token,
        core: &mut Core,
        block: &mut Block,
        TransactionWrites { periods, due }: TransactionWrites,
    ) {
        self.write_periods_and_fees(token, core, block, PolicyWrites { periods, fees: None });
        due.iter().for_each(|fees| self.book_fees(token, core, block, fees));
    }
}

/// The legs of each account, in the order of its first one.
fn grouped_by(legs: &[Payment], account: fn(&Payment) -> AccountId) -> Vec<Vec<Payment>> {
    let mut groups: Vec<Vec<Payment>> = Vec::new();
    for leg in legs {
        match groups.iter_mut().find(|group| account(&group[0]) == account(leg)) {
            Some(group) => group.push(*leg),
            None => groups.push(vec![*leg]),
        }
    }
    groups
}
