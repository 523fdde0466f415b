//! The newest trust list and the revocations that one process knows. No peer can take either back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use rustls_pki_types::CertificateDer;
use tokio::sync::watch;
use tributary_chain::trust::TrustList;
use tributary_ledger::Genesis;
use tributary_ledger::proof::{ProofVersion, TrustProof};
use tributary_types::codec::decode_exact;
use tributary_types::{Encode as _, Hash};

use super::anchor::Anchor;
use super::list::der;
use super::revocation::{AuthorityKey, KeyId, Revocation, RevocationList};
use crate::identity::{Identity, Role};
use crate::limits::REVOCATIONS_MAX;

/// Clones share the state. So do all endpoints and listeners of the same credentials.
#[derive(Debug, Clone)]
pub struct Trust(pub(super) watch::Sender<State>);

#[derive(Debug, Default)]
pub(super) struct State {
    /// The CAs of `tls.ca`.
    configured: Arc<[CertificateDer<'static>]>,
    genesis: Option<Arc<Genesis>>,
    pub(super) anchor: Option<Anchor>,
    /// It descends from the anchor.
    pub(super) proved: Option<Arc<ProvedList>>,
    /// Counts the new revocations and lists.
    pub(super) changes: u64,
    /// By the number of the change that brought each.
    pub(super) entries: BTreeMap<u64, Revocation>,
    /// The revoked keys, by the key of the CA.
    revoked: BTreeMap<KeyId, BTreeSet<KeyId>>,
    /// How many changes are on disk; `None` unless the process is a node.
    pub(super) saved: Option<u64>,
}

#[derive(Debug)]
pub(super) struct ProvedList {
    pub(super) list: TrustList,
    pub(super) version: ProofVersion,
    pub(super) proof: Bytes,
    /// The hash of the proof. After a new anchor, another list can have the same version.
    pub(super) id: blake3::Hash,
    /// From that of the genesis up to the one that has signed.
    validator_sets: Vec<Hash>,
    authorities: Vec<AuthorityKey>,
}

impl ProvedList {
    fn descends_from(&self, anchor: Anchor) -> bool {
        anchor.admits(&self.validator_sets, self.version.epoch_ms)
    }
}

impl State {
    pub(super) fn list_id(&self) -> Option<blake3::Hash> {
        self.proved.as_ref().map(|proved| proved.id)
    }

    fn set_anchor(&mut self, anchor: Anchor) -> bool {
        if self.proved.take_if(|it| !it.descends_from(anchor)).is_some() {
            tracing::warn!(%anchor, "the trust list is dropped: it does not descend from the new anchor");
            self.changes += 1;
        }
        self.anchor.replace(anchor) != Some(anchor)
    }

    /// The last change that peers are told. A node tells only what is on its disk, so telling a
    /// revocation confirms it.
    pub(super) fn confirmed(&self) -> u64 {
        self.saved.unwrap_or(self.changes)
    }

    pub(super) fn confirmed_after(&self, told: u64) -> impl Iterator<Item = &Revocation> {
        let later = self.entries.range(told + 1..);
        later.take_while(|(change, _)| **change <= self.confirmed()).map(|(_, entry)| entry)
    }

    pub(super) fn version(&self) -> Option<ProofVersion> {
        self.proved.as_ref().map(|proved| proved.version)
    }

    fn authorities(&self) -> Vec<AuthorityKey> {
        match &self.proved {
            Some(proved) => proved.authorities.clone(),
            None => self.configured.iter().filter_map(AuthorityKey::of).collect(),
        }
    }

    fn insert(&mut self, revocation: Revocation) -> bool {
        let (key, own) = (revocation.key, self.revoked.entry(revocation.authority).or_default());
        // One member must not use up the room of the others.
        let used = if self.proved.is_some() { own.len() } else { self.entries.len() };
        if used >= REVOCATIONS_MAX {
            tracing::error!(%key, "not revoked: the limit of {REVOCATIONS_MAX} is reached");
            return false;
        }
        let is_new = own.insert(key);
        if is_new {
            self.changes += 1;
            self.entries.insert(self.changes, revocation);
        }
        is_new
    }

