//! The body of a block: what consensus orders.

use serde::{Deserialize, Serialize};
use tributary_types::codec::{
    Decode, DecodeError, EXTENDED, Encode, Reader, decode_list, encode_list,
};
use tributary_types::{Domain, Hash, TimeMs, canonical};

use crate::batch::Batch;
use crate::certificate::VALIDATORS_MAX;
use crate::channel::Delivery;
use crate::succession::ValidatorStep;

/// Most outcomes that a leader gathers for one block. A single larger batch gets a block of its
/// own.
pub const BODY_PAYMENTS_MAX: usize = 8_192;
/// Most bytes that a leader gathers for one block. A single larger batch or delivery gets a block
/// of its own.
pub const BODY_BYTES_MAX: usize = 1 << 20;
/// Most batches in one block.
pub const BODY_BATCHES_MAX: usize = 8_192;
/// Most deliveries in one block.
pub const BODY_DELIVERIES_MAX: usize = 1_024;

/// A validator's clock, as the leader knew it when it proposed the block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReport {
    /// The validator's number.
    pub validator: u16,
    /// The validator's wall clock.
    pub time: TimeMs,
}
canonical!(ClockReport { validator: u16, time: TimeMs });

/// The body of a block. Execution first sets block time from the clocks, then executes the
/// deliveries, then the batches, each in the given order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Body {
    /// Strictly ascending by validator.
    pub clocks: Vec<ClockReport>,
    pub deliveries: Vec<Delivery>,
    pub batches: Vec<Batch>,
    /// From version 7 of the rules on, or after a restore.
    pub step: Option<ValidatorStep>,
}

impl Body {
    /// Hash of a body's canonical bytes, for [`Header::body_root`](crate::Header::body_root).
    #[must_use]
    pub fn root_of_bytes(bytes: &[u8]) -> Hash {
        Domain::Body.hash(bytes)
    }

    /// Reads everything but the list of batches, which comes last.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode_up_to_batches(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let step = reader.take_extended().then(|| ValidatorStep::decode(reader)).transpose()?;
        let clocks: Vec<ClockReport> = decode_list(reader, "clock reports", VALIDATORS_MAX)?;
        if !clocks.windows(2).all(|pair| pair[0].validator < pair[1].validator) {
            return Err(DecodeError::Invalid { what: "clock report order", value: 0 });
        }
        let deliveries = decode_list(reader, "deliveries", BODY_DELIVERIES_MAX)?;
        Ok(Self { clocks, deliveries, batches: Vec::new(), step })
    }

    /// Decodes a body, but leaves out the terms and owner signatures of its batches.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode_without_attachments(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes);
        let mut body = Self::decode_up_to_batches(&mut reader)?;
        for _ in 0..reader.count("batches", BODY_BATCHES_MAX, Batch::BYTES_MIN)? {
            body.batches.push(Batch::decode_without_attachments(&mut reader)?);
        }
        reader.finish().map(|()| body)
    }

    /// Whether the body contains no deliveries and no batches.
    #[must_use]
    pub fn is_time_only(&self) -> bool {
        self.deliveries.is_empty() && self.batches.is_empty()
    }
}

impl Encode for Body {
    fn encode(&self, out: &mut Vec<u8>) {
        if let Some(step) = &self.step {
            EXTENDED.encode(out);
            step.encode(out);
        }
        encode_list(&self.clocks, out);
        encode_list(&self.deliveries, out);
        encode_list(&self.batches, out);
    }
}

impl Decode for Body {
    const BYTES_MIN: usize = 12;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let body = Self::decode_up_to_batches(reader)?;
        Ok(Self { batches: decode_list(reader, "batches", BODY_BATCHES_MAX)?, ..body })
    }
}
