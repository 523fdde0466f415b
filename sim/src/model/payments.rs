//! Payments: what each kind moves, where it runs, and what is checked.

use tributary_chain::AccountStatus;
use tributary_chain::terms::{Purpose, owner_message};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AssetId, ChainId, OutcomeCode, PaymentKind, Position, Receipt,
};

use super::chain::{Chain, Refused, SignedPayment, moved};
use super::holder::{Account, Holder};
use super::rules::owner;
use crate::features::charter::model::Business;

impl Chain {
    /// The first failed check is the outcome. All checks come before any change.
    pub(super) fn pay(&mut self, signed: SignedPayment<'_>) -> Result<Receipt, Refused> {
        let payment = &signed.payment;
        self.check_turn(payment)?;
        check_shape(payment, self.is_hf())?;
        self.check_order(signed, payment.debit)?;
        self.open_issuer(payment)?;
        if let Some(peer) = self.elsewhere(payment.credit) {
            return self.send_transfer(signed, peer);
        }
        let (payer, payee) = self.parties(payment)?;
        self.check_owner(&payer, signed)?;
        let amount = payment.amount.get();
        let overflow: Refused = OutcomeCode::AmountOverflow.into();
        if let Some(proxy) = self.proxies.get(&payment.debit) {
            if payee.room < amount {
                return Err(overflow);
            }
            if !proxy.waiting.is_empty()
                || proxy.totals.balance() < amount
                || self.is_grants_only(payment.debit)
            {
                self.check_policies(signed, &[*payment])?;
                return self.await_funds(payment);
            }
        }
        check_available(&payer, amount)?;
        if payee.room < amount {
            return Err(overflow);
        }
        let passed = self.check_policies(signed, &[*payment])?;
        let line = if self.is_hf() {
            "clearing: no headroom, HF chain"
        } else {
            "clearing: no headroom, payment"
        };
        self.check_headroom(&[*payment], line)?;
        let receipt = self.move_money(payment, self.block.position());
        self.follow_policies(passed);
        Ok(receipt)
    }

    /// Checks chain, asset and amount, and that the batch's institution acts for `sponsored`.
    pub(super) fn check_order(
        &mut self,
        signed: SignedPayment<'_>,
        sponsored: AccountId,
    ) -> Result<(), Refused> {
        let payment = &signed.payment;
        self.check_place(payment)?;
        self.check_asset(payment.asset)?;
        let business = match signed.terms.map(|it| &it.purpose) {
            Some(Purpose::Hold { .. } | Purpose::Escrow(_)) => Business::New,
            Some(Purpose::Void(_)) => Business::Release,
            _ => Business::Existing,
        };
        self.check_sender(signed.batch.institution, sponsored, business)?;
        if payment.amount.get() > self.version().payment_max {
            return Err(OutcomeCode::AmountOverflow.into());
        }
        Ok(())
    }

    /// Payer and payee, if their assets and statuses allow the payment.
    pub(super) fn parties(&mut self, payment: &Payment) -> Result<(Holder, Holder), Refused> {
        self.parties_with(payment, None)
    }

