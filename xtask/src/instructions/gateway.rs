//! Counts what a real gateway does for keyed payments: from the HTTP request through the SDK to the
//! router's socket, and back. The cluster behind it is not counted. Neither are the index and the pages:
//! they work by timers, so their share of a count would follow the speed of the machine.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Gateway};
use crate::command::{self, program};

/// Requests with one payment each, one after the other on one connection.
const SINGLE_PAYMENTS: u32 = 32;
/// Payments of the one request with a batch.
const BATCH_PAYMENTS: u32 = 1_024;
/// The gateway's timers add to some counts, so the lowest of this many is taken.
const ROUNDS: u32 = 9;

/// A gateway under callgrind, with a customer who has money and a merchant.
pub struct Counted {
    gateway: Gateway,
    folder: PathBuf,
    /// How many counts callgrind has written.
    dumps: u32,
    _cluster: Cluster,
}

impl Counted {
    /// `folder` must be empty.
    pub fn start(tributary: &Path, folder: &Path) -> Result<Self> {
        let mut cluster = Cluster::up(tributary, &folder.join("cluster"))?;
        let counts = format!("--callgrind-out-file={}", folder.join("counts").display());
        // The number of threads would otherwise depend on the machine.
        let under = ["env", "TOKIO_WORKER_THREADS=1", "valgrind", "--tool=callgrind"];
        let gateway = cluster.start_gateway(
            &[&under[..], &[&counts, &pipes(folder)]].concat(),
            &["--no-index", "--no-pages"],
        )?;
        let counted = Self { gateway, folder: folder.into(), dumps: 0, _cluster: cluster };
        counted.post("customers", &[json!({"name": "ann", "currency": "GBP"})])?;
        counted.post("merchants", &[json!({"name": "shop", "currency": "GBP"})])?;
        let issue = json!({
            "kind": "issue", "payee": "ann", "amount": "1000000", "currency": "GBP",
            "idempotency_key": "top-up"
        });
        counted.pay(&[issue], 1)?;
        // The first payment looks up the accounts.
        counted.pay(&payments("first", 2), 2)?;
        Ok(counted)
    }

    pub fn count(&mut self, case: &str) -> Result<u64> {
        (0..ROUNDS).try_fold(u64::MAX, |lowest, _| Ok(lowest.min(self.count_once(case)?)))
    }

    fn count_once(&mut self, case: &str) -> Result<u64> {
        let name = &self.dumps.to_string();
        let (bodies, expected) = match case {
            "single" => (payments(name, SINGLE_PAYMENTS), SINGLE_PAYMENTS),
            "batch" => (vec![payments(name, BATCH_PAYMENTS).into()], BATCH_PAYMENTS),
            _ => bail!("the gateway has no case {case}"),
        };
        self.tell_callgrind("zero")?;
        self.pay(&bodies, expected)?;
        self.tell_callgrind("dump")?;
        self.dumps += 1;
        let path = self.folder.join(format!("counts.{}", self.dumps));
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        let total = text.lines().find_map(|line| line.strip_prefix("totals: ")?.parse().ok());
        total.with_context(|| format!("{} has no total", path.display()))
    }

    fn tell_callgrind(&self, order: &str) -> Result<()> {
        let mut vgdb = program("vgdb");
        vgdb.arg(pipes(&self.folder)).arg(format!("--pid={}", self.gateway.pid)).arg(order);
        ensure!(command::succeeds(&mut vgdb), "`{}` failed", command::line(&vgdb));
        Ok(())
    }

    fn pay(&self, bodies: &[Value], expected: u32) -> Result<()> {
        let replies = self.post("payments", bodies)?;
        let paid = replies.matches(r#""status":"committed""#).count();
        ensure!(paid == expected as usize, "{paid} of {expected} were paid: {replies:.500}");
        Ok(())
    }

    /// Sends one request for each body. Returns all replies.
    fn post(&self, path: &str, bodies: &[Value]) -> Result<String> {
        let Gateway { url, key, .. } = &self.gateway;
        let mut requests = String::new();
        for (index, body) in bodies.iter().enumerate() {
            let next = if index == 0 { "" } else { "next\n" };
            let file = self.folder.join(format!("body-{index}"));
            fs::write(&file, body.to_string())?;
            writeln!(
                requests,
                "{next}url = {url}/v1/{path}\nnoproxy = 127.0.0.1\nfail-with-body\n\
                 oauth2-bearer = {key}\nheader = Content-Type:application/json\ndata = {:?}",
                format!("@{}", file.display())
            )?;
        }
        let file = self.folder.join("requests");
        fs::write(&file, requests)?;
        command::read(program("curl").args(["-sS", "--fail-early", "--config"]).arg(file))
    }
}

/// Where callgrind and `vgdb` meet.
fn pipes(folder: &Path) -> String {
    format!("--vgdb-prefix={}", folder.join("vgdb").display())
}

fn payments(name: &str, count: u32) -> Vec<Value> {
    let payment = |number| {
        json!({
            "payer": "ann", "payee": "shop", "amount": "1", "currency": "GBP",
            "idempotency_key": format!("{name}-{number}")
        })
    };
    (0..count).map(payment).collect()
}
