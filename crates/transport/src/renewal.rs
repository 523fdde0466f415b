//! Uses certificates that are replaced on disk, without a restart.
//!
//! The files of the certificate, the key, the CA and the anchor are read again every [`CREDENTIALS_INTERVAL`],
//! and at once on SIGHUP. Valid new files are used for new connections; existing connections
//! continue. If the files are invalid or of another identity, an error is logged, and the old
//! certificate stays in use.
//!
//! Limitation: after a change of the private key, peers do not notice a restart at once (`reset`),
//! but by a timeout.

use std::io;

use tokio::signal::unix::{SignalKind, signal};
use tokio::task::spawn_blocking;

use crate::credentials::{Credentials, CredentialsError};
use crate::endpoint::Endpoint;
use crate::limits::CREDENTIALS_INTERVAL;
use crate::listener::{Listener, ListenerHandle};
use crate::pem::{Fingerprint, PemFiles};
use crate::trust::Anchor;
use crate::validity::UtcDate;

/// Keeps the credentials of a process up to date with their files.
#[derive(Debug)]
pub struct Renewal {
    endpoint: Endpoint,
    listener_handle: Option<ListenerHandle>,
    /// Hash of the files at the last check. Files that are still being written differ from it.
    seen: Option<Fingerprint>,
    /// The last logged error.
    refused: Option<String>,
}

impl Renewal {
    /// `listener` is `None` for a process that does not listen.
    #[must_use]
    pub fn new(endpoint: &Endpoint, listener: Option<&Listener>) -> Self {
        let listener_handle = listener.map(Listener::handle);
        Self { endpoint: endpoint.clone(), listener_handle, seen: None, refused: None }
    }

    /// Runs until it is dropped.
    ///
    /// # Errors
    /// If SIGHUP cannot be received.
    pub async fn run(mut self) -> io::Result<()> {
        let mut hangup = signal(SignalKind::hangup())?;
        let mut interval = tokio::time::interval(CREDENTIALS_INTERVAL);
        loop {
            let on_signal = tokio::select! {
                _ = interval.tick() => false,
                _ = hangup.recv() => true,
            };
            self.check_files(on_signal).await;
        }
    }

    /// Reads the files. New ones are used once two checks find the same content, or at once
    /// if `on_signal`.
    async fn check_files(&mut self, on_signal: bool) {
        let current = self.endpoint.credentials();
        let Some(files) = current.files().cloned() else { return };
        let (trust, [ca, ..]) = (self.endpoint.trust().clone(), &files.0);
        let anchor = Anchor::path(ca);
        let read = move || trust.load_anchor(&anchor).and_then(|()| PemFiles::read(&files));
        // Fails only if the runtime is stopping.
        let Ok(read) = spawn_blocking(read).await else { return };
        let pem = match read {
            Ok(pem) => pem,
            Err(error) => return self.refuse(&error),
        };
        let found = pem.fingerprint();
        let is_unchanged = self.seen.replace(found) == Some(found);
        if found == current.fingerprint() {
            self.refused = None;
        } else if is_unchanged || on_signal {
            let new = Credentials::build_with(&pem, self.endpoint.trust());
            match new.and_then(|new| current.check_successor(&new).map(|()| new)) {
                Ok(new) => self.replace(&new),
                Err(error) => self.refuse(&error),
            }
        }
    }

    fn replace(&mut self, new: &Credentials) {
        self.endpoint.replace_credentials(new);
        if let Some(listener_handle) = &self.listener_handle {
            listener_handle.replace_credentials(new);
        }
        self.refused = None;
        let until = UtcDate(new.expires());
        tracing::info!(identity = %new.identity(), %until, "a new certificate is in use");
    }

    /// Logs each error once. The files are tried again, because some errors pass with time.
    fn refuse(&mut self, error: &CredentialsError) {
        let text = error.to_string();
        if self.refused.as_ref() != Some(&text) {
            tracing::error!("{text}: the certificate from before stays in use");
            self.refused = Some(text);
        }
    }
}
