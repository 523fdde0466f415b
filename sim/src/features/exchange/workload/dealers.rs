//! Two institutions have a dealer with a float in each of four assets. Each asset also has a shop, and a traveller on
//! every chain. Dealers change and revoke their keys, and all these accounts are frozen now and then.
//!
//! The second front-end acts for them. Like those of a charter, these orders are submitted once, and their senders read
//! on the chains what is still missing.

use tributary_chain::compliance::ComplianceChange;
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant, SetStatus};
use tributary_chain::quote::{DealerKey, Quote};
use tributary_chain::{AccountStatus, Action};
use tributary_ledger::Ledger;
use tributary_routing::route_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, InstitutionId, PaymentKind, SigningKey,
    Slot, SlotRange,
};

use crate::archive::UPGRADED;
use crate::cluster::{BANK, EURO, KRONE, POUND, SHOPS, YEN, dealer_key, other_institution};
use crate::context::Context;
use crate::features::charter::workload::preparations;
use crate::features::compliance::workload::in_force;
use crate::orders::{Order, OrderNumber};
use crate::runtime::prng::{Chance, Prng};
use crate::workload::Workload;
use crate::workload::customers::ledger_of;

pub(super) const ASSETS: [AssetId; 4] = [POUND, EURO, YEN, KRONE];
pub(super) const SPONSORS: [InstitutionId; 2] = [BANK, SHOPS];
pub(super) const FLOAT_PENCE_MAX: u64 = 400;
const FIRST_PENCE: u64 = 50_000;
/// The numbers of the keys that each dealer has.
const KEYS: [u16; 2] = [0, 1];

/// Shortest time between two rounds.
const ROUND_US: u64 = 250_000;
/// A step that is due is taken. While a chain is down, each round would repeat them all.
const DECIDES: Chance = Chance::percent(60);
/// In a round, a dealer changes or revokes its key, or makes a mistake with it.
const CHANGES_KEY: Chance = Chance::percent(12);
/// In a round, an account is frozen.
const FREEZES: Chance = Chance::percent(1);

impl Workload {
    /// Returns the orders that are to be submitted once. Those that may need a resolution go to `orders`.
    pub fn dealer_orders(
        &mut self,
        orders: &mut Vec<OrderNumber>,
        context: &mut Context,
    ) -> Vec<OrderNumber> {
        if !context.scenario.exchanges || self.client != 1 || context.now_us < self.dealers_due_us {
            return Vec::new();
        }
        self.dealers_due_us = context.now_us + ROUND_US;
        let Some(hf) = context.checks.ledger(context.cluster.hf).filter(|_| self.is_busy(context))
        else {
            return Vec::new();
        };
        let mut steps: Vec<_> =
            preparations(hf, context).into_iter().flatten().map(|it| (BANK, it)).collect();
        let mut due = Vec::new();
        if steps.is_empty() {
            due = self.tend_accounts(hf, context);
            let changes = SPONSORS.into_iter().filter_map(|it| self.key_change(it, hf));
            steps.extend(changes.map(|(by, it)| {
                (by, Action::ChangeCompliance(Box::new(ComplianceChange::SetDealerKey(it))))
            }));
        }
        for (sender, action) in steps {
            let chain = action.named_chain().unwrap_or(hf.chain());
            due.push(self.operation(context, chain, sender, action));
        }
        let (decided, once): (Vec<_>, Vec<_>) = due
            .into_iter()
            .filter(|_| self.prng.happens(DECIDES))
            .partition(|it| context.scenario.charter && it.is_administrative());
        orders.extend(decided.into_iter().map(|it| context.orders.add(it)));
        once.into_iter().map(|it| context.orders.add(it)).collect()
    }

    fn tend_accounts(&mut self, hf: &Ledger, context: &Context) -> Vec<Order> {
        let mut orders = Vec::new();
        for asset in ASSETS {
            let dealers = SPONSORS.into_iter().filter_map(|it| dealer(asset, it));
            for (account, name) in dealers.chain(shop(asset)) {
                let target = self.prng.between(FLOAT_PENCE_MAX / 2, FLOAT_PENCE_MAX);
                let float = FloatPolicy {
                    target: Amount::new(target.into()),
                    low_mark: self.pence(0, target),
                };
                let open = Action::OpenMerchant(OpenMerchant { account, name, asset, float });
                let found = hf.merchant(&account).map(|it| (it.status, it.credits));
                orders.extend(self.tend((account, asset), found, open, context));
            }
            for account in context
                .cluster
                .genesis
                .routes
                .user_ranges()
                .iter()
                .filter_map(|it| traveller(asset, it))
            {
                let open = Action::OpenAccount(OpenAccount { account, asset, owner: None });
                let ledger = ledger_of(account, context);
                // Money from before the count of clearing would need an opening position.
                if ledger.is_none_or(|it| it.rules().version > UPGRADED) {
                    let found = ledger
                        .and_then(|it| it.account(&account))
                        .map(|it| (it.status, it.credits));
                    orders.extend(self.tend((account, asset), found, open, context));
                }
            }
        }
        orders
    }

