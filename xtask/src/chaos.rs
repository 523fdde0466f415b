//! `cargo xtask chaos`: builds all programs and starts `chaos` of `tests/`. That injects faults
//! into a cluster under load and checks what its clients saw.

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use crate::command::target_dir;
use crate::{command, needs};

#[derive(Args)]
pub struct Options {
    /// Minutes of faults
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// Seed for faults and payments
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of user chains at the beginning
    #[arg(long, default_value_t = 3)]
    chains: u16,
    /// Make the pauses of the clients so many times as long, for a small or busy machine
    #[arg(long, default_value_t = 1)]
    calm: u32,
    /// Connect processes by UNIX sockets, which cannot lose packets
    #[arg(long)]
    shortcuts: bool,
    /// Add chains, split, move and drain them, and replace validators during the faults
    #[arg(long)]
    operator: bool,
    /// Begin with version 5 of the rules, and upgrade them during the faults
    #[arg(long)]
    upgrade: bool,
    /// With bft, chains have four validators, and one node runs twice with the same keys [default: raft]
    #[arg(long, value_parser = ["raft", "bft"], conflicts_with = "upgrade")]
    engine: Option<String>,
    /// Also use a charter, clearing, policies, exchanges, an observer, a backup, a gateway and more
    #[arg(long, conflicts_with = "upgrade")]
    features: bool,
    /// Begin with a copy of this stopped local cluster, such as one of an earlier release
    #[arg(long, value_name = "DIR", conflicts_with_all = ["upgrade", "chains"])]
    stored: Option<PathBuf>,
}

/// Builds and runs `chaos`. Fails if the cluster does not recover or a check fails.
pub fn run(options: &Options) -> Result<()> {
    needs::provide("chaos")?;
    if !needs::system::is_root() {
        println!("chaos leaves out lost packets and full disks: they need root");
    }
    command::run(&mut command::cargo(["build", "--release", "--locked", "--workspace", "--bins"]))?;
    let (minutes, seed) = (options.minutes.to_string(), options.seed.to_string());
    let mut chaos = command::program(target_dir()?.join("release").join("chaos"));
    chaos
        .args(["--minutes", &minutes, "--seed", &seed, "--calm", &options.calm.to_string()])
        .args(options.features.then_some("--features"))
        .args(options.engine.iter().flat_map(|engine| ["--engine", engine]))
        .args(options.operator.then_some("--operator"))
        .args(options.upgrade.then_some("--upgrade"));
    // With these options, other commands start processes, and could cure a lasting fault first.
    if !options.operator && !options.features {
        chaos.args(["--lasting", &usize::MAX.to_string()]);
    }
    match &options.stored {
        Some(directory) => chaos.arg("--stored").arg(std::path::absolute(directory)?),
        None => chaos.args(["--chains", &options.chains.to_string()]),
    };
    command::run(if options.shortcuts { chaos.arg("--shortcuts") } else { &mut chaos })
}
