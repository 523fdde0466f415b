//! The amount of a request for "the rest" of a payment or hold.
//!
//! A chain knows only requests with an amount. A retry must repeat the amount of its first submission, which has
//! changed the rest. But if the key or id was used for only a part, the request must have another amount, so that
//! the chain answers `key_reused` or `id_reused` instead of that part's outcome.

use std::collections::BTreeSet;
use std::ops::Range;

use tributary_ledger::proof::ExchangeProof;
use tributary_ledger::refund_account;
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, ChainId, Link, OutcomeCode, PaymentId, TimeMs};
use tributary_wire::query::{AnswerValue, EventsFrom, HistoryEntry, PAGE_ENTRIES_MAX, Query};

use crate::{AskError, Client, Key, LookupError, Refundable};

/// How long before the time in its id a request can have read the rest.
const READ_BEFORE_MS: u64 = 5_000;
/// Most pages of one chain's events that are searched for failed refunds.
const EVENT_PAGES_MAX: usize = 64;
/// Most entries of one chain's history that are searched for other captures or refunds.
const HISTORY_ENTRIES_MAX: usize = 100_000;
const NO_END: TimeMs = TimeMs::new(u64::MAX);

/// The submission that has used a key or id, with its latest outcome.
#[derive(Clone, Copy)]
struct FirstUse {
    id: PaymentId,
    amount: Amount,
    code: OutcomeCode,
    time: TimeMs,
}

/// What a refund gives back.
#[derive(Clone, Copy)]
struct Original<'a> {
    paid: &'a Payment,
    time: TimeMs,
    exchange: Option<&'a ExchangeProof>,
}

