//! What a follower checks of a snapshot besides its pages: its header, and the signatures of that.

use tributary_chain::{Certificate, Header, ValidatorSet};
use tributary_ledger::Ledger;

use crate::effect::PeerError;
use crate::peer::SnapshotOffer;
use crate::recovery::check_replay;
use crate::replica::Replica;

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

    pub(super) fn check_header(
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
    pub(super) fn check_later_validators(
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
