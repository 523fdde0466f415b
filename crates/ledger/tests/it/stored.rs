//! Stored blocks execute as they did, and the state after each opens again. They reach states that
//! last too briefly, or are too rare, for the fixtures of whole clusters.
//!
//! Each file in `tests/fixtures/rules-N` is the recording of the test with its name. To add one:
//!
//! ```console
//! $ TRIBUTARY_RECORD=$PWD/crates/ledger/tests/fixtures/rules-9 cargo xtask test --quick NAME
//! ```

use std::fs;

use tributary_chain::Body;
use tributary_ledger::{Genesis, Ledger};
use tributary_types::codec::decode_exact;

use crate::harness::recording::{Recorded, State, digest, state_of};

#[test]
fn the_stored_blocks_of_rules_9_give_the_same_headers_and_pages() {
    let mut blocks = 0;
    for file in fs::read_dir("tests/fixtures/rules-9").unwrap() {
        let path = file.unwrap().path();
        let (genesis, runs): Recorded = decode_exact(&fs::read(&path).unwrap()).unwrap();
        let genesis: Genesis = serde_json::from_slice(&genesis).unwrap();
        let open = |(header, pages): &State| {
            let ledger = Ledger::restore(&genesis, header.chain, header.clone(), pages).unwrap();
            ledger.validate().unwrap();
            ledger
        };
        for (first, steps) in runs {
            let mut ledger = open(&first);
            for (body, expected) in steps {
                ledger.execute(&decode_exact(&body).unwrap(), Body::root_of_bytes(&body));
                let state = state_of(&ledger);
                let (chain, height) = (state.0.chain, state.0.height);
                assert_eq!(digest(&state), expected, "{path:?}: chain {chain}, block {height}");
                ledger = open(&state);
                blocks += 1;
            }
        }
    }
    assert!(blocks > 0);
}
