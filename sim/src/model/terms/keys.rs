//! Callers' keys: the first outcome answers every later payment with the key. Used quotes are kept among them.

use tributary_chain::terms::{CallerKey, Terms};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, ChainId, Domain, InstitutionId, OutcomeCode, PaymentId, PaymentKind,
    Position, Receipt, Slot, SlotRange, TimeMs,
};

use super::{Request, TermsState, check_period};
use crate::features::charter::model::Business;
use crate::features::exchange::model::quotes::between_ends;
use crate::model::chain::{Chain, Refused, SignedPayment, replay};
use crate::model::choices::KeyRow;
use crate::model::difference::Difference;
use crate::model::ids::{Content, is_kept};
use crate::model::payments::check_shape;

/// A key that lasts longer than this after the time of its id is a reference.
const SHORT_KEY_MS_MAX: u64 = 25 * 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scope {
    pub institution: InstitutionId,
    pub payer: AccountId,
    /// The payee, if a merchant or issuer pays a user.
    pub user: Option<AccountId>,
    pub hash: u128,
    /// Whether the hash is that of a used quote. The institution is then its payer's.
    pub is_quote: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    pub scope: Scope,
    /// `None` for a quote.
    request: Option<Request>,
    pub id: PaymentId,
    pub code: OutcomeCode,
    /// None once the key has moved.
    pub position: Position,
    pub until: TimeMs,
    pub is_sealed: bool,
}

impl Scope {
    fn of(signed: SignedPayment<'_>, hash: u128) -> Self {
        let Payment { debit: payer, credit: payee, .. } = between_ends(signed);
        let pays_user = matches!(
            (payer.class(), payee.class()),
            (AccountClass::Hf | AccountClass::Issuer, AccountClass::User)
        );
        let institution = signed.batch.institution;
        Self { institution, payer, user: pays_user.then_some(payee), hash, is_quote: false }
    }

    /// The key moves with the slot that this names.
    fn slot_field(&self) -> u16 {
        self.user.unwrap_or(self.payer).slot_field()
    }

    /// The name of the key in messages and pages, from version 7 on.
    pub(super) fn tag(&self) -> u128 {
        if self.is_quote {
            return (u128::from(self.slot_field()) << 112) + (self.hash >> 16);
        }
        let account = self.user.unwrap_or(self.payer);
        let all = ((self.institution, self.hash), (self.payer, account));
        let hash = Domain::KeyTag.hash_value(&all).short() >> 16;
        let of_issuer = u128::from(account.class() == AccountClass::Issuer);
        (u128::from(self.slot_field()) << 112) + (hash ^ of_issuer)
    }
}

impl Key {
    pub(super) fn slot(&self) -> Option<Slot> {
        Slot::new(self.scope.slot_field())
    }

    pub(super) fn is_reference(&self) -> bool {
        self.until.get() > self.id.time().get().saturating_add(SHORT_KEY_MS_MAX)
    }

    pub(super) fn row(&self) -> KeyRow {
        let Self { scope, id, code, until, .. } = *self;
        KeyRow { tag: scope.tag(), institution: scope.institution, id, code, until }
    }

    fn is_in(&self, slots: SlotRange) -> bool {
        self.slot().is_some_and(|slot| slots.contains(slot))
    }

    /// As a chain has it after a move.
    pub(super) fn moved(&self) -> Self {
        Self { position: Position::NONE, is_sealed: false, ..self.clone() }
    }
}

impl TermsState {
    /// A slot can return without a key that has expired by a faster chain's clock. If a page here still
    /// has that key, it answers until its time is over here too.
    pub(crate) fn key_of(&self, scope: Scope, time: TimeMs) -> Option<&Key> {
        let stayed =
            self.key_pages.iter().flatten().filter(|it| it.scope == scope && time < it.until);
        self.keys.get(&scope.tag()).or_else(|| stayed.max_by_key(|it| it.until))
    }

    /// All that takes room: the keys that are in no page, and every record of every page.
    pub(in crate::model) fn stored_keys(&self) -> impl Iterator<Item = &Key> {
        self.keys.values().filter(|key| !key.is_sealed).chain(self.key_pages.iter().flatten())
    }
}

