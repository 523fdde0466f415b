//! What a sender stores for one submission.
//!
//! 1. If the caller has chosen the id and that [`has_executed`], the sender stores nothing.
//! 2. Otherwise it stores [`SentTexts::before`], and only then submits.
//! 3. It stores [`SentTexts::after`]. If it dies first, the [`sweep`](super::sweep) does that.

use tributary_client::{
    AccountId, AskError, ChainId, Client, Done, PayError, Payment, PaymentId, Request,
    is_remembered, new_payment_id,
};
use tributary_database::texts::{
    Attachment, Description, Execution, Metadata, ReferenceText, Subject, TextChanges,
};

pub struct SentTexts {
    pub reference: Option<String>,
    pub description: Option<Description>,
    pub metadata: Option<Metadata>,
    submission: PaymentId,
}

impl SentTexts {
    pub fn new(
        reference: Option<&str>,
        description: Option<&Description>,
        metadata: Option<&Metadata>,
    ) -> Self {
        Self {
            reference: reference.map(str::to_owned),
            description: description.cloned(),
            metadata: metadata.filter(|it| !it.is_empty()).cloned(),
            submission: new_payment_id(),
        }
    }

    /// Only then does the request wait for the database. A transaction also waits for a long
    /// reference, because an erasure finds that of its legs only through their attachments.
    pub fn is_attached(&self, request: &Request) -> bool {
        let is_transaction = request.terms().purpose.transaction().is_some();
        self.has_attachment() || is_transaction && self.long_reference(request.payment()).is_some()
    }

    pub const fn has_attachment(&self) -> bool {
        self.description.is_some() || self.metadata.is_some()
    }

    /// `None` if the block has the text itself.
    pub fn long_reference(&self, payment: &Payment) -> Option<ReferenceText> {
        let sides = (payment.debit, payment.credit);
        ReferenceText::of(
            sides,
            payment.reference,
            self.reference.as_deref()?,
            self.submission.time(),
        )
    }

    pub fn before(&self, request: &Request) -> TextChanges {
        // Both spellings of a key have the same two hashes.
        let key = request.terms().key.and_then(|key| key.hashes().min());
        let account = request.terms().purpose.transaction().map(|it| it.account);
        let mut references = Vec::from_iter(self.long_reference(request.payment()));
        for (leg, _) in request.transaction_legs() {
            references.extend(self.long_reference(&leg));
            // Between merchants each direction has its own key, and a reversal inherits the reference.
            if leg.debit.is_merchant() && leg.credit.is_merchant() {
                let back = Payment { debit: leg.credit, credit: leg.debit, ..leg };
                references.extend(self.long_reference(&back));
            }
        }
        let attachments = (0..).zip(request.legs()).map(|(number, leg)| Attachment {
            submission: self.submission.leg(number),
            subject: Subject::from(&leg),
            customer: account.filter(|it| it.is_user() && !Subject::from(&leg).account().is_user()),
            first_leg: request.payment().id,
            key: key.map(|hash| hash.to_be_bytes().to_vec()),
            description: self.description.clone(),
            metadata: self.metadata.clone(),
        });
        TextChanges { references, attachments: attachments.collect(), executions: Vec::new() }
    }

    pub fn after(&self, request: &Request, execution: Execution) -> TextChanges {
        let legs = (0..).zip(request.legs());
        let executions = legs.map(|(number, leg)| (leg.id, self.submission.leg(number), execution));
        TextChanges { executions: executions.collect(), ..TextChanges::default() }
    }
}

/// What a result tells of the submission with the id `own`. `None` if it may still execute.
pub fn execution_of(own: PaymentId, result: &Result<Done, PayError>) -> Option<Execution> {
    match result {
        Ok(Done { id, outcome, .. })
        | Err(PayError::Pending { id, outcome, .. } | PayError::Refused { id, outcome, .. }) => {
            Some(match outcome.receipt.replay {
                _ if *id != own || !is_remembered(outcome.receipt.code) => Execution::NotExecuted,
                true => Execution::Repeated,
                false => Execution::Executed,
            })
        }
        Err(PayError::NotAccepted { .. }) => Some(Execution::NotExecuted),
        Err(PayError::Unknown { .. }) => None,
    }
}

/// Whether the ledger has this payment already.
pub async fn has_executed(client: &Client, payment: &Payment) -> Result<bool, AskError> {
    let subject = Subject::from(payment);
    Ok(recorded(client, payment.id, Some(subject.account())).await?.contains(&subject))
}

/// As [`has_executed`], and also for a transaction, whose record need not name its chain.
pub async fn request_has_executed(client: &Client, request: &Request) -> Result<bool, AskError> {
    let subject = Subject::from(request.payment());
    let account = request.terms().purpose.transaction().map_or(subject.account(), |it| it.account);
    Ok(recorded(client, subject.id, Some(account)).await?.contains(&subject))
}

/// The payments, holds and voids with this id on the chains of an account, or on all chains.
pub(super) async fn recorded(
    client: &Client,
    id: PaymentId,
    account: Option<AccountId>,
) -> Result<Vec<Subject>, AskError> {
    let chains: Vec<ChainId> =
        account.map_or_else(|| client.chain_ids(), |it| client.chains_of(it));
    let mut all = Vec::new();
    for chain in chains {
        let payment = match client.outcome_on(chain, id).await {
            // Programs of the first release do not know that query.
            Err(AskError::Refused(_)) => Box::pin(client.payment(id)).await?.payment,
            found => found?.filter(|it| is_remembered(it.receipt.code)).and_then(|it| it.payment),
        };
        all.extend(payment.as_ref().map(Subject::from));
    }
    Ok(all)
}
