//! The model: each part's CPU grows in proportion to the rate, and shards share the load evenly.
//! Shards, routers and gateways can be added. The HF chain and a relay must each cope alone.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde::Serialize;
use tributary_client::Parameters;
use tributary_ledger::limits::{CHAINS_MAX, ROWS_MAX, UNSEALED_MAX};

use super::arguments::SizeArguments;
use super::costs::Costs;

/// One chain is the HF chain.
const SHARDS_MAX: u64 = CHAINS_MAX as u64 - 1;
const DAY_SECONDS: f64 = 86_400.0;
const MIB: f64 = 1_048_576.0;

// Bytes, as in the tables of docs/operate/sizing.md.
const ACCOUNT_MEMORY: f64 = 184.0;
const ID_MEMORY: f64 = 32.0;
const KEY_MEMORY: f64 = 13.4;
const UNSEALED_MEMORY: f64 = 244.0;
const NODE_MEMORY: f64 = 600.0 * MIB;
const KEY_DISK: f64 = 71.0;
const REFUNDED_DISK: f64 = 155.0;
const LOG_DISK: f64 = 860.0 * MIB;
const PAYMENT_IN_BLOCK: f64 = 190.0;
const PAYMENT_ALONE_IN_BLOCK: f64 = 950.0;
const KEY_IN_BLOCK: f64 = 30.0;
const PROOF_IN_BLOCK: f64 = 800.0;
/// A node that catches up from a snapshot holds the old and the new state.
const MEMORY_COPIES: f64 = 2.0;
const DISK_COPIES: f64 = 3.0;

/// The names of the fields are those of the JSON.
#[derive(Debug, Default, Serialize)]
pub struct Plan {
    pub shards: u64,
    pub routers: Option<u64>,
    pub gateways: Option<u64>,
    /// What the CPU allows. A load test shows this rate.
    pub payments_per_second: u64,
    /// What the ledger's limits allow too.
    pub sustained_payments_per_second: u64,
    pub limited_by: &'static str,
    /// The rate that each measured part allows.
    pub limits: Rates,
    /// At the target, or else at the sustained rate, like the next two.
    pub replica_memory_bytes: u64,
    pub replica_disk_bytes: u64,
    pub replica_disk_bytes_per_day: u64,
    pub notes: Vec<String>,
}

type Rates = BTreeMap<&'static str, u64>;

impl Plan {
    pub fn of(costs: &Costs, target: &SizeArguments) -> Result<Self> {
        let busy = f64::from(target.cpu_percent) / 100.0;
        let rate = |cores: f64, cost: Option<f64>| cost.map(|cost| cores * busy / cost);
        // A thread takes at most what its process does.
        let of_shard = measured(&[
            ("shard_cpu", rate(target.shard_cores, Some(costs.shard))),
            ("shard_thread", rate(1.0, costs.shard_thread.or(Some(costs.shard)))),
        ]);
        let shared = measured(&[
            ("hf_cpu", rate(target.other_cores, costs.hf)),
            ("hf_thread", rate(1.0, costs.hf_thread.or(costs.hf))),
            ("relay_cpu", rate(target.other_cores, costs.relay)),
        ]);
        let entries = [&costs.keys, &costs.refunded];
        let stored = measured(&entries.map(|it| (it.limit.name, it.rate_max())));
        let shards = shards(target, lowest(&of_shard).min(lowest(&stored)))?;
        let (most, part) = lowest(&shared);
        ensure!(
            target.tps.is_none_or(|tps| tps <= most),
            "{part} allows about {most} payments a second, however many shards there are. \
             Settlement costs less per payment at a higher rate, with fewer merchants or with a \
             longer interval: measure such a load, or use faster machines"
        );
        let of_all = |(part, rate): (&'static str, u64)| (part, rate.saturating_mul(shards));
        let mut limits: Rates = of_shard.into_iter().map(of_all).chain(shared).collect();
        let wanted = target.tps.unwrap_or(lowest(&limits).0);
        let mut count = |part: &'static str, cost: Option<f64>| {
            let each = whole(rate(target.other_cores, cost)?).max(1);
            let count = wanted.div_ceil(each).max(1);
            limits.insert(part, each.saturating_mul(count));
            Some(count)
        };
        let routers = count("router_cpu", costs.router);
        let gateways = count("gateway_cpu", costs.gateway);
        let mut plan = Self { shards, routers, gateways, ..Self::default() };
        plan.payments_per_second = lowest(&limits).0;
        limits.extend(stored.into_iter().map(of_all));
        (plan.sustained_payments_per_second, plan.limited_by) = lowest(&limits);
        plan.limits = limits;
        plan.notes.clone_from(&costs.notes);
        if let Some(full) = entries.iter().find(|it| it.limit.name == plan.limited_by) {
            let (counted, advice) = (full.limit.counted, full.limit.advice);
            plan.notes.push(format!("the limit on {counted} is the tested cluster's. {advice}"));
        }
        if shards > 1 && shards == target.accounts.div_ceil(ROWS_MAX as u64) {
            plan.notes.push(format!("the accounts alone take {shards} shards"));
        }
        plan.add_storage(costs, target);
        Ok(plan)
    }

