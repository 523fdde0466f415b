//! `cargo xtask package`: `tributary` as an archive, a Debian package and a container image.
//!
//! The first two have the same files: the program, a link to it for each program that it replaced,
//! the light verifier, the systemd units, manual pages, shell completions, the licence, the manual
//! and an example configuration. The archive works wherever it is unpacked. Debian's own tools build
//! the Debian package, because cargo-deb would have to be compiled first.

mod image;
mod version;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;

use crate::command::{self, target_dir};
use crate::needs::system::{is_program, is_root};
use crate::repository::Repository;
use crate::tally::Tally;
use crate::{manual, needs, setup, tidy};

/// Programs that `tributary` has replaced. It knows which subcommand each name stands for.
const OLD_NAMES: [&str; 5] = ["shard-node", "hf-aggregator", "router", "relay", "loadtest"];

const VERIFIER: &str = "tributary-verify";

const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/tributary"),
    ("fish", "share/fish/vendor_completions.d/tributary.fish"),
    ("zsh", "share/zsh/vendor-completions/_tributary"),
];

const UNIT: &str = "tributary@.service";
const BACKUP_UNIT: &str = "tributary-backup.service";
/// Holds the manual as `docs` and as the site `html`. Messages and units refer to the former.
const DOCUMENTS: &str = "share/doc/tributary";
const SCRIPTS: [&str; 2] = ["postinst", "postrm"];
/// Programs of the scripts and the unit that a minimal Debian lacks, with their packages.
const NEEDED: [(&str, &str); 2] = [("useradd", "passwd"), ("kill", "procps")];

/// The level of gzip for packages that users download, and for those that are only tried.
const COMPRESSION: u8 = 6;
const TRIAL_COMPRESSION: u8 = 1;

/// The exit code of a test script that this machine cannot run. Its last line says why.
const REFUSED: i32 = 77;
const SCRIPT_TIME_MAX: &str = "600s";

struct Packages {
    archive: PathBuf,
    /// `None` if Debian's tools are missing.
    debian: Option<PathBuf>,
    image: Option<PathBuf>,
}

#[derive(Args)]
pub struct Options {
    /// Also unpack the packages in a temporary folder and try them there
    #[arg(long)]
    check: bool,
}

/// Builds the program and the packages.
pub fn run(options: &Options) -> Result<()> {
    setup::prepare_build()?;
    needs::provide(if options.check { "package" } else { "pack" })?;
    command::run(&mut command::cargo(["build", "--release", "--locked", "--workspace", "--bins"]))?;
    let mut tally = Tally::default();
    let packages = create(COMPRESSION, &mut tally)?;
    if options.check {
        try_outside(&packages, &mut tally)?;
    }
    tally.omissions.iter().for_each(|omission| println!("left out {omission}"));
    for package in [Some(packages.archive), packages.debian, packages.image].into_iter().flatten() {
        println!("{}", package.display());
    }
    Ok(())
}

/// Packs the program that is already built, and tries the packages outside the checkout.
pub fn check(tally: &mut Tally) -> Result<()> {
    try_outside(&create(TRIAL_COMPRESSION, tally)?, tally)
}

fn try_outside(packages: &Packages, tally: &mut Tally) -> Result<()> {
    let scratch = command::Scratch::new("package")?;
    let folder = scratch.path();
    let unpacked = folder.join("archive");
    fs::create_dir(&unpacked)?;
    let mut tar = command::program("tar");
    tar.args(["--extract", "--strip-components=1", "--directory"]).arg(&unpacked);
    command::run(tar.arg("--file").arg(&packages.archive))?;
    try_installed(&unpacked).context("the archive")?;
    let shown = command::read(installed(&unpacked, "tributary").args(["demo", "--once"]))?;
    ensure!(shown.contains("The books of 4 chains balance."), "the demo showed only: {shown}");
    if let Some(image) = &packages.image {
        try_script("image", &[image, &folder.join("image")], &["umoci", "jq", "ip"], tally)?;
    }
    let Some(debian) = &packages.debian else { return Ok(()) };
    let field =
        |name| command::read(command::program("dpkg-deb").arg("--field").arg(debian).arg(name));
    version::check_order(field("Version")?.trim())?;
    let depends = field("Depends")?;
    for (program, package) in NEEDED {
        ensure!(depends.contains(package), "the package needs {package} for {program}: {depends}");
    }
    let extracted = folder.join("debian");
    command::run(command::program("dpkg-deb").arg("--extract").arg(debian).arg(&extracted))?;
    try_installed(&extracted.join("usr")).context("the Debian package")?;
    let tools = ["mmdebstrap", "systemd-nspawn", "pgrep"];
    try_script("systemd", &[debian, &folder.join("hosts"), &command::tools_dir()?], &tools, tally)
}

