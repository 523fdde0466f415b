//! What a gateway accepts at most. docs/reference/limits.md lists these for users.

use std::time::Duration;

pub const CONNECTIONS_MAX: usize = 16_384;
/// Of the request line and all headers.
pub const HEAD_BYTES_MAX: u32 = 32 << 10;
/// For the start of a connection, and for each request's body.
pub const READ_TIME_MAX: Duration = Duration::from_secs(30);
/// For the next request's head, unless `idle_timeout_seconds` says otherwise, and the most that it may say.
pub const IDLE_SECONDS_DEFAULT: u32 = 30;
pub const IDLE_SECONDS_MAX: u32 = 7_200;
/// A download by HTTP/1.0 is held in memory, so that its length is known before it is sent.
pub const HTTP10_DOWNLOAD_BYTES_MAX: usize = 1 << 20;
/// A peer that takes no bytes for this long is disconnected. With HTTP/2 it holds for each stream.
pub const WRITE_TIME_MAX: Duration = Duration::from_secs(30);
/// Of what a caller still sends after an early refusal. Beyond these, its connection is reset.
pub const DISCARD_BYTES_MAX: u64 = 64 << 20;
pub const DISCARD_TIME_MAX: Duration = Duration::from_secs(30);
pub const DISCARD_SILENCE_MAX: Duration = Duration::from_secs(5);
/// How often the files of the HTTPS certificate are read.
pub const HTTPS_READ_INTERVAL: Duration = Duration::from_secs(2);

/// Requests under way on one connection.
pub const HTTP2_STREAMS_MAX: u32 = 1_024;
/// A connection can always have this many, so that no caller can keep a browser out.
pub const HTTP2_STREAMS_MIN: usize = 8;
/// The further requests of all connections. Beyond it, a request needs room of its API key.
pub const HTTP2_REQUESTS_MAX: usize = 16_384;
/// Requests of one connection that are cancelled or refused within the interval. One more ends it.
pub const HTTP2_RESETS_MAX: usize = 2_048;
pub const HTTP2_RESET_INTERVAL: Duration = Duration::from_secs(10);
/// Streams of one connection that break the protocol. One more ends it.
pub const HTTP2_STREAM_ERRORS_MAX: usize = 1_024;
/// What a caller may send before the gateway has read it.
pub const HTTP2_STREAM_WINDOW_BYTES: u32 = 1 << 20;
pub const HTTP2_CONNECTION_WINDOW_BYTES: u32 = 2 << 20;
/// Of one reply, waiting for the socket.
pub const HTTP2_SEND_BYTES_MAX: usize = 128 << 10;
/// A body without a length counts as small if it ends within this time and [`REQUEST_BYTES_MIN`].
pub const HTTP2_SMALL_BODY_TIME_MAX: Duration = Duration::from_secs(5);
/// A closing connection without requests waits this long for its caller.
pub const HTTP2_CLOSE_TIME_MAX: Duration = Duration::from_secs(1);

/// The pause between two reads of all chains. The second is for programs that have no events.
pub const CHAIN_READ_INTERVAL: Duration = Duration::from_millis(250);
pub const OLD_CHAIN_READ_INTERVAL: Duration = Duration::from_secs(5);
/// With many chains, the first pause grows to this much for each, up to the maximum.
pub const CHAIN_READ_INTERVAL_EACH: Duration = Duration::from_millis(35);
pub const CHAIN_READ_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// The pause between two reads of cover and headroom, for their metrics. Programs that know no
/// clearing log each read, so the second is for them.
pub const CLEARING_READ_INTERVAL: Duration = Duration::from_secs(3);
pub const OLD_CLEARING_READ_INTERVAL: Duration = Duration::from_secs(60);
/// A chain that takes longer counts as out of reach.
pub const CHAIN_ANSWER_TIME_MAX: Duration = Duration::from_secs(2);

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
/// How long an exchange is submitted again while its chain fetches a float, and the pause before each attempt.
pub const FLOAT_WAIT_MAX: Duration = Duration::from_secs(5);
pub const FLOAT_PAUSE: Duration = tributary_reports::actions::FLOAT_PAUSE;
/// A stopping gateway waits this long for requests under way.
pub const STOP_WAIT_MAX: Duration = Duration::from_secs(15);

