//! A cluster of real processes in a temporary directory.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use tributary_testnet::{Engine, cpu_time};
use xtask::command;

#[derive(Debug, Clone, Copy)]
pub struct Shape {
    /// Number of user chains.
    pub chains: u16,
    /// Number of replicas of each chain.
    pub replicas: u16,
    pub engine: Engine,
}

/// Most rows use this cluster.
pub const CANONICAL: Shape = Shape { chains: 3, replicas: 3, engine: Engine::Raft };
pub const BFT: Shape = Shape { replicas: 4, engine: Engine::Bft, ..CANONICAL };

/// Timeout of an HTTP request to a process.
const HTTP_WAIT: Duration = Duration::from_secs(2);
/// Timeout of [`wait_until`].
const CONDITION_WAIT: Duration = Duration::from_secs(120);
/// How often a restarted process is asked whether it is ready.
const READY_POLL: Duration = Duration::from_millis(10);
/// Bytes of a block in `stat`.
const BLOCK_BYTES: u64 = 512;
/// A cluster's directory is named with this prefix, the pid of its creator, and a number.
const PREFIX: &str = "tributary-bench-";
/// The number in the next directory's name.
static NEXT: AtomicU32 = AtomicU32::new(1);

/// A running cluster. It is stopped and removed when dropped.
pub struct Cluster {
    /// The `tributary` that runs it.
    program: PathBuf,
    /// Contains the cluster and the files of its programs.
    scratch: PathBuf,
}

#[derive(Debug, Clone)]
pub struct Process {
    pub name: String,
    /// `None` while it does not run.
    pub pid: Option<u64>,
    /// Address of its probes and metrics.
    pub http: String,
}

impl Cluster {
    /// Creates and starts a cluster. The inner result says whether every process became ready.
    pub fn start(
        program: &Path,
        parent: &Path,
        shape: Shape,
        has_shortcuts: bool,
    ) -> Result<(Self, Result<()>)> {
        let scratch = new_scratch(parent)?;
        let cluster = Self { program: program.to_owned(), scratch };
        let mut up = cluster.tributary();
        up.args(["cluster", "up", "--relays", "2", "--settlement-interval", "200ms"]);
        up.args(["--chains", &shape.chains.to_string()]);
        up.args(["--replicas", &shape.replicas.to_string()]).args(shape.engine.option());
        if !has_shortcuts {
            up.arg("--no-shortcuts");
        }
        Ok((cluster, command::run(&mut up)))
    }

    /// The cluster's directory.
    pub fn directory(&self) -> PathBuf {
        self.scratch.join("cluster")
    }

    /// A call of `tributary` on this cluster.
    pub fn tributary(&self) -> Command {
        let mut tributary = command::program(&self.program);
        tributary.env("TRIBUTARY_CLUSTER", self.directory());
        tributary
    }

    /// The output of `tributary cluster status`.
    pub fn status(&self) -> Result<Value> {
        let mut status = self.tributary();
        let text = command::read(status.args(["--output", "json", "cluster", "status"]))?;
        serde_json::from_str(&text).context("cluster status is not JSON")
    }

    pub fn processes(&self) -> Result<Vec<Process>> {
        let status = self.status()?;
        let all = status["processes"].as_array().context("cluster status: no processes")?;
        let process = |value: &Value| Process {
            name: value["name"].as_str().unwrap_or_default().to_owned(),
            pid: value["pid"].as_u64(),
            http: value["http"].as_str().unwrap_or_default().to_owned(),
        };
        Ok(all.iter().map(process).collect())
    }

    pub fn process(&self, name: &str) -> Result<Process> {
        let process = self.processes()?.into_iter().find(|process| process.name == name);
        process.with_context(|| format!("there is no process {name}"))
    }

    /// The metrics of all processes, one text after the other.
    pub fn metrics(&self) -> Result<String> {
        let texts = self.processes()?.into_iter().map(|process| {
            let (_, body) = get(&process.http, "/metrics").context(process.name)?;
            Ok(body)
        });
        texts.collect()
    }

    /// The CPU time of each process so far, by pid. It asks no process, so it causes them no work.
    pub fn cpu_seconds(&self) -> Result<BTreeMap<u32, f64>> {
        let mut all = BTreeMap::new();
        for entry in fs::read_dir(self.directory().join("run"))? {
            // Not every file there has a pid.
            let Ok(text) = fs::read_to_string(entry?.path()) else { continue };
            let Ok(pid) = text.trim().parse::<u32>() else { continue };
            all.insert(pid, cpu_time(pid)?.as_secs_f64());
        }
        Ok(all)
    }

    /// Disk space of all nodes' data.
    pub fn disk_bytes(&self) -> Result<u64> {
        let mut bytes = 0;
        for entry in fs::read_dir(self.directory())? {
            let data = entry?.path().join("data");
            if data.is_dir() {
                bytes += disk_bytes(&data)?;
            }
        }
        Ok(bytes)
    }

