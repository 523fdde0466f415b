//! PostgreSQL on this machine, as a yardstick. A payment is a row and a double entry. The server
//! syncs to disk, has no replica, and has a cache that holds all accounts.
//!
//! The server is private: it has a temporary directory and is reached by a UNIX socket only.
//! PostgreSQL refuses to run as root, so root starts it as the user `postgres`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use super::load::Scale;
use xtask::command;

const HOT_ROW_CLIENTS: usize = 16;
/// This and the next as in row 1.
const BATCH_CLIENTS: usize = 4;
const BATCH_PAYMENTS: u32 = 8_192;
/// The folder of the server's programs on Debian, by version.
const DEBIAN: &str = "/usr/lib/postgresql";
/// Timeout for starting and stopping the server.
const WAIT_SECONDS: &str = "30";

/// Payments per second.
pub struct Rates {
    /// Each is a transaction, and all go to one merchant.
    pub hot_row: f64,
    /// A full batch is one statement.
    pub batches: f64,
}

/// Fails if PostgreSQL is not installed.
pub fn measure(parent: &Path, scale: Scale) -> Result<Rates> {
    let programs = programs().context("PostgreSQL is not installed")?;
    let folder = parent.join(format!("tributary-postgres-{}", std::process::id()));
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    let server = Server { programs, folder, as_postgres: is_root() };
    server.measure(scale)
}

/// The folder with the programs of the newest version.
fn programs() -> Option<PathBuf> {
    let versions = fs::read_dir(DEBIAN).ok()?.filter_map(|entry| entry.ok());
    let programs = versions.map(|entry| entry.path().join("bin"));
    let all = programs.filter(|bin| {
        ["initdb", "pg_ctl", "psql", "pgbench"].iter().all(|name| bin.join(name).is_file())
    });
    all.max()
}

struct Server {
    programs: PathBuf,
    folder: PathBuf,
    as_postgres: bool,
}

impl Server {
    fn measure(&self, scale: Scale) -> Result<Rates> {
        if self.as_postgres {
            command::run(command::program("chown").arg("postgres").arg(&self.folder))?;
        }
        let data = self.folder.join("data");
        let mut init = self.call("initdb");
        init.args(["--auth", "trust", "--username", "bench", "--no-instructions", "--pgdata"]);
        quiet(init.arg(&data))?;
        let options =
            format!("-c listen_addresses='' -c shared_buffers=1GB -k {}", self.folder.display());
        let log = self.folder.join("log");
        let mut start = self.call("pg_ctl");
        start.arg("start").arg("--pgdata").arg(&data).arg("--log").arg(&log);
        quiet(start.args(["--wait", "--timeout", WAIT_SECONDS, "--options", &options]))?;
        self.pay(scale)
    }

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
        quiet(self.client("psql").args(["--quiet", "--command", &tables]))?;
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
            hot_row: self.transactions(&single, HOT_ROW_CLIENTS, seconds)?,
            batches: self.transactions(&batch, BATCH_CLIENTS, seconds)? * f64::from(BATCH_PAYMENTS),
        })
    }

    /// How often a second the clients run this script.
    fn transactions(&self, text: &str, clients: usize, seconds: u64) -> Result<f64> {
        let script = self.folder.join("pay.sql");
        fs::write(&script, text).context("writing the script")?;
        let mut pgbench = self.client("pgbench");
        pgbench.args(["--no-vacuum", "--client", &clients.to_string(), "--jobs", "2", "--time"]);
        let text = command::read(pgbench.arg(seconds.to_string()).arg("--file").arg(&script))?;
        per_second(&text).with_context(|| format!("pgbench printed no rate: {text}"))
    }

    /// A client program, connected to the private server.
    fn client(&self, name: &str) -> Command {
        let mut client = self.call(name);
        client.env("PGHOST", &self.folder).env("PGUSER", "bench").env("PGDATABASE", "postgres");
        client
    }

    fn call(&self, name: &str) -> Command {
        let path = self.programs.join(name);
        let mut call = if self.as_postgres {
            let mut call = command::program("runuser");
            call.args(["-u", "postgres", "--"]).arg(path);
            call
        } else {
            command::program(path)
        };
        // The user `postgres` may have no access to the checkout.
        call.current_dir("/");
        call
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let data = self.folder.join("data");
        if data.join("postmaster.pid").is_file() {
            let mut stop = self.call("pg_ctl");
            stop.arg("stop").arg("--pgdata").arg(&data).args(["--mode", "immediate"]);
            if let Err(error) = quiet(stop.args(["--wait", "--timeout", WAIT_SECONDS])) {
                eprintln!("cannot stop PostgreSQL: {error:#}");
            }
        }
        if let Err(error) = fs::remove_dir_all(&self.folder) {
            eprintln!("cannot remove {}: {error}", self.folder.display());
        }
    }
}

fn is_root() -> bool {
    command::program("id").arg("-u").output().is_ok_and(|output| output.stdout == b"0\n")
}

/// Runs a program without its output. A pipe for the output would never close, because the server
/// that the program starts inherits it.
fn quiet(call: &mut Command) -> Result<()> {
    let status = call.stdout(std::process::Stdio::null()).status();
    let status = status.with_context(|| format!("cannot start `{}`", command::line(call)))?;
    if !status.success() {
        bail!("`{}` ended with {status}", command::line(call));
    }
    Ok(())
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
