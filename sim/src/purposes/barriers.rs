//! Nothing crosses an embargo, and no blocked amount leaves, by any kind of movement.
//!
//! Embargoes are also watched in the run itself, which adds exchanges, corrections, moves and faults.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::compliance::ComplianceChange;
use tributary_chain::policy::PolicyId;
use tributary_chain::policy::release::Release;
use tributary_chain::policy::rule::{Conditions, Tested};
use tributary_chain::regulator::Measure;
use tributary_chain::terms::{Funding, Leg, Purpose};
use tributary_chain::{Action, Body};
use tributary_ledger::compliance::ComplianceView;
use tributary_ledger::outcome::Subject;
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_ledger::{BlockOutcomes, Ledger};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, ChainId, InstitutionId, Link, OutcomeCode, PaymentId,
    PaymentKind,
};

use super::verbs::{Clause, FUNDS, HOLD, PROBE, enacting, fee_for, refusing};
use super::{Checked, Sandbox};
use crate::check::outcomes::{is_added_leg, with_terms};
use crate::cluster::{BANK, SHOPS};
use crate::features::compliance::workload::{in_force, name};

/// From an account of [`SHOPS`] to one of [`BANK`].
type Movement = (AccountId, AccountId, Way);

#[derive(Debug, Clone, Copy)]
enum Way {
    Plain,
    Payout,
    SecondLeg,
    HoldAndCapture,
    Capture(PaymentId),
    /// With the owner of its policy.
    Fee(Option<InstitutionId>),
    TransactionLeg(Funding),
    /// A leg that pays with half the income of the leg before.
    PassedOn,
}

/// All four accounts are of [`SHOPS`].
struct Scene {
    customer: AccountId,
    shop: AccountId,
    /// It pays those two.
    donor: AccountId,
    /// It gets the payments that only carry a further leg or a fee.
    till: AccountId,
    movements: Vec<Movement>,
    amount: u128,
}

pub fn embargo(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    let mut scene = Scene::new(it, amount)?;
    let merchant = it.merchant(BANK, PROBE, 0)?;
    let hold = it.hold(scene.customer, merchant, 2 * amount, HOLD)?;
    scene.movements.push((scene.customer, merchant, Way::Capture(hold)));
    if has_transactions(it) {
        scene.movements.push((scene.customer, merchant, Way::TransactionLeg(Funding::Hold(hold))));
    }
    let mut open = it.clone();
    it.enact(None, embargo_clauses())?;
    for &movement in &scene.movements {
        if !scene.changes(&mut open, movement, movement.1)? {
            return Err(format!("{movement:?} moves nothing even without an embargo"));
        }
        if scene.changes(it, movement, movement.1)? {
            return Err(format!("{movement:?} crosses an embargo"));
        }
    }
    Ok(())
}

/// An earlier hold ranks before a block, so there is none.
pub fn blocked(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    let scene = Scene::new(it, amount)?;
    for account in [scene.customer, scene.shop] {
        // This covers all that the donor can add.
        it.enforce(account, Measure::BlockAmount(Amount::new(2 * FUNDS)))?;
        for &movement in scene.movements.iter().filter(|movement| movement.0 == account) {
            if scene.changes(it, movement, account)? {
                return Err(format!("blocked money has left by {movement:?}"));
            }
        }
    }
    Ok(())
}

impl Scene {
    fn new(it: &mut Sandbox, amount: u128) -> Checked<Self> {
        it.clear()?;
        let [near, far] = it.shards();
        it.reset_limits(near.chain)?;
        let mut open = |sponsor, shard| it.customer(sponsor, PROBE, shard, FUNDS);
        let (customer, donor) = (open(SHOPS, near)?, open(SHOPS, near)?);
        let (neighbour, distant) = (open(BANK, near)?, open(BANK, far)?);
        let mut open = |sponsor| it.merchant(sponsor, PROBE, 0);
        let (shop, till, merchant) = (open(SHOPS)?, open(SHOPS)?, open(BANK)?);
        it.must_pay(it.issuer(SHOPS, shop)?, shop, FUNDS)?;
        let mut movements = Vec::new();
        for payee in [merchant, neighbour, distant] {
            let payers = [customer, shop, it.issuer(SHOPS, payee)?];
            movements.extend(payers.map(|payer| (payer, payee, Way::Plain)));
        }
        for payer in [customer, shop] {
            movements.push((payer, it.issuer(BANK, payer)?, Way::Plain));
        }
        movements.push((shop, neighbour, Way::Payout));
        let ways = [Way::SecondLeg, Way::HoldAndCapture, Way::Fee(Some(SHOPS)), Way::Fee(None)];
        movements.extend(ways.map(|way| (customer, merchant, way)));
        if has_transactions(it) {
            let ways = [Way::TransactionLeg(Funding::Balance), Way::PassedOn];
            for (payer, payee) in
                [customer, shop].into_iter().flat_map(|it| [(it, merchant), (it, neighbour)])
            {
                movements.extend(ways.map(|way| (payer, payee, way)));
            }
        }
        Ok(Self { customer, shop, donor, till, movements, amount })
    }