    fn replace_list(&mut self, new: ProvedList) -> bool {
        let serial = new.version.serial;
        if self.version() >= Some(new.version) {
            return false;
        }
        if !self.anchor.is_some_and(|anchor| new.descends_from(anchor)) {
            tracing::debug!(
                serial,
                "a trust list that does not descend from the anchor is ignored"
            );
            return false;
        }
        // Only the last set is compared: former validators can invent other sets before it.
        let signers = self.proved.as_ref().and_then(|it| it.validator_sets.last());
        if signers.is_some_and(|set| !new.validator_sets.contains(set)) {
            tracing::warn!(serial, "a trust list of former validators is ignored");
            return false;
        }
        if self.entries.len() > REVOCATIONS_MAX {
            self.revoked.retain(|ca, _| new.authorities.iter().any(|listed| listed.id == *ca));
            self.entries.retain(|_, entry| self.revoked.contains_key(&entry.authority));
        }
        self.proved = Some(Arc::new(new));
        self.changes += 1;
        true
    }
}

impl Trust {
    /// From now on, takes this cluster's trust lists, if it has an anchor. Call it before connecting.
    pub fn follow(&self, genesis: &Genesis) {
        self.0.send_modify(|state| state.genesis = Some(Arc::new(genesis.clone())));
    }

    /// Drops a list that does not descend from the anchor. Credentials from files call this themselves.
    pub fn set_anchor(&self, anchor: Anchor) {
        self.0.send_if_modified(|state| state.set_anchor(anchor));
    }

    #[must_use]
    pub fn anchor(&self) -> Option<Anchor> {
        self.read(|state| state.anchor)
    }

    /// Whose share of a [`crate::FairLimit`] a node's caller uses. Under a charter, a member's processes
    /// of one role have one share, because the member can make any number of identities.
    #[must_use]
    pub fn share_of(&self, peer: &Arc<Identity>) -> Arc<Identity> {
        let name = self.proved().and_then(|proved| match peer.role {
            Role::Node | Role::Relay => Some(proved.list.owner_of(&peer.name)?.name.to_string()),
            Role::Router(_) => Some(String::new()),
            Role::Institution(_) | Role::Merchant(_) | Role::Auditor => None,
        });
        name.map_or_else(|| Arc::clone(peer), |name| Arc::new(Identity { role: peer.role, name }))
    }

    /// `None` while no charter is known.
    #[must_use]
    pub fn list(&self) -> Option<TrustList> {
        self.proved().map(|proved| proved.list.clone())
    }

    /// That of [`Trust::list`].
    #[must_use]
    pub fn version(&self) -> Option<ProofVersion> {
        self.read(State::version)
    }

    /// Uses the list if it descends from the anchor and is newer than the known one. That closes the
    /// connections that it refuses.
    ///
    /// # Errors
    /// The reason, if the proof is invalid.
    pub fn offer(&self, proof: TrustProof) -> Result<(), String> {
        let (epoch_ms, serial) = (proof.epoch_ms, proof.list.serial);
        let with = |successions| ProofVersion { epoch_ms, serial, successions };
        let is_new = self.version() < Some(with(proof.block.certificate.successions.len()));
        let Some(genesis) = self.read(|state| state.genesis.clone()).filter(|_| is_new) else {
            return Ok(());
        };
        let verified = proof.verify(&genesis);
        let later =
            verified.map_err(|error| format!("the trust list is not of this cluster: {error}"))?;
        let first = genesis.validator_set(genesis.hf_chain()).map(|set| set.hash());
        let bytes = proof.to_bytes();
        let new = ProvedList {
            version: with(later.len()),
            id: blake3::hash(&bytes),
            proof: bytes.into(),
            validator_sets: first.into_iter().chain(later).collect(),
            authorities: proof.list.cas().filter_map(|ca| AuthorityKey::of(&der(ca))).collect(),
            list: proof.list,
        };
        self.0.send_if_modified(|state| state.replace_list(new));
        Ok(())
    }

    /// The revoked keys, one on each line.
    #[must_use]
    pub fn to_text(&self) -> String {
        self.read(|state| state.confirmed_after(0).map(|it| format!("{}\n", it.key)).collect())
    }

    pub(crate) fn new() -> Self {
        Self(watch::Sender::default())
    }

