//! Layer 7: the relay. It carries proved messages between chains.
//!
//! ```text
//!  source chain ──Outgoing (long poll)──▶ ChannelRelay ──▶ destination ──Deliver──▶ leader
//!                                             ▲                                       │
//!                                             └──────── number of last message ◀──────┘
//! ```
//!
//! A channel carries the messages from one chain to another. A delivery has the next messages of a
//! channel and their proof.
//!
//! A relay needs no trust and has no durable state. The validators of the source chain prove every
//! message. The destination chain verifies it during execution and accepts each message once. So a
//! relay may be killed at any time, and any number may run. A relay with a higher rank first waits
//! a little, and delivers only what the others have not.
//!
//! [`relay`] starts one [`channel_relay`] for each channel. It asks the source chain for messages
//! ([`chain_client`]), checks them ([`verify`]), and passes them to [`destination`], which sends
//! them to the destination chain. [`cursor`] is what the destination has already, [`health`] has
//! the metrics. The channels of a chain share their polls (`source`) and their reads of cursors.
//!
//! Acknowledgements travel the same way. Every delivery states how many messages its source has
//! received. A delivery without messages is only an acknowledgement.
//!
//! [`cursor`]: tributary_decisions::relay::cursor
//! [`verify`]: tributary_decisions::relay::verify

pub mod relay;

pub mod channel_relay;
mod channels;

pub mod destination;
mod source;

pub mod chain_client;

pub mod config;
pub mod health;
pub mod program;

pub use config::RelayConfig;
pub use relay::{LoadedConfig, Relay, StartError};
