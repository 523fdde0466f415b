//! A private server of Debian's PostgreSQL, with a temporary directory and a free port on loopback.
//!
//! PostgreSQL refuses to run as root, so root starts it as the user `nobody`.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

use crate::ports::reserve_address;

/// It has a folder for each version.
const DEBIAN: &str = "/usr/lib/postgresql";
const NOBODY: u32 = 65_534;
const USER: &str = "tributary";
const START_WAIT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(10);

/// It is stopped and removed when it is dropped.
pub struct Postgres {
    programs: PathBuf,
    folder: TempDir,
    is_root: bool,
    port: u16,
    password: String,
    settings: &'static [&'static str],
    server: Mutex<Option<Child>>,
    /// Variables for the server's next start.
    pub environment: Vec<(&'static str, String)>,
}

impl Postgres {
    /// `None` if PostgreSQL is not installed. The server does not sync, which a kill does not show.
    #[must_use]
    pub fn for_test() -> Option<Self> {
        let settings = &["--fsync=off", "--shared_buffers=16MB"];
        programs()
            .map(|_| Self::create(&std::env::temp_dir(), settings).expect("PostgreSQL starts"))
    }

    pub fn create(parent: &Path, settings: &'static [&'static str]) -> Result<Self> {
        let mut postgres =
            Self::without_data(parent, settings, format!("{:x}", rand::random::<u128>()))?;
        let mut init = postgres.command("initdb");
        init.args(["--auth=scram-sha-256", "--encoding=UTF8", "--no-locale", "--no-sync"]);
        output(
            init.args(["--username", USER, "--pwfile"]).arg(postgres.folder().join("password")),
        )?;
        postgres.port = reserve_address()?.port();
        postgres.try_start()?;
        Ok(postgres)
    }

    /// Starts a copy of this server that follows it by streaming replication.
    pub fn standby(&self, parent: &Path) -> Result<Self> {
        let mut standby = Self::without_data(parent, self.settings, self.password.clone())?;
        let mut copy = self.command("pg_basebackup");
        copy.args(["--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--pgdata"]);
        output(copy.arg(standby.folder().join("data")))?;
        standby.port = reserve_address()?.port();
        standby.try_start()?;
        Ok(standby)
    }

    fn without_data(
        parent: &Path,
        settings: &'static [&'static str],
        password: String,
    ) -> Result<Self> {
        let programs = programs().context("PostgreSQL is not installed")?;
        let folder = TempDir::with_prefix_in("tributary-postgres-", parent)?;
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o700))?;
        let password_file = folder.path().join("password");
        fs::write(&password_file, &password)?;
        let is_root = password_file.metadata()?.uid() == 0;
        if is_root {
            chown(&folder, Some(NOBODY), None)?;
            chown(&password_file, Some(NOBODY), None)?;
        }
        let (server, environment) = Default::default();
        Ok(Self { programs, folder, is_root, port: 0, password, settings, server, environment })
    }

    #[must_use]
    pub fn url(&self) -> String {
        format!("postgres://{USER}:{}@127.0.0.1:{}/postgres", self.password, self.port)
    }

    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// One of PostgreSQL's programs. A client reaches this server by its UNIX socket.
    #[must_use]
    pub fn command(&self, name: &str) -> Command {
        let mut command = Command::new(self.programs.join(name));
        command.env_clear().current_dir("/").stdin(Stdio::null());
        command.env("PGDATA", self.folder().join("data")).env("PGHOST", self.folder());
        command.envs([
            ("PGUSER", USER),
            ("PGPASSWORD", &self.password),
            ("PGDATABASE", "postgres"),
        ]);
        command.env("TZ", "UTC").envs((self.port != 0).then(|| ("PGPORT", self.port.to_string())));
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    /// A line for each row, with `|` between the columns.
    #[track_caller]
    pub fn query(&self, sql: &str) -> String {
        let options = ["--no-psqlrc", "--tuples-only", "--no-align", "--command", sql];
        output(self.command("psql").args(options)).expect("the query runs")
    }

    /// Ends all its processes at once. The next start recovers from the log, as after a crash.
    pub fn kill(&self) {
        self.try_kill().expect("PostgreSQL ends");
    }

    /// Starts it again after [`Postgres::kill`], and waits until it accepts connections.
    pub fn start(&self) {
        self.try_start().expect("PostgreSQL starts");
    }

    fn try_start(&self) -> Result<()> {
        let (mut server, log) = (self.server(), self.folder().join("log"));
        ensure!(server.is_none(), "PostgreSQL runs already");
        let mut command = self.command("postgres");
        command.args(["-h", "127.0.0.1", "-k"]).arg(self.folder()).args(self.settings);
        command.envs(self.environment.iter().cloned());
        let child =
            server.insert(command.stdout(Stdio::null()).stderr(File::create(&log)?).spawn()?);
        let deadline = Instant::now() + START_WAIT;
        loop {
            let said = fs::read_to_string(&log)?;
            if said.contains("ready to accept") {
                return Ok(());
            }
            let may_come = child.try_wait()?.is_none() && Instant::now() < deadline;
            ensure!(may_come, "PostgreSQL has not started: {}", fs::read_to_string(&log)?);
            std::thread::sleep(POLL);
        }
    }

    fn try_kill(&self) -> Result<()> {
        let Some(mut child) = self.server().take() else { return Ok(()) };
        if child.try_wait()?.is_none() {
            // SIGKILL would leave its shared memory behind.
            output(self.command("pg_ctl").args(["kill", "QUIT", &child.id().to_string()]))?;
            child.wait()?;
        }
        Ok(())
    }

    fn server(&self) -> MutexGuard<'_, Option<Child>> {
        self.server.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        if let Err(error) = self.try_kill() {
            eprintln!("cannot stop PostgreSQL: {error:#}");
        }
    }
}

/// The folder with the programs of Debian's newest version, or else with those on the path.
fn programs() -> Option<PathBuf> {
    let has_server = |folder: &PathBuf| folder.join("initdb").is_file();
    let debian = fs::read_dir(DEBIAN).into_iter().flatten().flatten();
    let newest = debian.map(|entry| entry.path().join("bin")).filter(has_server).max();
    newest.or_else(|| std::env::split_paths(&std::env::var_os("PATH")?).find(has_server))
}

fn output(command: &mut Command) -> Result<String> {
    let name = command.get_program().display().to_string();
    let output = command.output().with_context(|| format!("cannot start {name}"))?;
    ensure!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}
