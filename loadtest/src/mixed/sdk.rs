//! Sends the items of a mixed load through the SDK.

use futures_util::{StreamExt as _, stream};
use tributary_client::{
    AskError, Batch, Client, ItemError, ItemResult, LookupError, Payment, PaymentDraft, Request,
};

use super::keys::key_of_item;
use super::{Answer, Item, MixedLoad, Step};
use crate::sender::Sender;

/// Most payments whose proofs one request reads at once.
const PROOFS_AT_ONCE_MAX: usize = 32;

impl MixedLoad {
    /// `None` for a refund.
    pub(super) fn request(&self, item: &Item) -> Option<Request> {
        let (payment, parties) = (item.payment, &self.parties);
        let request = match item.step {
            Step::Pay => Request::from(payment),
            Step::Hold => Request::hold(&PaymentDraft::from(payment), self.hold_duration),
            Step::Capture(id) => Request::capture(&Payment { id, ..payment }, payment.amount),
            Step::Void(id) => Request::void(&Payment { id, ..payment }),
            Step::Refund(_) => return None,
        };
        let (request, payer) = (self.identified(request, item), &parties.payers[item.payer]);
        let is_by_user =
            matches!(item.step, Step::Pay | Step::Hold) && payment.debit == payer.account;
        Some(match payer.owner.as_ref().filter(|_| is_by_user) {
            Some(owner) => request.signed(&parties.cluster, owner),
            None => request,
        })
    }

    /// Reads the proof of each payment, as a shop must, and submits the refunds together.
    pub(super) async fn refund(&self, client: &Client, items: &[Item]) -> Vec<Answer> {
        let proved: Vec<_> = items.iter().map(|item| self.proved_refund(client, item)).collect();
        let proved: Vec<_> = stream::iter(proved).buffered(PROOFS_AT_ONCE_MAX).collect().await;
        let refunds: Vec<_> = proved.iter().flatten().collect();
        let mut results = client.submit(&refunds).await.into_iter();
        let result = |proved: &Result<Request, ItemError>| match proved {
            Ok(_) => results.next(),
            Err(error) => Some(Err(error.clone())),
        };
        let results = proved.iter().filter_map(result);
        results.zip(items).map(|(result, item)| answer(result, &item.payment)).collect()
    }

    async fn proved_refund(&self, client: &Client, item: &Item) -> Result<Request, ItemError> {
        let Step::Refund(paid) = item.step else { unreachable!("the part has only refunds") };
        match client.refundable_without_sum(paid, Some(item.payment.debit)).await {
            Ok(found) => Ok(self.identified(found.refund(item.payment.amount, None), item)),
            Err(LookupError::Ask(error @ AskError::Unreachable { .. })) => {
                let last = error.to_string();
                Err(ItemError::Unanswered { attempts: 1, last, may_have_executed: false })
            }
            Err(error) => Err(ItemError::Refused(error.to_string())),
        }
    }

    fn identified(&self, request: Request, item: &Item) -> Request {
        let request = request.with_id(item.payment.id);
        if self.has_keys { request.with_key(key_of_item(item)) } else { request }
    }
}

pub(super) async fn submit(
    sender: &Sender,
    requests: &[Request],
    batches: &[Batch],
) -> Vec<Answer> {
    let results = sender.submit(requests, batches).await.into_iter();
    results.zip(requests).map(|(result, request)| answer(result, request.payment())).collect()
}

fn answer(result: ItemResult, payment: &Payment) -> Answer {
    Answer { code: result.map(|outcome| outcome.receipt.code), id: payment.id }
}
