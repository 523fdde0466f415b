//! The cluster's certificate authority, for development and small clusters.
//!
//! Larger clusters bring their own authority. A certificate needs the URI that [`crate::identity`]
//! describes and the DNS name [`SERVER_NAME`]. If it has an extended key usage, that must name both
//! server and client.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData,
    SanType,
};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use thiserror::Error;
use time::{Duration, OffsetDateTime};
use tributary_types::TimeMs;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::identity::{Identity, IdentityError};
use crate::trust::{AuthorityKey, KeyId, Revocation};
use crate::validity::CertificateFields;

/// The DNS name in every certificate. It only satisfies TLS: the URI identifies the peer, and only
/// the cluster's CAs are trusted.
pub const SERVER_NAME: &str = "tributary.internal";

/// How long before now a certificate becomes valid, because clocks differ.
const BACKDATE_HOURS: i64 = 1;

/// A certificate could not be made or read.
#[derive(Debug, Error)]
pub enum AuthorityError {
    /// The text is no certificate, or the system has no entropy.
    #[error("certificate authority: {0}")]
    Unusable(#[from] rcgen::Error),
    /// The text is no private key. The error does not quote it.
    #[error("certificate authority: its private key is no PEM of a key")]
    NotKey,
    /// Certificate and private key do not belong together.
    #[error("certificate authority: its certificate is not of its private key")]
    OtherKey,
}

/// A certificate cannot be revoked.
#[derive(Debug, Error)]
pub enum RevokeError {
    #[error("the CA cannot sign: {0}")]
    Unusable(#[from] rcgen::Error),
    #[error("the text is no PEM of a certificate")]
    NotCertificate,
    #[error("another CA issued the certificate")]
    OtherIssuer,
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// A CA with its private key.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    certificate_pem: String,
}

/// A certificate with its private key, both PEM.
pub struct Issued {
    pub certificate_pem: String,
    /// PKCS #8.
    pub key_pem: String,
}

impl CertificateAuthority {
    /// A new CA for `cluster`.
    ///
    /// # Errors
    /// [`AuthorityError`] if the system's entropy fails.
    pub fn create(cluster: &str, validity_days: u32) -> Result<Self, AuthorityError> {
        let (not_before, not_after) = from_now(validity_days);
        Self::create_for(cluster, not_before, not_after)
    }

    /// A new CA for `cluster`, valid in the given period.
    ///
    /// # Errors
    /// [`AuthorityError`] if the system's entropy fails.
    pub fn create_for(
        cluster: &str,
        not_before: OffsetDateTime,
        not_after: OffsetDateTime,
    ) -> Result<Self, AuthorityError> {
        Self::certify(cluster, KeyPair::generate()?, (not_before, not_after))
    }

    /// A CA with the key of an earlier one and a new certificate that is valid from now.
    /// Certificates that the earlier one issued stay valid.
    ///
    /// # Errors
    /// [`AuthorityError`] if the text is no key.
    pub fn renew(cluster: &str, key_pem: &str, validity_days: u32) -> Result<Self, AuthorityError> {
        Self::certify(cluster, key_pair(key_pem)?, from_now(validity_days))
    }

    fn certify(
        cluster: &str,
        key: KeyPair,
        (not_before, not_after): (OffsetDateTime, OffsetDateTime),
    ) -> Result<Self, AuthorityError> {
        let mut params = params(&format!("Tributary {cluster} CA"), not_before, not_after);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate_pem = params.self_signed(&key)?.pem();
        Ok(Self { issuer: Issuer::new(params, key), certificate_pem })
    }

    /// Loads a CA that was created earlier.
    ///
    /// # Errors
    /// [`AuthorityError`] if the texts are not its certificate and key.
    pub fn load(certificate_pem: &str, key_pem: &str) -> Result<Self, AuthorityError> {
        let unreadable = rcgen::Error::CouldNotParseCertificate;
        let key = key_pair(key_pem)?;
        let certificate = CertificateDer::from_pem_slice(certificate_pem.as_bytes())
            .map_err(|_| unreadable.clone())?;
        let (_, parsed) = X509Certificate::from_der(&certificate).map_err(|_| unreadable)?;
        if *parsed.public_key().subject_public_key.data != *key.public_key_raw() {
            return Err(AuthorityError::OtherKey);
        }
        let issuer = Issuer::from_ca_cert_der(&certificate, key)?;
        Ok(Self { issuer, certificate_pem: certificate_pem.to_owned() })
    }

    #[must_use]
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    #[must_use]
    pub fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// A certificate for one peer, valid from now.
    ///
    /// # Errors
    /// [`AuthorityError`] if the system's entropy fails.
    pub fn issue(&self, identity: &Identity, validity_days: u32) -> Result<Issued, AuthorityError> {
        let (not_before, not_after) = from_now(validity_days);
        self.issue_for(identity, not_before, not_after)
    }

    /// A certificate for one peer, valid in the given period.
    ///
    /// # Errors
    /// [`AuthorityError`] if the system's entropy fails.
    pub fn issue_for(
        &self,
        identity: &Identity,
        not_before: OffsetDateTime,
        not_after: OffsetDateTime,
    ) -> Result<Issued, AuthorityError> {
        let key = KeyPair::generate()?;
        let certificate_pem = self.sign(identity, &key, (not_before, not_after))?;
        Ok(Issued { certificate_pem, key_pem: key.serialize_pem() })
    }