/// Runs a test of `tests/package`, and shows its output only if it fails.
fn try_script(name: &str, arguments: &[&Path], tools: &[&str], tally: &mut Tally) -> Result<()> {
    let script = format!("tests/package/{name}.sh");
    if !is_root() || !tools.iter().all(|tool| is_program(tool)) {
        tally.skip(format!("{script}: it needs root, {}", tools.join(", ")));
        return Ok(());
    }
    let mut bash = command::program("timeout");
    let output = bash.args([SCRIPT_TIME_MAX, "bash", &script]).args(arguments).output()?;
    let (status, log) = (output.status, [output.stdout, output.stderr].concat());
    let log = String::from_utf8_lossy(&log);
    if status.code() == Some(REFUSED) {
        tally.skip(format!("{script}: {}", log.lines().next_back().unwrap_or_default()));
    } else if !status.success() {
        eprint!("{log}");
        bail!("{script} ended with {status}");
    }
    Ok(())
}

fn create(compression: u8, tally: &mut Tally) -> Result<Packages> {
    let program = target_dir()?.join("release/tributary");
    let text = command::read(command::program(&program).arg("--version"))?;
    let version = version::of_program(&text)?;
    let folder = target_dir()?.join("package");
    if folder.exists() {
        fs::remove_dir_all(&folder).with_context(|| folder.display().to_string())?;
    }
    let name = format!("tributary-{version}");
    let files = folder.join(&name);
    install(&program, &files)?;
    match needs::require("manual") {
        Ok(()) => manual::build(&files.join(DOCUMENTS).join("html"))?,
        Err(missing) => tally.skip(format!("the manual as a site: {missing}")),
    }

    let archive = folder.join(format!("{name}-{}-linux.tar.gz", std::env::consts::ARCH));
    let mut tar = command::program("tar");
    tar.arg(format!("--use-compress-program=gzip -{compression}"));
    tar.args(["--create", "--sort=name", "--owner=0", "--group=0", "--file"]);
    command::run(tar.arg(&archive).arg("--directory").arg(&folder).arg(&name))?;

    let mut image = None;
    match image::check_machine() {
        Ok(()) => image = Some(image::create(&files, &version, compression).context("the image")?),
        Err(missing) => tally.skip(format!("the image: {missing}")),
    }

    if !is_program("dpkg-shlibdeps") {
        tally.skip("the Debian package: it needs dpkg-dev".to_owned());
        return Ok(Packages { archive, debian: None, image });
    }
    let root = folder.join("root");
    fs::create_dir(&root)?;
    fs::rename(&files, root.join("usr"))?;
    let debian = create_debian(&root, &version, compression)?;
    fs::remove_dir_all(&root)?;
    Ok(Packages { archive, debian: Some(debian), image })
}

/// Writes all files below `prefix`, which stands for `/usr` or `/usr/local`.
fn install(program: &Path, prefix: &Path) -> Result<()> {
    let manual = prefix.join("share/man/man1");
    let documents = prefix.join(DOCUMENTS);
    let units = prefix.join("lib/systemd/system");
    for folder in [&prefix.join("bin"), &manual, &documents, &units] {
        fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    }
    let installed = prefix.join("bin/tributary");
    // Keeps the names of functions, for backtraces.
    for name in ["tributary", VERIFIER] {
        let mut strip = command::program("strip");
        strip.args(["--strip-debug", "-o"]).arg(prefix.join("bin").join(name));
        command::run(strip.arg(program.with_file_name(name)))?;
    }
    for name in OLD_NAMES {
        symlink("tributary", prefix.join("bin").join(name))?;
    }
    command::run(command::program(&installed).arg("manual").arg(&manual))?;
    for (shell, path) in COMPLETIONS {
        let path = prefix.join(path);
        fs::create_dir_all(path.parent().context("a folder")?)?;
        fs::write(path, command::read(command::program(&installed).args(["completions", shell]))?)?;
    }
    let (root, deploy) = (command::root(), command::root().join("deploy"));
    for unit in [UNIT, BACKUP_UNIT] {
        fs::copy(deploy.join("systemd").join(unit), units.join(unit)).context(unit)?;
    }
    fs::copy(root.join("LICENSE"), documents.join("copyright")).context("LICENSE")?;
    let mut copy = command::program("cp");
    let examples =
        ["three-institutions", "monitoring", "container", "helm"].map(|name| deploy.join(name));
    copy.args(["--recursive", "--dereference"]).args(examples).arg(root.join("docs"));
    command::run(copy.arg(&documents))
}

