//! A follower asks for a snapshot if it needs a sealed page that no other replica has any more.
//!
//! The others may have dropped the page, so the leader's state no longer needs it. That state is proved
//! and verified like any snapshot. But consensus goes on meanwhile, and the follower keeps its log. It
//! only skips the execution of the committed entries that the state includes.

use crate::effect::{Effect, PeerError};
use crate::engine::{LogPosition, RaftMessage};
use crate::peer::{PeerMessage, SnapshotRequest};
use crate::replica::Replica;

impl Replica {
    /// The host has asked all other replicas for a sealed page in vain. It goes on asking.
    pub fn handle_sealed_unavailable(&mut self) {
        let is_stuck =
            self.sealed.is_stalled() && !self.is_fetching_snapshot() && !self.is_stopped();
        if is_stuck && self.engine.is_bft() {
            return self.want_state();
        }
        if let Some(to) = self.engine.role().leader.filter(|_| is_stuck && !self.is_leader()) {
            let request = SnapshotRequest { applied: self.engine.last_applied().index };
            self.emit(Effect::Send { to, message: PeerMessage::SnapshotRequest(request) });
        }
    }

    pub(crate) fn receive_snapshot_request(&mut self, from: u16, request: SnapshotRequest) {
        if self.streams_snapshots()
            && !self.sealed.lacks_pages()
            && let Some(announcement) = self.engine.grant_snapshot(from, request.applied)
        {
            self.send_snapshot(from, announcement);
        }
    }

    /// The position of an announced state that would end this replica's wait for sealed pages.
    pub(super) fn position_to_skip_to(&self, announcement: &RaftMessage) -> Option<LogPosition> {
        self.engine.unapplied_position(announcement).filter(|_| self.sealed.is_stalled())
    }

    /// Installs the verified state, if its entry is committed and waits to be executed.
    pub(super) fn skip_to_verified(&mut self) -> Result<(), PeerError> {
        let verified = self.verified_snapshot.as_ref().filter(|_| !self.is_stopped());
        let Some((position, header)) = verified.map(|it| (it.position, &it.header)) else {
            return Ok(());
        };
        let Some(entries) = self.unfinished_work.through(position) else { return Ok(()) };
        // A certificate does not cover the position, so a leader could name another one.
        let bodies: Vec<_> = entries.iter().filter_map(|entry| entry.body.as_ref()).collect();
        if header.height.get() != self.ledger.header().height.get() + bodies.len() as u64
            || bodies.last().is_some_and(|last| !header.has_body(last))
        {
            let reason = format!("its block is not that of entry {}", position.index);
            return Err(PeerError::Snapshot { height: header.height, reason });
        }
        self.unfinished_work.skip(entries.len());
        self.engine.applied(position.index, &self.ledger);
        self.install(position);
        Ok(())
    }
}
