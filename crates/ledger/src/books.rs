//! The books of a chain: its balances and the money in its channels.
//!
//! A [`BooksReport`] has the books of one chain after one block. [`check_books`] takes one report
//! of each chain and proves that no money is missing.

mod check;

pub use check::{AssetSummary, BooksError, BooksSummary, check_books};

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_chain::Message;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, Amount, AssetId, BlockHeight, ChainId, TimeMs};

use crate::balance::Balance;
use crate::collections::sums::{Booked, Holder, Totals};
use crate::ledger::{ChainState, Ledger};
use crate::resharding::ShapeMessage;
use crate::state::account::Account;
use crate::state::merchant::Merchant;
use crate::state::proxy::Proxy;

/// The books of one chain after one block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BooksReport {
    pub chain: ChainId,
    pub height: BlockHeight,
    pub time: TimeMs,
    /// Ascending by asset.
    pub assets: Vec<AssetBooks>,
    /// Ascending by peer.
    pub channels: Vec<ChannelBooks>,
}

/// All accounts of one asset on one chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AssetBooks {
    pub asset: AssetId,
    /// Sum of all debits.
    pub debits: Balance,
    /// Sum of all credits. Equal to `debits`.
    pub credits: Balance,
    /// Held by users.
    pub users: Balance,
    /// Held by proxies (user chain).
    pub proxies: Balance,
    /// Held by HF accounts (HF chain).
    pub merchants: Balance,
    /// Balance of the issuers: redeemed less issued money.
    pub issuers: Balance,
    /// Balance of the control accounts.
    pub control: Balance,
}

/// The channels to and from one peer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChannelBooks {
    pub peer: ChainId,
    /// Number of the last message sent to the peer.
    pub sent: u64,
    /// Number of the last message that the peer has acknowledged.
    pub acknowledged: u64,
    /// Number of the last message received from the peer.
    pub received: u64,
    /// Balance of the control account for the peer, ascending by asset.
    pub control: Vec<(AssetId, Balance)>,
    /// Unacknowledged messages that carry money, in order.
    pub carried: Vec<CarriedMoney>,
    /// Transfers to the peer without a reply, in order.
    pub transfers: Vec<(AssetId, Amount)>,
    /// Unacknowledged replies to the peer's transfers, in order: the number of the message, and
    /// whether the transfer is refused. A refusal returns the money.
    pub answers: Vec<(u64, bool)>,
}

/// The money of one asset in one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CarriedMoney {
    /// Number of the message. A statement has an entry for each asset. The legs of an exchange that
    /// are not sent have the largest number: they are in flight until this chain has ended them.
    pub sequence: u64,
    pub asset: AssetId,
    pub amount: Amount,
}

impl Ledger {
    /// The chain's books after the last block.
    #[must_use]
    pub fn books(&self) -> BooksReport {
        let assets = self.registry().assets().map(|asset| (asset.id, AssetBooks::new(asset.id)));
        let mut assets: BTreeMap<AssetId, AssetBooks> = assets.collect();
        let merchants = match &self.chain_state {
            ChainState::User(user) => user.proxies.sums(),
            ChainState::Hf(hf) => hf.merchants.sums(),
        };
        let totals = self.core.accounts.sums().into_totals().chain(merchants.into_totals());
        for ((asset, holder), totals) in totals {
            if let Some(books) = assets.get_mut(&asset) {
                books.add(holder, totals);
            }
        }
        BooksReport {
            chain: self.chain(),
            height: self.header.height,
            time: self.header.time,
            assets: assets.into_values().collect(),
            channels: self.core.channels.peers().map(|peer| self.channel_books(peer)).collect(),
        }
    }

    fn channel_books(&self, peer: ChainId) -> ChannelBooks {
        let control = self.registry().assets().filter_map(|asset| {
            let control = self.core.control(peer, asset.id)?;
            Some((asset.id, self.core.accounts.row(control).balance()))
        });
        let mut books = ChannelBooks {
            peer,

            received: self.core.channels.received(peer),
            control: control.collect(),
            ..ChannelBooks::default()
        };
        if let Some(outbox) = self.core.channels.outbox(peer) {
            books.sent = outbox.sent_sequence();
            books.acknowledged = outbox.acknowledged_sequence();
            for (sequence, message) in (books.acknowledged + 1..).zip(outbox.pending()) {
                match message {
                    Message::Fund(fund) => {
                        let (asset, amount) = (fund.asset, fund.granted);
                        books.carried.push(CarriedMoney { sequence, asset, amount });
                    }
                    Message::TransferOutcome(outcome) => {
                        books.answers.push((sequence, outcome.code.is_refused()));
                    }
                    Message::Shape(bytes) => match ShapeMessage::of(bytes) {
                        Ok(ShapeMessage::Accounts(rows)) => {
                            for (asset, amount) in Account::balances(&rows).into_iter().flatten() {
                                books.carried.push(CarriedMoney { sequence, asset, amount });
                            }
                        }
                        Ok(ShapeMessage::TransferMoved(_)) => books.answers.push((sequence, true)),
                        _ => {}
                    },
                    _ => {}
                }
            }
        }
        if let ChainState::User(user) = &self.chain_state {
            for &Payment { credit, asset, amount, .. } in user.transfers.to(peer) {
                if credit.is_user() {
                    books.transfers.push((asset, amount));
                } else {
                    books.carried.push(CarriedMoney { sequence: u64::MAX, asset, amount });
                }
            }
            if peer == self.core.rules.hf_chain {
                books.carried.extend(user.unacknowledged_money());
            }
        }
        books
    }
}

impl AssetBooks {
    fn new(asset: AssetId) -> Self {
        let zero = Balance::ZERO;
        Self {
            asset,
            debits: zero,
            credits: zero,
            users: zero,
            proxies: zero,
            merchants: zero,
            issuers: zero,
            control: zero,
        }
    }

    fn add(&mut self, holder: Holder, Totals { debits, credits }: Totals) {
        self.debits = self.debits.plus(debits);
        self.credits = self.credits.plus(credits);
        let held = match holder {
            Holder::Users => &mut self.users,
            Holder::Proxies => &mut self.proxies,
            Holder::Merchants => &mut self.merchants,
            Holder::Issuers => &mut self.issuers,
            Holder::Control => &mut self.control,
        };
        *held = held.plus(credits).minus(debits);
    }
}

impl Booked for Account {
    fn book(&self, mut add: impl FnMut((AssetId, Holder), Amount, Amount)) {
        let holder = match self.id.class() {
            AccountClass::User => Holder::Users,
            AccountClass::Hf => Holder::Merchants,
            AccountClass::Issuer => Holder::Issuers,
            AccountClass::Control => Holder::Control,
        };
        if self.is_live() {
            add((self.asset, holder), self.debits, self.credits);
        }
    }
}

impl Booked for Proxy {
    fn book(&self, mut add: impl FnMut((AssetId, Holder), Amount, Amount)) {
        add((self.asset, Holder::Proxies), self.counters.refunded, self.counters.received);
        add((self.asset, Holder::Proxies), self.counters.swept, self.counters.funded);
    }
}

impl Booked for Merchant {
    fn book(&self, mut add: impl FnMut((AssetId, Holder), Amount, Amount)) {
        add((self.asset, Holder::Merchants), self.debits, self.credits);
    }
}
