//! Hands a new revocation to one process, and waits until that process confirms it.

use std::net::SocketAddr;

use quinn::Connection;
use thiserror::Error;

use super::exchange::{accept, ended, is_supported, open, read, write};
use super::signed::{Revocation, RevocationList};
use crate::identity::Expected;
use crate::limits::REVOCATIONS_MAX;
use crate::link::Endpoint;
use crate::listener::identity_of;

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
            self.start_handshake(address).map_err(|error| failed(error.to_string()))?;
        let connection = connecting.await.map_err(|error| failed(error.to_string()))?;
        let (found, _) = identity_of(&connection).map_err(failed)?;
        if !expected.admits(&found) {
            return Err(failed(format!("{found} listens at its address")));
        }
        if !is_supported(&connection) {
            return Err(NotConfirmed::OldVersion);
        }
        send_until_confirmed(&connection, revocation).await
    }
}

async fn send_until_confirmed(
    connection: &Connection,
    revocation: &Revocation,
) -> Result<(), NotConfirmed> {
    let lost = || NotConfirmed::Connection(ended(connection));
    let mut outgoing = open(connection).await.ok_or_else(lost)?;
    write(&mut outgoing, &RevocationList(vec![revocation.clone()])).await.ok_or_else(lost)?;
    let mut incoming = accept(connection).await.map_err(NotConfirmed::Connection)?;
    let mut others = 0;
    while others < REVOCATIONS_MAX {
        let list = read(&mut incoming).await.map_err(NotConfirmed::Connection)?.ok_or_else(lost)?;
        if list.0.iter().any(|entry| entry.key == revocation.key) {
            return Ok(());
        }
        others += list.0.len();
    }
    Err(NotConfirmed::Full)
}
