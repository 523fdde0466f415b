//! Made-up measurements for tests.

use std::time::Duration;

use tributary_client::{ItemError, OutcomeCode};

use crate::measurement::{Generator, Goal, Measurement};
use crate::stats::{AnsweredRequest, LoadStats};

type Code = Result<OutcomeCode, ItemError>;

pub const PAID: Code = Ok(OutcomeCode::Committed);
pub const REFUSED: Code = Ok(OutcomeCode::InsufficientFunds);

pub fn unanswered(last: &str, may_have_executed: bool) -> Code {
    Err(ItemError::Unanswered { attempts: 1, last: last.to_owned(), may_have_executed })
}

/// A request that was due, sent and answered at these times.
pub fn request(times_ms: [u64; 3], codes: Vec<Code>) -> AnsweredRequest {
    let [due, sent, answered] = times_ms.map(Duration::from_millis);
    AnsweredRequest { due, sent, answered, codes }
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
