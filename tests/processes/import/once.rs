//! A row is paid once and gets its money once, wherever and however often it is imported.

use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use super::check_totals;
use crate::cluster::{Cluster, SMALL, scratch, shown, text, wait_until};
use crate::data::{slice, write};

/// Several requests' worth.
const ROWS: usize = 40_000;

/// A directory with the client's files of a cluster, and no journal.
pub struct OtherMachine<'a> {
    cluster: &'a Cluster,
    files: tempfile::TempDir,
}

impl<'a> OtherMachine<'a> {
    pub fn of(cluster: &'a Cluster) -> Self {
        let files = scratch();
        for name in ["client.toml", "genesis.json", "ca", "front-end", "keys"] {
            symlink(cluster.path().join(name), files.path().join(name)).expect("linked");
        }
        Self { cluster, files }
    }

    pub fn path(&self) -> &Path {
        self.files.path()
    }

    fn start(&self, file: &str, options: &[&str]) -> Child {
        let start = ["--cluster", shown(self.files.path()), "--output", "json", "import", file];
        self.cluster.spawn(&[&start, options].concat())
    }

    pub fn import(&self, file: &str, options: &[&str]) -> Value {
        report_of(self.start(file, options))
    }

    fn journal(&self) -> String {
        let mut paths =
            self.files.path().read_dir().expect("a folder").flatten().map(|it| it.path());
        let journal = paths.find(|path| shown(path).ends_with(".import-journal"));
        journal.map_or_else(String::new, |path| text(&std::fs::read(path).expect("readable")))
    }
}

fn report_of(import: Child) -> Value {
    let output = import.wait_with_output().expect("the import ends");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
}

/// The money in GBP that an import says it has created.
pub fn created(report: &Value) -> u128 {
    let sum = |name: &str| report["sums"]["GBP"][name].as_str()?.parse::<u128>().ok();
    ["created_for_customers", "created_for_merchants"].map(|it| sum(it).expect(it)).iter().sum()
}

#[test]
fn a_killed_import_is_continued_on_other_machines_with_a_longer_file() {
    let (files, parts, cluster) = (scratch(), scratch(), Cluster::up(SMALL));
    let data = slice(files.path(), ROWS);
    let part = slice(parts.path(), data.rows * 3 / 4);
    let machines = [(); 3].map(|()| OtherMachine::of(&cluster));
    let mut killed = machines[0].start(shown(&part.path), &[]);
    wait_until("rows are submitted", Duration::from_secs(60), || {
        machines[0].journal().contains("id row/")
    });
    killed.kill().and_then(|()| killed.wait()).expect("killed");

    let at_once = [&machines[1], &machines[2]].map(|it| it.start(shown(&data.path), &[]));
    for report in at_once.map(report_of) {
        assert_eq!(report["outcomes"], json!({ "committed": data.rows }));
    }
    let repeated = machines[0].import(shown(&data.path), &[]);
    assert_eq!((&repeated["paid_before"], created(&repeated)), (&json!(data.rows), 0));
    check_totals(&cluster, &data.totals);
    let spent: u128 = data.totals.values().map(|(received, refunded)| received + refunded).sum();
    assert_eq!(cluster.json(&["books"])["assets"][0]["issued"], spent.to_string());
}

#[test]
fn refusals_and_refunds_hold_for_every_machine() {
    let (files, cluster) = (scratch(), Cluster::up(SMALL));
    let path = files.path().join("rows.csv");
    let import = |options: &[&str]| OtherMachine::of(&cluster).import(shown(&path), options);
    write(&path, "a,t,ann,shop,500,GBP,payment\n");
    for _ in 0..2 {
        assert_eq!(
            import(&["--opening-customers", "0"])["outcomes"],
            json!({ "insufficient_funds": 1 })
        );
    }
    // A refused row may be corrected.
    write(&path, "a,t,ann,shop,400,GBP,payment\n");
    cluster.run(&["merchants", "freeze", "shop"]);
    for frozen in [import(&["--dry-run"]), import(&[])] {
        assert_eq!(
            (&frozen["outcomes"], created(&frozen)),
            (&json!({ "credit_account_frozen": 1 }), 0)
        );
    }
    cluster.run(&["merchants", "reopen", "shop"]);
    assert_eq!([import(&[]), import(&[])].map(|it| it["submitted"].clone()), [1, 0]);

    let header = "reference,payer,payee,amount_minor,currency,kind,refund_of\n";
    let rows =
        "b,ann,shop,100,GBP,payment,\nc,shop,ann,60,GBP,refund,b\nd,shop,ann,400,GBP,refund,a\n";
    std::fs::write(&path, format!("{header}{rows}")).expect("written");
    let reports = [import(&["--opening-merchants", "0"]), import(&[])];
    assert_eq!(
        reports.map(|it| json!([it["outcomes"]["committed"], it["submitted"]])),
        [json!([3, 3]), json!([3, 0])]
    );
    let rows = "e,shop,ann,41,GBP,refund,b\nf,shop,bob,1,GBP,refund,b\n";
    std::fs::write(&path, format!("{header}{rows}")).expect("written");
    let bad = &import(&[])["left_out"];
    assert_eq!(bad[0]["reason"], "\"b\" has only 0.40 GBP left to refund");
    assert_eq!(bad[1]["reason"], "\"b\" is no imported payment of this customer to this merchant");
    check_totals(&cluster, &[("shop".to_owned(), (500, 460))].into());

    write(&path, "g,t,ann,shop,1,GBP,payment\nh,t,ann,shop,1,GBP,payment\n");
    cluster.run(&["rules", "set", "--keys-max", "1"]);
    cluster.says(&format!("import {}", shown(&path)), 1, &["keeps at most 1 references"]);
    let line = format!("import {} --keep-references 0", shown(&path));
    cluster.says(&line, 0, &["2 submitted", "keeps no references"]);
    cluster.says(&line, 0, &["2 paid before"]);
    ctrl_c_ends_a_read_that_waits(&cluster);
}

fn ctrl_c_ends_a_read_that_waits(cluster: &Cluster) {
    let mut import = cluster.command(&["import", "/dev/stdin"]);
    let mut import = import.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("started");
    // This is more than a pipe holds, so the import is reading when the write ends.
    let mut pipe = import.stdin.take().expect("a pipe");
    pipe.write_all(&[b'\n'; 200_000]).expect("written");
    kill(Pid::from_raw(import.id().cast_signed()), Signal::SIGINT).expect("interrupted");
    let output = import.wait_with_output().expect("the import ends");
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).contains("interrupted; nothing was submitted"));
}

#[test]
fn without_keys_a_lost_journal_is_warned_of() {
    let (files, cluster) = (scratch(), Cluster::up(&[SMALL, &["--old-rules"]].concat()));
    let path = files.path().join("rows.csv");
    write(&path, "a,t,ann,shop,500,GBP,payment\n");
    let line = format!("import {}", shown(&path));
    cluster.says(&line, 0, &["keeps no references before `rules upgrade`"]);
    let other = OtherMachine::of(&cluster).start(shown(&path), &["--dry-run"]).wait_with_output();
    assert!(text(&other.expect("the import ends").stderr).contains("would be paid again"));
    cluster.run(&["rules", "upgrade"]);
    cluster.says(&line, 0, &["1 paid before", "money created 0.00 GBP"]);
}
