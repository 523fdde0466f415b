//! Accounts with k of n signers: their payments, changes of their keys, and resets.
//!
//! The keys are a part of the account here, so they move with it.

use std::collections::BTreeSet;

use tributary_chain::AccountStatus;
use tributary_chain::epoch::ShortId;
use tributary_chain::signers::{
    JointSignature, KeyReset, KeySignature, SEVERAL_SIGNERS, Signers, SignersChange, SignersOrder,
};
use tributary_chain::terms::Terms;
use tributary_types::OutcomeCode::{
    DebitAccountClosed, Malformed, OwnerSignatureInvalid, OwnerSignatureMissing, StatusConflict,
    Unauthorized, UnknownDebitAccount, WeakKey,
};
use tributary_types::{AccountClass, Domain, Hash, InstitutionId, TimeMs};

use super::chain::{Chain, Refused, Rejected, SignedPayment};
use super::holder::Account;
use crate::features::charter::model::Business;

const KEYS_MAX: usize = 32;
const DELAY_MS_MAX: u64 = 365 * 86_400_000;

/// Who signs for an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Keys {
    pub(super) changes: u64,
    pub(crate) signers: Signers,
    /// With the time from which it can be completed, and the only epoch in which it can.
    pub(super) reset: Option<(KeyReset, TimeMs, Option<ShortId>)>,
}

impl Account {
    pub(crate) fn keys(&self) -> Option<Keys> {
        let owner = self.owner.filter(|_| self.status != AccountStatus::Closed)?;
        let signers = Signers { keys: vec![owner], threshold: 1, reset_delay_ms: None };
        let first = Keys { changes: 0, signers, reset: None };
        self.changed_keys.clone().or((owner != SEVERAL_SIGNERS).then_some(first))
    }
}

impl Chain {
    /// It is ignored if the payer has no keys, or the sender does not act for the payer.
    pub(super) fn check_joint_signature(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &Terms,
    ) -> Result<(), Refused> {
        let Some(JointSignature { expires, signatures }) = terms.joint_signature.as_deref() else {
            return Ok(());
        };
        if self
            .check_sender(signed.batch.institution, signed.payment.debit, Business::Existing)
            .is_err()
        {
            return Ok(());
        }
        let payer = self.accounts.get(&signed.payment.debit);
        let Some(Keys { signers, changes, .. }) = payer.and_then(Account::keys) else {
            return Ok(());
        };
        let outcome = if self.block.time >= *expires {
            Err((OwnerSignatureInvalid, "signers: refused, expired"))
        } else if signed.payment.id.time() >= *expires {
            Err((OwnerSignatureInvalid, "signers: refused, id after the expiry"))
        } else if signed.key_until < Some(expires.plus_ms(self.rules.id_window_back_ms)) {
            Err((OwnerSignatureInvalid, "signers: refused, key kept too briefly"))
        } else {
            let sender = (self.rules.cluster, signed.batch.institution);
            let content = (terms.content(signed.record), (changes, *expires));
            let message = Domain::JointPayment.hash_value(&(sender, content));
            check_signatures(&signers, signers.threshold, &message, signatures)
        };
        self.tally(outcome.map(|()| "signers: joint signature accepted"))
    }

    /// Any institution can submit an objection.
    pub(super) fn change_signers(
        &mut self,
        by: InstitutionId,
        order: &SignersOrder,
    ) -> Result<(), Refused> {
        self.check_class_and_home(AccountClass::User, order.account)?;
        if !matches!(order.change, SignersChange::ObjectToReset(_)) {
            self.check_sender(by, order.account, Business::Existing)?;
        }
        let mut account = self.accounts.get(&order.account).ok_or(UnknownDebitAccount)?.clone();
        if account.status == AccountStatus::Closed {
            return Err(DebitAccountClosed.into());
        }
        let outcome = self.keys_after(by, order, account.keys()).map(|(keys, line)| {
            let all = &keys.signers.keys;
            account.owner = Some(if all.len() == 1 { all[0] } else { SEVERAL_SIGNERS });
            account.changed_keys = Some(keys);
            self.accounts.insert(order.account, account);
            line
        });
        self.tally(outcome)
    }

