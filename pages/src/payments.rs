//! Payments as a shop thinks of them: with an order number, legs and refunds.
//!
//! The index tells the legs and refunds of a whole list at once. The ledger is asked for the rows that
//! the index does not reach, so a page has its figures also without the database.

pub mod list;
pub mod refund;
pub mod summary;
pub mod transaction;

use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use maud::{Markup, html};
use tokio::time::timeout;
use tributary_client::{
    AccountClass, AccountId, Amount, HistoryEntry, Link, Payment, PaymentKind, Receipt, TimeMs,
};
use tributary_database::index::{Coverage, Related};
use tributary_database::texts::Texts;
use tributary_reports::PaymentWords;

use crate::cell::{self, Cell, Tone};
use crate::visit::{READ_WAIT, Visit};

/// The ledger is asked for this many rows of one list. Further ones lack legs and refunds.
const LEDGER_ROWS_MAX: usize = 50;
/// The index is asked for this many rows at a time.
const INDEX_ROWS_MAX: usize = 500;

pub struct Order {
    pub entry: HistoryEntry,
    pub texts: Texts,
    /// All legs of its split, or the payment alone. Empty if they are not known, and for no sale.
    pub legs: Vec<Payment>,
    /// With the refunds that wait. `None` if it is not known, and for no sale.
    pub refunded: Option<Amount>,
    /// For a leg of an exchange: what its payer has sent, and what its payee gets. Lists read it only for sales.
    pub exchange: Option<[Payment; 2]>,
}

impl Order {
    /// Also learns the names of the rows. The coverage is there if the index was used.
    pub async fn all(visit: &Visit, entries: Vec<HistoryEntry>) -> (Vec<Self>, Option<Coverage>) {
        let payments: Vec<_> = entries.iter().map(|it| it.payment).collect();
        let (texts, (related, coverage)) =
            tokio::join!(visit.texts(&payments), related(visit, &entries));
        let all = entries.into_iter().zip(texts).map(|(entry, it)| Self::new(visit, entry, it));
        let mut all: Vec<_> = all.collect();
        for (order, related) in all.iter_mut().zip(related) {
            let is_known = is_covered(coverage, order.entry.time) && !related.is_cut;
            // The index does not connect an exchange with its refunds.
            if order.is_sale() && is_known && !order.is_exchange() {
                order.refunded = Some(related.refunded());
                order.legs = related.legs.iter().map(|it| it.payment).collect();
                order.legs.extend(related.legs.is_empty().then_some(order.entry.payment));
            }
        }
        let mut reads = Vec::new();
        for order in &mut all {
            if order.is_sale() && order.legs.is_empty() && reads.len() < LEDGER_ROWS_MAX {
                reads.push(order.ask_ledger(visit));
            }
        }
        join_all(reads).await;
        (all, coverage)
    }

    /// From the ledger, so it is right at once after a refund.
    pub async fn one(visit: &Visit, entry: HistoryEntry) -> Self {
        let texts = visit.texts(&[entry.payment]).await.pop().unwrap_or_default();
        let mut order = Self::new(visit, entry, texts);
        if order.is_sale() || order.is_exchange() {
            order.ask_ledger(visit).await;
        }
        order
    }

    /// A merchant learns nothing of orders, so it sees a seizure as a plain payment.
    fn new(visit: &Visit, mut entry: HistoryEntry, texts: Texts) -> Self {
        if visit.own_merchant().is_some() && is_seizure(&entry.receipt) {
            entry.receipt.detail = Amount::ZERO;
        }
        Self { entry, texts, legs: Vec::new(), refunded: None, exchange: None }
    }

    async fn ask_ledger(&mut self, visit: &Visit) {
        let (client, payment) = (&visit.client, self.entry.payment);
        if self.is_exchange() {
            return Box::pin(self.ask_for_exchange(visit)).await;
        }
        self.refunded = client.refunded_if_kept(&payment, self.entry.time).await.ok().flatten();
        self.legs = match self.entry.receipt.link() {
            None | Some(Link::FeeOf(_) | Link::PartOf(_)) => vec![payment],
            Some(_) => {
                let split = client.find_split(payment.id, Some(payment.debit)).await;
                split.ok().filter(|it| it.is_complete).map(|it| it.legs).unwrap_or_default()
            }
        };
    }

    async fn ask_for_exchange(&mut self, visit: &Visit) {
        let (client, leg) = (&visit.client, self.entry.payment);
        let found = client.exchange(leg.id, None).await.ok();
        let found = found.filter(|it| it.legs().any(|it| it.payment == leg));
        self.exchange = found.map(|it| [it.sent(), it.received()]);
        if let Some([_, received]) = self.exchange.filter(|_| self.is_sale()) {
            self.refunded =
                client.refunded_if_kept(&received, self.entry.time).await.ok().flatten();
            self.legs = vec![leg];
        }
    }

