//! How many bytes of blocks a process keeps in memory and in the log until checkpoints cover them.
//!
//! The bound holds for the whole process. So the more chains it hosts, the more often each saves a
//! checkpoint. The log has room for all of these bytes. A full log would ask for checkpoints before
//! they are due, again and again, for as long as the load lasts.

use crate::node::config::Limits;

/// Bytes of bodies that no checkpoint covers yet, in all chains of a process together.
const UNSAVED_BYTES_MAX: usize = 192 << 20;
/// With fewer such bytes a chain saves no checkpoint, even if all chains together then have more
/// than [`UNSAVED_BYTES_MAX`].
const CHAIN_UNSAVED_BYTES_MIN: usize = 16 << 20;
/// A log file stays until checkpoints cover all of its entries. So the log also holds entries that
/// are not needed any more: half as much again.
const LOG_SPARE_DIVISOR: u64 = 2;

impl Limits {
    /// The limits of one replica, in a process that hosts `hosted` of them.
    #[must_use]
    pub fn of_replica(&self, hosted: usize) -> tributary_replica::Limits {
        let alone = tributary_replica::Limits::default();
        let share = UNSAVED_BYTES_MAX / hosted.max(1);
        let share = share.max(CHAIN_UNSAVED_BYTES_MIN).min(alone.checkpoint_after_bytes);
        let checkpoint_after_bytes = self.checkpoint_after_bytes.unwrap_or(share);
        tributary_replica::Limits {
            checkpoint_after_bytes,
            checkpoint_after_blocks: self.checkpoint_after_blocks,
            log_tail_bytes: self.log_tail_bytes.unwrap_or(checkpoint_after_bytes / 4),
            log_lag_bytes: checkpoint_after_bytes,
            log_snapshot_bytes: self.log_snapshot_bytes,
            snapshot_bytes_max: self.snapshot_bytes_max,
            ..alone
        }
    }

    /// How many bytes the log may take in a process that hosts `hosted` replicas. With this many
    /// it never asks for a checkpoint before the chain would save one anyway.
    #[must_use]
    pub fn log_bytes(&self, hosted: usize) -> u64 {
        let replica = self.of_replica(hosted);
        let behind = replica.log_tail_bytes.max(replica.log_lag_bytes);
        let each = replica.checkpoint_after_bytes.saturating_add(behind);
        let needed = each.saturating_mul(hosted) as u64;
        needed.saturating_add(needed / LOG_SPARE_DIVISOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chains_of_a_process_share_what_is_unsaved_and_the_log_has_room_for_it() {
        let check = |limits: &Limits, hosted, after_mib: usize, log_mib: u64| {
            let replica = limits.of_replica(hosted);
            assert_eq!(replica.checkpoint_after_bytes, after_mib << 20, "{hosted} chains");
            assert_eq!(replica.log_tail_bytes, after_mib << 18, "{hosted} chains");
            assert_eq!(limits.log_bytes(hosted), log_mib << 20, "{hosted} chains");
        };
        let default = Limits::default();
        check(&default, 1, 64, 192);
        check(&default, 3, 64, 576);
        check(&default, 6, 32, 576);
        check(&default, 16, 16, 768);
        check(&default, 64, 16, 3_072);
        let own = Limits { checkpoint_after_bytes: Some(128 << 20), ..default };
        check(&own, 3, 128, 1_152);
        assert_eq!(own.log_bytes(usize::MAX), u64::MAX);
    }
}
