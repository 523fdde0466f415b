//! A member's observer under test, and what it has written.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tributary_client::{Client, ClientConfig, Genesis};
use tributary_objects::{Location, ObjectStore};
use tributary_testnet::reserve_address;

use crate::cluster::{Cluster, scratch, shown, text, wait_until};
use crate::holder::Holder;

pub const WAIT: Duration = Duration::from_secs(120);

pub struct MemberObserver<'a> {
    cluster: &'a Cluster,
    genesis: Genesis,
    http: SocketAddr,
    process: Option<Child>,
    folder: tempfile::TempDir,
}

impl<'a> MemberObserver<'a> {
    /// For the cluster's first institution.
    pub fn of_cluster(cluster: &'a Cluster) -> Self {
        let files =
            ["certificate.pem", "key.pem"].map(|it| cluster.path().join("front-end").join(it));
        Self::new(cluster, cluster.path(), "front-end", &files)
    }

    pub fn of_holder(cluster: &'a Cluster, holder: &Holder<'_>, name: &str) -> Self {
        let files = ["client.pem", "client.key"].map(|it| holder.folder.join(it));
        Self::new(cluster, &holder.folder, name, &files)
    }

    fn new(cluster: &'a Cluster, client: &Path, name: &str, files: &[PathBuf; 2]) -> Self {
        let ClientConfig { routers, genesis, .. } =
            ClientConfig::load(&client.join("client.toml")).expect("client.toml");
        let (http, folder, dir) = (reserve_address().expect("a port"), scratch(), cluster.dir());
        let (router, [certificate, key]) = (routers[0], files.each_ref().map(|it| shown(it)));
        let settings = format!(
            "name = '{name}'\ngenesis = '{dir}/genesis.json'\nrouters = ['{router}']\n\
             http = '{http}'\ndata_dir = 'data'\nwarehouse = 'warehouse'\nwarehouse_commit_ms = 300\n\
             [tls]\nca = '{dir}/ca/ca.pem'\ncertificate = '{certificate}'\nkey = '{key}'\n"
        );
        fs::write(folder.path().join("observer.toml"), settings).expect("written");
        Self { cluster, genesis, http, process: None, folder }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn store(&self) -> ObjectStore {
        ObjectStore::open(&Location::Directory(self.path("warehouse"))).expect("a store")
    }

    pub fn started(mut self) -> Self {
        self.restart();
        self
    }

    /// Kills it if it runs.
    pub fn restart(&mut self) {
        self.kill();
        let log = File::options().create(true).append(true).open(self.path("log")).expect("a log");
        let config = self.path("observer.toml");
        let mut command = self.cluster.command(&["run", "observer", "--config", shown(&config)]);
        self.process = Some(command.stderr(log).spawn().expect("the observer starts"));
    }

    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().and_then(|()| process.wait()).expect("the observer ends");
        }
    }

    /// Unlike a kill, this interrupts no merge, so the folders then have all rows.
    fn stop(&mut self) {
        let mut process = self.process.take().expect("it runs");
        kill(Pid::from_raw(process.id().cast_signed()), Signal::SIGTERM).expect("signalled");
        assert!(process.wait().expect("the observer ends").success());
    }

    /// The status and text of a page. `None` while the port is closed.
    pub fn page(&self, page: &str) -> Option<(u16, String)> {
        let request = ureq::get(format!("http://{}/{page}", self.http));
        let mut response = request.config().http_status_as_error(false).build().call().ok()?;
        Some((response.status().as_u16(), response.body_mut().read_to_string().ok()?))
    }

    pub fn metric(&self, name: &str) -> Option<f64> {
        let ((_, page), name) = (self.page("metrics")?, format!("tributary_member_{name} "));
        page.lines().find_map(|line| line.strip_prefix(&name)?.parse().ok())
    }

    /// Waits for so many further checks, of which none may raise an alarm.
    pub fn wait_for_checks(&self, count: u32) {
        let mut first = None;
        wait_until("the observer checks accounts", WAIT, || {
            let now = self.metric("checks_total");
            now.is_some_and(|now| now >= *first.get_or_insert(now) + f64::from(count))
        });
        assert_eq!(self.metric("alarms"), Some(0.0));
    }

    /// Waits until every account has been checked since the start.
    pub fn wait_for_pass(&self) {
        wait_until("all accounts are checked", WAIT, || self.metric("passes_total") >= Some(1.0));
    }

    /// DuckDB's rows as CSV. `{table}` stands for the files in that table's folder.
    pub fn sql(&self, query: &str) -> Vec<String> {
        let mut rows = Err(String::new());
        // A query fails while its table has no file yet, or a merge replaces one.
        wait_until(query, WAIT, || {
            rows = self.try_sql(query);
            rows.as_ref().err().is_none_or(|it| !it.contains("IO Error"))
        });
        rows.expect(query)
    }

    pub fn wait_for_rows(&self, query: &str, expected: &[impl AsRef<str>]) {
        let expected: Vec<_> = expected.iter().map(AsRef::as_ref).collect();
        let mut last = None;
        wait_until(&format!("{query} gives {expected:?}"), WAIT, || {
            let rows = self.sql(query);
            if last.as_ref() != Some(&rows) {
                eprintln!("{query}: {rows:?}");
            }
            *last.insert(rows) == expected
        });
    }

    /// The sums become the institution's balances. Then a new process finds each of them proved, and the
    /// warehouse is intact.
    pub async fn expect_balances(&mut self, client: &Client) {
        client.wait_until_settled().await.expect("settled");
        let customers = client.admin().inventory(client.institution()).await.expect("customers");
        let merchants = client.merchants().collect().await.expect("merchants");
        let customers = customers.accounts.iter().map(|it| (it.account, it.balance));
        let all = customers.chain(merchants.iter().map(|it| (it.account, it.balance)));
        let mut balances: Vec<_> = all
            .filter(|it| !it.1.is_zero())
            .map(|(id, balance)| format!("{id},{balance}"))
            .collect();
        balances.sort_unstable();
        let sums = "select account, sum(amount) from {movements} where class <> 'issuer' \
            group by 1 having sum(amount) <> 0 order by 1";
        self.wait_for_rows(sums, &balances);
        self.restart();
        self.wait_for_pass();
        assert_eq!(self.metric("alarms"), Some(0.0));
        wait_until("it is ready", WAIT, || self.page("readyz").is_some_and(|it| it.0 == 200));
        self.stop();
        let report = tributary_warehouse::verify(&self.store(), &self.genesis, None);
        assert_eq!(report.expect("verified").findings, []);
    }

    fn try_sql(&self, query: &str) -> Result<Vec<String>, String> {
        let folder = format!("'{}/", shown(&self.path("warehouse")));
        let query = query.replace('{', &folder).replace('}', "/**/*.parquet'");
        let query = format!("set autoinstall_known_extensions = false; {query}");
        let mut duckdb = Command::new("duckdb");
        let output =
            duckdb.args(["-csv", "-noheader", "-c", &query]).output().expect("DuckDB runs");
        match output.status.success() {
            true => Ok(text(&output.stdout).lines().map(str::to_owned).collect()),
            false => Err(text(&output.stderr)),
        }
    }
}

impl Drop for MemberObserver<'_> {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!("{}", fs::read_to_string(self.path("log")).unwrap_or_default());
        }
    }
}
