//! Proves that no money is missing in the whole cluster.
//!
//! The books of each chain must balance, per asset. The control accounts of two chains for each
//! other must sum to the money in flight between them, which is in messages that one chain has sent
//! and the other has not received. A [`BooksReport`] has both, so one report of each chain proves
//! the whole cluster, without stopping it.
//!
//! A report must not be older than a message of its chain that another report counts as received.
//! Otherwise [`BooksError::Inconsistent`] asks for new reports.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{Amount, AssetId, BlockHeight, ChainId};

use super::{AssetBooks, BooksReport, ChannelBooks};
use crate::balance::Balance;

/// The result of [`check_books`] over all chains.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BooksSummary {
    /// Ascending by asset.
    pub assets: Vec<AssetSummary>,
}

/// The totals of one asset over all chains. `issued` is the sum of all others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AssetSummary {
    pub asset: AssetId,
    /// Issued, less redeemed.
    pub issued: Balance,
    /// Held by users.
    pub users: Balance,
    /// Held by proxies.
    pub proxies: Balance,
    /// Held by HF accounts.
    pub merchants: Balance,
    /// In messages between chains.
    pub in_flight: Balance,
}

/// Why the reports do not prove the books.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum BooksError {
    /// The reports are too far apart in time. Read them again.
    #[error(
        "report of chain {chain} at height {height} is older than what chain {peer} knows of it: read again"
    )]
    Inconsistent {
        chain: ChainId,
        /// The height of that report.
        height: BlockHeight,
        /// The chain whose report is newer.
        peer: ChainId,
    },
    /// Another chain has a channel to this one, but its report is missing.
    #[error("no report of chain {0}")]
    Missing(ChainId),
    /// There are two reports of one chain.
    #[error("two reports of chain {0}")]
    Duplicate(ChainId),
    /// The debits and credits of one chain differ.
    #[error("chain {chain}, asset {asset}: debits {debits}, credits {credits}")]
    Unbalanced {
        chain: ChainId,
        asset: AssetId,
        /// Sum of all debits.
        debits: Balance,
        /// Sum of all credits.
        credits: Balance,
    },
    /// The control accounts of two chains do not sum to the money in flight.
    #[error(
        "chains {first} and {second}, asset {asset}: control accounts hold {control}, in flight is {in_flight}"
    )]
    Control {
        first: ChainId,
        second: ChainId,
        asset: AssetId,
        /// Sum of both control accounts.
        control: Balance,
        /// The money in messages that were sent but not received.
        in_flight: Balance,
    },
    /// The totals of all chains do not sum to zero.
    #[error("asset {asset}: all chains together are off by {difference}")]
    Conservation {
        asset: AssetId,
        /// Positive if there is too much money, negative if some is missing.
        difference: Balance,
    },
}

/// Proves the books of the whole cluster from one report of each chain.
///
/// # Errors
/// [`BooksError::Inconsistent`] if a report is too old to compare with another one. Every other
/// error means that a report or money is missing.
pub fn check_books(reports: &[BooksReport]) -> Result<BooksSummary, BooksError> {
    let mut by_chain = BTreeMap::new();
    for report in reports {
        if by_chain.insert(report.chain, report).is_some() {
            return Err(BooksError::Duplicate(report.chain));
        }
    }
    let mut summaries: BTreeMap<AssetId, AssetSummary> = BTreeMap::new();
    for report in by_chain.values() {
        for books in &report.assets {
            check_double_entry(report.chain, books)?;
            let summary = summaries.entry(books.asset);
            summary.or_insert_with(|| AssetSummary::new(books.asset)).add(books);
        }
        for channel in &report.channels {
            let peer = by_chain.get(&channel.peer).ok_or(BooksError::Missing(channel.peer))?;
            if report.chain < channel.peer || peer.channels.iter().all(|it| it.peer != report.chain)
            {
                check_pair(report, channel, peer, &mut summaries)?;
            }
        }
    }
    for summary in summaries.values() {
        let held = [summary.users, summary.proxies, summary.merchants, summary.in_flight];
        let difference = held.into_iter().sum::<Balance>().minus(summary.issued);
        if !difference.is_zero() {
            return Err(BooksError::Conservation { asset: summary.asset, difference });
        }
    }
    Ok(BooksSummary { assets: summaries.into_values().collect() })
}

