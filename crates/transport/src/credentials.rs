//! Credentials: the cluster's CA, this process's certificate and its key. They are checked before
//! the process listens or connects.

use std::path::Path;
use std::sync::Arc;

use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::RootCertStore;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use thiserror::Error;
use time::OffsetDateTime;
use tributary_types::Hash;

use crate::authority::SERVER_NAME;
use crate::identity::{Identity, IdentityError};
use crate::pem::{Fingerprint, PemFiles, PemPaths};
use crate::protocol::Protocol;
use crate::reset::ResetSecret;
use crate::trust::{Anchor, KeyId, Trust, verify_chain};
use crate::validity::{CertificateFields, NotValidNow, UtcDate, Validity};
use crate::verifier::{ClientVerifier, ServerVerifier};

/// Why credentials cannot be used.
#[derive(Debug, Error)]
pub enum CredentialsError {
    /// A file cannot be read.
    #[error("cannot read {path}: {source}")]
    Unreadable { path: String, source: std::io::Error },
    /// The text is no PEM, or of the wrong kind.
    #[error("{path} holds no PEM {what}: {reason}")]
    NotPem {
        /// The file, or a word for a text that came without one.
        path: String,
        what: &'static str,
        reason: String,
    },
    /// A certificate is expired or not valid yet.
    #[error("the certificate of {whose} {outside}")]
    OutOfDate {
        /// The process's identity, or the CA and where it was read.
        whose: String,
        /// When the certificate expired or becomes valid.
        outside: NotValidNow,
    },
    /// Another CA signed the certificate.
    #[error("the certificate of {identity} is not one of this cluster's CA: {reason}")]
    OtherAuthority {
        /// The identity in the certificate.
        identity: Identity,
        /// The error of the check.
        reason: String,
    },
    /// The certificate names no role.
    #[error("{0}")]
    Identity(#[from] IdentityError),
    /// The key belongs to another certificate, or cannot be used.
    #[error("certificate and private key cannot be used together: {0}")]
    Key(String),
    /// The new certificate of a running process has another identity.
    #[error("the new certificate is of {found}, this is {expected}")]
    OtherIdentity {
        /// The identity of the process.
        expected: Identity,
        /// The identity in the new certificate.
        found: Identity,
    },
}

/// What proves this process's identity, and the CA that it trusts.
#[derive(Clone)]
pub struct Credentials {
    identity: Identity,
    server: Arc<QuicServerConfig>,
    client: Arc<QuicClientConfig>,
    /// The same, and it also offers [`Protocol::TypedErrors`].
    typed_client: Arc<QuicClientConfig>,
    /// The CAs of `tls.ca`.
    pub(crate) cas: Arc<[CertificateDer<'static>]>,
    issuers: Arc<[Hash]>,
    reset: ResetSecret,
    periods: Arc<[Period]>,
    files: Option<Arc<PemPaths>>,
    fingerprint: Fingerprint,
    trust: Trust,
}

/// The validity of one certificate that this process depends on.
#[derive(Debug)]
struct Period {
    whose: String,
    validity: Validity,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Credentials({})", self.identity)
    }
}

impl Credentials {
    /// Reads three PEM files, and a charter's [`Anchor`] if that is beside `ca`. [`crate::Renewal`] reads
    /// them again when they change.
    ///
    /// # Errors
    /// [`CredentialsError`]: one sentence that names the file or the reason.
    pub fn load(ca: &Path, certificate: &Path, key: &Path) -> Result<Self, CredentialsError> {
        let paths = PemPaths([ca, certificate, key].map(Path::to_owned));
        let credentials = Self::build(&PemFiles::read(&Arc::new(paths))?)?;
        credentials.trust.load_anchor(&Anchor::path(ca))?;
        Ok(credentials)
    }

    /// Uses PEM texts. [`crate::Renewal`] does not replace them.
    ///
    /// # Errors
    /// As [`Credentials::load`].
    pub fn from_pem(ca: &str, certificate: &str, key: &str) -> Result<Self, CredentialsError> {
        let contents = [ca, certificate, key].map(|text| text.as_bytes().to_vec());
        Self::build(&PemFiles { contents, paths: None })
    }

