//! Ports of a local cluster. They are chosen when it is created. If another program uses one of
//! them at a later start, it is replaced. So a cluster's directory can be copied or kept for years.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use toml::Table;
use tributary_service::Topology;

use super::files::{PUBLIC_MODE, read, replace};
use super::layout::{INSTITUTION, Layout};
use super::members::{LocalMember, routers_of};
use super::processes::POLL;

/// Below the ports that systems give to outgoing connections. Otherwise a connection of the first
/// process could take the port of the next one.
const PORTS: RangeInclusive<u16> = 16_384..=32_767;
/// Replaces [`PORTS`]. Clusters with separate ranges cannot take the port of each other's stopped
/// or starting processes.
const PORTS_VARIABLE: &str = "TRIBUTARY_PORTS";
const PORT_TRIES_MAX: usize = 1_000;
/// How long the system may take to free the ports of a killed process.
const RELEASE_WAIT: Duration = Duration::from_secs(1);

/// Finds loopback ports that are free for UDP and TCP, in sequence from a random one. All stay
/// bound until this value is dropped, so that none is found twice.
#[derive(Default)]
pub struct FreePorts {
    assigned: Vec<u16>,
    held: Vec<(TcpListener, UdpSocket)>,
    last: Option<u16>,
}

impl FreePorts {
    /// Finds no port of this topology, even if its process is down.
    pub fn beside<A: Clone + ToString>(topology: &Topology<A>) -> Self {
        Self::without(&addresses(&mut topology.clone()))
    }

    /// The host is ignored, because loopback has several names.
    fn without(addresses: &[&mut impl ToString]) -> Self {
        let ports =
            addresses.iter().filter_map(|it| (**it).to_string().rsplit_once(':')?.1.parse().ok());
        Self { assigned: ports.collect(), ..Self::default() }
    }

    pub fn next(&mut self) -> anyhow::Result<SocketAddr> {
        let given = std::env::var_os(PORTS_VARIABLE);
        let range = given.map_or(Ok(PORTS), |text| parse_range(&text.to_string_lossy()))?;
        for _ in 0..PORT_TRIES_MAX {
            let port = match self.last {
                None => rand::random_range(range.clone()),
                Some(last) if last < *range.end() => last + 1,
                Some(_) => *range.start(),
            };
            self.last = Some(port);
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            if !self.assigned.contains(&port) && self.hold(address) {
                return Ok(address);
            }
        }
        let (first, last) = range.into_inner();
        bail!(
            "too few ports from {first} to {last} are free on loopback. Each process needs up to \
             two: set {PORTS_VARIABLE} to a larger range"
        )
    }

    /// Binds a port. Returns whether it was free.
    fn hold(&mut self, address: SocketAddr) -> bool {
        let free = TcpListener::bind(address).and_then(|tcp| Ok((tcp, UdpSocket::bind(address)?)));
        free.is_ok_and(|pair| {
            self.held.push(pair);
            true
        })
    }
}

fn parse_range(text: &str) -> anyhow::Result<RangeInclusive<u16>> {
    let range = text
        .split_once('-')
        .and_then(|(first, last)| Some(first.parse().ok()?..=last.parse().ok()?));
    range.filter(|it| !it.is_empty() && !it.contains(&0)).with_context(|| {
        format!("{PORTS_VARIABLE} is {text:?}: it must be a range of ports, such as 20000-20199")
    })
}

