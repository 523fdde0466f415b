//! The checks of a caller's rights and limits.

use tributary_client::{AccountClass, AccountId, Amount, AssetCode, Funding, Purpose, Request};

use super::{Caller, not_its_merchant};
use crate::access::api_keys::{AmountLimits, Rights, Scope};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

impl Caller {
    pub fn require(&self, scope: Scope) -> Result<(), Problem> {
        let Rights::Scopes(scopes) = &self.key().rights else {
            return Err(if self.person().is_some() { not_of_role() } else { not_its_merchant() });
        };
        if scopes.contains(&scope) || (scope.is_part_of_admin() && scopes.contains(&Scope::Admin)) {
            Ok(())
        } else if self.person().is_some() {
            Err(not_of_role())
        } else {
            let or_admin = if scope.is_part_of_admin() { "admin or " } else { "" };
            Err(Code::Forbidden
                .because(format!("this needs a key with the scope {or_admin}{scope}")))
        }
    }

    /// For a merchant's key, the only account that it may read. Other keys need the scope `read`.
    pub fn only_merchant(&self) -> Result<Option<AccountId>, Problem> {
        match self.key().rights.merchant() {
            None => self.require(Scope::Read).map(|()| None),
            merchant => Ok(merchant),
        }
    }

    /// For a merchant's key that refunds, that merchant. Other keys need the scope `refund`.
    pub fn refunding_merchant(&self) -> Result<Option<AccountId>, Problem> {
        match self.key().rights {
            Rights::RefundingMerchant(merchant) => Ok(Some(merchant)),
            _ => self.require(Scope::Refund).map(|()| None),
        }
    }

    pub fn may_refund(&self, merchant: AccountId) -> bool {
        self.refunding_merchant().is_ok_and(|only| only.is_none_or(|it| it == merchant))
    }

    /// Checks the scopes for one leg of a transaction or reversal.
    pub(crate) fn require_for_leg(
        &self,
        payer: AccountClass,
        payee: AccountClass,
        on_credit: bool,
    ) -> Result<(), Problem> {
        self.require(match (payer, payee) {
            (_, AccountClass::Issuer) => Scope::Deposit,
            (AccountClass::Hf, _) => Scope::Refund,
            _ => Scope::Pay,
        })?;
        if on_credit { self.require(Scope::Credit) } else { Ok(()) }
    }

    /// Checks the API key's merchant restriction and amount limits, and the scopes of a transaction. For
    /// other requests, the route checks the scope. `currency` is that of the request's record. For an
    /// exchange, the first payer's amount counts.
    pub fn may_send(&self, request: &Request, currency: AssetCode) -> Result<(), Problem> {
        let (payment, purpose) = (request.sent(), &request.terms().purpose);
        let is_own_refund = || {
            purpose.refunded().is_some()
                && purpose.corrected().is_none()
                && self.may_refund(payment.debit)
        };
        if self.key().rights.merchant().is_some() && !is_own_refund() {
            return Err(not_its_merchant());
        }
        if let Some(transaction) = purpose.transaction() {
            let mut sum = 0;
            for leg in &transaction.legs {
                let on_credit = leg.funding == Funding::Credit;
                self.require_for_leg(leg.payer.class(), leg.payee.class(), on_credit)?;
                sum = leg.amount.get().saturating_add(sum);
            }
            return self.check_amount(Amount::new(sum), currency);
        }
        // A void repeats the hold's amount, and moves nothing.
        if self.key().limits.is_empty() || matches!(purpose, Purpose::Void(_)) {
            return Ok(());
        }
        let currency = match payment.asset == request.payment().asset {
            true => Some(currency),
            false => self.api.client.asset_by_id(payment.asset).map(|it| it.code),
        };
        let currency = currency
            .ok_or_else(|| Code::UnknownCurrency.because("the payer's currency is unknown"))?;
        let legs = purpose.legs().iter().map(|leg| leg.amount.get());
        self.check_amount(
            Amount::new(legs.fold(payment.amount.get(), u128::saturating_add)),
            currency,
        )
    }

    pub fn check_amount(&self, amount: Amount, currency: AssetCode) -> Result<(), Problem> {
        let limits = &self.key().limits;
        match limits.get(&currency) {
            None if !limits.is_empty() => Err(Code::AmountOverLimit
                .because(format!("your limits allow no amount in {currency}"))
                .at("currency")),
            Some(limit) if amount > *limit => {
                let [amount, limit] = [amount, *limit].map(|it| self.amount_text(it, currency));
                Err(Code::AmountOverLimit
                    .because(format!("{amount} is more than your limit of {limit}"))
                    .at("amount"))
            }
            _ => Ok(()),
        }
    }

    /// Succeeds if the caller can do all that these rights and limits allow.
    pub fn covers(&self, rights: &Rights, limits: &AmountLimits) -> Result<(), Problem> {
        rights.scopes().into_iter().try_for_each(|scope| self.require(scope))?;
        if !rights.can_send_money() || self.key().limits.is_empty() {
            return Ok(());
        }
        if limits.is_empty() {
            return Err(
                Code::Forbidden.because("you have limits of amount, and these rights have none")
            );
        }
        let checked =
            limits.iter().try_for_each(|(currency, limit)| self.check_amount(*limit, *currency));
        checked.map_err(|problem| problem.at("limits"))
    }

    /// Formats an amount as in `50.00 GBP`.
    pub fn amount_text(&self, amount: Amount, currency: AssetCode) -> String {
        match self.api.client.asset(currency) {
            Some(asset) => self.api.client.money(amount, asset.id).to_string(),
            None => format!("{amount} minor units of {currency}"),
        }
    }
}

fn not_of_role() -> Problem {
    Code::Forbidden.because("your role does not allow this")
}
