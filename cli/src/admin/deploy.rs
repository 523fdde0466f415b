//! `deploy`: sets up a cluster on several machines. No secret leaves the machine that made it.
//!
//! ```text
//! each machine   init ──▶ request                       join ──▶ check
//!                            │                           ▲
//! CA's machine               └─▶ create, or admit ──▶ bundle
//! ```

mod admit;
mod bundle;
mod check;
mod config;
mod create;
pub mod files;
mod init;
mod join;
mod new_ca;
mod renew;
mod roles;

use std::path::PathBuf;

use anyhow::Result;
use clap::Subcommand;

use crate::cluster::layout::Layout;
use crate::directory::INSTALLED;
use crate::output::Format;

#[derive(Debug, Subcommand)]
pub enum DeployCommand {
    /// On each machine: make its keys, and a request that has no secrets.
    Init(init::InitArguments),
    /// On the CA's machine: make CA, genesis, topology and certificates, and write them as a bundle.
    Create(create::CreateArguments),
    /// On the CA's machine: add machines or roles to a running cluster, and write their bundle.
    Admit(admit::AdmitArguments),
    /// On each machine: make new keys for its certificates, and a request that has no secrets.
    Renew(renew::RenewArguments),
    /// On the CA's machine: write a bundle with new certificates for machines of the cluster.
    Certify(renew::CertifyArguments),
    /// On each machine: install a bundle. The first one also makes configuration and data.
    Join(join::JoinArguments),
    /// Check this machine's files, data and processes, and compare genesis and clock with its peers.
    ///
    /// Exit code 0: all is well. 1: something is wrong. 3: a process is not ready or does not answer.
    Check(check::CheckArguments),
}

/// For an operator's commands, which know the directory of the package.
pub fn layout(root: Option<PathBuf>) -> Layout {
    Layout::new(&root.unwrap_or_else(|| INSTALLED.into()))
}

pub async fn run(root: Option<PathBuf>, command: DeployCommand, format: Format) -> Result<()> {
    let layout = layout(root);
    match command {
        DeployCommand::Init(it) => init::run(&layout, &it, format),
        DeployCommand::Create(it) => create::run(&layout, &it, format),
        DeployCommand::Admit(it) => admit::run(&layout, &it, format).await,
        DeployCommand::Renew(it) => renew::request(&layout, &it),
        DeployCommand::Certify(it) => renew::certify(&layout, &it, format),
        DeployCommand::Join(it) => join::run(&layout, &it).await,
        DeployCommand::Check(it) => check::run(&layout, &it, format).await,
    }
}
