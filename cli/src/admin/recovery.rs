//! `recovery`: takes one machine through a restore, and keeps the list of what people must still do.
//!
//! The reasons are in docs/internals/design/recovery.md#guided-recovery.

mod barrier;
mod done;
pub mod machine;
pub mod record;
pub mod rehearse;
mod start;
pub mod tasks;

use anyhow::Result;
use clap::Subcommand;
use tributary_service::runtime::spawn_blocking;

use crate::cluster::layout::Layout;
use crate::output::Format;

#[derive(Debug, Subcommand)]
pub enum RecoveryCommand {
    /// Stop this machine, restore it from a backup, and start it. Later payments may be lost.
    ///
    /// Run it as root on every machine, and repeat it after any failure. Old node data are kept.
    /// Without arguments, it only prints the steps.
    Start(Box<start::StartArguments>),
    /// Mark tasks as done after a restore. `status` lists the open ones.
    Done {
        /// The finished tasks.
        #[arg(required = true, value_name = "TASK")]
        tasks: Vec<tasks::Task>,
        /// Mark them even if their checks fail.
        #[arg(long)]
        anyway: bool,
    },
}

pub async fn run(layout: Layout, command: RecoveryCommand, format: Format) -> Result<()> {
    match command {
        RecoveryCommand::Start(it) => {
            spawn_blocking(move || start::run(&layout, &it, format)).await?
        }
        RecoveryCommand::Done { tasks, anyway } => {
            Box::pin(done::run(&layout, &tasks, anyway)).await
        }
    }
}
