//! One search for everything that a page prints.
//!
//! Ids, parts of names, numbers and whole references are looked up. Amounts, hashes and parts of texts are
//! searched among the newest payments and blocks, and the page says so.

use std::cmp::Reverse;

use axum::response::{IntoResponse, Redirect};
use futures_util::future::join_all;
use maud::html;
use tokio::time::timeout;
use tributary_client::{
    AccountClass, AccountId, AmountText, AskError, BlockHeight, BlocksFrom, ChainId, Client, Hash,
    HistoryEntry, PAGE_BLOCKS_MAX, Payment, PaymentId, Position, Reference, WantedRows,
    reference_of,
};
use tributary_database::index::{Coverage, Filter, Status};
use tributary_gateway::Account;
use tributary_gateway::limits::TEXT_CHARACTERS_MAX;
use tributary_gateway::onboarding::list_customers;

use super::list::payments;
use super::show;
use crate::cell;
use crate::features::clearing::wires;
use crate::features::records;
use crate::frame::Live;
use crate::payments::{self, list as indexed};
use crate::table::Table;
use crate::visit::{Failure, Outcome, READ_WAIT, Visit, encoded};

const PAGE_PAYMENTS: usize = 50;
const NAMES_MAX: usize = 20;
/// How many payments of each chain are looked at: for a search, and for a list of the newest.
const MANY_ENTRIES: usize = 20_000;
pub const FEW_ENTRIES: usize = 1_000;
/// How many pages of each chain's blocks are searched for a hash.
const HASHED_PAGES: usize = 8;
/// A shorter text would be part of most ids.
const ID_PART_CHARACTERS_MIN: usize = 6;

/// A text that is searched in payments.
pub struct Words {
    lowercase: String,
    reference: Reference,
    accounts: Vec<AccountId>,
    amount: Option<AmountText>,
    client: Client,
}

#[derive(Default)]
pub struct Found {
    /// Newest first.
    pub entries: Vec<(ChainId, HistoryEntry)>,
    is_incomplete: bool,
}

impl Words {
    pub async fn new(visit: &Visit, text: &str) -> Self {
        let number = text.trim_start_matches(['+', '-', '−']).split(' ').next().unwrap_or_default();
        Self {
            lowercase: text.to_lowercase(),
            reference: reference_of(text),
            accounts: named(visit, text).await,
            amount: number.replace(',', "").parse().ok(),
            client: visit.client.clone(),
        }
    }

    pub fn find(&self, payment: &Payment) -> bool {
        let (text, ends) = (&self.lowercase, [payment.debit, payment.credit]);
        let amount =
            || self.amount.as_ref()?.in_asset(self.client.asset_by_id(payment.asset)?).ok();
        let ids = || ends.iter().map(ToString::to_string).chain([payment.id.to_string()]);
        payment.reference == self.reference
            || payment.reference.to_string().to_lowercase().contains(text)
            || ends.iter().any(|end| self.accounts.contains(end))
            || amount() == Some(payment.amount)
            || text.len() >= ID_PART_CHARACTERS_MIN && ids().any(|id| id.contains(text))
    }
}

/// The accounts of this name. A merchant finds them only if it may see its customers.
async fn named(visit: &Visit, text: &str) -> Vec<AccountId> {
    let own = visit.own_merchant();
    if own.is_some() && !visit.site.api.sees_customers(own).await.is_ok_and(|it| it) {
        return Vec::new();
    }
    let mut names = visit.site.names.displayed_as(&text.to_lowercase(), NAMES_MAX).await;
    names.extend(match text.parse() {
        Ok(Account::Name(name)) if !names.contains(&name) => Some(name),
        _ => None,
    });
    let client = &visit.client;
    let both = |name| async move {
        tokio::join!(client.resolve_merchant(name), client.resolve_user(name))
    };
    let found = join_all(names.iter().map(both)).await.into_iter();
    let mut all: Vec<_> =
        found.flat_map(|(merchant, user)| merchant.into_iter().chain(user)).collect();
    if text.contains('/') {
        let profiles = visit.client.merchant_profiles().await.unwrap_or_default();
        for it in profiles.iter().filter(|it| text.ends_with(&format!("/{}", it.name))) {
            all.extend(
                (visit.name(it.account).await.as_deref() == Some(text)).then_some(it.account),
            );
        }
    }
    all
}

/// The first merchants and customers whose name contains the text, and whether these are known to be all.
async fn partly_named(visit: &Visit, lowercase: &str) -> (Vec<AccountId>, bool) {
    let (merchants, customers) = tokio::join!(
        timeout(READ_WAIT, visit.client.merchant_profiles()),
        timeout(READ_WAIT, list_customers(&visit.caller, Some(lowercase), None, NAMES_MAX))
    );
    let (merchants, customers) =
        (merchants.ok().and_then(Result::ok), customers.ok().and_then(Result::ok));
    let fitting = merchants.iter().flatten().filter(|it| {
        visit.may_read(it.account) && it.name.to_string().to_lowercase().contains(lowercase)
    });
    let mut found: Vec<_> = fitting.map(|it| it.account).take(NAMES_MAX).collect();
    let has_all_merchants = merchants.is_some() && found.len() < NAMES_MAX;
    found.extend(customers.iter().flat_map(|it| &it.data).map(|it| it.id));
    (found, has_all_merchants && customers.is_some_and(|it| it.next.is_none()))
}

