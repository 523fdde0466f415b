//! Decides whether this chain may execute an item now, in a cluster whose slots move.
//!
//! If not, the receipt is `moved` and names the chain to try next under the same id: the owner of the
//! slot, a former owner that has the outcome, or this chain again a moment later. Once an item must
//! wait, the later items of its users in the batch wait too. So they stay in order.

use tributary_chain::Action;
use tributary_routing::{route_account, routing_account};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, ChainId, InstitutionId, OutcomeCode, PaymentId, Receipt,
};

use crate::execute::block::Block;
use crate::refusal::Refusal;
use crate::shape::IdUse;
use crate::state::Core;
use crate::state::id_window::{Fingerprint, IdLookup};

/// A payment or operation of a user account.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Item {
    pub(crate) id: PaymentId,
    pub(crate) content: Fingerprint,
    pub(crate) institution: InstitutionId,
    /// The user whose slot decides the chain.
    pub(crate) account: AccountId,
    /// The user that a transfer, refund or payout pays.
    pub(crate) payee: Option<AccountId>,
    /// Whether it has a key that this chain does not keep. It is then no repetition.
    pub(crate) has_new_key: bool,
    pub(crate) further_legs: usize,
}

impl Item {
    #[inline]
    pub(crate) fn payment(
        payment: &Payment,
        content: Fingerprint,
        institution: InstitutionId,
    ) -> Self {
        let (debit, credit) = (payment.debit, payment.credit);
        let pays_user =
            credit.class() == AccountClass::User && debit.class() != AccountClass::Issuer;
        let plain = Self::new(payment.id, routing_account(debit, credit), content, institution);
        Self { payee: pays_user.then_some(credit), ..plain }
    }

    /// `None` if the action concerns no user account.
    pub(crate) const fn operation(
        id: PaymentId,
        action: &Action,
        content: Fingerprint,
        institution: InstitutionId,
    ) -> Option<Self> {
        let Some(account) = action.user() else { return None };
        Some(Self::new(id, account, content, institution))
    }

    const fn new(
        id: PaymentId,
        account: AccountId,
        content: Fingerprint,
        institution: InstitutionId,
    ) -> Self {
        Self { id, content, institution, account, payee: None, has_new_key: false, further_legs: 0 }
    }
}

impl Core {
    /// Runs before an item's id is looked up.
    ///
    /// # Errors
    /// `moved`; `expired` and `id_reused` by the answer of a former owner.
    #[inline(never)]
    pub(crate) fn check_ownership(&self, block: &mut Block, item: &Item) -> Result<(), Refusal> {
        let slots = self.shape.slots.get();
        let is_leaving = slots.leaving.is_some_and(|(group, _)| group.slots.has_user(item.account));
        let may_be_pending = |payee| payee == item.account || self.check_slot(payee).is_err();
        let must_wait = is_leaving && item.payee.is_some_and(may_be_pending)
            || block.waiting.contains(&item.account)
            || item.payee.is_some_and(|payee| block.waiting.contains(&payee));
        let is_old = slots.former_owners.first().is_some_and(|it| item.id.time() <= it.newest_id);
        let owned = self.check_slot(item.account);
        if owned.is_ok() && !must_wait && !is_old {
            return Ok(());
        }
        match self.window.look_up(item.id, item.content, block.time) {
            Ok(IdLookup::Replay(_)) => return Ok(()),
            Err(Refusal { code: OutcomeCode::Expired, .. }) => return owned,
            // Such ids must not take room among the answers.
            Err(Refusal { code: OutcomeCode::FromFuture, .. }) if !is_old => return owned,
            // Another payer may have used the id here, while this one used it on another chain.
            // And that chain's clock may be ahead.
            _ => owned?,
        }
        match self.use_with_legs(block, item) {
            (IdUse::SameContent, chain) if !item.has_new_key => Err(self.try_at(chain)),
            (IdUse::SameContent | IdUse::OtherContent, _) => Err(OutcomeCode::IdReused.into()),
            (IdUse::Expired, _) => Err(Refusal::at(OutcomeCode::Expired, block.time)),
            (IdUse::Unused, _) if !must_wait => Ok(()),
            (IdUse::Unused | IdUse::Unanswered, _) => {
                block.waiting.insert(item.account);
                block.waiting.extend(item.payee);
                Err(self.try_at(self.rules.chain))
            }
        }
    }

    /// # Errors
    /// `moved` for a user account of another chain.
    pub(crate) fn check_slot(&self, account: AccountId) -> Result<(), Refusal> {
        let owner = self.owner_of(account);
        if owner == self.rules.chain || account.class() != AccountClass::User {
            return Ok(());
        }
        Err(self.try_at(owner))
    }

    /// The ids of a split's further legs must be unused too.
    fn use_with_legs(&self, block: &mut Block, item: &Item) -> (IdUse, ChainId) {
        let own = self.use_elsewhere(block, item);
        let legs = (1..=u16::MAX).take(item.further_legs).map(|number| {
            match self.use_elsewhere(block, &Item { id: item.id.leg(number), ..*item }) {
                (IdUse::SameContent, chain) => (IdUse::OtherContent, chain),
                other => other,
            }
        });
        legs.fold(own, Ord::min)
    }

    fn try_at(&self, chain: ChainId) -> Refusal {
        let Receipt { code, detail, .. } = Receipt::moved_to(chain, self.rules.routes.version());
        Refusal { code, detail }
    }

    /// A user keeps its issuer when it moves, so that a retry always has the same content. That
    /// account gets a row here. Asset and authority must have been checked.
    ///
    /// # Errors
    /// `wrong_chain` for any other chain's issuer.
    pub(crate) fn open_issuer_of(&mut self, payment: &Payment) -> Result<(), Refusal> {
        let user = routing_account(payment.debit, payment.credit);
        let issuer = if user == payment.debit { payment.credit } else { payment.debit };
        let home = route_account(user, &self.rules.genesis_routes);
        if issuer.home_chain() != Some(home) {
            return Err(OutcomeCode::WrongChain.into());
        }
        let on = |chain| AccountId::issuer(issuer.institution(), payment.asset, chain);
        if self.accounts.find(on(self.rules.chain)).is_some() && self.accounts.has_room() {
            self.open_if_missing(on(home), payment.asset);
        }
        Ok(())
    }
}
