//! Payments without a pause by clients of both versions, and a check that the cluster has each of
//! them exactly once.
//!
//! Each importer imports one small file after the other. An import succeeds only if every payment
//! of its file is confirmed. Beside them a load generator makes transfers between chains and
//! refunds that wait for money, and checks the books after each run.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use super::release::Programs;
use crate::cluster::{scratch, shown, wait_until};
use crate::data::{Totals, parse_merchants, write};

/// Payments of one file.
const ROWS: usize = 200;
/// Customers of one importer.
const CUSTOMERS: usize = 16;
/// Merchants that all importers share.
const MERCHANTS: usize = 5;
/// One row of so many is a refund.
const REFUND_INTERVAL: usize = 8;
/// How long a client may take for [`ROUNDS_PER_STEP`] files while processes are restarted.
const STEP_WITHIN: Duration = Duration::from_secs(60);
/// Files that each client finishes before the next step: the last one began after the step before.
const ROUNDS_PER_STEP: usize = 2;
/// What a load generator does in a round. All use the same accounts.
const GENERATED: [&str; 16] = [
    "--duration",
    "1",
    "--rate",
    "300",
    "--accounts",
    "200",
    "--merchants",
    "5",
    "--refund-percent",
    "20",
    "--cross-chain-percent",
    "30",
    "--lag-probes",
    "0",
    "--signed",
    "institution",
];

/// What importers paid: references of confirmed payments by customer, and totals by merchant.
#[derive(Debug, Default)]
struct Paid {
    references: BTreeMap<String, Vec<String>>,
    totals: Totals,
}

/// Clients that work until they are stopped.
pub struct Load {
    directory: PathBuf,
    clients: Vec<Client>,
    stop: Arc<AtomicBool>,
}

struct Client {
    name: &'static str,
    rounds: Arc<AtomicUsize>,
    thread: Option<JoinHandle<Paid>>,
}

impl Load {
    /// Starts an importer and a load generator of each version for the cluster in `directory`.
    pub fn start(directory: &Path, released: &Programs, today: &Programs) -> Self {
        let (clients, stop) = (Vec::new(), Arc::default());
        let mut load = Self { directory: directory.to_owned(), clients, stop };
        load.add("old", released, import);
        load.add("new", today, import);
        load.add("old-load", released, generate);
        load.add("new-load", today, generate);
        load
    }

    fn add(&mut self, name: &'static str, programs: &Programs, work: fn(&Worker, &mut Paid)) {
        let rounds = Arc::new(AtomicUsize::new(0));
        let worker = Worker {
            name,
            programs: programs.clone(),
            files: client_files(&self.directory),
            rounds: Arc::clone(&rounds),
            stop: Arc::clone(&self.stop),
        };
        let thread = std::thread::spawn(move || {
            let mut paid = Paid::default();
            while !worker.stop.load(Ordering::Relaxed) {
                work(&worker, &mut paid);
                worker.rounds.fetch_add(1, Ordering::Relaxed);
            }
            paid
        });
        self.clients.push(Client { name, rounds, thread: Some(thread) });
    }

    /// Waits until every client has finished a round that began after this call.
    pub fn wait_for_payments(&self) {
        let rounds = |client: &Client| client.rounds.load(Ordering::Relaxed);
        let before: Vec<_> = self.clients.iter().map(rounds).collect();
        for (client, before) in self.clients.iter().zip(before) {
            wait_until(&format!("payments of {}", client.name), STEP_WITHIN, || {
                let is_alive = client.thread.as_ref().is_some_and(|thread| !thread.is_finished());
                assert!(is_alive, "{} failed", client.name);
                rounds(client) >= before + ROUNDS_PER_STEP
            });
        }
    }

