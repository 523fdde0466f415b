//! Runs one submission of `pay`, `refund` or `holds` within a time limit, with a report in every
//! case.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use tokio::time::{Instant, sleep_until, timeout_at};
use tributary_client::{Client, DocumentFingerprint, Done, PayError, Request, new_payment_id};
use tributary_reports::actions::submit;
use tributary_service::with_causes;

use super::report::Report;
use super::submission::{Prepared, Submission, SubmitOptions};
use crate::connect::connect_within;
use crate::exit::{WrongUsage, is_unanswered, tell};
use crate::payments::texts::{self, NotStored};
use crate::signals::stop_signal;

/// How long an exchange waits for the floats that its first attempt has made the chain ask for.
const FLOAT_WAIT: Duration = Duration::from_secs(10);

impl Submission<'_> {
    /// Submits what `prepare` makes, and prints the outcome, also if it is unknown.
    pub async fn run(
        self,
        prepare: impl AsyncFnOnce(&Client) -> Result<Prepared>,
    ) -> Result<ExitCode> {
        if self.options.dry_run {
            return Box::pin(self.dry_run(prepare)).await;
        }
        let (document, sent) = (self.options.document.fingerprint()?, self.texts()?);
        let timeout = self.options.timeout;
        let deadline = Instant::now() + timeout;
        let mut stopped = std::pin::pin!(stop_signal()?);
        let id = self.order.is_none().then(|| self.options.id.unwrap_or_else(new_payment_id));
        let preparing = async {
            // A little less than all the time, so that a cluster that is down is named as the cause.
            let client = connect_within(self.root, timeout * 9 / 10).await?.with_deadline(timeout);
            let prepared = prepare(&client).await?;
            let request = self.options.apply(prepared.request, id);
            let request = Box::pin(self.complete(&client, request, document)).await?;
            Box::pin(texts::store(&client, self.root, &sent, &request)).await?;
            anyhow::Ok((client, Prepared { request, ..prepared }))
        };
        let prepared = tokio::select! {
            prepared = timeout_at(deadline, preparing) => match prepared {
                Ok(Err(error)) if is_unanswered(&error) || error.is::<NotStored>() => {
                    Err(with_causes(error.as_ref()))
                }
                Ok(prepared) => Ok(prepared?),
                Err(_) => Err("no answer in time: see `tributary status`".to_owned()),
            },
            () = &mut stopped => Err("interrupted".to_owned()),
        };
        let report = match prepared {
            Err(reason) => Report::not_submitted(self.typed.clone(), id, reason),
            Ok((client, prepared)) => {
                // If this process is killed, the log still has the id. With a key, an earlier id may count.
                if !self.has_key() {
                    tracing::info!("payment {}", prepared.request.payment().id);
                }
                let client = client.with_deadline(deadline - Instant::now());
                let (reading, mut names) = (prepared.read_names(&client, self.root), None);
                let result = tokio::select! {
                    result = send(&client, &prepared.request, self.options, deadline) => result,
                    () = &mut stopped => {
                        return Ok(Report::unknown(&client, &prepared, "interrupted".to_owned()).finish(&self));
                    }
                };
                let mut report = Report::of(&client, &prepared, result.clone());
                let rest = async {
                    report.read_hold(&client, self.root, &prepared).await;
                    texts::finish(self.root, &sent, &prepared.request, &result).await;
                    Box::pin(report.read_effects(&client, self.root, &prepared)).await;
                };
                let naming = async {
                    match reading.await {
                        Ok(read) => names = Some(read),
                        Err(error) => tracing::warn!("cannot read the accounts' names: {error}"),
                    }
                };
                // The outcome stands, whatever becomes of the rest.
                tokio::select! {
                    biased;
                    _ = async { tokio::join!(naming, rest) } => {}
                    () = sleep_until(deadline) => {}
                    () = stopped => {}
                }
                if let Some(names) = names { report.with_names(names) } else { report }
            }
        };
        Ok(report.finish(&self))
    }

    /// Adds the document and the maximum fee, and then the signatures, which cover both.
    async fn complete(
        &self,
        client: &Client,
        request: Request,
        document: Option<DocumentFingerprint>,
    ) -> Result<Request> {
        if self.options.wants_final && !self.options.may_cancel(&request) {
            bail!(WrongUsage("with --final, this payment needs --idempotency-key".to_owned()));
        }
        let request = self.with_terms(client, request, document).await?;
        // Both files are written before either is found incomplete, so their signers need not take turns.
        let approval = self.options.approvals.approve_payment(client, self.root, &request).await;
        let request = self.options.signatures.sign_payment(client, self.root, request).await?;
        Ok(match approval? {
            Some(approval) => request.with_approval(approval),
            None => request,
        })
    }

    pub(super) async fn with_terms(
        &self,
        client: &Client,
        mut request: Request,
        document: Option<DocumentFingerprint>,
    ) -> Result<Request> {
        if let Some(document) = document {
            request = request.with_document(document);
        }
        let Some(text) = &self.options.fee_max else { return Ok(request) };
        let most = crate::commands::amount(client, text, request.sent().asset).await?;
        Ok(request.with_fee_max(most))
    }
}

async fn send(
    client: &Client,
    request: &Request,
    options: &SubmitOptions,
    deadline: Instant,
) -> Result<Done, PayError> {
    if options.wants_final {
        return Box::pin(client.send_final(request)).await;
    }
    let float_wait = FLOAT_WAIT.min(client.deadline() / 2);
    let result = Box::pin(submit(client, request, deadline, float_wait, Duration::ZERO)).await;
    if options.may_cancel(request) && result.as_ref().is_err_and(|it| it.code().is_some()) {
        tell("The refusal is temporary. A retry with --final either pays or cancels the payment.");
    }
    Box::pin(client.conclude(request, result.map_err(|it| it.error), deadline)).await
}
