//! A round uses each feature once. Its commands are sometimes killed, and repeated until they succeed.
//! Every round moves the same amounts, so the final balances show whether a step was lost or doubled.
//! Its three parts run at the same time, and two of them share the customers acme and dora.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::{Features, chain_of, name_on};
use crate::commands::{Commands, Kills, wait_until};
use crate::holders::INSTITUTION;

/// Longer than any fault lasts, except a wrong clock.
pub(super) const STEP_WITHIN: Duration = Duration::from_secs(300);
const REQUEST_WITHIN: Duration = Duration::from_secs(20);
/// More than a block's time can differ from that of a payment which it executes.
const CLOCK_MARGIN: Duration = Duration::from_secs(3_600);
/// How many of the last rounds are looked up in the gateway's index.
const INDEXED_ROUNDS: usize = 20;

const BETWEEN_MEMBERS: &str = "\
clearing cover {second} --add 10.10 --currency CHF --key cover-{n}
pay bea {first}/cafe 10.00 --key cafe-{n} --fee-max 0.10 --cluster {second}
clearing close {n} --currency CHF
records add contract-{n} warrant.txt --needs {second}
records confirm {first}/contract-{n} warrant.txt --cluster {second}";
const BY_COURT: &str = "--document warrant.txt --sign-with judge.key";

/// What each round gives these merchants, in minor units.
const RECEIVED: [(&str, u64); 5] =
    [("cafe", 1_000), ("fees", 10), ("supplier", 410), ("bistro", 4_000), ("web", 800)];
/// What each round takes from these customers, and their directories for `--cluster`.
const PAID: [(&str, &str, u64); 4] = [
    ("bea", INSTITUTION, 1_010),
    ("erin", INSTITUTION, 400),
    ("acme", ".", 500),
    ("dora", ".", 1_010),
];
const OPENING: u64 = 100_000_000;

/// One thread's share of a round.
struct Part<'a> {
    features: &'a Features<'a>,
    commands: Commands<'a>,
    number: u64,
    step_within: Duration,
}

impl Part<'_> {
    fn between_members(mut self) -> Result<()> {
        for line in BETWEEN_MEMBERS.lines() {
            self.step(line)?;
        }
        let quote = self.step("quote erin {first}/bistro --receive 40.00 --cluster {second}")?;
        self.step(&format!(
            "pay --quote {} --key bistro-{{n}} --cluster {{second}}",
            quote.trim()
        ))?;
        let quota = 100_000 + self.number;
        let id =
            self.field(&format!("propose -- quotas set {{second}} --per-second {quota}"), "id")?;
        self.step(&format!("approve {id} --cluster {{second}}")).map(drop)
    }

    fn under_orders(mut self) -> Result<()> {
        self.step(&format!("orders block dora --amount 1.00 --id hold-{{n}} {BY_COURT}"))?;
        wait_until("the gateway pays", self.step_within, || {
            self.features.pay_by_http(self.number)
        })?;
        let id = self.field("withdrawals create --customer dora 1.00 --key bank-{n}", "id")?;
        self.step(&format!("withdrawals return {id}"))?;
        self.refused("pay dora web 60.00 --key large-{n}", "policy_refused")?;
        self.step(&format!("orders lift dora hold-{{n}} --id free-{{n}} {BY_COURT}"))?;
        self.step(&format!("orders seize acme 3.00 --to web --id case-{{n}} {BY_COURT}")).map(drop)
    }

    /// A new customer's limit has room for one payment. A transfer that another chain refuses must
    /// neither use up that room nor cost a fee.
    fn at_limit(mut self) -> Result<()> {
        let Features { client, frozen, .. } = self.features;
        let other = chain_of(client, frozen)?;
        let name = name_on(client, &format!("lim-{}", self.number), |chain| chain != other)?;
        self.step(&format!("accounts open {name} --currency GBP"))?;
        self.step(&format!("accounts level {name} 2"))?;
        self.step(&format!("pay dora {name} 5.00 --key fund-{{n}} --require-final"))?;
        self.refused(
            &format!("pay {name} {frozen} 2.00 --key frozen-{{n}}"),
            "credit_account_frozen",
        )?;
        let month = (OffsetDateTime::now_utc() - CLOCK_MARGIN).month();
        self.step(&format!("pay {name} supplier 2.00 --key within-{{n}}"))?;
        if month == (OffsetDateTime::now_utc() + self.step_within + CLOCK_MARGIN).month() {
            self.refused(&format!("pay {name} supplier 2.00 --key above-{{n}}"), "policy_refused")?;
        }
        self.step(
            "pay acme supplier 2.00 --key supplier-{n} --sign-with one.key --sign-with two.key",
        )?;
        let available = self.field(&format!("accounts show {name} --history 1"), "available")?;
        ensure!(available == "300", "{name} should have 300 available, but has {available}");
        Ok(())
    }

    fn step(&mut self, line: &str) -> Result<String> {
        let (line, deadline) = (self.filled(line), Instant::now() + self.step_within);
        Ok(self.commands.repeat(&line, &Kills::SOME, deadline)?.printed)
    }

    /// Makes a step, and returns a field of its output.
    fn field(&mut self, line: &str, name: &str) -> Result<String> {
        let shown: Value = serde_json::from_str(&self.step(&format!("--output json {line}"))?)?;
        Ok(shown[name].as_str().with_context(|| format!("no {name} in {shown}"))?.to_owned())
    }

    fn refused(&mut self, line: &str, code: &str) -> Result<()> {
        let line = self.filled(line);
        self.commands.refused(&line, code, Instant::now() + self.step_within)
    }

    /// `{n}` is the round's number, `{first}` the first institution, and `{second}` the other one.
    fn filled(&self, line: &str) -> String {
        let line = line.replace("{n}", &self.number.to_string());
        line.replace("{first}", &self.features.first).replace("{second}", INSTITUTION)
    }
}

