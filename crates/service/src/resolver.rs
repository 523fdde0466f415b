//! Looks up host names again and again, each on a thread of its own: a name server that hangs holds
//! up nothing else. While a name has no answer, its last address stays in use.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs as _};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use crate::address::Address;

/// Stands for a host name that has had no address yet. Nothing can be sent to port 0.
pub const UNRESOLVED: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);
/// From the answer for a name to the next question.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(3);

type Found = io::Result<Vec<IpAddr>>;

#[derive(Debug)]
pub(crate) struct Resolver {
    hosts: BTreeMap<String, Host>,
    look_up: fn(&str) -> Found,
    interval: Duration,
}

#[derive(Debug, Default)]
struct Host {
    ip: Option<IpAddr>,
    has_failed: bool,
    answered_at: Option<Instant>,
    lookup: Option<Receiver<Found>>,
}

impl Resolver {
    pub const fn new() -> Self {
        Self { hosts: BTreeMap::new(), look_up: ask_system, interval: LOOKUP_INTERVAL }
    }

    /// Starts the lookups that are due, and takes the answers that come within `wait`. Returns whether
    /// an address has changed.
    pub fn update(&mut self, names: &BTreeSet<&str>, wait: Duration) -> bool {
        self.hosts.retain(|name, _| names.contains(name.as_str()));
        for name in names {
            let host = self.hosts.entry((*name).to_owned()).or_default();
            let is_due = host.answered_at.is_none_or(|at| at.elapsed() >= self.interval);
            if is_due && host.lookup.is_none() {
                host.lookup = Some(start(self.look_up, name));
            }
        }
        let deadline = Instant::now() + wait;
        self.hosts
            .iter_mut()
            .fold(false, |changed, (name, host)| host.take(name, deadline) || changed)
    }

    pub fn resolve(&self, address: &Address) -> SocketAddr {
        match address {
            Address::Ip(address) => *address,
            Address::Named { host, port } => {
                let ip = self.hosts.get(host).and_then(|host| host.ip);
                ip.map_or(UNRESOLVED, |ip| (ip, *port).into())
            }
        }
    }
}

impl Host {
    /// Of several addresses, the one in use stays.
    fn take(&mut self, name: &str, deadline: Instant) -> bool {
        let Some(lookup) = &self.lookup else { return false };
        let found = match lookup.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(found) => found,
            Err(RecvTimeoutError::Timeout) => return false,
            Err(RecvTimeoutError::Disconnected) => Err(io::Error::other("its lookup did not run")),
        };
        (self.lookup, self.answered_at) = (None, Some(Instant::now()));
        let chosen = found.and_then(|all| {
            let kept = self.ip.filter(|ip| all.contains(ip));
            let first = all.into_iter().find(IpAddr::is_ipv4);
            kept.or(first).ok_or_else(|| io::Error::other("it has no IPv4 address"))
        });
        let (had_failed, before) = (self.has_failed, self.ip);
        self.has_failed = chosen.is_err();
        match chosen {
            Ok(ip) if had_failed || before.is_some_and(|before| before != ip) => {
                tracing::info!("the host name {name} now stands for {ip}");
                self.ip = Some(ip);
            }
            Ok(ip) => self.ip = Some(ip),
            Err(_) if had_failed => {}
            Err(error) => tracing::warn!("cannot look up the host name {name}: {error}"),
        }
        self.ip != before
    }
}

fn start(look_up: fn(&str) -> Found, name: &str) -> Receiver<Found> {
    let ((sender, receiver), name) = (mpsc::sync_channel(1), name.to_owned());
    // The send fails if the name is no longer wanted. Without a thread, the receiver tells of it.
    let ask = move || drop(sender.send(look_up(&name)));
    drop(std::thread::Builder::new().name("lookup".to_owned()).spawn(ask));
    receiver
}

fn ask_system(name: &str) -> Found {
    Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    static ANSWER: Mutex<&[&str]> = Mutex::new(&[]);

    #[test]
    fn a_name_follows_its_address_and_outlasts_its_name_server() {
        let look_up =
            |_: &str| Ok(ANSWER.lock().unwrap().iter().map(|it| it.parse().unwrap()).collect());
        let mut resolver = Resolver { look_up, interval: Duration::ZERO, ..Resolver::new() };
        let mut check = |answer, has_changed, expected: &str| {
            *ANSWER.lock().unwrap() = answer;
            assert_eq!(resolver.update(&["bravo"].into(), Duration::from_secs(60)), has_changed);
            assert_eq!(resolver.resolve(&"bravo:7".parse().unwrap()).to_string(), expected);
        };
        check(&["::1"], false, "0.0.0.0:0");
        check(&["::1", "127.0.0.2"], true, "127.0.0.2:7");
        check(&["127.0.0.3", "127.0.0.2"], false, "127.0.0.2:7");
        check(&[], false, "127.0.0.2:7");
        check(&["127.0.0.3"], true, "127.0.0.3:7");
        let hangs = ANSWER.lock().unwrap();
        assert!(!resolver.update(&["bravo"].into(), Duration::ZERO));
        drop(hangs);
    }
}
