//! A frame: consecutive blocks of one chain, compressed. Packs and backups are made of frames.
//!
//! Decoding checks only the form. The caller verifies the blocks.

use std::io::Read as _;

use thiserror::Error;
use tributary_wire::node::ArchivedBlock;

/// Most bytes of a frame's blocks, before compression. Writers end a frame far below it.
pub const FRAME_BYTES_MAX: u64 = 256 << 20;
const ZSTD_LEVEL: i32 = 3;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("malformed frame of blocks: {0}")]
pub struct FrameError(String);

#[must_use]
pub fn encode(blocks: &[ArchivedBlock]) -> Vec<u8> {
    zstd::bulk::compress(&tributary_wire::encode(&blocks), ZSTD_LEVEL)
        .expect("the level is valid, and the buffer has room for any input")
}

/// # Errors
/// [`FrameError`], also for a frame without blocks.
pub fn decode(frame: &[u8]) -> Result<Vec<ArchivedBlock>, FrameError> {
    let mut bytes = Vec::new();
    let decoder = zstd::Decoder::with_buffer(frame).map_err(malformed)?;
    decoder.take(FRAME_BYTES_MAX).read_to_end(&mut bytes).map_err(malformed)?;
    let blocks: Vec<ArchivedBlock> = tributary_wire::decode(&bytes).map_err(malformed)?;
    if blocks.is_empty() { Err(malformed("it is empty")) } else { Ok(blocks) }
}

fn malformed(reason: impl ToString) -> FrameError {
    FrameError(reason.to_string())
}
