//! The trust list of a charter: which CAs certify whom.
//!
//! A chain keeps a CA's certificate as bytes, and never reads them. The transport applies the list.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use thiserror::Error;
use tributary_types::codec::{decode_list, encode_list};
use tributary_types::{
    AccountName, Decode, DecodeError, Domain, Encode, Hash, InstitutionId, Reader, canonical,
    canonical_enum,
};

use crate::features::charter::{MEMBERS_MAX, MemberKeys};
use crate::shape::SHAPE_MESSAGE_BYTES_MAX;

/// Most CAs of one member.
pub const CAS_MAX: usize = 4;
/// Most bytes of one CA's certificate. One with an RSA key of 4,096 bits has about 1,400.
pub const CA_BYTES_MAX: usize = 3 << 10;
/// Most bytes of all certificates of one member's CAs.
pub const MEMBER_CA_BYTES_MAX: usize = 2 * CA_BYTES_MAX;
pub const AUDITORS_MAX: usize = 16;
pub const ASSIGNMENTS_MAX: usize = 512;
/// Longest name in a certificate, in bytes.
pub const NAME_BYTES_MAX: usize = 64;
// The charter travels in one message.
const _: () = assert!(
    MEMBERS_MAX * (MEMBER_CA_BYTES_MAX + 512)
        + AUDITORS_MAX * (CA_BYTES_MAX + 128)
        + ASSIGNMENTS_MAX * (NAME_BYTES_MAX + 8)
        + (16 << 10)
        < SHAPE_MESSAGE_BYTES_MAX
);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustList {
    /// From 1. It rises with every change of the list.
    pub serial: u64,
    pub members: Vec<MemberCas>,
    pub assignments: Vec<Assignment>,
    pub auditors: Vec<Auditor>,
}
canonical!(TrustList {
    serial: u64,
    members: Vec<MemberCas>,
    assignments: Vec<Assignment>,
    auditors: Vec<Auditor>,
});

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberCas {
    pub institution: InstitutionId,
    pub name: AccountName,
    /// Without one, none of its processes can connect.
    pub cas: Vec<CaCertificate>,
}
canonical!(MemberCas { institution: InstitutionId, name: AccountName, cas: Vec<CaCertificate> });

/// Gives a node or relay to a member: see [`TrustList::owner_of`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub process: PeerName,
    pub institution: InstitutionId,
}
canonical!(Assignment { process: PeerName, institution: InstitutionId });

/// It reads everything. The list has its key, so that its CA cannot make a second auditor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Auditor {
    pub name: PeerName,
    /// The hash of the public key in its certificate.
    pub key: Hash,
    pub ca: CaCertificate,
}
canonical!(Auditor { name: PeerName, key: Hash, ca: CaCertificate });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrustChange {
    AddCa((InstitutionId, CaCertificate)),
    /// By the CA's fingerprint.
    RemoveCa((InstitutionId, Hash)),
    /// It replaces an auditor of the same name.
    AddAuditor(Auditor),
    RemoveAuditor(PeerName),
    Assign(Assignment),
    Unassign(PeerName),
}
canonical_enum!(TrustChange, "change of the trust list", {
    1 => AddCa((InstitutionId, CaCertificate)),
    2 => RemoveCa((InstitutionId, Hash)),
    3 => AddAuditor(Auditor),
    4 => RemoveAuditor(PeerName),
    5 => Assign(Assignment),
    6 => Unassign(PeerName),
});

/// X.509 in DER. Its text is hexadecimal.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct CaCertificate {
    pub der: Vec<u8>,
}
canonical!(CaCertificate { der: Vec<u8> });

/// The name in the certificate of a process or an auditor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct PeerName(String);

