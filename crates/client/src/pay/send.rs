//! Submits [`Instruction`]s. The chain must have version 6 of the rules.

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};
use tributary_chain::batch::{BATCH_TERMS_BYTES_MAX, OwnerSignature};
use tributary_chain::terms::PaymentTerms;
use tributary_ledger::{KeptKey, KeyScope};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode, PaymentId, PaymentRecord};
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};
use tributary_wire::router::{Outcome, REQUEST_PAYMENTS_MAX, RouterRequest};
use tributary_wire::{Canonical, encode};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::pay::conclude::{Paid, PayError, id_reused, replay};
use crate::pay::request::{Instruction, Key};
use crate::{ItemError, ItemResult};

/// The instruction was carried out, exactly once. This is final.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Done {
    /// The id under which it was carried out. With a key, that is the first submission's.
    pub id: PaymentId,
    /// Its code is `held` for a hold, `voided` for a void, and otherwise `committed`.
    pub outcome: Outcome,
}

impl Client {
    /// Carries out one instruction, as [`Client::pay_one`] makes a payment. It is safe to repeat
    /// with the same key while that is kept. Without a key, it is always safe with the same id.
    ///
    /// # Errors
    /// [`PayError`]. To try again after a refusal, use a new id and a new key. After an unknown
    /// outcome, repeat the call or ask [`Client::instruction_status`].
    pub async fn execute(&self, instruction: &Instruction) -> Result<Done, PayError> {
        let deadline = Instant::now() + self.deadline();
        let last = self.execute_all(std::slice::from_ref(instruction)).await.remove(0);
        self.conclude_instruction(instruction, last, deadline).await
    }

    /// As [`Client::conclude_payment`], for one result of [`Client::execute_all`].
    ///
    /// # Errors
    /// As [`Client::execute`].
    pub async fn conclude_instruction(
        &self,
        instruction: &Instruction,
        last: ItemResult,
        deadline: Instant,
    ) -> Result<Done, PayError> {
        let id = instruction.payment().id;
        let unknown = |reason: String| PayError::Unknown { id, reason };
        if let Err(ItemError::Unanswered { last, .. }) = last {
            return Err(unknown(last));
        }
        let (id, first) = timeout_at(deadline, self.first_submission(instruction, last))
            .await
            .map_err(|_| unknown("the chain did not tell its first outcome in time".to_owned()))?
            .map_err(|error| unknown(error.to_string()))?;
        let outcome = first.map_err(|error| PayError::not_submitted(id, error.to_string()))?;
        if outcome.receipt.code.is_hold_or_void() {
            return Ok(Done { id, outcome });
        }
        let outcome = self.final_or_pending(id, outcome, deadline).await;
        let total = instruction.legs().fold(0, |sum, leg| leg.amount.get().saturating_add(sum));
        let whole = Payment { id, amount: Amount::new(total), ..*instruction.payment() };
        match self.conclude(&whole, outcome) {
            Ok(Paid { id, outcome }) => Ok(Done { id, outcome }),
            Err(error) => Err(self.naming_first_use(instruction, error, deadline).await),
        }
    }

    /// Submits many instructions, as [`Client::pay`] does with payments. **`Ok` can be a refusal.**
    /// If an instruction with a key gets a replay, [`Client::kept_key`] tells the first id.
    #[must_use = "each result can be a refusal"]
    pub async fn execute_all(&self, instructions: &[Instruction]) -> Vec<ItemResult> {
        let times = instructions.iter().map(|it| it.payment().id.time()).collect();
        let fitting = instructions.iter().map(Instruction::terms).map(|terms| {
            let by_legs = REQUEST_PAYMENTS_MAX / (1 + terms.further_legs());
            by_legs.min(BATCH_TERMS_BYTES_MAX / terms.bytes_max()).max(1)
        });
        self.submit(times, fitting.min(), |round| encode_instructions(instructions, round)).await
    }

