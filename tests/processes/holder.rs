//! The holder of a certificate, with its own directory for `--cluster`; and counted denials.

use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tributary_client::{Client, ClientConfig};

use crate::cluster::{Cluster, shown, wait_until};

pub struct Holder<'a> {
    cluster: &'a Cluster,
    pub folder: PathBuf,
    router: Option<Child>,
}

impl<'a> Holder<'a> {
    pub fn new(cluster: &'a Cluster, folder: PathBuf) -> Self {
        Self { cluster, folder, router: None }
    }

    /// `what` follows `certificates issue`.
    pub fn issue(cluster: &'a Cluster, what: &str) -> Self {
        let folder = cluster.path().join(what.replace(' ', "_"));
        cluster.says(&format!("certificates issue {what} --out {}", shown(&folder)), 0, &[]);
        Self::new(cluster, folder)
    }

    /// Runs the folder's `router.toml` until the holder is dropped.
    pub fn with_router(mut self) -> Self {
        let (cluster, config) = (self.cluster, self.folder.join("router.toml"));
        cluster.run(&["run", "router", "--config", shown(&config), "--check"]);
        self.router = Some(cluster.spawn(&["run", "router", "--config", shown(&config)]));
        wait_until("the router answers", Duration::from_secs(60), || {
            cluster.run_raw(&["assets", "--cluster", shown(&self.folder)]).status.success()
        });
        self
    }

    pub fn signal_router(&self, signal: Signal) {
        let pid = self.router.as_ref().expect("a router").id().try_into().expect("a pid");
        kill(Pid::from_raw(pid), signal).expect("it is signalled");
    }

    /// As [`Cluster::says`].
    #[track_caller]
    pub fn says(&self, line: &str, code: i32, parts: &[&str]) {
        self.cluster.says(&format!("{line} --cluster {}", shown(&self.folder)), code, parts);
    }

    pub async fn client(&self) -> Client {
        let config = ClientConfig::load(&self.folder.join("client.toml")).expect("client.toml");
        Client::connect(config).await.expect("connected")
    }
}

impl Drop for Holder<'_> {
    fn drop(&mut self) {
        if let Some(router) = &mut self.router {
            router.kill().and_then(|()| router.wait()).expect("the router ends");
        }
    }
}

/// A page at the HTTP address of a process.
pub fn page(cluster: &Cluster, process: &str, page: &str) -> String {
    let status = cluster.status();
    let mut all = status["processes"].as_array().expect("processes").iter();
    let http = all.find(|it| it["name"] == process).and_then(|it| it["http"].as_str());
    let response = ureq::get(format!("http://{}/{page}", http.expect(process))).call();
    response.and_then(|mut response| response.body_mut().read_to_string()).expect(page)
}

/// How many denials of a kind a node or router has counted.
pub fn denials(cluster: &Cluster, process: &str, what: &str) -> u64 {
    let name = format!("_denied_total{{what=\"{what}\"}} ");
    let metrics = page(cluster, process, "metrics");
    let count = metrics.lines().find_map(|line| line.split_once(&name));
    count.map_or(0, |(_, count)| count.parse().expect("a count"))
}
