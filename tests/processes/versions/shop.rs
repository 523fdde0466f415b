//! The shops that were written for the HTTP APIs of the releases run unchanged, with the Python SDK of
//! then and of today.

use std::process::Command;

use tributary_testing::needs;

use super::gateway::{Gateway, SERVE};
use super::release::{Programs, Release, SECOND, THIRD, unpack};
use crate::cluster::{Cluster, SMALL, scratch, shown, text};
use crate::data::tests_folder;

/// The version of the Python SDK.
#[derive(Debug, Clone, Copy)]
pub enum Sdk {
    Released,
    Today,
}

#[test]
fn the_old_shops_work_with_todays_gateway_and_either_sdk() {
    for release in [SECOND, THIRD] {
        for sdk in [Sdk::Released, Sdk::Today] {
            run(release, &Cluster::up(SMALL), &Programs::today(), sdk);
        }
    }
}

/// Runs the day of a release's shop through a gateway of these programs. A cluster has room for one
/// such day.
pub fn run(release: Release, cluster: &Cluster, programs: &Programs, sdk: Sdk) {
    let Some(shop) = release.file("-shop.py") else { return };
    if !needs::has_program("python3") {
        return;
    }
    let (checkout, files) = (tests_folder().join(".."), scratch());
    let root = match sdk {
        Sdk::Today => &checkout,
        Sdk::Released => {
            let (archive, commit) = (files.path().join("sdk.tar"), release.to_string());
            let arguments = ["archive", "--output", shown(&archive), &commit, "sdk/python"];
            let archived = Command::new("git").args(arguments).current_dir(&checkout).status();
            if !archived.is_ok_and(|status| status.success()) {
                return needs::skip(format!("the history of this checkout lacks {commit}"));
            }
            unpack(&archive, files.path());
            files.path()
        }
    };
    let create = ["api", "keys", "create", "shop", "--scopes", "pay,refund,read,admin"];
    let key = programs.run(cluster.path(), &create);
    let gateway = Gateway::start(programs.command("tributary", cluster.path(), SERVE));
    let mut python = Command::new("python3");
    python.arg("-B").arg(shop).env("PYTHONPATH", root.join("sdk/python"));
    python.env("API", &gateway.url).env("API_KEY", key.trim()).env("no_proxy", "127.0.0.1");
    let output = python.output().expect("python runs");
    assert!(output.status.success(), "{release}, {sdk:?}: {}", programs.failure(&output));
    let expected = match release {
        SECOND => "the shop has 35.50 GBP\n",
        _ => "the driver has 35.00 GBP\n",
    };
    assert_eq!(text(&output.stdout), expected);
    cluster.run(&["books"]);
}
