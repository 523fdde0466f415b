//! What a follower checks of a snapshot besides its pages: its header, and the signatures of that.

use tributary_chain::{Certificate, Header, ValidatorSet};
use tributary_ledger::Ledger;

use crate::effect::PeerError;
use crate::peer::{DISK_RECOVERY_INTERVAL_MS, SnapshotOffer};
use crate::recovery::check_replay;
use crate::replica::Replica;

/// Milliseconds after which a validator's report of a lost disk expires. Until it has recovered, it
/// repeats the report.
const LOST_DISK_REPORT_MS: u64 = 4 * DISK_RECOVERY_INTERVAL_MS;

impl Replica {
    /// Refuses a state without a proof if its sender may be dishonest.
    pub(crate) fn check_proof(&self, from: u16, offer: &SnapshotOffer) -> Result<(), PeerError> {
        let SnapshotOffer { header, certificate, .. } = offer;
        let is_proved = certificate.is_some() && header.has_state_root();
        if is_proved || self.config.accept_unproved_snapshots || !self.may_be_dishonest(from) {
            return Ok(());
        }
        Err(PeerError::UnprovedSnapshot(header.height))
    }

    /// Whether a snapshot between this replica and `other` may be a forgery.
    ///
    /// A validator set tolerates only a limited number of faults, and a lost disk is one. If that
    /// many of the remaining validators have lost their disks, both of these two are honest. A set
    /// of two validators tolerates no fault, so there both are always honest. What `other` reports
    /// of its own disk does not count.
    pub(super) fn may_be_dishonest(&self, other: u16) -> bool {
        let validators = self.ledger.validators();
        if !validators.is_member(other) || !validators.is_member(self.config.validator) {
            return true;
        }
        let set = &validators.set;
        let spare = set.keys().len().saturating_sub(set.quorum());
        let is_lost =
            |reported_ms: u64| self.now_ms() <= reported_ms.saturating_add(LOST_DISK_REPORT_MS);
        let rest = self.lost_disks.iter().filter(|(validator, _)| **validator != other);
        rest.filter(|(_, reported_ms)| is_lost(**reported_ms)).count() < spare
    }

    pub(crate) fn check_header(
        &self,
        header: &Header,
        certificate: Option<&Certificate>,
    ) -> Result<(), PeerError> {
        let height = header.height;
        let refused = |reason: String| Err(PeerError::Snapshot { height, reason });
        let executed = self.ledger.header();
        if header.chain != executed.chain {
            return refused(format!("its header is of chain {}", header.chain));
        }
        if height < executed.height {
            return refused(format!("this replica has executed height {}", executed.height));
        }
        if height == executed.height && header != executed {
            return refused("another header was executed at this height".to_owned());
        }
        if let Err(fatality) = check_replay(&self.cluster, header, self.certified_before.as_ref()) {
            return refused(fatality.to_string());
        }
        match header.validator_set == executed.validator_set {
            true => self.check_certificate(header, certificate, self.ledger.validator_set()),
            false => Ok(()),
        }
    }

    /// Only the restored state can show the signers of a header of a later set. Its successions, which
    /// the ledger has verified, must continue those that this replica knows: otherwise validators
    /// that have left could sign a state.
    pub(crate) fn check_later_validators(
        &self,
        restored: &Ledger,
        certificate: Option<&Certificate>,
    ) -> Result<(), PeerError> {
        let (known, found, header) =
            (self.ledger.validators(), restored.validators(), restored.header());
        if !found.successions.starts_with(&known.successions) || found.revision < known.revision {
            let reason = "its validators do not follow those of this replica".to_owned();
            return Err(PeerError::Snapshot { height: header.height, reason });
        }
        match found.set == known.set {
            true => Ok(()),
            false => self.check_certificate(header, certificate, &found.set),
        }
    }

    fn check_certificate(
        &self,
        header: &Header,
        certificate: Option<&Certificate>,
        set: &ValidatorSet,
    ) -> Result<(), PeerError> {
        let verified = certificate.map_or(Ok(()), |it| it.verify(&self.cluster, header, set));
        let height = header.height;
        verified.map_err(|it| PeerError::Snapshot { height, reason: format!("certificate: {it}") })
    }
}
