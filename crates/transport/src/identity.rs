//! The identity of a peer: the role and name in its certificate.
//!
//! The certificate has exactly one such URI among its alternative names:
//!
//! ```text
//! tributary:node/NAME
//! tributary:relay/NAME
//! tributary:router/INSTITUTION/NAME
//! tributary:institution/INSTITUTION/NAME
//! tributary:merchant/ACCOUNT/NAME
//! tributary:auditor/NAME
//! ```

use std::fmt;
use std::str::FromStr;

use thiserror::Error;
use tributary_chain::trust::PeerName;
use tributary_types::{AccountClass, AccountId, InstitutionId};

/// The role decides which requests a peer may send and answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Role {
    /// Hosts replicas of chains.
    Node,
    /// Carries messages between chains.
    Relay,
    /// Signs batches for an institution.
    Router(InstitutionId),
    /// A front-end of an institution.
    Institution(InstitutionId),
    /// Reads one merchant, through a router of the merchant's institution.
    Merchant(AccountId),
    /// Reads everything and writes nothing. An auditor's own router has this role too.
    Auditor,
}

impl Role {
    #[must_use]
    pub const fn kind(self) -> RoleKind {
        match self {
            Self::Node => RoleKind::Node,
            Self::Relay => RoleKind::Relay,
            Self::Router(_) => RoleKind::Router,
            Self::Institution(_) => RoleKind::Institution,
            Self::Merchant(_) => RoleKind::Merchant,
            Self::Auditor => RoleKind::Auditor,
        }
    }

    /// The role of the routers that serve this role; `None` if it is no front-end.
    #[must_use]
    pub const fn router(self) -> Option<Self> {
        match self {
            Self::Institution(institution) => Some(Self::Router(institution)),
            Self::Merchant(account) => Some(Self::Router(account.institution())),
            Self::Auditor => Some(Self::Auditor),
            Self::Node | Self::Relay | Self::Router(_) => None,
        }
    }
}

/// A role without its institution or account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RoleKind {
    Node,
    Relay,
    Router,
    Institution,
    Merchant,
    Auditor,
}

impl fmt::Display for RoleKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Node => "node",
            Self::Relay => "relay",
            Self::Router => "router",
            Self::Institution => "institution",
            Self::Merchant => "merchant",
            Self::Auditor => "auditor",
        })
    }
}

/// Identifies a peer. Two processes with the same identity count as one peer.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Identity {
    pub role: Role,
    /// Unique within its role.
    pub name: String,
}

/// Why a certificate has no valid identity.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum IdentityError {
    #[error("the certificate carries {0} tributary URIs, expected one")]
    Count(usize),
    #[error("{0:?} is not an identity: expected tributary:ROLE[/INSTITUTION]/NAME")]
    Form(String),
    #[error("the certificate cannot be read: {0}")]
    Certificate(String),
}

/// Scheme of the identity URI.
const SCHEME: &str = "tributary:";

impl Identity {
    /// Reads the identity from a certificate that is already verified.
    ///
    /// # Errors
    /// [`IdentityError`].
    pub fn of_certificate(
        certificate: &rustls_pki_types::CertificateDer<'_>,
    ) -> Result<Self, IdentityError> {
        let parsed = webpki::EndEntityCert::try_from(certificate)
            .map_err(|error| IdentityError::Certificate(error.to_string()))?;
        let uris: Vec<_> = parsed.valid_uri_names().filter(|uri| uri.starts_with(SCHEME)).collect();
        match uris.as_slice() {
            [uri] => uri.parse(),
            other => Err(IdentityError::Count(other.len())),
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/", self.role.kind())?;
        match self.role {
            Role::Node | Role::Relay | Role::Auditor => {}
            Role::Merchant(account) => write!(f, "{account}/")?,
            Role::Router(institution) | Role::Institution(institution) => {
                write!(f, "{institution}/")?;
            }
        }
        f.write_str(&self.name)
    }
}

impl FromStr for Identity {
    type Err = IdentityError;
    fn from_str(uri: &str) -> Result<Self, IdentityError> {
        let form = || IdentityError::Form(uri.to_owned());
        let parts: Vec<_> = uri.strip_prefix(SCHEME).ok_or_else(form)?.split('/').collect();
        let institution = |number: &str| number.parse::<InstitutionId>().ok();
        let (role, name) = match parts.as_slice() {
            ["node", name] => (Some(Role::Node), *name),
            ["relay", name] => (Some(Role::Relay), *name),
            ["router", number, name] => (institution(number).map(Role::Router), *name),
            ["institution", number, name] => (institution(number).map(Role::Institution), *name),
            ["merchant", account, name] => {
                let is_merchant = |account: &AccountId| account.class() == AccountClass::Hf;
                (account.parse().ok().filter(is_merchant).map(Role::Merchant), *name)
            }
            ["auditor", name] => (Some(Role::Auditor), *name),
            _ => (None, ""),
        };
        let well_named = name.parse::<PeerName>().is_ok();
        let identity = role.filter(|_| well_named).map(|role| Self { role, name: name.to_owned() });
        // Each identity has only one valid text: `01` and `+1` are refused.
        identity.filter(|identity| identity.to_string() == uri).ok_or_else(form)
    }
}

/// The identity that a client expects of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expected {
    pub role: RoleKind,
    /// For routers: the institution; `None` for any.
    pub institution: Option<InstitutionId>,
    /// `None` for any.
    pub name: Option<String>,
}

impl Expected {
    /// Any peer of a role.
    #[must_use]
    pub const fn any(role: RoleKind) -> Self {
        Self { role, institution: None, name: None }
    }

    /// One peer of a role.
    #[must_use]
    pub fn named(role: RoleKind, name: impl Into<String>) -> Self {
        Self { role, institution: None, name: Some(name.into()) }
    }

    /// Any router of an institution.
    #[must_use]
    pub const fn router_of(institution: InstitutionId) -> Self {
        Self { role: RoleKind::Router, institution: Some(institution), name: None }
    }

    /// Whether `found` is as expected.
    #[must_use]
    pub fn admits(&self, found: &Identity) -> bool {
        found.role.kind() == self.role
            && self.institution.is_none_or(|of| found.role == Role::Router(of))
            && self.name.as_ref().is_none_or(|name| *name == found.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identities_round_trip_through_their_uri() {
        let router = Role::Router(InstitutionId::new(7));
        for (role, uri) in [
            (Role::Node, "tributary:node/a-1"),
            (Role::Relay, "tributary:relay/a-1"),
            (Role::Auditor, "tributary:auditor/a-1"),
            (router, "tributary:router/7/a-1"),
            (Role::Institution(InstitutionId::new(9)), "tributary:institution/9/a-1"),
        ] {
            let identity = Identity { role, name: "a-1".to_owned() };
            assert_eq!(identity.to_string(), uri);
            assert_eq!(uri.parse(), Ok(identity));
        }
    }

    #[test]
    fn invalid_uris_are_refused() {
        for uri in [
            "node/a",
            "tributary:node/",
            "tributary:node/a/b",
            "tributary:router/a",
            "tributary:router/x/a",
            "tributary:router/16777216/a",
            "tributary:router/07/a",
            "tributary:router/+7/a",
            "tributary:king/a",
            "tributary:merchant/7/a",
            "tributary:node/a b",
        ] {
            assert!(uri.parse::<Identity>().is_err(), "{uri}");
        }
    }
}
