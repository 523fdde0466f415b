//! `cargo xtask helm`: installs the tools of `tests/helm`, checks its Python, and runs it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::command::{self, program, run};
use crate::programs::{MACHINE, install_released};
use crate::scripts;

const HELM: &str = "4.2.0";
const ETCD: &str = "3.4.16";
const KUBERNETES: &str = "1.34.3";
const ETCD_RELEASES: &str = "https://github.com/etcd-io/etcd/releases/download";

#[derive(clap::Args)]
pub struct Options {
    /// Test with this `tributary`, instead of building it
    #[arg(long)]
    program: Option<PathBuf>,
}

pub fn run_task(options: &Options) -> Result<()> {
    scripts::install_programs(&[("openssl", "openssl")])?;
    let tools = scripts::install_tools()?;
    install_kubernetes()?;
    let tributary = scripts::program_or_built(options.program.as_deref())?;
    command::all([lint(&tools), run(python(&tools, "unittest").env("TRIBUTARY", tributary))])
}

/// Needs only the tools of Python, so the gate of the SDKs runs it too.
pub fn lint(tools: &Path) -> Result<()> {
    let lints = [
        "ruff check --no-cache",
        "ruff format --no-cache --diff",
        "mypy --strict --cache-dir=/dev/null .",
    ];
    command::all(lints.map(|words| run(&mut python(tools, words))))
}

fn python(tools: &Path, words: &str) -> Command {
    let mut python = program(tools.join("venv/bin/python"));
    python.current_dir(command::root().join("tests/helm"));
    python.args(["-B", "-m"]).args(words.split(' '));
    python
}

fn install_kubernetes() -> Result<()> {
    let helm = format!("https://get.helm.sh/helm-v{HELM}-linux-{MACHINE}.tar.gz");
    install_released("helm", &format!("kubernetes-helm={HELM}"), &helm, 1)?;
    let etcd = format!("{ETCD_RELEASES}/v{ETCD}/etcd-v{ETCD}-linux-{MACHINE}.tar.gz");
    install_released("etcd", &format!("etcd={ETCD}"), &etcd, 1)?;
    ["kube-apiserver", "kube-controller-manager"].into_iter().try_for_each(|name| {
        let url = format!("https://dl.k8s.io/release/v{KUBERNETES}/bin/linux/{MACHINE}/{name}");
        install_released(name, &format!("kubernetes-server={KUBERNETES}"), &url, 0)
    })
}
