//! Two regulators block, seize and lift. They do not look whom they supervise, and their orders are repeated,
//! altered and badly signed.

use tributary_chain::compliance::ComplianceChange;
use tributary_chain::operation::SetStatus;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::regulator::{self, Measure, OrderName, Regulator, SignedOrder};
use tributary_chain::{AccountStatus, Action};
use tributary_ledger::Ledger;
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery, ComplianceView};
use tributary_routing::route_account;
use tributary_types::{AccountClass, AccountId, Amount, PaymentKind};

use super::{in_force, name, plan_us};
use crate::archive::UPGRADED;
use crate::cluster::{BANK, SHOPS};
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::{Chance, Prng};
use crate::workload::customers::ledger_of;
use crate::workload::{Workload, asset_of};

const REGULATORS: [&str; 2] = ["agency", "court"];
const VALID_MS: u64 = 5_000;
/// In one round, each block in force is to be lifted. So most accounts can pay most of the time.
const LIFTS: Chance = Chance::percent(25);
const REPEATS: Chance = Chance::percent(25);
const EVADES: Chance = Chance::percent(30);
const SEIZES_HELD: Chance = Chance::percent(40);
/// It is so small that few rules refuse it.
const PAYOUT_PENCE: u64 = 40;
/// An order has expired, has the name of an earlier one, or seizes for any merchant.
const ERRS: Chance = Chance::percent(8);

impl Workload {
    /// The court supervises both institutions. The agency's powers come and go.
    pub(super) fn appointments(
        &self,
        view: &ComplianceView,
        context: &Context,
    ) -> Vec<ComplianceChange> {
        let mut plan =
            Prng::new(context.scenario.seed).fork_nth("agency", context.now_us / plan_us(context));
        let powers = [vec![], vec![BANK], vec![BANK], vec![SHOPS]];
        let powers = [powers[plan.index(powers.len())].clone(), vec![BANK, SHOPS]];
        let wanted = (0..).zip(powers).map(|(number, institutions)| Regulator {
            name: name(REGULATORS[number]),
            signers: self.customers.two_of_three(number),
            institutions,
        });
        let is_due = |new: &Regulator| {
            let present = view.regulators.iter().find(|it| it.name == new.name);
            present.map_or(!new.institutions.is_empty(), |it| it != new)
        };
        wanted.filter(is_due).map(ComplianceChange::Appoint).collect()
    }

    pub(super) fn regulators_orders(&mut self, hf: &Ledger, context: &Context) -> Vec<Order> {
        if in_force(hf).regulators.is_empty() {
            return Vec::new();
        }
        let (mut signed, mut orders) = (Vec::new(), Vec::new());
        for block in blocks(context) {
            if self.prng.happens(EVADES) {
                orders.extend(self.evade(&block, context));
            }
            if self.prng.happens(LIFTS) {
                let own = usize::from(block.name.regulator != name(REGULATORS[0]));
                let regulator = if self.prng.below(3) == 0 { 1 - own } else { own };
                signed.extend(self.sign_order(
                    regulator,
                    block.account,
                    Measure::Lift(block.name),
                    context,
                ));
            }
        }
        for (account, measure) in self.some_measure().into_iter().chain(self.seize_held(context)) {
            let regulator = self.prng.index(3).min(1);
            signed.extend(self.sign_order(regulator, account, measure, context));
        }
        if self.prng.happens(REPEATS) {
            signed.extend(self.prng.pick(&self.officers.signed).cloned());
        }
        orders.extend(signed.into_iter().filter_map(|it| self.submit_order(it, hf, context)));
        orders
    }

    /// A customer's sponsor closes the account. A merchant orders a payout that needs its money on the HF chain.
    fn evade(&mut self, block: &regulator::Order, context: &Context) -> Option<Order> {
        let (account, chain) = (block.account, self.directory.some_chain(&mut self.prng)?);
        if account.class() == AccountClass::User {
            let close = SetStatus { account, status: AccountStatus::Closed };
            let home = route_account(account, &context.cluster.genesis.routes);
            let close = Action::SetAccountStatus(close);
            return Some(self.operation(context, home, account.institution(), close));
        }
        let payee = self.directory.some_user_with(asset_of(account), chain, &mut self.prng)?;
        let payout = self.payment(context, PaymentKind::Payout, account, payee, PAYOUT_PENCE);
        Some(self.order(context, &payout))
    }

