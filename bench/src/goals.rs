//! The table of goals: for each row what is measured, and the values to reach.

use super::figures::Figures;

/// A measured value with its goals.
pub struct Goal {
    /// The name in `--rows` and in the JSON. `6.p99` is a second value of row 6.
    pub key: &'static str,
    pub title: &'static str,
    /// Unit of the value and of the goals.
    pub unit: &'static str,
    pub is_higher_better: bool,
    /// The required value; `None` while a yardstick or row is missing.
    pub at_least: fn(&Figures) -> Option<f64>,
    /// The desired value.
    pub aim: fn(&Figures) -> Option<f64>,
    /// The yardstick for comparison, in the same unit.
    pub yardstick: Option<&'static str>,
}

/// The longest time from the kill of a leader to the next commit.
pub const FAILOVER_SECONDS_MAX: f64 = 1.5;

/// All goals, in the order of the table.
pub const GOALS: &[Goal] = &[
    Goal {
        yardstick: Some("postgres_batches_per_second"),
        ..more("1", "payments, full batches, uniform", "/s", |_| Some(4e5), |_| Some(6.5e5))
    },
    more("2", "the same to one merchant, of row 1", "%", |_| Some(95.0), |_| Some(105.0)),
    less("3", "CPU per payment, all processes", "µs", |_| Some(4.0), |_| Some(2.5)),
    Goal {
        yardstick: Some("quic_requests_per_second"),
        ..more("4", "one payment a request, 1,000 at once", "/s", |_| Some(6e4), |_| Some(1.5e5))
    },
    more("5", "owner-signed, of Ed25519 on all cores", "%", |_| Some(60.0), |_| Some(80.0)),
    Goal {
        yardstick: Some("fdatasync_p50_ms"),
        ..less(
            "6",
            "commit at half rate, p50",
            "ms",
            |f| fsync(f, "p50", 3.0, 0.0),
            |f| fsync(f, "p50", 2.0, 0.0),
        )
    },
    Goal {
        yardstick: Some("fdatasync_p99_ms"),
        ..less(
            "6.p99",
            "commit at half rate, p99",
            "ms",
            |f| fsync(f, "p99", 6.0, 0.0),
            |f| fsync(f, "p99", 4.0, 0.0),
        )
    },
    Goal {
        yardstick: Some("fdatasync_p50_ms"),
        ..less(
            "7",
            "commit on an idle cluster, p50",
            "ms",
            |f| fsync(f, "p50", 2.0, 1.0),
            |f| fsync(f, "p50", 2.0, 0.5),
        )
    },
    less("8", "settlement lag at half rate, p99", "ms", |f| lag(f, 4.0), |f| lag(f, 3.0)),
    Goal {
        yardstick: Some("blake3_per_second"),
        ..more("9", "ledger execution, one core", "/s", |_| Some(2e6), |_| Some(4e6))
    },
    Goal {
        yardstick: Some("blake3_per_second"),
        ..more("10", "re-audit from blocks, one core", "/s", |_| Some(1.5e6), |_| Some(3e6))
    },
    less("11", "CPU per payment as work grows, worst", "% more", |_| Some(15.0), |_| Some(5.0)),
    Goal {
        yardstick: Some("blake3_per_second"),
        ..more("12", "HF chain: rows credited, one core", "/s", |_| Some(3e5), |_| Some(1e6))
    },
    less("13", "memory per account and replica", "B", |_| Some(256.0), |_| Some(200.0)),
    less("13.id", "memory per remembered id", "B", |_| Some(32.0), |_| Some(24.0)),
    less("14", "disk per payment and replica", "B", |_| Some(400.0), |_| Some(250.0)),
    less("15", "restart of a node until it serves", "s", |_| Some(10.0), |_| Some(3.0)),
    less(
        "16",
        "leader killed: next commit, p99",
        "s",
        |_| Some(FAILOVER_SECONDS_MAX),
        |_| Some(0.5),
    ),
    less("17", "import of the retail file", "s", |_| Some(5.0), |_| Some(2.0)),
    more("18", "8 chains beside 1, on 16 cores", "×", |_| None, |_| None),
    more(
        "overload",
        "rate at twice the load, of the best beside it",
        "%",
        |_| Some(90.0),
        |_| None,
    ),
    less("overload.p99", "its latency, admitted, p99", "ms", three_times_row_6, |_| None),
    more("tigerbeetle", "full batches, of TigerBeetle", "×", |_| None, |_| Some(6.0)),
    more("tigerbeetle.quic", "the same with QUIC only", "×", |_| None, |_| Some(5.0)),
    more("tigerbeetle.keyed", "keyed batches, of TigerBeetle", "×", |_| None, |_| None),
    less("move.p50", "pause of a payer that moves, p50", "ms", |_| None, |_| None),
    less("move.p99", "pause of a payer that moves, p99", "ms", |_| None, |_| Some(100.0)),
    less("move.max", "pause of a payer that moves, longest", "ms", |_| None, |_| None),
    more("move.rate", "half rate while slots move", "%", |_| Some(90.0), |_| None),
    more("add", "4 chains beside 3, each at a CPU limit", "×", |_| Some(1.0), |_| Some(4.0 / 3.0)),
    more("http.batch", "batches by HTTP, of the SDK", "%", |_| Some(50.0), |_| None),
    more(
        "http.single",
        "single payments by HTTP, of the SDK; 1,000 connections",
        "%",
        |_| Some(50.0),
        |_| None,
    ),
    more("http.shared", "the same, of the SDK on 2 connections", "%", |_| None, |_| Some(50.0)),
    more(
        "http.keyed",
        "single payments by HTTP with keys, of those with ids",
        "%",
        |_| None,
        |_| None,
    ),
    less("http.idle", "what HTTP adds on an idle cluster, p50", "ms", |_| Some(0.3), |_| None),
    more("h2.single", "keyed single payments, HTTP/2", "/s", |_| None, |_| None),
    more("h2.batch", "keyed batches, HTTP/2", "/s", |_| None, |_| None),
    // The goals of the rows `keyed`, `restart` and `chains` take release 0.3 as the baseline.
    more("keyed.plain", "batches without keys, of the baseline", "×", |_| Some(1.0), |_| None),
    more("keyed.sdk", "keyed batches by the SDK, likewise", "×", |_| Some(1.5), |_| Some(3.0)),
    more("keyed.empty", "the same with empty key tables", "×", |_| None, |_| None),
    more("keyed.http", "keyed batches by HTTP, likewise", "×", |_| Some(1.4), |_| Some(3.0)),
    more("keyed.mix", "keys, holds and refunds, likewise", "×", |_| Some(1.7), |_| Some(4.0)),
    more("keyed.8", "one a request, 8 connections, likewise", "×", |_| Some(1.3), |_| Some(2.5)),
    more("keyed.64", "the same on 64 connections", "×", |_| Some(1.3), |_| Some(2.5)),
    more("keyed.hot", "the same to one merchant", "×", |_| None, |_| None),
    more("keyed.texts", "64 with reference and metadata", "×", |_| Some(1.6), |_| Some(4.0)),
    less("keyed.slowest", "the slowest keyed batch, in medians", "×", |_| Some(5.0), |_| None),
    less("keyed.failed", "payments that failed", "", |_| Some(0.0), |_| None),
    less("keyed.idle", "idle latency, p50, of the baseline's", "×", |_| Some(1.0), |_| None),
    less("keyed.p99", "p99 of a steady load, likewise", "×", |_| Some(1.0), |_| None),
    less("keyed.settlement", "its settlement lag, p99, likewise", "×", |_| Some(1.0), |_| None),
    less("keyed.index", "its index lag, p50, likewise", "×", |_| Some(1.0), |_| None),
    more("keyed.postgres.8", "8 connections, of PostgreSQL", "×", |_| None, |_| None),
    more("keyed.postgres.64", "64 connections, of PostgreSQL", "×", |_| None, |_| None),
    more("keyed.postgres.hot", "the same to one merchant", "×", |_| None, |_| None),
    less("restart", "restart with many keys, of the baseline", "×", |_| Some(0.6), |_| Some(0.2)),
    less("restart.memory", "memory after it, likewise", "×", |_| Some(1.0), |_| None),
    more("scaling.1", "half to one merchant, 1 shard with a CPU quota", "/s", |_| None, |_| None),
    more("scaling.2", "the same on 2 shards", "/s", |_| None, |_| None),
    more("scaling.4", "the same on 4 shards", "/s", |_| None, |_| None),
    more("scaling.8", "the same on 8 shards", "/s", |_| None, |_| None),
    more("scaling.gain", "8 shards beside 1", "×", |_| None, |_| Some(7.2)),
    more("scaling.ordinary.1", "half to an ordinary account, 1 shard", "/s", |_| None, |_| None),
    more("scaling.ordinary.2", "the same on 2 shards", "/s", |_| None, |_| None),
    more("scaling.ordinary.4", "the same on 4 shards", "/s", |_| None, |_| None),
    more("scaling.ordinary.8", "the same on 8 shards", "/s", |_| None, |_| None),
    less("scaling.elections", "elections under the quotas", "", |_| Some(0.0), |_| None),
    less("scaling.size", "error of cluster size for 8 shards", "%", |_| Some(20.0), |_| None),
    more("scaling.hf", "HF chain: rows through consensus, at least", "/s", |_| None, |_| None),
    more("chains.1", "payments, 1 chain", "/s", |_| None, |_| None),
    more("chains.2", "payments, 2 chains", "/s", |_| None, |_| None),
    more("chains.4", "payments, 4 chains", "/s", |_| None, |_| None),
    more("chains.8", "payments, 8 chains", "/s", |_| None, |_| None),
    more("chains.16", "payments, 16 chains", "/s", |_| None, |_| None),
    more("chains.users", "five million users on five chains", "/s", |_| None, |_| None),
    less("chains.idle", "idle CPU of 40 chains, of the baseline", "×", |_| Some(0.3), |_| None),
    more("chains.http", "single HTTP payments, 16 chains, likewise", "×", |_| Some(2.0), |_| None),
    more(
        "chains.transfers",
        "transfers at overload, of its best rate",
        "×",
        |_| Some(0.9),
        |_| None,
    ),
    less("chains.transfers.failed", "those that failed", "", |_| Some(0.0), |_| None),
    less("past", "blocks read for an old hour, of the last hour", "×", |_| Some(2.0), |_| None),
    more(
        "keys",
        "keyed batches with many keys kept, of those with none",
        "%",
        |_| Some(80.0),
        |_| None,
    ),
    more("keys.restart", "old keys that replay after a restart", "%", |_| Some(100.0), |_| None),
    more("keys.move", "old keys that replay after a move", "%", |_| Some(100.0), |_| None),
    less("accounts.p99", "steady load on many accounts, p99", "ms", twice_few_accounts, |_| None),
    less("accounts.small", "the same on a hundredth of them", "ms", |_| None, |_| None),
    less("accounts.elections", "elections with many accounts", "", |_| Some(0.0), |_| None),
    less("lost", "a follower with an empty disk, until it is ready", "s", |_| None, |_| None),
    less("lost.elections", "elections meanwhile", "", |_| Some(0.0), |_| None),
    less("link", "a link is cut: the slowest payment", "s", |_| Some(2.0), |_| None),
    less("link.settle", "the longest settlement lag meanwhile", "s", |_| Some(2.0), |_| None),
    less("delay.idle", "20 ms round trip, idle: p50", "RTT", |_| None, |_| Some(2.5)),
    less("delay.single", "the same at 2,000 single payments/s", "RTT", |_| None, |_| Some(2.5)),
    less("delay.busy", "the same at 50,000/s", "RTT", |_| None, |_| Some(2.5)),
    more("loss.refill", "20 ms and 1 % loss: refill of a disk", "MB/s", |_| None, |_| Some(25.0)),
    more("loss.share", "the same, of its rate without loss", "%", |_| Some(50.0), |_| None),
    more("loss.rate", "20 ms and 1 % loss: one chain", "/s", |_| None, |_| Some(1e5)),
    more("bft.batches", "BFT: full batches, of Raft's", "×", |_| Some(0.6), |_| None),
    more("bft.single", "BFT: single payments, of Raft's", "×", |_| Some(0.5), |_| None),
    less("bft.idle", "BFT: an idle commit, of Raft's", "×", |_| Some(5.0), |_| None),
    less("bft.kill", "proposer killed: next commit, p99", "s", |_| Some(0.5), |_| Some(0.3)),
    less("bft.censor", "a proposer censors: the slowest payment", "s", |_| Some(2.0), |_| None),
    less("bft.delay.idle", "BFT, 20 ms round trip, idle: p50, of Raft's", "×", |_| None, |_| None),
    less("bft.delay.single", "the same at 2,000 single payments/s", "×", |_| None, |_| None),
    less("bft.delay.busy", "the same at 50,000/s", "×", |_| None, |_| None),
    more("bft.delay.rate", "its full batches on one chain, of Raft's", "×", |_| None, |_| None),
    more("webhooks", "a webhook in batches, 50 ms round trip", "/s", |_| Some(4e3), |_| None),
    more("references", "long references, stored in SQLite", "/s", |_| Some(2e4), |_| None),
    less("index.lag", "steady load: the longest lag of the index", "s", |_| Some(2.0), |_| None),
    more("index.burst", "a burst beside the index, of one without", "%", |_| None, |_| Some(90.0)),
    more("index.catchup", "the index catches up after it", "/s", |_| Some(2e4), |_| None),
    less("index.large", "a large index: the slowest page", "ms", |_| Some(50.0), |_| None),
    more("index.large.fill", "writing its last tenth", "/s", |_| Some(2e4), |_| None),
    less(
        "level",
        "old blocks leave: late growth of disks, of the early",
        "%",
        |_| Some(5.0),
        |_| None,
    ),
    less("level.packs", "a payment in the store of old blocks", "B", |_| None, |_| None),
    less("level.backup", "a payment in the backup", "B", |_| None, |_| None),
    more(
        "observer",
        "an observer with a warehouse catches up, one core",
        "/s",
        |_| Some(3e5),
        |_| None,
    ),
    less("observer.bytes", "a payment in the warehouse", "B", |_| None, |_| None),
    less(
        "observer.lag",
        "10,000/s: the longest lag of the warehouse",
        "s",
        |_| Some(60.0),
        |_| None,
    ),
];

