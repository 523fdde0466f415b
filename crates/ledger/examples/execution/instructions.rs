//! Fixed pieces of work for callgrind, which counts their instructions: `cargo xtask instructions`.
//!
//! Only instructions inside [`counted`] count. The input is prepared before. Encoding is not
//! measured, because its cost depends on the compiler's inlining.

use std::error::Error;
use std::hint::black_box;

use tributary_chain::policy::rule::{Conditions, Consequence, Rule, Tested};
use tributary_chain::{Body, DenseTree};
use tributary_ledger::InlineVerifier;
use tributary_ledger::sealed::LogId;
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::{Amount, Domain, Hash, PaymentKind};

use crate::fixture::{ASSET, World, assert_committed};
use crate::terms;

const ACCOUNTS: usize = 4_096;
const MERCHANTS: usize = 64;
const PAYMENTS: usize = 2_048;
const LEAVES: u32 = 16_384;
/// One leaf in this many changes.
const LEAF_STEP: usize = 8;
/// Sealed pages on disk before the count begins.
const RELEASED_PAGES: usize = 16;
/// Blocks of 1,024 keys that fill two further pages.
const SEALING_BLOCKS: usize = 8;

/// The cases, by name.
const CASES: [(&str, fn()); 14] = [
    ("execute", execute),
    ("cleared", cleared),
    ("policies", policies),
    ("keyed", || with_terms(terms::keys)),
    ("holds", || with_terms(terms::holds)),
    ("captures", || with_terms(terms::captures)),
    ("splits", || with_terms(terms::splits)),
    ("keyed-full", || keyed_full(false)),
    ("keyed-full-alias", || keyed_full(true)),
    ("transactions", transactions),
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

/// The same as `execute` under ten rules, one of them a daily limit. Every payer has paid on that day before.
fn policies() {
    let mut world = World::with_policy(ACCOUNTS, MERCHANTS, ten_rules());
    let mut payers = world.users.clone().into_iter();
    let first = world.payments(ACCOUNTS, |world| {
        (PaymentKind::Payment, payers.next().expect("one for each"), world.merchants[0])
    });
    assert_committed(&world.run(&first));
    let next = world.uniform_payments(0);
    world.run(&next);
    let body = world.uniform_payments(PAYMENTS);
    counted(&mut || {
        let executed = world.run(&body);
        assert_committed(&executed);
        assert!(!executed.header.has_state_root());
    });
}

/// A block of new payments, each with terms of its own.
fn with_terms(body: fn(&mut World) -> Body) {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let body = body(&mut world);
    counted(&mut || {
        let receipts = world.run(&body).outcomes.receipts;
        assert!(receipts.iter().all(|it| !it.code.is_refused() && !it.replay));
    });
}

/// Keyed blocks as a busy replica runs them: the table of keys is full, older keys are on disk, pages
/// are sealed, and a state root follows.
fn keyed_full(has_alias: bool) {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let pages = |world: &World| world.ledger.sealed_pages(LogId::Keys).count();
    while pages(&world) < RELEASED_PAGES {
        let body = terms::keys(&mut world);
        world.run(&body);
    }
    let idle = world.uniform_payments(0);
    assert!(world.run(&idle).header.has_state_root());
    world.ledger.release_sealed(world.ledger.header().height);
    let mut bodies = [(); SEALING_BLOCKS].map(|()| terms::keys(&mut world));
    let entries = bodies.iter_mut().flat_map(|body| &mut body.batches[0].terms);
    for key in entries.filter_map(|entry| entry.terms.key.as_mut()) {
        key.alias = has_alias.then_some(!key.hash);
    }
    let idle = world.uniform_payments(0);
    counted(&mut || {
        let ledger = &mut world.ledger;
        for body in &bodies {
            let body = ledger.prepare(body);
            assert!(ledger.reads_for_prepared(&body).is_empty());
            assert_committed(&ledger.execute_prepared(&body, Hash::ZERO, &InlineVerifier, false));
        }
        assert!(world.run(&idle).header.has_state_root());
    });
    assert!(pages(&world) > RELEASED_PAGES);
}

/// As many payments as `keyed`, in transactions of four legs. It must take fewer instructions.
fn transactions() {
    let mut world = World::user_chain(ACCOUNTS, MERCHANTS);
    let budget = world
        .payments(PAYMENTS / 4, |world| (PaymentKind::Payment, world.users[0], world.merchants[0]));
    assert_committed(&world.run(&budget));
    let idle = world.uniform_payments(0);
    world.run(&idle);
    let body = terms::rides(&mut world);
    counted(&mut || {
        let executed = world.run(&body);
        assert_committed(&executed);
        assert!(!executed.header.has_state_root());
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

/// Those of a wallet scheme. None refuses the measured payments.
fn ten_rules() -> Vec<Rule> {
    let (large, tag) =
        (Some(Amount::new(1 << 40)), |name: &str| vec![name.parse().expect("a tag")]);
    let any = Conditions { asset: Some(ASSET), ..Conditions::default() };
    let level = |it| Conditions { level_min: it, level_max: Some(it), ..any.clone() };
    let conditions = [
        Conditions { today_above: large, ..level(0) },
        Conditions { today_above: large, ..level(1) },
        Conditions { month_above: large, ..level(0) },
        Conditions { month_above: large, ..level(1) },
        Conditions { amount_above: large, ..level(0) },
        Conditions { amount_above: large, ..any.clone() },
        Conditions { balance_below: Some(Amount::new(1)), ..any.clone() },
        Conditions { tags: tag("minor"), ..any.clone() },
        Conditions { kinds: [PaymentKind::Redeem].into_iter().collect(), ..level(0) },
        Conditions { between_institutions: Some(true), ..level(0) },
    ];
    let rule = |(number, when): (u8, _)| Rule {
        name: number.to_string().parse().expect("a name"),
        tests: Tested::Payer,
        when,
        then: Consequence::Refuse,
    };
    (0..).zip(conditions).map(rule).collect()
}
