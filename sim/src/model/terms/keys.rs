//! Callers' keys: the first outcome answers every later payment with the key.

use tributary_chain::terms::CallerKey;
use tributary_types::{
    AccountClass, AccountId, InstitutionId, OutcomeCode, PaymentId, Position, Receipt, TimeMs,
};

use super::{Request, check_period};
use crate::model::chain::{Chain, Refused, SignedPayment, replay};
use crate::model::ids::is_kept;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope {
    pub institution: InstitutionId,
    pub payer: AccountId,
    /// The payee, if a merchant or issuer pays a user.
    pub user: Option<AccountId>,
    pub hash: u128,
}

#[derive(Debug, Clone)]
pub struct Key {
    request: Request,
    pub id: PaymentId,
    pub code: OutcomeCode,
    pub position: Position,
    pub until: TimeMs,
}

fn scope(signed: SignedPayment<'_>, key: CallerKey) -> Scope {
    let (payer, payee) = (signed.payment.debit, signed.payment.credit);
    let pays_user = matches!(
        (payer.class(), payee.class()),
        (AccountClass::Hf | AccountClass::Issuer, AccountClass::User)
    );
    let institution = signed.batch.institution;
    Scope { institution, payer, user: pays_user.then_some(payee), hash: key.hash }
}

impl Chain {
    /// `None` if the key and its alias are new.
    pub(super) fn answer_by_key(
        &self,
        signed: SignedPayment<'_>,
        key: CallerKey,
        request: &Request,
    ) -> Option<Receipt> {
        let kept = |hash| Some((hash, self.terms.keys.get(&Scope { hash, ..scope(signed, key) })?));
        let (hash, first) = kept(key.hash).or_else(|| kept(key.alias?))?;
        Some(if first.request == (Request { key: Some(hash), ..request.clone() }) {
            replay(first.code, first.position)
        } else {
            Refused::from(OutcomeCode::KeyReused).receipt()
        })
    }

    pub(super) fn check_new_key(
        &self,
        signed: SignedPayment<'_>,
        key: CallerKey,
    ) -> Result<(), Refused> {
        let limits = &self.current.limits;
        check_period(key.keep_ms, limits.key_ms_max)?;
        let own = self.terms.keys.keys().filter(|it| it.institution == signed.batch.institution);
        if own.count() as u64 >= limits.keys_max {
            return Err(OutcomeCode::TooManyKeys.into());
        }
        Ok(())
    }

    /// A key is kept with the same outcomes as an id, and for longer than any id.
    pub(super) fn keep_key(
        &mut self,
        signed: SignedPayment<'_>,
        key: CallerKey,
        request: Request,
        code: OutcomeCode,
    ) {
        if is_kept(code) {
            let shortest_ms = self.rules.id_window_ahead_ms + self.rules.id_window_back_ms + 1;
            let until = self.block.time.plus_ms(shortest_ms.max(key.keep_ms));
            let (id, position) = (signed.payment.id, self.block.position());
            self.terms.keys.insert(scope(signed, key), Key { request, id, code, position, until });
        }
    }
}
