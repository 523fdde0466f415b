//! In each asset with a scheme, three institutions have a merchant, and a user on every chain. They pay each
//! other in every way. Some amounts are exactly a share or a whole headroom, or a penny more.

use tributary_chain::Action;
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant};
use tributary_chain::terms::{Leg, Purpose};
use tributary_ledger::Ledger;
use tributary_ledger::clearing::Viewer;
use tributary_routing::{route_account, routing_account};
use tributary_types::PaymentKind::{self, Issue, Payout, Redeem, Refund, Transfer};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, InstitutionId, Slot, SlotRange,
};

use super::agent::headroom;
use super::{DEBTOR, FRANC, TOKEN};
use crate::cluster::{BANK, POUND, SHOPS, THIRD};
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::customers::ledger_of;
use crate::workload::terms::LONG_HOLD_MS;
use crate::workload::{SHORT_HOLD_MS_MAX, Workload};

const SPONSORS: [InstitutionId; 3] = [BANK, SHOPS, THIRD];
/// So headroom runs out before money does.
const FIRST_PENCE: u64 = 50_000;
const TRADES_PER_ROUND: usize = 3;
/// The last round is submitted again, with the same ids and keys.
const REPEATS: Chance = Chance::percent(20);

impl Workload {
    pub(super) fn trader_orders(&mut self, hf: &Ledger, context: &Context) -> Vec<Order> {
        let mut assets = vec![POUND, FRANC, TOKEN];
        assets.retain(|it| hf.registry().asset(*it).is_some());
        let mut orders = Vec::new();
        if self.client == 1 {
            for sponsor in
                SPONSORS.into_iter().filter(|it| hf.registry().institution(*it).is_some())
            {
                orders.extend(
                    assets
                        .iter()
                        .filter_map(|it| self.open_traders(*it, sponsor, hf, context))
                        .flatten(),
                );
            }
        }
        if !self.prng.happens(REPEATS) {
            let any = (self.prng.pick(&assets).copied().unwrap_or(POUND), self.some_sender());
            let (asset, sponsor) =
                if assets.contains(&FRANC) && self.prng.below(4) == 0 { DEBTOR } else { any };
            let trades =
                (0..TRADES_PER_ROUND).filter_map(|_| self.trade(asset, sponsor, hf, context));
            self.clearing.last_trades =
                trades.filter(|it| !it.awaits_upgrade(&context.archive)).collect();
        }
        orders.extend_from_slice(&self.clearing.last_trades);
        orders
    }

    /// Opens and funds the accounts that still lack it. Tokens are issued by the trades.
    fn open_traders(
        &mut self,
        asset: AssetId,
        sponsor: InstitutionId,
        hf: &Ledger,
        context: &Context,
    ) -> Option<Vec<Order>> {
        let (account, mut orders, mut credits) =
            (merchant(asset, sponsor)?, Vec::new(), Vec::new());
        if let Some(found) = hf.merchant(&account) {
            credits.push((account, found.credits));
        } else {
            let float = FloatPolicy { target: self.pence(0, 60), low_mark: Amount::ZERO };
            let open = OpenMerchant { account, name: name(asset)?, asset, float };
            orders.push(self.operation(context, hf.chain(), sponsor, Action::OpenMerchant(open)));
        }
        for range in context.cluster.genesis.routes.user_ranges() {
            let account = user(asset, sponsor, range)?;
            if let Some(found) = ledger_of(account, context).and_then(|it| it.account(&account)) {
                credits.push((account, found.credits));
            } else {
                let open = OpenAccount { account, asset, owner: None };
                orders.push(self.operation(
                    context,
                    range.chain,
                    sponsor,
                    Action::OpenAccount(open),
                ));
            }
        }
        for (account, _) in
            credits.into_iter().filter(|it| asset != TOKEN && it.1.get() < FIRST_PENCE.into())
        {
            let issue = self.payment(
                context,
                Issue,
                issuer(asset, sponsor, account, context),
                account,
                FIRST_PENCE,
            );
            orders.push(self.order(context, &Payment { asset, ..issue }));
        }
        // While a chain is down, each round would repeat them all.
        orders.retain(|_| self.prng.below(2) == 0);
        Some(orders)
    }

