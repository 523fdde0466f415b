//! The client's own certificate: when it ends, and its renewal while the client runs.

use std::io;

use tributary_transport::Renewal;
use tributary_types::TimeMs;

use crate::connect::client::Client;

/// # Renewed certificates
impl Client {
    /// The charter's list of CAs, as the routers have last proved it. `None` without a charter.
    #[must_use]
    pub fn trust_list(&self) -> Option<crate::TrustList> {
        self.routers().endpoint().trust().list()
    }

    /// When the first of the certificates in use ends: the client's own, or one above it.
    #[must_use]
    pub fn certificate_ends(&self) -> TimeMs {
        TimeMs::new(self.routers().endpoint().certificate_ends_ms())
    }

    /// Reads the files of the client's certificate again every few seconds, and at once on SIGHUP.
    /// New connections use a renewed certificate of the same identity. Wrong files are logged, and
    /// change nothing.
    ///
    /// The future runs until it is dropped. Once it has run, SIGHUP no longer ends the process.
    ///
    /// # Errors
    /// If SIGHUP cannot be received.
    pub fn follow_certificate_files(&self) -> impl Future<Output = io::Result<()>> + Send + use<> {
        Renewal::new(self.routers().endpoint(), None).run()
    }
}
