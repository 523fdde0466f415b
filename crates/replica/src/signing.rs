//! Which headers validators sign without a request.
//!
//! A header contains the hash of its parent. So a signature over a header covers all headers before
//! it, and a certificate proves every ancestor of its header
//! ([`tributary_chain::Certificate::verify_descent`]). At a thousand blocks a second, signing every
//! header would prove no more than signing some of them.
//!
//! A header is *due* for a signature in three cases. They depend only on the header and its parent,
//! so all validators sign the same headers.
//! - The chain sent or received a message, which relays should deliver at once.
//! - The header is the first in a span of block time ([`SIGNED_SPAN_MS`]).
//! - Its height is a multiple of [`SIGNED_HEIGHTS`].
//!
//! Under BFT every header of a block with batches is signed too, because their receipts need a proof.
//!
//! The last header before a chain becomes idle is signed a moment later ([`IDLE_MS`]). Any other
//! header is signed when a peer has signed it, or when a reader needs a proof
//! (`Replica::handle_certificate_wanted`).

use tributary_chain::Header;

/// The first header in each span of this many milliseconds of block time is due. While blocks
/// follow each other, a block waits at most this long for a certificate that nobody asks for.
pub const SIGNED_SPAN_MS: u64 = 200;
/// Each header whose height is a multiple of this is due. That limits the number of headers in a
/// proof between a block and the next signed header.
pub const SIGNED_HEIGHTS: u64 = 32;
/// Milliseconds without a further block after which the next tick signs the last header.
pub const IDLE_MS: u64 = 25;

/// Whether a header is due. `parent` is the header before it.
pub(crate) fn is_due(parent: &Header, header: &Header) -> bool {
    let span = |header: &Header| header.time.get() / SIGNED_SPAN_MS;
    header.channels_root != parent.channels_root
        || span(header) != span(parent)
        || header.height.get().is_multiple_of(SIGNED_HEIGHTS)
}
