//! Certificates, keys and their files. A changed file is refused, or has the same meaning. It never
//! gives the process another identity, and no error message quotes a key.

use rustls_pki_types::CertificateDer;
use tributary_chain::trust::CaCertificate;
use tributary_service::keys::{KeyError, KeyUri, read_signing_key, without_pin, write_seed};
use tributary_transport::authority::{AuthorityError, CertificateAuthority};
use tributary_transport::trust;
use tributary_transport::{Credentials, Identity, IdentityError};
use tributary_types::SigningKey;

use crate::folder::{PROCESS, assert_has_message, file, identity, own_path};

/// The only error messages for a key file. They must not depend on its content.
const REFUSALS: [&str; 2] = [
    "key file PATH does not hold a seed of 64 hexadecimal digits",
    "key file PATH: stream did not contain valid UTF-8",
];
const SEED_DIGITS: usize = 64;
const VALIDITY_DAYS: u32 = 1;

/// The file that the input replaces.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Kind {
    /// The CA's certificate, which every process reads.
    Ca,
    Certificate,
    Key,
    /// The CA's certificate, which is also read to issue certificates.
    IssuingCa,
    IssuingKey,
    /// The DER encoding of a peer's certificate.
    Peer,
    /// The DER encoding of the CA's certificate. The test converts it to PEM.
    EncodedCa,
    /// The DER encoding of the process's certificate. The test converts it to PEM.
    EncodedCertificate,
}

const KINDS: [Kind; 8] = [
    Kind::Ca,
    Kind::Certificate,
    Kind::Key,
    Kind::IssuingCa,
    Kind::IssuingKey,
    Kind::Peer,
    Kind::EncodedCa,
    Kind::EncodedCertificate,
];

/// The first byte of the input is the kind of file.
pub(crate) fn check(bytes: &[u8]) {
    let Some((kind, content)) = bytes.split_first() else { return };
    let Some(kind) = KINDS.get(usize::from(*kind)) else { return };
    match kind {
        Kind::Ca => process(Kind::Ca, content),
        Kind::Certificate => process(Kind::Certificate, content),
        Kind::Key => process(Kind::Key, content),
        Kind::IssuingCa => authority(Some(content), None),
        Kind::IssuingKey => authority(None, Some(content)),
        Kind::Peer => peer(content),
        Kind::EncodedCa => process(Kind::Ca, to_pem(content).as_bytes()),
        Kind::EncodedCertificate => process(Kind::Certificate, to_pem(content).as_bytes()),
    }
}

/// The process keeps its identity or does not start.
fn process(kind: Kind, content: &[u8]) {
    let (authority, issued) = &*PROCESS;
    let own = [authority.certificate_pem(), &issued.certificate_pem, &issued.key_pem];
    let mut contents = own.map(str::as_bytes);
    contents[kind as usize] = content;
    let [ca, certificate, key] = contents;
    let loaded =
        Credentials::load(&file("ca", ca), &file("certificate", certificate), &file("key", key));
    match loaded {
        Ok(credentials) => assert_eq!(*credentials.identity(), identity()),
        Err(error) => assert_has_message(&error),
    }
}

/// If a CA loads, the certificates that it issues are valid. A changed CA certificate may load and
/// be refused later, because its own signature is not verified.
fn authority(ca: Option<&[u8]>, key: Option<&[u8]>) {
    let (own, _) = &*PROCESS;
    let own_key = own.key_pem();
    let text = |bytes: &'_ [u8]| String::from_utf8_lossy(bytes).into_owned();
    let ca_text = ca.map_or_else(|| own.certificate_pem().to_owned(), text);
    let key_text = key.map_or(own_key, text);
    match CertificateAuthority::load(&ca_text, &key_text) {
        Ok(authority) => {
            let issued = authority.issue(&identity(), VALIDITY_DAYS).expect("a certificate");
            let held = Credentials::from_pem(&ca_text, &issued.certificate_pem, &issued.key_pem);
            if ca.is_none() {
                assert_eq!(
                    *held.expect("a certificate of its own CA is valid").identity(),
                    identity()
                );
            } else if let Err(error) = held {
                assert_has_message(&error);
            }
        }
        Err(AuthorityError::NotKey | AuthorityError::OtherKey) => {}
        Err(AuthorityError::Unusable(error)) => {
            assert!(ca.is_some(), "the error for a bad key must not quote it");
            assert_has_message(&error);
        }
    }
}

/// The identity in a certificate. A listener reads it after the certificate was verified.
fn peer(content: &[u8]) {
    // A member can put any bytes into the charter as its CA.
    let key = trust::ca_key(&CaCertificate { der: content.to_vec() });
    assert!(trust::read_cas(&to_pem(content)).is_err() || key.is_some(), "a CA without a key");
    match Identity::of_certificate(&CertificateDer::from(content)) {
        Ok(identity) => assert_eq!(identity.to_string().parse(), Ok(identity)),
        Err(IdentityError::Count(count)) => assert_ne!(count, 1),
        Err(error) => assert_has_message(&error),
    }
}

