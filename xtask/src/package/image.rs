//! The container image, as an OCI archive that also has Docker's `manifest.json`.
//!
//! Its one layer is made of this machine's files, so building it needs no root, daemon or network.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::{DOCUMENTS, UNIT};
use crate::command;
use crate::needs::system::is_program;

/// A tag cannot contain the `+` of a version, so the version is a label.
const NAME: &str = "localhost/tributary:latest";
const USER: u32 = 10001;
/// The machine's own bundle may also contain private CAs.
const PUBLIC_CAS: &str = "/usr/share/ca-certificates/mozilla";
/// The Debian packages from which the image has files.
const SOURCES: [&str; 6] =
    ["libc6", "libstdc++6", "libgcc-s1", "busybox", "coreutils", "ca-certificates"];
/// Empty folders with their owners and modes, which volumes inherit.
const MOUNTS: [(&str, u32, &str); 5] = [
    ("dev", 0, "755"),
    ("proc", 0, "755"),
    ("tmp", 0, "1777"),
    ("etc/tributary", USER, "755"),
    ("var/lib/tributary", USER, "755"),
];

/// Fails with what this machine lacks.
pub(super) fn check_machine() -> Result<()> {
    ensure!(is_program("dpkg-query"), "it needs Debian or Ubuntu");
    for package in SOURCES {
        let is_installed = status(package).is_ok_and(|it| it.contains(" ok installed"));
        ensure!(is_installed, "it needs {package}");
    }
    // Older versions resolve host names with libraries that `ldd` does not list.
    let glibc = command::read(command::program("getconf").arg("GNU_LIBC_VERSION"))?;
    let minor: u32 = glibc.trim().split('.').nth(1).context("glibc has no version")?.parse()?;
    ensure!(minor >= 34, "it needs glibc 2.34 or later");
    Ok(())
}

