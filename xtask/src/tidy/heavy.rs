//! Heavy dependencies: as few crates as possible use each of them.
//!
//! A database, a network stack or a consensus library can then be replaced in one place, which also
//! handles its peculiarities.

use super::Finding;
use crate::repository::Repository;

/// A heavy dependency, and the crates that may use it.
const OWNERS: [(&str, &[&str]); 12] = [
    ("cryptoki", &["tributary-keys"]),
    ("rocksdb", &["tributary-storage"]),
    ("raft-engine", &["tributary-storage"]),
    ("sqlx", &["tributary-database"]),
    ("quinn", &["tributary-transport"]),
    ("object_store", &["tributary-objects"]),
    ("reqwest", &["tributary-objects"]),
    ("rustls", &["tributary-transport", "tributary-objects"]),
    (
        "tokio-rustls",
        &["tributary-database", "tributary-gateway", "tributary-loadtest", "tributary-tests"],
    ),
    ("rcgen", &["tributary-transport"]),
    ("raft", &["tributary-replica", "tributary-storage"]),
    ("protobuf", &["tributary-replica", "tributary-storage"]),
];

/// The light verifier stays small: it may use only these crates, and none of them has a runtime.
const VERIFIER: &str = "tributary-verifier";
const OF_VERIFIER: [&str; 9] = [
    "tributary-chain",
    "tributary-files",
    "tributary-ledger",
    "tributary-types",
    "serde",
    "serde_json",
    "sha2",
    "thiserror",
    "time",
];

pub fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for package in &repository.packages {
        let manifest = format!("{}/Cargo.toml", package.folder);
        for it in package.dependencies.iter().filter(|it| package.name == VERIFIER && !it.is_dev) {
            if !OF_VERIFIER.contains(&it.name.as_str()) {
                let message = format!("{VERIFIER} must stay light, but uses {}", it.name);
                findings.push(Finding::new(&manifest, 0, message));
            }
        }
        for (heavy, owners) in OWNERS {
            let names_it = package.dependencies.iter().any(|dependency| dependency.name == heavy);
            if names_it && !owners.contains(&package.name.as_str()) {
                findings.push(Finding::new(
                    &manifest,
                    0,
                    format!("{} uses {heavy}; only {} may", package.name, owners.join(" and ")),
                ));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::{package, with_files};

    #[test]
    fn only_its_owner_names_a_heavy_dependency() {
        let mut repository = with_files(&[]);
        repository.packages = vec![
            package("tributary-storage", "storage", &["rocksdb", "raft"]),
            package("tributary-host", "host", &["rocksdb"]),
            package("tributary-relay", "relay", &["dev:quinn"]),
            package(VERIFIER, "verifier", &["serde", "tokio", "dev:tempfile"]),
        ];
        let messages: Vec<_> = check(&repository).into_iter().map(|f| f.message).collect();
        assert_eq!(
            messages,
            [
                "tributary-host uses rocksdb; only tributary-storage may",
                "tributary-relay uses quinn; only tributary-transport may",
                "tributary-verifier must stay light, but uses tokio",
            ]
        );
    }
}
