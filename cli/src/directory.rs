//! What the directory of `--cluster` is, and so which commands and which advice fit it.
//!
//! The kind follows from the files that every version has written there.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};

use crate::admin::deploy::files::{Holder, MACHINE};
use crate::cluster::layout::Layout;
use crate::output::quoted;

/// The directory of the package, which the systemd unit reads.
pub const INSTALLED: &str = "/etc/tributary";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A whole cluster of `cluster up`.
    Local,
    /// One machine of a cluster, set up by `deploy` or by hand.
    Deployed,
    /// The files to reach a cluster, such as those of `certificates issue`.
    Client,
    /// None of these, or no directory.
    Unused,
}

impl Kind {
    pub fn of(root: &Path) -> Self {
        let (layout, has) = (Layout::new(root), |name: &str| root.join(name).is_file());
        let mut names = root.read_dir().into_iter().flatten().flatten().map(|it| it.file_name());
        // An auditor has a router too.
        let is_issued = has("certificate.pem");
        let has_process = Holder::PROCESSES
            .into_iter()
            .any(|it| has(&it.config()) && !(it == Holder::Router && is_issued));
        if layout.keys().is_dir() && names.any(|it| layout.config(&it.to_string_lossy()).is_file())
        {
            Self::Local
        } else if has(MACHINE) || has_process {
            Self::Deployed
        } else if layout.client().is_file() || layout.topology().is_file() {
            Self::Client
        } else {
            Self::Unused
        }
    }
}

/// The directory of the package, if this machine is set up.
pub fn installed() -> Option<PathBuf> {
    (Kind::of(Path::new(INSTALLED)) != Kind::Unused).then(|| INSTALLED.into())
}

/// What a `cluster` command would do.
#[derive(Debug, Clone, Copy)]
pub enum LocalAction {
    Start,
    Stop,
    Renew,
}

/// Fails for a directory that belongs to a cluster, but is no local cluster.
pub fn check_local(root: &Path, action: LocalAction) -> Result<()> {
    use LocalAction::{Renew, Start, Stop};
    let kind = Kind::of(root);
    let what = match kind {
        Kind::Local | Kind::Unused => return Ok(()),
        Kind::Deployed => "belongs to a deployed machine",
        Kind::Client => "has only the files to reach a cluster",
    };
    let units = units(root).join(" ");
    let instead = match (kind, action) {
        (Kind::Deployed, _) if units.is_empty() => {
            "This machine has no process yet: `tributary deploy join` comes next".to_owned()
        }
        (Kind::Deployed, Start) => {
            format!("Start this machine's processes by `systemctl start {units}`")
        }
        (Kind::Deployed, Stop) => format!(
            "Stop this machine's processes by `systemctl stop {units}`, after `tributary node drain`"
        ),
        (Kind::Deployed, Renew) => format!(
            "Renew this machine's certificates by `deploy renew`, as \"Renew certificates\" in {GUIDE} \
             describes"
        ),
        (_, Start | Stop) => "Its operators start and stop that cluster".to_owned(),
        (_, Renew) => "Its CA makes a new directory by `tributary certificates issue`".to_owned(),
    };
    bail!(
        "{} {what}, and this command is only for local clusters. Nothing was changed. {instead}",
        root.display()
    )
}

/// Where the Debian package installs the page.
const GUIDE: &str = "/usr/share/doc/tributary/docs/operate/keys-and-certificates.md";

/// The systemd units of the processes that have a configuration here.
pub fn units(root: &Path) -> Vec<String> {
    let own = Holder::PROCESSES.into_iter().filter(|it| root.join(it.config()).exists());
    own.map(|it| format!("tributary@{}", it.stem())).collect()
}