impl Features<'_> {
    /// `faults_last` is added to the time of each step, because a wrong clock can keep a node away so long.
    pub(super) fn round(
        &self,
        commands: &mut Commands<'_>,
        number: u64,
        faults_last: Duration,
    ) -> Result<()> {
        let step_within = faults_last + STEP_WITHIN;
        let [one, two, three] = [(); 3].map(|()| Part {
            features: self,
            commands: commands.fork(),
            number,
            step_within,
        });
        std::thread::scope(|scope| {
            let others =
                [scope.spawn(|| one.between_members()), scope.spawn(|| two.under_orders())];
            three.at_limit()?;
            others.into_iter().try_for_each(|it| it.join().expect("a part of a round panicked"))
        })
    }

    fn pay_by_http(&self, number: u64) -> Result<()> {
        let payment = json!({
            "payer": "dora", "payee": "web", "amount": "500", "currency": "GBP",
            "description": format!("round {number}"),
        });
        let request = agent().post(format!("http://{}/v1/payments", self.gateway));
        let request = request.header("authorization", format!("Bearer {}", self.api_key));
        let request = request.header("idempotency-key", format!("web-{number}"));
        let paid = body(request.content_type("application/json").send(payment.to_string())?)?;
        ensure!(paid["status"] == "committed", "{paid}");
        Ok(())
    }

    /// The gateway's index has the last rounds' payments with their texts, each once and in order.
    pub(super) fn check_index(&self, rounds: u64) -> Result<()> {
        let url = format!("http://{}/v1/payments?merchant=web&status=all&limit=100", self.gateway);
        let expected: Vec<_> =
            (1..=rounds).rev().take(INDEXED_ROUNDS).map(|it| format!("round {it}")).collect();
        wait_until("the index has the last payments", STEP_WITHIN, || {
            let request =
                agent().get(&url).header("authorization", format!("Bearer {}", self.api_key));
            let page = body(request.call()?)?;
            let payments = page["data"].as_array().with_context(|| page.to_string())?;
            // Seizures and refused payments have no description.
            let texts = payments.iter().filter_map(|it| it["description"].as_str());
            ensure!(expected == texts.take(INDEXED_ROUNDS).collect::<Vec<_>>(), "{page}");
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
