//! The certificate for HTTPS. Its files are read again every few seconds and at SIGHUP, so a renewal
//! needs no restart.

use std::convert::Infallible;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use anyhow::{Context as _, Result};
use tokio::signal::unix::Signal;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, crypto};
use tributary_client::TimeMs;
use tributary_reports::times::iso;
use tributary_service::runtime::spawn_blocking;
use tributary_service::with_causes;

use crate::limits::HTTPS_READ_INTERVAL;
use crate::settings::HttpsFiles;

pub const ALPN_HTTP2: &[u8] = b"h2";

pub struct Tls {
    files: HttpsFiles,
    current: RwLock<Certificate>,
}

struct Certificate {
    chain: Vec<CertificateDer<'static>>,
    /// Of the first in the chain that ends, as Unix time.
    ends_ms: u64,
    acceptor: TlsAcceptor,
}

impl Tls {
    pub fn load(files: HttpsFiles) -> Result<Arc<Self>> {
        Ok(Arc::new(Self { current: read(&files)?.into(), files }))
    }

    /// For a new connection.
    pub fn acceptor(&self) -> TlsAcceptor {
        self.current().acceptor.clone()
    }

    pub fn ends_ms(&self) -> u64 {
        self.current().ends_ms
    }

    /// Logs each error once, and again at each signal.
    pub async fn follow_files(self: Arc<Self>, mut hangup: Signal) -> Infallible {
        let mut logged = None;
        loop {
            if timeout(HTTPS_READ_INTERVAL, hangup.recv()).await.is_ok() {
                logged = None;
            }
            let tls = Arc::clone(&self);
            let renewed = async { spawn_blocking(move || tls.renew()).await? };
            let error = renewed.await.err().map(|error| with_causes(error.as_ref()));
            if let Some(text) = error.as_ref().filter(|_| error != logged) {
                tracing::error!("{text}: the HTTPS certificate from before stays in use");
            }
            logged = error;
        }
    }

    fn renew(&self) -> Result<()> {
        let new = read(&self.files)?;
        if new.chain != self.current().chain {
            let until = iso(TimeMs::new(new.ends_ms));
            *self.current.write().unwrap_or_else(PoisonError::into_inner) = new;
            tracing::info!(%until, "a new HTTPS certificate is in use");
        }
        Ok(())
    }

    fn current(&self) -> RwLockReadGuard<'_, Certificate> {
        self.current.read().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(HttpsFiles { certificate, key }: &HttpsFiles) -> Result<Certificate> {
    let named = || format!("certificate {}", certificate.display());
    let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect);
    let chain: Vec<_> = chain.with_context(named)?;
    let ends_ms = first_end_ms(&chain).with_context(named)?;
    let secret =
        PrivateKeyDer::from_pem_file(key).with_context(|| format!("key {}", key.display()))?;
    let mut config =
        ServerConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain.clone(), secret)
            .with_context(|| format!("{} with {}", certificate.display(), key.display()))?;
    config.alpn_protocols = vec![ALPN_HTTP2.to_vec(), b"http/1.1".to_vec()];
    Ok(Certificate { chain, ends_ms, acceptor: Arc::new(config).into() })
}

fn first_end_ms(chain: &[CertificateDer<'_>]) -> Result<u64> {
    let readable = chain.iter().filter_map(|it| x509_parser::parse_x509_certificate(it).ok());
    let end = readable.map(|(_, it)| it.validity().not_after.timestamp()).min();
    let seconds = end.context("it holds no PEM certificate")?;
    Ok(u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000))
}