#[doc(hidden)]
impl Client {
    /// The amount for a refund of the rest under this key or id.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn rest_to_refund(
        &self,
        of: &Refundable,
        key: Option<Key>,
        id: Option<PaymentId>,
    ) -> Result<Amount, AskError> {
        let paid = &of.payment;
        let original = Original { paid, time: of.proved.header.time, exchange: None };
        Ok(match self.first_use((paid.credit, paid.debit), key, id).await? {
            Some(first) if Box::pin(self.was_for_rest(original, first)).await? => first.amount,
            other => new_amount(of.rest(), paid.amount, other),
        })
    }

    /// The amount for a capture of the rest under this key or id. Read `rest` before this.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn rest_to_capture(
        &self,
        hold: &Payment,
        rest: Amount,
        key: Option<Key>,
        id: Option<PaymentId>,
    ) -> Result<Amount, LookupError> {
        let first = self.first_use((hold.debit, hold.credit), key, id).await?;
        if let Some(FirstUse { id, amount, code, .. }) = first {
            // The rest of a hold never grows.
            let is_retry = match code.is_refused() {
                true => (rest..=hold.amount).contains(&amount),
                false => code.is_committed() && Box::pin(self.has_emptied(hold, id)).await?,
            };
            if is_retry {
                return Ok(amount);
            }
        }
        Ok(new_amount(rest, hold.amount, first))
    }

    /// Whether the exchange `back` is a refund of `of` by this amount, or without one of its rest.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn is_exchange_refund(
        &self,
        back: &ExchangeProof,
        of: &ExchangeProof,
        amount: Option<Amount>,
    ) -> Result<bool, AskError> {
        let (code, time) = (back.first.receipt.code, back.block.header.time);
        let first = FirstUse { id: back.id(), amount: back.sent().amount, code, time };
        let original =
            Original { paid: &of.received(), time: of.block.header.time, exchange: Some(of) };
        Ok(amount.is_none_or(|it| it == first.amount)
            && self.gives_back(back, of).await?
            && (amount.is_some() || Box::pin(self.was_for_rest(original, first)).await?))
    }

    async fn gives_back(&self, back: &ExchangeProof, of: &ExchangeProof) -> Result<bool, AskError> {
        let (id, sent, paid, header) = (back.id(), back.sent(), of.received(), &back.block.header);
        if (sent.debit, sent.credit) != (paid.credit, paid.debit) {
            return Ok(false);
        }
        let query = Query::RefundedExchange(id);
        let named = self.read_as(header.chain, query, "a refunded exchange", |value| match value {
            AnswerValue::RefundedExchange(id) => Some(id),
            _ => None,
        });
        Ok(match named.await {
            // Release 0.3 does not know the question. The refunded sum is then the only evidence.
            Err(AskError::Refused(_)) => {
                sent.amount <= self.refunded(refund_account(&paid), paid.id).await?
            }
            named => named?.value == Some(of.id()),
        })
    }

    /// The amount of the submission that has used this key, or else this id, between two accounts.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn first_amount(
        &self,
        parties: (AccountId, AccountId),
        key: Option<Key>,
        id: Option<PaymentId>,
    ) -> Result<Option<Amount>, AskError> {
        Ok(self.first_use(parties, key, id).await?.map(|it| it.amount))
    }

    async fn first_use(
        &self,
        (payer, payee): (AccountId, AccountId),
        key: Option<Key>,
        id: Option<PaymentId>,
    ) -> Result<Option<FirstUse>, AskError> {
        let kept = match key {
            Some(key) => self.kept_key(key, payer, payee).await?,
            None => None,
        };
        let Some(id) = kept.map(|kept| kept.id).or(id) else { return Ok(None) };
        let first = self.payment_at(routing_account(payer, payee), id).await?;
        Ok(first.filter(|(it, _)| (it.debit, it.credit) == (payer, payee)).map(|(it, found)| {
            FirstUse { id, amount: it.amount, code: found.receipt.code, time: found.time }
        }))
    }

    /// Whether this committed payment took all that was left of the hold. The end of the hold does not
    /// prove that: a void, its expiry or a later capture ends it too.
    async fn has_emptied(&self, hold: &Payment, id: PaymentId) -> Result<bool, LookupError> {
        let capture = self.find_split(id, Some(hold.debit)).await?;
        let mut left = hold.amount.get().saturating_sub(capture.total().get());
        if left == 0 {
            return Ok(true);
        }
        if capture.capture_of != Some(hold.id)
            || self.find_hold(hold.id, Some(hold.debit)).await?.is_open()
        {
            return Ok(false);
        }
        let made = self.payment_at(hold.debit, hold.id).await?;
        let period = made.ok_or(LookupError::Unknown(hold.id))?.1.time..capture.time.plus_ms(1);
        let mut is_complete = true;
        for chain in self.chains_of(hold.debit) {
            let mut entries = self.history_between(chain, hold, &period).await?;
            is_complete &= entries.len() < HISTORY_ENTRIES_MAX;
            entries.retain(|it| it.payment.debit == hold.debit);
            // They are newest first, and a later capture can have the same block time.
            let start = entries.iter().position(|it| it.payment.id == id).map_or(0, |at| at + 1);
            for earlier in &entries[start..] {
                if earlier.receipt.link() == Some(Link::CaptureOf(hold.id)) {
                    let legs = self.split_on(chain, earlier.payment.id).await?;
                    left = left.saturating_sub(legs.total().get());
                }
            }
            left = left.saturating_sub(self.taken_by_legs(chain, &entries[start..], hold).await?);
        }
        if left > 0 && !is_complete {
            return Err(history_too_long(id).into());
        }
        Ok(left == 0)
    }

    /// Entries, newest first, that include the captures or refunds of `of`.
    async fn history_between(
        &self,
        chain: ChainId,
        of: &Payment,
        period: &Range<TimeMs>,
    ) -> Result<Vec<HistoryEntry>, AskError> {
        // The customer's history is shorter than the merchant's, but not everyone may read it.
        let customer = routing_account(of.credit, of.debit);
        let account = if self.access().covers(customer) { customer } else { of.credit };
        self.history(chain, account).take_within(period, HISTORY_ENTRIES_MAX).await
    }

    /// Whether `first` can have asked for all that was left then.
    async fn was_for_rest(&self, of: Original<'_>, first: FirstUse) -> Result<bool, AskError> {
        let paid = of.paid;
        if first.amount >= paid.amount {
            return Ok(first.amount == paid.amount);
        }
        // The caller's sum can be from before `first`.
        let refunded = self.refunded(refund_account(paid), paid.id).await?;
        let mut rest = paid.amount.get().saturating_sub(refunded.get());
        // A refund that waits for funds is in no history, nor are those behind it.
        let is_waiting = first.code == OutcomeCode::AwaitingFunds;
        if rest == 0 && !is_waiting {
            rest = Box::pin(self.refunded_after(of, first)).await?;
        }
        let is_covered = match first.code.is_refused() {
            true => rest <= first.amount.get(),
            // A sum without `first` has expired or is of another payment, which the chain detects.
            false => rest == 0 && !is_waiting || refunded < first.amount,
        };
        Ok(is_covered || self.was_freed_since(paid, first, rest).await?)
    }

    /// What the refunds after `first` have taken of a payment that has nothing left.
    async fn refunded_after(&self, of: Original<'_>, first: FirstUse) -> Result<u128, AskError> {
        let next = first.time.plus_ms(1);
        // The earlier refunds are the better evidence, because later ones can still wait for funds.
        if !first.code.is_refused() {
            let start = of.time.min(of.paid.id.time()).minus_ms(READ_BEFORE_MS);
            let (earlier, is_complete) = self.refunded_within(of, first, start..next).await?;
            let later = (of.paid.amount.get() - first.amount.get()).saturating_sub(earlier);
            if later == 0 || is_complete {
                return Ok(later);
            }
        }
        let (later, is_complete) = self.refunded_within(of, first, next..NO_END).await?;
        is_complete.then_some(later).ok_or_else(|| history_too_long(first.id))
    }

    /// The sum of the refunds that were made in a period, and whether all of it was read. If the period has
    /// `first`, it ends before that.
    async fn refunded_within(
        &self,
        of: Original<'_>,
        first: FirstUse,
        period: Range<TimeMs>,
    ) -> Result<(u128, bool), AskError> {
        let (paid, mut sum, mut is_complete) = (of.paid, 0_u128, true);
        let id_of = |it: &HistoryEntry| match it.receipt.link() {
            Some(Link::ExchangeOf(id)) => id,
            _ => it.payment.id,
        };
        for chain in self.chains_of(routing_account(paid.credit, paid.debit)) {
            let mut entries = self.history_between(chain, paid, &period).await?;
            is_complete &= entries.len() < HISTORY_ENTRIES_MAX;
            entries.retain(|it| it.payment.debit == paid.credit || it.payment.credit == paid.debit);
            // One that was waiting when `first` was refused is paid later, but was made earlier.
            entries.retain(|it| !first.code.is_refused() || id_of(it).time() > first.id.time());
            let start = entries.iter().rposition(|it| id_of(it) == first.id).map_or(0, |at| at + 1);
            let mut seen = BTreeSet::new();
            for entry in &entries[start..] {
                // Only the newest entry counts: a refund in transit can come back.
                let link = seen.insert(id_of(entry)).then(|| entry.receipt.link()).flatten();
                let amount = match (link, of.exchange) {
                    (Some(Link::RefundOf(id)), None) if id == paid.id => entry.payment.amount,
                    (Some(Link::ExchangeOf(id)), Some(of)) => {
                        match self.exchange_on(chain, id).await? {
                            Some(back) if self.gives_back(&back, of).await? => back.sent().amount,
                            _ => continue,
                        }
                    }
                    _ => continue,
                };
                sum = sum.saturating_add(amount.get());
            }
            sum = sum.saturating_add(self.taken_by_legs(chain, &entries[start..], paid).await?);
            // All refunds are found, so a retry need not wait for a chain that is down.
            if !first.code.is_refused() && sum >= paid.amount.get() - first.amount.get() {
                return Ok((sum, true));
            }
        }
        Ok((sum, is_complete))
    }

    /// Whether failures since `first` was made explain this rest, and the refunds that wait behind `first`. A
    /// pending refund counts until it fails.
    async fn was_freed_since(
        &self,
        paid: &Payment,
        first: FirstUse,
        mut rest: u128,
    ) -> Result<bool, AskError> {
        // Pending refunds end in order, so none that `first` has counted fails after it is paid.
        let end = if first.code.is_committed() { first.time } else { NO_END };
        let (limit, mut freed, mut is_complete) = (PAGE_ENTRIES_MAX as usize, 0_u128, true);
        'chains: for chain in self.chains_of(routing_account(paid.credit, paid.debit)) {
            let mut from =
                EventsFrom::Time(first.id.time().min(first.time).minus_ms(READ_BEFORE_MS));
            let mut is_behind = false;
            for _ in 0..EVENT_PAGES_MAX {
                let page = self.events_of(chain, Some(paid.credit), from, limit).await?;
                for event in page.entries.iter().filter(|it| it.time <= end) {
                    let Payment { id, amount, .. } = event.payment;
                    if frees(event, paid, first) {
                        freed = freed.saturating_add(amount.get());
                    } else if event.receipt.code == OutcomeCode::AwaitingFunds
                        && event.receipt.link() == Some(Link::RefundOf(paid.id))
                    {
                        rest = rest.saturating_add(if is_behind { amount.get() } else { 0 });
                        is_behind |= (id, event.receipt.code) == (first.id, first.code);
                    }
                }
                if page.more_from.is_none_or(|time| time > end) {
                    continue 'chains;
                }
                from = EventsFrom::Position(page.next);
            }
            is_complete = false;
        }
        if rest > freed && !is_complete {
            return Err(history_too_long(first.id));
        }
        Ok(rest <= freed)
    }
}

