//! Accounts with k of n signers, and the reset of lost keys.
//!
//! An account gets a row here when its keys first change. Its own row then has [`Signers::owner`] as
//! its owner. So a payment without a joint signature never reads this table.

use serde::{Deserialize, Serialize};
use tributary_chain::AccountStatus;
use tributary_chain::epoch::ShortId;
use tributary_chain::signers::{
    JointSignature, KeyReset, KeySignature, SEVERAL_SIGNERS, SIGNERS_MAX, Signers, SignersChange,
    SignersError, SignersOrder, joint_message,
};
use tributary_chain::terms::{Terms, approval_message};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Encode as _, InstitutionId, OutcomeCode, PublicKey, SlotRange, TimeMs, canonical,
};

use crate::collections::expiring::Entry;
use crate::execute::payment::PaymentContext;
use crate::ledger::Ledger;
use crate::limits::{SIGNED_ACCOUNTS_MAX, SIGNED_ACCOUNTS_OF_INSTITUTION_MAX};
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::{ROW_BYTES_MAX, ROWS_COUNTED_MAX, ShapeMessage, SlotRow};
use crate::shape::Group;
use crate::state::Core;

/// The keys of one account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountSigners {
    pub account: AccountId,
    /// How often they have changed. The next order must name this number.
    pub version: u64,
    pub signers: Signers,
    pub reset: Option<Box<PendingReset>>,
}
canonical!(AccountSigners {
    account: AccountId,
    version: u64,
    signers: Signers,
    reset: Option<Box<PendingReset>>,
});

/// A reset that the account's institution has requested. A signer can object until it is completed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingReset {
    pub request: KeyReset,
    /// The block time from which the institution can complete it.
    pub allowed_from: TimeMs,
    /// A restore may lose an objection, so the reset can be completed only in this epoch.
    pub epoch: Option<ShortId>,
}
canonical!(PendingReset { request: KeyReset, allowed_from: TimeMs, epoch: Option<ShortId> });

impl Ledger {
    /// `None` if there is no such account, or it has no keys.
    #[must_use]
    pub fn signers(&self, account: AccountId) -> Option<AccountSigners> {
        self.core.signers_of(account)
    }
}

impl Core {
    fn signers_of(&self, account: AccountId) -> Option<AccountSigners> {
        let owner =
            self.accounts.get(account).filter(|it| it.status != AccountStatus::Closed)?.owner?;
        let first =
            || AccountSigners { account, version: 0, signers: Signers::single(owner), reset: None };
        // A return can reopen an account whose signers were forgotten. Its institution then sets new ones.
        let is_single = owner != SEVERAL_SIGNERS || !self.rules.version.has_corrections;
        self.signers.get(account.get()).cloned().or_else(|| is_single.then(first))
    }

    /// Whether an account that is being closed keeps its row, for a return that may reopen it. Such rows
    /// take at most half of an institution's quota. A reset ends, because nobody could object to it.
    pub(crate) fn keep_signers_of_closed(&mut self, account: AccountId) -> bool {
        let is_kept = self.rules.version.has_corrections
            && self.signers.has_room(account.institution(), SIGNED_ACCOUNTS_OF_INSTITUTION_MAX / 2);
        if is_kept && let Some(row) = self.signers.get_mut(account.get()) {
            row.reset = None;
        }
        is_kept
    }

    /// Whether the payer's signers have signed. `false` if it has none. The chain will keep the payment's
    /// key until `kept_until`.
    pub(crate) fn check_joint_signature(
        &self,
        context: &PaymentContext<'_>,
        (terms, joint): (&Terms, &JointSignature),
        kept_until: Option<TimeMs>,
        time: TimeMs,
    ) -> Result<bool, Refusal> {
        // A stranger must not learn the threshold from its refusals.
        let own = self.check_sponsor_or_successor(context.institution, context.payment.debit).ok();
        let Some(AccountSigners { signers, version, .. }) =
            own.and_then(|()| self.signers_of(context.payment.debit))
        else {
            return Ok(false);
        };
        let (rules, expires) = (&self.rules, joint.expires);
        if !self.can_pay_once(context.payment, expires, kept_until, time) {
            return Err(OutcomeCode::OwnerSignatureInvalid.into());
        }
        let message = joint_message(
            &rules.cluster,
            context.institution,
            context.record,
            terms,
            (version, expires),
        );
        signers.verify(signers.threshold, message, &joint.signatures)?;
        Ok(true)
    }

    /// The keys whose approval holds now.
    pub(crate) fn approvers(&self, context: &PaymentContext<'_>, time: TimeMs) -> Vec<PublicKey> {
        let Some((terms, kept_until)) = context.terms else { return Vec::new() };
        let is_usable = |it: &&JointSignature| {
            it.signatures.len() <= SIGNERS_MAX
                && self.can_pay_once(context.payment, it.expires, *kept_until, time)
        };
        let Some(approval) = terms.approval.as_deref().filter(is_usable) else { return Vec::new() };
        let (cluster, sender) = (&self.rules.cluster, context.institution);
        let message = approval_message(cluster, sender, context.record, terms, approval.expires);
        let holds = |it: &&KeySignature| it.key.verifies(&message, &it.signature);
        approval.signatures.iter().filter(holds).map(|it| it.key).collect()
    }