/// Why a list, or a change of it, is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TrustError {
    #[error("a name has 1 to {NAME_BYTES_MAX} letters, digits, '-', '_' or '.'")]
    Name,
    #[error("institution {0} is no member")]
    NoMember(InstitutionId),
    #[error("{0} is listed already")]
    Repeated(String),
    #[error("{0} is not listed")]
    Missing(String),
    #[error("this is the last CA of {0}: add another one first")]
    LastCa(AccountName),
    #[error("a CA's certificate has at most {CA_BYTES_MAX} bytes, not {0}")]
    LargeCa(usize),
    #[error("{0} can have at most {CAS_MAX} CAs, with {MEMBER_CA_BYTES_MAX} bytes together")]
    ManyCas(AccountName),
    #[error("a charter has at most {AUDITORS_MAX} auditors and {ASSIGNMENTS_MAX} assigned names")]
    Full,
}

impl TrustList {
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::StatePart.hash_value(self)
    }

    #[must_use]
    pub fn member(&self, institution: InstitutionId) -> Option<&MemberCas> {
        self.members.iter().find(|member| member.institution == institution)
    }

    /// The member whose CAs certify this node or relay. Unless it is assigned, `bravo-shard` belongs
    /// to bravo. So a new node needs no change of the list, which would need the HF chain.
    #[must_use]
    pub fn owner_of(&self, process: &str) -> Option<&MemberCas> {
        if let Some(assigned) = self.assignments.iter().find(|it| it.process.0 == process) {
            return self.member(assigned.institution);
        }
        let is_named = |member: &&MemberCas| {
            process.strip_prefix(member.name.as_str()).is_some_and(|rest| rest.starts_with('-'))
        };
        self.members.iter().filter(is_named).max_by_key(|member| member.name.as_str().len())
    }

    /// The CAs of all members and auditors. A shared one comes several times.
    pub fn cas(&self) -> impl Iterator<Item = &CaCertificate> {
        let of_auditors = self.auditors.iter().map(|auditor| &auditor.ca);
        self.members.iter().flat_map(|member| &member.cas).chain(of_auditors)
    }

    /// Adds a member, or replaces all its CAs.
    pub fn set_member(&mut self, MemberKeys { member, cas, .. }: &MemberKeys) {
        let (institution, name) = (member.institution, member.name);
        self.members.retain(|it| it.institution != institution);
        self.members.push(MemberCas { institution, name, cas: cas.clone() });
        self.members.sort_by_key(|it| it.institution);
    }

    /// Whether this is a new member such as `bravo-2`, which would get names of bravo's nodes.
    #[must_use]
    pub fn would_take_names(&self, MemberKeys { member, .. }: &MemberKeys) -> bool {
        let extends = |it: &MemberCas| member.name.as_str().starts_with(&format!("{}-", it.name));
        self.member(member.institution).is_none() && self.members.iter().any(extends)
    }

    /// No certificate counts for it afterwards. This raises the serial.
    pub fn remove_member(&mut self, institution: InstitutionId) {
        self.serial += u64::from(self.member(institution).is_some());
        self.members.retain(|it| it.institution != institution);
        self.assignments.retain(|it| it.institution != institution);
    }

    /// The list after a change, with the same serial.
    ///
    /// # Errors
    /// [`TrustError`] if the change does not fit this list.
    pub fn after(mut self, change: &TrustChange) -> Result<Self, TrustError> {
        match change {
            TrustChange::AddCa((owner, ca)) => self.member_mut(*owner)?.cas.push(ca.clone()),
            TrustChange::RemoveCa((owner, fingerprint)) => {
                let member = self.member_mut(*owner)?;
                remove(&mut member.cas, fingerprint, CaCertificate::fingerprint)?;
                if member.cas.is_empty() {
                    return Err(TrustError::LastCa(member.name));
                }
            }
            TrustChange::AddAuditor(new) => {
                self.auditors.retain(|it| it.name != new.name);
                self.auditors.push(new.clone());
            }
            TrustChange::RemoveAuditor(name) => {
                remove(&mut self.auditors, name, |it| it.name.clone())?;
            }
            TrustChange::Assign(new) => {
                self.assignments.retain(|it| it.process != new.process);
                self.assignments.push(new.clone());
            }
            TrustChange::Unassign(name) => {
                remove(&mut self.assignments, name, |it| it.process.clone())?;
            }
        }
        self.validate().map(|()| self)
    }

    /// # Errors
    /// [`TrustError`] if it is too large, or has something twice.
    pub fn validate(&self) -> Result<(), TrustError> {
        if self.auditors.len() > AUDITORS_MAX || self.assignments.len() > ASSIGNMENTS_MAX {
            return Err(TrustError::Full);
        }
        if let Some(large) = self.cas().find(|ca| ca.der.len() > CA_BYTES_MAX) {
            return Err(TrustError::LargeCa(large.der.len()));
        }
        for MemberCas { name, cas, .. } in &self.members {
            let bytes: usize = cas.iter().map(|ca| ca.der.len()).sum();
            if cas.len() > CAS_MAX || bytes > MEMBER_CA_BYTES_MAX {
                return Err(TrustError::ManyCas(*name));
            }
            each_once(cas.iter())?;
        }
        for Assignment { institution, .. } in &self.assignments {
            self.member(*institution).ok_or(TrustError::NoMember(*institution))?;
        }
        each_once(self.auditors.iter().map(|it| &it.name))?;
        each_once(self.assignments.iter().map(|it| &it.process))
    }

    fn member_mut(&mut self, institution: InstitutionId) -> Result<&mut MemberCas, TrustError> {
        let found = self.members.iter_mut().find(|member| member.institution == institution);
        found.ok_or(TrustError::NoMember(institution))
    }
}

