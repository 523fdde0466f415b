//! Locks that hold across all threads and processes of this machine, and leave no file behind.

use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use anyhow::{Context as _, Result};

/// An abstract UNIX socket. The kernel frees its name when it is dropped or its process ends.
#[derive(Debug)]
pub struct Reservation {
    _socket: UnixDatagram,
}

impl Reservation {
    /// Returns `None` while another reservation has this name.
    pub fn try_new(name: &str) -> Result<Option<Self>> {
        let address = SocketAddr::from_abstract_name(format!("tributary-test-{name}"))?;
        match UnixDatagram::bind_addr(&address) {
            Ok(socket) => Ok(Some(Self { _socket: socket })),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot reserve {name}")),
        }
    }
}
