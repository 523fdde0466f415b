//! Checks receipts against the genesis, for a client that does not take its router's word.

use futures_util::future::{BoxFuture, join_all, try_join};
use tokio::time::{Instant, timeout_at};
use tributary_ledger::is_remembered;
use tributary_ledger::outcome::{Subject, are_in_block};
use tributary_ledger::proof::OutcomeSubject;
use tributary_types::PaymentRecord;
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::Outcome;

use crate::{Client, Done, ItemError, PayError, Payment, Request, ResultWithCause};

/// Most ranges of receipts whose proofs one call reads at the same time.
const READS_MAX: usize = 16;

impl Client {
    /// Replaces each outcome that a chain would remember, and that no certified block has, by an
    /// unknown one. `subjects` has the payment or operation of each result.
    pub(crate) async fn check_receipts(
        &self,
        subjects: &[Subject<'_>],
        results: &mut [ResultWithCause],
    ) {
        let remembered = results.iter().enumerate().filter_map(|(index, result)| {
            Some((index, *result.as_ref().ok().filter(|it| is_remembered(it.receipt.code))?))
        });
        let mut outcomes: Vec<_> = remembered.collect();
        outcomes.sort_by_key(|(_, it)| (it.chain, it.position));
        let ranges: Vec<_> = outcomes.chunk_by(|one, next| follows(&one.1, &next.1)).collect();
        let deadline = Instant::now() + self.deadline();
        for ranges in ranges.chunks(READS_MAX) {
            let checks =
                join_all(ranges.iter().map(|it| within(deadline, self.check_range(subjects, it))));
            for (range, checked) in ranges.iter().zip(checks.await) {
                let Err(last) = checked else { continue };
                let error = ItemError::Unanswered { attempts: 1, last, may_have_executed: true };
                range.iter().for_each(|(index, _)| results[*index] = Err(error.clone().into()));
            }
        }
    }

    /// Checks a result that is a replay, or that a read has told, by the proof of its first outcome.
    pub(super) async fn check_done(
        &self,
        request: &Request,
        done: Done,
        deadline: Instant,
    ) -> Result<Done, PayError> {
        let Done { id, outcome } = done;
        let check = async {
            let proof = self.prove_on(outcome.chain, id).await.map_err(|it| it.to_string())?;
            let proof = proof.ok_or("the chain has no outcome of it")?;
            proof.verify(self.genesis()).map_err(|it| it.to_string())?;
            let record = PaymentRecord::from(&Payment { id, ..*request.payment() });
            let is_same = proof.subject == OutcomeSubject::Payment(record)
                && (id == request.payment().id || request.terms().key.is_some())
                && proof.receipt.code == outcome.receipt.code
                && proof.receipt.link() == request.terms().link(id);
            let is_same = is_same
                && (request.terms().purpose.exchange().is_none()
                    || (self.has_legs_of(
                        outcome.chain,
                        &request.clone().with_id(id),
                        proof.receipt.code,
                    ))
                    .await
                    .map_err(|it| it.to_string())?);
            let is_same = is_same
                && (request.terms().purpose.transaction().is_none()
                    || self.has_booked(request, id).await.map_err(|it| it.to_string())?);
            if is_same { Ok(()) } else { Err("the proof is of another outcome".to_owned()) }
        };
        let unknown = |reason| PayError::Unknown { id: request.payment().id, reason };
        within(deadline, check).await.map(|()| done).map_err(unknown)
    }

    fn check_range<'a>(
        &'a self,
        subjects: &'a [Subject<'a>],
        range: &'a [(usize, Outcome)],
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let Outcome { chain, position: first, .. } = range[0].1;
            let count = u32::try_from(range.len()).unwrap_or(u32::MAX);
            let query = Query::ReceiptPath { first, count };
            let path = self.read_as(chain, query, "a path of receipts", |value| match value {
                AnswerValue::ReceiptPath(path) => Some(path),
                _ => None,
            });
            let block = self.admin().prove_block(chain, first.height());
            let (path, block) = try_join(path, block).await.map_err(|it| it.to_string())?;
            let block = block.ok_or("the chain has no such block")?;
            block.verify(self.genesis()).map_err(|it| it.to_string())?;
            let outcomes = range.iter().map(|(index, it)| (subjects[*index], &it.receipt));
            match are_in_block(&block.header, &path.value, first.index(), outcomes) {
                true => Ok(()),
                false => Err(format!("block {} of chain {chain} does not have it", first.height())),
            }
        })
    }
}

fn follows(one: &Outcome, next: &Outcome) -> bool {
    (one.chain, one.position.height(), one.position.index() + 1)
        == (next.chain, next.position.height(), next.position.index())
}

async fn within(
    deadline: Instant,
    check: impl Future<Output = Result<(), String>>,
) -> Result<(), String> {
    let checked = timeout_at(deadline, check).await;
    let checked = checked.unwrap_or_else(|_| Err("no proof came in time".to_owned()));
    checked.map_err(|reason| format!("the router's receipt is not proved: {reason}"))
}
