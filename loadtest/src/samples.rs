//! Made-up accounts and measurements for tests.

use std::time::Duration;

use tributary_client::{
    AccountClass, AccountId, AccountName, AssetId, Hash, InstitutionId, ItemError, OutcomeCode,
    SigningKey,
};
use tributary_types::Slot;

use crate::measurement::{Generator, Goal, Measurement};
use crate::names::Names;
use crate::stats::{AnsweredRequest, LoadStats};
use crate::workload::{Parties, Payer};

type Code = Result<OutcomeCode, ItemError>;

pub const PAID: Code = Ok(OutcomeCode::Committed);
pub const REFUSED: Code = Ok(OutcomeCode::InsufficientFunds);

pub fn unanswered(last: &str, may_have_executed: bool) -> Code {
    Err(ItemError::Unanswered { attempts: 1, last: last.to_owned(), may_have_executed })
}

fn account(class: AccountClass, number: usize) -> AccountId {
    let name: AccountName = format!("n{number}").parse().unwrap();
    AccountId::named(class, InstitutionId::new(1), &name, Slot::new(7).unwrap())
}

/// Ten payers with owners on two chains, and five merchants.
pub fn parties() -> Parties {
    let payer = |number: usize| {
        let owner = Some(Box::new(SigningKey::from_seed([1; 32])));
        Payer::new(account(AccountClass::User, number), number / 5, number, owner).unwrap()
    };
    Parties {
        cluster: Hash::ZERO,
        asset: AssetId::new(1),
        names: Names::Current,
        payers: (0..10).map(payer).collect(),
        merchants: (0..5).map(|number| account(AccountClass::Hf, number)).collect(),
    }
}

/// A request that was due, sent and answered at these times.
pub fn request(times_ms: [u64; 3], codes: Vec<Code>) -> AnsweredRequest {
    let [due, sent, answered] = times_ms.map(Duration::from_millis);
    AnsweredRequest { due, sent, answered, codes, types: [].into() }
}

/// One request of a load of 100 payments in one second, whose p99 must be below 50 ms.
pub fn measurement(times_ms: [u64; 3], codes: Vec<Code>) -> Measurement {
    let mut stats = LoadStats::new(1);
    stats.add(&request(times_ms, codes));
    Measurement {
        goal: Goal { rate: Some(100), duration_seconds: 1, p99_below_ms: Some(50.0) },
        seconds: 1.0,
        generators: vec![Generator::of(&stats, Duration::ZERO, 0.1)],
        stats,
        ..Measurement::default()
    }
}
