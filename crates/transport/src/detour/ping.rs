//! Tests one way to a listener, without a connection.
//!
//! A ping is a packet of a QUIC version that does not exist. Every listener, also a released one,
//! answers with the versions that it knows and repeats the packet's connection id (RFC 9000, section
//! 6.1). Each way has a random id, so a node on one way cannot answer for another.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use super::lock;

/// Every path carries datagrams of this size, and listeners answer no shorter ping.
pub(super) const DATAGRAM_BYTES_MIN: u16 = 1_200;
/// A long header, a reserved version, no destination id, and the length of the source id.
const PING_HEAD: [u8; 7] = [0xc0, 0x1a, 0x2a, 0x3a, 0x4a, 0, 8];
/// After the first byte: version 0, and the length of the id.
const ANSWER_HEAD: [u8; 5] = [0, 0, 0, 0, 8];

type Id = [u8; 8];

/// For each ping of an endpoint, whether an answer has come.
#[derive(Debug, Default, Clone)]
pub(super) struct Answers(Arc<Mutex<HashMap<Id, bool>>>);

pub(super) struct Ping {
    id: Id,
    answers: Answers,
}

impl Answers {
    pub fn new_ping(&self) -> Ping {
        let id = rand::random();
        lock(&self.0).insert(id, false);
        Ping { id, answers: self.clone() }
    }

    /// Takes any datagram.
    pub fn note(&self, datagram: &[u8]) {
        let id = datagram.get(1..).and_then(|it| it.strip_prefix(&ANSWER_HEAD)?.first_chunk());
        if let Some(id) = id {
            lock(&self.0).entry(*id).and_modify(|is_answered| *is_answered = true);
        }
    }
}

impl Ping {
    pub fn datagram(&self) -> Bytes {
        let mut datagram = [&PING_HEAD[..], &self.id].concat();
        datagram.resize(DATAGRAM_BYTES_MIN.into(), 0);
        datagram.into()
    }

    /// Whether an answer has come since the last call.
    pub fn take_answer(&self) -> bool {
        lock(&self.answers.0).insert(self.id, false) == Some(true)
    }
}

impl Drop for Ping {
    fn drop(&mut self) {
        lock(&self.answers.0).remove(&self.id);
    }
}
