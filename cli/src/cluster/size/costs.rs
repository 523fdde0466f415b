//! What one payment takes of each part of a cluster, according to load tests.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tributary_chain::message::STATEMENT_ROWS_MAX;
use tributary_client::Parameters;
use tributary_loadtest::{LoadResult, Role};
use tributary_service::forecast::Resource;
use tributary_service::limits::Limit;

/// Runs that differ in one of these settings have different costs.
const LOAD_SETTINGS: [&str; 6] =
    ["profile", "batch", "keys", "hold_percent", "payment_refund_percent", "cross_chain_percent"];
const CHAIN_THREAD: &str = "chain-";

/// CPU seconds per payment, for a chain those of its average replica. `None` if not measured.
#[derive(Debug)]
pub struct Costs {
    pub shard: f64,
    pub shard_thread: Option<f64>,
    pub hf: Option<f64>,
    pub hf_thread: Option<f64>,
    pub relay: Option<f64>,
    pub router: Option<f64>,
    pub gateway: Option<f64>,
    /// Blocks of shards per payment.
    pub blocks: Option<f64>,
    pub keys: Entries,
    pub refunded: Entries,
    /// What the results lack, and what to do about it.
    pub notes: Vec<String>,
}

/// What a chain keeps for a time.
#[derive(Debug)]
pub struct Entries {
    pub limit: Limit,
    pub per_payment: f64,
    lifetime_seconds: f64,
    /// Of one chain of the tested cluster.
    max: Option<u64>,
}

/// A result with the name of its file.
type Named = (String, LoadResult);

impl Costs {
    pub fn of(results: &[Named]) -> Result<Self> {
        for (name, run) in results {
            ensure!(run.rate() > 0.0 && run.seconds > 0.0, "{name} has no committed payments");
            ensure!(
                cores(run, Role::Shard).is_some(),
                "{name} lacks the CPU of a shard node. Repeat the load test with this version for \
                 at least 10 seconds, where it has topology.toml and reaches every `http` address"
            );
        }
        let of_role = |role| per_payment(results, |run| cores(run, role));
        let of_thread = |role| per_payment(results, |run| thread_cores(run, role));
        let keys = |run: &LoadResult| f64::from(u8::from(*setting(run, "keys") == true));
        let refunds = |run: &LoadResult| {
            setting(run, "payment_refund_percent").as_f64().unwrap_or(0.0) / 100.0
        };
        let mut costs = Self {
            shard: of_role(Role::Shard).context("the shards used no CPU: test a higher rate")?,
            shard_thread: of_thread(Role::Shard),
            hf: of_role(Role::Hf),
            hf_thread: of_thread(Role::Hf),
            relay: of_role(Role::Relay),
            router: of_role(Role::Router),
            gateway: of_role(Role::Gateway),
            blocks: per_payment(results, blocks_per_second),
            keys: Entries::of(results, [Limit::KEYS, Limit::ALL_KEYS], keys)?,
            refunded: Entries::of(results, [Limit::REFUNDED, Limit::ALL_REFUNDED], refunds)?,
            notes: Vec::new(),
        };
        costs.notes = [costs.gaps(), doubts(results)].concat();
        Ok(costs)
    }

    fn gaps(&self) -> Vec<String> {
        let reach = "Run a longer load test that reaches every `http` address in topology.toml";
        let local = "Each chain counts as using one core at most. Add the result of a local \
                     cluster on the same kind of machine";
        let gateway = "Run the load test with --gateway and --gateway-status";
        let blocks = "Disk is for large batches, and single payments take more. Repeat the load \
                      test with this version";
        let lacks_limit = |it: &Entries| it.per_payment > 0.0 && it.max.is_none();
        let gaps = [
            (self.shard_thread.and(self.hf_thread).is_none(), "a chain's thread", local),
            (self.hf.is_none(), "the HF chain", reach),
            (self.relay.is_none(), "relays", reach),
            (self.router.is_none(), "routers", reach),
            (self.gateway.is_none(), "gateways", gateway),
            (self.blocks.is_none(), "payments per block", blocks),
            (self.keys.per_payment <= 0.0, "idempotency keys", "Run the load test with --keys"),
            (lacks_limit(&self.keys), "the limit on keys", reach),
            (lacks_limit(&self.refunded), "the limit on refunded payments", reach),
        ];
        let gaps = gaps.into_iter().filter(|it| it.0);
        gaps.map(|(_, what, advice)| format!("not measured: {what}. {advice}")).collect()
    }
}

impl Entries {
    /// `limits` are that of one institution and that of all.
    fn of(results: &[Named], limits: [Limit; 2], share: fn(&LoadResult) -> f64) -> Result<Self> {
        let resource = Resource { name: limits[0].name.to_owned(), ..Resource::default() };
        let lifetime = resource.lifetimes().and_then(|it| it.first());
        let forecasts = results.iter().flat_map(|(_, run)| &run.outlook.forecasts);
        let forecasts = forecasts.map(|it| &it.forecast);
        let own = forecasts.filter(|it| limits.iter().any(|limit| it.resource.name == limit.name));
        Ok(Self {
            limit: limits[0],
            per_payment: results.iter().map(|(_, run)| share(run)).fold(0.0, f64::max),
            lifetime_seconds: lifetime.context("these entries do not expire")?.as_secs_f64(),
            max: own.map(|it| it.max).min(),
        })
    }

