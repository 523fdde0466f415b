//! The operations that change the rules and the settlement interval of one chain.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use tributary_types::{ChainId, Decode, DecodeError, Encode, Reader, canonical};

/// The versions of the rules that a running chain can switch to.
pub const SETTABLE_VERSIONS: RangeInclusive<u64> = 6..=9;

/// The settlement intervals that can be set. The longest is half of a client's default deadline.
pub const SETTLEMENT_INTERVALS_MS: RangeInclusive<u64> = 1..=30_000;

const DAY_MS: u64 = 24 * 3_600 * 1_000;

/// Changes the rules at the end of the block that executes it. Only an operator may do so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRules {
    pub chain: ChainId,
    /// One of [`SETTABLE_VERSIONS`]. A chain never returns to an earlier version.
    pub version: u64,
    /// `None` keeps the limits.
    pub limits: Option<TermLimits>,
}

/// Sets how often a chain settles, with immediate effect. Only an operator may do so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSettlement {
    pub chain: ChainId,
    /// One of [`SETTLEMENT_INTERVALS_MS`].
    pub interval_ms: u64,
}
canonical!(SetSettlement { chain: ChainId, interval_ms: u64 });

/// How much a chain keeps for payments with terms. The counts are per institution, so that one
/// cannot take the room of another. Lowering a count or a maximum removes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TermLimits {
    pub keys_max: u64,
    /// Longest time for which a caller can have a key kept.
    pub key_ms_max: u64,
    pub holds_max: u64,
    pub hold_ms_max: u64,
    /// Most payments with refunds within the refund period.
    pub refunded_max: u64,
    /// How long after a payment a refund can name it.
    pub refund_period_ms: u64,
}

canonical!(TermLimits {
    keys_max: u64,
    key_ms_max: u64,
    holds_max: u64,
    hold_ms_max: u64,
    refunded_max: u64,
    refund_period_ms: u64,
});

/// These values are part of version 6 of the rules. Changing one needs a new version.
impl Default for TermLimits {
    fn default() -> Self {
        Self {
            keys_max: 10_000_000,
            key_ms_max: 400 * DAY_MS,
            holds_max: 1_000_000,
            hold_ms_max: 31 * DAY_MS,
            refunded_max: 2_000_000,
            refund_period_ms: 180 * DAY_MS,
        }
    }
}

impl TermLimits {
    /// The limits after the switch to version 8 of the rules, which raises each count that still has
    /// its default. They hold a day's keys at 10,000 payments a second, and half a year's refunded
    /// payments at 200 a second.
    #[must_use]
    pub fn raised(self) -> Self {
        let usual = Self::default();
        let raise = |own, usual, raised| if own == usual { raised } else { own };
        Self {
            keys_max: raise(self.keys_max, usual.keys_max, 1_000_000_000),
            holds_max: raise(self.holds_max, usual.holds_max, 20_000_000),
            refunded_max: raise(self.refunded_max, usual.refunded_max, 4_000_000_000),
            ..self
        }
    }
}

impl Encode for SetRules {
    fn encode(&self, out: &mut Vec<u8>) {
        self.version.encode(out);
        self.chain.encode(out);
        self.limits.encode(out);
    }
}

/// An unknown version does not decode. So a replica whose program is too old stops before that
/// block, instead of refusing what the others execute.
impl Decode for SetRules {
    const BYTES_MIN: usize = 8 + 2 + 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = u64::decode(reader)?;
        if !SETTABLE_VERSIONS.contains(&version) {
            let what = "version of the rules for this program";
            return Err(DecodeError::Invalid { what, value: version });
        }
        Ok(Self { version, chain: ChainId::decode(reader)?, limits: Option::decode(reader)? })
    }
}
