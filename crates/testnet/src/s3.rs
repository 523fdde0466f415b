//! A private SeaweedFS that serves one S3 bucket, with a temporary directory and free ports on loopback.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use tributary_objects::ObjectStore;

use crate::ports::reserve_address;

const BUCKET: &str = "tributary";
const ACCESS_KEY: &str = "tributary";
const START_WAIT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);
/// Each has a port for HTTP, and one for gRPC.
const SERVICES: [&str; 4] = ["master", "volume", "filer", "s3"];
const MASTER: usize = 0;
const FILER: usize = 2;
const S3: usize = 3;

/// It is stopped and removed when it is dropped.
pub struct S3Server {
    folder: TempDir,
    /// For each of [`SERVICES`].
    addresses: Vec<[SocketAddr; 2]>,
    server: Mutex<Option<Child>>,
}

impl S3Server {
    /// The program that must be on the path.
    pub const PROGRAM: &str = "weed";

    pub fn create(parent: &Path) -> Result<Self> {
        let folder = TempDir::with_prefix_in("tributary-s3-", parent)?;
        let secret = format!("{:x}", rand::random::<u128>());
        let identity = format!(
            r#"{{"identities": [{{"name": "tests", "actions": ["Admin", "Read", "Write", "List"],
            "credentials": [{{"accessKey": "{ACCESS_KEY}", "secretKey": "{secret}"}}]}}]}}"#
        );
        fs::write(folder.path().join("identities.json"), identity)?;
        let keys = format!("access_key_id = \"{ACCESS_KEY}\"\nsecret_access_key = \"{secret}\"\n");
        fs::write(folder.path().join("credentials.toml"), keys)?;
        let addresses = SERVICES.iter().map(|_| Ok([reserve_address()?, reserve_address()?]));
        let addresses = addresses.collect::<Result<_>>()?;
        let server = Self { folder, addresses, server: Mutex::default() };
        server.try_start()?;
        Ok(server)
    }

    /// A store in the bucket, as an operator writes it.
    #[must_use]
    pub fn location(&self, prefix: &str) -> String {
        let (address, keys) = (self.addresses[S3][0], self.folder.path().join("credentials.toml"));
        format!("s3://{BUCKET}/{prefix}?endpoint=http://{address}&credentials={}", keys.display())
    }

    pub fn kill(&self) {
        self.try_kill().expect("SeaweedFS ends");
    }

    /// Starts it again after [`S3Server::kill`], and waits until it stores objects.
    pub fn start(&self) {
        self.try_start().expect("SeaweedFS starts");
    }

    fn try_start(&self) -> Result<()> {
        let (mut server, log) = (self.server(), self.folder.path().join("log"));
        ensure!(server.is_none(), "SeaweedFS runs already");
        let child = self.command().stdout(Stdio::null()).stderr(File::create(&log)?).spawn();
        let child = server.insert(child.context("cannot start SeaweedFS")?);
        let store = ObjectStore::open(&self.location("probe").parse()?)?;
        let deadline = Instant::now() + START_WAIT;
        loop {
            // Small objects need no volume.
            let stored = self.create_bucket().and_then(|()| Ok(store.put("a", vec![0; 1 << 16])?));
            let Err(error) = stored else { return Ok(()) };
            let may_come = child.try_wait()?.is_none() && Instant::now() < deadline;
            ensure!(may_come, "SeaweedFS has not started: {error}\n{}", fs::read_to_string(&log)?);
            std::thread::sleep(POLL);
        }
    }

    fn command(&self) -> Command {
        let mut command = Command::new(Self::PROGRAM);
        command.current_dir(self.folder.path()).stdin(Stdio::null());
        command.env("HOME", self.folder.path()).env("TMPDIR", self.folder.path());
        command.args(["server", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false"]);
        command.args(["-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=256"]);
        command.args(["-volume.minFreeSpace=0", "-filer", "-filer.localSocket=filer.sock"]);
        command.args(["-s3", "-s3.config=identities.json", "-s3.localSocket=s3.sock"]);
        command.arg("-s3.port.iceberg=0");
        for (service, [http, grpc]) in SERVICES.iter().zip(&self.addresses) {
            command.arg(format!("-{service}.port={}", http.port()));
            command.arg(format!("-{service}.port.grpc={}", grpc.port()));
        }
        command
    }

    /// A bucket is a folder of the filer. It is no error if it exists.
    fn create_bucket(&self) -> Result<()> {
        let mut filer = TcpStream::connect(self.addresses[FILER][0])?;
        filer.set_read_timeout(Some(START_WAIT))?;
        write!(filer, "POST /buckets/{BUCKET}/ HTTP/1.0\r\nContent-Length: 0\r\n\r\n")?;
        filer.read_to_end(&mut Vec::new())?;
        Ok(())
    }

    fn try_kill(&self) -> Result<()> {
        let Some(mut child) = self.server().take() else { return Ok(()) };
        child.kill()?;
        child.wait()?;
        // It makes these sockets in a fixed place, and removes none.
        for (service, [_, grpc]) in SERVICES.iter().zip(&self.addresses) {
            if_there(fs::remove_file(format!(
                "/tmp/seaweedfs-{service}-grpc-{}.sock",
                grpc.port()
            )))?;
        }
        // With the state of its master's consensus, the next start would wait for an election.
        let master = format!("m{}", self.addresses[MASTER][0].port());
        Ok(if_there(fs::remove_dir_all(self.folder.path().join(master)))?)
    }

    fn server(&self) -> MutexGuard<'_, Option<Child>> {
        self.server.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        if let Err(error) = self.try_kill() {
            eprintln!("SeaweedFS has not ended: {error:#}");
        }
    }
}

fn if_there(removed: io::Result<()>) -> io::Result<()> {
    removed.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
