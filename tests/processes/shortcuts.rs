//! Processes on the same machine connect by UNIX sockets, also after a restart, unless
//! `--no-shortcuts` is set.

use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_service::Topology;

use crate::cluster::{Cluster, wait_until};

/// How long peers may take to connect.
const CONNECTED_WITHIN: Duration = Duration::from_secs(60);
/// Two sockets each for the two other nodes, the router and the relay.
const SOCKETS_OF_A_NODE_MIN: usize = 8;
/// The state of a connected socket in `/proc/net/unix`.
const CONNECTED: &str = "03";

#[test]
fn processes_on_one_machine_connect_by_unix_sockets_unless_disabled() {
    for (options, are_taken) in [(&[][..], true), (&["--no-shortcuts"], false)] {
        let options = [&["--chains", "1", "--relays", "1"], options].concat();
        let cluster = Cluster::up(&options);
        let topology = Topology::load(&cluster.path().join("topology.toml")).expect("topology");
        let node = &topology.nodes[0];
        let name = format!("@tributary:node/{}@{}", node.name, node.address.port());
        if !are_taken {
            // The node is ready, so its peers are connected by QUIC.
            assert_eq!(sockets(&name), 0);
            continue;
        }
        let all_connect = || sockets(&name) >= SOCKETS_OF_A_NODE_MIN;
        wait_until("peers connect by UNIX sockets", CONNECTED_WITHIN, all_connect);
        let killed = cluster.pid(&node.name);
        cluster.signal(&node.name, Signal::SIGKILL);
        wait_until("the node runs again", CONNECTED_WITHIN, || cluster.pid(&node.name) != killed);
        wait_until("peers connect by UNIX sockets again", CONNECTED_WITHIN, all_connect);
    }
}

/// Number of connected sockets with this name in the abstract namespace.
fn sockets(name: &str) -> usize {
    let table = std::fs::read_to_string("/proc/net/unix").expect("/proc/net/unix");
    let is_connected = |line: &&str| {
        let columns: Vec<_> = line.split_ascii_whitespace().collect();
        columns.get(5) == Some(&CONNECTED) && columns.last() == Some(&name)
    };
    table.lines().filter(is_connected).count()
}
