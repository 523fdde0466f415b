//! Institutions set, lower and write off credit lines. Borrowers spend up to their limits, and beyond.

use tributary_chain::Action;
use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms, WriteOff};
use tributary_chain::operation::{FloatPolicy, OpenMerchant, SetFloat};
use tributary_chain::terms::{Funding, TransactionTerms};
use tributary_ledger::CreditLine;
use tributary_routing::route_account;
use tributary_types::{AccountId, Amount, PaymentKind};

use super::transactions::{has_version_9, leg};
use crate::cluster::{BANK, other_institution};
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::accounts::MERCHANTS_MAX;
use crate::workload::customers::ledger_of;
use crate::workload::{Directory, Workload, asset_of};

const LIMIT_PENCE_MAX: u64 = 300;
const LENDER_PENCE: u64 = 1_000;
const WRONG_LENDER: Chance = Chance::percent(6);
const WRONG_SENDER: Chance = Chance::percent(4);

impl Workload {
    /// The lender is opened and gets money first. A merchant gives up its float.
    pub(super) fn set_credit(&mut self, context: &mut Context) -> Option<Order> {
        let account = self.mostly_open_party(context).filter(|it| has_version_9(*it, context))?;
        let (hf, is_wrong) = (context.cluster.hf, self.prng.happens(WRONG_LENDER));
        let fits = |it: AccountId| {
            it != account && it.has_sponsor_of(account) && asset_of(it) == asset_of(account)
        };
        let mut merchants = (0..MERCHANTS_MAX).filter_map(Directory::merchant);
        let (lender, name) = match is_wrong {
            true => self.directory.some_merchant(&mut self.prng)?,
            false => merchants.find(|it| fits(it.0))?,
        };
        let (asset, sponsor) = (asset_of(lender), lender.institution());
        let float = |pence| FloatPolicy { target: Amount::new(pence), low_mark: Amount::ZERO };
        if context.checks.ledger(hf)?.merchant(&lender).is_none() {
            let open = OpenMerchant { account: lender, name, asset, float: float(100) };
            return Some(self.operation(context, hf, sponsor, Action::OpenMerchant(open)));
        }
        if !account.is_user() && !is_wrong {
            let action = Action::SetFloat(SetFloat { account, float: float(0) });
            let order = self.operation(context, hf, sponsor, action);
            self.planned.push_back(order);
        }
        let terms = CreditTerms { lender, limit: self.pence(1, LIMIT_PENCE_MAX) };
        let set = self.credit_order(context, account, CreditChange::Set(terms));
        self.planned.push_back(set);
        let issuer = AccountId::issuer(BANK, asset, hf);
        let issue = self.payment(context, PaymentKind::Issue, issuer, lender, LENDER_PENCE);
        Some(self.order(context, &issue))
    }

    /// A customer pays more than its balance. A merchant pays a merchant, or a customer through its proxy.
    pub(super) fn spend_on_credit(&mut self, context: &mut Context) -> Option<Order> {
        let payer = self.some_line(context, |_| true)?.account;
        let found = ledger_of(payer, context).and_then(|it| it.account(&payer));
        let balance = found.map_or(0, |it| it.credits.get().saturating_sub(it.debits.get()));
        let (asset, near) = (
            asset_of(payer),
            if payer.is_user() { payer } else { self.mostly_open_party(context)? },
        );
        let parties = self.parties_beside(near, asset, context);
        let customer = self.one_of(&parties, |it| it.is_user() && !payer.is_user());
        let payee = customer.or_else(|| self.one_of(&parties, |it| it != payer))?;
        let most = if payer.is_user() { LIMIT_PENCE_MAX / 4 } else { LIMIT_PENCE_MAX };
        let funding = if self.prng.below(8) == 0 { Funding::Balance } else { Funding::Credit };
        let mut legs = Vec::new();
        for own in [balance, 0].into_iter().take(1 + self.prng.index(2)) {
            legs.push(leg(payer, payee, Amount::new(own + self.pence(1, most).get()), funding)?);
        }
        let account = if payee.is_user() { payee } else { payer };
        self.transaction_order(context, TransactionTerms { account, legs, reversal: None }, asset)
    }

    pub(super) fn lower_or_write_off(&mut self, context: &mut Context) -> Option<Order> {
        let kind = self.prng.below(8);
        let line = self.some_line(context, |it| kind == 0 || !it.debt.is_zero())?;
        let (lender, amount) = (line.lender, self.part_of(line.debt));
        let change = match kind {
            0 | 1 => CreditChange::Set(CreditTerms { lender, limit: amount }),
            2 => CreditChange::WriteOff(WriteOff { amount, written_off_before: amount }),
            _ => CreditChange::WriteOff(WriteOff { amount, written_off_before: line.written_off }),
        };
        Some(self.credit_order(context, line.account, change))
    }

    fn credit_order(
        &mut self,
        context: &Context,
        account: AccountId,
        change: CreditChange,
    ) -> Order {
        let chain = route_account(account, &context.cluster.genesis.routes);
        let own = account.institution();
        let sender = if self.prng.happens(WRONG_SENDER) { other_institution(own) } else { own };
        self.operation(
            context,
            chain,
            sender,
            Action::ChangeCredit(ChangeCredit { account, change }),
        )
    }

    fn some_line<'a>(
        &mut self,
        context: &'a Context,
        fits: impl Fn(&CreditLine) -> bool,
    ) -> Option<&'a CreditLine> {
        let ledgers = context.checks.predicted.ledgers().values();
        let mut lines: Vec<_> =
            ledgers.flat_map(|it| it.credit_lines()).filter(|it| fits(it)).collect();
        lines.sort_by_key(|it| it.account);
        self.prng.pick(&lines).copied()
    }
}