fn check_double_entry(chain: ChainId, books: &AssetBooks) -> Result<(), BooksError> {
    let (asset, debits, credits) = (books.asset, books.debits, books.credits);
    let holders = [books.users, books.proxies, books.merchants, books.issuers, books.control];
    if debits == credits && holders.into_iter().sum::<Balance>().is_zero() {
        Ok(())
    } else {
        Err(BooksError::Unbalanced { chain, asset, debits, credits })
    }
}

/// Compares the control accounts of two chains with the money in flight between them.
fn check_pair(
    first: &BooksReport,
    first_channel: &ChannelBooks,
    second: &BooksReport,
    summaries: &mut BTreeMap<AssetId, AssetSummary>,
) -> Result<(), BooksError> {
    let second_channel = second.channels.iter().find(|channel| channel.peer == first.chain);
    // A chain that has not learnt of an added one has exchanged nothing with it.
    let unopened = ChannelBooks::default();
    let second_channel = second_channel.unwrap_or(&unopened);
    check_age(first, first_channel, second, second_channel)?;
    check_age(second, second_channel, first, first_channel)?;
    let mut in_flight = BTreeMap::new();
    for (asset, amount) in
        carried(first_channel, second_channel).chain(carried(second_channel, first_channel))
    {
        let sum = in_flight.entry(asset).or_insert(Balance::ZERO);
        *sum = sum.plus(amount.into());
    }
    let mut control = BTreeMap::new();
    for (asset, balance) in first_channel.control.iter().chain(&second_channel.control) {
        let sum = control.entry(*asset).or_insert(Balance::ZERO);
        *sum = sum.plus(*balance);
        in_flight.entry(*asset).or_insert(Balance::ZERO);
    }
    for (asset, in_flight) in in_flight {
        let control = control.get(&asset).copied().unwrap_or_default();
        if control != in_flight {
            let (first, second) = (first.chain, second.chain);
            return Err(BooksError::Control { first, second, asset, control, in_flight });
        }
        let summary = summaries.entry(asset).or_insert_with(|| AssetSummary::new(asset));
        summary.in_flight = summary.in_flight.plus(in_flight);
    }
    Ok(())
}

/// Checks that neither report is too old for the other. The sender must have sent every message
/// that the receiver has received. The receiver must have received every message that the sender
/// counts as acknowledged.
fn check_age(
    sender: &BooksReport,
    sent: &ChannelBooks,
    receiver: &BooksReport,
    received: &ChannelBooks,
) -> Result<(), BooksError> {
    let older = |old: &BooksReport, peer: &BooksReport| BooksError::Inconsistent {
        chain: old.chain,
        height: old.height,
        peer: peer.chain,
    };
    if received.received > sent.sent {
        return Err(older(sender, receiver));
    }
    if sent.acknowledged > received.received {
        return Err(older(receiver, sender));
    }
    Ok(())
}

/// The money that one chain has sent and the other has not received. A transfer is in flight until
/// the payee's chain has credited it or the payer's chain has received the refusal.
fn carried<'a>(
    sent: &'a ChannelBooks,
    received: &'a ChannelBooks,
) -> impl Iterator<Item = (AssetId, Amount)> + 'a {
    let unreceived = sent.carried.iter().filter(|money| money.sequence > received.received);
    let unreceived = unreceived.map(|money| (money.asset, money.amount));
    let answers = received.answers.iter().filter(|(sequence, _)| *sequence > sent.received);
    let refused = answers.map(|(_, refused)| *refused).chain(std::iter::repeat(true));
    let transfers = sent.transfers.iter().zip(refused).filter(|(_, refused)| *refused);
    unreceived.chain(transfers.map(|(money, _)| *money))
}

impl AssetSummary {
    const fn new(asset: AssetId) -> Self {
        let zero = Balance::ZERO;
        Self { asset, issued: zero, users: zero, proxies: zero, merchants: zero, in_flight: zero }
    }

    fn add(&mut self, books: &AssetBooks) {
        self.issued = self.issued.minus(books.issuers);
        self.users = self.users.plus(books.users);
        self.proxies = self.proxies.plus(books.proxies);
        self.merchants = self.merchants.plus(books.merchants);
    }
}
