//! Layer 3: the messages between processes, with one pair of enums for each kind of connection.
//!
//! | connection | request | reply |
//! | --- | --- | --- |
//! | front-end → router, and router → router for [`messages`] | [`router::RouterRequest`] | [`router::RouterReply`] |
//! | router, relay, node → node | [`node::NodeRequest`] | [`node::NodeReply`] |
//! | node → node of the same chain | [`peer::PeerFrame`] | none |
//!
//! Messages are encoded with postcard. Everything that is hashed or signed travels inside them in
//! its canonical encoding ([`Canonical`]), and only the canonical codec decodes it. The size of the
//! received frame bounds what decoding can allocate.

mod batch_outcomes;
pub mod blocks;
pub mod canonical;
mod compat;
mod features;
mod growing_buffer;
pub mod history;
pub mod node;
mod outcomes;
pub mod peer;
pub mod query;
pub mod receipts;
pub mod refusal;
pub mod router;
pub mod witness;

pub use batch_outcomes::BatchOutcomes;
pub use canonical::Canonical;
pub use compat::released;
#[doc(hidden)]
pub use compat::released::{denial, outdated, placed};
pub use features::messages;
pub use refusal::RefusalCause;

use std::hint::black_box;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::growing_buffer::GrowingBuffer;

/// Most bytes of one request or reply. The transport enforces it for each frame.
pub const MESSAGE_BYTES_MAX: usize = 8 << 20;

/// A message that cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("malformed message: {0}")]
pub struct WireError(String);

#[must_use]
#[inline(never)]
pub fn encode<T: Serialize>(message: &T) -> Vec<u8> {
    postcard::serialize_with_flavor(message, GrowingBuffer::new())
        .expect("messages have no unserialisable parts")
}

/// Decodes a message, which may borrow from `bytes`.
///
/// # Errors
/// [`WireError`] if `bytes` is not exactly one message.
#[inline(never)]
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, WireError> {
    match postcard::take_from_bytes(bytes) {
        Ok((message, [])) => Ok(message),
        Ok((_, rest)) => Err(WireError(format!("{} bytes after the end", rest.len()))),
        Err(error) => Err(WireError(error.to_string())),
    }
}

/// Makes this crate compile the codecs of all large messages. The compiler shares the instances of an
/// `#[inline(never)]` function with dependent crates, which would otherwise each compile their own.
#[doc(hidden)]
#[inline(never)]
pub fn compile_codecs() {
    fn compile<T: Serialize + DeserializeOwned>() {
        black_box((encode::<T> as fn(_) -> _, decode::<T> as fn(_) -> _));
    }
    compile::<node::NodeRequest>();
    compile::<node::NodeReply>();
    compile::<router::RouterRequest>();
    compile::<router::RouterReply>();
}
