//! Tells systemd that the process still runs, so that it restarts a frozen one (`sd_notify(3)`).
//!
//! The process arms the watchdog itself. `WatchdogSec=` in the unit would kill a node that takes long
//! to load, and a program of an older release. Readiness plays no part: a lost quorum must not
//! restart the surviving nodes.

use std::convert::Infallible;
use std::env::var;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Once;
use std::time::Duration;

const MESSAGES_PER_LIMIT: u32 = 6;

/// Does nothing unless `NOTIFY_SOCKET` and `WATCHDOG_SECONDS` are set.
pub(crate) fn start() {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| {
        if let (Ok(name), Ok(seconds)) = (var("NOTIFY_SOCKET"), var("WATCHDOG_SECONDS"))
            && let Err(error) = spawn(&name, &seconds)
        {
            tracing::warn!("the watchdog is off despite WATCHDOG_SECONDS={seconds}: {error}");
        }
    });
}

fn spawn(name: &str, seconds: &str) -> io::Result<()> {
    let seconds = seconds.parse::<u32>().map_err(io::Error::other)?;
    if seconds > 0 {
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        tokio::spawn(feed(socket, address(name)?, Duration::from_secs(seconds.into())));
    }
    Ok(())
}

fn address(name: &str) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = name.strip_prefix('@') {
        use std::os::linux::net::SocketAddrExt as _;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(name)
}

async fn feed(socket: UnixDatagram, to: SocketAddr, limit: Duration) -> Infallible {
    let message = format!("WATCHDOG_USEC={}\nWATCHDOG=1", limit.as_micros());
    let mut has_failed = false;
    loop {
        let sent = socket.send_to_addr(message.as_bytes(), &to);
        if !has_failed && let Err(error) = &sent {
            tracing::warn!("cannot reach systemd's watchdog: {error}");
        }
        has_failed = sent.is_err();
        tokio::time::sleep(limit / MESSAGES_PER_LIMIT).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_watchdog_is_armed_and_fed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("notify");
        let (systemd, name) =
            (tokio::net::UnixDatagram::bind(&path).unwrap(), path.to_str().unwrap());
        spawn(name, "soon").unwrap_err();
        spawn(name, "0").unwrap();
        spawn(name, "1").unwrap();
        for _ in 0..2 {
            let mut buffer = [0; 64];
            let length = systemd.recv(&mut buffer).await.unwrap();
            assert_eq!(&buffer[..length], b"WATCHDOG_USEC=1000000\nWATCHDOG=1");
        }
    }
}