    fn add_storage(&mut self, costs: &Costs, target: &SizeArguments) {
        let share = |total: u64| total as f64 / self.shards as f64;
        let rate = share(target.tps.unwrap_or(self.sustained_payments_per_second));
        let ids = rate * Parameters::default().id_window_back_ms as f64 / 1_000.0;
        let (keys, refunded) = (costs.keys.kept(rate), costs.refunded.kept(rate));
        let unsealed = keys.min(UNSEALED_MAX as f64) + refunded.min(UNSEALED_MAX as f64);
        let state =
            share(target.accounts) * ACCOUNT_MEMORY + ids * ID_MEMORY + unsealed * UNSEALED_MEMORY;
        let in_block = PAYMENT_IN_BLOCK
            + costs.blocks.unwrap_or(0.0) * (PAYMENT_ALONE_IN_BLOCK - PAYMENT_IN_BLOCK)
            + costs.keys.per_payment * KEY_IN_BLOCK
            + costs.refunded.per_payment * PROOF_IN_BLOCK;
        self.replica_memory_bytes =
            whole(MEMORY_COPIES * (state + keys * KEY_MEMORY + NODE_MEMORY));
        self.replica_disk_bytes =
            whole(DISK_COPIES * state + keys * KEY_DISK + refunded * REFUNDED_DISK + LOG_DISK);
        self.replica_disk_bytes_per_day = whole(rate * DAY_SECONDS * in_block);
    }
}

/// `part` limits one shard to the rate `each`.
fn shards(target: &SizeArguments, (each, part): (u64, &str)) -> Result<u64> {
    ensure!(each > 0, "{part} allows a shard less than one payment a second");
    let (accounts, for_accounts) = (target.accounts, target.accounts.div_ceil(ROWS_MAX as u64));
    let available = target.shards.unwrap_or(SHARDS_MAX);
    ensure!(available <= SHARDS_MAX, "a cluster has at most {SHARDS_MAX} shards");
    ensure!(
        for_accounts <= available,
        "{accounts} accounts take {for_accounts} shards of {ROWS_MAX} each, more than {available}"
    );
    let Some(tps) = target.tps else { return Ok(available) };
    let for_rate = tps.div_ceil(each);
    ensure!(
        for_rate <= SHARDS_MAX,
        "{tps} payments a second take {for_rate} shards, because {part} allows each {each}. A \
         cluster has at most {SHARDS_MAX}"
    );
    Ok(for_rate.max(for_accounts))
}

fn measured(rates: &[(&'static str, Option<f64>)]) -> Rates {
    rates.iter().filter_map(|&(part, rate)| Some((part, whole(rate?)))).collect()
}

fn lowest(rates: &Rates) -> (u64, &'static str) {
    rates.iter().map(|(part, rate)| (*rate, *part)).min().unwrap_or((u64::MAX, "nothing"))
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn whole(number: f64) -> u64 {
    number.round() as u64
}
