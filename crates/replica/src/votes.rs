//! Collects signatures over headers. They become certificates, or evidence that this replica has
//! diverged.
//!
//! This module records every executed header. It signs those that [`crate::signing`] selects, and
//! the signatures go to all validators. If a quorum signed the header that this replica executed,
//! the signatures are a certificate for it and all headers before it. If a quorum signed another
//! header at that height, this replica has diverged.
//!
//! Only votes for recent heights are kept, from the last certified one on. Votes that come too
//! early or too late are dropped. A [`crate::ClockNotice`] makes the peers send them again.

mod evidence;

use std::collections::BTreeMap;

use tributary_chain::certificate::Vote;
use tributary_chain::{Certificate, CertificateError, Header};
use tributary_ledger::Validators;
use tributary_types::verify::RecentKeys;
use tributary_types::{BlockHeight, Hash, Signature, SigningKey};

use crate::effect::Fatality;
use crate::peer::{CertifiedHeader, HeaderVote};
use crate::signing::Schedule;

/// Votes are kept for this many heights before the last executed one.
pub(crate) const HEIGHTS_KEPT: u64 = 1_024;
/// Votes are kept for this many heights after the last executed one.
pub(crate) const HEIGHTS_AHEAD_MAX: u64 = 1_024;
/// Most votes sent again in answer to one clock notice.
pub(crate) const VOTES_RESENT_MAX: usize = 64;

/// The result of a new header or vote.
#[derive(Debug)]
pub(crate) struct Counted {
    /// The vote that this replica gave just now; it must be sent to all validators.
    pub vote: Option<HeaderVote>,
    pub tallied: Tallied,
}

/// The result of the votes for one height.
#[derive(Debug)]
pub(crate) enum Tallied {
    /// No new result.
    Open,
    /// A quorum signed the header that this replica executed.
    Certified(Header, Certificate),
    /// A quorum signed another header.
    Diverged(Fatality),
}

/// The votes for one height.
#[derive(Debug, Default)]
struct HeightVotes {
    /// The header executed here and its hash.
    executed: Option<(Header, Hash)>,
    /// This replica took the state over from others. It did not execute the block, so it does not
    /// sign the header.
    installed: bool,
    /// This replica would have signed it, but its key is external.
    is_wanted: bool,
    own: Option<HeaderVote>,
    /// The first vote of each validator, with the header hash that it signed.
    votes: BTreeMap<u16, (Hash, Vote)>,
    certified: bool,
}

/// See the module head.
#[derive(Debug)]
pub(crate) struct Votes {
    validators: Validators,
    /// The public keys of the peers.
    keys: RecentKeys,
    validator: u16,
    /// `None` for an [external key](crate::external_key).
    key: Option<SigningKey>,
    pub schedule: Schedule,
    heights: BTreeMap<BlockHeight, HeightVotes>,
    executed: BlockHeight,
    last_certified: Option<(Header, Certificate)>,
    /// The height up to which each peer needs no votes, as it reported.
    satisfied: BTreeMap<u16, BlockHeight>,
}

impl Votes {
    /// `executed` is the height of the restored state.
    pub fn new(
        validators: Validators,
        validator: u16,
        key: Option<SigningKey>,
        executed: BlockHeight,
        last_certified: Option<(Header, Certificate)>,
    ) -> Self {
        Self {
            validators,
            keys: RecentKeys::default(),
            validator,
            key,
            schedule: Schedule::default(),
            heights: BTreeMap::new(),
            executed,
            last_certified,
            satisfied: BTreeMap::new(),
        }
    }

    /// These validators sign from height `from` on. Earlier headers need no votes of another set:
    /// the next certificate covers them.
    pub fn set_members(&mut self, validators: &Validators, from: BlockHeight) {
        if validators.set != self.validators.set {
            self.heights = self.heights.split_off(&from);
            for height in self.heights.values_mut() {
                height.votes.retain(|number, _| validators.is_member(*number));
            }
            self.validators = validators.clone();
        }
    }

    /// Records a header that was executed just now. Signs it if it is due, or if a peer has signed
    /// a header of that height. If it is the last header that was certified before a restart,
    /// reports its certificate again: there may be no later one.
    pub fn executed(&mut self, header: &Header, hash: Hash) -> Counted {
        self.executed = header.height;
        let lowest = BlockHeight::new(header.height.get().saturating_sub(HEIGHTS_KEPT));
        while self.heights.first_key_value().is_some_and(|(height, _)| *height < lowest) {
            self.heights.pop_first();
        }
        let certified = self.last_certified.as_ref();
        let certified = certified.filter(|(certified, _)| header.height <= certified.height);
        let known_certificate =
            certified.filter(|(certified, _)| certified.height == header.height);
        let parent = self.executed_before(header.height).cloned();
        let is_due = parent.is_none_or(|parent| self.schedule.advance(&parent, header));
        let height = HeightVotes {
            executed: Some((header.clone(), hash)),
            certified: certified.is_some(),
            ..self.heights.remove(&header.height).unwrap_or_default()
        };
        let is_asked = !height.votes.is_empty();
        let known_certificate = known_certificate.cloned();
        self.heights.insert(header.height, height);
        if let Some((certified, certificate)) = known_certificate {
            return Counted { vote: None, tallied: Tallied::Certified(certified, certificate) };
        }
        if is_due || is_asked { self.sign(header.height) } else { Counted::nothing() }
    }

