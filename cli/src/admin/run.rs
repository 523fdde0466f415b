//! `run`: one process of a cluster.

use std::process::ExitCode;

use clap::Subcommand;
use tributary_host::program::{NodeArgs, main_of};
use tributary_service::ServiceArgs;
use tributary_service::topology::NodeRole;

#[derive(Debug, Subcommand)]
pub enum Role {
    /// Host replicas of user chains.
    ShardNode(NodeArgs),
    /// Host a replica of the HF chain.
    HfAggregator(NodeArgs),
    /// Take payments from an institution's front-ends to their chains.
    Router(ServiceArgs),
    /// Carry proved messages between the chains of a cluster.
    Relay(ServiceArgs),
    /// Execute the certified blocks of all chains again, answer reads, and write the warehouse.
    Observer(ServiceArgs),
    /// Serve the HTTP API for one institution.
    Gateway(ServiceArgs),
}

/// Runs the process until it ends.
pub fn run(role: &Role) -> ExitCode {
    match role {
        Role::ShardNode(arguments) => main_of(NodeRole::ShardNode, arguments),
        Role::HfAggregator(arguments) => main_of(NodeRole::HfAggregator, arguments),
        Role::Router(arguments) => tributary_router::program::main_of(arguments),
        Role::Gateway(arguments) => {
            tributary_gateway::program::main_of(arguments, tributary_pages::routes)
        }
        Role::Observer(arguments) => tributary_observer::program::main_of(arguments),
        Role::Relay(arguments) => tributary_relay::program::main_of(arguments),
    }
}
