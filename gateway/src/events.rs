//! Events as lists, streams and webhooks read them.

pub(crate) mod chain_watch;
pub(crate) mod event;
pub(crate) mod event_types;
pub(crate) mod feed;
pub(crate) mod feed_cursor;
pub(crate) mod restore;
pub(crate) mod stream_start;
