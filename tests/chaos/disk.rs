//! A file system in memory that can be full. It shrinks for that, because writing gigabytes of zeros
//! would take longer than a fault lasts.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};
use nix::sys::statvfs::statvfs;

use crate::cluster::run;

/// Only what is used of it takes memory.
const SIZE_BYTES: u64 = 4 << 30;
/// Room for what the node writes while its file system shrinks.
const SPARE_BYTES: u64 = 16 << 20;
/// The file that takes the remaining room.
const FILLER: &str = "filler";

pub fn mount(folder: &Path) -> Result<()> {
    let size = format!("size={SIZE_BYTES}");
    run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(folder))
}

pub fn fill(folder: &Path) -> Result<()> {
    let (mut filler, usage) = (File::create(folder.join(FILLER))?, statvfs(folder)?);
    resize(folder, (usage.blocks() - usage.blocks_free()) * usage.fragment_size() + SPARE_BYTES)?;
    match io::copy(&mut io::repeat(0), &mut filler) {
        Err(error) if error.kind() == ErrorKind::StorageFull => Ok(()),
        other => bail!("{} does not become full: {other:?}", folder.display()),
    }
}

pub fn free(folder: &Path) -> Result<()> {
    resize(folder, SIZE_BYTES)?;
    Ok(fs::remove_file(folder.join(FILLER))?)
}

fn resize(folder: &Path, bytes: u64) -> Result<()> {
    run(Command::new("mount").args(["-o", &format!("remount,size={bytes}")]).arg(folder))
}
