//! The main function of the programs that host replicas. They differ in the kind of chains that
//! they host.

use std::process::ExitCode;

use clap::{Args as _, Command, FromArgMatches as _};
use tributary_service::args::{exit, quoted};
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::keys::without_pin;
use tributary_service::topology::NodeRole;
use tributary_service::{ServiceArgs, own_address, runtime, settings, telemetry, wall_clock};
use tributary_transport::topology::ask_once;

use crate::error::StartError;
use crate::node::checked::Checked;
use crate::node::config::NodeConfig;
use crate::node::host::Host;
use crate::node::survey::create_data;
use crate::node::{measure, rebuild};

/// The command line of such a program.
#[derive(Debug, Clone, clap::Args)]
pub struct NodeArgs {
    #[command(flatten)]
    service: ServiceArgs,
    /// Makes the data directory, then exits; without one the node does not start
    #[arg(long, value_name = "FOR", conflicts_with = "check")]
    create_data: Option<Origin>,
}

/// The main function of a program that only hosts replicas. `program` has its name and says what it
/// does.
#[must_use]
#[inline]
pub fn main_of_program(role: NodeRole, program: Command) -> ExitCode {
    let arguments = NodeArgs::augment_args(Command::default());
    let program = program.version(env!("CARGO_PKG_VERSION")).args(arguments.get_arguments());
    match NodeArgs::from_arg_matches(&program.get_matches()) {
        Ok(arguments) => main_of(role, &arguments),
        Err(error) => error.exit(),
    }
}

/// Runs such a program until it ends. The topology must give the node this role. The exit status is
/// 0 after an orderly stop; else one sentence goes to standard error.
#[must_use]
#[inline]
pub fn main_of(role: NodeRole, arguments: &NodeArgs) -> ExitCode {
    let name = role.to_string();
    let sentence = |error: Box<dyn std::error::Error>| match error.downcast_ref::<StartError>() {
        Some(StartError::DataDir(DataDirError::Missing(_))) => {
            let command = replacement_command(&name, &arguments.service);
            format!(
                "{error} If the disk is lost, run `{command}` as the node's user. Only a node that \
                 has never run takes `new` instead"
            )
        }
        _ => error.to_string(),
    };
    exit(&name, run(role, arguments).map_err(sentence))
}

fn replacement_command(role: &str, ServiceArgs { config, set, .. }: &ServiceArgs) -> String {
    let mut command = data_dir::replacement_command(role, config);
    command.extend(set.iter().map(|it| format!(" --set {}", quoted(without_pin(it)))));
    command
}

#[inline]
fn run(role: NodeRole, arguments: &NodeArgs) -> Result<(), Box<dyn std::error::Error>> {
    tributary_service::shutdown::survive_hangups()?;
    telemetry::install_logs()?;
    let config: NodeConfig = settings::load(&arguments.service)?;
    if !arguments.service.check && arguments.create_data.is_none() {
        let tls = &config.tls;
        own_address::find(
            &config.topology,
            &config.name,
            &config.genesis,
            |genesis, others, known| {
                ask_once([&tls.ca, &tls.certificate, &tls.key], genesis, others.sources(), known)
            },
        )?;
    }
    let checked = Checked::load(config, role)?;
    let data_dir = &checked.config.data_dir;
    if let Some(origin) = arguments.create_data {
        return Ok(runtime::builder().build()?.block_on(create_data(&checked, origin))?);
    }
    if arguments.service.check {
        data_dir::check_cluster(data_dir, &checked.cluster.hash)?;
        if !data_dir::rebuild::is_wanted(data_dir, wall_clock())? {
            data_dir::check(data_dir).map_err(StartError::from)?;
        }
        return Ok(());
    }
    settings::log_effective(&checked.config);
    let metrics = telemetry::install_metrics()?;
    telemetry::describe_metrics(measure::HELP);
    measure::start_counters();
    let (node, data_dir) = (checked.node.clone(), data_dir.clone());
    match Host::start(checked, Some(metrics.clone())) {
        Err(error) if error.is_damage() => {
            runtime::builder()
                .build()?
                .block_on(rebuild::wait(&node, &data_dir, &error, metrics))?;
        }
        started => started?.run()?,
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_for_an_empty_disk_repeats_settings_but_no_pin() {
        let set = vec!["validator_seed=pkcs11:id=a?pin-value=4711".into(), "data_dir=/b".into()];
        let arguments = ServiceArgs { config: "node.toml".into(), set, check: false };
        let command = replacement_command("shard-node", &arguments);
        assert!(command.contains("data_dir=/b") && !command.contains("4711"), "{command}");
    }
}