    /// A certificate for the key of a [`signing_request`], valid from now. All else that the
    /// request asks for is ignored.
    ///
    /// # Errors
    /// [`AuthorityError`] if the text is no request, or its key has not signed it.
    pub fn issue_on_request(
        &self,
        identity: &Identity,
        request_pem: &str,
        validity_days: u32,
    ) -> Result<String, AuthorityError> {
        let request = CertificateSigningRequestParams::from_pem(request_pem)?;
        self.sign(identity, &request.public_key, from_now(validity_days))
    }

    fn sign(
        &self,
        identity: &Identity,
        key: &impl PublicKeyData,
        (not_before, not_after): (OffsetDateTime, OffsetDateTime),
    ) -> Result<String, AuthorityError> {
        let mut params = params(&identity.name, not_before, not_after);
        params.subject_alt_names = vec![
            SanType::DnsName(SERVER_NAME.try_into()?),
            SanType::URI(identity.to_string().try_into()?),
        ];
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        Ok(params.signed_by(key, &self.issuer)?.pem())
    }

    /// Revokes a certificate of this CA, and tells whose it is. If an intermediate CA issued it,
    /// the text must have the whole chain.
    ///
    /// # Errors
    /// [`RevokeError`] if the text is not a peer's certificate from this CA.
    pub fn revoke(&self, certificate_pem: &str) -> Result<(Identity, Revocation), RevokeError> {
        let own = AuthorityKey::of(&certificates(&self.certificate_pem)?[0]);
        let chain = certificates(certificate_pem)?;
        let (own, key) = own.zip(KeyId::of(&chain[0])).ok_or(RevokeError::NotCertificate)?;
        if !chain.iter().any(|certificate| own.has_issued(certificate)) {
            return Err(RevokeError::OtherIssuer);
        }
        Ok((Identity::of_certificate(&chain[0])?, Revocation::sign(key, &own, self.issuer.key())?))
    }
}

/// Reads the holder, key and expiry of a peer's certificate, without verifying it.
#[must_use]
pub fn describe(certificate_pem: &str) -> Option<(Identity, KeyId, TimeMs)> {
    let certificate = CertificateDer::from_pem_slice(certificate_pem.as_bytes()).ok()?;
    let end = CertificateFields::of(&certificate)?.validity.not_after - OffsetDateTime::UNIX_EPOCH;
    let expires = TimeMs::new(u64::try_from(end.whole_milliseconds()).ok()?);
    Some((Identity::of_certificate(&certificate).ok()?, KeyId::of(&certificate)?, expires))
}

/// A new private key for a certificate, as PEM.
///
/// # Errors
/// [`AuthorityError`] if the system's entropy fails.
pub fn new_key() -> Result<String, AuthorityError> {
    Ok(KeyPair::generate()?.serialize_pem())
}

/// Asks for a certificate of this key, in PKCS #10 as PEM. It contains no secret.
///
/// # Errors
/// [`AuthorityError`] if the text is no key.
pub fn signing_request(key_pem: &str) -> Result<String, AuthorityError> {
    Ok(CertificateParams::default().serialize_request(&key_pair(key_pem)?)?.pem()?)
}

/// At least one.
pub(crate) fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, RevokeError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or(RevokeError::NotCertificate)
}

/// Hides the library's error, because that would quote the text.
fn key_pair(pem: &str) -> Result<KeyPair, AuthorityError> {
    KeyPair::from_pem(pem).map_err(|_| AuthorityError::NotKey)
}

fn params(
    common_name: &str,
    not_before: OffsetDateTime,
    not_after: OffsetDateTime,
) -> CertificateParams {
    let mut params = CertificateParams::default();
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    params.distinguished_name = name;
    (params.not_before, params.not_after) = (not_before, not_after);
    params
}

fn from_now(validity_days: u32) -> (OffsetDateTime, OffsetDateTime) {
    let now = OffsetDateTime::now_utc();
    (now - Duration::hours(BACKDATE_HOURS), now + Duration::days(i64::from(validity_days)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_authority_is_loaded_with_its_own_key_only() {
        let [one, other] =
            ["one", "other"].map(|name| CertificateAuthority::create(name, 1).unwrap());
        let loaded = CertificateAuthority::load(one.certificate_pem(), &one.key_pem()).unwrap();
        assert_eq!(loaded.certificate_pem(), one.certificate_pem());
        let mixed = CertificateAuthority::load(one.certificate_pem(), &other.key_pem());
        assert!(matches!(mixed, Err(AuthorityError::OtherKey)));
        assert!(CertificateAuthority::load(&one.key_pem(), &one.key_pem()).is_err());
    }

    #[test]
    fn a_damaged_key_is_refused_without_showing_it() {
        let own = CertificateAuthority::create("one", 1).unwrap();
        let key = own.key_pem();
        let [begin, digits, ..] = key.lines().collect::<Vec<_>>()[..] else {
            panic!("a key of several lines")
        };
        let damaged = format!("{begin}\n-----END {digits}-----\n");
        for refused in [
            CertificateAuthority::load(own.certificate_pem(), &damaged),
            CertificateAuthority::renew("one", &damaged, 1),
        ] {
            let said = refused.err().unwrap().to_string();
            assert_eq!(said, "certificate authority: its private key is no PEM of a key");
        }
    }
}