    fn trade(
        &mut self,
        asset: AssetId,
        payer: InstitutionId,
        hf: &Ledger,
        context: &Context,
    ) -> Option<Order> {
        let (payee, ranges) = (self.some_sender(), context.cluster.genesis.routes.user_ranges());
        let payee = if (asset, payee) == DEBTOR { BANK } else { payee };
        let (own_user, own_shop) =
            (user(asset, payer, self.prng.pick(ranges)?)?, merchant(asset, payer)?);
        let (other_user, other_shop) =
            (user(asset, payee, self.prng.pick(ranges)?)?, merchant(asset, payee)?);
        let issuer = |institution, account| issuer(asset, institution, account, context);
        let (kind, debit, credit) = match self.prng.below(if asset == TOKEN { 32 } else { 24 }) {
            0..9 => (PaymentKind::Payment, own_user, other_shop),
            9..13 => (Transfer, own_user, other_user),
            13 | 14 => (Refund, own_shop, other_user),
            15 => (Payout, own_shop, other_user),
            16 => (Transfer, own_shop, other_shop),
            17 => (Issue, issuer(payer, other_user), other_user),
            18 => (Issue, issuer(payer, other_shop), other_shop),
            19 => (Redeem, own_user, issuer(payee, own_user)),
            20 => (Redeem, own_shop, issuer(payee, own_shop)),
            21..24 => return self.end_hold(asset, context),
            24 | 25 => (Redeem, own_user, issuer(SHOPS, own_user)),
            _ => (Issue, issuer(SHOPS, other_user), other_user),
        };
        let mut payment = Payment { asset, ..self.payment(context, kind, debit, credit, 1) };
        payment.amount =
            self.amount_near_limit(&payment, hf, context).unwrap_or_else(|| self.pence(1, 70));
        let purpose = match (kind, self.prng.below(9)) {
            (PaymentKind::Payment, 0) => Purpose::Hold { duration_ms: LONG_HOLD_MS },
            (PaymentKind::Payment, 1..4) => {
                Purpose::Hold { duration_ms: self.prng.between(1, SHORT_HOLD_MS_MAX) }
            }
            (PaymentKind::Payment, 4..6) => {
                let others = SPONSORS
                    .into_iter()
                    .filter(|it| *it != payee)
                    .filter_map(|it| merchant(asset, it));
                Purpose::Split(
                    others.map(|merchant| Leg { merchant, amount: self.pence(1, 30) }).collect(),
                )
            }
            (_, 6) => Purpose::Plain,
            _ => return Some(self.order(context, &payment)),
        };
        Some(self.order_for(context, &payment, purpose))
    }

    fn amount_near_limit(
        &mut self,
        payment: &Payment,
        hf: &Ledger,
        context: &Context,
    ) -> Option<Amount> {
        let (asset, payer) = (payment.asset, payment.debit.institution());
        let ledger =
            ledger_of(routing_account(payment.debit, payment.credit), context).unwrap_or(hf);
        let here = ledger.positions(Viewer::Auditor, asset);
        let limit = match self.prng.below(10) {
            0..3 if asset == TOKEN => here.supply_share.to_signed()?,
            0..3 => here.positions.iter().find(|it| it.institution == payer)?.share.to_signed()?,
            3 => headroom(hf, asset, payer),
            _ => return None,
        };
        (limit > 0).then(|| Amount::new(limit.unsigned_abs() + u128::from(self.prng.below(4) == 0)))
    }

    /// The other orders of the front-ends also capture these holds, and refund these payments.
    fn end_hold(&mut self, asset: AssetId, context: &Context) -> Option<Order> {
        let holds = context.archive.holds.iter().rev().map(|it| it.payment);
        let hold = holds.filter(|it| it.asset == asset).nth(self.prng.index(4))?;
        let (amount, purpose) = match self.prng.below(4) {
            0 => (hold.amount, Purpose::Void(hold.id)),
            _ => (self.part_of(hold.amount), Purpose::Capture(hold.id)),
        };
        let payment = Payment { id: self.id(context), amount, ..hold };
        Some(self.order_for(context, &payment, purpose))
    }
}

fn name(asset: AssetId) -> Option<AccountName> {
    format!("trader{}", asset.get()).parse().ok()
}

/// It shares its slot with other users. Those slots move most often.
fn user(asset: AssetId, sponsor: InstitutionId, range: &SlotRange) -> Option<AccountId> {
    let slot = if sponsor == SHOPS { range.last } else { range.first };
    let name = format!("{}-{}", name(asset)?, range.chain).parse().ok()?;
    Some(AccountId::named(AccountClass::User, sponsor, &name, slot))
}

fn merchant(asset: AssetId, sponsor: InstitutionId) -> Option<AccountId> {
    Some(AccountId::named(AccountClass::Hf, sponsor, &name(asset)?, Slot::new(0)?))
}

fn issuer(
    asset: AssetId,
    institution: InstitutionId,
    account: AccountId,
    context: &Context,
) -> AccountId {
    AccountId::issuer(institution, asset, route_account(account, &context.cluster.genesis.routes))
}
