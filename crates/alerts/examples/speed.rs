//! Measures the detectors with a full window: random transfers between a million customers, 10,000 a second.

use std::error::Error;
use std::time::Instant;

use tributary_alerts::{Detectors, Observation, Rules};
use tributary_chain::operation::AssetEntry;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, BlockHeight, ChainId, InstitutionId, PaymentId,
    PaymentKind, Reference, Slot, TimeMs,
};

const CUSTOMERS: u32 = 1_000_000;
const TRANSFERS: u64 = 3_000_000;

fn main() -> Result<(), Box<dyn Error>> {
    let asset = AssetEntry { id: AssetId::new(1), code: "GBP".parse()?, scale: 2 };
    let (institution, slot) = (InstitutionId::new(1), Slot::new(0).ok_or("no slot")?);
    let mut customers = Vec::new();
    for number in 0..CUSTOMERS {
        customers.push(AccountId::named(
            AccountClass::User,
            institution,
            &format!("c{number}").parse()?,
            slot,
        ));
    }
    let (mut detectors, mut alerts, began) =
        (Detectors::new(Rules::default(), &[]), 0, Instant::now());
    for number in 0..TRANSFERS {
        let hash = blake3::hash(&number.to_be_bytes());
        let random = |place: usize| u32::from_be_bytes(hash.as_bytes().as_chunks().0[place]);
        let [debit, credit] = [0, 1].map(|it| customers[(random(it) % CUSTOMERS) as usize]);
        let (time, amount) = (TimeMs::new(number / 10), Amount::new((random(2) % 50_000).into()));
        let (id, kind, reference) =
            (PaymentId::new(time, [1; 10]), PaymentKind::Transfer, Reference::default());
        let payment = &Payment { id, kind, debit, credit, amount, asset: asset.id, reference };
        let (limits, pass_min) = (&[Amount::new(100_000)], Amount::new(100_000));
        let block = (ChainId::new(1), BlockHeight::new(1));
        alerts += detectors
            .detect(&Observation {
                payment,
                only_side: None,
                time,
                block,
                asset: &asset,
                limits,
                pass_min,
                mean_min: Amount::new(10_000),
            })
            .len();
    }
    println!(
        "{:.0} transfers a second, {alerts} alerts",
        TRANSFERS as f64 / began.elapsed().as_secs_f64()
    );
    let status = std::fs::read_to_string("/proc/self/status")?;
    println!("{}", status.lines().find(|it| it.starts_with("VmHWM")).unwrap_or_default());
    Ok(())
}
