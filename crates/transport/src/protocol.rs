//! The versions of the application protocol. The TLS handshake chooses the newest one that both
//! ends offer, and each includes those before it,
//! except for the trust list. Peers without a common one cannot connect.

use quinn::Connection;
use quinn::crypto::rustls::HandshakeData;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    /// The only one of release 0.1.
    First,
    /// It has a stream of revocations in each direction. The newest one of release 0.2.
    Revocations,
    /// That stream also carries a charter's trust list.
    Trust,
    /// The client needs no [`Handler::reword_for_released`](crate::Handler::reword_for_released).
    TypedErrors,
    /// The newest one of release 0.3.
    TypedErrorsAndTrust,
    /// A node takes one poll for several channels.
    SharedPolls,
}

/// The names in the handshake, newest first.
const NAMES: [(Protocol, &[u8]); 6] = [
    (Protocol::SharedPolls, b"tributary/2+revocations+typed-errors+trust+shared-polls"),
    (Protocol::TypedErrorsAndTrust, b"tributary/2+revocations+typed-errors+trust"),
    (Protocol::TypedErrors, b"tributary/2+revocations+typed-errors"),
    (Protocol::Trust, b"tributary/2+revocations+trust"),
    (Protocol::Revocations, b"tributary/2+revocations"),
    (Protocol::First, b"tributary/2"),
];

impl Protocol {
    /// The one that the handshake chose.
    pub(crate) fn of(connection: &Connection) -> Self {
        let data = connection.handshake_data().and_then(|any| any.downcast::<HandshakeData>().ok());
        let chosen = data.and_then(|data| data.protocol);
        let found = NAMES.iter().find(|(_, name)| chosen.as_deref() == Some(*name));
        found.map_or(Self::First, |(protocol, _)| *protocol)
    }

    pub(crate) const fn has_trust_list(self) -> bool {
        matches!(self, Self::Trust | Self::TypedErrorsAndTrust | Self::SharedPolls)
    }

    /// The names to offer, newest first.
    pub(crate) fn and_older(self) -> Vec<Vec<u8>> {
        let offered = NAMES.iter().filter(|(protocol, _)| *protocol <= self);
        offered.map(|(_, name)| name.to_vec()).collect()
    }
}
