//! Receipts: the outcome of a payment or operation.
//!
//! Receipts are part of the block. A receipt has 35 bytes. It also has the [`Position`] of the
//! previous entry of both accounts. So the history of an account is a linked list that can be
//! proved and needs no index.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::amount::Amount;
use crate::codec::{Decode, DecodeError, Encode, Reader};
use crate::id::BlockHeight;
#[doc(hidden)]
pub use crate::outcome::OutcomeCode;

/// The position of an outcome: block height (40 bits) and index in that block (24 bits). Zero means
/// that there is none.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(u64);

impl Position {
    /// No position: there is no earlier entry.
    pub const NONE: Self = Self(0);
    /// The number of outcomes that one block can have.
    pub const INDEX_LIMIT: u32 = 1 << 24;

    /// The outcome `index` of the block at `height`; `None` if the index needs more than 24 bits or
    /// the height more than 40.
    #[must_use]
    pub const fn new(height: BlockHeight, index: u32) -> Option<Self> {
        if index < Self::INDEX_LIMIT && height.get() < 1 << 40 {
            Some(Self(height.get() << 24 | index as u64))
        } else {
            None
        }
    }

    #[must_use]
    pub const fn height(self) -> BlockHeight {
        BlockHeight::new(self.0 >> 24)
    }

    /// The outcome's index in its block.
    #[must_use]
    pub const fn index(self) -> u32 {
        (self.0 & 0xff_ffff) as u32
    }

    /// Whether this is [`Position::NONE`].
    #[must_use]
    pub const fn is_none(self) -> bool {
        self.0 == 0
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.height(), self.index())
    }
}

impl From<Position> for u64 {
    #[inline]
    fn from(position: Position) -> Self {
        position.0
    }
}

impl Encode for Position {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

impl Decode for Position {
    const BYTES_MIN: usize = 8;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        u64::decode(reader).map(Self)
    }
}

/// The outcome of a payment or operation, with links to the previous entries of its accounts. The
/// canonical encoding takes [`Receipt::BYTES`] bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    pub code: OutcomeCode,
    /// Whether this repeats the outcome of an earlier submission under the same id. A chain
    /// remembers only 56 bits of a content's hash, and an attacker who makes both contents can make
    /// those bits equal. So a replay in a block is only a reference to [`Receipt::first`], where
    /// the executed content is. A node compares both contents before it answers with a replay.
    pub replay: bool,
    /// A number whose meaning depends on the other fields. Read it with [`Receipt::detail()`].
    pub detail: Amount,
    /// Previous entry of the debit account's history.
    pub previous_debit: Position,
    /// Previous entry of the credit account's history.
    pub previous_credit: Position,
}

impl Receipt {
    /// Bytes of the canonical encoding.
    pub const BYTES: usize = 35;

    /// The canonical bytes: the fields in order, little-endian.
    #[inline]
    #[must_use]
    pub fn to_array(&self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        bytes[..2].copy_from_slice(&(self.code as u16).to_le_bytes());
        bytes[2] = u8::from(self.replay);
        bytes[3..19].copy_from_slice(&self.detail.get().to_le_bytes());
        bytes[19..27].copy_from_slice(&self.previous_debit.0.to_le_bytes());
        bytes[27..].copy_from_slice(&self.previous_credit.0.to_le_bytes());
        bytes
    }

    /// The receipt of a payment or operation that moved no money.
    #[must_use]
    pub const fn refused(code: OutcomeCode, detail: Amount) -> Self {
        Self {
            code,
            replay: false,
            detail,
            previous_debit: Position::NONE,
            previous_credit: Position::NONE,
        }
    }

    /// The receipt of a resubmission, with the position of the first outcome.
    #[must_use]
    pub fn repeating(code: OutcomeCode, first: Position) -> Self {
        Self { replay: true, ..Self::refused(code, Amount::new(u128::from(first.0))) }
    }

    /// The temporary refusal for which the sender cancelled a payment, by the sender's own statement.
    /// A replay does not tell it.
    #[must_use]
    pub fn cancelled_for(&self) -> Option<OutcomeCode> {
        if self.code != OutcomeCode::RegistryConflict || self.replay {
            return None;
        }
        let mut refusals = OutcomeCode::ALL.iter().copied().filter(|code| code.is_refused());
        refusals.find(|code| u128::from(*code as u16) == self.detail.get())
    }

    /// The position of the outcome that a replay repeats; `None` if this is not a replay.
    #[must_use]
    pub fn first(&self) -> Option<Position> {
        let number = u64::try_from(self.detail.get()).ok()?;
        self.replay.then_some(Position(number))
    }
}

impl Encode for Receipt {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_array());
    }
}

impl Decode for Receipt {
    const BYTES_MIN: usize = Self::BYTES;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        // This checks the length only once.
        let bytes: [u8; Self::BYTES] = reader.array("receipt")?;
        let mut fields = Reader::new(&bytes);
        Ok(Self {
            code: OutcomeCode::decode(&mut fields)?,
            replay: bool::decode(&mut fields)?,
            detail: Amount::decode(&mut fields)?,
            previous_debit: Position::decode(&mut fields)?,
            previous_credit: Position::decode(&mut fields)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::decode_exact;

    #[test]
    fn a_replay_names_the_first_outcome_and_nothing_else_does() {
        let first = Position::new(BlockHeight::new(77), 5).unwrap();
        let replay = Receipt::repeating(OutcomeCode::Committed, first);
        assert_eq!(replay.first(), Some(first));
        assert_eq!(Receipt { replay: false, ..replay }.first(), None);
        assert_eq!(Receipt { detail: Amount::new(u128::MAX), ..replay }.first(), None);
    }

    #[test]
    fn a_receipt_is_encoded_as_its_fields_in_order() {
        let receipt = Receipt {
            code: OutcomeCode::Moved,
            replay: true,
            detail: Amount::new(u128::MAX - 5),
            previous_debit: Position(0x0102_0304_0506_0708),
            previous_credit: Position(9),
        };
        let mut fields = Vec::new();
        receipt.code.encode(&mut fields);
        receipt.replay.encode(&mut fields);
        receipt.detail.encode(&mut fields);
        receipt.previous_debit.encode(&mut fields);
        receipt.previous_credit.encode(&mut fields);
        assert_eq!(receipt.to_bytes(), fields);
        assert_eq!(decode_exact::<Receipt>(&fields), Ok(receipt));
        assert!(decode_exact::<Receipt>(&fields[1..]).is_err());
        for (at, wrong) in [(0, 0xff), (2, 2)] {
            let mut bytes = fields.clone();
            bytes[at] = wrong;
            assert!(decode_exact::<Receipt>(&bytes).is_err(), "{wrong} at {at}");
        }
    }

    #[test]
    fn positions_hold_height_and_index() {
        let position = Position::new(BlockHeight::new(77), 8_191).unwrap();
        assert_eq!((position.height().get(), position.index()), (77, 8_191));
        assert!(Position::new(BlockHeight::new(1), Position::INDEX_LIMIT).is_none());
    }
}
