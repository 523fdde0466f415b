//! Gives each request of `h2load` payments of its own.
//!
//! `h2load` sends one body again and again, and all but the first would be replays. So its
//! connections pass through this proxy, which overwrites each body with a new one of the same
//! length. Frames, headers and replies stay as they are. The proxy's CPU counts against the result.

use std::collections::HashMap;
use std::io::{self, BufRead as _, BufReader, BufWriter, Cursor, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};

const PREFACE_BYTES: usize = 24;
const FRAME_HEADER_BYTES: usize = 9;
const DATA_FRAME: u8 = 0;
const END_STREAM: u8 = 1;
const BUFFER_BYTES: usize = 256 << 10;
/// The numbers of keys all have as many digits as this one.
const FIRST_KEY: usize = 1_000_000_000_000;
/// This prime visits every account, in no order that a cache could use.
const STEP: usize = 48_271;

/// No key is used twice in a run.
static NEXT_KEY: AtomicUsize = AtomicUsize::new(FIRST_KEY);

/// Makes bodies of one length, with keyed payments of 1 between the load test's accounts.
pub struct Bodies {
    /// For each payer, what follows the key.
    ends: Vec<String>,
    payments: usize,
}

impl Bodies {
    pub fn new(accounts: usize, merchants: usize, payments: usize) -> Self {
        let end = |payer, payee| {
            let parties = format!(r#""payer":"loadtest-u{payer}","payee":"loadtest-m{payee}""#);
            format!(r#"",{parties},"amount":"1","currency":"GBP"}}"#)
        };
        let width = end(accounts - 1, merchants - 1).len();
        let padded = |index| format!("{:width$}", end(index * STEP % accounts, index % merchants));
        Self { ends: (0..accounts).map(padded).collect(), payments }
    }

    pub fn make(&self) -> String {
        let (first, mut body) =
            (NEXT_KEY.fetch_add(self.payments, Ordering::Relaxed), String::new());
        for key in first..first + self.payments {
            let end = &self.ends[key % self.ends.len()];
            body += &format!(r#"{{"idempotency_key":"order-{key}{end},"#);
        }
        body.pop();
        if self.payments == 1 { body } else { format!("[{body}]") }
    }

    /// Serves one connection of `h2load` until it ends.
    pub fn forward(&self, client: &TcpStream, gateway: &str) -> io::Result<()> {
        let gateway = &TcpStream::connect(gateway)?;
        client.set_nodelay(true).and(gateway.set_nodelay(true))?;
        std::thread::scope(|scope| {
            let replies = scope.spawn(|| {
                let mut replies = BufReader::with_capacity(BUFFER_BYTES, gateway);
                io::copy(&mut replies, &mut { client })
            });
            let requests = self.rewrite(client, gateway).and(gateway.shutdown(Shutdown::Write));
            requests.and(replies.join().expect("copying does not panic")).map(drop)
        })
    }

    fn rewrite(&self, from: impl Read, to: impl Write) -> io::Result<()> {
        let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
        let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
        let (mut preface, mut header) = ([0; PREFACE_BYTES], [0; FRAME_HEADER_BYTES]);
        from.read_exact(&mut preface).and_then(|()| to.write_all(&preface))?;
        // A frame's length has 24 bits.
        let (mut buffer, mut unfinished) = (vec![0; 1 << 24], HashMap::new());
        while !from.fill_buf()?.is_empty() {
            from.read_exact(&mut header)?;
            let [high, middle, low, kind, flags, stream @ ..] = header;
            let payload = &mut buffer[..u32::from_be_bytes([0, high, middle, low]) as usize];
            from.read_exact(payload)?;
            if kind == DATA_FRAME {
                let begun = if unfinished.is_empty() { None } else { unfinished.remove(&stream) };
                let mut body = begun.unwrap_or_else(|| Cursor::new(self.make()));
                body.read_exact(payload)?;
                if flags & END_STREAM == 0 {
                    unfinished.insert(stream, body);
                }
            }
            to.write_all(&header).and_then(|()| to.write_all(payload))?;
            if from.buffer().is_empty() {
                to.flush()?;
            }
        }
        to.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::Value;

    use super::*;

    #[test]
    fn interleaved_requests_get_whole_bodies_with_new_keys() {
        let (bodies, mut sent) = (Bodies::new(1_000, 20, 2), vec![0; PREFACE_BYTES]);
        let length = u8::try_from(bodies.make().len()).unwrap();
        let frames = [(1, 10, 0), (3, length, END_STREAM), (1, length - 10, END_STREAM)];
        let [start, other, end] = frames.map(|(stream, bytes, flags)| {
            sent.extend([0, 0, bytes, DATA_FRAME, flags, 0, 0, 0, stream]);
            sent.extend(vec![b'x'; bytes.into()]);
            sent.len() - usize::from(bytes)..sent.len()
        });
        let mut got = Vec::new();
        bodies.rewrite(&sent[..], &mut got).unwrap();
        let both = [[&got[start], &got[end]].concat(), got[other].to_vec()];
        let payments = both.iter().flat_map(|it| serde_json::from_slice::<Vec<Value>>(it).unwrap());
        let keys: BTreeSet<_> = payments.map(|it| it["idempotency_key"].to_string()).collect();
        assert_eq!((keys.len(), got.len()), (4, sent.len()));
    }
}
