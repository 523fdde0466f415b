//! The proofs with which a withdrawal is returned or rebooked past limits and freezes.
//!
//! All of it is hidden. A plain return or rebooking leaves no sum on the chain, so only the keys of a
//! withdrawal keep it from being made again with a proof.

use tributary_chain::terms::{ProvedPayment, Purpose, RefundTerms};
use tributary_ledger::rules_version::RULES_WITH_CORRECTIONS;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, PaymentId, PaymentKind};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::pay::request::Request;

impl Request {
    /// An `issue` that returns the proved `redeem`, or a `redeem` that books it again.
    #[doc(hidden)]
    pub fn correction(payment: Payment, original: ProvedPayment) -> Self {
        let terms = RefundTerms { refunded_before: None, original };
        Self::new(payment, Purpose::Refund(Box::new(terms)))
    }

    #[doc(hidden)]
    #[must_use]
    pub fn is_correction(&self) -> bool {
        matches!(self.payment().kind, PaymentKind::Issue | PaymentKind::Redeem)
            && self.terms().purpose.corrected().is_some()
    }
}

impl Client {
    /// `None` unless a chain proves that `account` has redeemed money under this id.
    #[doc(hidden)]
    pub async fn proved_redeem(
        &self,
        account: AccountId,
        id: PaymentId,
    ) -> Result<Option<ProvedPayment>, AskError> {
        self.following(|client| async move {
            let is_wanted = |it: Payment| (it.kind, it.debit) == (PaymentKind::Redeem, account);
            for chain in client.chains_of(account) {
                if let Some(proved) = client.proved_payment(chain, id).await?
                    && proved.receipt.code.is_committed()
                    && proved.record.parse().is_ok_and(is_wanted)
                {
                    return Ok(Some(proved));
                }
            }
            Ok(None)
        })
        .await
    }

    /// Whether the rules of the account's chain have corrections.
    #[doc(hidden)]
    pub async fn has_corrections(&self, account: AccountId) -> Result<bool, AskError> {
        let rules = self.admin().rules_of(self.chain_of(account)).await?;
        Ok(rules.value.version >= RULES_WITH_CORRECTIONS)
    }
}