/// Packs the programs below `prefix` into an archive beside it.
pub(super) fn create(prefix: &Path, version: &str, compression: u8) -> Result<PathBuf> {
    let scratch = command::Scratch::within(prefix.parent().context("a folder")?, "image")?;
    let [root, layout, layer] = ["root", "layout", "layer"].map(|it| scratch.path().join(it));
    add_programs(prefix, &root)?;
    add_texts(&root)?;
    command::run(tar(&layer, &root, 0, "go=u,go-w").args(["--create", "."]))?;
    for (folder, owner, mode) in MOUNTS {
        fs::create_dir_all(root.join(folder))?;
        command::run(tar(&layer, &root, owner, mode).arg("--append").arg(format!("./{folder}")))?;
    }
    let config = config(version, &sha256(&layer)?)?;
    command::run(command::program("gzip").arg(format!("-n{compression}")).arg(&layer))?;

    let (layer_path, layer) = blob(&layout, &layer.with_extension("gz"), "layer.v1.tar+gzip")?;
    let document = |value: Value, kind| {
        write(&layout, "document", value.to_string())?;
        blob(&layout, &layout.join("document"), kind)
    };
    let (config_path, config) = document(config, "config.v1+json")?;
    let kind = "manifest.v1+json";
    let manifest = json!({
        "schemaVersion": 2, "mediaType": media_type(kind), "config": config, "layers": [layer],
    });
    let (_, mut manifest) = document(manifest, kind)?;
    manifest["annotations"] =
        json!({"org.opencontainers.image.ref.name": "latest", "io.containerd.image.name": NAME});
    let docker = json!([{"Config": config_path, "RepoTags": [NAME], "Layers": [layer_path]}]);
    write(&layout, "manifest.json", docker.to_string())?;
    write(&layout, "index.json", json!({"schemaVersion": 2, "manifests": [manifest]}).to_string())?;
    write(&layout, "oci-layout", r#"{"imageLayoutVersion":"1.0.0"}"#)?;
    let image =
        prefix.with_file_name(format!("tributary-{version}-{}-oci.tar", std::env::consts::ARCH));
    let files = ["oci-layout", "index.json", "manifest.json", "blobs"];
    command::run(tar(&image, &layout, 0, "go=u,go-w").arg("--create").args(files))?;
    Ok(image)
}

/// The Helm chart needs a shell, and `kubectl cp` needs tar. Debian's busybox lacks `nice`.
fn add_programs(prefix: &Path, root: &Path) -> Result<()> {
    let bin = root.join("usr/bin");
    fs::create_dir_all(&bin)?;
    symlink("usr/bin", root.join("bin"))?;
    command::run(command::program("cp").arg("--archive").arg(prefix.join("bin/.")).arg(&bin))?;
    let others = ["/bin/busybox", "/usr/bin/nice", "deploy/container/tributary-with-files"];
    command::run(command::program("install").args(others).arg(&bin))?;
    let applets = command::read(command::program(bin.join("busybox")).arg("--list"))?;
    for link in applets.lines().map(|name| bin.join(name)).filter(|link| !link.exists()) {
        symlink("busybox", link)?;
    }
    for program in ["tributary", super::VERIFIER, "busybox", "nice"] {
        let mut ldd = command::program("ldd");
        let libraries = command::read(ldd.env_remove("LD_LIBRARY_PATH").arg(bin.join(program)))?;
        ensure!(!libraries.contains("not found"), "{program} lacks a library: {libraries}");
        let paths = libraries.split_whitespace().filter(|word| word.starts_with('/'));
        command::run(command::program("cp").args(["-L", "--parents"]).args(paths).arg(root))?;
    }
    Ok(())
}

fn add_texts(root: &Path) -> Result<()> {
    let mut cas = command::program("sh");
    cas.env("LC_ALL", "C").args(["-c", &format!("awk 1 {PUBLIC_CAS}/*.crt")]);
    write(root, "etc/ssl/certs/ca-certificates.crt", command::read(&mut cas)?)?;
    let user = format!("tributary:x:{USER}:{USER}::/var/lib/tributary:/bin/sh");
    write(root, "etc/passwd", format!("root:x:0:0::/:/bin/sh\n{user}\n"))?;
    write(root, "etc/group", format!("root:x:0:\ntributary:x:{USER}:\n"))?;
    write(root, "etc/nsswitch.conf", "hosts: files dns\n")?;
    write(root, "etc/hosts", "")?;
    write(root, "etc/os-release", fs::read("/etc/os-release").context("/etc/os-release")?)?;
    write(root, &format!("usr/{DOCUMENTS}/copyright"), fs::read(command::root().join("LICENSE"))?)?;
    for package in SOURCES {
        let licence = format!("usr/share/doc/{package}/copyright");
        write(root, &licence, fs::read(format!("/{licence}")).with_context(|| licence.clone())?)?;
        // Vulnerability scanners look here.
        write(root, &format!("var/lib/dpkg/status.d/{package}"), status(package)?)?;
    }
    Ok(())
}

fn config(version: &str, layer_sha256: &str) -> Result<Value> {
    let unit = fs::read_to_string(command::root().join("deploy/systemd").join(UNIT))?;
    let mut variables = unit.lines().filter_map(|line| line.strip_prefix("Environment="));
    let tunables = variables.find(|it| it.starts_with("GLIBC_TUNABLES=")).context(UNIT)?;
    Ok(json!({
        "os": "linux",
        "architecture": super::architecture()?,
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{layer_sha256}")]},
        "config": {
            "User": format!("{USER}:{USER}"),
            "Entrypoint": ["tributary"],
            "Cmd": ["--help"],
            "Env": [
                "PATH=/usr/bin",
                "TRIBUTARY_CLUSTER=/etc/tributary",
                // With a read-only root, only the data volume is writable.
                "TMPDIR=/var/lib/tributary",
                tunables,
            ],
            "Labels": {"org.opencontainers.image.version": version},
        },
    }))
}

/// Moves a file among the blobs. Returns its path in the layout, and its descriptor.
fn blob(layout: &Path, file: &Path, kind: &str) -> Result<(String, Value)> {
    let (hash, size) = (sha256(file)?, fs::metadata(file)?.len());
    let (path, digest) = (format!("blobs/sha256/{hash}"), format!("sha256:{hash}"));
    fs::create_dir_all(layout.join("blobs/sha256"))?;
    fs::rename(file, layout.join(&path))?;
    Ok((path, json!({"mediaType": media_type(kind), "digest": digest, "size": size})))
}

fn media_type(kind: &str) -> String {
    format!("application/vnd.oci.image.{kind}")
}

/// A call of tar whose result does not depend on the time, the user or the umask.
fn tar(archive: &Path, folder: &Path, owner: u32, mode: &str) -> std::process::Command {
    let (mut tar, owner) = (command::program("tar"), owner.to_string());
    tar.args(["--sort=name", "--mtime=@0", "--numeric-owner", "--mode", mode]);
    tar.args(["--owner", &owner, "--group", &owner, "--file"]).arg(archive).current_dir(folder);
    tar
}

/// dpkg's record of a package. A library may be installed for several architectures.
fn status(package: &str) -> Result<String> {
    let own = format!("{package}:{}", super::architecture()?);
    let name = if package.starts_with("lib") { &own } else { package };
    command::read(command::program("dpkg-query").args(["--status", name]))
}

fn sha256(file: &Path) -> Result<String> {
    let line = command::read(command::program("sha256sum").stdin(fs::File::open(file)?))?;
    Ok(line.split(' ').next().context("no checksum")?.to_owned())
}

fn write(root: &Path, path: &str, bytes: impl AsRef<[u8]>) -> Result<()> {
    let path = root.join(path);
    fs::create_dir_all(path.parent().context("a folder")?)?;
    fs::write(&path, bytes).with_context(|| path.display().to_string())
}
