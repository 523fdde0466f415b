//! Transactions on both kinds of chain, and reversals of their legs and of plain payments.

use tributary_chain::AccountStatus;
use tributary_chain::terms::{
    Funding, Purpose, Reversal, ReversedLeg, TRANSACTION_LEGS_MAX, Terms, TransactionLeg,
    TransactionTerms,
};
use tributary_routing::{route_account, routing_account};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, AssetId, Link, PaymentKind};

use super::KEYED;
use crate::archive::{Archive, ArchivedPayment};
use crate::cluster::other_institution;
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::customers::ledger_of;
use crate::workload::{FOR_POLICIES, OrderKind, Workload, asset_of, every_merchant, reference};

const FIRST_WITH_TRANSACTIONS: u64 = 9;
/// Share of orders that are of [`KINDS`].
const SHARE: Chance = Chance::percent(20);
const WITH_MISTAKE: Chance = Chance::percent(14);
const WRONG_SENDER: Chance = Chance::percent(3);
const LONGEST: Chance = Chance::percent(2);
const USUAL_LEGS_MAX: usize = 6;

const KINDS: [OrderKind; 6] = [
    (8, Workload::transaction),
    (6, Workload::reversal),
    (4, Workload::set_credit),
    (5, Workload::spend_on_credit),
    (3, Workload::lower_or_write_off),
    (1, Workload::open_beside),
];

impl Workload {
    pub(crate) fn draw_for_transactions(&mut self, context: &mut Context) -> Option<Order> {
        (context.scenario.passes_third_release() && self.prng.happens(SHARE)).then_some(())?;
        self.draw_from(&KINDS, context)
    }

    /// One in three begins with two legs on one hold.
    fn transaction(&mut self, context: &mut Context) -> Option<Order> {
        let hold = if self.prng.below(3) == 0 { self.some_hold(context) } else { None };
        let (account, sender, asset) = match hold {
            Some(hold) => (hold.debit, hold.credit, hold.asset),
            None => self.mostly_open_party(context).map(|it| (it, it, asset_of(it)))?,
        };
        let parties = self.parties_beside(account, asset, context);
        let is_longest = self.prng.happens(LONGEST);
        let count =
            if is_longest { TRANSACTION_LEGS_MAX } else { 1 + self.prng.index(USUAL_LEGS_MAX) };
        let (of_merchants, mut legs) = (self.some_funding(), Vec::new());
        for index in 0..count {
            if let Some(hold) = hold.filter(|_| index < 2) {
                let payee = self.one_of(&parties, |it| !it.is_user() && it.has_sponsor_of(sender));
                let amount = self.part_of(hold.amount);
                legs.push(leg(account, payee.unwrap_or(sender), amount, Funding::Hold(hold.id))?);
                continue;
            }
            let is_own = account.has_sponsor_of(sender) && (index == 0 || self.prng.below(2) == 0);
            let payer = if is_own {
                account
            } else {
                self.one_of(&parties, |it| it.has_sponsor_of(sender))?
            };
            let payee = self.one_of(&parties, |it| it != payer)?;
            let funding = if payer.is_user() { self.some_funding() } else { of_merchants };
            legs.push(leg(payer, payee, self.pence(1, if is_longest { 3 } else { 40 }), funding)?);
        }
        let first = self.prng.index(count);
        legs.rotate_left(first);
        self.transaction_order(context, TransactionTerms { account, legs, reversal: None }, asset)
    }

