//! An address as an operator writes it: an IP address or a host name, and a port.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::is_host_name;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Address {
    Ip(SocketAddr),
    /// The host is in lower case.
    Named {
        host: String,
        port: u16,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is no address: write an IP address or a host name, then a colon and the port")]
pub struct AddressError(String);

impl Address {
    #[must_use]
    pub fn host(&self) -> Host {
        Host(self.with_port(0))
    }

    #[must_use]
    pub const fn ip(&self) -> Option<IpAddr> {
        match self {
            Self::Ip(address) => Some(address.ip()),
            Self::Named { .. } => None,
        }
    }

    #[must_use]
    pub fn host_name(&self) -> Option<&str> {
        match self {
            Self::Ip(_) => None,
            Self::Named { host, .. } => Some(host),
        }
    }

    #[must_use]
    pub const fn port(&self) -> u16 {
        match self {
            Self::Ip(address) => address.port(),
            Self::Named { port, .. } => *port,
        }
    }

    #[must_use]
    pub fn with_port(&self, port: u16) -> Self {
        match self {
            Self::Ip(address) => Self::Ip((address.ip(), port).into()),
            Self::Named { host, .. } => Self::Named { host: host.clone(), port },
        }
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let named = || {
            let (host, port) = text.rsplit_once(':').filter(|(host, _)| is_host_name(host))?;
            Some(Self::Named { host: host.to_ascii_lowercase(), port: port.parse().ok()? })
        };
        text.parse().map(Self::Ip).ok().or_else(named).ok_or_else(|| AddressError(text.to_owned()))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ip(address) => address.fmt(f),
            Self::Named { host, port } => write!(f, "{host}:{port}"),
        }
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self::Ip(address)
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        address.to_string()
    }
}

impl TryFrom<String> for Address {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Self, AddressError> {
        text.parse()
    }
}

/// An IPv4 address or a host name, without a port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Host(Address);

impl Host {
    pub fn parse(text: &str) -> Result<Self, String> {
        let address = format!("{text}:0").parse().ok();
        let address = address
            .filter(|it: &Address| it.host_name().is_some() || text.parse::<Ipv4Addr>().is_ok());
        address
            .map(Self)
            .ok_or_else(|| "expected an IPv4 address or a host name, without a port".to_owned())
    }

    pub fn with_port(&self, port: u16) -> Address {
        self.0.with_port(port)
    }

    /// Whether it can be the address of one machine.
    pub fn is_reachable(&self) -> bool {
        let ip = String::from(self.clone()).parse::<Ipv4Addr>();
        !ip.is_ok_and(|ip| ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast())
    }
}

impl TryFrom<String> for Host {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl From<Host> for String {
    fn from(host: Host) -> Self {
        match host.0 {
            Address::Ip(address) => address.ip().to_string(),
            Address::Named { host, .. } => host,
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&String::from(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ip_addresses_and_host_names_are_read_and_typing_errors_are_not() {
        for text in ["10.0.0.1:7001", "[::1]:80", "bravo:1", "node-2.bank.example.:7001"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        assert_eq!("Bravo:1".parse::<Address>().unwrap().host_name(), Some("bravo"));
        let long = format!("{}:1", "a".repeat(64));
        let wrong = ["bravo", ":1", "a:", "a:65536", "10.0.0.256:1", "10.1:1", "a..b:1", "a\"b:1"];
        for text in wrong.into_iter().chain(["-a:1", "http://a:1", "a b:1", &long]) {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
