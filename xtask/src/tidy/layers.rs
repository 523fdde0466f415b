//! Layers: a crate depends only on crates of lower layers.
//!
//! Tests, examples and benchmarks may also use crates of the same layer, except for services. What
//! services share is in `wire`. Tests of all layers may use the shared test data, programs may not.

use std::collections::BTreeMap;

use super::Finding;
use crate::repository::{Package, Repository};

/// The layer of each crate. Every crate of the workspace must have one.
const LAYERS: [(&str, u8); 42] = [
    ("tributary-types", 0),
    ("tributary-files", 0),
    ("tributary-csv", 0),
    ("tributary-keys", 1),
    ("tributary-objects", 1),
    ("tributary-chain", 1),
    ("tributary-routing", 1),
    ("tributary-ledger", 2),
    ("tributary-replica", 3),
    (TEST_DATA, 3),
    ("tributary-wire", 3),
    ("tributary-allocator", 4),
    ("tributary-storage", 4),
    ("tributary-transport", 4),
    (DECISIONS, 4),
    ("tributary-service", 4),
    ("tributary-database", 4),
    ("tributary-screening", 4),
    ("tributary-alerts", 4),
    ("tributary-testnet", 4),
    ("tributary-verifier", 4),
    ("tributary-warehouse", 5),
    ("tributary-global-allocator", 5),
    ("tributary-host", 5),
    ("tributary-liar", 5),
    ("tributary-client", 5),
    ("tributary-import", 6),
    ("tributary-reports", 6),
    ("tributary-router", SERVICES),
    ("tributary-gateway", SERVICES),
    ("tributary-shard-node", SERVICES),
    ("tributary-observer", SERVICES),
    ("tributary-relay", SERVICES),
    ("tributary-hf-aggregator", SERVICES),
    ("tributary-loadtest", SERVICES),
    ("tributary-sim", SERVICES),
    ("tributary-pages", 8),
    ("tributary", 9),
    ("tributary-tests", 9),
    ("xtask", 9),
    ("tributary-bench", 10),
    ("tributary-fuzz", 10),
];

const SERVICES: u8 = 7;

/// The simulator has the layer of a service, but may use only the pure layers. Whatever it finds is
/// then in code that every other host runs too.
pub const SIMULATOR: &str = "tributary-sim";
const PURE_MAX: u8 = 3;
/// The only pure crate above [`PURE_MAX`]. The other crates of its layer may use it.
const DECISIONS: &str = "tributary-decisions";

/// The only crates up to [`PURE_MAX`] that are not pure. Pure crates must not import them.
const IMPURE: [&str; 4] =
    ["tributary-csv", "tributary-files", "tributary-keys", "tributary-objects"];

const TEST_DATA: &str = "tributary-testing";
/// Programs that only test: they may contain [`TEST_DATA`].
const TEST_PROGRAMS: [&str; 2] = [SIMULATOR, "tributary-fuzz"];

/// The crates without files, sockets and clocks. All their tests are quick, and the golden hashes
/// are among them.
#[must_use]
pub fn pure_crates() -> Vec<&'static str> {
    let low = LAYERS.iter().filter(|(_, layer)| *layer <= PURE_MAX).map(|(name, _)| *name);
    low.filter(|name| *name != TEST_DATA && !IMPURE.contains(name)).chain([DECISIONS]).collect()
}

pub fn check(repository: &Repository) -> Vec<Finding> {
    let layers = BTreeMap::from(LAYERS);
    repository.packages.iter().flat_map(|package| check_package(package, &layers)).collect()
}