    /// Some race a refund of the same payment, and some have a stranger of their block as the anchor.
    fn reversal(&mut self, context: &mut Context) -> Option<Order> {
        let chosen = self.payment_to_reverse(&context.archive)?;
        let (paid, block) = (chosen.payment, chosen.all_of_block());
        let is_beside = |it: &&ArchivedPayment| {
            !it.receipt.replay && it.receipt.link() == chosen.receipt.link()
        };
        let parts =
            if is_part(chosen) { block.iter().filter(is_beside).collect() } else { vec![chosen] };
        // A block lists the submitted leg first.
        let anchor =
            if self.prng.below(8) == 0 { self.prng.pick(&block)? } else { *parts.first()? };
        let home = routing_account(anchor.payment.debit, anchor.payment.credit);
        let account = if home.is_user() { home } else { anchor.payment.credit };
        let (funding, is_whole) = (self.some_funding(), self.prng.below(2) == 0);
        let wanted = parts.iter().rev().filter(|it| {
            it.payment == paid || is_whole && it.payment.credit.has_sponsor_of(paid.credit)
        });
        let (mut legs, mut originals) = (Vec::new(), Vec::new());
        for part in wanted.take(USUAL_LEGS_MAX) {
            let (Payment { debit, credit, amount, .. }, proof) = (part.payment, part.proof()?);
            legs.push(leg(credit, debit, self.part_of(amount), funding)?);
            originals.push(ReversedLeg {
                record: proof.record,
                receipt: proof.receipt,
                path: proof.path,
                refunded_before: (self.prng.below(6) == 0).then_some(Amount::ZERO),
            });
        }
        let reversal = Some(Box::new(Reversal { anchor: anchor.proof()?, originals }));
        let transaction = TransactionTerms { account, legs, reversal };
        let order = self.transaction_order(context, transaction, paid.asset)?;
        match self.prng.below(4) {
            0 if paid.kind == PaymentKind::Payment => {
                self.planned.push_back(order);
                Some(self.refund_of(context, &paid, chosen.proof()?))
            }
            _ => Some(order),
        }
    }