    fn keys_after(
        &self,
        by: InstitutionId,
        SignersOrder { account, version, change, signatures }: &SignersOrder,
        before: Option<Keys>,
    ) -> Result<(Keys, &'static str), Rejected> {
        use SignersChange::{CompleteReset, ObjectToReset, RequestReset, Set, WithdrawReset};
        const NO_RESETS: Rejected = (Unauthorized, "signers: reset refused, not allowed");

        if before.as_ref().map_or(0, |it| it.changes) != *version {
            return Err((StatusConflict, "signers: order refused, held back"));
        }
        let content = ((*account, *version), change.clone());
        let message = Domain::SignersOrder.hash_value(&(self.rules.cluster, content));
        let replaced_by = |new: &Signers, line| {
            check_form(new)?;
            Ok((Keys { changes: version + 1, signers: new.clone(), reset: None }, line))
        };
        let Some(mut keys) = before else {
            let Set(new) = change else { return Err(NO_RESETS) };
            return replaced_by(new, "signers: first keys");
        };
        let line = match (change, keys.reset.take()) {
            (Set(new), _) => {
                check_signatures(&keys.signers, keys.signers.threshold, &message, signatures)?;
                return replaced_by(new, "signers: changed");
            }
            (RequestReset(request), None) => {
                let delay_ms = keys.signers.reset_delay_ms.ok_or(NO_RESETS)?;
                check_form(&request.signers)?;
                keys.reset = Some((request.clone(), self.block.time.plus_ms(delay_ms), self.epoch));
                "signers: reset requested"
            }
            (CompleteReset(named), Some((request, from, epoch))) if *named == from => {
                if epoch != self.epoch {
                    return Err((Unauthorized, "signers: reset refused, before a restore"));
                }
                if self.block.time < from {
                    return Err((Unauthorized, "signers: reset refused, too early"));
                }
                return replaced_by(&request.signers, "signers: reset completed");
            }
            (WithdrawReset(named), Some((_, from, _))) if *named == from => {
                "signers: reset withdrawn"
            }
            (ObjectToReset(named), Some((_, from, _))) if *named == from => {
                check_signatures(&keys.signers, 1, &message, signatures)?;
                match by == account.institution() {
                    true => "signers: objection",
                    false => "signers: objection through another institution",
                }
            }
            _ => return Err((StatusConflict, "signers: order refused, not the open reset")),
        };
        Ok((keys, line))
    }
}

/// One wrong signature spoils the others, even if they are enough.
pub(crate) fn check_signatures(
    signers: &Signers,
    needed: u16,
    message: &Hash,
    given: &[KeySignature],
) -> Result<(), Rejected> {
    let keys: BTreeSet<_> = given.iter().map(|it| it.key).collect();
    if given.len() < needed.into() {
        Err((OwnerSignatureMissing, "signers: refused, too few"))
    } else if keys.len() < given.len() {
        Err((OwnerSignatureInvalid, "signers: refused, repeated"))
    } else if keys.iter().any(|key| !signers.keys.contains(key)) {
        Err((OwnerSignatureInvalid, "signers: refused, foreign"))
    } else if given.iter().any(|it| !it.key.verifies(message, &it.signature)) {
        Err((OwnerSignatureInvalid, "signers: refused, altered"))
    } else {
        Ok(())
    }
}

pub(crate) fn check_form(
    Signers { keys, threshold, reset_delay_ms }: &Signers,
) -> Result<(), Rejected> {
    if *threshold == 0
        || keys.len() < usize::from(*threshold)
        || keys.len() > KEYS_MAX.min(BTreeSet::from_iter(keys).len())
        || keys.iter().any(|key| !key.is_point())
        || reset_delay_ms.is_some_and(|delay_ms| delay_ms == 0 || delay_ms > DELAY_MS_MAX)
    {
        Err((Malformed, "signers: order refused, malformed"))
    } else if keys.iter().any(|key| key.is_weak()) {
        Err((WeakKey, "signers: order refused, weak key"))
    } else {
        Ok(())
    }
}
