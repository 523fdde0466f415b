//! The operation that changes the shape of a cluster: its chains, and their slots.

use serde::{Deserialize, Serialize};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{ChainId, SlotRange, canonical, canonical_enum};

use crate::certificate::ValidatorSet;
use crate::placement::Placement;

/// Most bytes of a [`ShapeBytes`]: less than the largest statement.
pub const SHAPE_MESSAGE_BYTES_MAX: usize = 320 << 10;

/// An order of the operator to the HF chain. Repeating it under another id changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ShapeChange {
    AddChain(NewChain),
    /// Gives up a chain that is still joining. Its id is never used again.
    CancelChain(ChainId),
    MoveSlots(MoveSlots),
    /// This and the next two name a move by its number.
    PauseMove(u64),
    ResumeMove(u64),
    /// Slots that have moved stay where they are. A group that its chain was told to hand over
    /// may still move.
    AbortMove(u64),
    AddPlacement(Box<Placement>),
    /// Ends the rule of this number. Its accounts stay where they are.
    EndPlacement(u64),
}

canonical_enum!(ShapeChange, "shape change", {
    1 => AddChain(NewChain),
    2 => CancelChain(ChainId),
    3 => MoveSlots(MoveSlots),
    4 => PauseMove(u64),
    5 => ResumeMove(u64),
    6 => AbortMove(u64),
    7 => AddPlacement(Box<Placement>),
    8 => EndPlacement(u64),
});

/// A further user chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewChain {
    /// Above all earlier ids.
    pub id: ChainId,
    /// Of version 0.
    pub validators: ValidatorSet,
}

canonical!(NewChain { id: ChainId, validators: ValidatorSet });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveSlots {
    /// User slots with their future owners, ascending.
    pub ranges: Vec<SlotRange>,
    pub accounts_per_second: u32,
}

canonical!(MoveSlots { ranges: Vec<SlotRange>, accounts_per_second: u32 });

/// A message about the shape. It contains rows and tables of the ledger, which decodes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShapeBytes(pub Vec<u8>);

impl ShapeBytes {
    /// If this is the answer that a transfer's payee has moved, the transfer's id is among these.
    pub fn possible_ids(&self) -> impl Iterator<Item = [u8; 16]> {
        const ANSWER_BYTES_MAX: usize = 64;
        let answer: &[u8] = if self.0.len() <= ANSWER_BYTES_MAX { &self.0 } else { &[] };
        answer.array_windows().copied()
    }
}

impl Encode for ShapeBytes {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(&self.0, out);
    }
}

impl Decode for ShapeBytes {
    const BYTES_MIN: usize = 4;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_list(reader, "bytes of a shape message", SHAPE_MESSAGE_BYTES_MAX).map(Self)
    }
}
