//! `certificates`: issues and revokes certificates with the key of the cluster's CA.

mod issue;
mod revoke;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use tributary_transport::authority::CertificateAuthority;

use crate::cluster::files::read;
use crate::cluster::layout::Layout;
use crate::output::Format;

#[derive(Debug, Args)]
pub struct CertificatesArguments {
    /// Directory with the CA's ca.pem and ca.key.pem. By default ca in the cluster's directory.
    #[arg(long, global = true, value_name = "DIR")]
    ca: Option<PathBuf>,
    #[command(subcommand)]
    command: CertificatesCommand,
}

#[derive(Debug, Subcommand)]
enum CertificatesCommand {
    /// Write a new certificate and its configuration to a directory, for use with --cluster.
    #[command(subcommand)]
    Issue(issue::Holder),
    /// Make every process refuse a certificate, for good.
    ///
    /// Exit code 0: every process of the topology has confirmed. 3: not all; repeat the command.
    Revoke(revoke::RevokeArguments),
}

pub async fn run(root: &Path, arguments: CertificatesArguments, format: Format) -> Result<()> {
    let layout = Layout::new(root);
    let ca = arguments.ca.unwrap_or_else(|| layout.ca());
    let file = |name| read(&ca.join(name)).context("this command needs the CA: see --ca");
    let authority = CertificateAuthority::load(&file("ca.pem")?, &file("ca.key.pem")?)?;
    match arguments.command {
        CertificatesCommand::Issue(holder) => {
            issue::run(&layout, &ca, &authority, holder, format).await
        }
        CertificatesCommand::Revoke(it) => revoke::run(&layout, &authority, &it, format).await,
    }
}
