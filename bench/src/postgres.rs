//! PostgreSQL on this machine, as a yardstick. A payment is a row and a double entry. The server
//! syncs to disk, and has a cache that holds all accounts. Only [`Replicated`] has standbys.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use tributary_testnet::Postgres;

use super::cluster::wait_until;
use super::load::Scale;
use xtask::command;

const HOT_ROW_CLIENTS: usize = 16;
/// This and the next as in row 1.
const BATCH_CLIENTS: usize = 4;
const BATCH_PAYMENTS: u32 = 8_192;
const STANDBY_POLL: Duration = Duration::from_millis(50);

/// Payments per second.
pub struct Rates {
    /// Each is a transaction, and all go to one merchant.
    pub hot_row: f64,
    /// A full batch is one statement.
    pub batches: f64,
}

/// Fails if PostgreSQL is not installed.
pub fn measure(parent: &Path, scale: Scale) -> Result<Rates> {
    fs::create_dir_all(parent).with_context(|| parent.display().to_string())?;
    Server(Postgres::create(parent, &["--shared_buffers=1GB"])?).pay(scale)
}

/// A primary with one synchronous and one further standby. A keyed payment is one stored function.
pub struct Replicated {
    primary: Server,
    _standbys: [Postgres; 2],
    payers: String,
}

impl Replicated {
    pub fn start(parent: &Path, accounts: usize, merchants: usize) -> Result<Self> {
        let primary = Server(Postgres::create(
            parent,
            &["--shared_buffers=1GB", "--synchronous_standby_names=*"],
        )?);
        let standbys = [primary.0.standby(parent)?, primary.0.standby(parent)?];
        wait_until("PostgreSQL's standbys", STANDBY_POLL, || {
            let states = primary.query("SELECT sync_state FROM pg_stat_replication ORDER BY 1")?;
            Ok(states.split_whitespace().eq(["potential", "sync"]))
        })?;
        let (first, last) = (merchants + 1, merchants + accounts);
        primary.query(include_str!("postgres.sql"))?;
        primary.query(&format!("INSERT INTO account SELECT generate_series(1, {last}), 1e9"))?;
        primary.query("VACUUM ANALYZE account")?;
        Ok(Self { primary, _standbys: standbys, payers: format!("random({first}, {last})") })
    }

    /// Payments per second to the first `merchants`. Clients use TCP, as those of a gateway do.
    pub fn rate(&self, connections: usize, merchants: usize, seconds: u64) -> Result<f64> {
        let script = format!(
            "\\set payer {}\n\\set payee random(1, {merchants})\n\
             SELECT pay('order-' || gen_random_uuid(), :payer, :payee, 1);\n",
            self.payers
        );
        self.primary.transactions(
            &script,
            connections,
            seconds,
            &["--host=127.0.0.1", "--protocol=prepared"],
        )
    }
}

struct Server(Postgres);

impl Server {
    fn pay(&self, scale: Scale) -> Result<Rates> {
        let Scale { accounts, merchants, seconds, .. } = scale;
        // Merchants have the first ids. Half-empty pages let an update leave the index alone.
        let (first, last) = (merchants + 1, merchants + accounts);
        let tables = format!(
            "CREATE TABLE account (id int PRIMARY KEY, debits bigint NOT NULL, \
             credits bigint NOT NULL) WITH (fillfactor = 50); INSERT INTO account SELECT n, 0, 0 \
             FROM generate_series(1, {last}) AS n; CREATE TABLE payment (id bigserial PRIMARY KEY, \
             payer int NOT NULL, payee int NOT NULL, amount bigint NOT NULL); ANALYZE; CHECKPOINT;"
        );
        self.query(&tables)?;
        let single = format!(
            "\\set payer random({first}, {last})\nBEGIN;\n\
             UPDATE account SET debits = debits + 1 WHERE id = :payer;\n\
             UPDATE account SET credits = credits + 1 WHERE id = 1;\n\
             INSERT INTO payment (payer, payee, amount) VALUES (:payer, 1, 1);\nCOMMIT;\n"
        );
        // Each client has payers and merchants of its own, so no batch waits for another's locks.
        let one_of = |first: usize, count: usize| {
            let share = count / BATCH_CLIENTS;
            format!("{first} + :client_id * {share} + floor(random() * {share})::int")
        };
        let (payer, payee) = (one_of(first, accounts), one_of(1, merchants));
        let batch = format!(
            "WITH paid AS (INSERT INTO payment (payer, payee, amount) SELECT {payer}, {payee}, 1 \
             FROM generate_series(1, {BATCH_PAYMENTS}) RETURNING *), \
             sums (id, debits, credits) AS (SELECT payer, sum(amount), 0 FROM paid GROUP BY 1 \
             UNION ALL SELECT payee, 0, sum(amount) FROM paid GROUP BY 1) \
             UPDATE account SET debits = account.debits + sums.debits, \
             credits = account.credits + sums.credits FROM sums WHERE account.id = sums.id;\n"
        );
        Ok(Rates {
            hot_row: self.transactions(&single, HOT_ROW_CLIENTS, seconds, &[])?,
            batches: self.transactions(&batch, BATCH_CLIENTS, seconds, &[])?
                * f64::from(BATCH_PAYMENTS),
        })
    }

    fn query(&self, sql: &str) -> Result<String> {
        command::read(self.0.command("psql").args(["--tuples-only", "--command", sql]))
    }

    /// How often a second the clients run this script.
    fn transactions(
        &self,
        text: &str,
        clients: usize,
        seconds: u64,
        options: &[&str],
    ) -> Result<f64> {
        let script = self.0.folder().join("pay.sql");
        fs::write(&script, text).context("writing the script")?;
        let mut pgbench = self.0.command("pgbench");
        pgbench.args(options);
        pgbench.args(["--no-vacuum", "--client", &clients.to_string(), "--jobs", "2", "--time"]);
        let text = command::read(pgbench.arg(seconds.to_string()).arg("--file").arg(&script))?;
        per_second(&text).with_context(|| format!("pgbench printed no rate: {text}"))
    }
}

/// Reads `tps = 3412.5 (without initial connection time)`.
fn per_second(text: &str) -> Option<f64> {
    let line = text.lines().find_map(|line| line.strip_prefix("tps = "))?;
    line.split(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_read_from_the_summary() {
        let text = "latency average = 4 ms\ntps = 3412.5 (without initial connection time)\n";
        assert_eq!(per_second(text), Some(3412.5));
        assert_eq!(per_second("nothing"), None);
    }
}
