//! Finds and installs the tools of the gates, which [`table`] lists.
//!
//! System packages are installed only in CI or after consent. Downloads have checksums, and go into
//! the user's cache.

mod cache;
pub mod system;
mod table;

use std::fmt;
use std::io::{self, IsTerminal as _};

use anyhow::{Result, ensure};

use crate::command;
pub use cache::scripts_dir;
use table::{NEEDS, Need, Source};

/// The error of a check that cannot run on this machine. A gate counts it as a skipped test.
#[derive(Debug)]
pub struct Missing(pub String);

impl fmt::Display for Missing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Missing {}

/// The missing tools of some gates.
#[derive(Default)]
pub struct Plan {
    missing: Vec<&'static Need>,
    may_install_packages: bool,
}

impl Plan {
    /// Prints what these gates lack. At a terminal, it asks for consent to system packages.
    pub fn new(gates: &[&str], has_consent: bool) -> Result<Self> {
        let used = NEEDS.iter().filter(|need| gates.iter().any(|gate| need.is_used_by(gate)));
        let missing: Vec<_> = used.filter(|need| !is_present(need)).collect();
        if !missing.is_empty() {
            println!("missing tools: {}", names(&missing));
        }
        let packages = packages(&missing).join(" ");
        let is_own_machine = command::is_ci() && system::is_root();
        let may_install_packages = !packages.is_empty()
            && system::is_program("apt-get")
            && (has_consent || is_own_machine || ask(&packages)?);
        if may_install_packages && !system::is_root() {
            // Later, the prompt for the password would be lost among the output of other gates.
            command::run(command::program("sudo").arg("true"))?;
        } else if !may_install_packages && !packages.is_empty() {
            println!("not installing the Debian packages {packages}");
        }
        Ok(Self { missing, may_install_packages })
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.missing.is_empty()
    }

    /// Installs as much as it can, and then fails with [`Missing`] if an installation has failed.
    pub fn install(&self) -> Result<()> {
        let system =
            self.may_install_packages.then(|| system::apt_install(&packages(&self.missing)));
        let others = self.missing.iter().map(|need| match &need.source {
            Source::Package { .. } => Ok(()),
            Source::Component { .. } => {
                command::run(command::program("rustup").args(["component", "add", need.name]))
            }
            Source::Cache(tool) => tool.install(need.name),
        });
        Ok(command::all(system.into_iter().chain(others)).map_err(|it| Missing(it.to_string()))?)
    }
}

/// Installs the tools of a task that runs on its own, and fails if it cannot run.
pub fn provide(task: &str) -> Result<()> {
    // The task may only want the tool, and run without it.
    if let Err(error) = Plan::new(&[task], false)?.install() {
        eprintln!("warning: {error:#}");
    }
    require(task)
}

/// Fails with [`Missing`] if a gate lacks a tool without which it cannot run.
pub fn require(gate: &str) -> Result<()> {
    let required = NEEDS.iter().filter(|need| need.required_by.contains(&gate));
    let missing: Vec<_> = required.filter(|need| !is_present(need)).collect();
    ensure!(missing.is_empty(), Missing(format!("it needs {}", names(&missing))));
    Ok(())
}

/// Every gate or task that the table names.
#[cfg(test)]
pub fn users() -> impl Iterator<Item = &'static str> {
    NEEDS.iter().flat_map(|need| need.required_by.iter().chain(need.wanted_by)).copied()
}

fn is_present(need: &Need) -> bool {
    match &need.source {
        Source::Package { probe, .. } => probe(need.name),
        // rustup has a proxy on the path also for a component that is not installed.
        Source::Component { subcommand } => {
            command::succeeds(&mut command::cargo([subcommand, "--version"]))
        }
        Source::Cache(tool) => tool.is_installed(need.name),
    }
}

fn names(needs: &[&Need]) -> String {
    needs.iter().map(|need| need.name).collect::<Vec<_>>().join(", ")
}

fn packages(needs: &[&Need]) -> Vec<&'static str> {
    let package = |need: &&Need| match need.source {
        Source::Package { debian, .. } => Some(debian),
        _ => None,
    };
    needs.iter().filter_map(package).collect()
}

fn ask(packages: &str) -> Result<bool> {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Ok(false);
    }
    eprint!("Install these system packages with apt? No service starts.\n  {packages}\n[y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
