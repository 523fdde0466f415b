//! Sends keyed payments by HTTP/2, with `h2load`.

use std::fs;
use std::net::TcpListener;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use xtask::command;

use super::new_bodies::Bodies;
use super::{Gateway, Work, money_of_users};
use crate::load::{Load, Prepared};

/// The requests under way are spread over these.
const CONNECTIONS: usize = 4;

/// Returns the payments per second. Fails unless the books show exactly the payments that were sent.
pub fn run(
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
