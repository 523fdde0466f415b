//! The status of payments: read from every chain, or followed on one chain until it is final.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tributary_decisions::rights::needs_no_right;
use tributary_decisions::sdk::verdict::{ChainAnswer, LocatedOutcome, PaymentReport, judge};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, ChainId, Link, OutcomeCode, PaymentId, Position, Receipt, millis,
};

use crate::connect::client::Client;
use crate::errors::{AskError, FinalError};
use crate::read::chain_outcome::{ChainOutcome, withheld};
use crate::{Funding, LegRole};

const FINAL_POLL_INTERVAL_MS: u64 = 20;
/// Payments that one call polls at the same time.
const POLLS_MAX: usize = 64;

/// Which of the payments under an id a caller means.
#[derive(Clone, Copy)]
enum Wanted<'a> {
    Any,
    Of(AccountId),
    Exactly(&'a Payment),
}

/// Whether the status of an id waits for the HF chain.
#[derive(Clone, Copy)]
enum HfChain {
    Needed,
    /// The id alone is asked for, so a user chain that has committed it gives the answer.
    NeededUnlessCommitted,
    /// It can only have other payments under the id.
    Optional,
}

impl HfChain {
    fn for_payments_of(account: AccountId) -> Self {
        if account.class() == AccountClass::User { Self::Optional } else { Self::Needed }
    }
}

/// # Payments by id
impl Client {
    /// The status of a payment or operation by its id: committed, refused, pending, never
    /// executed, or not seen yet. A hold or void reads as an operation: its report has no payment.
    ///
    /// Another institution can have submitted a different payment under the same id. That of your
    /// own institution comes first, and any other is marked as [foreign](PaymentReport::is_foreign).
    /// If you have the payment itself, ask [`Client::status`].
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. The HF chain need not if a user chain has committed
    /// the id.
    /// [`AskError::Denied`] if the id is known only from payments between other parties.
    pub async fn payment(&self, id: PaymentId) -> Result<PaymentReport, AskError> {
        self.judge(id, Wanted::Any, HfChain::NeededUnlessCommitted).await
    }

    /// As [`Client::payment`], for an id that `payer` has used. A user's needs no HF chain. If the
    /// account is yours, foreign payments between other accounts do not count.
    ///
    /// # Errors
    /// As [`Client::payment`].
    #[doc(hidden)]
    pub async fn payment_of(
        &self,
        id: PaymentId,
        payer: AccountId,
    ) -> Result<PaymentReport, AskError> {
        self.judge(id, Wanted::Of(payer), HfChain::for_payments_of(payer)).await
    }

    /// [`Client::status`] for a request without terms.
    pub(crate) async fn plain_status(&self, payment: &Payment) -> Result<PaymentReport, AskError> {
        let routing = routing_account(payment.debit, payment.credit);
        self.judge(payment.id, Wanted::Exactly(payment), HfChain::for_payments_of(routing)).await
    }