    /// Whether a movement changes the money of `watched`. Its payer has income that is not settled yet.
    fn changes(
        &self,
        it: &mut Sandbox,
        (debit, credit, way): Movement,
        watched: AccountId,
    ) -> Checked<bool> {
        if debit.class() != AccountClass::Issuer {
            it.must_pay(self.donor, debit, self.amount)?;
        }
        let (before, payment) = (it.wealth(watched), it.payment(debit, credit, self.amount)?);
        match way {
            Way::Plain => _ = it.send(&payment, Purpose::Plain)?,
            Way::Payout => {
                _ = it.send(&Payment { kind: PaymentKind::Payout, ..payment }, Purpose::Plain)?
            }
            Way::SecondLeg => {
                let legs = vec![Leg { merchant: credit, amount: payment.amount }];
                it.send(&Payment { credit: self.till, ..payment }, Purpose::Split(legs))?;
            }
            Way::HoldAndCapture => {
                let hold = it.payment(debit, credit, self.amount)?;
                it.send(&hold, HOLD)?;
                it.send(&payment, Purpose::Capture(hold.id))?;
            }
            Way::Capture(hold) => _ = it.send(&payment, Purpose::Capture(hold))?,
            Way::TransactionLeg(funding) => {
                _ = it.transact(&[(debit, credit, self.amount, funding)])?
            }
            Way::PassedOn => {
                let income = (self.donor, debit, 2 * self.amount, Funding::Balance);
                it.transact(&[income, (debit, credit, self.amount, Funding::Balance)])?;
            }
            Way::Fee(owner) => {
                let policy = it.enact(owner, vec![fee_for(credit)])?;
                it.pay(debit, self.till, self.amount)?;
                it.withdraw(policy)?;
            }
        }
        Ok(it.wealth(watched) != before)
    }
}

fn has_transactions(it: &Sandbox) -> bool {
    it.hf().rules_version() > RULES_OF_THIRD_RELEASE
}

fn embargo_clauses() -> Vec<Clause> {
    let (payer_institutions, payee_institutions) = (vec![SHOPS], vec![BANK]);
    let when = Conditions { payer_institutions, payee_institutions, ..Conditions::default() };
    refusing(&[Tested::Payer, Tested::Merchant, Tested::Payee], &when)
}

/// The embargo of a run.
#[derive(Default)]
pub(crate) struct Embargo {
    /// The chains that it binds, each with the payments that it has accepted since.
    bound: BTreeMap<ChainId, BTreeSet<PaymentId>>,
}

impl Embargo {
    fn policy() -> PolicyId {
        PolicyId { owner: None, name: name("embargo") }
    }

    fn is_released(view: &ComplianceView) -> bool {
        view.releases.iter().any(|it| it.policy == Self::policy())
    }

    /// What the officers must do next, by the HF chain's view.
    pub fn next_step(view: &ComplianceView, is_wanted: bool) -> Option<ComplianceChange> {
        let policy = Self::policy();
        let [publish, release] = enacting(policy, embargo_clauses());
        match (is_wanted, Self::is_released(view)) {
            _ if view.published.iter().all(|it| it.0 != policy) => Some(publish),
            (true, false) => Some(release),
            (false, true) => Some(ComplianceChange::Release(Release::withdrawal(policy))),
            _ => None,
        }
    }

    /// `ledger` has just executed the block. What was accepted before the embargo may still end.
    pub fn executed(&mut self, ledger: &Ledger, body: &Body, outcomes: &BlockOutcomes) -> Checked {
        let before = self.bound.remove(&ledger.chain());
        if ledger.rules_version() <= RULES_OF_THIRD_RELEASE || !Self::is_released(&in_force(ledger))
        {
            return Ok(());
        }
        let accepted = self.bound.entry(ledger.chain()).or_default();
        let Some(before) = before else { return Ok(()) };
        *accepted = before;
        let withdrawal = ComplianceChange::Release(Release::withdrawal(Self::policy()));
        for (subject, receipt, origin) in with_terms(body, outcomes) {
            let code = receipt.code;
            let moves = code.is_committed() || code.is_pending() || code == OutcomeCode::Held;
            let record = match subject {
                _ if receipt.replay || !moves => continue,
                Subject::Payment(record) => record,
                Subject::Operation(operation) => match &operation.action {
                    // The HF chain can withdraw it and release it again in one block.
                    Action::ChangeCompliance(change) if **change == withdrawal => break,
                    _ => continue,
                },
            };
            let Ok(payment) = record.parse() else { continue };
            accepted.extend(origin.institution.map(|_| payment.id));
            let is_new = match receipt.link() {
                _ if origin.institution.is_some() => true,
                Some(Link::LegOf(first) | Link::FeeOf(first) | Link::ExchangeOf(first)) => {
                    is_added_leg(receipt) && accepted.contains(&first)
                }
                Some(Link::PartOf(first) | Link::ReversalIn(first)) => accepted.contains(&first),
                _ => false,
            };
            if is_new
                && (payment.debit.institution(), payment.credit.institution()) == (SHOPS, BANK)
            {
                return Err(format!("{payment:?} crosses an embargo with {receipt:?}"));
            }
        }
        Ok(())
    }
}