fn remove<T, K: PartialEq + fmt::Display>(
    list: &mut Vec<T>,
    key: &K,
    key_of: impl Fn(&T) -> K,
) -> Result<(), TrustError> {
    let place = list.iter().position(|it| key_of(it) == *key);
    list.remove(place.ok_or_else(|| TrustError::Missing(key.to_string()))?);
    Ok(())
}

fn each_once<T: PartialEq + fmt::Display>(
    mut rest: impl Iterator<Item = T> + Clone,
) -> Result<(), TrustError> {
    while let Some(item) = rest.next() {
        if rest.clone().any(|later| later == item) {
            return Err(TrustError::Repeated(item.to_string()));
        }
    }
    Ok(())
}

impl CaCertificate {
    /// As `openssl x509 -fingerprint -sha256` computes it.
    #[must_use]
    pub fn fingerprint(&self) -> Hash {
        Hash::from_bytes(Sha256::digest(&self.der).into())
    }
}

/// Shows the fingerprint.
impl fmt::Display for CaCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.fingerprint().fmt(f)
    }
}

impl fmt::Debug for CaCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CaCertificate({self})")
    }
}

impl From<CaCertificate> for String {
    fn from(ca: CaCertificate) -> Self {
        hex::encode(ca.der)
    }
}

impl TryFrom<String> for CaCertificate {
    type Error = hex::FromHexError;
    fn try_from(text: String) -> Result<Self, Self::Error> {
        hex::decode(text).map(|der| Self { der })
    }
}

impl PeerName {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for PeerName {
    type Error = TrustError;
    fn try_from(text: String) -> Result<Self, TrustError> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_valid = (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_plain);
        if is_valid { Ok(Self(text)) } else { Err(TrustError::Name) }
    }
}

impl FromStr for PeerName {
    type Err = TrustError;
    fn from_str(text: &str) -> Result<Self, TrustError> {
        text.to_owned().try_into()
    }
}

impl From<PeerName> for String {
    fn from(name: PeerName) -> Self {
        name.0
    }
}

impl fmt::Display for PeerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Encode for PeerName {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self.0.as_bytes(), out);
    }
}

impl Decode for PeerName {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let bytes: Vec<u8> = decode_list(reader, "name", NAME_BYTES_MAX)?;
        let invalid = DecodeError::Invalid { what: "name of length", value: bytes.len() as u64 };
        String::from_utf8(bytes).ok().and_then(|text| text.try_into().ok()).ok_or(invalid)
    }
}
