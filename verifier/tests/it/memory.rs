//! The program needs 2 MB of memory. The kernel enforces the limit.

use std::process::{Command, Output};

use tributary_chain::Header;
use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_chain::merkle::DenseTree;
use tributary_chain::record::{
    DocumentFingerprint, Record, RecordEntry, RecordEntryKind, RecordSubject,
};
use tributary_ledger::limits::PARTIES_OF_RECORD_MAX;
use tributary_ledger::proof::{BlockProof, RecordProof};
use tributary_ledger::roots::StateParts;
use tributary_types::{Domain, InstitutionId};
use tributary_verifier::Proof;

use crate::world::{ADDED, HF, PROGRAM, World, empty_state, header, time_of};

const LIMIT_BYTES: usize = 2_000_000;
/// Enough to start, but not for these proofs.
const TOO_FEW_BYTES: usize = 800_000;

/// The most entries that a record can have: each party of each document has confirmed and withdrawn.
fn full_record() -> Record {
    let owner = InstitutionId::new(1);
    let entries = (0..PARTIES_OF_RECORD_MAX as u64).flat_map(|number| {
        let document =
            DocumentFingerprint::from_bytes(*Domain::StatePart.hash_value(&number).as_bytes());
        let (time, by) = (time_of(number), owner);
        [RecordEntryKind::Added, RecordEntryKind::Withdrawn].map(|kind| RecordEntry {
            time,
            by,
            kind,
            document,
            needs: Vec::new(),
        })
    });
    Record {
        subject: RecordSubject { owner, name: "full".parse().unwrap() },
        entries: entries.collect(),
    }
}

/// `RLIMIT_DATA` counts the heap, and all other private memory that is writable but the stack.
fn run_within(world: &World, bytes: usize, line: &str) -> Output {
    let mut command = Command::new("prlimit");
    command.args([&format!("--data={bytes}"), "--core=0", PROGRAM]).args(line.split(' '));
    command.current_dir(&world.folder).env_remove("RUST_BACKTRACE").output().unwrap()
}

#[test]
fn the_largest_proofs_are_checked_in_two_megabytes() {
    if !tributary_testing::needs::has_program("prlimit") {
        return;
    }
    let (world, seeds, record) = (World::new(), Vec::from_iter(0..=100), full_record());
    let mut records = DenseTree::from_leaves(vec![record.digest()]);
    let (tree, path) = (records.commit(), records.path(0).unwrap());
    let parts = StateParts { transfers: Domain::StatePart.hash_value(&tree), ..empty_state() };
    let block = world.certify(Header { state_root: parts.root(), ..header(HF, 9) }, 100, &seeds);
    world.write(
        "record",
        &Proof::Record(Box::new(RecordProof { record, block, parts, tree, path })),
    );
    let far = world.certify(header(ADDED, 9), DESCENDANTS_MAX as u64, &seeds);
    let shape = Some(Box::new(world.shape(9, &seeds, 0)));
    world.write("far", &Proof::Block(Box::new(BlockProof { shape, ..far })));
    world.write("epochs", &world.restore(5_000, 6_000, &seeds).0);

    for format in ["--json", "--"] {
        let line = format!("--state state --epochs epochs {format} genesis record far record");
        let output = run_within(&world, LIMIT_BYTES, &line);
        assert!(output.status.success(), "{output:?}");
        let said = String::from_utf8(output.stdout).unwrap();
        assert_eq!(said.matches("withdrawn by alpha").count(), 2 * PARTIES_OF_RECORD_MAX);
    }
    assert!(run_within(&world, TOO_FEW_BYTES, "--version").status.success());
    let output = run_within(&world, TOO_FEW_BYTES, "genesis far");
    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("memory allocation"), "{output:?}");
}
