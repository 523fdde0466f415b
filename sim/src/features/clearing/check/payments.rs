//! What institutions have paid each other, and what they may still have to pay.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::Header;
use tributary_chain::terms::{Funding, Purpose, TransactionTerms};
use tributary_ledger::clearing::Turnover;
use tributary_ledger::{Balance, Ledger};
use tributary_routing::{RouteTable, route_account, routing_account};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, BlockHeight, ChainId, InstitutionId, OutcomeCode, PaymentId,
    Receipt, TimeMs,
};

use crate::check::outcomes::{Origin, is_added_leg};

const FIRST_WITH_CLEARING: u64 = 8;

#[derive(Debug, Default)]
pub(super) struct Payments {
    paid: Vec<Paid>,
    /// Received less paid, since the genesis.
    nets: BTreeMap<(AssetId, InstitutionId), Balance>,
    /// By user and id.
    open: BTreeMap<(AccountId, PaymentId), Open>,
    payers: BTreeSet<InstitutionId>,
    /// Each chain's table before its present block.
    routes: BTreeMap<ChainId, RouteTable>,
    /// The chains that had rules with clearing before their present block.
    counting: BTreeSet<ChainId>,
}

/// A payment belongs to the block that commits it on the chain on which it began.
#[derive(Debug)]
pub(super) struct Paid {
    payment: Payment,
    pub(super) chain: ChainId,
    pub(super) height: BlockHeight,
    /// Otherwise it belongs into an opening position.
    pub(super) is_counted: bool,
}

/// A hold, a waiting refund, an unanswered transfer, or a leg of an exchange in transit.
#[derive(Debug)]
struct Open {
    payment: Payment,
    rest: Balance,
    chain: ChainId,
    /// Only a hold has it.
    until: Option<TimeMs>,
}

impl Payments {
    pub(super) fn expire_holds(&mut self, header: &Header) {
        self.open.retain(|_, it| {
            it.chain != header.chain || it.until.is_none_or(|until| header.time < until)
        });
    }

    /// Takes an outcome that is no replay.
    pub(super) fn executed(
        &mut self,
        ledger: &Ledger,
        payment: &Payment,
        receipt: &Receipt,
        origin: Origin<'_>,
    ) -> Result<(), String> {
        if let Some(terms) = origin.terms.and_then(|it| it.purpose.transaction()) {
            self.draw_on_holds(ledger, terms, payment.asset, receipt.code)?;
        }
        if payment.debit.institution() == payment.credit.institution() {
            return Ok(());
        }
        self.payers.insert(payment.debit.institution());
        let (chain, user) = (ledger.chain(), routing_account(payment.debit, payment.credit));
        let (key, amount) = ((user, payment.id), Balance::from(payment.amount));
        if origin.institution.is_none() && !is_added_leg(receipt) {
            let is_at_payee = self.open.get(&key).is_none_or(|it| it.chain != chain);
            if is_at_payee {
                return Ok(());
            }
            self.open.remove(&key);
        }
        let open = Open { payment: *payment, rest: amount, chain, until: None };
        // A list of paused members arrives before the batches of its block.
        let is_paused = || ledger.is_payer_paused(payment.asset, payment.debit.institution());
        match (origin.terms.map(|it| &it.purpose), receipt.code) {
            (_, code) if code.is_pending() => _ = self.open.insert(key, open),
            (Some(hold), OutcomeCode::Held) if let Some(duration_ms) = hold.hold_ms() => {
                self.open.insert(
                    key,
                    Open { until: Some(ledger.header().time.plus_ms(duration_ms)), ..open },
                );
            }
            (Some(Purpose::Void(id)), OutcomeCode::Voided) => _ = self.open.remove(&(user, *id)),
            (Some(capture), OutcomeCode::Committed) if let Some(id) = capture.named_hold() => {
                if is_paused() {
                    return Err(format!("{payment:?} captures a hold of a paused member"));
                }
                let amount =
                    amount.plus(capture.legs().iter().map(|it| Balance::from(it.amount)).sum());
                self.open.entry((user, id)).and_modify(|it| it.rest = it.rest.minus(amount));
            }
            (Some(capture), OutcomeCode::NoHeadroom) if let Some(id) = capture.named_hold() => {
                let fits = |it: &&Open| {
                    it.until.is_some()
                        && !is_paused()
                        && it.chain == chain
                        && !it.rest.is_zero()
                        && (it.payment.credit, it.payment.asset) == (payment.credit, payment.asset)
                };
                if let Some(hold) = self.open.get(&(user, id)).filter(fits) {
                    return Err(format!("a capture of {hold:?} is refused for headroom"));
                }
            }
            _ => {}
        }
        if receipt.code == OutcomeCode::Committed {
            self.commit(ledger, *payment);
        }
        Ok(())
    }

