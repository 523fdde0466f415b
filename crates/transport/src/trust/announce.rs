//! Hands a new revocation to one process, and waits until that process confirms it.

use std::net::SocketAddr;

use quinn::Connection;
use thiserror::Error;

use super::exchange::{accept, ended, is_supported, open, read, write};
use super::revocation::{Revocation, RevocationList};
use super::{Peer, Trust};
use crate::endpoint::Endpoint;
use crate::identity::{Expected, Identity, Role};
use crate::limits::REVOCATIONS_MAX;
use crate::protocol::Protocol;

/// Why a process has not confirmed a revocation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NotConfirmed {
    #[error("its version knows no revocations: upgrade it")]
    OldVersion,
    #[error("it has {REVOCATIONS_MAX} revocations, which is the limit: replace the CA")]
    Full,
    #[error("{0}")]
    Connection(String),
}

/// The holder of a CA gives itself this identity for [`Endpoint::announce`]. Under a charter it may do
/// nothing else.
#[must_use]
pub fn announcer() -> Identity {
    Identity { role: Role::Auditor, name: "certificates-revoke".to_owned() }
}

impl Endpoint {
    /// Returns once the listener at `address` refuses the certificate. A node has the revocation on
    /// its disk by then. The caller sets the deadline.
    ///
    /// # Errors
    /// [`NotConfirmed`].
    pub async fn announce(
        &self,
        address: SocketAddr,
        expected: &Expected,
        revocation: &Revocation,
    ) -> Result<(), NotConfirmed> {
        let failed = NotConfirmed::Connection;
        let connecting =
            self.start_handshake(address, None).map_err(|error| failed(error.to_string()))?;
        let connection = connecting.await.map_err(|error| failed(error.to_string()))?;
        let peer = Peer::of(&connection).map_err(failed)?;
        let found = &peer.identity;
        if !expected.admits(found) {
            return Err(failed(format!("{found} listens at its address")));
        }
        if !is_supported(&connection) {
            return Err(NotConfirmed::OldVersion);
        }
        send_until_confirmed(&self.trust, &connection, revocation).await?;
        // The endpoint has taken no revocation, so a process can confirm its own.
        peer.check_listener(&self.trust).and_then(|()| peer.check(&self.trust)).map_err(failed)
    }
}

async fn send_until_confirmed(
    trust: &Trust,
    connection: &Connection,
    revocation: &Revocation,
) -> Result<(), NotConfirmed> {
    let lost = || NotConfirmed::Connection(ended(connection));
    let mut outgoing = open(connection).await.ok_or_else(lost)?;
    write(&mut outgoing, &RevocationList(vec![revocation.clone()])).await.ok_or_else(lost)?;
    let mut incoming = accept(connection).await.map_err(NotConfirmed::Connection)?;
    let mut others = 0;
    while others < REVOCATIONS_MAX {
        let list = read(&mut incoming, |proof| trust.offer_bytes(proof))
            .await
            .map_err(NotConfirmed::Connection)?
            .ok_or_else(lost)?;
        let is_own = |entry: &&Revocation| entry.authority == revocation.authority;
        // An older program keeps one entry for each key.
        let by_ca = Protocol::of(connection).has_trust_list();
        if list.0.iter().any(|entry| entry.key == revocation.key && (is_own(&entry) || !by_ca)) {
            return Ok(());
        }
        others += list.0.iter().filter(|entry| is_own(entry) || trust.version().is_none()).count();
    }
    Err(NotConfirmed::Full)
}
