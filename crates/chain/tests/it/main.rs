//! Tests of bodies, headers, certificates, Merkle trees and channels, in one binary.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

#[macro_use]
#[path = "../../../types/tests/it/check.rs"]
mod check;
#[expect(dead_code, reason = "whole strategies of the layer below; not all are needed here")]
#[path = "../../../types/tests/it/any.rs"]
mod any_types;

mod any;
mod batch;
mod body;
mod canonical;
mod certificate;
mod channel;
mod channel_faults;
mod channel_lies;
mod channel_model;
mod evidence;
mod golden;
mod merkle;
mod message;
mod network;
mod sample;
mod transaction;

use tributary_chain::ValidatorSet;
use tributary_types::{Domain, Hash, SigningKey};

/// The hash that identifies the cluster in these tests.
fn cluster() -> Hash {
    Domain::Genesis.hash(b"a cluster for tests")
}

/// A different key for each seed.
fn signing_key(seed: u8) -> SigningKey {
    SigningKey::from_seed([seed; 32])
}

/// The validator set with the keys of these seeds.
fn validator_set(version: u64, seeds: &[u8]) -> ValidatorSet {
    let keys = seeds.iter().map(|seed| signing_key(*seed).public()).collect();
    ValidatorSet::new(version, keys).unwrap()
}
