//! Counts what a real gateway does for keyed payments: from the HTTP request through the SDK to the
//! router's socket, and back. The cluster behind it is not counted. Neither are the index and the pages:
//! they work by timers, so their share of a count would follow the speed of the machine.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use serde_json::{Value, json};

use super::callgrind::Callgrind;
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
    callgrind: Callgrind,
    /// Numbers the rounds, so that each has new idempotency keys.
    round: u32,
}

impl Counted {
    pub fn start(cluster: &mut Cluster, folder: &Path) -> Result<Self> {
        let callgrind = Callgrind::new(folder, "gateway");
        let gateway = cluster.start_gateway(&callgrind.runner(), &["--no-index", "--no-pages"])?;
        let counted = Self { gateway, folder: folder.into(), callgrind, round: 0 };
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
        (0..ROUNDS).try_fold(u64::MAX, |lowest, _| Ok(lowest.min(self.count_rounds(case, 1)?)))
    }

    /// Counts several rounds of a case together.
    pub fn count_rounds(&mut self, case: &str, rounds: u32) -> Result<u64> {
        self.callgrind.take(self.gateway.pid)?;
        for _ in 0..rounds {
            self.round += 1;
            let name = &self.round.to_string();
            match case {
                "single" => self.pay(&payments(name, SINGLE_PAYMENTS), SINGLE_PAYMENTS)?,
                "batch" => self.pay(&[payments(name, BATCH_PAYMENTS).into()], BATCH_PAYMENTS)?,
                _ => bail!("the gateway has no case {case}"),
            }
        }
        self.callgrind.take(self.gateway.pid)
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

fn payments(name: &str, count: u32) -> Vec<Value> {
    let payment = |number| {
        json!({
            "payer": "ann", "payee": "shop", "amount": "1", "currency": "GBP",
            "idempotency_key": format!("{name}-{number}")
        })
    };
    (0..count).map(payment).collect()
}
