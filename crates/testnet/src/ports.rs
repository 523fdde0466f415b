//! Ports for programs that must be told their address before they start.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{self as unix, UnixDatagram};

use anyhow::{Context as _, Result};

/// The tests of deployment take lower ports. Local clusters and the kernel choose higher ones.
const PORTS: Range<u16> = 15_400..16_384;

/// An address on loopback that is free for TCP and UDP. No other call returns it, in any process,
/// until this process ends.
pub fn reserve_address() -> Result<SocketAddr> {
    let mut ports = PORTS.map(|_| rand::random_range(PORTS));
    ports.find_map(|port| reserve(port).ok()).context("no port is free on loopback")
}

fn reserve(port: u16) -> io::Result<SocketAddr> {
    let name = unix::SocketAddr::from_abstract_name(format!("tributary-test-port-{port}"))?;
    let reservation = UnixDatagram::bind_addr(&name)?;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    TcpListener::bind(address)?;
    UdpSocket::bind(address)?;
    // The kernel frees the name when the process ends.
    std::mem::forget(reservation);
    Ok(address)
}
