//! Tests of the simulator and of its reference model.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod all_features;
mod attacks;
mod bft;
mod charter;
mod clearing;
mod coverage;
mod digest;
mod exchanges;
mod growth;
mod links;
mod model;
mod model_liars;
mod model_operations;
mod model_workload;
mod model_world;
mod policies;
mod purposes;
mod quick;
mod quorum;
mod regressions;
mod restores;
mod sealing;
mod seeds;
mod upgrades;
