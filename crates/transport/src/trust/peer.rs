//! The certificate at the other end of a connection. It is judged again by every new trust list.

use std::sync::{Arc, Mutex, PoisonError};

use quinn::Connection;
use rustls_pki_types::{CertificateDer, UnixTime};
use tributary_chain::trust::TrustList;

use super::announce::announcer;
use super::list::{cas_for, der, verify_chain};
use super::revocation::KeyId;
use super::state::{ProvedList, Trust};
use crate::identity::{Identity, Role};

/// The keys of the CAs for which a certificate counts, or why there are none.
type Issuers = Result<Vec<KeyId>, String>;

/// The peer has the certificate's key. That the certificate counts is known only after
/// [`Peer::check`].
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) identity: Arc<Identity>,
    key: KeyId,
    chain: Vec<CertificateDer<'static>>,
    /// A connection outlives the end of its certificate.
    connected: UnixTime,
    /// By the last list, so that each list costs one verification.
    judged: Mutex<Option<(blake3::Hash, Issuers)>>,
}

impl Peer {
    pub(crate) fn of(connection: &Connection) -> Result<Self, String> {
        let chain = connection.peer_identity().and_then(|any| any.downcast().ok());
        let chain: Box<Vec<CertificateDer<'static>>> = chain.unwrap_or_default();
        let own = chain.first().ok_or("the peer shows no certificate")?;
        Ok(Self {
            identity: Arc::new(Identity::of_certificate(own).map_err(|error| error.to_string())?),
            key: KeyId::of(own).ok_or("the peer's certificate has no key")?,
            chain: *chain,
            connected: UnixTime::now(),
            judged: Mutex::default(),
        })
    }

    /// # Errors
    /// The reason, if the trust list refuses the certificate, or it is revoked.
    pub(crate) fn check(&self, trust: &Trust) -> Result<(), String> {
        let identity = &self.identity;
        let issuers = trust.proved().map(|proved| self.issuers(&proved)).transpose();
        let issuers = issuers.map_err(|why| {
            format!("the certificate of {identity} does not count under the charter: {why}")
        })?;
        match trust.is_revoked(self.key, issuers.as_deref()) {
            true => Err(format!("the certificate of {identity} is revoked")),
            false => Ok(()),
        }
    }

    /// The handshake lets a listener of an unknown CA pass, because it may bring a trust list.
    ///
    /// # Errors
    /// The reason, if there still is no list and `tls.ca` lacks that CA.
    pub(crate) fn check_listener(&self, trust: &Trust) -> Result<(), String> {
        if trust.version().is_some() || self.is_of_configured_ca(trust) {
            return Ok(());
        }
        Err(format!(
            "neither ca.pem nor a list for this genesis and anchor has the CA of {}",
            self.identity
        ))
    }

    pub(crate) fn is_of_configured_ca(&self, trust: &Trust) -> bool {
        trust.configured().iter().any(|ca| self.verify(ca).is_some())
    }

    /// Under a charter, one identity for all peers of its member.
    pub(crate) fn member(&self, trust: &Trust) -> Option<Arc<Identity>> {
        let institution = match self.identity.role {
            Role::Router(institution) | Role::Institution(institution) => institution,
            Role::Merchant(account) => account.institution(),
            Role::Node | Role::Relay => {
                trust.proved()?.list.owner_of(&self.identity.name)?.institution
            }
            Role::Auditor => return None,
        };
        let whole = Identity { role: Role::Institution(institution), name: String::new() };
        trust.version().map(|_| Arc::new(whole))
    }

    /// Whether it is the holder of a listed CA, and only brings a revocation.
    pub(crate) fn is_announcer(&self, trust: &Trust) -> bool {
        let is_listed =
            |it: Arc<ProvedList>| it.list.cas().any(|ca| self.verify(&der(ca)).is_some());
        *self.identity == announcer() && trust.proved().is_some_and(is_listed)
    }

    fn issuers(&self, proved: &ProvedList) -> Issuers {
        let mut judged = self.judged.lock().unwrap_or_else(PoisonError::into_inner);
        judged.take_if(|(id, _)| *id != proved.id);
        judged.get_or_insert_with(|| (proved.id, self.judge(&proved.list))).1.clone()
    }

    fn judge(&self, list: &TrustList) -> Issuers {
        let (Identity { role, name }, key) = (&*self.identity, self.key.to_hash());
        let cas = cas_for(list, &self.identity)?;
        if *role == Role::Auditor
            && !list.auditors.iter().any(|it| it.name.as_str() == name && it.key == key)
        {
            return Err("no resolution names its key".to_owned());
        }
        let issuers: Vec<_> = cas.iter().filter_map(|ca| self.verify(&der(ca))).collect();
        match issuers.is_empty() {
            true => Err("no CA of its institution has issued it".to_owned()),
            false => Ok(issuers),
        }
    }

    fn verify(&self, ca: &CertificateDer<'_>) -> Option<KeyId> {
        verify_chain(&self.chain, ca, self.connected)
    }
}
