//! A SoftHSM token that can be unplugged, behind a library that can fail.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use tributary_testing::needs;

use crate::cluster::{Cluster, scratch, shown, text};

pub const PIN: &str = "very-secret-pin";
const SOFTHSM: &str = "/usr/lib/softhsm/libsofthsm2.so";

pub struct Device {
    folder: PathBuf,
}

/// Otherwise the test counts as skipped.
pub fn is_installed() -> bool {
    let exists =
        Path::new(SOFTHSM).exists() && Command::new("softhsm2-util").arg("-v").output().is_ok();
    needs::has("SoftHSM", exists)
}

impl Device {
    /// With a cluster that is not started yet, and whose programs find the token `bank`.
    pub fn with_cluster() -> Option<(Self, Cluster)> {
        let scratch = is_installed().then(scratch)?;
        let device = Self { folder: scratch.path().to_owned() };
        let (settings, tokens) = (device.file("softhsm2.conf"), device.file("tokens"));
        fs::create_dir(&tokens).expect("made");
        device.write("softhsm2.conf", &format!("directories.tokendir = {tokens}\n"));
        device.write("pin", &format!("{PIN}\n"));
        device.write("faulty.c", include_str!("faulty.c"));
        let mut init = Command::new("softhsm2-util");
        init.args(["--init-token", "--free", "--label", "bank", "--pin", PIN, "--so-pin", PIN]);
        let mut compile = Command::new("cc");
        compile.args(["-shared", "-fPIC", "-o", "faulty.so", "faulty.c", "-ldl"]);
        compile.arg(format!("-DSOFTHSM={SOFTHSM:?}"));
        compile.arg(format!("-DFAULT={:?}", device.file("fault")));
        compile.arg(format!("-DLOGINS={:?}", device.file("logins")));
        for mut command in [init, compile] {
            command.env("SOFTHSM2_CONF", &settings).current_dir(&device.folder);
            let output = command.output().expect("it runs");
            assert!(output.status.success(), "{}", text(&output.stderr));
        }
        device.set_mode(".", 0o700);
        device.set_mode("faulty.so", 0o755);
        let mut cluster = Cluster::in_directory(scratch);
        cluster.environment.push(("SOFTHSM2_CONF", settings));
        Some((device, cluster))
    }

    pub fn uri(&self, object: &str) -> String {
        self.uri_with(object, &format!("pin-source={}", self.file("pin")))
    }

    pub fn uri_with(&self, object: &str, pin: &str) -> String {
        format!("pkcs11:token=bank;object={object}?module-path={}&{pin}", self.file("faulty.so"))
    }

    pub fn file(&self, name: &str) -> String {
        shown(&self.folder.join(name)).to_owned()
    }

    pub fn write(&self, name: &str, content: &str) {
        fs::write(self.file(name), content).expect("written");
    }

    pub fn set_mode(&self, name: &str, mode: u32) {
        fs::set_permissions(self.file(name), fs::Permissions::from_mode(mode)).expect("set");
    }

    pub fn logins(&self) -> usize {
        fs::read(self.file("logins")).expect("read").len()
    }

    pub fn unplug(&self) {
        fs::rename(self.file("tokens"), self.file("away")).expect("renamed");
        fs::create_dir(self.file("tokens")).expect("made");
    }

    pub fn plug_in(&self) {
        fs::rename(self.file("away"), self.file("tokens")).expect("renamed");
    }
}
