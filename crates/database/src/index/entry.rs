//! A payment or hold in the index: its first event, and what later events have changed.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, AccountName, Amount, ChainId, Detail, Encode as _, Link, OutcomeCode, PaymentId,
    PaymentRecord, Position, Receipt, TimeMs, canonical,
};

use super::hash;
use crate::sql::{FromColumn, Row, ToValue, Value};
use crate::{Error, Result};

/// Of the key of an id, after its time.
const ID_HASH_BITS: u32 = 20;
/// Of an [`ExpiryPlace`], after its time.
const EXPIRY_COUNT_BITS: u32 = 20;
/// In the year 2248. Both kinds of keys then still fit into 63 bits.
const TIME_MS_MAX: u64 = (1 << 43) - 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    pub chain: ChainId,
    pub position: Position,
    /// In lists, a refund or payout that has waited for funds has the time of its decision.
    pub time: TimeMs,
    pub payment: Payment,
    /// That of its first event, without the positions of earlier entries.
    pub receipt: Receipt,
    /// What has become of it by now.
    pub outcome: OutcomeCode,
    /// For a capture, its further legs, a void and a transaction's leg: their hold.
    pub hold: Option<PaymentId>,
    /// For a leg of a reversal: its original.
    pub reverses: Option<PaymentId>,
    /// Of a transaction's leg. The index does not store it.
    pub label: Option<AccountName>,
    /// It is the end of a pending payment. Lists show that payment instead.
    pub(super) is_decision: bool,
    captured: Amount,
    pub(super) end: Option<HoldEnd>,
}

/// How a hold has ended. One that is voided or expired can be captured in part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HoldState {
    Open,
    Captured,
    Voided,
    Expired,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HoldStatus {
    pub state: HoldState,
    pub captured: Amount,
    pub released: Amount,
}

/// Orders the expiries of holds. It follows from their times, so a new index gives the same places.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ExpiryPlace(pub i64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct HoldEnd {
    pub(super) time: TimeMs,
    released: Amount,
    expiry: Option<u64>,
}

canonical!(HoldEnd { time: TimeMs, released: Amount, expiry: Option<u64> });

/// The column `entry`. A plain payment has 115 bytes.
struct Stored {
    chain: ChainId,
    position: Position,
    time: TimeMs,
    record: PaymentRecord,
    code: OutcomeCode,
    detail: Option<Amount>,
    outcome: OutcomeCode,
    /// Or the original of a reversal. Release 0.3 reads this form too, and finds no such hold.
    hold: Option<PaymentId>,
    is_decision: bool,
    captured: Option<Amount>,
    end: Option<HoldEnd>,
}

canonical!(Stored {
    chain: ChainId,
    position: Position,
    time: TimeMs,
    record: PaymentRecord,
    code: OutcomeCode,
    detail: Option<Amount>,
    outcome: OutcomeCode,
    hold: Option<PaymentId>,
    is_decision: bool,
    captured: Option<Amount>,
    end: Option<HoldEnd>,
});

/// A payer and one of its ids.
pub(super) type Identity = (AccountId, PaymentId);

impl Entry {
    /// An event. The caller sets what the receipt of a void or of a transaction's leg does not name.
    pub fn new(
        chain: ChainId,
        position: Position,
        time: TimeMs,
        payment: Payment,
        receipt: &Receipt,
    ) -> Self {
        let hold = match receipt.link() {
            Some(Link::CaptureOf(hold)) => Some(hold),
            _ => None,
        };
        let (outcome, receipt) = (receipt.code, Receipt::refused(receipt.code, receipt.detail));
        let (reverses, label, is_decision, captured, end) = Default::default();
        Self {
            chain,
            position,
            time,
            payment,
            receipt,
            outcome,
            hold,
            reverses,
            label,
            is_decision,
            captured,
            end,
        }
    }

    /// `None` unless it is a hold.
    pub fn held_until(&self) -> Option<TimeMs> {
        match self.receipt.detail() {
            Detail::HeldUntil(until) => Some(until),
            _ => None,
        }
    }

    /// `None` unless it is a hold.
    pub fn hold_status(&self) -> Option<HoldStatus> {
        self.held_until()?;
        let Some(HoldEnd { released, expiry, .. }) = self.end else {
            return Some(HoldStatus::open(self.captured));
        };
        let state = match expiry {
            Some(_) => HoldState::Expired,
            None if released.is_zero() => HoldState::Captured,
            None => HoldState::Voided,
        };
        Some(HoldStatus { state, captured: minus(self.payment.amount, released), released })
    }

    pub fn is_open_hold(&self) -> bool {
        self.outcome == OutcomeCode::Held && self.end.is_none()
    }

    /// What can still be captured.
    pub fn remaining(&self) -> Amount {
        if self.is_open_hold() { minus(self.payment.amount, self.captured) } else { Amount::ZERO }
    }

    pub fn expiry(&self) -> Option<ExpiryPlace> {
        Some(ExpiryPlace(self.end?.expiry?.cast_signed()))
    }

    /// Counts a capture, a leg or a void of this hold. The legs of a capture can follow a void of the
    /// same block.
    pub fn count(&mut self, event: &Self) {
        let ended = |released| Some(HoldEnd { time: event.time, released, expiry: None });
        if event.outcome == OutcomeCode::Voided {
            self.end = ended(event.receipt.detail);
        } else if event.outcome.is_committed() {
            self.captured =
                Amount::new(self.captured.get().saturating_add(event.payment.amount.get()));
            if self.captured >= self.payment.amount {
                self.end = ended(Amount::ZERO);
            }
        }
    }