    pub(crate) fn configure(&self, cas: Arc<[CertificateDer<'static>]>) {
        self.0.send_modify(|state| state.configured = cas);
    }

    pub(crate) fn follows(&self) -> bool {
        self.read(|state| state.genesis.is_some())
    }

    pub(super) fn offer_bytes(&self, proof: &[u8]) -> Result<(), String> {
        self.offer(decode_exact(proof).map_err(|error| error.to_string())?)
    }

    pub(super) fn configured(&self) -> Arc<[CertificateDer<'static>]> {
        self.read(|state| Arc::clone(&state.configured))
    }

    pub(super) fn proved(&self) -> Option<Arc<ProvedList>> {
        self.read(|state| state.proved.clone())
    }

    /// Whether one of these CAs has revoked the key. `None` stands for any CA.
    pub(super) fn is_revoked(&self, key: KeyId, by: Option<&[KeyId]>) -> bool {
        self.read(|state| {
            let mut all = state.revoked.iter();
            all.any(|(ca, keys)| by.is_none_or(|by| by.contains(ca)) && keys.contains(&key))
        })
    }

    /// Adds the revocations of trusted CAs. Others are left out: while a CA is replaced, peers
    /// trust different ones.
    ///
    /// # Errors
    /// The reason, at the first wrong signature.
    pub(super) fn add(&self, list: RevocationList) -> Result<(), String> {
        let authorities = self.read(State::authorities);
        let is_new = |entry: &Revocation| !self.is_revoked(entry.key, Some(&[entry.authority]));
        for revocation in list.0.into_iter().filter(is_new) {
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

    pub(super) fn read<T>(&self, pick: impl FnOnce(&State) -> T) -> T {
        pick(&self.0.borrow())
    }

    pub(super) async fn wait_for(&self, condition: impl FnMut(&State) -> bool) {
        // Cannot fail: `self` owns a sender.
        drop(self.0.subscribe().wait_for(condition).await);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Credentials;
    use crate::authority::CertificateAuthority;

    /// An empty set that trusts the CA, and a revocation by it.
    fn sample(authority: &CertificateAuthority) -> (Trust, Revocation) {
        let identity = Identity { role: Role::Relay, name: "a".to_owned() };
        let issued = authority.issue(&identity, 1).unwrap();
        let (ca, certificate) = (authority.certificate_pem(), &issued.certificate_pem);
        let credentials = Credentials::from_pem(ca, certificate, &issued.key_pem).unwrap();
        (credentials.trust().clone(), authority.revoke(certificate).unwrap().1)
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
        set.configure(other_set.configured());
        add(&foreign).unwrap();
        assert!(set.is_revoked(own.key, None) && set.is_revoked(foreign.key, None));
    }

    #[test]
    fn a_full_set_takes_no_more_but_under_a_charter_each_ca_has_its_room() {
        let authority = CertificateAuthority::create("own", 1).unwrap();
        let ((set, first), (_, last)) = (sample(&authority), sample(&authority));
        set.0
            .send_modify(|state| state.entries = (2..).zip(vec![first; REVOCATIONS_MAX]).collect());
        set.add(RevocationList(vec![last.clone()])).unwrap();
        assert!(!set.is_revoked(last.key, None));
        let list = ProvedList { authorities: set.read(State::authorities), ..proved(0, 1, &[]) };
        set.set_anchor(anchor(0, 0));
        set.0.send_if_modified(|state| state.replace_list(list));
        set.add(RevocationList(vec![last.clone()])).unwrap();
        assert!(set.is_revoked(last.key, None));
    }

    fn anchor(epoch_ms: u64, set: u8) -> Anchor {
        Anchor { validators: Hash::from_bytes([set; 32]), epoch_ms }
    }

    /// Set 0 is that of the genesis.
    fn proved(epoch_ms: u64, serial: u64, sets: &[u8]) -> ProvedList {
        ProvedList {
            list: TrustList::default(),
            version: ProofVersion { epoch_ms, serial, successions: sets.len() },
            proof: Bytes::new(),
            id: blake3::hash(&[]),
            validator_sets: [0]
                .iter()
                .chain(sets)
                .map(|set| Hash::from_bytes([*set; 32]))
                .collect(),
            authorities: Vec::new(),
        }
    }

    #[test]
    fn only_lists_that_descend_from_the_anchor_count() {
        let mut state = State::default();
        assert!(!state.replace_list(proved(0, 1, &[])), "there is no anchor");
        state.set_anchor(anchor(0, 2));
        assert!(!state.replace_list(proved(9, 9, &[1, 7, 8])));
        assert!(state.replace_list(proved(0, 1, &[7, 2])), "a true list behind an invented set");
        assert!(state.replace_list(proved(0, 2, &[1, 2, 3])));
        // A restore has lost set 3.
        state.set_anchor(anchor(5, 2));
        assert!(state.proved.is_none() && !state.replace_list(proved(0, 2, &[1, 2, 3])));
        assert!(state.replace_list(proved(5, 1, &[1, 2])));
    }

    #[test]
    fn neither_an_old_list_nor_former_validators_replace_a_list() {
        let mut state = State { anchor: Some(anchor(0, 0)), ..State::default() };
        assert!(state.replace_list(proved(9, 9, &[])) && state.replace_list(proved(0, 2, &[1])));
        for refused in [proved(0, 1, &[1]), proved(9, 9, &[]), proved(0, 3, &[2, 3])] {
            assert!(!state.replace_list(refused));
        }
        assert!(state.replace_list(proved(1, 1, &[1])), "a restore takes the serial back");
    }
}
