//! A network with delay, loss, limited bandwidth and cuts, for tests and benchmarks. It consists of
//! UDP proxies on loopback, so it needs no privileges. [`Site`] runs a cluster of several machines on it.
//!
//! ```text
//! process on machine 0 ──▶ proxy ── link 0 → 1 ──▶ process on machine 1
//!                      ◀──       ◀─ link 1 → 0 ───
//! ```
//!
//! Like Ethernet, it drops packets above 1,500 bytes. Like a strict firewall, it passes no ICMP.
//! Probes and metrics use TCP, and go around it.
//!
//! [`Postgres`] is a private database server for the same tests and benchmarks, and [`S3Server`] a
//! private object store. [`shifted_clock`] lets programs run at another time.

mod clock;
mod cpu;
mod link;
mod network;
mod ports;
mod postgres;
mod process;
mod reservation;
mod s3;
mod site;
mod socket;

pub use clock::{FAKETIME_LIBRARY, faketime_library, shifted_clock};
pub use cpu::{cpu_time, idle_time};
pub use link::{Bottleneck, Conditions, Link, Traffic};
pub use network::Network;
pub use ports::{reserve_address, reserve_cluster_ports, reserve_machine_ports};
pub use postgres::Postgres;
pub use process::has_ended;
pub use reservation::Reservation;
pub use s3::S3Server;
pub use site::{Engine, ROLES, Site};