/// `verb` is `enable`, which also starts the units, or `disable`, which also stops them.
pub fn switch_units(verb: &str, units: &[String]) -> Result<()> {
    if units.is_empty() {
        return Ok(());
    }
    let line = format!("systemctl {verb} --now {}", units.join(" "));
    let status = Command::new("systemctl").args([verb, "--now"]).args(units).status();
    let status = status.with_context(|| format!("cannot run `{line}`"))?;
    ensure!(status.success(), "`{line}` has failed: `deploy check` may tell why");
    Ok(())
}

/// What to do if no router of this directory answers.
pub fn advice_if_down(root: &Path) -> String {
    let whole = Layout::of_whole(root);
    let root = whole.root();
    let router = root.join(Holder::Router.config());
    match Kind::of(root) {
        Kind::Local => format!("`tributary cluster up --dir {}` starts it", quoted(root)),
        Kind::Deployed => format!(
            "`tributary status --cluster {}` shows what runs, and `systemctl start tributary@router` \
             starts a router",
            quoted(root)
        ),
        Kind::Client if router.is_file() => {
            format!("`tributary run router --config {}` starts your router", quoted(router))
        }
        Kind::Client | Kind::Unused => {
            format!("check the routers in {}", Layout::new(root).client().display())
        }
    }
}

/// Why the `client.toml` of this directory cannot be used, and what to do.
pub fn without_client(root: &Path) -> String {
    let (layout, shown) = (Layout::new(root), root.display());
    let key = std::fs::File::open(root.join(Holder::FrontEnd.key()));
    let is_denied = key.is_err_and(|error| error.kind() == std::io::ErrorKind::PermissionDenied);
    match Kind::of(root) {
        _ if is_denied => format!("this user may not read the key in {shown} (use sudo)"),
        Kind::Deployed if !layout.genesis().exists() => {
            format!("{shown} has not joined a cluster yet (`tributary deploy join` does that)")
        }
        Kind::Deployed if !layout.client().exists() => {
            format!("{shown} has no front-end (run the command on a machine of your institution)")
        }
        Kind::Unused if root == Path::new(INSTALLED) => {
            format!("{shown} holds no cluster (`tributary deploy init` begins the set-up)")
        }
        Kind::Unused if !root.exists() => format!(
            "{shown} holds no cluster (`tributary cluster up --dir {}` creates a local one)",
            quoted(root)
        ),
        Kind::Unused => format!("{shown} holds no cluster"),
        Kind::Local | Kind::Deployed | Kind::Client => format!("{shown} cannot be used"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory(files: &str) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for path in files.split_whitespace().map(|name| root.path().join(name)) {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        root
    }

    #[test]
    fn only_a_local_cluster_gets_the_commands_and_the_advice_for_one() {
        for (files, kind) in [
            ("topology.toml client.toml keys/router.key hf-1/config.toml", Kind::Local),
            ("machine.json", Kind::Deployed),
            // By hand.
            ("topology.toml shard-node.toml keys/chain-1.seed", Kind::Deployed),
            ("topology.toml router.toml", Kind::Deployed),
            // What `cluster renew` of release 0.2 leaves.
            ("machine.json relay.toml ca/ca.pem front-end/key.pem a-hf/key.pem", Kind::Deployed),
            ("topology.toml client.toml router.toml certificate.pem", Kind::Client),
            ("client.toml certificate.pem", Kind::Client),
        ] {
            let root = directory(files);
            let (root, is_local) = (root.path(), kind == Kind::Local);
            assert_eq!(Kind::of(root), kind, "{files}");
            for action in [LocalAction::Start, LocalAction::Stop, LocalAction::Renew] {
                assert_eq!(check_local(root, action).is_ok(), is_local, "{files}");
            }
            assert_eq!(advice_if_down(root).contains("cluster up"), is_local, "{files}");
            assert!(!without_client(root).contains("cluster up"), "{files}");
        }
        let empty = directory("");
        assert_eq!(Kind::of(empty.path()), Kind::Unused);
        assert!(without_client(&empty.path().join("new")).contains("cluster up"));
    }
}
