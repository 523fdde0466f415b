//! A round uses each feature once. Its commands are sometimes killed, and repeated until they succeed.
//! Every round moves the same amounts, so the final balances show whether a step was lost or doubled.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::Features;
use crate::commands::{Commands, Kills, wait_until};
use crate::holders::INSTITUTION;

/// Longer than any fault lasts, except a wrong clock.
pub(super) const STEP_WITHIN: Duration = Duration::from_secs(300);
const REQUEST_WITHIN: Duration = Duration::from_secs(20);

/// `{n}` is the round's number, `{first}` the first institution, and `{second}` the other one.
const STEPS: &str = "\
clearing cover {second} --add 10.10 --currency CHF --key cover-{n}
pay bea {first}/cafe 10.00 --key cafe-{n} --fee-max 0.10 --cluster {second}
clearing close {n} --currency CHF
pay acme supplier 2.00 --key supplier-{n} --sign-with one.key --sign-with two.key
orders seize carl 3.00 --to seized --id case-{n} --document warrant.txt --sign-with judge.key
records add contract-{n} warrant.txt --needs {second}
records confirm {first}/contract-{n} warrant.txt --cluster {second}";

/// What each round gives these merchants, in minor units.
const RECEIVED: [(&str, u64); 6] = [
    ("cafe", 1_000),
    ("fees", 10),
    ("supplier", 200),
    ("seized", 300),
    ("bistro", 4_000),
    ("web", 500),
];
/// What each round takes from these customers, and their directories for `--cluster`.
const PAID: [(&str, &str, u64); 5] = [
    ("bea", INSTITUTION, 1_010),
    ("erin", INSTITUTION, 400),
    ("acme", ".", 200),
    ("carl", ".", 300),
    ("wendy", ".", 500),
];
const OPENING: u64 = 100_000_000;

impl Features<'_> {
    /// `faults_last` is added to the time of each step, because a wrong clock can keep a node away so long.
    pub(super) fn round(
        &self,
        commands: &mut Commands<'_>,
        number: u64,
        faults_last: Duration,
    ) -> Result<()> {
        let mut step = |line: &str| -> Result<String> {
            let line = line.replace("{n}", &number.to_string()).replace("{first}", &self.first);
            let deadline = Instant::now() + faults_last + STEP_WITHIN;
            Ok(commands
                .repeat(&line.replace("{second}", INSTITUTION), &Kills::SOME, deadline)?
                .printed)
        };
        for line in STEPS.lines() {
            step(line)?;
        }
        let quote = step("quote erin {first}/bistro --receive 40.00 --cluster {second}")?;
        step(&format!("pay --quote {} --key bistro-{{n}} --cluster {{second}}", quote.trim()))?;
        let quota = 100_000 + number;
        let proposal =
            step(&format!("--output json propose -- quotas set {{second}} --per-second {quota}"))?;
        let proposal: Value = serde_json::from_str(&proposal)?;
        let id = proposal["id"].as_str().context("the proposal has no id")?;
        step(&format!("approve {id} --cluster {{second}}"))?;
        wait_until("the gateway pays", faults_last + STEP_WITHIN, || self.pay_by_http(number))
    }

    fn pay_by_http(&self, number: u64) -> Result<()> {
        let payment = json!({
            "payer": "wendy", "payee": "web", "amount": "500", "currency": "GBP",
            "description": format!("round {number}"),
        });
        let request = agent().post(format!("http://{}/v1/payments", self.gateway));
        let request = request.header("authorization", format!("Bearer {}", self.api_key));
        let request = request.header("idempotency-key", format!("web-{number}"));
        let paid = body(request.content_type("application/json").send(payment.to_string())?)?;
        ensure!(paid["status"] == "committed", "{paid}");
        Ok(())
    }

    /// The gateway's index has the last round's payment with its text, and no later one.
    pub(super) fn check_index(&self, rounds: u64) -> Result<()> {
        let url = format!("http://{}/v1/payments?merchant=web&status=all&limit=1", self.gateway);
        wait_until("the index has the last payment", STEP_WITHIN, || {
            let request =
                agent().get(&url).header("authorization", format!("Bearer {}", self.api_key));
            let page = body(request.call()?)?;
            ensure!(page["data"][0]["description"] == format!("round {rounds}"), "{page}");
            Ok(())
        })
    }

    pub(super) fn check_balances(&self, rounds: u64) -> Result<()> {
        let cluster = self.cluster;
        cluster.run("merchants list --settled")?;
        for (name, each) in RECEIVED {
            let shown = cluster.json(&format!("merchants show {name}"))?;
            let expected = (rounds * each).to_string();
            ensure!(shown["merchant"]["balance"] == expected, "{name} is due {expected}: {shown}");
        }
        for (name, directory, each) in PAID {
            let shown = cluster.json(&format!("accounts show {name} --cluster {directory}"))?;
            let expected = (OPENING - rounds * each).to_string();
            ensure!(shown["balance"] == expected, "{name} should have {expected}: {shown}");
        }
        let positions = cluster.json(&format!("clearing positions --cluster {INSTITUTION}"))?;
        let (own, debt) = (&positions[0], (rounds * 1_010).to_string());
        let is_right = own["cover"] == debt && own["position"] == format!("-{debt}");
        ensure!(is_right, "cover and debt should be {debt}: {positions}");
        Ok(())
    }
}

fn agent() -> ureq::Agent {
    let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    config.timeout_global(Some(REQUEST_WITHIN)).build().into()
}

fn body(mut response: ureq::http::Response<ureq::Body>) -> Result<Value> {
    Ok(serde_json::from_slice(&response.body_mut().read_to_vec()?)?)
}