fn history_too_long(first: PaymentId) -> AskError {
    AskError::Refused(format!(
        "the payment {first} has this key or id. The history is too long to tell whether it was for \
         the rest. No further money moved: retry with its amount"
    ))
}

/// Whether this can be the failure of `first`, or of a refund of `paid` that was pending beside it. A refusal does
/// not name the refunded payment.
fn frees(event: &HistoryEntry, paid: &Payment, first: FirstUse) -> bool {
    use OutcomeCode::{PolicyRefused, RefundExceedsPayment, RefundedTotalDiffers};
    let HistoryEntry { payment, receipt, .. } = event;
    let can_have_waited = match payment.debit.is_user() {
        true => !receipt.previous_debit.is_none(),
        false => {
            payment.credit == paid.debit
                && !matches!(
                    receipt.code,
                    PolicyRefused | RefundExceedsPayment | RefundedTotalDiffers
                )
        }
    };
    let fits = payment.amount.checked_add(first.amount).is_some_and(|sum| sum <= paid.amount);
    receipt.code.is_refused()
        && payment.debit == paid.credit
        && (payment.id == first.id || can_have_waited && fits)
}

/// The amount of a request that is no retry. It differs from that of the `other` use of its key or id.
fn new_amount(rest: Amount, whole: Amount, other: Option<FirstUse>) -> Amount {
    // With the whole amount the chain says that nothing is left, not that the amount is zero.
    if rest.is_zero() || other.is_some_and(|it| it.amount == rest) { whole } else { rest }
}

