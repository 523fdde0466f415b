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
// The largest block fits, with 64 KiB to spare for its header and certificate.
const _: () = {
    use tributary_chain::{body, policy::ruling::FEES_MAX, terms::QUOTES_MAX};
    use tributary_ledger::limits;
    use tributary_types::{PaymentRecord, Receipt};
    // A reply's first outcome counts as its entry.
    let in_transit = limits::IN_TRANSIT_WITH_EXCHANGES_MAX;
    let late = limits::BODY_ENTRIES_MAX + in_transit - in_transit / (1 + QUOTES_MAX + FEES_MAX);
    let late = late as u64 + limits::WAITING_REFUNDS_OF_CHAIN_MAX;
    let rest = body::BODY_BYTES_MAX + body::BODY_PAYMENTS_MAX * Receipt::BYTES + (64 << 10);
    assert!(late <= ((MESSAGE_BYTES_MAX - rest) / (PaymentRecord::BYTES + Receipt::BYTES)) as u64);
};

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
