//! The second process with a node's keys. It begins as the replacement of a lost disk.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_testnet::reserve_address;

use crate::files::{CONFIG, NodeFiles, TLS_FILES};

const DATA: &str = "data";
/// More generations than pass while a process starts.
const GENERATIONS_AHEAD: u64 = 1_000;

/// Its process is killed when it is dropped.
pub struct Twin {
    pub address: SocketAddr,
    http: SocketAddr,
    files: NodeFiles,
    folder: PathBuf,
    command: Command,
    process: Option<Child>,
}

impl Twin {
    /// Makes the folder `NODE-twin`. The log is beside those of the cluster.
    pub fn create(files: NodeFiles, program: &Path) -> Result<Self> {
        let (entry, name) = (files.entry()?, format!("{}-twin", files.name));
        let folder = files.cluster.join(&name);
        fs::create_dir(&folder)?;
        TLS_FILES.iter().try_for_each(|it| symlink(files.folder().join(it), folder.join(it)))?;
        let chains = entry.replicas.iter().map(|replica| replica.chain);
        data_dir::create(&folder.join(DATA), Origin::Replacement, chains)?;
        let mut command = Command::new(program);
        command.args(["run", &entry.role.to_string(), "--config"]).arg(folder.join(CONFIG));
        let log = File::create(files.cluster.join(format!("logs/{name}.log")))?;
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let (address, http) = (reserve_address()?, reserve_address()?);
        Ok(Self { address, http, files, folder, command, process: None })
    }

    /// Follows the cluster's topology, and starts the process unless it runs.
    pub fn keep_running(&mut self) -> Result<()> {
        self.files.write_view(&self.folder, self.address, self.http)?;
        let [first, second] = [self.files.folder().join(DATA), self.folder.join(DATA)];
        make_newest(&first, &second)?;
        make_newest(&second, &first)?;
        if let Some(process) = &mut self.process
            && process.try_wait()?.is_none()
        {
            return Ok(());
        }
        self.files.write_config(&self.folder)?;
        self.process = Some(self.command.spawn().context("the twin does not start")?);
        Ok(())
    }
}

/// A node refuses to start if its peers have seen later data of it, such as its twin's. That stops a
/// mistake, but not an operator who wants to lie.
fn make_newest(data: &Path, other: &Path) -> Result<()> {
    if let Err(DataDirError::Outdated { .. }) = data_dir::check(data) {
        data_dir::record_generation(data, data_dir::generation(other)? + GENERATIONS_AHEAD)?;
        fs::remove_file(data.join("log/outdated"))?;
    }
    Ok(())
}

impl Drop for Twin {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process
            && let Err(error) = process.kill().and_then(|()| process.wait())
        {
            eprintln!("cannot stop the twin of {}: {error}", self.files.name);
        }
    }
}