    /// Whether signatures under a payment's key, which end at `expires`, hold now and can pay only once.
    ///
    /// The key must last until every id from before `expires` has left the window. A chain that gets
    /// the slot later refuses such ids too, even if its clock is behind.
    pub(crate) fn can_pay_once(
        &self,
        payment: &Payment,
        expires: TimeMs,
        kept_until: Option<TimeMs>,
        time: TimeMs,
    ) -> bool {
        let window_ms = self.rules.parameters.id_window_back_ms;
        kept_until.is_some_and(|until| expires <= until.minus_ms(window_ms))
            && expires > time.max(payment.id.time())
    }

    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change_signers(
        &mut self,
        order: &SignersOrder,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let account = order.account;
        let number = self.accounts.debit_row(account, None)?;
        if self.accounts.row(number).status == AccountStatus::Closed {
            return Err(OutcomeCode::DebitAccountClosed.into());
        }
        let after = self.signers_after(order, time)?;
        let owner = after.signers.owner();
        if let Some(row) = self.signers.get_mut(account.get()) {
            *row = after;
        } else if self.signers.has_room(account.institution(), SIGNED_ACCOUNTS_OF_INSTITUTION_MAX) {
            self.signers.insert(after);
        } else {
            return Err(OutcomeCode::LimitReached.into());
        }
        self.accounts.row_mut(number).owner = Some(owner);
        Ok(())
    }

    fn signers_after(&self, order: &SignersOrder, time: TimeMs) -> Result<AccountSigners, Refusal> {
        let SignersOrder { account, version, ref change, ref signatures } = *order;
        let (present, conflict) = (self.signers_of(account), OutcomeCode::StatusConflict);
        if present.as_ref().map_or(0, |it| it.version) != version {
            return Err(conflict.into());
        }
        let (message, epoch) = (order.signing_hash(&self.rules.cluster), self.epochs().present());
        let with = |signers| AccountSigners {
            account,
            version: version.saturating_add(1),
            signers,
            reset: None,
        };
        let end_reset = |present: &mut AccountSigners, from: &TimeMs| {
            present.reset.take().filter(|it| it.allowed_from == *from).ok_or(conflict)
        };
        match (change, present) {
            (SignersChange::Set(new), present) => {
                if let Some(AccountSigners { signers: old, .. }) = present {
                    old.verify(old.threshold, message, signatures)?;
                }
                new.validate()?;
                Ok(with(new.clone()))
            }
            (_, None) => Err(OutcomeCode::Unauthorized.into()),
            (SignersChange::RequestReset(request), Some(present)) => {
                let delay_ms = present.signers.reset_delay_ms.ok_or(OutcomeCode::Unauthorized)?;
                if present.reset.is_some() {
                    return Err(conflict.into());
                }
                request.signers.validate()?;
                let reset = PendingReset {
                    request: request.clone(),
                    allowed_from: time.plus_ms(delay_ms),
                    epoch,
                };
                Ok(AccountSigners { reset: Some(Box::new(reset)), ..present })
            }
            (SignersChange::CompleteReset(from), Some(mut present)) => {
                let reset = end_reset(&mut present, from)?;
                if time < reset.allowed_from || reset.epoch != epoch {
                    return Err(OutcomeCode::Unauthorized.into());
                }
                Ok(with(reset.request.signers))
            }
            (SignersChange::WithdrawReset(from), Some(mut present)) => {
                end_reset(&mut present, from)?;
                Ok(present)
            }
            (SignersChange::ObjectToReset(from), Some(mut present)) => {
                end_reset(&mut present, from)?;
                present.signers.verify(1, message, signatures)?;
                Ok(present)
            }
        }
    }

    /// Whether the row is well-formed, and belongs to an account that is here and has its owner.
    pub(crate) fn fits_its_account(&self, row: &AccountSigners) -> bool {
        let account = self
            .accounts
            .get(row.account)
            .filter(|it| it.status != AccountStatus::Closed || self.rules.version.has_corrections);
        account.is_some_and(|it| it.owner == Some(row.signers.owner()))
            && row.signers.validate_form().is_ok()
            && row.reset.as_ref().is_none_or(|it| it.request.signers.validate_form().is_ok())
    }
}

impl From<SignersError> for Refusal {
    fn from(error: SignersError) -> Self {
        let is_weak = matches!(error, SignersError::WeakKey(_));
        Self::from(if is_weak { OutcomeCode::WeakKey } else { OutcomeCode::Malformed })
    }
}

/// A row never expires. Only a move or the closing of its account removes it.
impl Entry for AccountSigners {
    type Key = u128;
    const COUNT_MAX: usize = SIGNED_ACCOUNTS_MAX;

    fn key(&self) -> u128 {
        self.account.get()
    }

    fn time(&self) -> TimeMs {
        TimeMs::new(u64::MAX)
    }

    fn institution(&self) -> InstitutionId {
        self.account.institution()
    }
}

impl SlotRow for AccountSigners {
    const TURN: u8 = 4;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Signers;

    fn weight(&self) -> usize {
        self.to_bytes().len().div_ceil(ROW_BYTES_MAX)
    }

    fn count(core: &Core, slots: SlotRange) -> usize {
        core.signers.range(slots.user_ids()).take(ROWS_COUNTED_MAX).map(Self::weight).sum()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        core.signers.take_range(slots.user_ids())
    }

    fn has_room(core: &Core) -> bool {
        !core.signers.is_full()
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let is_possible = |row: &Self| {
            group.slots.has_user(row.account)
                && core.signers.get(row.key()).is_none()
                && core.fits_its_account(row)
        };
        if !(rows.is_sorted_by(|a, b| a.account < b.account)
            && rows.iter().all(is_possible)
            && core.signers.can_take(rows.len()))
        {
            return Err(RuleBroken("signers that cannot be in the group"));
        }
        rows.into_iter().for_each(|row| core.signers.insert(row));
        Ok(())
    }
}