/// With more single payments than this in flight, a payment waits briefly to share a request with others.
pub const JOIN_ABOVE: usize = 4;
/// Each payment in flight lengthens the longest wait by this much, up to [`JOIN_TIME_MAX`].
pub const JOIN_TIME_EACH: Duration = Duration::from_micros(50);
pub const JOIN_TIME_MAX: Duration = Duration::from_millis(20);
/// Holds that are remembered for their capture, in about 200 bytes each. Older ones are read from their chain.
pub const RECENT_HOLDS_MAX: usize = 65_536;

pub const PAGE_ENTRIES_DEFAULT: usize = 100;
pub const PAGE_ENTRIES_MAX: usize = 1_000;
/// Reads of one batch that are under way at once.
pub const READS_AT_ONCE_MAX: usize = 128;
/// Names whose ids are remembered, in 48 bytes each. One more replaces one that was not used lately.
pub const NAMES_MAX: usize = 3_000_000;
/// While other names are being looked up, a missing name waits this long for more.
pub const NAME_JOIN_TIME: Duration = Duration::from_millis(5);

/// A list from the index waits this long for a chain's escrows, so it answers while that chain is down.
pub const ESCROW_WAIT_MAX: Duration = Duration::from_secs(2);
/// Of reading an account's history for a past balance.
pub const BALANCE_TIME_MAX: Duration = Duration::from_secs(60);
/// Streams of events and statements that are being sent, and past balances that are being read.
pub const LONG_REPLIES_MAX: usize = 2_048;
/// Web pages that are being made.
pub const PAGES_MAX: usize = 256;
/// One API key gets at most this part of [`BYTES_UNDER_WAY_MAX`], [`LONG_REPLIES_MAX`] and
/// [`PAGES_MAX`].
pub const KEY_SHARE_DIVISOR: usize = 2;
/// How often streams and webhooks look for new events.
pub const EVENT_INTERVAL: Duration = Duration::from_millis(100);
/// The same for the events of clearing.
pub const JOURNAL_READ_INTERVAL: Duration = Duration::from_secs(1);
/// Events that a stream or webhook keeps in memory.
pub const STREAM_PAGE_EVENTS: usize = 256;
/// After this time a stream gets its status, even if the cluster has not answered.
pub const STREAM_OPEN_TIME_MAX: Duration = Duration::from_secs(2);
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);
/// Told to the clients of streams.
pub const RECONNECT_DELAY: Duration = Duration::from_secs(1);

pub const WEBHOOKS_MAX: usize = 256;
pub const URL_BYTES_MAX: usize = 2_048;
/// Of one attempt.
pub const WEBHOOK_TIME_MAX: Duration = Duration::from_secs(15);
pub const WEBHOOK_REPLY_BYTES_MAX: u64 = 64 << 10;
/// After the first failed attempt, and after many.
pub const WEBHOOK_PAUSE_MIN: Duration = Duration::from_secs(1);
pub const WEBHOOK_PAUSE_MAX: Duration = Duration::from_secs(3_600);
/// A receiver that asks for a longer pause gets this one.
pub const WEBHOOK_RETRY_AFTER_MAX: Duration = Duration::from_secs(24 * 3_600);
/// For this long, a repetition of the request that created a webhook gets its secret again.
pub const WEBHOOK_SECRET_REPEAT_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Idempotency keys of one webhook's replays. One more replaces the oldest.
pub const REPLAY_KEYS_MAX: usize = 64;
/// How often a request that changes webhooks looks whether another one has ended.
pub const WEBHOOK_LOCK_INTERVAL: Duration = Duration::from_millis(10);
/// How often a gateway looks for new webhooks and for replays.
pub const WEBHOOK_LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Of each of a webhook's two logs.
pub const WEBHOOK_LOG_BYTES_MAX: u64 = 1 << 20;

/// A session ends this long after its last request, and after its first.
pub const SESSION_IDLE_MAX: Duration = Duration::from_secs(30 * 60);
pub const SESSION_AGE_MAX: Duration = Duration::from_secs(12 * 3_600);
/// One more ends the one that has been idle longest.
pub const SESSIONS_OF_KEY_MAX: usize = 256;
