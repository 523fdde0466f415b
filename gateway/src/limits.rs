//! What a gateway accepts at most. docs/HTTP-API.md lists these for users.

use std::time::Duration;

pub const CONNECTIONS_MAX: usize = 16_384;
/// Of the request line and all headers.
pub const HEAD_BYTES_MAX: usize = 32 << 10;
/// For the TLS handshake, the next request's head, and its body, each.
pub const READ_TIME_MAX: Duration = Duration::from_secs(30);
/// A peer that takes no bytes for this long is disconnected.
pub const WRITE_TIME_MAX: Duration = Duration::from_secs(30);

pub const BATCH_PAYMENTS_MAX: usize = 8_192;
/// 1 KiB for each payment of a full batch.
pub const BODY_BYTES_MAX: usize = 8 << 20;
/// Of the bodies of all requests under way.
pub const BYTES_UNDER_WAY_MAX: usize = 256 << 20;
/// A request counts as at least this many bytes.
pub const REQUEST_BYTES_MIN: usize = 8 << 10;
/// Of idempotency keys and references.
pub const TEXT_CHARACTERS_MAX: usize = 255;

/// How long a request waits for the cluster, unless its `Prefer: wait=SECONDS` says otherwise.
pub const WAIT_DEFAULT: Duration = Duration::from_secs(10);
pub const WAIT_MIN: Duration = Duration::from_secs(1);
pub const WAIT_MAX: Duration = Duration::from_secs(60);
/// A stopping gateway waits this long for requests under way.
pub const STOP_WAIT_MAX: Duration = Duration::from_secs(15);

pub const PAGE_ENTRIES_DEFAULT: usize = 100;
pub const PAGE_ENTRIES_MAX: usize = 1_000;
/// Reads of one batch that are under way at once.
pub const READS_AT_ONCE_MAX: usize = 128;
/// Names whose ids are remembered. One more makes the gateway forget all.
pub const NAMES_MAX: usize = 3_000_000;
