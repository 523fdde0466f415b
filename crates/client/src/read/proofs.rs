//! Proofs of payments and balances. A chain makes them. They are verified against the genesis
//! alone, without a cluster.

use tributary_chain::Header;
use tributary_chain::succession::Succession;
use tributary_ledger::genesis::Genesis;
use tributary_ledger::proof::{
    BlockProof, OutcomeProof, ProofError, ProvedLeaf, ShapeProof, StateProof,
};
use tributary_types::{AccountId, ChainId, PaymentId};
use tributary_wire::query::{AnswerValue, Query};

use crate::connect::client::{AsOf, Client};
use crate::errors::AskError;

/// # Proofs
impl Client {
    /// A proof of the outcome of a payment or operation, from the chain that decided it; `None` if
    /// no chain has an outcome.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn prove_payment(&self, id: PaymentId) -> Result<Option<OutcomeProof>, AskError> {
        let Some(chain) = self.payment(id).await?.verdict.outcome().map(|at| at.chain) else {
            return Ok(None);
        };
        self.prove_on(chain, id).await
    }

    /// The proof as the chain gives it, without what leads from the genesis to its validators.
    pub(crate) async fn read_proof(
        &self,
        chain: ChainId,
        id: PaymentId,
        query: fn(PaymentId) -> Query,
    ) -> Result<Option<OutcomeProof>, AskError> {
        let pick = |value| match value {
            AnswerValue::OutcomeProof(None) => Some(None),
            AnswerValue::OutcomeProof(Some(proof)) => {
                (proof.subject.id() == Some(id)).then_some(Some(*proof))
            }
            _ => None,
        };
        Ok(self.read_as(chain, query(id), "an outcome proof", pick).await?.value)
    }

    pub(crate) async fn prove_on(
        &self,
        chain: ChainId,
        id: PaymentId,
    ) -> Result<Option<OutcomeProof>, AskError> {
        let read = |query: fn(PaymentId) -> Query| self.read_proof(chain, id, query);
        // Old programs know only the first query. It is refused for outcomes that they do not know.
        let answer = match read(Query::ProvePayment).await {
            Err(first @ AskError::Refused(_)) => match read(Query::ProveOutcome).await {
                Err(AskError::Refused(_)) => Err(first),
                second => second,
            },
            first => first,
        };
        let Some(mut proof) = answer? else { return Ok(None) };
        proof.shape = self.proof_of_chain(chain).await?;
        proof.certificate.successions =
            self.successions(&proof.header, &proof.descendants, proof.shape.as_deref()).await?;
        Ok(Some(proof))
    }

    /// A proof of the balance of an account or merchant at the last certified block of its chain;
    /// `None` if there is no such account.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer.
    pub async fn prove_balance(&self, account: AccountId) -> Result<Option<StateProof>, AskError> {
        Ok(self.prove_balance_on(None, account).await?.value)
    }

    /// As [`Client::prove_balance`], from the given chain if there is one. A user chain proves a
    /// merchant's proxy.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    #[doc(hidden)]
    pub async fn prove_balance_on(
        &self,
        chain: Option<ChainId>,
        account: AccountId,
    ) -> Result<AsOf<Option<StateProof>>, AskError> {
        self.following(|client| async move {
            let query = Query::ProveAccount(account);
            let chain = chain.unwrap_or_else(|| client.chain_of(account));
            let answer = client.read_as(chain, query, "a balance proof", |value| match value {
                AnswerValue::StateProof(None) => Some(None),
                AnswerValue::StateProof(Some(proof)) => {
                    (proof.leaf.account() == account).then_some(Some(*proof))
                }
                _ => None,
            });
            let mut answer = answer.await?;
            if let Some(proof) = &mut answer.value {
                proof.shape = client.proof_of_chain(chain).await?;
                proof.certificate.successions = client
                    .successions(&proof.header, &proof.descendants, proof.shape.as_deref())
                    .await?;
            }
            Ok(answer)
        })
        .await
    }

    /// The view of a row whose proof holds against the genesis. Height and time are the proved ones.
    /// The proof cannot show that there is no later block.
    pub(crate) async fn verified_row<T>(
        &self,
        account: AccountId,
        view: fn(ProvedLeaf) -> Option<T>,
    ) -> Result<Option<AsOf<T>>, AskError> {
        // Boxed, so that the futures of all reads without this check stay small.
        let Some(proof) = Box::pin(self.prove_balance(account)).await? else { return Ok(None) };
        if proof.verify(self.genesis()).is_err() {
            return Err(AskError::OtherAnswer { asked: "a valid proof of the balance" });
        }
        let Header { chain, height, time, .. } = proof.header;
        Ok(view(proof.leaf).map(|value| AsOf { chain, height, time, value }))
    }

    /// Adds what leads from the genesis to the validators that signed the block.
    pub(crate) async fn add_validators(&self, proof: &mut BlockProof) -> Result<(), AskError> {
        proof.shape = self.proof_of_chain(proof.header.chain).await?;
        proof.certificate.successions =
            self.successions(&proof.header, &proof.descendants, proof.shape.as_deref()).await?;
        Ok(())
    }

    /// What leads from a chain's first validators to those of the last header. `shape` is needed for
    /// an added chain.
    pub(crate) async fn successions(
        &self,
        header: &Header,
        descendants: &[Header],
        shape: Option<&ShapeProof>,
    ) -> Result<Vec<Succession>, AskError> {
        let signed = descendants.last().unwrap_or(header);
        let added = shape.and_then(|it| it.added.iter().find(|added| added.id == signed.chain));
        let first = self.genesis().validator_set(signed.chain);
        let first = first.as_ref().or(added.map(|added| &added.validators));
        if first.is_none_or(|first| first.hash() == signed.validator_set) {
            return Ok(Vec::new());
        }
        let mut all = self.admin().validators(signed.chain).await?.value.validators.successions;
        let last = all.iter().position(|it| it.next.hash() == signed.validator_set);
        all.truncate(last.map_or(0, |last| last + 1));
        Ok(all)
    }
}

/// Verifies a proof of a payment's outcome against the genesis, offline.
///
/// # Errors
/// [`ProofError`] if the proof does not hold.
pub fn verify_outcome(proof: &OutcomeProof, genesis: &Genesis) -> Result<(), ProofError> {
    proof.verify(genesis)
}

/// Verifies a proof of a balance against the genesis, offline.
///
/// # Errors
/// [`ProofError`] if the proof does not hold.
pub fn verify_balance(proof: &StateProof, genesis: &Genesis) -> Result<(), ProofError> {
    proof.verify(genesis)
}
