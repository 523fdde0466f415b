//! Shared by `xtask` and `bench`: calls of other programs, and the folders of builds.

#[cfg(not(unix))]
compile_error!("Tributary needs Linux. Use a Linux container, a virtual machine or WSL 2.");

pub mod command;
pub mod optimize;
