//! What an order is to pay, and the request that does it: a payment, payout, transfer, refund or reversal.

use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, Amount, AssetId, Client, DocumentFingerprint, InstitutionId, LegChoice, LookupError,
    NewReversal, PaymentDraft, PaymentId, PaymentKind, Refundable, Request, ReversalError, TimeMs,
};

use crate::problem::Problem;
use crate::problem::catalogue::Code;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Plan {
    pub account: AccountId,
    /// The payee's institution.
    pub peer: InstitutionId,
    pub amount: Amount,
    pub asset: AssetId,
    /// Of the document that the peer gets.
    pub fingerprint: DocumentFingerprint,
    /// For a return: the transfer that it gives back.
    pub returned: Option<PaymentId>,
}

/// The plan of an order that waits for screening.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Stop {
    pub plan: Plan,
    /// From this time on, the order's message allows no payment.
    pub ends: TimeMs,
}

impl Plan {
    /// A payout runs on the payee's chain, and its key belongs to both accounts.
    pub fn is_payout(&self, payee: AccountId) -> bool {
        self.returned.is_none() && self.account.is_merchant() && payee.is_user()
    }

    pub async fn request(&self, client: &Client, payee: AccountId) -> Result<Request, Problem> {
        let draft = PaymentDraft::between(self.account, payee, self.amount, self.asset);
        let request: Request = match self.returned {
            None if self.is_payout(payee) => draft.with_kind(PaymentKind::Payout).into(),
            None => draft.into(),
            Some(id) if payee.is_merchant() => self.reversal(client, id, payee).await?,
            Some(id) => {
                to_give_back(client, id, (payee, self.account)).await?.refund(self.amount, None)
            }
        };
        Ok(request.with_document(self.fingerprint))
    }

    /// The ledger refunds only what a customer has paid.
    async fn reversal(
        &self,
        client: &Client,
        id: PaymentId,
        merchant: AccountId,
    ) -> Result<Request, Problem> {
        let legs = vec![(LegChoice::Id(id), Some(self.amount))];
        let wanted = NewReversal { legs, ..NewReversal::default() };
        match Box::pin(client.reversal(id, Some(merchant), &wanted)).await {
            Ok(it) if (it.payment().debit, it.payment().credit) == (self.account, merchant) => {
                Ok(it)
            }
            Err(ReversalError::Lookup(LookupError::Ask(error))) => Err(error.into()),
            Err(ReversalError::Invalid(rule)) => Err(Code::WrongState.because(rule)),
            _ => Err(no_transfer(id)),
        }
    }
}

/// The committed payment or transfer with this id between these two accounts.
async fn to_give_back(
    client: &Client,
    id: PaymentId,
    (payer, payee): (AccountId, AccountId),
) -> Result<Refundable, Problem> {
    let found = if payee.is_user() {
        client.returnable(id, Some(payer), payee).await
    } else {
        client.refundable(id, Some(payer)).await
    };
    match found {
        Ok(it) if (it.payment.debit, it.payment.credit) == (payer, payee) => Ok(it),
        Err(LookupError::Ask(error)) => Err(error.into()),
        _ => Err(no_transfer(id)),
    }
}

pub fn no_transfer(id: PaymentId) -> Problem {
    Code::UnknownPayment.because(format!("the ledger does not have the transfer {id}"))
}