    fn judge<'a>(
        &'a self,
        id: PaymentId,
        wanted: Wanted<'a>,
        hf_chain: HfChain,
    ) -> BoxFuture<'a, Result<PaymentReport, AskError>> {
        Box::pin(async move {
            self.following(|client| async move {
                let answers = client.outcomes_on_all_chains(id, hf_chain).await?;
                // A withheld outcome is never that of a payment which this client may read.
                let is_own = match wanted {
                    Wanted::Any => false,
                    Wanted::Of(account) => client.access().covers(account),
                    Wanted::Exactly(it) => {
                        client.access().covers(it.debit) || client.access().covers(it.credit)
                    }
                };
                let may_be_withheld =
                    answers.iter().any(|it| it.is_withheld && !(is_own && it.has_time()));
                let mut answers: Vec<_> = answers.into_iter().map(|it| it.answer).collect();
                answers.sort_by_key(|answer| answer.chain);
                let report = client.report_of(id, wanted, answers).await?;
                if may_be_withheld && report.verdict.outcome().is_none() {
                    return Err(withheld(id));
                }
                Ok(report)
            })
            .await
        })
    }

    async fn report_of(
        &self,
        id: PaymentId,
        wanted: Wanted<'_>,
        mut answers: Vec<ChainAnswer>,
    ) -> Result<PaymentReport, AskError> {
        let (shape, window_back_ms) =
            (self.known_shape(), self.genesis().parameters.id_window_back_ms);
        if let Wanted::Exactly(payment) = wanted {
            return Ok(judge(id, Some(payment), &answers, &shape.routes, window_back_ms));
        }
        let mut known = Vec::new();
        for answer in &answers {
            if let Some(found) = &answer.found
                && let Some(payment) = found.payment
            {
                let read =
                    self.may_be_foreign(answer.chain, found.position, &payment, &found.receipt);
                known.push(((payment, found.receipt), Box::pin(read).await?));
            }
        }
        let is_foreign = |payment: Payment, receipt: Receipt| {
            let read = known.iter().find(|it| it.0 == (payment, receipt));
            read.map_or_else(|| self.is_foreign(&payment, &receipt), |it| it.1)
        };
        let found =
            |it: &ChainAnswer| it.found.as_ref().and_then(|it| Some((it.payment?, it.receipt)));
        // Older nodes also show the refusals that strangers have caused.
        let own = answers.iter().filter_map(found).find(|(payment, receipt)| {
            !is_foreign(*payment, *receipt) && !needs_no_right(receipt.code)
        });
        let is_of_others = |it: &Payment| match wanted {
            Wanted::Of(own) => self.access().covers(own) && it.debit != own && it.credit != own,
            Wanted::Any | Wanted::Exactly(_) => false,
        };
        let mut others = Vec::new();
        for answer in &mut answers {
            if let Some((payment, receipt)) = found(answer)
                && is_foreign(payment, receipt)
                && (own.is_some_and(|it| it.0 != payment) || is_of_others(&payment))
            {
                answer.found = None;
                others.extend(Some(payment).filter(|it| !others.contains(it)));
            }
        }
        let mut report = judge(id, None, &answers, &shape.routes, window_back_ms);
        let shown = report.payment.zip(report.verdict.outcome());
        report.is_foreign = shown.is_some_and(|(payment, at)| is_foreign(payment, at.receipt));
        report.others.extend(others);
        Ok(report)
    }

    /// Whether another institution than this client's sends such a payment. That is the payer's, or
    /// for the end of a hold the merchant's. Nothing is foreign to an auditor.
    #[doc(hidden)]
    #[must_use]
    pub fn is_foreign(&self, payment: &Payment, receipt: &Receipt) -> bool {
        use OutcomeCode::{CaptureExceedsHold, HoldNotOpen, Voided};
        let ends_hold = matches!(receipt.link(), Some(Link::CaptureOf(_)))
            || matches!(receipt.code, CaptureExceedsHold | HoldNotOpen | Voided);
        let sender = if ends_hold { payment.credit } else { payment.debit };
        self.access().institution().is_some_and(|own| own != sender.institution())
    }

    /// As [`Client::is_foreign`], with what a receipt does not tell. The payee's institution sends a leg on
    /// a hold. Either of two institutions can end their escrow, so neither may take that for its own request.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    #[doc(hidden)]
    pub async fn may_be_foreign(
        &self,
        chain: ChainId,
        position: Position,
        payment: &Payment,
        receipt: &Receipt,
    ) -> Result<bool, AskError> {
        let (own, payee) = (self.access().institution(), payment.credit.institution());
        let hold = match receipt.link() {
            _ if own.is_none() || payment.debit.institution() == payee => None,
            _ if receipt.code == OutcomeCode::Voided => {
                self.voided_holds(chain, &[position]).await?.pop().flatten()
            }
            Some(Link::CaptureOf(hold)) => Some(hold),
            link => match self.leg_roles(&[(chain, position, link)]).await?.pop().flatten() {
                Some(LegRole::Requested { funding: Funding::Hold(hold), .. }) => Some(hold),
                _ => None,
            },
        };
        match hold {
            None => Ok(self.is_foreign(payment, receipt)),
            Some(_) if own != Some(payee) => Ok(true),
            Some(hold) => match self.escrow(payment.debit, hold).await {
                // An old router cannot tell, and a merchant may not read another one's hold.
                Err(AskError::Refused(_) | AskError::Denied(_)) => Ok(false),
                escrow => Ok(escrow?.is_some()),
            },
        }
    }

    /// Leaves out an HF chain that is late and not needed.
    async fn outcomes_on_all_chains(
        &self,
        id: PaymentId,
        hf_chain: HfChain,
    ) -> Result<Vec<ChainOutcome>, AskError> {
        let (mut of_users, mut of_hf) = (JoinSet::new(), JoinSet::new());
        for chain in self.chain_ids() {
            let reads = if chain == self.genesis().hf_chain() { &mut of_hf } else { &mut of_users };
            let client = self.clone();
            reads.spawn(async move { client.payment_on(chain, id).await });
        }
        let answers: Result<Vec<_>, AskError> = of_users.join_all().await.into_iter().collect();
        let mut answers = answers?;
        let mut found = answers.iter().filter_map(|it| it.answer.found.as_ref());
        let is_needed = match hf_chain {
            HfChain::Needed => true,
            HfChain::NeededUnlessCommitted => !found.any(|it| it.receipt.code.is_committed()),
            HfChain::Optional => false,
        };
        let of_hf = match is_needed {
            true => of_hf.join_all().await,
            false => timeout(self.hf_wait(), of_hf.join_all()).await.unwrap_or_default(),
        };
        for answer in of_hf {
            if is_needed || !matches!(answer, Err(AskError::Unreachable { .. })) {
                answers.push(answer?);
            }
        }
        Ok(answers)
    }

    /// Waits until payments that are `awaiting_funds` or `in_transit` are final. Returns their
    /// final outcomes in the order given. The chain beside each id is the one of the
    /// [`Outcome`](crate::Outcome) that was pending.
    ///
    /// # Errors
    /// [`FinalError`] for the first payment that is not final at the client's deadline, or that
    /// its chain does not know.
    pub async fn wait_until_final(
        &self,
        pending: &[(PaymentId, ChainId)],
    ) -> Result<Vec<LocatedOutcome>, FinalError> {
        let mut not_polled_yet = pending.iter().copied().enumerate();
        let mut polls = JoinSet::<Result<(usize, LocatedOutcome), FinalError>>::new();
        let mut outcomes = Vec::with_capacity(pending.len());
        loop {
            while polls.len() < POLLS_MAX
                && let Some((index, (id, chain))) = not_polled_yet.next()
            {
                let client = self.clone();
                polls.spawn(async move { Ok((index, client.final_on(chain, id).await?)) });
            }
            match polls.join_next().await {
                Some(Ok(outcome)) => outcomes.push(outcome?),
                Some(Err(error)) => std::panic::resume_unwind(error.into_panic()),
                None => break,
            }
        }
        outcomes.sort_by_key(|(index, _)| *index);
        Ok(outcomes.into_iter().map(|(_, outcome)| outcome).collect())
    }

    /// Polls a chain until it has a final outcome of the payment.
    pub(crate) async fn final_on(
        &self,
        chain: ChainId,
        id: PaymentId,
    ) -> Result<LocatedOutcome, FinalError> {
        let begin = Instant::now();
        loop {
            let outcome = self.payment_on(chain, id).await?;
            if outcome.is_withheld {
                return Err(withheld(id).into());
            }
            let Some(found) = outcome.answer.found else {
                return Err(FinalError::Unknown { id, chain });
            };
            let code = found.receipt.code;
            if !code.is_pending() {
                return Ok(LocatedOutcome::new(chain, &found));
            }
            let waited = begin.elapsed();
            if waited >= self.deadline() {
                let waited_ms = millis(waited);
                return Err(FinalError::Deadline { id, chain, code, waited_ms });
            }
            sleep(Duration::from_millis(FINAL_POLL_INTERVAL_MS)).await;
        }
    }
}
