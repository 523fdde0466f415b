//! Requests for a router that cannot decode the alias of a key.
//!
//! No message tells a router's version. An old one refuses such a request before it executes
//! anything, and then gets it again as [`key_aliases`] rewrites it. A document is never left out.

use bytes::Bytes;
use futures_util::future::try_join_all;
use tokio::time::{Instant, timeout_at};
use tributary_chain::terms::{self, CallerKey, PaymentTerms, Terms};
use tributary_decisions::key_aliases::{self, SINGLE_READS_MAX};
use tributary_ledger::KeyScope;
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_types::ChainId;
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{Canonical, decode, encode};

use crate::connect::routers::Attempt;
use crate::{AsOf, AskError, Client};

impl Client {
    /// The next attempt after a router could not decode this request. `None` if its refusal stands.
    pub(crate) async fn ask_old_router(
        &self,
        request: &[u8],
        deadline: Instant,
    ) -> Option<Attempt> {
        let mut request: RouterRequest = decode(request).ok()?;
        if let RouterRequest::Operate(all) = &request
            && all.0.iter().any(|it| it.action.rules_to_decode() > RULES_OF_THIRD_RELEASE)
        {
            let reason = "the router does not know version 9 of the rules: upgrade it first";
            return Some(Attempt::Reply(RouterReply::Error(RouterError::Refused(reason.into()))));
        }
        if let Some(reason) = reason_to_upgrade(&request) {
            return Some(Attempt::Reply(RouterReply::Error(RouterError::Refused(
                reason.to_owned(),
            ))));
        }
        let RouterRequest::PayWithTerms { payments, terms, .. } = &mut request else { return None };
        terms.0.iter().find(|entry| entry.terms.has_key_alias())?;
        let (sender, mut is_kept) = (self.access().institution()?, Vec::new());
        for keys in key_aliases::to_read(sender, &payments.0, &terms.0).chunks(SINGLE_READS_MAX) {
            let reads = try_join_all(keys.iter().map(|key| self.is_key_kept(*key)));
            match timeout_at(deadline, reads).await {
                Ok(Ok(answers)) => is_kept.extend(answers),
                // Release 0.1 knows no keys at all.
                Ok(Err(AskError::Refused(_))) => return None,
                Ok(Err(error)) => return Some(Attempt::NotSent(error.to_string())),
                Err(_) => return Some(Attempt::NotSent("no answer in time".to_owned())),
            }
        }
        key_aliases::remove(sender, &payments.0, &mut terms.0, &is_kept);
        Some(self.routers().ask(encode(&request).into(), deadline).await)
    }

    /// Like [`Client::read_as`]. `None` if an old program refuses the query and the chain's rules are older
    /// too. Under newer rules the refusal stands, so that an old router hides no debt or escrow.
    pub(crate) async fn read_of_version_9<T>(
        &self,
        chain: ChainId,
        query: Query,
        asked: &'static str,
        pick: impl FnOnce(AnswerValue) -> Option<T>,
    ) -> Result<Option<AsOf<T>>, AskError> {
        let refusal = match self.read_as(chain, query, asked, pick).await {
            Err(refusal @ AskError::Refused(_)) => refusal,
            answer => return answer.map(Some),
        };
        if self.has_version_9(chain).await? { Err(refusal) } else { Ok(None) }
    }

    pub(crate) async fn has_version_9(&self, chain: ChainId) -> Result<bool, AskError> {
        match self.admin().rules_of(chain).await {
            // Release 0.1 does not know this query either.
            Err(AskError::Refused(_)) => Ok(false),
            rules => Ok(rules?.value.version > RULES_OF_THIRD_RELEASE),
        }
    }

    async fn is_key_kept(&self, key: KeyScope) -> Result<bool, AskError> {
        self.following(|client| async move {
            let chain = client.chain_of(key.routing_account());
            match client.read_unless_placed(chain, Query::Key(key)).await?.map(|it| it.value) {
                Ok(AnswerValue::Key(kept)) => Ok(kept.is_some()),
                Ok(_) => Err(AskError::OtherAnswer { asked: "a key" }),
                // No account has this id, so the payment cannot move money.
                Err(_placed) => Ok(false),
            }
        })
        .await
    }
}

impl AskError {
    pub(crate) fn is_undecodable(&self) -> bool {
        let Self::Refused(reason) = self else { return false };
        RouterError::Refused(reason.trim_start_matches("refused: ").to_owned()).is_undecodable()
    }
}

impl Attempt {
    pub(crate) fn is_undecodable(&self) -> bool {
        matches!(self, Self::Reply(RouterReply::Error(error)) if error.is_undecodable())
    }
}

/// A request with an alias that executes nothing, because it has no payment.
pub(crate) fn probe() -> Bytes {
    let key = CallerKey { hash: 0, keep_ms: 0, alias: Some(0) };
    let terms = PaymentTerms { payment: 0, terms: Terms { key: Some(key), ..Terms::default() } };
    let (payments, owner_signatures) = (Canonical(Vec::new()), Canonical(Vec::new()));
    let terms = Canonical(vec![terms]);
    encode(&RouterRequest::PayWithTerms { payments, owner_signatures, terms }).into()
}

fn reason_to_upgrade(request: &RouterRequest) -> Option<&'static str> {
    if let RouterRequest::PayWithTerms { terms, .. } = request
        && let Some(newer) = terms.0.iter().find(|it| it.terms.need_version_9())
    {
        return Some(match newer.terms.cancellation {
            Some(_) => "the router cannot cancel a payment: upgrade it",
            None => "the router knows no transactions or escrows: upgrade it",
        });
    }
    needs_version_8(request).then_some(
        "the router knows no documents, signers, charter or clearing: upgrade the programs first",
    )
}

fn needs_version_8(request: &RouterRequest) -> bool {
    match request {
        RouterRequest::PayWithTerms { terms, .. } => terms::need_version_8(&terms.0),
        RouterRequest::Operate(all) => all.0.iter().any(|it| it.action.info().first_rules >= 8),
        _ => false,
    }
}