    /// Signs the last executed header, unless that is already done.
    pub fn sign_last(&mut self) -> Counted {
        self.sign(self.executed)
    }

    /// The header that an external key should sign next: the newest of those with the most votes. So
    /// validators that skip headers still sign the same ones.
    pub fn next_to_sign(&self) -> Option<(BlockHeight, Hash)> {
        let wanted = self.heights.iter().filter(|(_, height)| height.is_wanted);
        let ranked = wanted.filter_map(|(at, height)| {
            let hash = self.unsigned(height)?;
            Some((height.votes.values().filter(|(signed, _)| *signed == hash).count(), *at, hash))
        });
        ranked.max_by_key(|(votes, at, _)| (*votes, *at)).map(|(_, at, hash)| (at, hash))
    }

    /// Takes this replica's signature of a header. It is dropped if it is no longer needed.
    pub fn signed(&mut self, at: BlockHeight, header_hash: Hash, signature: Signature) -> Counted {
        let is_needed = self.heights.get(&at).and_then(|it| self.unsigned(it)) == Some(header_hash);
        let Some(height) = self.heights.get_mut(&at).filter(|_| is_needed) else {
            return Counted::nothing();
        };
        let vote = Vote { validator: self.validator, signature };
        height.own = Some(HeaderVote { height: at, header_hash, vote });
        height.votes.insert(self.validator, (header_hash, vote));
        Counted { vote: height.own, tallied: self.tally(at) }
    }

    /// Takes a peer's vote. If this replica has executed that height, it signs its own header too,
    /// so that the peer gets its certificate.
    ///
    /// # Errors
    /// [`CertificateError`] if the signature does not verify.
    pub fn received(&mut self, message: &HeaderVote) -> Result<Counted, CertificateError> {
        let height = message.height.get();
        let near = message.height > self.last_certified()
            && height.saturating_add(HEIGHTS_KEPT) >= self.executed.get()
            && height <= self.executed.get().saturating_add(HEIGHTS_AHEAD_MAX);
        let executed_here = message.height <= self.executed;
        let tracked = self.heights.get(&message.height);
        let known = tracked.is_some_and(|found| {
            found.certified || found.votes.contains_key(&message.vote.validator)
        });
        // An executed height without a record is too old, or is from before the restart.
        if !near || known || (executed_here && tracked.is_none()) {
            return Ok(Counted::nothing());
        }
        let Some(vote) = self.by_index(message.vote) else { return Ok(Counted::nothing()) };
        vote.verify_with(&self.validators.set, &message.header_hash, &|it| self.keys.holds(it))?;
        let found = self.heights.entry(message.height).or_default();
        found.votes.insert(message.vote.validator, (message.header_hash, message.vote));
        Ok(self.sign(message.height))
    }

    /// Takes a header with the certificate that a peer sent.
    ///
    /// # Errors
    /// [`CertificateError`] if the certificate does not verify.
    pub fn certified_elsewhere(
        &mut self,
        cluster: &Hash,
        message: CertifiedHeader,
    ) -> Result<Tallied, CertificateError> {
        let CertifiedHeader { header, certificate } = message;
        let height = self.heights.get(&header.height).filter(|height| !height.certified);
        let Some((executed, own)) = height.and_then(|height| height.executed.clone()) else {
            return Ok(Tallied::Open);
        };
        let certificate = Certificate::new(certificate.votes);
        certificate.verify(cluster, &header, &self.validators.set)?;
        if executed == header {
            return Ok(self.certify(header, certificate));
        }
        let (height, other) = (header.height, header.hash(cluster));
        let votes = certificate.votes;
        Ok(Tallied::Diverged(Fatality::Diverged { height, own, other, votes }))
    }

    /// Records the header of a state that this replica took over from others. It cannot vote for
    /// that header and may need the votes of others.
    pub fn installed(&mut self, header: &Header, hash: Hash, certificate: Option<Certificate>) {
        self.executed = header.height;
        self.heights = self.heights.split_off(&header.height);
        let height = self.heights.entry(header.height).or_default();
        height.executed = Some((header.clone(), hash));
        height.installed = true;
        height.certified = certificate.is_some();
        if let Some(certificate) = certificate {
            self.note_certified(header.clone(), certificate);
        }
    }

    /// The height of the last certified header. This replica needs no votes up to it.
    pub fn last_certified(&self) -> BlockHeight {
        self.last_certified.as_ref().map_or(BlockHeight::new(0), |(header, _)| header.height)
    }

