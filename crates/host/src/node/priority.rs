//! Threads that no reply waits for give way to the others while all cores are busy.

/// Added to the thread's nice value. It then gets about a thirtieth of another thread's share.
pub const MARKS: i32 = 15;
/// A third. Blocks stay in memory until a checkpoint covers them, so this thread must not starve.
pub const CHECKPOINTS: i32 = 5;
/// The same, because the disk fills while that thread starves.
pub const PACKS: i32 = 5;

/// Lowers the priority of the calling thread. Only Linux has one for each thread.
pub fn lower_by(steps: i32) {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(steps)
    {
        tracing::warn!("cannot lower the priority of background work: {error}");
    }
}