    fn submit_order(
        &mut self,
        signed: SignedOrder,
        hf: &Ledger,
        context: &Context,
    ) -> Option<Order> {
        let account = signed.order.account;
        (ledger_of(account, context).unwrap_or(hf).rules().version > UPGRADED).then_some(())?;
        let (chain, sender) =
            (route_account(account, &context.cluster.genesis.routes), self.some_sender());
        Some(self.operation(context, chain, sender, Action::Enforce(Box::new(signed))))
    }

    fn some_measure(&mut self) -> Option<(AccountId, Measure)> {
        let (merchant, _) = self.directory.some_merchant(&mut self.prng)?;
        let account = if self.prng.below(2) == 0 { merchant } else { self.some_customer()? };
        let amount = match self.prng.below(20) {
            0..4 => return Some((account, Measure::Block)),
            4..10 => return Some((account, Measure::BlockAmount(self.pence(1, 4_000)))),
            10 | 11 => *self.prng.pick(&[Amount::ZERO, Amount::new(u128::MAX)])?,
            _ => self.pence(1, 60),
        };
        let fitting = self.receiver_for(account).filter(|_| !self.prng.happens(ERRS));
        Some((account, Measure::Seize { amount, to: fitting.unwrap_or(merchant) }))
    }

    /// More than the payer of an open hold has free.
    fn seize_held(&mut self, context: &Context) -> Option<(AccountId, Measure)> {
        self.prng.happens(SEIZES_HELD).then_some(())?;
        context.archive.holds.iter().rev().find_map(|hold| {
            let (payer, ledger) = (hold.payment.debit, ledger_of(hold.payment.debit, context)?);
            let (rest, account) =
                (ledger.hold(payer, hold.payment.id)?.remaining, ledger.account(&payer)?);
            let amount = Amount::new(
                (account.credits.get() - account.debits.get()).saturating_sub(rest.get() / 2),
            );
            Some((payer, Measure::Seize { amount, to: self.receiver_for(payer)? }))
        })
    }

    fn receiver_for(&self, account: AccountId) -> Option<AccountId> {
        self.directory.merchants().map(|(it, _)| it).find(|it| {
            *it != account && it.has_sponsor_of(account) && asset_of(*it) == asset_of(account)
        })
    }

    fn sign_order(
        &mut self,
        regulator: usize,
        account: AccountId,
        measure: Measure,
        context: &Context,
    ) -> Option<SignedOrder> {
        let id = name(&format!("case-{}", self.officers.signed.len()));
        let mut order = regulator::Order {
            name: OrderName { regulator: name(REGULATORS[regulator]), id },
            account,
            measure,
            document: DocumentFingerprint::from_bytes(self.prng.bytes()),
            expires: context.true_time().plus_ms(VALID_MS),
        };
        if self.prng.happens(ERRS) {
            order.expires = order.expires.minus_ms(2 * VALID_MS);
        } else if self.prng.happens(ERRS) {
            let earlier = self.prng.pick(&self.officers.signed)?.order;
            (order.account, order.name.id) = (earlier.account, earlier.name.id);
        }
        let signers = self.customers.two_of_three(regulator);
        let signatures = self.sign(&signers, 2, &order.signing_hash(&context.cluster.hash))?;
        self.officers.signed.push(SignedOrder { order, signatures });
        self.officers.signed.last().cloned()
    }
}

/// The orders in force on all chains.
fn blocks(context: &Context) -> Vec<regulator::Order> {
    let mut all = Vec::new();
    for ledger in context.archive.chain_ids().filter_map(|it| context.checks.ledger(it)) {
        let query = ComplianceQuery::Orders { from: None };
        if let ComplianceAnswer::Orders(page) = ledger.read_compliance(Viewer::Auditor, &query) {
            all.extend(page.orders.iter().filter(|it| it.is_in_force()).map(|it| it.order));
        }
    }
    all
}
