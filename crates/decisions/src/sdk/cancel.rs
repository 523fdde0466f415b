//! When a caller who wants a final answer cancels a payment, and which answers to that count.

use std::time::Duration;

use tributary_ledger::is_remembered;
use tributary_types::OutcomeCode;

use super::undecided::ResultWithCause;
use crate::router::proved_batch::result_of;

/// The pause before each retry.
pub const FINAL_PAUSE: Duration = Duration::from_millis(50);
/// The time for all attempts before the cancellation.
const FINAL_TRIES: Duration = Duration::from_millis(800);

/// The temporary refusal in a result. The same codes count under both engines.
#[must_use]
pub fn cause_to_cancel(result: &ResultWithCause) -> Option<OutcomeCode> {
    match result {
        Ok(outcome) => result_of(*outcome).is_err().then_some(outcome.receipt.code),
        Err(failure) => failure.code(),
    }
}

/// Whether to retry first, because the chain may be fetching what it lacks. The last attempt took `round`.
#[must_use]
pub fn tries_again(cause: OutcomeCode, elapsed: Duration, round: Duration) -> bool {
    matches!(cause, OutcomeCode::NoHeadroom | OutcomeCode::FloatTooLow)
        && elapsed + FINAL_PAUSE + round < FINAL_TRIES
}

/// Whether this answer to a cancellation is also the payment's. Any other refuses only the cancellation.
#[must_use]
pub const fn answers_for_payment(code: OutcomeCode) -> bool {
    is_remembered(code)
        || matches!(code, OutcomeCode::Expired | OutcomeCode::IdReused | OutcomeCode::KeyReused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fetch_is_awaited_and_only_while_another_round_fits() {
        let ms = Duration::from_millis;
        assert!(tries_again(OutcomeCode::NoHeadroom, ms(600), ms(100)));
        assert!(!tries_again(OutcomeCode::FloatTooLow, ms(600), ms(150)));
        assert!(!tries_again(OutcomeCode::ApprovalMissing, ms(1), ms(1)));
    }
}
