//! A webhook with batches catches up with a load. Its receiver delays each reply by one round trip.

use std::collections::HashSet;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::sync::mpsc::{self, Sender};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::{ACCOUNTS, Gateway};
use crate::cluster::CANONICAL;
use crate::load::{Load, Workbench};

const ROUND_TRIP: Duration = Duration::from_millis(50);
const BATCH_SIZE: usize = 1_000;
const DELIVERY_WAIT: Duration = Duration::from_secs(60);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let (rate, accounts) = if bench.scale.is_quick { ("1000", 1_000) } else { ("10000", ACCOUNTS) };
    let load = Load { accounts, ..bench.load("webhooks", &["--rate", rate]) };
    let mut prepared = bench.new_cluster(CANONICAL)?;
    bench.open(&mut prepared, &load)?;
    let gateway = Gateway::with(&prepared, "admin,read", &["--allow-webhooks", "127.0.0.1/32"])?;
    let start = serde_json::from_slice::<serde_json::Value>(
        &gateway.ask("/v1/events?from=now", None)?,
    )?["cursor"]
        .take();
    bench.run_load(&mut prepared, &load)?;

    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    let (sender, batches) = mpsc::channel();
    std::thread::spawn(move || receive(&listener, &sender).inspect_err(|it| eprintln!("{it:#}")));
    let begin = Instant::now();
    let webhook = json!({"url": url, "after": start, "batch_size": BATCH_SIZE});
    gateway.ask("/v1/webhooks", Some(webhook.to_string()))?;
    let (mut ids, mut requests) = (HashSet::new(), 0);
    while (ids.len() as f64) < prepared.payments {
        let missing = || format!("only {} of {} events came", ids.len(), prepared.payments);
        let body = batches.recv_timeout(DELIVERY_WAIT).with_context(missing)?;
        for id in event_ids(&body) {
            ensure!(ids.insert(id.to_owned()), "the event {id} came twice");
        }
        requests += 1;
    }
    let note = format!("{} events in {requests} requests", ids.len());
    bench.figures.set("webhooks", ids.len() as f64 / begin.elapsed().as_secs_f64(), note);
    Ok(())
}

/// To parse the JSON would take the gateway's cores.
fn event_ids(batch: &str) -> impl Iterator<Item = &str> {
    batch.split(r#""id":"evt_"#).skip(1).filter_map(|rest| rest.split('"').next())
}

fn receive(listener: &TcpListener, batches: &Sender<String>) -> Result<()> {
    loop {
        let mut stream = BufReader::new(listener.accept()?.0);
        loop {
            let head = (&mut stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty());
            let length = |line: String| line.strip_prefix("content-length: ")?.parse().ok();
            let Some(length) = head.filter_map(length).last() else { break };
            let mut body = vec![0; length];
            stream.read_exact(&mut body)?;
            std::thread::sleep(ROUND_TRIP);
            stream.get_mut().write_all(b"HTTP/1.1 204 No Content\r\n\r\n")?;
            batches.send(String::from_utf8(body)?)?;
        }
    }
}
