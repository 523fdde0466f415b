//! The files of the releases, and the programs of a version.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::{fmt, fs};

use serde_json::Value;
use tributary_testing::needs;

use crate::cluster::{Cluster, program, shown, text};

/// A released version. It is shown as its commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Release {
    commit: &'static str,
}

/// Has a program for each role, and no gateway. Its newest rules are version 5.
pub const FIRST: Release = Release { commit: "aee4b8e" };
/// Has all roles in `tributary`. Its newest rules are version 7.
pub const SECOND: Release = Release { commit: "411897f" };
/// Adds consortia, BFT and the institution's database. Its newest rules are version 8.
pub const THIRD: Release = Release { commit: "217d6ac" };

impl Release {
    /// The file of this release whose name ends so. Where it is missing, the test counts as skipped.
    #[track_caller]
    pub fn file(self, ending: &str) -> Option<PathBuf> {
        needs::shared(&format!("releases/{self}{ending}"))
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.commit)
    }
}

/// Unpacks an archive into a folder.
pub fn unpack(archive: &Path, folder: &Path) {
    let arguments = ["--extract", "--file", shown(archive), "--directory", shown(folder)];
    let output = Command::new("tar").args(arguments).output().expect("tar runs");
    assert!(output.status.success(), "{}: {}", archive.display(), text(&output.stderr));
}

/// Writes an executable file. It may replace a program that runs.
pub fn write_script(path: &Path, script: &str) {
    let draft = path.with_extension("new");
    fs::write(&draft, script).expect("written");
    fs::set_permissions(&draft, fs::Permissions::from_mode(0o755)).expect("executable");
    fs::rename(draft, path).expect("renamed");
}

/// The programs of one version.
#[derive(Debug, Clone)]
pub struct Programs {
    folder: PathBuf,
    environment: Vec<(&'static str, String)>,
}

impl Programs {
    /// The programs of this checkout.
    pub fn today() -> Self {
        let folder = program().parent().expect("programs are in a folder").to_owned();
        Self::at(&folder.canonicalize().expect("the folder exists"))
    }

    /// The programs of a release, unpacked into `scratch`. Where they are missing, the test counts
    /// as skipped.
    #[track_caller]
    pub fn released(release: Release, scratch: &Path) -> Option<Self> {
        unpack(&release.file(".tar.xz")?, scratch);
        Some(Self::at(&scratch.join(release.commit)))
    }

    /// The programs in a folder.
    pub fn at(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), environment: Vec::new() }
    }

    /// They run with the clock of this cluster.
    pub fn with_clock_of(self, cluster: &Cluster) -> Self {
        Self { environment: cluster.environment.clone(), ..self }
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Creates a cluster, or starts the one that is there. The cluster is ready on return.
    pub fn start(&self, cluster: &Cluster, options: &[&str]) {
        let arguments = [&["cluster", "up", "--dir", cluster.dir()], options].concat();
        self.run(cluster.path(), &arguments);
    }

    /// A program that acts on the cluster in `directory`, not yet started. After the first release,
    /// `loadtest` may be only a command of `tributary`.
    pub fn command(&self, name: &str, directory: &Path, arguments: &[&str]) -> Command {
        let program = self.folder.join(name);
        if name != "tributary" && !program.is_file() {
            return self.command("tributary", directory, &[&[name], arguments].concat());
        }
        let mut command = Command::new(program);
        command.env("TRIBUTARY_CLUSTER", directory).args(arguments).stdin(Stdio::null());
        // As in `Cluster::command`, this spares the clearing of huge pages.
        command.env("GLIBC_TUNABLES", "").envs(self.environment.iter().cloned());
        command
    }

    /// Runs `tributary` to its end.
    pub fn run_raw(&self, directory: &Path, arguments: &[&str]) -> Output {
        self.command("tributary", directory, arguments).output().expect("tributary runs")
    }

    /// Runs `tributary`, which must succeed, and returns its standard output.
    pub fn run(&self, directory: &Path, arguments: &[&str]) -> String {
        let output = self.run_raw(directory, arguments);
        assert!(output.status.success(), "{arguments:?}: {}", self.failure(&output));
        text(&output.stdout)
    }

    /// Runs `tributary`, which must succeed, and returns its standard output as JSON.
    pub fn json(&self, directory: &Path, arguments: &[&str]) -> Value {
        let arguments = [&["--output", "json"], arguments].concat();
        serde_json::from_str(&self.run(directory, &arguments)).expect("stdout is JSON")
    }

    /// What a program said, and where it is.
    pub fn failure(&self, output: &Output) -> String {
        let (stdout, stderr) = (text(&output.stdout), text(&output.stderr));
        format!("{} of {}\n{stdout}\n{stderr}", output.status, self.folder.display())
    }
}
