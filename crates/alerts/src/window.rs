//! The recent payments, in the order in which they were seen. Each links to the one before it of its
//! payer and of its payee, so an account costs no allocation.

use std::collections::{HashMap, VecDeque};

use tributary_types::{AccountId, PaymentKind, TimeMs};

use crate::alert::Evidence;

/// A pattern looks at so many of an account's newest payments in each direction.
const SCAN_MAX: usize = 256;
/// A payment can have an earlier time than its cause on another chain, by this much.
pub(crate) const CLOCK_SKEW_MS: u64 = 1_000;

pub(crate) struct Window {
    payments: VecDeque<(Kept, Links)>,
    /// Of the oldest payment. Numbers begin at 1.
    first_number: u64,
    newest: HashMap<AccountId, Links>,
    length_ms: u64,
    payments_max: usize,
    /// The latest block time so far.
    pub(crate) now: TimeMs,
    /// Payments that had to leave before their time.
    pub(crate) dropped: u64,
    /// The latest time of those.
    pub(crate) dropped_until: TimeMs,
}

#[derive(Clone, Copy)]
pub(crate) struct Kept {
    pub(crate) payment: Evidence,
    pub(crate) kind: PaymentKind,
    pub(crate) only_side: Option<Side>,
    pub(crate) is_below_limit: bool,
}

/// What a payment is for one of its accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Sent,
    Received,
}

/// A payment's number for each [`Side`], or 0.
type Links = [u64; 2];

impl Window {
    pub(crate) fn new(length_ms: u64, payments_max: usize) -> Self {
        let (payments, newest, now, dropped, dropped_until) = Default::default();
        Self {
            payments,
            first_number: 1,
            newest,
            length_ms,
            payments_max,
            now,
            dropped,
            dropped_until,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.payments.len()
    }

    pub(crate) fn advance(&mut self, time: TimeMs) {
        self.now = self.now.max(time);
        while self.payments.front().is_some_and(|it| !self.is_recent(&it.0)) {
            self.remove_oldest();
        }
    }

    pub(crate) fn add(&mut self, kept: Kept) {
        if self.payments.len() >= self.payments_max {
            let oldest = self.payments.front().map(|it| it.0.payment.time);
            self.dropped_until = self.dropped_until.max(oldest.unwrap_or_default());
            self.remove_oldest();
            self.dropped += 1;
        }
        let (number, parties) = (self.first_number + self.payments.len() as u64, kept.parties());
        let links = [Side::Sent, Side::Received].map(|side| {
            if !kept.counts_as(side) {
                return 0;
            }
            let newest = self.newest.entry(parties[side as usize]).or_default();
            std::mem::replace(&mut newest[side as usize], number)
        });
        self.payments.push_back((kept, links));
    }

    /// The last that was seen comes first.
    pub(crate) fn of(&self, account: AccountId, side: Side) -> impl Iterator<Item = &Kept> {
        let get = move |links: &Links| {
            let place = links[side as usize].checked_sub(self.first_number)?;
            self.payments.get(usize::try_from(place).ok()?)
        };
        let mut next = self.newest.get(&account);
        let all = std::iter::from_fn(move || {
            let (kept, links) = get(next?)?;
            next = Some(links);
            Some(kept)
        });
        all.take(SCAN_MAX).filter(|it| self.is_recent(it))
    }

    const fn is_recent(&self, kept: &Kept) -> bool {
        self.now.since_ms(kept.payment.time) < self.length_ms
    }

    fn remove_oldest(&mut self) {
        let Some((kept, _)) = self.payments.pop_front() else { return };
        for account in kept.parties() {
            if self.newest.get(&account).is_some_and(|it| it[0].max(it[1]) <= self.first_number) {
                self.newest.remove(&account);
            }
        }
        self.first_number += 1;
    }
}

impl Kept {
    const fn parties(&self) -> [AccountId; 2] {
        [self.payment.payer, self.payment.payee]
    }

    pub(crate) fn counts_as(&self, side: Side) -> bool {
        self.only_side.is_none_or(|only| only == side)
    }

    /// The evidence of an alert is in one currency, so no exchange can be part of a cycle.
    pub(crate) fn is_plain_transfer(&self) -> bool {
        self.kind == PaymentKind::Transfer && self.only_side.is_none()
    }

    /// Whether another customer or a merchant has paid it. A deposit or refund is the account's own money.
    pub(crate) const fn is_income(&self) -> bool {
        matches!(self.kind, PaymentKind::Transfer | PaymentKind::Payout)
    }
}
