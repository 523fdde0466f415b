//! What a charter's trust list means for certificates.

use std::collections::{BTreeMap, BTreeSet};

use rustls_pki_types::{CertificateDer, UnixTime};
use thiserror::Error;
use tributary_chain::trust::{Auditor, CaCertificate, TrustError, TrustList};
use tributary_types::Hash;
use webpki::{EndEntityCert, KeyUsage};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::revocation::{AuthorityKey, KeyId};
use crate::identity::{Identity, IdentityError, Role};

/// Why a certificate cannot go into a trust list.
#[derive(Debug, Error)]
pub enum CertificateError {
    #[error("the text is no PEM of a certificate")]
    NotCertificate,
    #[error("the certificate is not that of a CA")]
    NotCa,
    #[error("the certificate is of {0}, not of an auditor")]
    NotAuditor(Identity),
    #[error("the certificate has ended, or another CA has issued it")]
    OtherIssuer,
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Name(#[from] TrustError),
}

/// The CAs that may certify this identity.
///
/// # Errors
/// Why none may.
pub fn cas_for<'a>(list: &'a TrustList, peer: &Identity) -> Result<&'a [CaCertificate], String> {
    let member = |id| list.member(id).ok_or_else(|| format!("institution {id} is no member"));
    let owner = match peer.role {
        Role::Router(institution) | Role::Institution(institution) => member(institution)?,
        Role::Merchant(account) => member(account.institution())?,
        Role::Node | Role::Relay => {
            list.owner_of(&peer.name).ok_or("its name belongs to no member")?
        }
        Role::Auditor => {
            let named = list.auditors.iter().find(|it| it.name.as_str() == peer.name);
            return Ok(std::slice::from_ref(&named.ok_or("no resolution names it")?.ca));
        }
    };
    Ok(&owner.cas)
}

/// The hash of a CA's public key. It stays when the CA renews its certificate.
#[must_use]
pub fn ca_key(ca: &CaCertificate) -> Option<Hash> {
    Some(AuthorityKey::of(&der(ca))?.id.to_hash())
}

/// For each CA that several members list, their names.
#[must_use]
pub fn shared_cas(list: &TrustList) -> Vec<Vec<String>> {
    let mut owners: BTreeMap<Hash, BTreeSet<String>> = BTreeMap::new();
    for member in &list.members {
        for key in member.cas.iter().filter_map(ca_key) {
            owners.entry(key).or_default().insert(member.name.to_string());
        }
    }
    let shared: BTreeSet<_> = owners.into_values().filter(|names| names.len() > 1).collect();
    shared.into_iter().map(Vec::from_iter).collect()
}

/// Reads at least one.
///
/// # Errors
/// [`CertificateError`] unless all certificates of the text are those of CAs.
pub fn read_cas(pem: &str) -> Result<Vec<CaCertificate>, CertificateError> {
    let read = |certificate: &CertificateDer<'_>| {
        // The first version of X.509 cannot say what a certificate is for.
        let is_ca = X509Certificate::from_der(certificate)
            .is_ok_and(|(_, parsed)| parsed.is_ca() || parsed.version().0 == 0);
        let is_usable = is_ca && webpki::anchor_from_trusted_cert(certificate).is_ok();
        is_usable
            .then(|| CaCertificate { der: certificate.to_vec() })
            .ok_or(CertificateError::NotCa)
    };
    certificates(pem)?.iter().map(read).collect()
}

/// The entry that names this certificate, which one of `cas` must have issued.
///
/// # Errors
/// [`CertificateError`].
pub fn auditor_of(pem: &str, cas: Vec<CaCertificate>) -> Result<Auditor, CertificateError> {
    let chain = certificates(pem)?;
    let identity = Identity::of_certificate(&chain[0])?;
    if identity.role != Role::Auditor {
        return Err(CertificateError::NotAuditor(identity));
    }
    let has_issued = |ca: &CaCertificate| verify_chain(&chain, &der(ca), UnixTime::now()).is_some();
    Ok(Auditor {
        name: identity.name.parse()?,
        key: KeyId::of(&chain[0]).ok_or(CertificateError::NotCertificate)?.to_hash(),
        ca: cas.into_iter().find(has_issued).ok_or(CertificateError::OtherIssuer)?,
    })
}

/// The key of `ca`, if the chain leads to it and is valid at this time.
pub(crate) fn verify_chain(
    chain: &[CertificateDer<'_>],
    ca: &CertificateDer<'_>,
    time: UnixTime,
) -> Option<KeyId> {
    let (own, above) = chain.split_first()?;
    let own = EndEntityCert::try_from(own).ok()?;
    let anchors = [webpki::anchor_from_trusted_cert(ca).ok()?];
    // Every process connects to others.
    let (algorithms, usage) = (webpki::ALL_VERIFICATION_ALGS, KeyUsage::client_auth());
    own.verify_for_usage(algorithms, &anchors, above, time, usage, None, None).ok()?;
    Some(AuthorityKey::of(ca)?.id)
}

pub(super) fn der(ca: &CaCertificate) -> CertificateDer<'_> {
    CertificateDer::from(ca.der.as_slice())
}

fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    crate::authority::certificates(pem).or(Err(CertificateError::NotCertificate))
}
