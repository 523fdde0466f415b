//! Which headers validators sign without a request.
//!
//! A header contains the hash of its parent. So a signature over a header covers all headers before
//! it, and a certificate proves every ancestor of its header
//! ([`tributary_chain::Certificate::verify_descent`]). At a thousand blocks a second, signing every
//! header would prove no more than signing some of them.
//!
//! A header is *due* for a signature in three cases. They depend only on the recent headers, so all
//! validators sign the same ones.
//! - The chain sent or received a message, which relays should deliver at once.
//! - The header is the first in a span of block time ([`SIGNED_SPAN_MS`]). A message begins a new
//!   span, so a chain that settles once in each span needs no further signature.
//! - Its height is a multiple of [`SIGNED_HEIGHTS`].
//!
//! Under BFT every header of a block with batches is signed too, because their receipts need a proof.
//!
//! The last header before a chain becomes idle is signed a moment later ([`IDLE_MS`]), or when
//! the span of a message has ended. Any other header is signed when a peer has signed it, or when a
//! reader needs a proof (`Replica::handle_certificate_wanted`).

use tributary_chain::Header;
use tributary_types::TimeMs;

/// The first header in each span of this many milliseconds of block time is due. While blocks
/// follow each other, a block waits at most this long for a certificate that nobody asks for.
pub const SIGNED_SPAN_MS: u64 = 200;
/// Each header whose height is a multiple of this is due. That limits the number of headers in a
/// proof between a block and the next signed header.
pub const SIGNED_HEIGHTS: u64 = 32;
/// Milliseconds without a further block after which the next tick signs the last header.
pub const IDLE_MS: u64 = 25;

/// Selects the due headers.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// The end of the current span, if a message began it.
    message_span_end: Option<TimeMs>,
}

impl Schedule {
    /// Takes the header after `parent`, and returns whether it is due.
    pub fn advance(&mut self, parent: &Header, header: &Header) -> bool {
        if header.channels_root != parent.channels_root {
            self.message_span_end = Some(header.time.plus_ms(SIGNED_SPAN_MS));
            return true;
        }
        let span = |header: &Header| header.time.get() / SIGNED_SPAN_MS;
        let begins_span = if self.is_in_message_span() {
            self.message_span_end.take_if(|end| header.time >= *end).is_some()
        } else {
            span(header) != span(parent)
        };
        begins_span || header.height.get().is_multiple_of(SIGNED_HEIGHTS)
    }

    /// Whether a message began the span of the last header.
    pub const fn is_in_message_span(&self) -> bool {
        self.message_span_end.is_some()
    }
}
