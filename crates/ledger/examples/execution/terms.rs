//! Measures what terms cost: time of execution with roots, bytes in the block, and memory. Memory
//! includes the id in the window, which a plain payment has too.

use std::error::Error;
use std::time::{Duration, Instant};

use tributary_chain::Body;
use tributary_chain::terms::{
    CallerKey, Funding, Leg, PaymentTerms, ProvedPayment, Purpose, RefundTerms, Terms,
    TransactionLeg, TransactionTerms,
};
use tributary_types::payment::Payment;
use tributary_types::{Amount, Encode, PaymentKind};

use crate::fixture::{World, certify};
use crate::memory::{per, resident_bytes};
use crate::{Figures, rate};

const MERCHANTS: usize = 1_000;
const BLOCKS: usize = 100;
const ITEMS: usize = 1_024;
const DAY_MS: u64 = 86_400_000;

/// A name, and a function that makes the next body. It may execute blocks that the body needs.
type Load = (&'static str, fn(&mut World) -> Body);

const LOADS: [Load; 7] = [
    ("plain", |world| world.uniform_payments(ITEMS)),
    ("key", keys),
    ("hold", holds),
    ("capture", captures),
    ("split_of_three", splits),
    ("refund_sharing_a_certificate", |world| refunds(world, false)),
    ("refund", |world| refunds(world, true)),
];

/// # Errors
/// If the kernel does not report the size of the process.
pub fn measure(accounts: usize) -> Result<Figures, Box<dyn Error>> {
    let (mut world, mut figures) = (World::user_chain(accounts, MERCHANTS), Figures::new());
    for (name, next) in LOADS {
        let (before, mut spent, mut bytes) = (resident_bytes()?, Duration::ZERO, 0);
        for _ in 0..BLOCKS {
            let body = next(&mut world);
            let start = Instant::now();
            let outcomes = world.run(&body).outcomes;
            spent += start.elapsed();
            assert!(outcomes.receipts.iter().all(|it| !it.code.is_refused() && !it.replay));
            bytes += body.to_bytes().len() + outcomes.to_bytes().len();
        }
        let (count, grown) = (BLOCKS * ITEMS, resident_bytes()?.saturating_sub(before));
        figures.insert(format!("{name}_ns"), 1e9 / rate(count, spent));
        figures.insert(format!("{name}_block_bytes"), per(bytes as u64, count));
        figures.insert(format!("{name}_memory_bytes"), per(grown, count));
    }
    Ok(figures)
}

/// Random payments, which `change` can change and gives terms. A leader does not verify its own
/// batch again, so it is not signed again.
fn with_terms(world: &mut World, change: impl Fn(u32, &mut Payment) -> Terms) -> Body {
    let mut body = world.uniform_payments(ITEMS);
    let batch = &mut body.batches[0];
    for (index, record) in (0..).zip(&mut batch.payments) {
        let mut payment = record.parse().expect("a payment");
        batch.terms.push(PaymentTerms { payment: index, terms: change(index, &mut payment) });
        *record = (&payment).into();
    }
    body
}

pub fn keys(world: &mut World) -> Body {
    with_terms(world, |_, payment| Terms {
        key: Some(CallerKey::new(&payment.id.to_string(), DAY_MS)),
        ..Terms::default()
    })
}

/// Keyed transactions of four legs: as many legs as [`keys`] has payments. The first merchant pays
/// the promotions, and needs money.
pub fn rides(world: &mut World) -> Body {
    let (promotions, platform) = (world.merchants[0], world.merchants[1]);
    let mut body = world.payments(ITEMS / 4, |world| {
        let driver = 2 + world.below(world.merchants.len() - 2);
        (PaymentKind::Payment, world.any_user(), world.merchants[driver])
    });
    let batch = &mut body.batches[0];
    for (index, record) in (0..).zip(&batch.payments) {
        let Payment { id, debit: rider, credit: driver, amount, .. } =
            record.parse().expect("a payment");
        let leg = |label: &str, payer, payee| {
            let label = label.parse().expect("a label");
            TransactionLeg { label, payer, payee, amount, funding: Funding::Balance }
        };
        let legs = vec![
            leg("fare", rider, driver),
            leg("tip", rider, driver),
            leg("promo", promotions, driver),
            leg("fee", driver, platform),
        ];
        let ride = Box::new(TransactionTerms { account: rider, legs, reversal: None });
        let key = CallerKey::new(&id.to_string(), DAY_MS);
        let terms = Terms::new(Some(key), Purpose::Transaction(ride));
        batch.terms.push(PaymentTerms { payment: index, terms });
    }
    body
}

pub fn holds(world: &mut World) -> Body {
    with_terms(world, |_, _| Terms::new(None, Purpose::Hold { duration_ms: DAY_MS }))
}

pub fn captures(world: &mut World) -> Body {
    let held = holds(world);
    world.run(&held);
    with_terms(world, |index, capture| {
        let hold = held.batches[0].payments[index as usize].parse().expect("a payment");
        *capture = Payment { id: capture.id, ..hold };
        Terms::new(None, Purpose::Capture(hold.id))
    })
}

pub fn splits(world: &mut World) -> Body {
    let platforms = world.merchants[..3].to_vec();
    with_terms(world, |_, first| {
        let others = platforms.iter().filter(|merchant| **merchant != first.credit).take(2);
        let legs = others.map(|&merchant| Leg { merchant, amount: Amount::new(1) });
        Terms::new(None, Purpose::Split(legs.collect()))
    })
}

/// Refunds of payments from different blocks have a certificate each, here of one signature.
fn refunds(world: &mut World, has_own_certificate: bool) -> Body {
    let paid = world.uniform_payments(ITEMS);
    let (block, cluster) = (world.run(&paid), *world.ledger.cluster());
    let tree = block.outcomes.tree(&paid);
    with_terms(world, |index, refund| {
        let record = paid.batches[0].payments[index as usize];
        let Payment { debit, credit, .. } = record.parse().expect("a payment");
        *refund = Payment { kind: PaymentKind::Refund, debit: credit, credit: debit, ..*refund };
        let mut header = block.header.clone();
        if has_own_certificate {
            header.time = header.time.minus_ms(index.into());
        }
        let original = ProvedPayment {
            record,
            receipt: block.outcomes.receipts[index as usize],
            path: tree.path(index).expect("a leaf"),
            tree: tree.commitment(),
            certificate: certify(&cluster, &header),
            descendants: Vec::new(),
            header,
        };
        let terms = RefundTerms { refunded_before: None, original };
        Terms::new(None, Purpose::Refund(Box::new(terms)))
    })
}
