//! Plans from results of 10,000 payments a second on two shards, whose nodes are half a core busy.

use clap::Parser;
use serde_json::{Value, json};

use super::{Costs, Plan, SizeArguments};

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    size: SizeArguments,
}

fn local() -> Value {
    let ms = json!({"samples": 0, "p50": 0, "p90": 0, "p99": 0, "p999": 0, "max": 0});
    let threads = json!({"chain-1": 1, "chain-2": 1});
    let node = json!({"cpu_seconds": 5, "resident_bytes": 0, "threads_cpu_seconds": threads});
    json!({
        "config": {}, "payments_per_second": 10_000, "seconds": 10, "books": "balanced",
        "latency_ms": ms, "settlement_ms": ms, "refusal_ms": ms, "outcomes": {}, "probes": [],
        "committed_per_100_ms": [], "generator_late_ms_max": 0,
        "processes": {"shard-1": node, "shard-2": node, "shard-3": node},
    })
}

fn deployed() -> Value {
    let node = json!({"role": "shard", "cores": 0.5, "chains": [1, 2]});
    let hf = json!({"role": "hf", "cores": 0.01, "chains": [3]});
    let gateway = json!({"role": "gateway", "cores": 1, "chains": []});
    let mut result = local();
    result["config"] = json!({"keys": true});
    result["processes"] = json!({});
    result["outlook"] = json!({
        "forecasts": [{"node": "a", "resource": "keys", "max": 864_000_000}], "gaps": [],
        "processes": {"a": node, "b": node, "c": node, "d": hf, "e": gateway},
    });
    result
}

fn plan(result: Value, options: &str) -> anyhow::Result<Plan> {
    let line = Line::try_parse_from(format!("size --result r {options}").split(' '))?;
    Plan::of(&Costs::of(&[("r".to_owned(), serde_json::from_value(result)?)])?, &line.size)
}

#[test]
fn local_and_deployed_results_predict_the_same_rate() {
    for result in [local(), deployed()] {
        let found = plan(result, "--shards 8 --accounts 1M --shard-cores 0.1").unwrap();
        assert_eq!((found.payments_per_second, found.limited_by), (16_000, "shard_cpu"));
    }
}

#[test]
fn the_tightest_part_decides_the_number_of_shards() {
    let found = plan(local(), "--tps 110k --accounts 1M").unwrap();
    assert_eq!((found.shards, found.gateways, found.limited_by), (3, None, "shard_thread"));
    assert!(found.notes.iter().any(|it| it.contains("--gateway-status")));
    let found = plan(deployed(), "--tps 110k --accounts 1M").unwrap();
    assert_eq!((found.shards, found.gateways, found.limited_by), (11, Some(3), "keys"));
    assert_eq!(found.replica_disk_bytes_per_day, 10_000 * 86_400 * 220);
}

#[test]
fn small_blocks_take_more_disk() {
    let mut result = deployed();
    for node in ["a", "b", "c"] {
        result["outlook"]["processes"][node]["blocks_per_second"] = json!(5_000);
    }
    let found = plan(result, "--tps 100 --accounts 1M").unwrap();
    assert_eq!(found.replica_disk_bytes_per_day, 100 * 86_400 * (220 + 760 / 2));
}

#[test]
fn many_merchants_bring_a_note_on_settlement_lag() {
    for (merchants, is_noted) in [(16_384, false), (16_385, true)] {
        let mut result = local();
        result["config"] = json!({"merchants": merchants});
        let notes = plan(result, "--tps 1 --accounts 1").unwrap().notes;
        assert_eq!(notes.iter().any(|it| it.contains("round trips")), is_noted);
    }
}

#[test]
fn an_error_names_its_cause() {
    let mut silent = deployed();
    silent["outlook"]["processes"]["b"]["cores"] = Value::Null;
    for (result, options, cause) in [
        (silent, "--tps 1 --accounts 1", "r lacks the CPU of a shard node"),
        (deployed(), "--tps 2M --accounts 1", "hf_thread allows about 1000000"),
        (local(), "--tps 100M --accounts 1", "take 2000 shards"),
        (local(), "--shards 1 --accounts 2000M", "accounts take 2 shards"),
        (local(), "--tps 1 --accounts 1 --shard-cores NaN", "expected a number"),
    ] {
        let error = plan(result, options).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