fn check_package(package: &Package, layers: &BTreeMap<&str, u8>) -> Vec<Finding> {
    let manifest = format!("{}/Cargo.toml", package.folder);
    let finding = |message: String| Finding::new(&manifest, 0, message);
    let name = package.name.as_str();
    let Some(&own) = layers.get(name) else {
        return vec![finding(format!("{name} has no layer: add it to the table of this rule"))];
    };
    let mut findings = Vec::new();
    for dependency in &package.dependencies {
        let Some(&other) = layers.get(dependency.name.as_str()) else { continue };
        if dependency.name == TEST_DATA {
            if !dependency.is_dev && !TEST_PROGRAMS.contains(&name) {
                findings.push(finding(format!("{name} imports {TEST_DATA}, which is for tests")));
            }
            continue;
        }
        let is_pure = [SIMULATOR, TEST_DATA].contains(&name) || pure_crates().contains(&name);
        if is_pure && IMPURE.contains(&dependency.name.as_str()) {
            findings.push(finding(format!("{name} is pure and imports {}", dependency.name)));
            continue;
        }
        let is_shared = dependency.is_dev || dependency.name == DECISIONS;
        let is_sideways = other == own && is_shared && own != SERVICES;
        let is_impure = name == SIMULATOR && other > PURE_MAX && dependency.name != DECISIONS;
        if (other < own && !is_impure) || is_sideways {
            continue;
        }
        findings.push(finding(format!(
            "{name} (layer {own}) imports {} (layer {other}); only lower layers are allowed",
            dependency.name
        )));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::{package, with_files};

    fn check_one(name: &str, dependencies: &[&str]) -> Vec<String> {
        let mut repository = with_files(&[]);
        repository.packages = vec![package(name, "x", dependencies)];
        check(&repository).into_iter().map(|finding| finding.message).collect()
    }

    #[test]
    fn lower_layers_and_other_peoples_crates_are_allowed() {
        assert!(check_one("tributary-ledger", &["tributary-types", "serde"]).is_empty());
    }

    #[test]
    fn a_higher_layer_is_refused_even_for_tests() {
        let expected = "tributary-chain (layer 1) imports tributary-ledger (layer 2); \
                        only lower layers are allowed";
        assert_eq!(check_one("tributary-chain", &["tributary-ledger"]), [expected]);
        assert_eq!(check_one("tributary-chain", &["dev:tributary-ledger"]), [expected]);
    }

    #[test]
    fn the_same_layer_is_for_tests_only() {
        assert_eq!(check_one("tributary-chain", &["tributary-routing"]).len(), 1);
        assert!(check_one("tributary-chain", &["dev:tributary-routing"]).is_empty());
    }

    #[test]
    fn services_never_import_one_another() {
        assert_eq!(check_one("tributary-router", &["tributary-relay"]).len(), 1);
        assert_eq!(check_one("tributary-router", &["dev:tributary-relay"]).len(), 1);
    }

    #[test]
    fn the_simulator_drives_the_pure_layers_only() {
        assert!(check_one("tributary-sim", &["tributary-replica"]).is_empty());
        assert!(check_one("tributary-sim", &["tributary-decisions"]).is_empty());
        assert_eq!(check_one("tributary-sim", &["tributary-transport"]).len(), 1);
        assert_eq!(check_one("tributary-sim", &["tributary-host"]).len(), 1);
    }

    #[test]
    fn pure_crates_write_no_files() {
        assert!(check_one("tributary-storage", &["tributary-files"]).is_empty());
        for pure in ["tributary-ledger", "tributary-decisions", "tributary-sim"] {
            assert_eq!(check_one(pure, &["tributary-files"]).len(), 1, "{pure}");
            assert_eq!(check_one(pure, &["tributary-keys"]).len(), 1, "{pure}");
        }
    }

    #[test]
    fn test_data_is_for_tests_of_all_layers_and_for_no_program() {
        assert!(check_one("tributary-ledger", &["dev:tributary-testing"]).is_empty());
        assert!(check_one("tributary-fuzz", &["tributary-testing"]).is_empty());
        assert_eq!(check_one("tributary-router", &["tributary-testing"]).len(), 1);
    }

    #[test]
    fn a_crate_without_a_layer_is_refused() {
        assert_eq!(check_one("tributary-novelty", &[]).len(), 1);
    }
}