    /// As [`Chain::parties`], but the sponsor's freeze of one account does not count.
    pub(super) fn parties_with(
        &mut self,
        payment: &Payment,
        unfrozen: Option<AccountId>,
    ) -> Result<(Holder, Holder), Refused> {
        let side = |id: AccountId| {
            let holder = self.holder(id)?;
            let is_spared = Some(id) == unfrozen && holder.status == AccountStatus::Frozen;
            Some(if is_spared { Holder { status: AccountStatus::Open, ..holder } } else { holder })
        };
        let payer = side(payment.debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        let payee = side(payment.credit).ok_or(OutcomeCode::UnknownCreditAccount)?;
        self.check_parties(payment, Some(&payer), Some(&payee))?;
        Ok((payer, payee))
    }

    /// Every rule about who may pay whom. A side is `None` if it is on another chain.
    pub(crate) fn check_parties(
        &mut self,
        payment: &Payment,
        payer: Option<&Holder>,
        payee: Option<&Holder>,
    ) -> Result<(), Refused> {
        if payer.iter().chain(&payee).any(|side| side.asset != payment.asset) {
            return Err(OutcomeCode::AssetMismatch.into());
        }
        payer.map_or(Ok(()), check_pays)?;
        payee.map_or(Ok(()), check_is_paid)?;
        self.check_blocks(payment)?;
        self.check_sponsor_of_payee(payment)
    }

    /// Commits a payment that has passed all checks.
    pub(crate) fn move_money(&mut self, payment: &Payment, position: Position) -> Receipt {
        self.count(payment);
        let previous_debit = self.debit(payment.debit, payment.amount.get(), position);
        let previous_credit = self.credit(payment.credit, payment.amount.get(), position);
        moved(OutcomeCode::Committed, previous_debit, previous_credit)
    }

    pub(crate) fn is_hf(&self) -> bool {
        self.id == self.rules.hf_chain
    }

    pub(crate) fn check_asset(&self, asset: AssetId) -> Result<(), Refused> {
        let known = self.registry.assets.contains_key(&asset);
        if known { Ok(()) } else { Err(OutcomeCode::UnknownAsset.into()) }
    }

    /// Checks that an account belongs to this chain. The slot decides for a user or merchant, the
    /// chain in the id for an issuer.
    pub(crate) fn check_home(&self, id: AccountId) -> Result<(), Refused> {
        let home = match (id.class(), id.slot()) {
            (AccountClass::User, Some(slot)) => owner(self.shape.routes.user_ranges(), slot),
            (AccountClass::Hf, Some(slot)) => self.rules.merchant_chain(slot),
            _ if id.home_chain() == Some(self.id) => return Ok(()),
            _ => return Err(OutcomeCode::WrongChain.into()),
        };
        if home == Some(self.id) {
            return Ok(());
        }
        let detail = u128::from(self.shape.routes.version());
        Err(Refused { code: OutcomeCode::Moved, detail })
    }

    /// If the account has an owner, the owner must have signed. A joint signature was checked before.
    pub(crate) fn check_owner(
        &self,
        payer: &Holder,
        signed: SignedPayment<'_>,
    ) -> Result<(), Refused> {
        let is_joint = signed.terms.is_some_and(|it| it.joint_signature.is_some())
            && self.accounts.get(&signed.payment.debit).and_then(Account::keys).is_some();
        if is_joint { Ok(()) } else { self.check_single_owner(payer, signed) }
    }

    pub(super) fn check_single_owner(
        &self,
        payer: &Holder,
        signed: SignedPayment<'_>,
    ) -> Result<(), Refused> {
        let Some(owner) = payer.owner else { return Ok(()) };
        let signature = signed.signature.ok_or(OutcomeCode::OwnerSignatureMissing)?;
        let hash = owner_message(&self.rules.cluster, signed.record, signed.terms);
        let good = owner.verifies(&hash, signature);
        if good { Ok(()) } else { Err(OutcomeCode::OwnerSignatureInvalid.into()) }
    }

    /// A user that has moved keeps the issuer of its chain in the genesis, which gets a row here.
    pub(super) fn open_issuer(&mut self, payment: &Payment) -> Result<(), Refused> {
        let (issuer, user) = match payment.kind {
            PaymentKind::Issue if self.shape.has_moves => (payment.debit, payment.credit),
            PaymentKind::Redeem if self.shape.has_moves => (payment.credit, payment.debit),
            _ => return Ok(()),
        };
        let home = user.slot().and_then(|slot| owner(self.rules.routes.user_ranges(), slot));
        let home = home.filter(|it| issuer.home_chain() == Some(*it));
        let home = home.ok_or(OutcomeCode::WrongChain)?;
        if self.registry.institutions.contains_key(&issuer.institution()) {
            let id = AccountId::issuer(issuer.institution(), payment.asset, home);
            self.accounts.entry(id).or_insert_with(|| Account::open(payment.asset, None));
        }
        Ok(())
    }

    /// A payment runs on the chain of its user. A transfer runs on the chain of its payer. Once slots
    /// move, that is checked before the id.
    pub(super) fn check_place(&self, payment: &Payment) -> Result<(), Refused> {
        if self.shape.has_moves {
            return Ok(());
        }
        let is_proxy = |id: AccountId| !self.is_hf() && id.class() == AccountClass::Hf;
        if !is_proxy(payment.debit) {
            self.check_home(payment.debit)?;
        }
        let is_payee_of_transfer = !self.is_hf() && payment.kind == PaymentKind::Transfer;
        if !is_proxy(payment.credit) && !is_payee_of_transfer {
            self.check_home(payment.credit)?;
        }
        Ok(())
    }

    /// The chain of a user account, if it is not this one.
    pub(crate) fn elsewhere(&self, id: AccountId) -> Option<ChainId> {
        let slot = id.slot().filter(|_| id.class() == AccountClass::User)?;
        owner(self.shape.routes.user_ranges(), slot).filter(|chain| *chain != self.id)
    }
}

/// Checks that the kind of a payment fits its accounts and this kind of chain.
pub(super) fn check_shape(payment: &Payment, is_hf: bool) -> Result<(), Refused> {
    use AccountClass::{Hf, Issuer, User};
    if payment.amount.get() == 0 {
        return Err(OutcomeCode::AmountZero.into());
    }
    if payment.debit == payment.credit {
        return Err(OutcomeCode::SameAccount.into());
    }
    let runs_on_hf = match (payment.kind, payment.debit.class(), payment.credit.class()) {
        (PaymentKind::Payment, User, Hf)
        | (PaymentKind::Refund | PaymentKind::Payout, Hf, User)
        | (PaymentKind::Transfer, User, User)
        | (PaymentKind::Issue, Issuer, User)
        | (PaymentKind::Redeem, User, Issuer) => false,
        (PaymentKind::Transfer, Hf, Hf)
        | (PaymentKind::Issue, Issuer, Hf)
        | (PaymentKind::Redeem, Hf, Issuer) => true,
        _ => return Err(OutcomeCode::KindMismatch.into()),
    };
    if runs_on_hf == is_hf { Ok(()) } else { Err(OutcomeCode::WrongChain.into()) }
}

fn check_pays(payer: &Holder) -> Result<(), Refused> {
    match payer.status {
        AccountStatus::Frozen => Err(OutcomeCode::DebitAccountFrozen.into()),
        AccountStatus::Closed if !payer.pays_when_closed => {
            Err(OutcomeCode::DebitAccountClosed.into())
        }
        AccountStatus::Open | AccountStatus::Closed => Ok(()),
    }
}

fn check_is_paid(payee: &Holder) -> Result<(), Refused> {
    match payee.status {
        AccountStatus::Open => Ok(()),
        AccountStatus::Frozen => Err(OutcomeCode::CreditAccountFrozen.into()),
        AccountStatus::Closed => Err(OutcomeCode::CreditAccountClosed.into()),
    }
}

pub(crate) fn check_available(payer: &Holder, amount: u128) -> Result<(), Refused> {
    match payer.available {
        Some(detail) if detail < amount => {
            Err(Refused { code: OutcomeCode::InsufficientFunds, detail })
        }
        _ if payer.debits.checked_add(amount).is_none() => Err(OutcomeCode::AmountOverflow.into()),
        _ => Ok(()),
    }
}
