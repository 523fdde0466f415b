//! The amount of a request for "the rest" of a payment or hold.
//!
//! A chain knows only requests with an amount. A retry must repeat the amount of its first submission, which has
//! changed the rest. But if the key or id was used for only a part, the request must have another amount, so that
//! the chain answers `key_reused` or `id_reused` instead of that part's outcome.

use tributary_ledger::proof::ExchangeProof;
use tributary_ledger::refund_account;
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, Link, OutcomeCode, PaymentId, TimeMs};
use tributary_wire::query::{AnswerValue, EventsFrom, HistoryEntry, PAGE_ENTRIES_MAX, Query};

use crate::{AskError, Client, Key, LookupError, Refundable};

/// How long before the time in its id a request can have read the rest.
const READ_BEFORE_MS: u64 = 5_000;
/// Most pages of one chain's events that are searched for failed refunds.
const EVENT_PAGES_MAX: usize = 64;
/// Most entries of one chain's history that are searched for earlier captures.
const HISTORY_ENTRIES_MAX: usize = 100_000;

/// The submission that has used a key or id, with its latest outcome.
#[derive(Clone, Copy)]
struct FirstUse {
    id: PaymentId,
    amount: Amount,
    code: OutcomeCode,
    time: TimeMs,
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
        Ok(match self.first_use((paid.credit, paid.debit), key, id).await? {
            Some(first) if Box::pin(self.was_for_rest(paid, first)).await? => first.amount,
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
        let (id, sent, paid, header) = (back.id(), back.sent(), of.received(), &back.block.header);
        if (sent.debit, sent.credit) != (paid.credit, paid.debit)
            || amount.is_some_and(|it| it != sent.amount)
        {
            return Ok(false);
        }
        let query = Query::RefundedExchange(id);
        let named = self.read_as(header.chain, query, "a refunded exchange", |value| match value {
            AnswerValue::RefundedExchange(id) => Some(id),
            _ => None,
        });
        let is_its_refund = match named.await {
            // Release 0.3 does not know the question. The refunded sum is then the only evidence.
            Err(AskError::Refused(_)) => {
                sent.amount <= self.refunded(refund_account(&paid), paid.id).await?
            }
            named => named?.value == Some(of.id()),
        };
        let (code, time) = (back.first.receipt.code, header.time);
        let first = FirstUse { id, amount: sent.amount, code, time };
        Ok(is_its_refund && (amount.is_some() || self.was_for_rest(&paid, first).await?))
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
        // The customer's history is shorter, but only its own institution may read it.
        let is_own = hold.debit.institution() == self.institution();
        let (account, mut is_complete) = (if is_own { hold.debit } else { hold.credit }, true);
        for chain in self.chains_of(hold.debit) {
            let history = self.history(chain, account);
            let mut entries = history.take_within(&period, HISTORY_ENTRIES_MAX).await?;
            is_complete &= entries.len() < HISTORY_ENTRIES_MAX;
            entries.retain(|it| {
                it.payment.debit == hold.debit
                    && it.receipt.link() == Some(Link::CaptureOf(hold.id))
            });
            // They are newest first, and a later capture can have the same block time.
            let start = entries.iter().position(|it| it.payment.id == id).map_or(0, |at| at + 1);
            for earlier in &entries[start..] {
                let legs = self.split_on(chain, earlier.payment.id).await?;
                left = left.saturating_sub(legs.total().get());
            }
        }
        if left > 0 && !is_complete {
            let reason = format!(
                "the capture {id} has this key or id, and is paid. The history is too long to tell \
                 whether it took the rest. No further money moved: retry with its amount"
            );
            return Err(AskError::Refused(reason).into());
        }
        Ok(left == 0)
    }

    /// Whether `first` can have asked for all that was left of `paid` then.
    async fn was_for_rest(&self, paid: &Payment, first: FirstUse) -> Result<bool, AskError> {
        if first.amount >= paid.amount {
            return Ok(first.amount == paid.amount);
        }
        // The caller's sum can be from before `first`.
        let refunded = self.refunded(refund_account(paid), paid.id).await?;
        let rest = paid.amount.checked_sub(refunded).unwrap_or_default();
        let is_covered = match first.code.is_refused() {
            true => rest <= first.amount,
            // A sum without `first` has expired or is of another payment, which the chain detects.
            false => rest.is_zero() || refunded < first.amount,
        };
        Ok(is_covered || rest.get() <= self.freed_since(paid, first).await?)
    }

    /// By how much the rest can have grown since `first` was made: a pending refund counts until it fails.
    async fn freed_since(&self, paid: &Payment, first: FirstUse) -> Result<u128, AskError> {
        // Pending refunds end in order, so none that `first` has counted fails after it is paid.
        let end = if first.code.is_committed() { first.time } else { TimeMs::new(u64::MAX) };
        let (limit, mut freed) = (PAGE_ENTRIES_MAX as usize, 0_u128);
        for chain in self.chains_of(routing_account(paid.credit, paid.debit)) {
            let mut from =
                EventsFrom::Time(first.id.time().min(first.time).minus_ms(READ_BEFORE_MS));
            for _ in 0..EVENT_PAGES_MAX {
                let page = self.events_of(chain, Some(paid.credit), from, limit).await?;
                let failed =
                    page.entries.iter().filter(|it| it.time <= end && frees(it, paid, first));
                freed = failed.fold(freed, |sum, it| sum.saturating_add(it.payment.amount.get()));
                if page.more_from.is_none_or(|time| time > end) {
                    break;
                }
                from = EventsFrom::Position(page.next);
            }
        }
        Ok(freed)
    }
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