fn to_pem(encoded: &[u8]) -> String {
    pem::encode(&pem::Pem::new("CERTIFICATE", encoded))
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let (authority, issued) = &*PROCESS;
    let other = CertificateAuthority::create("others", VALIDITY_DAYS).expect("a development CA");
    let both = [authority.certificate_pem(), other.certificate_pem()].concat();
    let ca = authority.certificate_pem();
    let own = [
        (Kind::Ca, ca),
        (Kind::Ca, &both),
        (Kind::Ca, other.certificate_pem()),
        (Kind::Certificate, &issued.certificate_pem),
        (Kind::Key, &issued.key_pem),
        (Kind::IssuingCa, ca),
        (Kind::IssuingCa, other.certificate_pem()),
        (Kind::IssuingKey, &authority.key_pem()),
        (Kind::IssuingKey, &other.key_pem()),
    ];
    let own = own.map(|(kind, text)| (kind, text.as_bytes().to_vec()));
    let encoded =
        |text: &str| pem::parse(text).expect("PEM text that was just written").into_contents();
    let encoded = [
        (Kind::Peer, encoded(&issued.certificate_pem)),
        (Kind::EncodedCa, encoded(ca)),
        (Kind::EncodedCertificate, encoded(&issued.certificate_pem)),
    ];
    let all = own.into_iter().chain(encoded);
    all.map(|(kind, content)| [&[kind as u8][..], &content].concat()).collect()
}

/// The file of a signing key. Only the digits of a seed are accepted, and error messages do not
/// show the content.
pub(crate) fn key_file(bytes: &[u8]) {
    let path = file("seed", bytes);
    let read = read_signing_key(&path);
    let text = std::str::from_utf8(bytes).unwrap_or_default().trim_end();
    let is_seed = text.len() == SEED_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    match read {
        Ok(key) => {
            assert!(is_seed, "a key was read from an invalid file");
            let mut seed = [0; SEED_DIGITS / 2];
            for (byte, digits) in seed.iter_mut().zip(text.as_bytes().chunks(2)) {
                let digits = std::str::from_utf8(digits).expect("digits");
                *byte = u8::from_str_radix(digits, 16).expect("digits");
            }
            assert_eq!(key.public(), SigningKey::from_seed(seed).public());
            assert!(write_seed(&path, &seed).is_err(), "an existing key was overwritten");
            let other = own_path("seed-written");
            write_seed(&other, &seed).expect("a small file can be written");
            let again = read_signing_key(&other).expect("a key that was just written");
            std::fs::remove_file(&other).expect("the file is there");
            assert_eq!(again.public(), key.public());
        }
        // `key_uri` checks these messages.
        Err(KeyError::UriInFile { error, .. }) => {
            assert_eq!(text.parse::<KeyUri>().err(), Some(error));
        }
        Err(error) => {
            assert!(!is_seed, "{error}");
            let said = error.to_string().replace(&path.display().to_string(), "PATH");
            assert!(REFUSALS.contains(&said.as_str()), "a secret may be shown: {said}");
        }
    }
}

/// A PKCS#11 URI, with a PIN at the place that the first byte gives. Nothing shows that PIN.
pub(crate) fn key_uri(bytes: &[u8]) {
    const PIN: &str = "pin-7c1e94";
    let Some((place, rest)) = bytes.split_first() else { return };
    let text = String::from_utf8_lossy(rest);
    let (before, after) = text.split_at(text.floor_char_boundary(usize::from(*place)));
    for uri in [text.to_string(), format!("{before}pin-value={PIN}{after}")] {
        let said = format!("{:?} {}", uri.parse::<KeyUri>(), without_pin(&uri));
        assert!(!said.contains(PIN) || text.contains(PIN), "the PIN is shown: {said}");
    }
}

pub(crate) fn key_uris() -> Vec<Vec<u8>> {
    let uris = [
        "pkcs11:token=a%20b;object=c;type=private?module-path=/d.so&",
        "pkcs11:slot-id=1;id=%00%ff?module-path=/d.so&pin-source=file:/e",
    ];
    uris.map(|uri| [&[u8::MAX], uri.as_bytes()].concat()).into()
}

pub(crate) fn key_files() -> Vec<Vec<u8>> {
    let digits = "00112233445566778899aabbccddeeffFFEEDDCCBBAA99887766554433221100";
    [format!("{digits}\n"), digits.to_owned(), format!(" {digits}"), format!("{digits}0")]
        .map(String::into_bytes)
        .into()
}