    /// The executed blocks after the last certified one. None count after an installed state, because
    /// this replica can only sign a further block.
    pub fn uncertified(&self) -> u64 {
        match self.heights.get(&self.executed).is_some_and(|last| last.installed) {
            true => 0,
            false => self.executed.get().saturating_sub(self.last_certified().get()),
        }
    }

    /// Whether the last header has no certificate, and was only installed.
    pub fn needs_block_to_sign(&self) -> bool {
        self.heights.get(&self.executed).is_some_and(|last| last.installed && !last.certified)
    }

    /// The last certified header with its certificate.
    pub fn last_certificate(&self) -> Option<&(Header, Certificate)> {
        self.last_certified.as_ref()
    }

    /// Whether a peer may still need a vote for `height`.
    pub fn is_wanted_by(&self, peer: u16, height: BlockHeight) -> bool {
        self.satisfied.get(&peer).is_none_or(|through| height > *through)
    }

    /// A peer reports that it needs no votes up to and including `through`. Returns this replica's
    /// votes that the peer may need: those for the lowest heights above, and the last one.
    pub fn votes_for(&mut self, peer: u16, through: BlockHeight) -> Vec<HeaderVote> {
        self.satisfied.insert(peer, through);
        let mut own = self.heights.range(through.next()..).filter_map(|(_, height)| height.own);
        let mut votes: Vec<_> = own.by_ref().take(VOTES_RESENT_MAX - 1).collect();
        votes.extend(own.next_back());
        votes
    }

    /// The last certified header, if it is above `through`.
    pub fn certificate_above(&self, through: BlockHeight) -> Option<CertifiedHeader> {
        let known = self.last_certified.as_ref().filter(|(header, _)| header.height > through);
        known.cloned().map(|(header, certificate)| CertifiedHeader { header, certificate })
    }

    /// The header that was executed one height below `height`.
    fn executed_before(&self, height: BlockHeight) -> Option<&Header> {
        let (last, found) = self.heights.range(..height).next_back()?;
        let (header, _) = found.executed.as_ref()?;
        (last.next() == height).then_some(header)
    }

    /// Signs the header executed at a height, or marks it for the external key. Counts the votes.
    fn sign(&mut self, at: BlockHeight) -> Counted {
        if let Some(hash) = self.heights.get(&at).and_then(|height| self.unsigned(height)) {
            if let Some(key) = &self.key {
                return self.signed(at, hash, key.sign(&hash));
            }
            self.heights.entry(at).and_modify(|height| height.is_wanted = true);
        }
        Counted { vote: None, tallied: self.tally(at) }
    }

    /// The hash of the executed header. `None` if this replica has signed it already, if it is
    /// certified, if others executed it, or if this replica is no member.
    fn unsigned(&self, height: &HeightVotes) -> Option<Hash> {
        let unsigned = height.own.is_none() && !height.certified && !height.installed;
        let unsigned = unsigned && self.validators.is_member(self.validator);
        height.executed.as_ref().filter(|_| unsigned).map(|(_, hash)| *hash)
    }

    /// The vote as a certificate has it. `None` if it is of no member.
    fn by_index(&self, vote: Vote) -> Option<Vote> {
        Some(Vote { validator: self.validators.index_of(vote.validator)?, ..vote })
    }

    fn tally(&mut self, at: BlockHeight) -> Tallied {
        let quorum = self.validators.set.quorum();
        let Some(height) = self.heights.get(&at) else { return Tallied::Open };
        let Some((header, own)) = height.executed.clone() else { return Tallied::Open };
        if height.certified {
            return Tallied::Open;
        }
        let signers_of = |hash: Hash| {
            let equal = height.votes.values().filter(move |(signed, _)| *signed == hash);
            equal.filter_map(|(_, vote)| self.by_index(*vote)).collect::<Vec<_>>()
        };
        let votes = signers_of(own);
        if votes.len() >= quorum {
            return self.certify(header, Certificate::new(votes));
        }
        for (other, _) in height.votes.values().filter(|(signed, _)| *signed != own) {
            let votes = signers_of(*other);
            if votes.len() >= quorum {
                let other = *other;
                return Tallied::Diverged(Fatality::Diverged { height: at, own, other, votes });
            }
        }
        Tallied::Open
    }

    fn certify(&mut self, header: Header, certificate: Certificate) -> Tallied {
        if let Some(height) = self.heights.get_mut(&header.height) {
            height.certified = true;
        }
        self.note_certified(header.clone(), certificate.clone());
        Tallied::Certified(header, certificate)
    }

    /// Stores the certificate. It covers all lower heights, so their votes are dropped.
    fn note_certified(&mut self, header: Header, certificate: Certificate) {
        if header.height > self.last_certified() {
            self.heights = self.heights.split_off(&header.height);
            self.last_certified = Some((header, certificate));
        }
    }
}

impl Counted {
    fn nothing() -> Self {
        Self { vote: None, tallied: Tallied::Open }
    }
}

#[cfg(test)]
mod tests;
