//! The server to which the gateways deliver a webhook, in batches.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};
use serde_json::Value;

use super::shop::text;

/// It serves until the program ends.
#[derive(Clone)]
pub struct Receiver {
    pub address: SocketAddr,
    is_failing: Arc<AtomicBool>,
    /// By the event's id, because delivery is at least once: a payment's id, status and amount.
    events: Arc<Mutex<BTreeMap<String, String>>>,
}

impl Receiver {
    pub fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let receiver = Self { address, is_failing: Arc::default(), events: Arc::default() };
        let accepting = receiver.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let serving = accepting.clone();
                std::thread::spawn(move || {
                    // A killed gateway breaks its connection. A lost event shows in the end.
                    if let Err(error) = stream.map_err(Into::into).and_then(|it| serving.serve(it))
                    {
                        eprintln!("a delivery has failed: {error:#}");
                    }
                });
            }
        });
        Ok(receiver)
    }

    /// While it fails, it answers 503 and keeps nothing.
    pub fn set_failing(&self, is_failing: bool) {
        self.is_failing.store(is_failing, Ordering::Relaxed);
    }

    /// The final events so far.
    pub fn events(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.events.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, stream: TcpStream) -> Result<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let head = (&mut stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty());
            let length = |line: String| line.strip_prefix("content-length: ")?.parse().ok();
            let Some(length) = head.filter_map(length).last() else { return Ok(()) };
            let mut body = vec![0; length];
            stream.read_exact(&mut body)?;
            let reply: &[u8] = if self.is_failing.load(Ordering::Relaxed) {
                b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n"
            } else {
                self.keep(&serde_json::from_slice(&body)?)?;
                b"HTTP/1.1 204 No Content\r\n\r\n"
            };
            stream.get_mut().write_all(reply)?;
        }
    }

    fn keep(&self, batch: &Value) -> Result<()> {
        let events = batch["events"].as_array().context("a batch has no events")?;
        for event in events.iter().filter(|event| event["type"] != "payment.pending") {
            let [id, status, amount] =
                ["id", "status", "amount"].map(|it| text(&event["data"], it));
            let payment = format!("{} {} {}", id?, status?, amount?);
            self.events().insert(text(event, "id")?.to_owned(), payment);
        }
        Ok(())
    }
}
