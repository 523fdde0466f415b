//! The holders of money: accounts, proxies and merchants, and what they have in common.

use std::collections::{BTreeMap, VecDeque};

use tributary_chain::operation::FloatPolicy;
use tributary_chain::policy::profile::Profile;
use tributary_chain::{AccountStatus, Counters};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, BlockHeight, ChainId, Position,
    PublicKey, TimeMs,
};

use super::chain::Chain;
use super::rules::{PROXY_TOTAL_MAX, TOTAL_MAX};
use super::signers::Keys;
use crate::features::compliance;

/// A user or an issuer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub(crate) asset: AssetId,
    pub(crate) status: AccountStatus,
    pub(crate) debits: u128,
    pub(crate) credits: u128,
    pub(crate) owner: Option<PublicKey>,
    /// `None` before the first change, and once the account is closed under rules without corrections.
    pub(super) changed_keys: Option<Keys>,
    pub(crate) profile: Profile,
    /// `None` until a rule reads them.
    pub(crate) counters: Option<compliance::model::Counters>,
    pub(crate) last: Position,
}

/// A merchant's account on a user chain.
#[derive(Debug, Clone)]
pub struct Proxy {
    /// Position in the order of opening.
    pub(super) number: usize,
    pub(crate) asset: AssetId,
    pub(crate) status: AccountStatus,
    pub(crate) float: FloatPolicy,
    pub(crate) totals: Totals,
    /// Whether the next statement must include the proxy.
    pub(super) unsettled: bool,
    /// Whether a request for funds is still to be sent.
    pub(super) asking: bool,
    /// The request for funds without an answer yet.
    pub(super) request: Option<Request>,
    /// Refunds that wait for funds, oldest first.
    pub(crate) waiting: VecDeque<Payment>,
    pub(crate) last: Position,
}

/// Totals of a proxy since it was opened.
#[derive(Debug, Clone, Copy, Default)]
pub struct Totals {
    pub(crate) received: u128,
    pub(super) refunded: u128,
    pub(super) funded: u128,
    pub(super) swept: u128,
    pub(super) payments: u64,
}

/// A request for funds without an answer yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request {
    pub(crate) amount: u128,
    /// Number of waiting refunds when the request was made. The answer decides only these.
    pub(super) covered: usize,
}

/// A merchant on the HF chain.
#[derive(Debug, Clone)]
pub struct Merchant {
    pub(crate) name: AccountName,
    pub(crate) asset: AssetId,
    pub(crate) status: AccountStatus,
    pub(crate) float: FloatPolicy,
    pub(crate) debits: u128,
    pub(crate) credits: u128,
    pub(crate) received: u128,
    pub(super) refunded: u128,
    pub(super) payments: u64,
    pub(crate) last: Position,
    /// What the HF chain knows of the merchant's proxies that settled or got funds.
    pub(crate) chains: BTreeMap<ChainId, KnownProxy>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KnownProxy {
    pub(crate) totals: Totals,
    pub(super) funds_sent: u128,
    pub(crate) epoch: u64,
    pub(crate) height: BlockHeight,
    pub(crate) time: TimeMs,
}

/// The properties of either side of a payment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Holder {
    pub(crate) asset: AssetId,
    pub(crate) status: AccountStatus,
    /// Whether the account can still pay after it was closed.
    pub(super) pays_when_closed: bool,
    /// The money that the account can pay; `None` if it may be negative.
    pub(super) available: Option<u128>,
    pub(crate) debits: u128,
    /// How much more the account can receive.
    pub(crate) room: u128,
    pub(crate) owner: Option<PublicKey>,
}

impl Account {
    pub(super) fn open(asset: AssetId, owner: Option<PublicKey>) -> Self {
        let (status, profile, last) = (AccountStatus::Open, Profile::default(), Position::NONE);
        Self {
            asset,
            status,
            debits: 0,
            credits: 0,
            owner,
            changed_keys: None,
            profile,
            counters: None,
            last,
        }
    }
}

impl Totals {
    pub(crate) const fn balance(&self) -> u128 {
        (self.received + self.funded) - (self.refunded + self.swept)
    }

    pub(super) const fn counters(&self) -> Counters {
        Counters {
            received: Amount::new(self.received),
            refunded: Amount::new(self.refunded),
            funded: Amount::new(self.funded),
            swept: Amount::new(self.swept),
            payments: self.payments,
        }
    }
}

impl Chain {
    /// An account; for a merchant, the proxy or merchant on this chain.
    pub(crate) fn holder(&self, id: AccountId) -> Option<Holder> {
        if let Some(account) = self.accounts.get(&id) {
            let balance = || self.surplus(id);
            return Some(Holder {
                asset: account.asset,
                status: account.status,
                pays_when_closed: false,
                available: (id.class() == AccountClass::User).then(balance),
                debits: account.debits,
                room: TOTAL_MAX.saturating_sub(account.credits),
                owner: account.owner,
            });
        }
        if let Some(proxy) = self.proxies.get(&id) {
            return Some(Holder {
                asset: proxy.asset,
                status: proxy.status,
                pays_when_closed: true,
                available: Some(proxy.totals.balance()),
                debits: proxy.totals.refunded,
                room: PROXY_TOTAL_MAX - proxy.totals.received,
                owner: None,
            });
        }
        let merchant = self.merchants.get(&id)?;
        Some(Holder {
            asset: merchant.asset,
            status: merchant.status,
            pays_when_closed: true,
            available: Some(self.surplus(id)),
            debits: merchant.debits,
            room: TOTAL_MAX.saturating_sub(merchant.credits),
            owner: None,
        })
    }

    /// Debits a holder that has the money. Returns the position of the previous entry.
    pub(crate) fn debit(&mut self, id: AccountId, amount: u128, position: Position) -> Position {
        let last = if let Some(account) = self.accounts.get_mut(&id) {
            account.debits += amount;
            &mut account.last
        } else if let Some(proxy) = self.mark_unsettled(id) {
            proxy.totals.refunded += amount;
            proxy.totals.payments += 1;
            &mut proxy.last
        } else if let Some(merchant) = self.merchants.get_mut(&id) {
            merchant.debits += amount;
            &mut merchant.last
        } else {
            return Position::NONE;
        };
        std::mem::replace(last, position)
    }

    /// Credits a holder that can receive the money. Returns the position of the previous entry.
    pub(super) fn credit(&mut self, id: AccountId, amount: u128, position: Position) -> Position {
        self.note_income(id);
        let last = if let Some(account) = self.accounts.get_mut(&id) {
            account.credits += amount;
            &mut account.last
        } else if let Some(proxy) = self.mark_unsettled(id) {
            proxy.totals.received += amount;
            proxy.totals.payments += 1;
            &mut proxy.last
        } else if let Some(merchant) = self.merchants.get_mut(&id) {
            merchant.credits += amount;
            &mut merchant.last
        } else {
            return Position::NONE;
        };
        std::mem::replace(last, position)
    }

    /// The proxy, which the next statement must now include.
    pub(super) fn mark_unsettled(&mut self, id: AccountId) -> Option<&mut Proxy> {
        let proxy = self.proxies.get_mut(&id)?;
        if !proxy.unsettled {
            self.settlement.unsettled_since.get_or_insert(self.block.height);
        }
        proxy.unsettled = true;
        self.block.touched.insert(id);
        Some(proxy)
    }
}
