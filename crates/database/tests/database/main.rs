//! The queries, on both SQLite and PostgreSQL.

#![cfg(test)]

mod access;
mod alerts;
mod base;
mod index;
mod iso20022;
mod names;
mod screening;
mod texts;
mod webhooks;
mod withdrawals;

use tributary_database::{Database, Location};
use tributary_testing::needs;
use tributary_testnet::Postgres;

/// Runs a test with an empty database of each kind.
fn on_both(test: impl AsyncFn(Database)) {
    let run = |url: Option<&str>| {
        let directory = tempfile::tempdir().unwrap();
        let location = Location::new(directory.path(), url).unwrap();
        location.save().unwrap();
        eprintln!("on {location}");
        tokio::runtime::Runtime::new().unwrap().block_on(test(Database::at(location)));
    };
    run(None);
    if let Some(postgres) = postgres() {
        run(Some(&postgres.url()));
    }
}

fn postgres() -> Option<Postgres> {
    let postgres = Postgres::for_test();
    if needs::has("PostgreSQL", postgres.is_some()) { postgres } else { None }
}
