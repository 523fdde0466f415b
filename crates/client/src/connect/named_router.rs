//! A router that is known by its host name.

use std::fmt;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;
use std::time::Duration;

use thiserror::Error;
use tokio::sync::{oneshot, watch};
use tributary_transport::PeerLink;
use tributary_types::is_host_name;

/// From one answer to the next question, while there is no connection. A handshake fits in between.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(3);

/// A host name and a port, such as `alpha.example:7101`.
///
/// The name is looked up again whenever there is no connection. If it has several addresses of IPv4,
/// they are tried in turn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedRouter {
    host: String,
    port: u16,
}

/// The text is no host name with a port.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("router {0:?}: write an IP address or a host name, then a colon and the port")]
pub struct NamedRouterError(String);

impl FromStr for NamedRouter {
    type Err = NamedRouterError;

    fn from_str(text: &str) -> Result<Self, NamedRouterError> {
        let named = text.rsplit_once(':').filter(|(host, _)| is_host_name(host)).and_then(
            |(host, port)| {
                Some(Self {
                    host: host.to_owned(),
                    port: port.parse().ok().filter(|port| *port != 0)?,
                })
            },
        );
        named.ok_or_else(|| NamedRouterError(text.to_owned()))
    }
}

impl fmt::Display for NamedRouter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

impl NamedRouter {
    /// Gives the link its addresses, and never ends. `failure` says why the last lookup has failed.
    pub(crate) async fn follow(self, link: PeerLink, failure: watch::Sender<Option<String>>) {
        loop {
            if !link.is_connected() {
                let found = self.look_up().await.and_then(|all| next_after(link.address(), all));
                let found = found.map(|address| link.set_address(address));
                let text = |error| format!("cannot look up the host name {}: {error}", self.host);
                failure.send_replace(found.err().map(text));
            }
            tokio::time::sleep(LOOKUP_INTERVAL).await;
        }
    }

    /// On a thread of its own: a runtime that ends would wait for a name server that hangs.
    async fn look_up(&self) -> io::Result<Vec<SocketAddr>> {
        let (Self { host, port }, (sender, found)) = (self.clone(), oneshot::channel());
        // The send fails if the client is gone.
        let ask = move || drop(sender.send((host, port).to_socket_addrs().map(Iterator::collect)));
        std::thread::Builder::new().name("lookup".to_owned()).spawn(ask)?;
        found.await.map_err(io::Error::other)?
    }
}

/// Name servers shuffle their answers, so the turns follow the order of the addresses.
fn next_after(last: SocketAddr, mut all: Vec<SocketAddr>) -> io::Result<SocketAddr> {
    all.retain(SocketAddr::is_ipv4);
    let next = all.into_iter().min_by_key(|address| (*address <= last, *address));
    next.ok_or_else(|| io::Error::other("it has no IPv4 address"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_addresses_of_a_name_take_turns() {
        let next = |last: &str, all: &[&str]| {
            let all = all.iter().map(|it| it.parse().unwrap()).collect();
            next_after(last.parse().unwrap(), all).map(|it| it.to_string()).ok()
        };
        let all = ["127.0.0.3:7", "[::1]:7", "127.0.0.2:7"];
        assert_eq!(next("0.0.0.0:0", &all).unwrap(), "127.0.0.2:7");
        assert_eq!(next("127.0.0.2:7", &all).unwrap(), "127.0.0.3:7");
        assert_eq!(next("127.0.0.3:7", &all).unwrap(), "127.0.0.2:7");
        assert_eq!(next("127.0.0.3:7", &all[..1]).unwrap(), "127.0.0.3:7");
        assert_eq!(next("127.0.0.3:7", &["[::1]:7"]), None);
    }

    #[test]
    fn typing_errors_are_no_host_names() {
        assert_eq!("a-1.example:7".parse::<NamedRouter>().unwrap().to_string(), "a-1.example:7");
        let hosts = [":7", "10.0.0.256:7", "http://a:7", "a b:7", "a..b:7", "-a:7"];
        for text in ["a", "a:", "a:0", "a:65536"].into_iter().chain(hosts) {
            assert!(text.parse::<NamedRouter>().is_err(), "{text}");
        }
    }
}