    pub fn is_exchange(&self) -> bool {
        self.entry.receipt.exchange_step().is_some()
    }

    /// A customer has paid a merchant. Of an exchange, that is only the leg that reaches the merchant.
    pub fn is_sale(&self) -> bool {
        let HistoryEntry { payment, receipt, .. } = &self.entry;
        let is_to_dealer = self.is_exchange() && payment.debit.is_user();
        payment.kind == PaymentKind::Payment
            && receipt.code.is_committed()
            && !is_seizure(receipt)
            && !is_reversal_or_credit(receipt)
            && !is_to_dealer
    }

    /// `None` for a leg of a split: nothing tells whether the other legs are fees or other sales.
    /// Also for a leg of a transaction, whose label tells.
    pub fn gross(&self) -> Option<Amount> {
        let has_label = matches!(self.entry.receipt.link(), Some(Link::PartOf(_)));
        (self.legs.len() == 1 && !has_label).then_some(self.entry.payment.amount)
    }

    /// A capture and a leg are payments to a shop.
    pub fn kind(&self) -> &'static str {
        match self.entry.receipt.link() {
            Some(Link::CaptureOf(_) | Link::LegOf(_)) => "payment",
            _ => PaymentWords::of(&self.entry.payment, &self.entry.receipt).shown,
        }
    }

    /// `None` without a refund.
    pub fn refund_mark(&self) -> Option<Cell> {
        let is_whole = self.refunded.filter(|it| !it.is_zero())? >= self.entry.payment.amount;
        Some(cell::state(Tone::Marked, if is_whole { "refunded" } else { "partly refunded" }))
    }

    pub fn link(&self) -> Cell {
        cell::payment(&self.entry.payment, &self.texts)
    }
}

pub fn is_seizure(receipt: &Receipt) -> bool {
    matches!(receipt.link(), Some(Link::SeizedBy(_)))
}

pub fn is_reversal_or_credit(receipt: &Receipt) -> bool {
    matches!(receipt.link(), Some(Link::ReversalIn(_) | Link::Loan(_) | Link::Repayment(_)))
}

/// For the first entries, as far as the index answers.
async fn related(visit: &Visit, entries: &[HistoryEntry]) -> (Vec<Related>, Option<Coverage>) {
    let (index, mut all, mut coverage) = (visit.site.api.index(), Vec::new(), None);
    for part in entries.chunks(INDEX_ROWS_MAX) {
        let asked: Vec<_> = part.iter().map(|it| (it.payment, it.receipt.link())).collect();
        let Ok(Ok((related, reach))) = timeout(READ_WAIT, index.related(&asked)).await else {
            break;
        };
        all.extend(related);
        coverage.get_or_insert(reach);
    }
    // The beginning of the index matters only to a reader of older payments.
    if let Some(reach) = &mut coverage
        && entries.iter().all(|it| it.time >= reach.since)
    {
        reach.since = TimeMs::new(0);
    }
    (all, coverage)
}

fn is_covered(coverage: Option<Coverage>, time: TimeMs) -> bool {
    coverage.is_some_and(|it| (it.since..it.until).contains(&time))
}

/// How far the index reaches. `what` begins the sentence.
pub fn reach(what: &str, coverage: Option<Coverage>) -> Markup {
    html! { p.quiet.small.reach { @if let Some(Coverage { since, until }) = coverage {
        (what) @if since.get() > 0 { " from " (cell::time(since)) } " up to " (cell::time(until)) "."
    } } }
}

impl Visit {
    /// One for each payment. It also learns the names of their accounts.
    pub async fn texts(&self, payments: &[Payment]) -> Vec<Texts> {
        let accounts: Vec<_> = payments.iter().flat_map(|it| [it.debit, it.credit]).collect();
        let (texts, ()) = tokio::join!(self.caller.texts(payments), self.learn_names(&accounts));
        self.lacks_texts.fetch_or(texts.iter().any(|it| it.is_missing), Ordering::Relaxed);
        texts
    }

    /// As [`Self::account`], in a shop's words. For a merchant, a customer leads to its payments there.
    pub async fn party(&self, account: AccountId) -> Cell {
        match (account.class(), self.own_merchant()) {
            (AccountClass::User, Some(own)) => {
                let url = format!("/app/merchants/{own}/payments?q={account}");
                self.account(account).await.linked(&url)
            }
            (AccountClass::User | AccountClass::Hf, _) => self.account(account).await,
            _ => cell::text("bank"),
        }
    }
}