impl Chain {
    /// `None` if the key and its alias are new.
    pub(super) fn answer_by_key(
        &mut self,
        signed: SignedPayment<'_>,
        key: CallerKey,
        request: &Request,
    ) -> Option<Receipt> {
        let kept = |hash| self.terms.key_of(Scope::of(signed, hash), self.block.time);
        let first = kept(key.hash).or_else(|| kept(key.alias?))?;
        let id = signed.payment.id;
        if self.version().retires_ids
            && first.until <= id.time().plus_ms(self.rules.id_window_back_ms)
            || self.version().retires_aliased_ids && first.scope.hash != key.hash
        {
            let content = Content::WithTerms(Box::new(request.clone()));
            match self.ids.earlier_outcome(id, &content, self.block.time, &self.rules) {
                Ok(None) => self.ids.retire(id, content),
                Err(early) if early.code == OutcomeCode::FromFuture => {
                    return Some(early.receipt());
                }
                _ => {}
            }
        }
        if first.is_sealed {
            self.block.seen.push(match first.position {
                Position::NONE => "sealed: a key answers after a move",
                at if at.height() <= self.current.since => "sealed: a key of older rules answers",
                _ if first.is_reference() => "sealed: a reference answers",
                _ => "sealed: a key answers",
            });
        }
        let is_same =
            first.request == Some(Request { key: Some(first.scope.hash), ..request.clone() });
        if !is_same && request.quotes.is_some() {
            self.block.seen.push("exchange: refused, key of other quotes");
        }
        Some(if is_same {
            replay(first.code, first.position)
        } else {
            Refused::from(OutcomeCode::KeyReused).receipt()
        })
    }

    /// The refusal that a sender asks for. Unlike any other, it is kept under the alias too.
    pub(super) fn cancel_payment(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &Terms,
        cause: u16,
    ) -> Result<Receipt, Refused> {
        let (payment, by) = (signed.payment, signed.batch.institution);
        let account = self.party_to_cancel(signed, terms)?;
        if by != account.institution() {
            self.check_sender(by, account, Business::Existing)?;
        }
        let code = OutcomeCode::RegistryConflict;
        if let Some(key @ CallerKey { alias: Some(hash), .. }) = terms.key {
            let request = Request { key: Some(hash), ..Request::new(payment, terms) };
            self.keep_key(self.new_key(signed, CallerKey { hash, ..key }, request), code);
        }
        Ok(Refused { code, detail: cause.into() }.receipt())
    }

    /// Checks the chain, and returns the account for which the sender must act.
    fn party_to_cancel(
        &self,
        signed: SignedPayment<'_>,
        terms: &Terms,
    ) -> Result<AccountId, Refused> {
        if let Some(it) = terms.purpose.transaction() {
            return self.party_of_record(&signed.payment, it);
        }
        let (payment, payer) = (signed.payment, between_ends(signed).debit);
        check_shape(&payment, self.is_hf())?;
        self.check_place(&payment)?;
        match terms.purpose.named_hold() {
            Some(id) if payment.kind == PaymentKind::Payment => {
                Ok(self.party_to_end_hold(signed, id))
            }
            None if payer == payment.debit || payment.debit.class() == AccountClass::Hf => {
                Ok(payer)
            }
            _ => Err(OutcomeCode::KindMismatch.into()),
        }
    }

    /// The entry that a payment's key gets if it commits. It outlasts every id.
    pub(super) fn new_key(
        &self,
        signed: SignedPayment<'_>,
        key: CallerKey,
        request: Request,
    ) -> Key {
        let shortest_ms = self.rules.id_window_ahead_ms + self.rules.id_window_back_ms + 1;
        Key {
            scope: Scope::of(signed, key.hash),
            request: Some(request),
            id: signed.payment.id,
            code: OutcomeCode::Committed,
            position: self.block.position(),
            until: self.block.time.plus_ms(shortest_ms.max(key.keep_ms)),
            is_sealed: false,
        }
    }

    /// The entry that marks the quote with this hash as used.
    pub(crate) fn key_of_quote(&self, signed: SignedPayment<'_>, hash: u128, until: TimeMs) -> Key {
        let scope = Scope::of(signed, hash);
        Key {
            scope: Scope { institution: scope.payer.institution(), is_quote: true, ..scope },
            request: None,
            id: signed.payment.id,
            code: OutcomeCode::Committed,
            position: self.block.position(),
            until,
            is_sealed: false,
        }
    }

    pub(super) fn check_new_key(&mut self, new: &Key, keep_ms: u64) -> Result<(), Refused> {
        check_period(keep_ms, self.current.limits.key_ms_max)?;
        self.check_room_for_key(new)
    }

