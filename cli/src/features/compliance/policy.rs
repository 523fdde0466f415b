//! `policies`: checks, tries, publishes and releases the rules in a file, and shows what is in force.

mod change;
pub mod effects;
mod file;
mod name;
mod release;
mod show;
mod trace;
mod trial;

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Subcommand;
use tributary_client::{Client, PaymentId};

pub use self::change::apply;
use self::name::PolicyName;
pub use self::name::label;
use crate::output::Format;

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Name every mistake of a file by its line. It changes nothing.
    Check {
        /// The rules, as TOML.
        file: PathBuf,
    },
    /// Say from the warehouse whom a file would have refused, and which approvals and fees it would have demanded.
    Try(trial::TryArguments),
    /// Store a file as the next version of a policy. No account has it before its release.
    Publish(file::PublishArguments),
    /// Give a version to all accounts, or to a share of them.
    Release(release::ReleaseArguments),
    /// Take a policy from all accounts. Its versions stay.
    Withdraw {
        /// NAME, or INSTITUTION/NAME for an institution's own.
        policy: PolicyName,
    },
    /// List the policies, each with its release.
    List,
    /// Print a version as a file.
    Show {
        /// NAME@VERSION, or NAME for the newest version.
        policy: PolicyName,
    },
    /// List when a policy was published, released and withdrawn.
    History {
        /// NAME, or INSTITUTION/NAME for an institution's own.
        policy: PolicyName,
    },
    /// Show the versions that the accounts of a payment or hold were under.
    Trace {
        /// Its id.
        id: PaymentId,
    },
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: PolicyCommand,
    format: Format,
) -> Result<()> {
    match command {
        PolicyCommand::Check { file } => file::check(client, &file, format).await,
        PolicyCommand::Try(it) => trial::run(client, root, it, format).await,
        PolicyCommand::Publish(it) => file::publish(client, root, &it, format).await,
        PolicyCommand::Release(it) => release::run(client, root, &it, format).await,
        PolicyCommand::Withdraw { policy } => {
            release::withdraw(client, root, &policy, format).await
        }
        PolicyCommand::List => show::list(client, None, format).await,
        PolicyCommand::Show { policy } => show::version(client, &policy, format).await,
        PolicyCommand::History { policy } => show::history(client, &policy, format).await,
        PolicyCommand::Trace { id } => trace::run(client, root, id, format).await,
    }
}
