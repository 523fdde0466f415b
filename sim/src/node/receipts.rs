//! A node proves the receipts of a batch, and confirms which batch a block has at a position. Both wait
//! for a certificate. Every node's archive counts as complete up to its last certificate.

use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::{Certificate, Header};
use tributary_types::{BlockHeight, Position};
use tributary_wire::node::Submitted;
use tributary_wire::receipts::{BatchConfirmation, ProvedReceipts};

use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::runtime::event::Answer;
use crate::runtime::trace::Place;

/// With more waiting calls, the oldest one gets no answer.
const WAITING_MAX: usize = 256;

#[derive(Default)]
pub struct ReceiptProofs {
    newest: Option<(Header, Certificate)>,
    waiting: Vec<((Place, u64), Wanted)>,
}

pub enum Wanted {
    Proof(Submitted),
    Confirmation(Position),
}

impl HostedReplica {
    pub(crate) fn await_certificate(
        &mut self,
        caller: (Place, u64),
        wanted: Wanted,
        context: &mut Context,
    ) {
        if matches!(wanted, Wanted::Proof(_)) {
            self.replica.handle_certificate_wanted();
        }
        if self.proofs.waiting.len() == WAITING_MAX {
            self.proofs.waiting.remove(0);
        }
        self.proofs.waiting.push((caller, wanted));
        self.answer_certified(context);
    }

    pub(crate) fn prove_with(
        &mut self,
        header: &Header,
        certificate: &Certificate,
        context: &mut Context,
    ) {
        if self.proofs.newest.as_ref().is_none_or(|it| it.0.height < header.height) {
            self.proofs.newest = Some((header.clone(), certificate.clone()));
            self.answer_certified(context);
        }
    }

    fn answer_certified(&mut self, context: &mut Context) {
        for (caller, wanted) in std::mem::take(&mut self.proofs.waiting) {
            let answer = match &wanted {
                Wanted::Proof(submitted) => self.proof(submitted, context),
                Wanted::Confirmation(first) => self.confirmation(*first, context),
            };
            match answer {
                Some(answer) => self.answer(caller, answer, context),
                None => self.proofs.waiting.push((caller, wanted)),
            }
        }
    }

    fn proof(&self, submitted: &Submitted, context: &Context) -> Option<Answer> {
        let Submitted { chain, height, first_index, ref receipts } = *submitted;
        let (newest, certificate) =
            self.proofs.newest.as_ref().filter(|it| it.0.height >= height)?;
        let (found, first) = (context.checks.block(chain, height)?, first_index as usize);
        let path = found.outcomes.tree(&found.body).range_path(first..first + receipts.len())?;
        let later = (height.get() + 1..=newest.height.get()).map(BlockHeight::new);
        let descendants =
            later.map(|it| context.checks.header(chain, it).cloned()).collect::<Option<_>>()?;
        let block = CertifiedBlock {
            header: found.header.clone(),
            descendants,
            certificate: certificate.clone(),
        };
        let (receipts, reused) = (receipts.clone(), Vec::new());
        Some(Answer::Proved(Box::new(ProvedReceipts {
            block,
            first_index,
            receipts,
            path,
            reused,
        })))
    }

    fn confirmation(&self, first: Position, context: &Context) -> Option<Answer> {
        let is_certified = self.replica.status().last_certified >= first.height();
        let block = context.checks.block(self.chain, first.height()).filter(|_| is_certified)?;
        Some(match block.batch_from(first.index()) {
            Some(batch) => Answer::BatchConfirmed(BatchConfirmation::of(
                &context.cluster.hash,
                &block.header,
                batch,
            )),
            None => Answer::refused("no batch begins there"),
        })
    }
}
