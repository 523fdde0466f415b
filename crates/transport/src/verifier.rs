//! Verifies peers' certificates with rustls. If a certificate is expired or not yet valid, the
//! error also names the peer and the date.
//!
//! Both sides log this error: the side that refuses sends it to the other.
//!
//! Where a trust list may decide, the handshake checks only the dates, and that the peer has the
//! certificate's key. `trust::Peer` then checks the issuer, before the connection is used.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use thiserror::Error;

use crate::identity::Identity;
use crate::trust::Trust;
use crate::validity::NotValidNow;

/// A peer's certificate is expired or not yet valid.
#[derive(Debug, Error)]
#[error("the certificate of {peer} {outside}")]
struct OutOfDate {
    peer: String,
    outside: NotValidNow,
}

/// Checks servers' certificates.
#[derive(Debug)]
pub(crate) struct ServerVerifier(pub(crate) Arc<WebPkiServerVerifier>, pub(crate) Trust);

/// Checks clients' certificates.
#[derive(Debug)]
pub(crate) struct ClientVerifier(pub(crate) Arc<dyn ClientCertVerifier>, pub(crate) Trust);

/// Adds the peer and the date to an error about the validity period.
fn dated(error: Error, certificate: &CertificateDer<'_>) -> Error {
    let Error::InvalidCertificate(reason) = &error else { return error };
    let Some(outside) = NotValidNow::of(reason) else { return error };
    let peer = Identity::of_certificate(certificate)
        .map_or_else(|_| "an unknown peer".to_owned(), |identity| identity.to_string());
    // rustls prints the text of this kind of error, but only the fields of others.
    Error::Other(OtherError(Arc::new(OutOfDate { peer, outside })))
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let checked =
            self.0.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        match checked.map_err(|error| dated(error, end_entity)) {
            Err(Error::InvalidCertificate(_)) if self.1.follows() => {
                Ok(ServerCertVerified::assertion())
            }
            checked => checked,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let checked = self.0.verify_client_cert(end_entity, intermediates, now);
        match checked.map_err(|error| dated(error, end_entity)) {
            Err(Error::InvalidCertificate(_)) if self.1.version().is_some() => {
                Ok(ClientCertVerified::assertion())
            }
            checked => checked,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
