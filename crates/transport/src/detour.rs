//! Leads a link to a node around a broken network link, through a third node.
//!
//! ```text
//!  router ══ tunnel, a stream of their connection ══▶ third node ── UDP ──▶ node
//! ```
//!
//! The third node passes on the encrypted datagrams of the same QUIC connection. To the listener, the
//! client has only changed its address (RFC 9000, section 9). So no request is lost, repeated or
//! reordered, the listener sees the client's own certificate, and the third node can neither read nor
//! forge anything.

mod watcher;

mod socket;

mod link_table;
mod ping;
mod tunnel;

pub(crate) use link_table::LinkTable;
pub(crate) use socket::DetourSocket;
pub(crate) use tunnel::pass_on;
pub(crate) use watcher::Watcher;

fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