    /// The payment that used this key first, and its latest outcome. `None` if the chain keeps
    /// neither the key nor its alias.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn kept_key(
        &self,
        key: Key,
        payer: AccountId,
        payee: AccountId,
    ) -> Result<Option<KeptKey>, AskError> {
        self.following(|client| async move {
            // An auditor reads the keys of the payer's institution.
            let institution = client.access().institution().unwrap_or(payer.institution());
            let chain = client.chain_of(routing_account(payer, payee));
            for hash in key.0.hashes() {
                let query = Query::Key(KeyScope { institution, debit: payer, credit: payee, hash });
                let answer = client.read_as(chain, query, "a key", |value| match value {
                    AnswerValue::Key(kept) => Some(kept),
                    _ => None,
                });
                if let Some(kept) = answer.await?.value {
                    return Ok(Some(kept));
                }
            }
            Ok(None)
        })
        .await
    }

    /// As [`Client::kept_key`] for many keys, each with its payer and payee. One read has up to a
    /// thousand of them. The result is in their order.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. Older programs refuse the request.
    pub async fn kept_keys(
        &self,
        keys: &[(Key, AccountId, AccountId)],
    ) -> Result<Vec<Option<KeptKey>>, AskError> {
        self.following(|client| async move {
            let mut by_chain = BTreeMap::<_, Vec<_>>::new();
            for (index, &(key, debit, credit)) in keys.iter().enumerate() {
                let institution = client.access().institution().unwrap_or(debit.institution());
                let chain = client.chain_of(routing_account(debit, credit));
                let scope = |hash| (index, KeyScope { institution, debit, credit, hash });
                by_chain.entry(chain).or_default().extend(key.0.hashes().map(scope));
            }
            let mut all: Vec<Option<KeptKey>> = vec![None; keys.len()];
            for (chain, scopes) in by_chain {
                for page in scopes.chunks(PAGE_ENTRIES_MAX as usize) {
                    let query = Query::Keys(page.iter().map(|(_, scope)| *scope).collect());
                    let answer = client.read_as(chain, query, "keys", |value| match value {
                        AnswerValue::Keys(kept) if kept.len() == page.len() => Some(kept),
                        _ => None,
                    });
                    for ((index, _), kept) in page.iter().zip(answer.await?.value) {
                        all[*index] = all[*index].or(kept);
                    }
                }
            }
            Ok(all)
        })
        .await
    }

    /// The id and the outcome of the submission that counts, given the outcome of the last one.
    async fn first_submission(
        &self,
        instruction: &Instruction,
        last: ItemResult,
    ) -> Result<(PaymentId, ItemResult), AskError> {
        let (payment, receipt) = (instruction.payment(), last.as_ref().ok().map(|it| it.receipt));
        // After these, the chain has not looked for an earlier submission.
        if receipt.is_none_or(|it| {
            matches!(it.code, OutcomeCode::Expired | OutcomeCode::UnknownKey | OutcomeCode::Moved)
        }) {
            let report = match self.instruction_status(instruction).await {
                // The refusal of the submission says best what is wrong.
                Err(AskError::Refused(_) | AskError::Denied(_)) if last.is_err() => {
                    return Ok((payment.id, last));
                }
                report => report?,
            };
            let first = match report.verdict.outcome() {
                Some(first) => Ok(replay(first)),
                None if report.others.is_empty() => last,
                None => last.map(|last| Outcome { receipt: id_reused(), ..last }),
            };
            return Ok((report.id, first));
        }
        let Some(key) = instruction.terms().key.filter(|_| receipt.is_some_and(|it| it.replay))
        else {
            return Ok((payment.id, last));
        };
        // If the key has expired just now, the outcome still stands. An error would invite a
        // repetition, which would pay again.
        let kept = self.kept_key(Key(key), payment.debit, payment.credit).await?;
        let id = kept.map_or(payment.id, |kept| kept.id);
        // A key that has moved tells the outcome, but not where it is recorded.
        if kept.is_some_and(|kept| kept.position.is_none())
            && let Some(first) = self.instruction_status(instruction).await?.verdict.outcome()
        {
            return Ok((id, Ok(replay(first))));
        }
        Ok((id, last))
    }
}

/// `round` has the indexes of the instructions to send.
fn encode_instructions(instructions: &[Instruction], round: &[usize]) -> Bytes {
    let (mut records, mut signatures, mut terms) = (Vec::new(), Vec::new(), Vec::new());
    for (payment, instruction) in (0..).zip(round.iter().map(|index| &instructions[*index])) {
        records.push(PaymentRecord::from(instruction.payment()));
        terms.push(PaymentTerms { payment, terms: instruction.terms().clone() });
        if let Some(&signature) = instruction.owner_signature() {
            signatures.push(OwnerSignature { payment, signature });
        }
    }
    let (payments, owner_signatures) = (Canonical(records), Canonical(signatures));
    let terms = Canonical(terms);
    encode(&RouterRequest::PayWithTerms { payments, owner_signatures, terms }).into()
}