/// Replaces the ports of a stopped cluster that other programs use, in the topology and in the
/// files that depend on it.
pub async fn replace_taken(layout: &Layout) -> anyhow::Result<()> {
    let mut topology = Topology::load(&layout.topology())?;
    let deadline = Instant::now() + RELEASE_WAIT;
    let (mut ports, taken) = loop {
        let mut ports = FreePorts::beside(&topology);
        let all = addresses(&mut topology).into_iter();
        let taken: Vec<_> = all.map(|one| *one).filter(|one| !ports.hold(*one)).collect();
        if taken.is_empty() {
            return Ok(());
        }
        if Instant::now() > deadline {
            break (ports, taken);
        }
        tokio::time::sleep(POLL).await;
    };
    for address in addresses(&mut topology).into_iter().filter(|one| taken.contains(one)) {
        let other = ports.next()?;
        tracing::info!(%address, %other, "the port is taken: another one instead");
        *address = other;
    }
    topology.validate()?;
    write_dependent_files(layout, &topology)?;
    replace(&layout.topology(), &toml::to_string_pretty(&topology)?, PUBLIC_MODE)
}

fn addresses<A>(topology: &mut Topology<A>) -> Vec<&mut A> {
    let Topology { nodes, routers, relays, observers, .. } = topology;
    let nodes = nodes.iter_mut().flat_map(|node| [&mut node.address, &mut node.http]);
    let routers = routers.iter_mut().flat_map(|router| [&mut router.address, &mut router.http]);
    let observers = observers.iter_mut().flat_map(|it| [&mut it.address, &mut it.http]);
    let relays = relays.iter_mut().map(|relay| &mut relay.http);
    nodes.chain(routers).chain(relays).chain(observers).collect()
}

/// Updates the files that repeat addresses of the topology. They are written before the topology:
/// if this is interrupted, the next start finds the same ports in use and does it again.
fn write_dependent_files(layout: &Layout, topology: &Topology) -> anyhow::Result<()> {
    for router in &topology.routers {
        let (address, http) = (router.address.to_string(), router.http.to_string());
        edit(&layout.config(&router.name), |config| {
            config.insert("listen".to_owned(), address.into());
            config.insert("http".to_owned(), http.into());
        })?;
    }
    let members = LocalMember::all(layout, topology).into_iter();
    let members = members.map(|it| (it.institution, Layout::new(&it.directory(layout))));
    members.chain([(INSTITUTION, layout.clone())]).try_for_each(|(institution, own)| {
        edit(&own.client(), |config| {
            config.insert("routers".to_owned(), routers_of(topology, institution).into());
        })
    })
}

fn edit(path: &Path, change: impl FnOnce(&mut Table)) -> anyhow::Result<()> {
    let mut table: Table =
        read(path)?.parse().with_context(|| format!("{} is not TOML", path.display()))?;
    change(&mut table);
    replace(path, &toml::to_string_pretty(&table)?, PUBLIC_MODE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_two_ascending_ports() {
        assert_eq!(parse_range("65000-65535").unwrap(), 65_000..=65_535);
        for text in ["", "20000", "0-9", "9-8", "1-65536", "a-b"] {
            assert!(parse_range(text).unwrap_err().to_string().contains(PORTS_VARIABLE), "{text}");
        }
    }

    #[test]
    fn the_port_of_a_stopped_process_is_not_free() {
        let unbound = FreePorts::default().next().unwrap();
        let last = Some(unbound.port() - 1);
        let mut ports = FreePorts {
            last,
            ..FreePorts::without(&[&mut format!("localhost:{}", unbound.port())])
        };
        assert_ne!(ports.next().unwrap(), unbound);
    }

    #[test]
    fn ports_are_found_once_each_and_not_where_others_hold_them() {
        let (mut ours, mut theirs) = (FreePorts::default(), FreePorts::default());
        let first = ours.next().unwrap();
        // One search crosses the end of the range, the other one begins just before a used port.
        (ours.last, theirs.last) = (Some(PORTS.end() - 1), Some(first.port() - 1));
        let mut found: Vec<_> = (0..20).map(|_| ours.next().unwrap().port()).collect();
        found.extend((0..20).map(|_| theirs.next().unwrap().port()));
        found.push(first.port());
        assert!(found.iter().all(|port| PORTS.contains(port)), "{found:?}");
        found.sort_unstable();
        found.dedup();
        assert_eq!(found.len(), 41);
    }
}