    /// Kills a process with SIGKILL and measures the time until it is ready again.
    pub fn restart_seconds(&self, name: &str) -> Result<f64> {
        let process = self.process(name)?;
        let pid = process.pid.with_context(|| format!("{name} is not running"))?;
        kill(pid)?;
        let begin = Instant::now();
        let what = format!("{name} to be ready again");
        wait_until(&what, READY_POLL, || Ok(process.is_ready()))?;
        Ok(begin.elapsed().as_secs_f64())
    }

    /// Waits until every process is ready.
    pub fn wait_ready(&self) -> Result<()> {
        let processes = self.processes()?;
        let all = || Ok(processes.iter().all(Process::is_ready));
        wait_until("all processes to serve", READY_POLL, all)
    }

    /// Copies the logs of the processes to `folder`, which is emptied first.
    pub fn keep_logs(&self, folder: &Path) -> Result<()> {
        if folder.is_dir() {
            fs::remove_dir_all(folder).with_context(|| folder.display().to_string())?;
        }
        fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        for entry in fs::read_dir(self.directory().join("logs"))? {
            let entry = entry?;
            fs::copy(entry.path(), folder.join(entry.file_name()))
                .with_context(|| entry.path().display().to_string())?;
        }
        Ok(())
    }

    /// Stops all processes and removes the directory.
    fn down(&self) -> Result<()> {
        if self.directory().is_dir() {
            command::run(self.tributary().args(["cluster", "down"]))?;
        }
        fs::remove_dir_all(&self.scratch).with_context(|| self.scratch.display().to_string())
    }
}

impl Process {
    /// What it answers at `/status`.
    pub fn status(&self) -> Result<Value> {
        let (_, body) = get(&self.http, "/status").with_context(|| self.name.clone())?;
        serde_json::from_str(&body).with_context(|| format!("{} tells no status", self.name))
    }

    pub fn is_ready(&self) -> bool {
        get(&self.http, "/readyz").is_ok_and(|(status, _)| status == 200)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(error) = self.down() {
            eprintln!("cannot stop and remove {}: {error:#}", self.scratch.display());
        }
    }
}

/// How the names of this run's directories begin.
pub fn own_prefix() -> String {
    format!("{PREFIX}{}-", std::process::id())
}

/// A new folder, which the next run removes if this one is interrupted.
pub fn new_scratch(parent: &Path) -> Result<PathBuf> {
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let scratch = parent.join(format!("{}{number}", own_prefix()));
    fs::create_dir_all(&scratch).with_context(|| scratch.display().to_string())?;
    Ok(scratch)
}

/// Stops and removes the clusters that interrupted runs left.
pub fn remove_leftovers(programs: &Path, parent: &Path) -> Result<()> {
    for entry in fs::read_dir(parent).with_context(|| parent.display().to_string())? {
        let entry = entry?;
        let name = entry.file_name();
        let owner = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.split('-').next());
        if owner.is_some_and(|pid| !Path::new("/proc").join(pid).exists()) {
            drop(Cluster { program: programs.join("tributary"), scratch: entry.path() });
        }
    }
    Ok(())
}

/// Kills a process with SIGKILL.
pub fn kill(pid: u64) -> Result<()> {
    command::run(command::program("kill").args(["-KILL", &pid.to_string()]))
}

/// Polls a condition until it holds. Fails after a timeout.
pub fn wait_until(what: &str, poll: Duration, holds: impl FnMut() -> Result<bool>) -> Result<()> {
    wait_at_most(CONDITION_WAIT, what, poll, holds)
}

pub fn wait_at_most(
    limit: Duration,
    what: &str,
    poll: Duration,
    mut holds: impl FnMut() -> Result<bool>,
) -> Result<()> {
    let begin = Instant::now();
    while !holds()? {
        if begin.elapsed() > limit {
            bail!("timeout after {limit:?}: waited for {what}");
        }
        std::thread::sleep(poll);
    }
    Ok(())
}

/// Sends a GET request. Returns the status and the body.
pub fn get(address: &str, path: &str) -> Result<(u16, String)> {
    let address = address.parse().with_context(|| format!("{address:?} is not an address"))?;
    let mut stream = TcpStream::connect_timeout(&address, HTTP_WAIT)?;
    stream.set_read_timeout(Some(HTTP_WAIT))?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").context("no HTTP answer")?;
    let status = head.split(' ').nth(1).and_then(|word| word.parse().ok());
    Ok((status.context("no HTTP status")?, body.to_owned()))
}

/// A running database deletes files. One that is gone counts as empty.
pub fn disk_bytes(folder: &Path) -> Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let entry = entry?;
        let Ok(metadata) = entry.metadata() else { continue };
        bytes += if metadata.is_dir() {
            disk_bytes(&entry.path())?
        } else {
            metadata.blocks() * BLOCK_BYTES
        };
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::io::BufRead;
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_page_is_read_with_its_status() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = std::thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            let mut reader = std::io::BufReader::new(&stream);
            let mut line = String::new();
            while line != "\r\n" {
                line.clear();
                reader.read_line(&mut line).unwrap();
            }
            (&stream).write_all(b"HTTP/1.0 503 Busy\r\nA: b\r\n\r\nnot yet").unwrap();
        });
        assert_eq!(get(&address, "/readyz").unwrap(), (503, "not yet".to_owned()));
        server.join().unwrap();
    }
}