/// The settlement interval of all measured clusters.
pub const SETTLEMENT_INTERVAL_MS: f64 = 200.0;

type Wanted = fn(&Figures) -> Option<f64>;

const fn more(
    key: &'static str,
    title: &'static str,
    unit: &'static str,
    at_least: Wanted,
    aim: Wanted,
) -> Goal {
    Goal { key, title, unit, is_higher_better: true, at_least, aim, yardstick: None }
}

const fn less(
    key: &'static str,
    title: &'static str,
    unit: &'static str,
    at_least: Wanted,
    aim: Wanted,
) -> Goal {
    Goal { key, title, unit, is_higher_better: false, at_least, aim, yardstick: None }
}

fn fsync(figures: &Figures, percentile: &str, times: f64, more_ms: f64) -> Option<f64> {
    let sync_ms = figures.yardstick(&format!("fdatasync_{percentile}_ms"))?;
    Some(times * sync_ms + more_ms)
}

fn lag(figures: &Figures, times: f64) -> Option<f64> {
    Some(SETTLEMENT_INTERVAL_MS + times * figures.value("6.p99")?)
}

fn three_times_row_6(figures: &Figures) -> Option<f64> {
    Some(3.0 * figures.value("6.p99")?)
}

/// 100 ms are always enough.
fn twice_few_accounts(figures: &Figures) -> Option<f64> {
    Some((2.0 * figures.value("accounts.small")?).max(100.0))
}

