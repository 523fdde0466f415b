//! Stores descriptions, metadata and long references outside the ledger, and adds them to replies.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::{timeout, timeout_at};
use tributary_database::Error;
use tributary_database::texts::{Commit, Description, Execution, Metadata, Texts, inline_text};
use tributary_reports::texts::{READ_TIME_MAX, SentTexts, request_has_executed};

use super::Submission;
use crate::access::caller::Caller;
use crate::limits::READS_AT_ONCE_MAX;
use crate::payments::payment::Payment;
use crate::problem::Problem;
use crate::server::input::Text;

/// The result of the submission at `index` of its request.
pub(super) struct Concluded {
    pub index: usize,
    /// `None` if it may still execute.
    pub execution: Option<Execution>,
    pub result: Result<Payment, Problem>,
}

impl Submission {
    /// Keeps what no block holds. `reference` is the full text of the request's reference.
    #[inline]
    pub fn with_texts(
        mut self,
        reference: Option<&Text>,
        description: Option<&Description>,
        metadata: Option<&Metadata>,
    ) -> Self {
        let reference = reference.map(|it| it.0.as_str());
        let long = reference.filter(|it| inline_text(&self.payment().reference) != Some(*it));
        if long.is_some() || description.is_some() || metadata.is_some() {
            self.texts = Some(Box::new(SentTexts::new(long, description, metadata)));
        }
        self
    }

    pub(super) fn attachment(&self) -> Option<&SentTexts> {
        self.texts.as_deref().filter(|it| it.is_attached(&self.request))
    }
}

/// Call this before submitting. If it fails, none of the payments may be sent.
pub(super) async fn store(
    all: &[Submission],
    caller: &Caller,
    in_flight: usize,
) -> Result<Option<Commit>, Problem> {
    let mut commit = None;
    if all.iter().any(|it| it.attachment().is_some()) {
        commit = Some(Box::pin(attach(all, caller, in_flight)).await?);
    }
    let others = all.iter().filter(|it| it.attachment().is_none());
    let long =
        |it: &Submission| Some((it.payment().id, it.texts.as_ref()?.long_reference(it.payment())?));
    let (ids, references) = others.filter_map(long).unzip();
    caller.api.texts.references.keep(ids, references);
    Ok(commit)
}

async fn attach(all: &[Submission], caller: &Caller, in_flight: usize) -> Result<Commit, Problem> {
    let (client, writer, mut checks) = (&caller.client(), &caller.api.texts.writer, Vec::new());
    for it in all {
        let Some(texts) = it.attachment() else { continue };
        checks.push(async move {
            let is_late = it.identity.id.is_some()
                && Box::pin(request_has_executed(client, &it.request)).await?;
            Ok::<_, Problem>((!is_late).then(|| texts.before(&it.request)))
        });
    }
    let changes: Vec<_> = stream::iter(checks).buffered(READS_AT_ONCE_MAX).try_collect().await?;
    let written = timeout_at(
        caller.deadline(),
        writer.write(changes.into_iter().flatten().collect(), in_flight),
    );
    written.await.unwrap_or(Err(Error::Late(caller.wait))).map_err(|error| {
        // The write may have happened all the same.
        let undo =
            |it: &Submission| Some(it.attachment()?.after(&it.request, Execution::NotExecuted));
        writer.write_later(all.iter().filter_map(undo).collect());
        error.into()
    })
}

/// Records which submissions executed, and answers a retry with the first description and metadata.
/// A submission that has neither does not touch the database.
pub(super) async fn finish(all: &[Submission], ends: &mut [Concluded], caller: &Caller) {
    record(all, ends, caller).await;
    let mut replies = Vec::new();
    for Concluded { index, result, .. } in ends {
        let Ok(shown) = result else { continue };
        let has_only_hash = !shown.reference.is_empty() && shown.reference_text.is_none();
        if all[*index].attachment().is_none() {
            shown.texts_missing = has_only_hash.then_some(true);
        } else if has_only_hash || shown.replayed == Some(true) {
            replies.push(shown);
        }
    }
    if replies.is_empty() {
        return;
    }
    let subjects = replies.iter().map(|it| it.subject()).collect();
    let stored = caller.texts_of(subjects).await;
    for (shown, mut texts) in replies.into_iter().zip(stored) {
        if shown.replayed != Some(true) {
            texts = Texts {
                description: shown.description.take(),
                metadata: shown.metadata.take(),
                ..texts
            };
        }
        if !texts.is_erased {
            texts.reference_text = texts.reference_text.or(shown.reference_text.take());
        }
        shown.set_texts(texts);
    }
}

async fn record(all: &[Submission], ends: &[Concluded], caller: &Caller) {
    let (store, mut now, mut later) = (&caller.api.texts, Vec::new(), Vec::new());
    for &Concluded { index, execution, .. } in ends {
        let it = &all[index];
        if it.texts.is_some() && execution == Some(Execution::Repeated) {
            store.references.note_repetition(&it.payment().into());
        }
        if let Some((texts, execution)) = it.attachment().zip(execution) {
            // A caller's own id can come with conflicting metadata, so record the winner before replying.
            let list = if it.identity.id.is_some() { &mut now } else { &mut later };
            list.push(texts.after(&it.request, execution));
        }
    }
    store.writer.write_later(later);
    if !now.is_empty() {
        match timeout(READ_TIME_MAX, store.writer.write(now, 0)).await {
            Ok(Ok(commit)) => caller.api.joiner.leave_burst(Some(commit)),
            _ => tracing::debug!("the outcomes of some submissions are recorded later"),
        }
    }
}
