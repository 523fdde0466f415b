//! The certificate for HTTPS. Its files are read again now and then, so a renewal needs no restart.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, crypto};
use tributary_service::with_causes;

use crate::settings::HttpsFiles;

const READ_INTERVAL: Duration = Duration::from_secs(60);

pub struct Tls {
    files: HttpsFiles,
    acceptor: TlsAcceptor,
    read_at: Instant,
}

impl Tls {
    pub fn load(files: HttpsFiles) -> Result<Self> {
        Ok(Self { acceptor: read(&files)?, files, read_at: Instant::now() })
    }

    /// For a new connection.
    pub fn acceptor(&mut self) -> TlsAcceptor {
        if self.read_at.elapsed() >= READ_INTERVAL {
            self.read_at = Instant::now();
            match read(&self.files) {
                Ok(acceptor) => self.acceptor = acceptor,
                Err(error) => tracing::warn!(
                    "the earlier certificate stays in use: {}",
                    with_causes(error.as_ref())
                ),
            }
        }
        self.acceptor.clone()
    }
}

fn read(HttpsFiles { certificate, key }: &HttpsFiles) -> Result<TlsAcceptor> {
    let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect);
    let chain = chain.with_context(|| format!("certificate {}", certificate.display()))?;
    let secret =
        PrivateKeyDer::from_pem_file(key).with_context(|| format!("key {}", key.display()))?;
    let mut config =
        ServerConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, secret)
            .with_context(|| format!("{} with {}", certificate.display(), key.display()))?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config).into())
}