    /// How many a chain keeps at a steady rate of payments.
    pub fn kept(&self, rate: f64) -> f64 {
        rate * self.per_payment * self.lifetime_seconds
    }

    /// The steady rate at which one chain reaches the limit.
    pub fn rate_max(&self) -> Option<f64> {
        self.max.filter(|_| self.per_payment > 0.0).map(|max| max as f64 / self.kept(1.0))
    }
}

fn doubts(results: &[Named]) -> Vec<String> {
    let mut notes = Vec::new();
    for (name, run) in results {
        if !run.is_success() {
            notes.push(format!("the load test of {name} failed, so its costs may be wrong"));
        }
        notes.extend(slow_settlement(name, run));
        let (first_name, first) = &results[0];
        if let Some(key) = LOAD_SETTINGS.iter().find(|it| setting(run, it) != setting(first, it)) {
            notes.push(format!("{first_name} and {name} differ in {key}: their CPU is averaged"));
        }
    }
    notes
}

/// A note if a shard may have more changed merchants than fit its unacknowledged statements.
fn slow_settlement(name: &str, run: &LoadResult) -> Option<String> {
    let rows = STATEMENT_ROWS_MAX as u64 * Parameters::default().statements_unacknowledged_max;
    let merchants = setting(run, "merchants").as_u64().filter(|it| *it > rows)?;
    Some(format!(
        "{name} pays {merchants} merchants. By default a shard settles at most {rows} per round \
         trip to the HF chain, so balances can lag by {} round trips even with spare CPU. Check \
         the settlement lag in a load test at your target rate",
        merchants.div_ceil(rows)
    ))
}

fn setting<'a>(run: &'a LoadResult, name: &str) -> &'a Value {
    run.config.get(name).unwrap_or(&Value::Null)
}

/// All cores, or blocks per second, over all rates, of the runs that measured them.
fn per_payment(results: &[Named], used: impl Fn(&LoadResult) -> Option<f64>) -> Option<f64> {
    let measured = results.iter().filter_map(|(_, run)| Some((used(run)?, run.rate())));
    let (cores, rate) = measured.fold((0.0_f64, 0.0_f64), |sum, it| (sum.0 + it.0, sum.1 + it.1));
    (cores > 0.0).then(|| cores / rate)
}

/// The busy cores of a role. `None` unless all its processes were measured.
fn cores(run: &LoadResult, role: Role) -> Option<f64> {
    let of_process = |name: &String| match run.processes.get(name) {
        Some(usage) => Some(usage.cpu_seconds / run.seconds),
        None => run.outlook.processes.get(name)?.cores,
    };
    let each: Vec<f64> = names(run, role).into_iter().map(of_process).collect::<Option<_>>()?;
    let (most, sum) = (each.iter().copied().reduce(f64::max)?, each.iter().sum::<f64>());
    match role {
        Role::Shard | Role::Hf => Some(sum / replicas(run, role)?),
        // Every relay follows all chains.
        Role::Relay => Some(most),
        Role::Router | Role::Gateway => Some(sum),
    }
}

/// Of all shards together. `None` unless all their nodes were measured.
fn blocks_per_second(run: &LoadResult) -> Option<f64> {
    let of_node = |name: &String| run.outlook.processes.get(name)?.blocks_per_second;
    let all = names(run, Role::Shard).into_iter().map(of_node).sum::<Option<f64>>()?;
    Some(all / replicas(run, Role::Shard)?)
}

/// The sum over the chains of a role, each with the thread of its busiest replica.
fn thread_cores(run: &LoadResult, role: Role) -> Option<f64> {
    let mut busiest = BTreeMap::<&str, f64>::new();
    for name in names(run, role) {
        for (chain, seconds) in chain_threads(run, name)? {
            let most = busiest.entry(chain).or_default();
            *most = most.max(seconds);
        }
    }
    (!busiest.is_empty()).then(|| busiest.values().sum::<f64>() / run.seconds)
}

/// Of the average chain.
fn replicas(run: &LoadResult, role: Role) -> Option<f64> {
    let mut all = Vec::<String>::new();
    for name in names(run, role) {
        match chain_threads(run, name) {
            Some(threads) => all.extend(threads.into_iter().map(|it| it.0.to_owned())),
            None => {
                all.extend(run.outlook.processes.get(name)?.chains.iter().map(|it| it.to_string()))
            }
        }
    }
    let chains = all.iter().collect::<BTreeSet<_>>().len();
    (chains > 0).then(|| all.len() as f64 / chains as f64)
}

/// Each chain of a local process, with the CPU seconds of its thread.
fn chain_threads<'a>(run: &'a LoadResult, name: &str) -> Option<Vec<(&'a str, f64)>> {
    let threads = run.processes.get(name)?.threads_cpu_seconds.iter();
    Some(threads.filter_map(|(it, used)| Some((it.strip_prefix(CHAIN_THREAD)?, *used))).collect())
}

/// Results of earlier versions have no roles, but the names in a local cluster tell them.
fn names(run: &LoadResult, role: Role) -> Vec<&String> {
    let known = &run.outlook.processes;
    if !known.is_empty() {
        return known.iter().filter(|it| it.1.role == role).map(|it| it.0).collect();
    }
    let prefix = match role {
        Role::Shard => "shard-",
        Role::Hf => "hf-",
        Role::Router => "router-",
        Role::Relay => "relay-",
        Role::Gateway => return Vec::new(),
    };
    run.processes.keys().filter(|name| name.starts_with(prefix)).collect()
}