    fn payment_to_reverse<'a>(&mut self, archive: &'a Archive) -> Option<&'a ArchivedPayment> {
        let Archive { paid, others, unpaid, lost, .. } = archive;
        let list = match self.prng.below(12) {
            0..3 if !lost.is_empty() => return self.prng.pick(lost),
            3 => return self.mostly_recent(unpaid),
            4..8 => paid,
            _ => others,
        };
        let wants_part = self.prng.below(2) == 0;
        let fits =
            |it: &&ArchivedPayment| it.receipt.code.is_committed() && is_part(it) == wants_part;
        self.mostly_recent(&Vec::from_iter(list.iter().filter(fits))).copied()
    }

    /// `None` until the chain of its account takes transactions.
    pub(super) fn transaction_order(
        &mut self,
        context: &Context,
        mut transaction: TransactionTerms,
        asset: AssetId,
    ) -> Option<Order> {
        let id = self.id(context);
        let submitted = |it: &TransactionTerms| {
            it.payments(id, asset, reference(id)).get(it.submitted()).copied()
        };
        let mut payment = submitted(&transaction)?;
        if self.prng.happens(WITH_MISTAKE) {
            self.spoil_transaction(context, &mut transaction)?;
            payment = submitted(&transaction).unwrap_or(payment);
        }
        has_version_9(transaction.account, context).then_some(())?;
        let escrow = transaction.legs.iter().find_map(|leg| match leg.funding {
            Funding::Hold(hold) => self.escrow_for(context, leg.payer, hold),
            Funding::Balance | Funding::Credit => None,
        });
        let mut institution = transaction.sender().institution();
        if self.prng.happens(WRONG_SENDER) {
            institution = other_institution(institution);
        }
        let key = self.prng.happens(KEYED).then(|| self.key());
        let mut terms = Terms::new(key, Purpose::Transaction(Box::new(transaction)));
        let is_for_policies = context.scenario.policies && self.prng.happens(FOR_POLICIES);
        terms.fee_max = is_for_policies.then(|| self.pence(0, 15));
        if let Some(escrow) = escrow {
            self.approve_for_escrow(&escrow, &payment, &mut terms, institution, context)?;
        } else if is_for_policies {
            self.approve(&payment, &mut terms, institution, context)?;
        }
        Some(Order { institution, ..self.order_with(context, &payment, terms) })
    }

    /// Breaks a rule of the form, or names a foreign payer, hold, chain or block.
    fn spoil_transaction(&mut self, context: &Context, terms: &mut TransactionTerms) -> Option<()> {
        let TransactionTerms { account, legs, reversal } = terms;
        legs.truncate(USUAL_LEGS_MAX);
        let mut last = legs.pop()?;
        match (self.prng.below(10), reversal) {
            (0, _) => {
                legs.clear();
                return Some(());
            }
            (1, _) => last.amount = Amount::new(*self.prng.pick(&[0, u128::MAX])?),
            (2, _) => (*account, _) = self.directory.some_merchant(&mut self.prng)?,
            (3, _) => *account = self.some_party()?,
            (4, _) => last.payer = self.some_party()?,
            (5, _) => last.funding = Funding::Hold(self.some_hold(context)?.id),
            (6, None) => legs.push(TransactionLeg { funding: Funding::Credit, ..last }),
            (6, Some(it)) => {
                legs.push(last);
                it.originals.push(it.originals.last()?.clone());
            }
            (7 | 8, Some(it)) => it.anchor = self.mostly_recent(&context.archive.paid)?.proof()?,
            _ => last.payee = self.some_party()?,
        }
        legs.push(last);
        Some(())
    }

    /// Mostly a customer, else a merchant.
    fn some_party(&mut self) -> Option<AccountId> {
        if self.prng.below(4) == 0 {
            return self.directory.some_merchant(&mut self.prng).map(|(account, _)| account);
        }
        let chain = self.directory.some_chain(&mut self.prng)?;
        self.directory.some_user(chain, &mut self.prng)
    }

    pub(super) fn mostly_open_party(&mut self, context: &Context) -> Option<AccountId> {
        self.some_party().filter(|it| is_open(*it, context)).or_else(|| self.some_party())
    }

    /// The open merchants with this asset, and such customers in the slot of a customer.
    pub(super) fn parties_beside(
        &self,
        account: AccountId,
        asset: AssetId,
        context: &Context,
    ) -> Vec<AccountId> {
        let users = self.directory.users().map(|(.., user)| user);
        let users = users.filter(|it| account.is_user() && it.slot() == account.slot());
        let all = every_merchant().chain(users);
        all.filter(|it| asset_of(*it) == asset && is_open(*it, context)).collect()
    }

    pub(super) fn one_of(
        &mut self,
        accounts: &[AccountId],
        fits: impl Fn(AccountId) -> bool,
    ) -> Option<AccountId> {
        self.prng.pick(&Vec::from_iter(accounts.iter().copied().filter(|it| fits(*it)))).copied()
    }

    fn some_funding(&mut self) -> Funding {
        if self.prng.below(3) == 0 { Funding::Credit } else { Funding::Balance }
    }
}

pub(super) fn leg(
    payer: AccountId,
    payee: AccountId,
    amount: Amount,
    funding: Funding,
) -> Option<TransactionLeg> {
    Some(TransactionLeg { label: "fare".parse().ok()?, payer, payee, amount, funding })
}

/// Whether the account's first chain has that version, and the chain to which it has moved.
pub(crate) fn has_version_9(account: AccountId, context: &Context) -> bool {
    let has_it = |chain| context.archive.version(chain) >= FIRST_WITH_TRANSACTIONS;
    context.scenario.passes_third_release()
        && has_it(route_account(account, &context.cluster.genesis.routes))
        && ledger_of(account, context).is_none_or(|it| has_it(it.chain()))
}

fn is_open(id: AccountId, context: &Context) -> bool {
    let status = match id.is_user() {
        true => ledger_of(id, context).and_then(|it| Some(it.account(&id)?.status)),
        false => {
            context.checks.ledger(context.cluster.hf).and_then(|it| Some(it.merchant(&id)?.status))
        }
    };
    status == Some(AccountStatus::Open)
}

fn is_part(payment: &ArchivedPayment) -> bool {
    matches!(payment.receipt.link(), Some(Link::PartOf(_)))
}