    /// With sealed pages, keys and references each have the whole room.
    pub(crate) fn check_room_for_key(&mut self, new: &Key) -> Result<(), Refused> {
        let (limits, are_apart) = (&self.current.limits, self.version().has_sealed_pages);
        let is_own = |it: &&Key| it.scope.institution == new.scope.institution;
        let shares_room = |it: &&Key| !are_apart || it.is_reference() == new.is_reference();
        let is_full = |count: usize| count as u64 >= limits.keys_max;
        let stored = || self.terms.stored_keys().filter(is_own);
        if is_full(stored().filter(shares_room).count()) {
            if !is_full(self.terms.keys.values().filter(is_own).filter(shares_room).count()) {
                self.block.seen.push("sealed: no room until a page is dropped");
            }
            return Err(OutcomeCode::TooManyKeys.into());
        }
        if is_full(stored().count()) {
            self.block.seen.push("sealed: room only because references are apart");
        }
        if self.terms.key_pages.iter().flatten().any(|old| old.scope == new.scope) {
            self.block.seen.push("sealed: a key is new although a page has it");
        }
        Ok(())
    }

    /// A key is kept with the same outcomes as an id.
    pub(crate) fn keep_key(&mut self, new: Key, code: OutcomeCode) {
        if is_kept(code) {
            self.terms.keys.insert(new.scope.tag(), Key { code, ..new });
        }
    }

    /// Removes the keys of these slots, and returns them.
    pub(in crate::model) fn give_keys(&mut self, slots: SlotRange) -> Vec<Key> {
        let given: Vec<_> =
            self.terms.keys.values().filter(|it| it.is_in(slots)).cloned().collect();
        let until = self.version().has_sealed_pages.then_some(self.terms.issuer_keys_until);
        for key in &given {
            let may_be_old = until.is_none_or(|until| key.until <= until);
            if key.is_sealed || !(may_be_old && self.looks_like_an_issuers(key)) {
                self.terms.keys.remove(&key.scope.tag());
            }
        }
        given
    }

    /// Version 6 filed an issuer's keys under the slot with the number of its chain. So the keys of
    /// that slot stay when it leaves, and other groups take copies.
    fn looks_like_an_issuers(&self, key: &Key) -> bool {
        let chain = ChainId::new(key.scope.slot_field());
        self.rules.routes.user_ranges().iter().any(|range| range.chain == chain)
    }

    /// [`TermsState::issuer_keys_until`] once these keys have come from older rules or another chain.
    pub(in crate::model) fn issuer_keys_until<'a>(
        &self,
        keys: impl Iterator<Item = &'a Key>,
    ) -> TimeMs {
        let times = keys.filter(|key| self.looks_like_an_issuers(key)).map(|key| key.until);
        times.fold(self.terms.issuer_keys_until, Ord::max)
    }

    /// The model's keys for the rows of a message. `given` are those that have just left.
    pub(in crate::model) fn keys_to_send(
        &mut self,
        rows: &[KeyRow],
        given: &[Key],
    ) -> Result<Vec<Key>, Difference> {
        let known = given.iter().chain(self.terms.keys.values());
        let known = known.chain(self.terms.key_pages.iter().flatten());
        let find = |row: &KeyRow| {
            let own = known.clone().find(|key| key.id == row.id && key.row() == *row);
            own.cloned().ok_or_else(|| self.differs("a key that is sent", "one that is kept", row))
        };
        let keys = rows.iter().map(find).collect::<Result<Vec<_>, _>>()?;
        if keys.iter().any(|key| key.is_sealed) {
            self.block.seen.push("sealed: keys are copied for a move");
        }
        Ok(keys)
    }

    /// A key of the group replaces what the chain has, unless that is a later use in the table.
    /// A copy for an issuer only fills a gap.
    pub(in crate::model) fn take_keys(&mut self, group: SlotRange, keys: &[Key]) {
        let has_pages = self.version().has_sealed_pages;
        for key in keys {
            let known = self.terms.keys.get(&key.scope.tag());
            let is_useful =
                known.is_none_or(|it| it.is_sealed) && (!has_pages || self.block.time < key.until);
            if key.is_in(group) && known.is_some_and(|it| it.id == key.id) {
                self.block.seen.push("sealed: a key is copied again");
            }
            let later = known.filter(|it| has_pages && !it.is_sealed && it.until > key.until);
            let is_outdated = later
                .is_some_and(|it| it.position == Position::NONE || key.until <= self.block.time);
            if key.is_in(group) && !is_outdated || is_useful {
                self.terms.keys.insert(key.scope.tag(), key.moved());
            }
        }
        if has_pages {
            self.terms.issuer_keys_until = self.issuer_keys_until(keys.iter());
        }
    }
}