    /// Stops all clients, then checks that the cluster has every confirmed payment exactly once.
    pub fn finish(mut self, readers: [&Programs; 2]) {
        self.stop.store(true, Ordering::Relaxed);
        let mut paid = Paid::default();
        for client in &mut self.clients {
            let thread = client.thread.take().expect("taken once");
            let more = thread.join().unwrap_or_else(|_| panic!("{} failed", client.name));
            println!("{}: {:?} rounds", client.name, client.rounds);
            paid.references.extend(more.references);
            for (merchant, (received, refunded)) in more.totals {
                let totals = paid.totals.entry(merchant).or_default();
                *totals = (totals.0 + received, totals.1 + refunded);
            }
        }
        for reader in readers {
            reader.run(&self.directory, &["books"]);
            let merchants = ["--output", "csv", "merchants", "--settled"];
            let found = parse_merchants(&reader.run(&self.directory, &merchants));
            for (merchant, totals) in &paid.totals {
                assert_eq!(found.get(merchant), Some(totals), "{merchant}");
            }
        }
        for (customer, references) in &mut paid.references {
            references.sort_unstable();
            let found = self.history(readers[1], customer);
            assert_eq!(&found, references, "payments of {customer}");
        }
    }

    /// References of all committed payments and refunds of a customer, sorted.
    fn history(&self, reader: &Programs, customer: &str) -> Vec<String> {
        let all = u32::MAX.to_string();
        let account = reader.json(&self.directory, &["account", customer, "--history", &all]);
        let history = account["history"].as_array().expect("a list").iter();
        let wanted = history.filter(|entry| {
            entry["payment"]["kind"] != "issue" && entry["receipt"]["code"] == "committed"
        });
        let reference =
            |entry: &serde_json::Value| entry["payment"]["reference"].as_str().map(str::to_owned);
        let mut found: Vec<_> = wanted.map(|entry| reference(entry).expect("a text")).collect();
        found.sort_unstable();
        found
    }
}

impl Drop for Load {
    /// After a failed check: leaves no client behind.
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for client in &mut self.clients {
            if let Some(thread) = client.thread.take() {
                // It may have failed too, and has said so.
                thread.join().ok();
            }
        }
    }
}

/// A folder with the client's files of a cluster and an import journal of its own.
fn client_files(directory: &Path) -> tempfile::TempDir {
    let files = scratch();
    for name in ["client.toml", "genesis.json", "ca", "front-end", "keys"] {
        symlink(directory.join(name), files.path().join(name)).expect("linked");
    }
    files
}

struct Worker {
    name: &'static str,
    programs: Programs,
    files: tempfile::TempDir,
    rounds: Arc<AtomicUsize>,
    stop: Arc<AtomicBool>,
}

impl Worker {
    /// Runs a program that must succeed.
    fn run(&self, program: &str, arguments: &[&str]) -> Output {
        let mut command = self.programs.command(program, self.files.path(), arguments);
        let output = command.output().expect("the program runs");
        assert!(output.status.success(), "{}: {}", self.name, self.programs.failure(&output));
        output
    }
}

/// Imports one file. Everything in it must be confirmed.
fn import(worker: &Worker, paid: &mut Paid) {
    let (name, round) = (worker.name, worker.rounds.load(Ordering::Relaxed));
    let mut rows = String::new();
    for row in 0..ROWS {
        let customer = format!("{name}-c{}", (row * 7 + round) % CUSTOMERS);
        let merchant = format!("shared-{}", (row + round) % MERCHANTS);
        let reference = format!("{name}-{round}-{row}");
        let amount = 1 + (row * 31 + round * 17) % 900;
        let totals = paid.totals.entry(merchant.clone()).or_default();
        if row % REFUND_INTERVAL == 0 {
            totals.1 += amount as u128;
            rows += &format!("{reference},t,{merchant},{customer},{amount},GBP,refund\n");
        } else {
            totals.0 += amount as u128;
            rows += &format!("{reference},t,{customer},{merchant},{amount},GBP,payment\n");
        }
        paid.references.entry(customer).or_default().push(reference);
    }
    let file = worker.files.path().join("payments.csv");
    write(&file, &rows);
    let output = worker.run("tributary", &["--output", "json", "import", shown(&file)]);
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(report["outcomes"]["committed"], ROWS, "{report}");
}

/// Opens accounts in the first round, and pays with them in all.
fn generate(worker: &Worker, _: &mut Paid) {
    worker.run("loadtest", &GENERATED);
}