    #[must_use]
    pub const fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The hashes of the keys of the CAs above its certificate.
    #[must_use]
    pub fn issuers(&self) -> &[Hash] {
        &self.issuers
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn revocations(&self) -> &Trust {
        &self.trust
    }

    /// Whom endpoints and listeners with these credentials accept.
    #[must_use]
    pub const fn trust(&self) -> &Trust {
        &self.trust
    }

    /// Whether this process's certificate and its CA's are valid at `now`. Peers use their own
    /// clocks.
    ///
    /// # Errors
    /// [`CredentialsError::OutOfDate`], one sentence with the date.
    pub fn check_at(&self, now: OffsetDateTime) -> Result<(), CredentialsError> {
        self.periods.iter().try_for_each(|period| {
            period.validity.check(now).map_err(|outside| {
                let whose = period.whose.clone();
                CredentialsError::OutOfDate { whose, outside }
            })
        })
    }

    /// A warning if one of the certificates expires soon.
    pub(crate) fn ends_soon(&self, now: OffsetDateTime) -> Option<String> {
        let soon = self.periods.iter().filter(|period| period.validity.ends_soon(now));
        let Period { whose, validity } = soon.min_by_key(|period| period.validity.not_after)?;
        let date = UtcDate(validity.not_after);
        Some(format!("the certificate of {whose} expires on {date} and must be replaced"))
    }

    /// When the first of the certificates ends, as Unix time.
    #[must_use]
    pub fn ends_ms(&self) -> u64 {
        u64::try_from(self.expires().unix_timestamp()).unwrap_or(0) * 1_000
    }

    /// When the first of the certificates expires.
    pub(crate) fn expires(&self) -> OffsetDateTime {
        let ends = self.periods.iter().map(|period| period.validity.not_after);
        ends.min().unwrap_or(OffsetDateTime::UNIX_EPOCH)
    }

    /// Whether a running process may switch to the `new` credentials.
    pub(crate) fn check_successor(&self, new: &Self) -> Result<(), CredentialsError> {
        let (expected, found) = (self.identity.clone(), new.identity.clone());
        if expected == found {
            Ok(())
        } else {
            Err(CredentialsError::OtherIdentity { expected, found })
        }
    }

    /// The files that the credentials were read from, if any.
    pub(crate) const fn files(&self) -> Option<&Arc<PemPaths>> {
        self.files.as_ref()
    }

    /// A hash of the PEM texts, to detect that the files have changed.
    pub(crate) const fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }

    pub(crate) fn server(&self) -> Arc<QuicServerConfig> {
        Arc::clone(&self.server)
    }

    pub(crate) fn client(&self) -> Arc<QuicClientConfig> {
        Arc::clone(&self.client)
    }

    pub(crate) fn typed_client(&self) -> Arc<QuicClientConfig> {
        Arc::clone(&self.typed_client)
    }

    pub(crate) const fn reset(&self) -> ResetSecret {
        self.reset
    }

    /// Checks the PEM texts and builds the TLS configurations.
    ///
    /// # Errors
    /// As [`Credentials::load`].
    fn build(pem: &PemFiles) -> Result<Self, CredentialsError> {
        Self::build_with(pem, &Trust::new())
            .inspect(|new| new.trust.configure(Arc::clone(&new.cas)))
    }

    /// The same for a running process, which keeps what it trusts.
    pub(crate) fn build_with(pem: &PemFiles, trust: &Trust) -> Result<Self, CredentialsError> {
        let [ca, certificate, (key_bytes, key_path)] = pem.named();
        let ca_path = ca.1.clone();
        let ca = certificates(ca)?;
        let chain = certificates(certificate)?;
        let key = PrivateKeyDer::from_pem_slice(key_bytes).map_err(|error| {
            let (path, reason) = (key_path.clone(), error.to_string());
            CredentialsError::NotPem { path, what: "private key", reason }
        })?;
        let reset = ResetSecret::of(key.secret_der());
        let identity = Identity::of_certificate(&chain[0])?;
        let provider = crypto_provider();
        let roots = Arc::new(roots(&ca, &identity)?);
        let servers = check_issued(&chain, &roots, &provider, &identity)?;
        let periods = periods(&chain, &ca, &identity, &ca_path).into();
        let key_error = |error: &dyn std::fmt::Display| CredentialsError::Key(error.to_string());
        let clients = WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider))
            .build()
            .map_err(|error| key_error(&error))?;
        let mut server = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|error| key_error(&error))?
            .with_client_cert_verifier(Arc::new(ClientVerifier(clients, trust.clone())))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(|error| key_error(&error))?;
        // A resumed session skips the certificate check, so an expired certificate would stay in
        // use.
        server.send_tls13_tickets = 0;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.alpn_protocols = Protocol::SharedPolls.and_older();
        let mut client = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|error| key_error(&error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(ServerVerifier(servers, trust.clone())))
            .with_client_auth_cert(chain.clone(), key)
            .map_err(|error| key_error(&error))?;
        client.resumption = Resumption::disabled();
        let offering = |newest: Protocol| {
            let mut client = client.clone();
            client.alpn_protocols = newest.and_older();
            QuicClientConfig::try_from(client).map(Arc::new).map_err(|error| key_error(&error))
        };
        let credentials = Self {
            identity,
            server: Arc::new(server.try_into().map_err(|error| key_error(&error))?),
            client: offering(Protocol::Trust)?,
            typed_client: offering(Protocol::SharedPolls)?,
            reset,
            periods,
            files: pem.paths.clone(),
            fingerprint: pem.fingerprint(),
            trust: trust.clone(),
            issuers: issuers(&chain, &ca),
            cas: ca.into(),
        };
        credentials.check_at(OffsetDateTime::now_utc())?;
        Ok(credentials)
    }
}

