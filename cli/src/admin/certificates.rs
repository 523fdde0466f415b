//! `certificates`: makes a CA, and issues, lists and revokes its certificates.

mod issue;
mod list;
pub mod revoke;

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};

use crate::admin::deploy::files::{CA, CA_KEY, Issuer, parse_name};
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, quoted};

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
    /// List the certificates that the CA has issued: valid, expired or revoked.
    List,
    /// Show one certificate. JSON and CSV also have its identity and its key's fingerprint.
    Show {
        /// Its PEM file, or its holder's name for the one that expires last.
        name: String,
    },
    /// Make a CA of your own institution, for `charter add-ca` or `charter admit`.
    NewCa {
        /// The institution's name, for people.
        #[arg(value_parser = parse_name)]
        name: String,
    },
    /// Write a new certificate and its configuration to a directory, for use with --cluster.
    #[command(subcommand)]
    Issue(issue::Holder),
    /// Make every process refuse a certificate, permanently.
    ///
    /// Exit code 0: every process of the topology has confirmed. 3: not all; repeat the command.
    Revoke(revoke::RevokeArguments),
}

pub async fn run(root: &Path, arguments: CertificatesArguments, format: Format) -> Result<()> {
    let layout = Layout::new(root);
    let ca = arguments.ca.unwrap_or_else(|| layout.ca());
    let authority = || Issuer::load(ca.clone()).map(|issuer| issuer.authority);
    match arguments.command {
        CertificatesCommand::List => list::run(&layout, &ca, None, format).await,
        CertificatesCommand::Show { name } => list::run(&layout, &ca, Some(name), format).await,
        CertificatesCommand::NewCa { name } => {
            let is_free = !ca.join(CA).exists() && !ca.join(CA_KEY).exists();
            ensure!(is_free, "{} has a CA already: give another directory by --ca", ca.display());
            Issuer::load_or_create(ca.clone(), &name)?;
            tell(&format!(
                "The CA's certificate is {}. Keep {CA_KEY} secret.",
                quoted(ca.join(CA))
            ));
            Ok(())
        }
        CertificatesCommand::Issue(holder) => {
            issue::run(&layout, &ca, &authority()?, holder, format).await
        }
        CertificatesCommand::Revoke(it) => revoke::run(&layout, &authority()?, &it, format).await,
    }
}