pub async fn page(visit: Visit) -> Outcome {
    let text = visit.text("q").ok_or_else(|| Failure::wrong("Type what you are looking for."))?;
    if text.chars().count() > TEXT_CHARACTERS_MAX {
        return Err(Failure::wrong(format!(
            "A search has at most {TEXT_CHARACTERS_MAX} characters."
        )));
    }
    let go = |url: String| Ok(Redirect::to(&url).into_response());
    match (visit.caller.only_merchant()?, text.parse::<PaymentId>(), text.parse::<AccountId>()) {
        (_, Ok(id), _) if text.contains('-') => return go(format!("/app/payments/{id}")),
        (Some(own), ..) => {
            return go(format!("/app/merchants/{own}/payments?q={}", encoded(&text)));
        }
        (None, _, Ok(id)) if visit.may_read(id) => return go(format!("/app/accounts/{id}")),
        _ => {}
    }
    let (words, mut places) =
        (Words::new(&visit, &text).await, Table::new("Places", &["Found", "It is"]));
    let ((similar, has_all_names), others, records, wires) = tokio::join!(
        Box::pin(partly_named(&visit, &words.lowercase)),
        other_places(&visit, &words.lowercase),
        records::search(&visit, &text),
        wires::search(&visit, &text)
    );
    visit.learn_names(&similar).await;
    let similar = Vec::from_iter(similar.iter().filter(|it| !words.accounts.contains(it)));
    for account in words.accounts.iter().chain(similar) {
        let what = if account.class() == AccountClass::Hf { "a merchant" } else { "a customer" };
        places.push([visit.account(*account).await, cell::text(what)]);
    }
    wires.iter().flatten().for_each(|row| places.push(row.clone()));
    for link in records.iter().flatten() {
        places.push([link.clone(), cell::text("a record")]);
    }
    for (name, what, url) in others {
        places.push([cell::text(name).linked(&url), cell::text(what)]);
    }
    let mut found = newest(&visit, PAGE_PAYMENTS, MANY_ENTRIES, &|it| words.find(it)).await;
    let coverage = add_from_index(&visit, &mut found).await;
    let table = payments(&visit, found.entries).await?;
    let content = html! {
        h1 { "Search for “" (text) "”" }
        @if !places.is_empty() { section { (places) } }
        @if !has_all_names { p.quiet { "More accounts may have this text in their name." } }
        @if wires.is_err() { p.quiet { "Wires were not searched, because the HF chain does not answer." } }
        @if records.is_err() { p.quiet { "The records could not be searched." } }
        section {
            h2 { "Payments" }
            (table.or("No payment has this reference, amount, account or id."))
            @if found.is_incomplete { p.quiet { "Only the newest payments were searched" @if coverage.is_some() { " for amounts and parts of texts" } ". A merchant’s page searches all of its own." } }
            (payments::reach("Whole references were searched", coverage))
        }
    };
    show(&visit, "Search", Live::Never, Some(&table), &content)
}

/// Adds older payments with exactly this reference. `None` if the index does not answer.
async fn add_from_index(visit: &Visit, found: &mut Found) -> Option<Coverage> {
    let filter = Filter { status: Some(Status::All), ..indexed::filter(visit, None) };
    let page = indexed::read(visit, &filter, None).await.ok()?;
    for it in &page.entries {
        if !found.entries.iter().any(|known| known.1.payment == it.payment) {
            found.entries.push((it.chain, indexed::history_entry(it)));
        }
    }
    found.entries.sort_by_key(|(_, entry)| Reverse((entry.time, entry.position)));
    Some(page.coverage)
}

/// Chains, blocks, statements, processes, institutions and keys: name, kind and address of each.
async fn other_places(visit: &Visit, text: &str) -> Vec<(String, &'static str, String)> {
    let (client, mut all) = (&visit.client, Vec::new());
    let (number, pair) = numbers(text);
    for chain in client.chain_ids() {
        let url = format!("/app/chains/{chain}");
        if number == Some(chain.get().into()) {
            all.push((format!("Chain {chain}"), "a chain", url.clone()));
        }
        if let Some(height) = block_of(client, chain, number, text.parse().ok()).await {
            let name = format!("Block {} of chain {chain}", cell::grouped(height.get()));
            all.push((name, "a block", format!("{url}/blocks/{height}")));
        }
        if let Some(epoch) = pair.filter(|it| it.0 == chain.get()).map(|it| it.1).or(number)
            && client
                .admin()
                .settlement(chain)
                .await
                .is_ok_and(|it| (1..=it.value.last_epoch).contains(&epoch))
        {
            all.push((
                format!("Statement {chain}-{epoch}"),
                "a statement",
                format!("{url}/statements/{epoch}"),
            ));
        }
    }
    all.extend(crate::features::charter::proposals::find(visit, text).await);
    all.extend(crate::operator::access::find(visit, text).await);
    all
}