fn create_debian(root: &Path, version: &str, compression: u8) -> Result<PathBuf> {
    let (templates, control) = (command::root().join("deploy/debian"), root.join("DEBIAN"));
    let architecture = architecture()?;
    let fields = fs::read_to_string(templates.join("control")).context("deploy/debian/control")?;
    fs::create_dir(&control)?;
    let (libraries, programs) = (libraries(root)?, NEEDED.map(|it| it.1).join(", "));
    fs::create_dir_all(root.join("etc/tributary"))?;
    let text = format!(
        "{}\nVersion: {version}\nArchitecture: {architecture}\nDepends: {libraries}, {programs}\n",
        fields.trim_end()
    );
    fs::write(control.join("control"), text)?;
    for script in SCRIPTS {
        fs::copy(templates.join(script), control.join(script)).context(script)?;
    }
    let package = root.with_file_name(format!("tributary_{version}_{architecture}.deb"));
    let mut dpkg = command::program("dpkg-deb");
    // The default, xz, takes four times as long.
    dpkg.args(["-Zgzip", &format!("-z{compression}")]);
    dpkg.args(["--root-owner-group", "--build"]).arg(root).arg(&package);
    command::read(&mut dpkg)?;
    Ok(package)
}

fn architecture() -> Result<String> {
    Ok(command::read(command::program("dpkg").arg("--print-architecture"))?.trim().to_owned())
}

/// The packages of the shared libraries that the program needs.
fn libraries(root: &Path) -> Result<String> {
    // dpkg-shlibdeps needs the description of a source package.
    let source = root.join("debian");
    fs::create_dir(&source)?;
    let packages = "Source: tributary\n\nPackage: tributary\nArchitecture: any\n";
    fs::write(source.join("control"), packages)?;
    let mut shlibdeps = command::program("dpkg-shlibdeps");
    shlibdeps.arg("-O").arg(root.join("usr/bin/tributary")).current_dir(root);
    let found = command::read(&mut shlibdeps)?;
    fs::remove_dir_all(&source)?;
    let found = found.trim().strip_prefix("shlibs:Depends=").context("no shared libraries")?;
    Ok(found.to_owned())
}

fn installed(prefix: &Path, name: &str) -> std::process::Command {
    let mut program = command::program(prefix.join("bin").join(name));
    program.current_dir(prefix).env("TMPDIR", prefix);
    program
}

fn try_installed(prefix: &Path) -> Result<()> {
    let program = |name| installed(prefix, name);
    print!("{}", command::read(program("tributary").arg("--version"))?);
    for name in OLD_NAMES.into_iter().chain([VERIFIER]) {
        command::read(program(name).arg("--help"))?;
    }
    ensure!(prefix.join("share/man/man1/tributary.1").is_file(), "there is no manual page");
    let completions = prefix.join(COMPLETIONS[0].1);
    command::run(command::program("bash").arg("-n").arg(completions))?;
    check_links(&prefix.join(DOCUMENTS))
}

fn check_links(documents: &Path) -> Result<()> {
    let mut find = command::program("find");
    let paths = command::read(find.args(["docs", "-type", "f"]).current_dir(documents))?;
    let mut files = BTreeMap::new();
    for path in paths.lines() {
        files.insert(path.to_owned(), String::from_utf8(fs::read(documents.join(path))?).ok());
    }
    ensure!(files.contains_key("docs/SUMMARY.md"), "there is no manual");
    let broken = tidy::links::check(&Repository::new(files, Vec::new()));
    ensure!(broken.is_empty(), "the manual has broken links: {broken:#?}");
    Ok(())
}
