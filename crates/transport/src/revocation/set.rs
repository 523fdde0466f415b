//! The revocations that one process knows. The set only grows, up to [`REVOCATIONS_MAX`].

use std::collections::HashSet;

use tokio::sync::watch;

use super::signed::{AuthorityKey, KeyId, Revocation, RevocationList};
use crate::limits::REVOCATIONS_MAX;

/// Clones share the set. So do all endpoints and listeners of the same credentials.
#[derive(Debug, Clone)]
pub struct Revocations(watch::Sender<State>);

#[derive(Debug, Default)]
pub(super) struct State {
    authorities: Vec<AuthorityKey>,
    /// In the order of their arrival.
    pub(super) entries: Vec<Revocation>,
    keys: HashSet<KeyId>,
    /// How many entries are on disk; `None` for a process without a file.
    pub(super) saved: Option<usize>,
}

impl State {
    /// What peers are told. A node tells only what is on its disk, so telling confirms it.
    pub(super) fn confirmed(&self) -> &[Revocation] {
        &self.entries[..self.saved.unwrap_or(self.entries.len())]
    }

    fn insert(&mut self, revocation: Revocation) -> bool {
        let key = revocation.key;
        if self.entries.len() >= REVOCATIONS_MAX {
            tracing::error!(%key, "not revoked: the limit of {REVOCATIONS_MAX} is reached");
            return false;
        }
        let is_new = self.keys.insert(key);
        if is_new {
            self.entries.push(revocation);
        }
        is_new
    }
}

impl Revocations {
    /// The revoked keys, one on each line.
    #[must_use]
    pub fn to_text(&self) -> String {
        self.0.borrow().confirmed().iter().map(|entry| format!("{}\n", entry.key)).collect()
    }

    pub(crate) fn new(authorities: Vec<AuthorityKey>) -> Self {
        Self(watch::Sender::new(State { authorities, ..State::default() }))
    }

    /// From now on accepts revocations of the CAs that `other` trusts.
    pub(crate) fn trust_like(&self, other: &Self) {
        let authorities = other.0.borrow().authorities.clone();
        self.0.send_modify(|state| state.authorities = authorities);
    }

    pub(crate) fn contains(&self, key: KeyId) -> bool {
        self.0.borrow().keys.contains(&key)
    }

    /// Adds the revocations of trusted CAs. Others are left out: while a CA is replaced, peers
    /// trust different ones.
    ///
    /// # Errors
    /// The reason, at the first wrong signature.
    pub(super) fn add(&self, list: RevocationList) -> Result<(), String> {
        let authorities = self.0.borrow().authorities.clone();
        for revocation in list.0.into_iter().filter(|entry| !self.contains(entry.key)) {
            let key = revocation.key;
            match authorities.iter().find(|known| known.id == revocation.authority) {
                Some(authority) if revocation.is_signed_by(authority) => {
                    self.0.send_if_modified(|state| state.insert(revocation));
                }
                Some(_) => return Err(format!("the revocation of {key} has a wrong signature")),
                None => tracing::debug!(%key, "a revocation by an unknown CA is left out"),
            }
        }
        Ok(())
    }

    pub(super) fn set_saved(&self, count: usize) {
        self.0.send_modify(|state| state.saved = Some(count));
    }

    pub(super) fn read<T>(&self, pick: impl FnOnce(&State) -> T) -> T {
        pick(&self.0.borrow())
    }

    pub(super) async fn wait_for(&self, condition: impl FnMut(&State) -> bool) {
        // Cannot fail: `self` owns a sender.
        drop(self.0.subscribe().wait_for(condition).await);
    }

    pub(super) async fn wait_until_revoked(&self, key: KeyId) {
        self.wait_for(|state| state.keys.contains(&key)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authority::CertificateAuthority;
    use crate::{Credentials, Identity, Role};

    /// An empty set that trusts the CA, and a revocation by it.
    fn sample(authority: &CertificateAuthority) -> (Revocations, Revocation) {
        let identity = Identity { role: Role::Relay, name: "a".to_owned() };
        let issued = authority.issue(&identity, 1).unwrap();
        let (ca, certificate) = (authority.certificate_pem(), &issued.certificate_pem);
        let credentials = Credentials::from_pem(ca, certificate, &issued.key_pem).unwrap();
        (credentials.revocations().clone(), authority.revoke(certificate).unwrap().1)
    }

    #[test]
    fn only_a_trusted_authority_revokes_and_no_list_undoes_it() {
        let [(set, own), (other_set, foreign)] =
            ["own", "other"].map(|name| sample(&CertificateAuthority::create(name, 1).unwrap()));
        let add = |entry: &Revocation| set.add(RevocationList(vec![entry.clone()]));
        let (mut other_key, mut other_signer) = (own.clone(), foreign.clone());
        (other_key.key, other_signer.authority) = (foreign.key, own.authority);
        assert!(add(&other_key).is_err() && add(&other_signer).is_err());
        [&foreign, &own, &own].into_iter().try_for_each(add).unwrap();
        set.add(RevocationList(Vec::new())).unwrap();
        assert_eq!(set.to_text(), format!("{}\n", own.key));
        set.trust_like(&other_set);
        add(&foreign).unwrap();
        assert!(set.contains(own.key) && set.contains(foreign.key));
    }

    #[test]
    fn a_full_set_takes_no_more() {
        let authority = CertificateAuthority::create("own", 1).unwrap();
        let ((set, first), (_, last)) = (sample(&authority), sample(&authority));
        set.0.send_modify(|state| state.entries = vec![first; REVOCATIONS_MAX]);
        set.add(RevocationList(vec![last.clone()])).unwrap();
        assert!(!set.contains(last.key));
    }
}