/// `block 1,204` is a number, and `1-9114` a pair.
fn numbers(text: &str) -> (Option<u64>, Option<(u16, u64)>) {
    let mut bare = ["chain ", "block ", "statement "].iter().filter_map(|it| text.strip_prefix(it));
    let bare = bare.next().unwrap_or(text).replace(',', "");
    let pair = bare.split_once('-').and_then(|it| Some((it.0.parse().ok()?, it.1.parse().ok()?)));
    (bare.parse().ok(), pair)
}

async fn block_of(
    client: &Client,
    chain: ChainId,
    number: Option<u64>,
    hash: Option<Hash>,
) -> Option<BlockHeight> {
    let read =
        async |from, limit| client.admin().blocks(chain, from, WantedRows::None, limit).await.ok();
    if let Some(height) = number.filter(|it| *it > 0).map(BlockHeight::new) {
        return (height <= read(BlocksFrom::Newest, 0).await?.height).then_some(height);
    }
    let (hash, mut from) = (hash?, BlocksFrom::Newest);
    for _ in 0..HASHED_PAGES {
        let blocks = read(from, PAGE_BLOCKS_MAX).await?.value;
        if let Some(found) = blocks.iter().find(|it| it.header.hash(client.cluster()) == hash) {
            return Some(found.header.height);
        }
        from = BlocksFrom::Before(blocks.last()?.header.height);
    }
    None
}

/// The newest `count` wanted payments of all chains, among about `looked_at_max` of each.
pub async fn newest(
    visit: &Visit,
    count: usize,
    looked_at_max: usize,
    is_wanted: &(dyn Fn(&Payment) -> bool + Sync),
) -> Found {
    let chains = visit.client.chain_ids().into_iter();
    let reads =
        chains.map(|chain| newest_of(&visit.client, chain, (count, looked_at_max), is_wanted));
    let mut all = Found::default();
    for found in join_all(reads).await {
        let found = found.unwrap_or(Found { entries: Vec::new(), is_incomplete: true });
        all.entries.extend(found.entries);
        all.is_incomplete |= found.is_incomplete;
    }
    all.entries.sort_by_key(|(_, entry)| Reverse((entry.time, entry.position)));
    all.is_incomplete |= all.entries.len() > count;
    all.entries.truncate(count);
    all
}

/// Events can only be read forwards, so this goes back by some blocks at a time.
async fn newest_of(
    client: &Client,
    chain: ChainId,
    (count, looked_at_max): (usize, usize),
    is_wanted: &(dyn Fn(&Payment) -> bool + Sync),
) -> Result<Found, AskError> {
    let (mut from, mut found, mut looked_at, mut blocks_read) =
        (BlocksFrom::Newest, Found::default(), 0, 0);
    let mut limit = 4;
    loop {
        let blocks = client.admin().blocks(chain, from, WantedRows::None, limit).await?.value;
        let Some(oldest) = blocks.last() else { return Ok(found) };
        (from, limit) =
            (BlocksFrom::Before(oldest.header.height), (limit * 4).min(PAGE_BLOCKS_MAX));
        let full: Vec<_> = blocks.iter().filter(|it| it.outcomes > 0).collect();
        let (mut next, end) = match (full.last(), full.first()) {
            (Some(first), Some(last)) => {
                (Position::new(first.header.height, 0), last.header.height)
            }
            _ => (None, BlockHeight::new(0)),
        };
        let mut left: u64 = full.iter().map(|it| it.outcomes).sum();
        while let Some(at) =
            next.filter(|it| it.height() <= end && left > 0 && looked_at < looked_at_max)
        {
            let page = client
                .admin()
                .events_at(chain, at, u32::try_from(left).unwrap_or(u32::MAX))
                .await?;
            (looked_at, next) = (looked_at + page.entries.len(), Some(page.next));
            left = left.saturating_sub(page.entries.len() as u64);
            let own = page
                .entries
                .into_iter()
                .filter(|it| it.position.height() <= end && is_wanted(&it.payment));
            found.entries.extend(own.map(|entry| (chain, entry)));
        }
        blocks_read += blocks.len() as u64;
        // Blocks without payments cost time too.
        let blocks_max = looked_at_max as u64 / 4;
        if found.entries.len() >= count || looked_at >= looked_at_max || blocks_read >= blocks_max {
            return Ok(Found { is_incomplete: true, ..found });
        }
    }
}