    /// Opens, funds, freezes or reopens an account. `found` has its status and its credits.
    fn tend(
        &mut self,
        (account, asset): (AccountId, AssetId),
        found: Option<(AccountStatus, Amount)>,
        open: Action,
        context: &Context,
    ) -> Option<Order> {
        let (chain, sponsor) =
            (route_account(account, &context.cluster.genesis.routes), account.institution());
        let set = |status| match account.is_user() {
            true => Action::SetAccountStatus(SetStatus { account, status }),
            false => Action::SetMerchantStatus(SetStatus { account, status }),
        };
        let action = match found {
            None => open,
            Some((AccountStatus::Frozen, _)) => set(AccountStatus::Open),
            Some((_, credits)) if credits.get() < FIRST_PENCE.into() => {
                let issuer = AccountId::issuer(sponsor, asset, chain);
                let issue = self.payment(context, PaymentKind::Issue, issuer, account, FIRST_PENCE);
                return Some(self.order(context, &Payment { asset, ..issue }));
            }
            Some(_) => self.prng.happens(FREEZES).then(|| set(AccountStatus::Frozen))?,
        };
        Some(self.operation(context, chain, sponsor, action))
    }

    /// With its sender.
    fn key_change(
        &mut self,
        sponsor: InstitutionId,
        hf: &Ledger,
    ) -> Option<(InstitutionId, DealerKey)> {
        let accounts: Vec<_> =
            ASSETS.into_iter().filter_map(|it| Some(dealer(it, sponsor)?.0)).collect();
        let (known, other) = (in_force(hf).dealers, other_institution(sponsor));
        let key = Some(dealer_key(sponsor, *self.prng.pick(&KEYS)?).public());
        let mut change = DealerKey { accounts, key };
        if known.is_empty() && sponsor == BANK && self.prng.below(2) == 0 {
            change = DealerKey { accounts: Vec::new(), key: None };
        } else if change.accounts.iter().all(|account| known.iter().any(|it| it.0 == *account)) {
            self.prng.happens(CHANGES_KEY).then_some(())?;
            match self.prng.below(7) {
                0 => return Some((other, change)),
                1 => change.accounts.push(dealer(POUND, other)?.0),
                2 => change.key = None,
                3 | 4 => {
                    change =
                        DealerKey { accounts: vec![*self.prng.pick(&change.accounts)?], key: None }
                }
                _ => {}
            }
        }
        Some((sponsor, change))
    }
}

/// The key that the HF chain has for one of the quote's accounts. A dealer without any signs with one that it has had.
pub(super) fn signing_key(quote: &Quote, prng: &mut Prng, context: &Context) -> SigningKey {
    let known = context
        .checks
        .ledger(context.cluster.hf)
        .map(|hf| in_force(hf).dealers)
        .unwrap_or_default();
    let sponsor = quote.gives.account.institution();
    let is_known = |key: &SigningKey| {
        [quote.gives, quote.takes].iter().any(|side| known.contains(&(side.account, key.public())))
    };
    let mut keys = KEYS.into_iter().map(|number| dealer_key(sponsor, number));
    keys.find(is_known).unwrap_or_else(|| dealer_key(sponsor, KEYS[prng.index(KEYS.len())]))
}

pub(super) fn dealer(asset: AssetId, sponsor: InstitutionId) -> Option<(AccountId, AccountName)> {
    merchant("dealer", asset, sponsor)
}

pub(super) fn shop(asset: AssetId) -> Option<(AccountId, AccountName)> {
    merchant("shop", asset, SPONSORS[asset.get() as usize % 2])
}

/// It shares its slot with other users. Those slots move most often.
pub(super) fn traveller(asset: AssetId, range: &SlotRange) -> Option<AccountId> {
    let sponsor = SPONSORS[(asset.get() + u32::from(range.chain.get())) as usize % 2];
    let slot = if sponsor == SHOPS { range.last } else { range.first };
    let name = format!("traveller{}-{}", asset.get(), range.chain).parse().ok()?;
    Some(AccountId::named(AccountClass::User, sponsor, &name, slot))
}

fn merchant(
    prefix: &str,
    asset: AssetId,
    sponsor: InstitutionId,
) -> Option<(AccountId, AccountName)> {
    let name = format!("{prefix}{}", asset.get()).parse().ok()?;
    Some((AccountId::named(AccountClass::Hf, sponsor, &name, Slot::new(0)?), name))
}
