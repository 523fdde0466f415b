//! Which PostgreSQL servers a URL trusts. As in psql, a `PG…` variable stands in for a parameter that
//! the URL lacks, and a CA in `sslrootcert` is the only one that counts.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fs};

use sqlx::any::AnyConnectOptions;
use sqlx::postgres::PgSslMode;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    self, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};

use crate::error::{Error, Result, at};

const FILE_PARAMETERS: [&str; 3] = ["sslrootcert", "sslcert", "sslkey"];

/// Accepts only certificates that one of these roots has signed.
#[derive(Debug)]
struct NamedCa {
    roots: RootCertStore,
    checks_host: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Refuses settings that would check less than they seem to.
pub(super) fn check(options: &AnyConnectOptions) -> Result<PgSslMode, String> {
    // Commands and the gateway run in different directories.
    if let Some((name, _)) = files(options).find(|(_, path)| path.is_relative()) {
        return Err(format!("{name} in the URL must be an absolute path"));
    }
    // sqlx would take a mistyped PGSSLMODE for `prefer`.
    let mode = setting(options, "sslmode").map_or(Ok(PgSslMode::Prefer), |it| it.parse()).map_err(
        |_| "sslmode or PGSSLMODE must be disable, allow, prefer, require, verify-ca or verify-full",
    )?;
    let refusal = match (mode, setting(options, "sslrootcert")) {
        (PgSslMode::VerifyCa, None) => {
            "sslmode=verify-ca needs sslrootcert, or any server with a public certificate is \
             accepted. For a public CA, use sslmode=verify-full"
        }
        (PgSslMode::VerifyCa | PgSslMode::VerifyFull, _) | (_, None) => return Ok(mode),
        _ if parameter(options, "sslrootcert").is_some() => {
            "sslrootcert needs sslmode=verify-full, or no certificate is checked"
        }
        (PgSslMode::Disable, _) => return Ok(mode),
        _ => "the variable PGSSLROOTCERT needs sslmode=verify-full, or no certificate is checked",
    };
    Err(refusal.to_owned())
}

/// Returns `None` unless the server must have a certificate of a named CA.
pub(super) fn for_named_ca(options: &AnyConnectOptions) -> Result<Option<ClientConfig>> {
    let checks_host = match check(options).map_err(Error::Unusable)? {
        PgSslMode::VerifyFull => true,
        PgSslMode::VerifyCa => false,
        _ => return Ok(None),
    };
    let Some(certificates) = read_pem(options, "sslrootcert")? else { return Ok(None) };
    let mut roots = RootCertStore::empty();
    for certificate in certificates {
        roots.add(certificate).map_err(|it| Error::Unusable(format!("sslrootcert: {it}")))?;
    }
    let provider = Arc::new(crypto::ring::default_provider());
    let algorithms = provider.signature_verification_algorithms;
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports them")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(NamedCa { roots, checks_host, algorithms }));
    let keys = read_pem::<PrivateKeyDer<'static>>(options, "sslkey")?;
    let config = match (read_pem(options, "sslcert")?, keys.into_iter().flatten().next()) {
        (Some(chain), Some(key)) => builder
            .with_client_auth_cert(chain, key)
            .map_err(|it| Error::Unusable(format!("sslcert and sslkey: {it}")))?,
        (None, None) => builder.with_no_client_auth(),
        _ => return Err(Error::Unusable("sslcert and sslkey need each other".to_owned())),
    };
    Ok(Some(config))
}

/// The files that the URL names.
pub(super) fn files(options: &AnyConnectOptions) -> impl Iterator<Item = (&'static str, PathBuf)> {
    FILE_PARAMETERS
        .into_iter()
        .filter_map(move |name| Some((name, parameter(options, name)?.into())))
}

/// The URL's parameter, or else its environment variable.
pub(super) fn setting(options: &AnyConnectOptions, name: &str) -> Option<String> {
    let variable = || env::var(format!("PG{}", name.to_ascii_uppercase())).ok();
    parameter(options, name).or_else(|| variable().filter(|it| !it.is_empty()))
}

fn parameter(options: &AnyConnectOptions, name: &str) -> Option<String> {
    let values = options.database_url.query_pairs().filter(|it| it.0 == name);
    values.last().map(|it| it.1.into_owned())
}

/// As in sqlx, a variable can have the text itself in place of a path.
fn read_pem<T: PemObject>(options: &AnyConnectOptions, name: &str) -> Result<Option<Vec<T>>> {
    let text = match setting(options, name) {
        None => return Ok(None),
        Some(text) if text.contains("-----BEGIN") => text.into_bytes(),
        Some(path) => fs::read(&path).map_err(at(Path::new(&path)))?,
    };
    // The parser's error could quote a line of a key.
    match T::pem_slice_iter(&text).collect::<Result<Vec<_>, _>>() {
        Ok(items) if !items.is_empty() => Ok(Some(items)),
        _ => Err(Error::Unusable(format!("{name} has no usable content in PEM format"))),
    }
}

impl ServerCertVerifier for NamedCa {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let (parsed, all) = (ParsedCertificate::try_from(certificate)?, self.algorithms.all);
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, all)?;
        if self.checks_host {
            verify_server_name(&parsed, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
