//! Watches a process that is not a child of this one.

use std::fs;

/// Whether a process has ended and freed its ports and locks. Its last thread still holds them while
/// it frees its memory, so that thread must be a zombie or gone.
#[must_use]
pub fn has_ended(pid: i32) -> bool {
    let Ok(status) = fs::read_to_string(format!("/proc/{pid}/status")) else { return true };
    status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n")
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_process_with_one_thread_has_ended_only_once_it_is_a_zombie() {
        let mut child = Command::new("sh").stdin(Stdio::piped()).spawn().unwrap();
        let pid = i32::try_from(child.id()).unwrap();
        assert!(!has_ended(pid));
        child.kill().unwrap();
        while !has_ended(pid) {
            std::thread::yield_now();
        }
        assert!(child.try_wait().unwrap().is_some());
        assert!(has_ended(pid));
    }
}
