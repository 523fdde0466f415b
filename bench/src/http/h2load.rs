//! Rows `h2`: keyed payments by HTTP/2, with `h2load`.

use std::fs;
use std::net::TcpListener;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use xtask::command;

use super::new_bodies::Bodies;
use super::{BATCHES, Gateway, SINGLES, TURNS, Work, load, money_of_users, without};
use crate::cluster::CANONICAL;
use crate::load::{Load, Prepared, Workbench};
use crate::steps::median;

/// The requests under way are spread over these.
const CONNECTIONS: usize = 4;
/// A turn ends after a count of requests, so that the books can be checked exactly.
const LOADS: [(&str, Work, usize); 2] =
    [("h2.single", SINGLES, 150_000), ("h2.batch", BATCHES, 48)];

pub fn missing(_: &Workbench) -> Option<String> {
    without("h2load")
}

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let (mut prepared, load) = (bench.new_cluster(CANONICAL)?, load(bench, BATCHES, 1, "h2"));
    bench.open(&mut prepared, &load)?;
    let gateway = Gateway::start(&prepared)?;
    gateway.learn_names(&load)?;
    for (row, work, requests) in LOADS {
        let rates = (0..TURNS).map(|_| run(&gateway, &prepared, &load, work, requests));
        let rates = rates.collect::<Result<Vec<_>>>()?;
        bench.figures.set(row, median(rates.clone()), format!("{rates:.0?}"));
    }
    Ok(())
}

/// Returns the payments per second. Fails unless the books show exactly the payments that were sent.
fn run(
    gateway: &Gateway,
    prepared: &Prepared,
    load: &Load,
    (size, at_once): Work,
    requests: usize,
) -> Result<f64> {
    let bodies = Arc::new(Bodies::new(load.accounts, load.merchants, size));
    let file = prepared.cluster.directory().join("body.json");
    fs::write(&file, bodies.make())?;
    let proxy = TcpListener::bind("127.0.0.1:0")?;
    let mut h2load = command::program("h2load");
    h2load.arg(format!("--requests={requests}")).arg(format!("--clients={CONNECTIONS}"));
    h2load.arg(format!("--max-concurrent-streams={}", at_once / CONNECTIONS));
    h2load.arg(format!("--header=authorization: Bearer {}", gateway.key));
    h2load.args(["--header=content-type: application/json", "--connection-inactivity-timeout=20"]);
    h2load.arg("--data").arg(file).arg(format!("http://{}/v1/payments", proxy.local_addr()?));
    for _ in 0..CONNECTIONS {
        let (proxy, bodies) = (proxy.try_clone()?, Arc::clone(&bodies));
        let address = gateway.url.trim_start_matches("http://").to_owned();
        std::thread::spawn(move || {
            if let Err(error) = proxy.accept().and_then(|it| bodies.forward(&it.0, &address)) {
                eprintln!("a connection of h2load: {error}");
            }
        });
    }
    let before = money_of_users(prepared)?;
    let output = command::read(&mut h2load)?;
    ensure!(number_before(" 2xx", &output)? == requests as f64, "requests failed:\n{output}");
    let (sent, paid) = ((requests * size) as f64, before - money_of_users(prepared)?);
    ensure!(paid == sent, "{sent} payments were sent, but {paid} were paid");
    Ok(number_before(" req/s", &output)? * size as f64)
}

fn number_before(word: &str, output: &str) -> Result<f64> {
    let number = output.split_once(word).and_then(|it| it.0.rsplit(' ').next()?.parse().ok());
    number.with_context(|| format!("h2load tells no{word}:\n{output}"))
}
