//! Which replies count as failed payments in `tributary status`. A refusal by the ledger's rules,
//! such as for lack of funds, does not.

use std::time::Instant;

use tributary_service::failures::Failures;
use tributary_types::OutcomeCode;
use tributary_wire::receipts::NotFinal;
use tributary_wire::router::{RouterError, RouterReply};

pub static FAILURES: Failures = Failures::new();

/// Takes the reply to payments or operations, or to a request that was not admitted.
pub fn note(reply: &RouterReply) {
    let why = match reply {
        RouterReply::Outcomes(results) => results.iter().find_map(|result| match result {
            Ok(outcome) => of_code(outcome.receipt.code),
            Err(error) => of_error(error),
        }),
        RouterReply::Submitted(it) => it.receipts.iter().find_map(|it| of_code(it.code)),
        RouterReply::Error(error) => of_error(error),
        _ => None,
    };
    if let Some(why) = why {
        FAILURES.note(why, Instant::now());
    }
}

fn of_code(code: OutcomeCode) -> Option<&'static str> {
    matches!(code, OutcomeCode::Expired | OutcomeCode::FromFuture)
        .then_some("an id is outside the chain's time. Set the clocks of clients and servers")
}

fn of_error(error: &RouterError) -> Option<&'static str> {
    Some(match error {
        RouterError::Malformed { .. } => return None,
        RouterError::Overloaded { .. } => {
            "overloaded. Find the client that sends too much, or add a shard"
        }
        RouterError::OutcomeUnknown(_) => {
            "no outcome came in time. If the chains were well, check its links"
        }
        RouterError::NotFinal(cause) => match &**cause {
            NotFinal::Receipt(outcome) => return of_code(outcome.receipt.code),
            NotFinal::Batch(_) => "not accepted for now. The client's error says why",
        },
        RouterError::Refused(_) | RouterError::RefusedFor(_) => {
            "refused before execution. The client's error says why"
        }
    })
}

#[cfg(test)]
mod tests {
    use tributary_types::{Amount, ChainId, Position, Receipt};
    use tributary_wire::router::Outcome;

    use super::*;

    #[test]
    fn a_refusal_counts_alike_under_both_engines() {
        for (code, counts) in [(OutcomeCode::Unauthorized, false), (OutcomeCode::FromFuture, true)]
        {
            let receipt = Receipt::refused(code, Amount::ZERO);
            let outcome = Outcome { chain: ChainId::new(1), position: Position::NONE, receipt };
            let error = RouterError::NotFinal(Box::new(NotFinal::Receipt(outcome)));
            assert_eq!((of_code(code).is_some(), of_error(&error).is_some()), (counts, counts));
        }
    }
}