impl Goal {
    /// The value relative to the wanted one. The goal is reached from 1 on.
    pub fn reached(&self, value: f64, wanted: f64) -> f64 {
        let ratio = if self.is_higher_better { value / wanted } else { wanted / value };
        // A value that should be small may be measured as zero or less.
        if !self.is_higher_better && value <= 0.0 { f64::INFINITY } else { ratio }
    }

    /// The value in units of its yardstick.
    pub fn beside_yardstick(&self, value: f64, figures: &Figures) -> Option<f64> {
        Some(value / figures.yardstick(self.yardstick?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn goal(key: &str) -> &'static Goal {
        GOALS.iter().find(|goal| goal.key == key).unwrap()
    }

    #[test]
    fn a_goal_is_reached_from_either_side() {
        assert!((goal("1").reached(8e5, 4e5) - 2.0).abs() < 1e-9);
        assert!((goal("3").reached(8.0, 4.0) - 0.5).abs() < 1e-9);
        assert!(goal("11").reached(-3.0, 15.0) > 1.0);
    }

    #[test]
    fn goals_in_multiples_of_a_sync_wait_for_the_yardstick() {
        let mut figures = Figures::default();
        assert_eq!((goal("6").at_least)(&figures), None);
        figures.yardsticks.insert("fdatasync_p50_ms".to_owned(), 0.1);
        let wanted = (goal("7").at_least)(&figures).unwrap();
        assert!((wanted - 1.2).abs() < 1e-9);
    }

    #[test]
    fn keys_are_told_apart() {
        for (index, goal) in GOALS.iter().enumerate() {
            assert!(GOALS[..index].iter().all(|other| other.key != goal.key), "{}", goal.key);
        }
    }
}
