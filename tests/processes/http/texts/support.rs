//! The support bundle of a cluster that has handled names, texts and keys.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use super::Api;
use crate::cluster::{Cluster, scratch, shown, text};

/// Stops the cluster.
pub fn a_bundle_has_no_secret_and_no_person(api: &Api, cluster: &Cluster, payment: &str) {
    let mut grep = Command::new("grep");
    grep.args(["-rhIE", "--include=*.key", "--include=*.pem", ".{32}", cluster.dir()]);
    let keys = text(&grep.output().unwrap().stdout);
    assert!(!keys.is_empty());
    let account = api.get("/v1/merchants/shop").field("id");
    let private = ["Zoë", "order-2026", "hunter2", api.key.as_str(), account.as_str(), payment];
    let log = fs::File::options().append(true).open(cluster.path().join("logs/shard-1.log"));
    log.unwrap().write_all(format!("T WARN {account} paid {payment}\n").as_bytes()).unwrap();

    let folder = scratch();
    let check = |name: &str, settings: &str, expected: [&str; 2]| {
        fs::write(cluster.path().join("gateway.toml"), settings).unwrap();
        let file = folder.path().join(name);
        cluster.run(&["support-bundle", shown(&file)]);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        // Its entries are not compressed.
        let bundle = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
        for part in keys.lines().chain(private) {
            assert!(!bundle.contains(part), "{name} has {part}");
        }
        for part in expected.into_iter().chain(["[hidden] paid [hidden]", "\"findings\""]) {
            assert!(bundle.contains(part), "{name} lacks {part}");
        }
        file
    };
    let settings = "most = 7 # Zoë\npassword = 'hunter2'\n[alerts]\nname = 'Zoë'";
    let file = check("up.zip", settings, ["tributary_ready 1", "most = 7"]);
    cluster.says(&format!("support-bundle {}", shown(&file)), 1, &["cannot create"]);
    cluster.stop();
    check("down.zip", "\npassword = 'hunter2", ["left out metrics/shard-1", "mistake in line 2"]);
}