    /// Undoes [`Self::count`], and an expiry after it.
    pub(super) fn take_back(&mut self, event: &Self) {
        if event.outcome.is_committed() {
            self.captured = minus(self.captured, event.payment.amount);
        }
        self.end = None;
    }

    /// Ends an open hold, and returns the place of its expiry. That is after `last` even if its time
    /// is not, because a reader may have passed `last`.
    pub fn expire(&mut self, last: ExpiryPlace) -> ExpiryPlace {
        let time = self.held_until().unwrap_or(self.time);
        let place = time_key(time, EXPIRY_COUNT_BITS).max(last.0 + 1);
        let expiry = Some(place.cast_unsigned());
        self.end = Some(HoldEnd { time, released: self.remaining(), expiry });
        ExpiryPlace(place)
    }

    pub(super) const fn identity(&self) -> Identity {
        (self.payment.debit, self.payment.id)
    }

    /// The hold that it has changed.
    pub(super) fn changed_hold(&self) -> Option<Identity> {
        self.hold.filter(|_| !self.outcome.is_refused()).map(|id| (self.payment.debit, id))
    }

    /// For a further leg of a split or capture: the first leg.
    pub(super) fn first_leg(&self) -> Option<Identity> {
        match self.receipt.link() {
            Some(Link::LegOf(id)) if id != self.payment.id => Some((self.payment.debit, id)),
            _ => None,
        }
    }

    /// The refunded or reversed payment, the first leg, or the hold.
    pub(super) fn parent(&self) -> Option<Identity> {
        match self.receipt.link() {
            _ if self.is_decision => None,
            Some(Link::RefundOf(id)) => Some((self.payment.credit, id)),
            Some(Link::ReversalIn(_)) => self.reverses.map(|id| (self.payment.credit, id)),
            _ => self.first_leg().or(self.changed_hold()),
        }
    }
}

pub(super) fn id_key((payer, id): Identity) -> i64 {
    let bytes = [payer.get().to_be_bytes(), id.to_be_bytes()];
    time_key(id.time(), ID_HASH_BITS) | hash(bytes.as_flattened(), ID_HASH_BITS)
}

fn time_key(time: TimeMs, further_bits: u32) -> i64 {
    time.get().min(TIME_MS_MAX).cast_signed() << further_bits
}

fn minus(amount: Amount, part: Amount) -> Amount {
    amount.checked_sub(part).unwrap_or_default()
}

impl ExpiryPlace {
    /// After the expiries up to this block time.
    pub fn after(time: TimeMs) -> Self {
        Self(time_key(time.plus_ms(1), EXPIRY_COUNT_BITS) - 1)
    }
}

impl HoldStatus {
    pub const fn open(captured: Amount) -> Self {
        Self { state: HoldState::Open, captured, released: Amount::ZERO }
    }
}

impl HoldState {
    pub const ALL: [Self; 4] = [Self::Open, Self::Captured, Self::Voided, Self::Expired];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Captured => "captured",
            Self::Voided => "voided",
            Self::Expired => "expired",
        }
    }
}

impl FromStr for HoldState {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let found = Self::ALL.into_iter().find(|state| state.as_str() == text);
        found.ok_or("a hold is open, captured, voided or expired")
    }
}

impl ToValue for Entry {
    const NULL: Value = Value::Bytes(None);

    fn to_value(&self) -> Value {
        let Self { chain, position, time, receipt, outcome, hold, is_decision, end, .. } = *self;
        let [detail, captured] =
            [receipt.detail, self.captured].map(|it| (!it.is_zero()).then_some(it));
        let (record, code) = (PaymentRecord::from(&self.payment), receipt.code);
        let stored = Stored {
            chain,
            position,
            time,
            record,
            code,
            detail,
            outcome,
            hold: hold.or(self.reverses),
            is_decision,
            captured,
            end,
        };
        let mut bytes = Vec::with_capacity(size_of::<Stored>());
        stored.encode(&mut bytes);
        Value::Bytes(Some(bytes))
    }
}

impl FromColumn for Entry {
    fn read(row: &Row, column: usize) -> Result<Option<Self>> {
        let Some(bytes) = row.optional::<Vec<u8>>(column)? else { return Ok(None) };
        let damaged =
            |error: String| Error::Damaged(format!("{error}: run `tributary index rebuild`"));
        let stored: Stored = decode_exact(&bytes).map_err(|error| damaged(error.to_string()))?;
        let payment = stored.record.parse().map_err(|error| damaged(error.to_string()))?;
        let receipt = Receipt::refused(stored.code, stored.detail.unwrap_or_default());
        let Stored { outcome, hold, is_decision, end, .. } = stored;
        let first = Self::new(stored.chain, stored.position, stored.time, payment, &receipt);
        let captured = stored.captured.unwrap_or_default();
        let is_reversal = matches!(receipt.link(), Some(Link::ReversalIn(_)));
        let (hold, reverses) = if is_reversal { (None, hold) } else { (hold, None) };
        Ok(Some(Self { outcome, hold, reverses, is_decision, captured, end, ..first }))
    }
}