#[cfg(test)]
mod tests {
    use tributary_types::{AccountClass, AssetId, InstitutionId, Position, Receipt, Slot};

    use super::*;
    use crate::{PaymentDraft, new_payment_id};

    #[test]
    fn only_a_refund_that_can_have_been_pending_explains_a_rest() {
        use OutcomeCode::{Committed, InsufficientFunds, RefundExceedsPayment};
        let [ann, bob, shop] =
            [(AccountClass::User, "ann"), (AccountClass::User, "bob"), (AccountClass::Hf, "shop")]
                .map(|(class, name)| {
                    AccountId::named(
                        class,
                        InstitutionId::new(1),
                        &name.parse().unwrap(),
                        Slot::new(1).unwrap(),
                    )
                });
        let between = |payer, payee, amount| {
            *PaymentDraft::between(payer, payee, Amount::new(amount), AssetId::new(1)).payment()
        };
        let (paid, time) = (between(ann, shop, 10), TimeMs::new(1));
        let first =
            FirstUse { id: new_payment_id(), amount: Amount::new(3), code: Committed, time };
        for (payment, code, expected) in [
            (between(shop, ann, 7), InsufficientFunds, true),
            (between(shop, ann, 8), InsufficientFunds, false),
            (between(shop, bob, 7), InsufficientFunds, false),
            (between(shop, ann, 7), RefundExceedsPayment, false),
            (between(shop, ann, 7), Committed, false),
        ] {
            let receipt = Receipt::refused(code, Amount::ZERO);
            let event = HistoryEntry { position: Position::NONE, time, payment, receipt };
            assert_eq!(frees(&event, &paid, first), expected, "{event:?}");
        }
    }
}
