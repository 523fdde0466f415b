//! Bounds the tests that run at once on this machine, under any test runner.
//!
//! A test takes as many slots as its weight in `.config/nextest.toml`, and a timed test takes all.
//! Each test has its own thread, so it keeps its slots and ports until that thread ends.

use std::cell::RefCell;
use std::fs::File;
use std::time::Duration;

use toml::Value;
use tributary_testnet::{Reservation, reserve_cluster_ports};

use crate::cluster::{eventually, wait_until};

const CONFIG: &str = include_str!("../../.config/nextest.toml");
/// Longer than any test runs, with a first build of the programs.
const SLOTS_WAIT: Duration = Duration::from_secs(3_600);

thread_local! {
    static RESERVED: RefCell<Vec<Reservation>> = const { RefCell::new(Vec::new()) };
}

/// Waits for the slots of the running test, unless it has them. A test that takes another lock must
/// call this first, or the two could deadlock.
pub fn acquire() {
    // The test harness names a test's thread after it. Threads that a test spawns need no slots.
    let thread = std::thread::current();
    let Some(test) = thread.name().filter(|name| name.contains("::")) else { return };
    if RESERVED.with_borrow(|reserved| !reserved.is_empty()) {
        return;
    }
    let (weight, limit) = weight_and_limit(test);
    let reserve = |name: &str| Reservation::try_new(name).expect("a UNIX socket");
    // The kernel grants a file lock in order of arrival, so no test starves.
    let queue = std::env::current_exe().and_then(File::open).expect("the test binary");
    queue.lock().expect("locked");
    // Tests of another checkout have their own queue. Two that each held some slots could deadlock.
    let _turn = eventually("it is this test's turn", SLOTS_WAIT, || reserve("turn"));
    let mut slots = Vec::new();
    wait_until("other tests free their slots", SLOTS_WAIT, || {
        let free = (0..limit).filter_map(|slot| reserve(&format!("slot-{slot}")));
        slots.extend(free.take(weight - slots.len()));
        slots.len() == weight
    });
    RESERVED.set(slots);
}

/// Reserves a port range until the test ends, because a copy of a cluster can outlive the original.
pub fn port_range() -> String {
    acquire();
    let (range, reservation) = reserve_cluster_ports().expect("a port range");
    RESERVED.with_borrow_mut(|reserved| reserved.push(reservation));
    range
}

fn weight_and_limit(test: &str) -> (usize, usize) {
    let config: toml::Table = CONFIG.parse().expect("TOML");
    let number = |value: &Value| value.clone().try_into().expect("a number of threads");
    let overrides = config["profile"]["default"]["overrides"].as_array().expect("overrides");
    let weight = overrides.iter().find_map(|entry| {
        let lists = entry["filter"].as_str()?.split("test(/^(").skip(1);
        let mut prefixes =
            lists.filter_map(|it| it.split_once(")/)")).flat_map(|it| it.0.split('|'));
        entry.get("threads-required").filter(|_| prefixes.any(|it| test.starts_with(it)))
    });
    (weight.map_or(1, number), number(&config["test-groups"]["processes"]["max-threads"]))
}

#[test]
fn a_timed_test_takes_all_slots_and_a_small_cluster_takes_one() {
    let (timed, limit) = weight_and_limit("chaos::any");
    assert_eq!(timed, limit);
    assert!((2..limit).contains(&weight_and_limit("kills::any").0));
    assert_eq!(weight_and_limit("http::money::any").0, 1);
}
