//! Rows `index.large`: fills an index on SQLite by the gateway's own call, and times pages of it.
//!
//! Each payment has its own reference. Half of all go to one merchant. Of 1,000 events, ten are refunds,
//! one is refused and one is a hold.

use std::fs;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use tributary_database::index::{APPEND_EVENTS_MAX, Batch, Entry, Filter, HoldState, Status};
use tributary_database::{Database, Location};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, BlockHeight, ChainId, InstitutionId,
    Link, OutcomeCode, PaymentId, PaymentKind, Position, Receipt, Reference, Slot, TimeMs,
};

use crate::cluster::own_prefix;
use crate::load::Workbench;
use crate::steps::median;

const CUSTOMERS: u64 = 1_000_000;
const MERCHANTS: u64 = 1_000;
const START: TimeMs = TimeMs::new(1_800_000_000_000);
const PAYMENTS_PER_MS: u64 = 20;
const PAGE_ENTRIES: usize = 100;
/// Each kind of page is read for this many payments, spread over the index.
const SAMPLES: u64 = 20;

/// Changes a filter so that it looks for something like this payment.
type Search = fn(&mut Filter, &Entry);

const SEARCHES: [(&str, Search); 12] = [
    ("newest", |_, _| {}),
    ("reference", |it, like| it.references = vec![like.payment.reference]),
    ("reference as shown", |it, like| {
        let as_sent = Reference(like.payment.id.to_be_bytes());
        it.references = vec![as_sent, like.payment.reference];
    }),
    ("customer", |it, like| it.customer = Some(like.payment.debit)),
    ("merchant", |it, like| it.merchant = Some(like.payment.credit)),
    ("merchant long ago", |it, like| {
        (it.merchant, it.before) = (Some(like.payment.credit), Some(like.time))
    }),
    ("a merchant's refusals", |it, like| {
        (it.merchant, it.status) = (Some(like.payment.credit), Some(Status::Refused))
    }),
    ("refunds", |it, like| (it.kind, it.before) = (Some(PaymentKind::Refund), Some(like.time))),
    ("open holds", |it, like| {
        (it.hold_state, it.before) = (Some(HoldState::Open), Some(like.time))
    }),
    ("no such status", |it, _| it.status = Some(Status::Pending)),
    ("no such combination", |it, like| {
        (it.kind, it.status, it.before) =
            (Some(PaymentKind::Redeem), Some(Status::Refused), Some(like.time));
    }),
    ("two frequent terms that never meet", |it, like| {
        (it.kind, it.status, it.before) =
            (Some(PaymentKind::Refund), Some(Status::Refused), Some(like.time));
    }),
];

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let directory = tempfile::Builder::new().prefix(&own_prefix()).tempdir_in(bench.scratch())?;
    let (count, runtime) = (bench.sizes.indexed_payments, tokio::runtime::Runtime::new()?);
    let database = Database::at(Location::new(directory.path(), None)?);
    let rate = runtime.block_on(fill(&database, count))?;
    let sizes = fs::read_dir(database.folder())?.map(|file| Ok(file?.metadata()?.len()));
    let bytes = sizes.sum::<Result<u64>>()? / count;
    bench.figures.set("index.large.fill", rate, format!("{count} payments, {bytes} bytes each"));
    let (mut slowest, mut notes) = (0.0_f64, Vec::new());
    for (name, search) in SEARCHES {
        let times = runtime.block_on(page_times_ms(&database, count, search))?;
        let longest = times.iter().copied().fold(0.0, f64::max);
        slowest = slowest.max(longest);
        notes.push(format!("{name} {:.1} and {longest:.1}", median(times)));
    }
    bench.figures.set("index.large", slowest, format!("median and longest: {}", notes.join("; ")));
    Ok(())
}

/// Returns the rate of the last tenth.
async fn fill(database: &Database, count: u64) -> Result<f64> {
    let mut progress = database.index_progress().await?;
    database.begin_index(&mut progress, String::new(), String::new(), START).await?;
    let mut rate = f64::NAN;
    for tenth in 0..10 {
        let (start, end, begin) = (count * tenth / 10, count * (tenth + 1) / 10, Instant::now());
        for first in (start..end).step_by(APPEND_EVENTS_MAX) {
            let events = (first..end).take(APPEND_EVENTS_MAX).map(event).collect::<Result<_>>()?;
            database.append_to_index(&mut progress, Batch { events, ..Batch::default() }).await?;
        }
        rate = (end - start) as f64 / begin.elapsed().as_secs_f64();
        eprintln!("{end} of {count} payments, at {rate:.0}/s");
    }
    Ok(rate)
}

/// Each includes the refunds and legs of its payments.
async fn page_times_ms(database: &Database, count: u64, search: Search) -> Result<Vec<f64>> {
    let mut times = Vec::new();
    for sample in 0..SAMPLES {
        let (like, mut filter) =
            (event(count * sample / SAMPLES / 100 * 100 + 10)?, Filter::default());
        search(&mut filter, &like);
        let (begin, progress) = (Instant::now(), database.index_progress().await?);
        let page = database.list_index(&progress, &filter, None, PAGE_ENTRIES).await?;
        let payments: Vec<_> =
            page.entries.iter().map(|it| (it.payment, it.receipt.link())).collect();
        database.related_in_index(&payments).await?;
        times.push(begin.elapsed().as_secs_f64() * 1e3);
        ensure!(filter.references.is_empty() || page.entries == [like], "a reference is not found");
    }
    Ok(times)
}

fn event(number: u64) -> Result<Entry> {
    let mut payment = plain_payment(number)?;
    let (code, detail) = match number % 1_000 {
        1 => (OutcomeCode::InsufficientFunds, Amount::ZERO),
        2 => (OutcomeCode::Held, Amount::new(payment.id.time().plus_ms(86_400_000).get().into())),
        rest if rest % 100 == 3 => {
            let paid = plain_payment(random(number, "refunded") % number)?;
            (payment.kind, payment.debit, payment.credit) =
                (PaymentKind::Refund, paid.credit, paid.debit);
            (OutcomeCode::Committed, Link::RefundOf(paid.id).to_detail())
        }
        _ => (OutcomeCode::Committed, Amount::ZERO),
    };
    let position = Position::new(BlockHeight::new(number), 0).context("too many payments")?;
    let receipt = Receipt::refused(code, detail);
    Ok(Entry::new(ChainId::new(1), position, payment.id.time(), payment, &receipt))
}

fn plain_payment(number: u64) -> Result<Payment> {
    let account = |class, number: u64| -> Result<AccountId> {
        let name: AccountName = format!("a{number}").parse()?;
        Ok(AccountId::named(class, InstitutionId::new(1), &name, Slot::new(1).context("no slot")?))
    };
    let merchant = (random(number, "merchant") % (2 * MERCHANTS)).saturating_sub(MERCHANTS);
    Ok(Payment {
        id: PaymentId::of_bits(
            START.plus_ms(number / PAYMENTS_PER_MS),
            random(number, "id").into(),
        ),
        kind: PaymentKind::Payment,
        debit: account(AccountClass::User, random(number, "customer") % CUSTOMERS)?,
        credit: account(AccountClass::Hf, merchant)?,
        amount: Amount::new(250),
        asset: AssetId::new(1),
        reference: Reference(u128::from(number + 1).to_be_bytes()),
    })
}

fn random(number: u64, purpose: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((number, purpose))
}
