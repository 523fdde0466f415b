//! Answers to `Payment` and `ProvePayment`, which programs of the first release ask. They could not
//! decode a newer code or operation. Newer programs follow up with `Outcome` and `ProveOutcome`.

use tributary_ledger::proof::{OutcomeProof, OutcomeSubject};
use tributary_types::{Amount, OutcomeCode, Receipt};
use tributary_wire::node::NodeError;
use tributary_wire::query::{AnswerValue, PaymentFound};

/// The answer in terms that every program knows.
///
/// # Errors
/// [`NodeError::Refused`] for a proof with newer content: a proof cannot be reworded.
pub fn reword(value: AnswerValue) -> Result<AnswerValue, NodeError> {
    match value {
        AnswerValue::Payment(Some(found)) if !found.receipt.code.is_of_first_release() => {
            // Like an operation, a hold or void is executed and pays nothing.
            let (payment, code) = match found.receipt.code.is_hold_or_void() {
                true => (None, OutcomeCode::Committed),
                false => (found.payment, OutcomeCode::StatusConflict),
            };
            let receipt = Receipt::refused(code, Amount::ZERO);
            Ok(AnswerValue::Payment(Some(PaymentFound { payment, receipt, ..found })))
        }
        AnswerValue::OutcomeProof(Some(proof)) if is_newer(&proof) => Err(NodeError::Refused(
            "the proof of this outcome needs programs that know rules version 6".to_owned(),
        )),
        value => Ok(value),
    }
}

const fn is_newer(proof: &OutcomeProof) -> bool {
    match &proof.subject {
        OutcomeSubject::Payment(_) => !proof.receipt.code.is_of_first_release(),
        OutcomeSubject::Operation(operation) => !operation.action.is_of_first_release(),
    }
}