    /// The legs of a transaction follow the rules of captures. Each is counted as paid by its own outcome.
    fn draw_on_holds(
        &mut self,
        ledger: &Ledger,
        terms: &TransactionTerms,
        asset: AssetId,
        code: OutcomeCode,
    ) -> Result<(), String> {
        let mut may_wait = terms.legs.iter().any(|it| !matches!(it.funding, Funding::Hold(_)));
        for leg in terms.legs.iter().filter(|it| !it.payer.has_sponsor_of(it.payee)) {
            self.payers.insert(leg.payer.institution());
            let Funding::Hold(id) = leg.funding else { continue };
            let is_paused = ledger.is_payer_paused(asset, leg.payer.institution());
            may_wait |= is_paused;
            if code == OutcomeCode::Committed {
                if is_paused {
                    return Err(format!("{leg:?} draws on a hold of a paused member"));
                }
                let hold = self.open.entry((leg.payer, id));
                hold.and_modify(|it| it.rest = it.rest.minus(leg.amount.into()));
            }
        }
        if code == OutcomeCode::NoHeadroom && !may_wait {
            return Err(format!("{terms:?} draw only on holds, and are refused for headroom"));
        }
        Ok(())
    }

    fn commit(&mut self, ledger: &Ledger, payment: Payment) {
        let &Header { chain, height, .. } = ledger.header();
        let is_counted = self.counting.contains(&chain);
        self.paid.push(Paid { payment, chain, height, is_counted });
        let payer = self.nets.entry((payment.asset, payment.debit.institution())).or_default();
        *payer = payer.minus(payment.amount.into());
        let payee = self.nets.entry((payment.asset, payment.credit.institution())).or_default();
        *payee = payee.plus(payment.amount.into());
    }

    pub(super) fn follow_rules(&mut self, ledger: &Ledger) {
        if ledger.rules().version >= FIRST_WITH_CLEARING {
            self.counting.insert(ledger.chain());
        }
    }

    /// A hold that was handed over ends by the time of its next chain.
    pub(super) fn follow_slots(&mut self, ledger: &Ledger) {
        let chain = ledger.chain();
        let Some(before) = self.routes.insert(chain, ledger.routes().clone()) else { return };
        let holds = self.open.iter_mut().filter(|(_, it)| it.chain == chain && it.until.is_some());
        for ((user, _), open) in holds {
            if route_account(*user, &before) == chain {
                open.chain = route_account(*user, ledger.routes());
            }
        }
    }

    /// All that have tried to pay another one.
    pub(super) fn institutions(&self) -> impl Iterator<Item = InstitutionId> {
        self.payers.iter().copied()
    }

    pub(super) fn net(&self, asset: AssetId, member: InstitutionId) -> Balance {
        self.nets.get(&(asset, member)).copied().unwrap_or_default()
    }

    pub(super) fn reserved(&self, asset: AssetId, member: InstitutionId) -> Balance {
        let own = self
            .open
            .values()
            .filter(|it| (it.payment.asset, it.payment.debit.institution()) == (asset, member));
        own.map(|it| it.rest).sum()
    }

    pub(super) fn turnovers(
        &self,
        asset: AssetId,
        is_chosen: impl Fn(&Paid) -> bool,
    ) -> BTreeMap<InstitutionId, Turnover> {
        let mut sums = BTreeMap::<_, Turnover>::new();
        for Paid { payment, .. } in
            self.paid.iter().filter(|it| it.payment.asset == asset && is_chosen(it))
        {
            let plus = |sum: Amount| Amount::new(sum.get().saturating_add(payment.amount.get()));
            let payer = sums.entry(payment.debit.institution()).or_default();
            (payer.paid, payer.payments_made) = (plus(payer.paid), payer.payments_made + 1);
            let payee = sums.entry(payment.credit.institution()).or_default();
            (payee.received, payee.payments_received) =
                (plus(payee.received), payee.payments_received + 1);
        }
        sums
    }
}