fn certificates(
    (bytes, path): (&[u8], String),
) -> Result<Vec<CertificateDer<'static>>, CredentialsError> {
    let not_pem = |reason: String| CredentialsError::NotPem {
        path: path.clone(),
        what: "certificate",
        reason,
    };
    let list: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(bytes).collect();
    match list {
        Ok(list) if list.is_empty() => Err(not_pem("nothing found".to_owned())),
        Ok(list) => Ok(list),
        Err(error) => Err(not_pem(error.to_string())),
    }
}

fn issuers(chain: &[CertificateDer<'_>], cas: &[CertificateDer<'_>]) -> Arc<[Hash]> {
    let above = chain.iter().skip(1).map(|ca| verify_chain(chain, ca, UnixTime::now()));
    let roots = cas.iter().map(|ca| verify_chain(chain, ca, UnixTime::now()));
    above.chain(roots).flatten().map(KeyId::to_hash).collect()
}

fn roots(
    ca: &[CertificateDer<'static>],
    identity: &Identity,
) -> Result<RootCertStore, CredentialsError> {
    let mut roots = RootCertStore::empty();
    for certificate in ca {
        roots.add(certificate.clone()).map_err(|error| CredentialsError::OtherAuthority {
            identity: identity.clone(),
            reason: error.to_string(),
        })?;
    }
    Ok(roots)
}

/// The validity of this process's certificate and of the CA that issued it. TLS does not check the
/// CA's. If several CAs have the issuer's name, the one that is valid longest counts.
fn periods(
    chain: &[CertificateDer<'static>],
    ca: &[CertificateDer<'static>],
    identity: &Identity,
    ca_path: &str,
) -> Vec<Period> {
    let own: Vec<CertificateFields> = chain.iter().filter_map(CertificateFields::of).collect();
    let issuer = own.last().map(|last| last.issuer.as_slice());
    let authority = ca
        .iter()
        .filter_map(CertificateFields::of)
        .filter(|ca| Some(ca.subject.as_slice()) == issuer)
        .map(|ca| Period { whose: format!("the CA in {ca_path}"), validity: ca.validity })
        .max_by_key(|period| period.validity.not_after);
    let own = own
        .into_iter()
        .map(|names| Period { whose: identity.to_string(), validity: names.validity });
    own.chain(authority).collect()
}

/// Refuses a certificate of another CA at the start, because every peer would refuse it. Returns
/// the verifier for the certificates of servers.
fn check_issued(
    chain: &[CertificateDer<'static>],
    roots: &Arc<RootCertStore>,
    provider: &Arc<CryptoProvider>,
    identity: &Identity,
) -> Result<Arc<WebPkiServerVerifier>, CredentialsError> {
    let other =
        |reason: String| CredentialsError::OtherAuthority { identity: identity.clone(), reason };
    let verifier =
        WebPkiServerVerifier::builder_with_provider(Arc::clone(roots), Arc::clone(provider))
            .build()
            .map_err(|error| other(error.to_string()))?;
    let name = ServerName::try_from(SERVER_NAME).map_err(|error| other(error.to_string()))?;
    let checked = verifier.verify_server_cert(&chain[0], &chain[1..], &name, &[], UnixTime::now());
    match checked {
        Ok(_) => Ok(verifier),
        Err(rustls::Error::InvalidCertificate(error)) => Err(match NotValidNow::of(&error) {
            Some(outside) => CredentialsError::OutOfDate { whose: identity.to_string(), outside },
            None => other(error.to_string()),
        }),
        Err(error) => Err(other(error.to_string())),
    }
}

/// The cryptography of all connections, also for the HTTPS clients of other crates.
#[must_use]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
