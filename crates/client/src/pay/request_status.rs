//! What became of a [`Request`]: found by its key or its id, and compared with its content.

use futures_util::future::BoxFuture;
use tributary_chain::terms::Purpose;
use tributary_decisions::sdk::verdict::{
    ChainAnswer, LocatedOutcome, PaymentReport, Verdict, is_refused_unchecked,
};
use tributary_types::OutcomeClass::{
    Committed, Expired, Held, NotAccepted, Pending, Refused, Voided,
};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, Link, OutcomeCode};
use tributary_wire::query::{PaymentFound, Query};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::{Key, Request};

/// # Pay: what became of a request
impl Client {
    /// What became of exactly this request, whatever else was submitted under its id. It submits
    /// nothing.
    ///
    /// This is how to find out for certain whether a request was executed: after a crash, after a
    /// deadline, or when a submission returned `expired`. Only [`Verdict::NeverExecuted`] says that no
    /// submission under its id ever executed or can execute.
    ///
    /// While the request's key is kept, this reports the first submission with that key, under that
    /// one's id. A hold or void that was carried out is [`Verdict::Committed`]. If the id or key was
    /// used for other content, `others` has that payment.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. The HF chain need not for a payment from or to a user.
    pub async fn status(&self, request: impl Into<Request>) -> Result<PaymentReport, AskError> {
        let request = request.into();
        match request.has_terms() {
            false => self.plain_status(request.payment()).await,
            true => self.status_with_terms(&request).await,
        }
    }

    pub(super) fn status_with_terms<'a>(
        &'a self,
        request: &'a Request,
    ) -> BoxFuture<'a, Result<PaymentReport, AskError>> {
        Box::pin(async move {
            self.following(|client| async move {
                let (payment, routing) = (request.payment(), request.routing_account());
                let (payer, payee) = request.key_parties();

                // The id comes first: the key is then read no earlier than the time that ends the id.
                let answer = client.closest_outcome(routing, payment).await?;
                let until =
                    payment.id.time().plus_ms(client.genesis().parameters.id_window_back_ms);
                // A stranger's refused copy uses up neither the key, nor the id on the payer's chain.
                let home = client.chain_of(routing);
                let can_execute =
                    answer.time <= until && (request.terms().key.is_some() || answer.chain != home);
                // A cancellation's terms are unchecked, so only the key shows that it was the caller's.
                let may_be_foreign = |code| {
                    is_refused_unchecked(code)
                        || code == OutcomeCode::RegistryConflict && request.terms().key.is_some()
                };
                let own =
                    answer.found.filter(|it| !(can_execute && may_be_foreign(it.receipt.code)));
                let mut candidates = vec![(payment.id, answer.chain, own)];
                if let Some(key) = request.terms().key
                    && let Some(kept) = client.kept_key(Key(key), payer, payee).await?
                {
                    let first = client
                        .closest_outcome(routing, &Payment { id: kept.id, ..*payment })
                        .await?;
                    candidates.insert(0, (kept.id, first.chain, first.found));
                }
                // The own id counts too: another payment may have taken the key after it expired.
                for &(id, chain, ref found) in &candidates {
                    if let Some(found) = found
                        && client.is_outcome_of(chain, found, &request.clone().with_id(id)).await?
                    {
                        let at = LocatedOutcome::new(chain, found);
                        let verdict = match found.receipt.code.class() {
                            Committed | Held | Voided => Verdict::Committed(at),
                            Pending => Verdict::Pending(at),
                            Refused | Expired | NotAccepted(_) => Verdict::Refused(at),
                        };
                        return Ok(PaymentReport::new(id, found.payment, verdict, Vec::new()));
                    }
                }
                let (_, chain, found) = candidates.swap_remove(0);
                // A repetition under another id can have used the key in a block that an observer lacks.
                let may_lack_key = client.observer().is_some() && request.terms().key.is_some();
                let verdict = match answer.time > until && !may_lack_key {
                    true => Verdict::NeverExecuted,
                    false => Verdict::NotSeen { until, chains: vec![chain] },
                };
                let others = found.and_then(|found| found.payment).into_iter().collect();
                Ok(PaymentReport::new(payment.id, None, verdict, others))
            })
            .await
        })
    }

    /// Asks every chain that may have executed the payment. The time is the earliest of them.
    async fn closest_outcome(
        &self,
        routing: AccountId,
        payment: &Payment,
    ) -> Result<ChainAnswer, AskError> {
        let mut answers = Vec::new();
        for chain in self.chains_of(routing) {
            answers.push(self.read_outcome(chain, Query::Outcome(payment.id)).await?.answer);
        }
        let time = answers.iter().map(|answer| answer.time).min().unwrap_or_default();
        answers.sort_by_key(|answer| {
            let found = answer.found.as_ref().and_then(|found| found.payment);
            // One chain may have refused a copy of what another has executed.
            let is_copy =
                answer.found.as_ref().is_some_and(|it| is_refused_unchecked(it.receipt.code));
            (found != Some(*payment), found.is_none_or(|it| it.debit != payment.debit), is_copy)
        });
        Ok(ChainAnswer { time, ..answers.swap_remove(0) })
    }

    async fn is_outcome_of(
        &self,
        chain: ChainId,
        found: &PaymentFound,
        request: &Request,
    ) -> Result<bool, AskError> {
        let (payment, terms, receipt) = (request.payment(), request.terms(), found.receipt);
        if found.payment != Some(*payment) {
            return Ok(false);
        }
        // A refusal does not tell its terms, and moved nothing whatever they were.
        if receipt.code.is_refused() {
            return Ok(true);
        }
        if receipt.link() != terms.link(payment.id) {
            return Ok(false);
        }
        if terms.document.is_some()
            && terms.document
                != Box::pin(self.prove_document(payment)).await?.map(|it| it.fingerprint)
        {
            return Ok(false);
        }
        Ok(match terms.purpose {
            Purpose::Hold { .. } | Purpose::Escrow(_) => receipt.code == OutcomeCode::Held,
            Purpose::Void(_) => receipt.code == OutcomeCode::Voided,
            Purpose::Split(_) | Purpose::Capture(_) | Purpose::SplitCapture(_) => {
                self.has_exactly_its_legs(chain, request).await?
            }
            Purpose::Exchange(_) => {
                Box::pin(self.has_legs_of(chain, request, receipt.code)).await?
            }
            Purpose::Transaction(_) => Box::pin(self.has_booked(request, payment.id)).await?,
            _ => !receipt.code.is_hold_or_void(),
        })
    }

    async fn has_exactly_its_legs(
        &self,
        chain: ChainId,
        split: &Request,
    ) -> Result<bool, AskError> {
        let id = split.payment().id;
        let expected = split.legs().map(Some).chain([None]);
        for (number, expected) in (0..=u16::MAX).zip(expected).skip(1) {
            let found = self.outcome_on(chain, id.leg(number)).await?;
            let leg = found.filter(|it| it.receipt.link() == Some(Link::LegOf(id)));
            if leg.and_then(|leg| leg.payment) != expected {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
