//! Fixed pieces of work for callgrind, which counts their instructions: `cargo xtask instructions`.
//!
//! Only instructions inside [`counted`] count. The input is prepared before. Encoding is not
//! measured, because its cost depends on the compiler's inlining.

use std::error::Error;
use std::hint::black_box;

use tributary_chain::{Body, DenseTree};
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::{Domain, Hash};

use crate::fixture::{World, assert_committed};
use crate::terms;

const ACCOUNTS: usize = 4_096;
const MERCHANTS: usize = 64;
const PAYMENTS: usize = 2_048;
const LEAVES: u32 = 16_384;
/// One leaf in this many changes.
const LEAF_STEP: usize = 8;

/// The cases, by name.
const CASES: [(&str, fn()); 7] = [
    ("execute", execute),
    ("cleared", cleared),
    ("keyed", keyed),
    ("state", state),
    ("known-ids", known_ids),
    ("merkle", merkle),
    ("decode", decode),
];

/// Runs one case, or all.
///
/// # Errors
/// If the case does not exist.
pub fn run(wanted: Option<&str>) -> Result<(), Box<dyn Error>> {
    if let Some(name) = wanted
        && !CASES.iter().any(|(known, _)| *known == name)
    {
        return Err(format!("there is no case {name}").into());
    }
    let chosen = CASES.iter().filter(|(name, _)| wanted.is_none_or(|wanted| wanted == *name));
    for (name, case) in chosen {
        case();
        println!("{name}");
    }
    Ok(())
}

/// Callgrind counts inside this function. It is never inlined and has no type parameters, so its
/// name is always the same.
#[inline(never)]
fn counted(work: &mut dyn FnMut()) {
    work();
}

/// A block of new payments to many merchants. Its header has no state root.
fn execute() {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let body = world.uniform_payments(PAYMENTS);
    counted(&mut || {
        assert_committed(&world.run(&body));
    });
}

/// The same between two institutions, under an enforced cover.
fn cleared() {
    let mut world = World::with_cover(ACCOUNTS, MERCHANTS);
    let body = world.uniform_payments(PAYMENTS);
    counted(&mut || {
        assert_committed(&world.run(&body));
    });
}

/// A block of new payments, each with a key of its own.
fn keyed() {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let body = terms::keys(&mut world);
    counted(&mut || {
        assert_committed(&world.run(&body));
    });
}

/// The next header with a state root: the changes of such a block are hashed.
fn state() {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let [before, payments, after] = [0, PAYMENTS, 0].map(|count| world.uniform_payments(count));
    assert!(world.run(&before).header.has_state_root());
    assert!(!world.run(&payments).header.has_state_root());
    counted(&mut || {
        assert!(world.run(&after).header.has_state_root());
    });
}

/// The same block again. Every id is found in the window, and no money moves.
fn known_ids() {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let body = world.uniform_payments(PAYMENTS);
    assert_committed(&world.run(&body));
    counted(&mut || {
        black_box(world.run(&body));
    });
}

/// Changes leaves and computes the root.
fn merkle() {
    let leaf = |number: u32| Domain::Account.hash(&number.to_le_bytes());
    let mut tree = DenseTree::from_leaves((0..LEAVES).map(leaf).collect());
    let changed: Vec<(u32, Hash)> =
        (0..LEAVES).step_by(LEAF_STEP).map(|index| (index, leaf(index + LEAVES))).collect();
    counted(&mut || {
        for (index, leaf) in &changed {
            tree.set(*index, *leaf);
        }
        black_box(tree.commit());
    });
}

fn decode() {
    let bytes = World::user_chain(ACCOUNTS, MERCHANTS).uniform_payments(PAYMENTS).to_bytes();
    counted(&mut || {
        assert!(black_box(decode_exact::<Body>(&bytes)).is_ok());
    });
}
