//! Ports for programs that must be told their address before they start.
//!
//! They lie outside the default ranges of `cluster up` and of the kernel's ephemeral ports. So a
//! port stays free while its program starts or is down.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::{Range, RangeInclusive};

use anyhow::{Result, bail};

use crate::Reservation;

const SINGLE_PORTS: Range<u16> = 10_000..16_384;
const CLUSTER_PORTS: RangeInclusive<u16> = 61_056..=65_535;
const PORTS_PER_CLUSTER: u16 = 128;
/// Relative to `deploy init --port`, in the order of [`ROLES`](crate::ROLES).
const QUIC_OFFSETS: [u16; 3] = [0, 1, 100];
pub(crate) const HTTP_OFFSETS: [u16; 4] = [1_000, 1_001, 1_100, 1_200];

/// An address on loopback that is free for TCP and UDP. No other call returns it, in any process,
/// until this process ends.
pub fn reserve_address() -> Result<SocketAddr> {
    Ok((Ipv4Addr::LOCALHOST, reserve_pattern(&[0])?).into())
}

/// Like [`reserve_address`], for all ports of a machine. Returns the value for `deploy init --port`.
pub fn reserve_machine_ports() -> Result<u16> {
    reserve_pattern(&[&QUIC_OFFSETS[..], &HTTP_OFFSETS].concat())
}

/// Returns a value for `TRIBUTARY_PORTS` that no other call returns while the reservation exists.
pub fn reserve_cluster_ports() -> Result<(String, Reservation)> {
    for first in CLUSTER_PORTS.step_by(PORTS_PER_CLUSTER.into()) {
        let range = format!("{first}-{}", first + (PORTS_PER_CLUSTER - 1));
        if let Some(reservation) = Reservation::try_new(&format!("ports-{range}"))? {
            return Ok((range, reservation));
        }
    }
    bail!("all port ranges for clusters are reserved")
}

fn reserve_pattern(offsets: &[u16]) -> Result<u16> {
    for first in SINGLE_PORTS.map(|_| rand::random_range(SINGLE_PORTS)) {
        let all: Result<Option<Vec<_>>> = offsets.iter().map(|it| reserve(first + it)).collect();
        if let Some(reservations) = all? {
            std::mem::forget(reservations);
            return Ok(first);
        }
    }
    bail!("no port is free on loopback")
}

fn reserve(port: u16) -> Result<Option<Reservation>> {
    let address = (Ipv4Addr::LOCALHOST, port);
    let is_free = || TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok();
    let reservation = Reservation::try_new(&format!("port-{port}"))?;
    Ok(reservation.filter(|_| SINGLE_PORTS.contains(&port) && is_free()))
}
