//! Sends a batch to a chain whose replies must prove themselves. [`Submission`] decides.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_decisions::router::proved_batch::{ChainView, result_of};
use tributary_decisions::router::submission::{self, Step, Submission};
use tributary_wire::BatchOutcomes;
use tributary_wire::node::{NodeError, NodeReply};
use tributary_wire::witness::Committee;

use super::{Router, micros};
use crate::context::Context;
use crate::runtime::event::{Answer, Ask};

const TIME_LIMIT: Duration = Duration::from_secs(10);

pub(super) struct Proving {
    submission: Submission,
    committee: Arc<Committee>,
    began_us: u64,
    /// The open calls, by number.
    pub calls: BTreeMap<u64, (u16, submission::Ask)>,
}

impl Router {
    /// Takes the answer to a call, if there is one, and does what is due. It leaves a batch alone
    /// whose chain has needed no proofs so far.
    pub(super) fn prove(
        &mut self,
        task: u64,
        mut answered: Option<(u64, Answer)>,
        context: &mut Context,
    ) {
        while let Some(step) = self.next_step(task, answered.take(), context)
            && let Some(batch) = self.batches.get_mut(&task)
        {
            match step {
                Step::Send(validator, ask) => match (ask, self.check_resend(task, context)) {
                    (submission::Ask::Submit(_), Err(error)) => {
                        return self.finish(task, Err(error), Ok, context);
                    }
                    _ => self.send_ask(task, validator, ask, context),
                },
                Step::WaitUntil(time) => {
                    batch.attempt += 1;
                    let began_us = batch.proving.as_ref().map_or(0, |it| it.began_us);
                    let (delay_us, attempt) =
                        (began_us + micros(time) - context.now_us, batch.attempt);
                    // `time` may have a fraction of a microsecond.
                    return self.set_timer(delay_us + 1, task, attempt, context);
                }
                Step::Finish(Ok(submitted)) => {
                    context.trace.count("router: proved receipts");
                    context.checks.believed(&submitted, &batch.signed);
                    let Some(outcomes) = BatchOutcomes::new(submitted) else {
                        return context
                            .checks
                            .violate("replies", "an impossible position is believed".to_owned());
                    };
                    return self.finish(task, Ok(outcomes.all().collect()), result_of, context);
                }
                Step::Finish(Err(error)) => return self.finish(task, Err(error), Ok, context),
            }
        }
    }

    fn next_step(
        &mut self,
        task: u64,
        answered: Option<(u64, Answer)>,
        context: &mut Context,
    ) -> Option<Step> {
        let batch = self.batches.get_mut(&task)?;
        let known = self.chains.get_mut(&batch.chain)?;
        match (known.reports.trust(), &mut batch.proving) {
            (ChainTrust::Proofs(committee), Some(proving)) => proving.committee = committee,
            (ChainTrust::Proofs(committee), None) => {
                let submission =
                    Submission::new(Arc::clone(&batch.signed), known.history, TIME_LIMIT);
                let (began_us, calls) = (context.now_us, BTreeMap::new());
                (batch.proving, batch.call) =
                    (Some(Proving { submission, committee, began_us, calls }), 0);
            }
            _ => {}
        }
        let Proving { submission, committee, began_us, calls } = batch.proving.as_mut()?;
        let (cluster, chain, leader) =
            (&context.cluster.hash, batch.chain, known.reports.proposer());
        let view = ChainView { cluster, chain, committee, leader, required: &[] };
        let now = Duration::from_micros(context.now_us - *began_us);
        if let Some((call, answer)) = answered
            && let Some(asked) = calls.remove(&call)
            && submission.handle_reply(asked, reply_of(answer), view, now).is_err()
        {
            context.trace.count("router: a reply is not believed");
        }
        Some(submission.poll(view, &mut known.history, now))
    }

    fn send_ask(&mut self, task: u64, validator: u16, ask: submission::Ask, context: &mut Context) {
        let is_placed = |chain| context.cluster.placed(chain).contains(&validator);
        let Some(batch) = self.batches.get(&task).filter(|it| is_placed(it.chain)) else { return };
        let request = match ask {
            submission::Ask::Submit(above) => Ask::SubmitProved(Arc::clone(&batch.bytes), above),
            submission::Ask::Confirm(first) => Ask::ConfirmBatch(first),
        };
        let call = self.ask(batch.chain, validator, request, context);
        if let Some(proving) = self.batches.get_mut(&task).and_then(|it| it.proving.as_mut()) {
            proving.calls.insert(call, (validator, ask));
        }
    }
}

fn reply_of(answer: Answer) -> NodeReply {
    match answer {
        Answer::Proved(proof) => NodeReply::Proved(proof),
        Answer::BatchConfirmed(told) => NodeReply::BatchConfirmed(told),
        Answer::Receipts(submitted) => NodeReply::Submitted(submitted),
        Answer::Error(error) => NodeReply::Error(error),
        _ => NodeReply::Error(NodeError::Unavailable("an answer of another kind".to_owned())),
    }
}
