//! Records of documents, and the documents of payments. Both need version 8 of the rules.

pub(crate) mod documents;

use tributary_chain::Action;
use tributary_chain::record::{
    AddDocument, AnswerDocument, DOCUMENT_NEEDS_MAX, DocumentFingerprint, Record, RecordSubject,
};
use tributary_ledger::limits::PARTIES_OF_RECORD_MAX;
use tributary_ledger::proof::{DocumentProof, RecordProof};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountName, InstitutionId, OutcomeCode};
use tributary_wire::query::{AnswerValue, Query};

use crate::{AskError, Client, OperationError, operation};

/// One page of [`Client::records`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordPage {
    /// The record that began last comes first.
    pub records: Vec<Record>,
    /// Pass it as `before` for the next page. `None` on the last page.
    pub next: Option<u32>,
}

/// # Records and documents
///
/// Each write can be repeated: doing the same again changes nothing.
impl Client {
    /// Adds a document to this institution's record `name`, and so confirms it. It is confirmed as a
    /// whole once all of `needs` have done so too. They can read the whole record from now on.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `registry_conflict` if the record has the document with other
    /// parties, or if this institution has withdrawn from it.
    pub async fn add_document(
        &self,
        name: AccountName,
        document: DocumentFingerprint,
        needs: &[InstitutionId],
    ) -> Result<RecordSubject, OperationError> {
        let subject = RecordSubject { owner: self.institution(), name };
        let mut needs: Vec<_> = needs.iter().copied().filter(|it| *it != subject.owner).collect();
        needs.sort_unstable();
        needs.dedup();
        let explain = |code| match code {
            OutcomeCode::Malformed => Some(format!(
                "a document can need at most {DOCUMENT_NEEDS_MAX} institutions, which must be registered and must not have left"
            )),
            OutcomeCode::RegistryConflict => {
                Some("the record has this document with other parties, or as withdrawn".to_owned())
            }
            OutcomeCode::LimitReached => Some(format!(
                "the documents of this record would have more than {PARTIES_OF_RECORD_MAX} parties \
                 together, or the chain has no room for more records of this institution"
            )),
            _ => None,
        };
        if needs.len() > DOCUMENT_NEEDS_MAX {
            let code = OutcomeCode::Malformed;
            return Err(OperationError::Refused {
                code,
                reason: explain(code).unwrap_or_default(),
            });
        }
        let action = Action::AddDocument(AddDocument { subject, document, needs });
        self.write_record(action, explain).await.map(|()| subject)
    }

    /// Confirms a document that needs this institution.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `unauthorized` if there is no such document, and
    /// `registry_conflict` after a party's withdrawal.
    pub async fn confirm_document(
        &self,
        subject: RecordSubject,
        document: DocumentFingerprint,
    ) -> Result<(), OperationError> {
        self.answer_document(AnswerDocument { subject, document, confirms: true }).await
    }

    /// Withdraws this institution from a document for good, whether it has confirmed it or not.
    ///
    /// # Errors
    /// [`OperationError`]. The code is `unauthorized` if it is no party of such a document.
    pub async fn withdraw_document(
        &self,
        subject: RecordSubject,
        document: DocumentFingerprint,
    ) -> Result<(), OperationError> {
        self.answer_document(AnswerDocument { subject, document, confirms: false }).await
    }

    /// A record with the proof that it is complete, for [`RecordProof::verify`]. `None` if there is no
    /// such record, or the certificate may not read it.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn prove_record(
        &self,
        subject: RecordSubject,
    ) -> Result<Option<RecordProof>, AskError> {
        let is_it = |it: &RecordProof| it.record.subject == subject;
        let pick = |value| match value {
            AnswerValue::RecordProof(proof) if proof.as_deref().is_none_or(is_it) => Some(proof),
            _ => None,
        };
        let (chain, query) = (self.genesis().hf_chain(), Query::ProveRecord(subject));
        let answer = self.read_as(chain, query, "a record", pick).await?;
        let Some(mut proof) = answer.value else { return Ok(None) };
        self.add_validators(&mut proof.block).await?;
        Ok(Some(*proof))
    }

    /// Up to `limit` of the records in which this institution is a party. An auditor gets all.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    pub async fn records(&self, before: Option<u32>, limit: u32) -> Result<RecordPage, AskError> {
        let read = |before, limit| {
            let query = Query::Records { before, limit };
            self.read_as(self.genesis().hf_chain(), query, "records", |value| match value {
                AnswerValue::Records(page) => Some(page),
                _ => None,
            })
        };
        let (numbers, records): (Vec<_>, _) = read(before, limit).await?.value.into_iter().unzip();
        let last = numbers.last().copied();
        let has_more = last.is_some() && !read(last, 1).await?.value.is_empty();
        Ok(RecordPage { records, next: last.filter(|_| has_more) })
    }

    /// The fingerprint with which a chain has accepted this payment, and its proof. `None` if there is
    /// none, or the certificate may not read the payment. With the proof of [`Client::prove_payment`],
    /// it makes a [`PaymentDocumentProof`](crate::PaymentDocumentProof).
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. Programs of release 0.2 refuse the request.
    pub async fn prove_document(
        &self,
        payment: &Payment,
    ) -> Result<Option<DocumentProof>, AskError> {
        self.following(|client| async move {
            let mut chains = client.chains_of(routing_account(payment.debit, payment.credit));
            // A customer's transaction can have a leg between merchants.
            if payment.debit.is_merchant() && payment.credit.is_merchant() {
                chains.extend(client.user_chains());
            }
            for chain in chains {
                let query = Query::ProveDocument(payment.id);
                let answer = client.read_as(chain, query, "a document", |value| match value {
                    AnswerValue::DocumentProof(proof) => Some(proof),
                    _ => None,
                });
                if let Some(mut proof) = answer.await?.value.filter(|it| it.payment == *payment) {
                    client.add_validators(&mut proof.block).await?;
                    return Ok(Some(*proof));
                }
            }
            Ok(None)
        })
        .await
    }

    async fn answer_document(&self, answer: AnswerDocument) -> Result<(), OperationError> {
        let explain = |code| match code {
            OutcomeCode::Unauthorized => Some(format!(
                "the record has no document {} of which this institution is a party",
                answer.document
            )),
            OutcomeCode::RegistryConflict => {
                Some("a party has withdrawn from this document".to_owned())
            }
            _ => None,
        };
        self.write_record(Action::AnswerDocument(answer), explain).await
    }

    /// Records have no outcome codes of their own, so `explain` says what a code means here.
    async fn write_record(
        &self,
        action: Action,
        explain: impl Fn(OutcomeCode) -> Option<String>,
    ) -> Result<(), OperationError> {
        let result = self.admin().commit_operation(operation(action)).await;
        result.map(drop).map_err(|error| error.explained(explain))
    }
}
