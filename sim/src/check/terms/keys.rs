//! A key executes once in the time that its caller stated. The same content gets the first outcome,
//! and other content is refused. That holds also for a payment that has the key as its alias.
//! From version 8 of the rules on, a payment that a key has answered never executes afterwards.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::terms::CallerKey;
use tributary_routing::routing_account;
use tributary_types::{
    AccountId, Hash, InstitutionId, OutcomeCode, PaymentId, PaymentRecord, SlotRange, TimeMs,
};

use super::Outcome;
use crate::model::ids::is_kept;
use crate::runtime::tally::Tally;

/// Institution, payer, the account that determines the chain, and key.
type Scope = (Option<InstitutionId>, AccountId, AccountId, u128);

#[derive(Debug, Default)]
pub struct Keys {
    window_back_ms: u64,
    pub(super) has_final_answers: bool,
    pub(super) has_final_aliases: bool,
    /// A key has several if a move leaves open which one the chain has.
    uses: BTreeMap<Scope, Vec<FirstUse>>,
    /// The payments that have got a final answer from a key.
    answered: BTreeSet<(Scope, PaymentId)>,
    /// Final outcomes of payments that were pending, by id and payer.
    late: BTreeMap<(PaymentId, AccountId), OutcomeCode>,
}

#[derive(Debug, Clone, Copy)]
struct FirstUse {
    id: PaymentId,
    content: Hash,
    code: OutcomeCode,
    until: TimeMs,
}

impl Keys {
    pub(super) fn new(window_back_ms: u64) -> Self {
        Self { window_back_ms, ..Self::default() }
    }

    pub(super) fn executed(
        &mut self,
        time: TimeMs,
        outcomes: &[Outcome<'_>],
        strays: &[(PaymentId, AccountId)],
        tally: &mut Tally,
    ) -> Result<(), String> {
        // A late outcome may have been decided before the batches of its block.
        for late in outcomes.iter().filter(|outcome| outcome.is_late()) {
            self.late.insert((late.payment.id, late.payment.debit), late.receipt.code);
        }
        // Older rules refuse a cancellation before they look at its key.
        let is_unknown = |it: &Outcome<'_>| {
            it.receipt.code == OutcomeCode::Malformed
                && it.terms.is_some_and(|terms| terms.cancellation.is_some())
        };
        let mut known = outcomes.iter().filter(|it| !is_unknown(it));
        known.try_for_each(|outcome| self.answered(time, outcome, strays, tally))
    }

    pub fn hand_over(&mut self, slots: SlotRange, time: TimeMs, to: &mut Self, tally: &mut Tally) {
        to.answered.extend(self.answered.extract_if(.., |(scope, _)| slots.has_user(scope.2)));
        for (scope, mut uses) in self.uses.extract_if(.., |scope, _| slots.has_user(scope.2)) {
            for first in &uses {
                let late = (first.id, scope.1);
                to.late.extend(self.late.get(&late).map(|code| (late, *code)));
            }
            if uses.iter().any(|first| time < first.until) {
                tally.count("growth: key moved");
            } else {
                // The giver may have forgotten it, whatever the receiver's time is. Then the receiver
                // keeps its own use: a payment that no chain accepts, sent there by mistake.
                uses.extend(to.uses.remove(&scope).into_iter().flatten());
                uses.iter_mut().for_each(|first| first.until = TimeMs::default());
            }
            to.uses.insert(scope, uses);
        }
    }

    fn retires(&self, id: PaymentId, first: &FirstUse, is_by_alias: bool) -> bool {
        self.has_final_answers && first.until <= id.time().plus_ms(self.window_back_ms)
            || self.has_final_aliases && is_by_alias
    }

    /// A cancellation is the first use of the alias too.
    fn used_hashes(key: CallerKey, code: OutcomeCode) -> impl Iterator<Item = u128> {
        key.hashes().take(if code == OutcomeCode::RegistryConflict { 2 } else { 1 })
    }

    fn answered(
        &mut self,
        time: TimeMs,
        outcome: &Outcome<'_>,
        strays: &[(PaymentId, AccountId)],
        tally: &mut Tally,
    ) -> Result<(), String> {
        let Outcome { payment, receipt, institution, terms } = *outcome;
        let Some((terms, key)) = terms.and_then(|it| Some((it, it.key?))) else { return Ok(()) };
        let (id, code, record) = (payment.id, receipt.code, PaymentRecord::from(&payment));
        let (payer, payee) = terms.parties(&payment);
        let routing = routing_account(payer, payee);
        let scope = |hash| (institution, payer, routing, hash);
        // The uses of the key, then of its alias, each with what this payment's content is there.
        let mut uses = Vec::new();
        for hash in key.hashes() {
            let content = terms.content_under(Some(hash), &record);
            let of_hash = self.uses.get(&scope(hash)).into_iter().flatten();
            uses.extend(of_hash.map(|first| (*first, hash, first.content == content)));
        }
        let wrong = || format!("{id} gets {receipt:?}; the key's first use is one of {uses:?}");
        let was_answered = self.answered.contains(&(scope(key.hash), id));
        if self.has_final_answers && (receipt.replay || code == OutcomeCode::KeyReused) {
            self.answered.insert((scope(key.hash), id));
        }
        // No answer could be final for an id that is too early for the window and must be retired.
        let is_too_early = |(first, hash, _): &(FirstUse, u128, bool)| {
            code == OutcomeCode::FromFuture && self.retires(id, first, *hash != key.hash)
        };
        if receipt.replay {
            let ended_so = |first: &FirstUse| {
                code == first.code || self.late.get(&(first.id, payment.debit)) == Some(&code)
            };
            let first = uses.iter().find(|(first, _, is_same)| *is_same && ended_so(first));
            tally.count(match first.ok_or_else(wrong)? {
                (_, hash, _) if *hash != key.hash => "key: repeated by its alias",
                (first, ..) if first.id == id => "key: repeated",
                _ => "key: repeated, new id",
            });
        } else if code == OutcomeCode::KeyReused {
            uses.iter().find(|(.., is_same)| !is_same).ok_or_else(wrong)?;
            tally.count("key: refused, other content");
        } else if uses.iter().any(|(first, ..)| time < first.until)
            && !uses.iter().any(is_too_early)
            // The receiver of a slot answers `moved` while the keys are on their way.
            && !matches!(code, OutcomeCode::UnknownKey | OutcomeCode::Moved)
        {
            return Err(wrong());
        } else if strays.contains(&(id, routing)) {
            // The chain that has the slot keeps the key, so this one must do nothing with it.
            if code.is_committed() || code.is_pending() || code.is_hold_or_void() {
                return Err(format!("{id} gets {receipt:?} on a chain without its slot"));
            }
            tally.count("key: not kept without the slot");
        } else if was_answered && is_kept(code) {
            return Err(format!("{id} gets {receipt:?}, although a key has answered it before"));
        } else if was_answered && code == OutcomeCode::IdReused {
            tally.count("key: an answered id comes again after expiry");
        } else if is_kept(code) {
            tally.count(if uses.is_empty() { "key: kept" } else { "key: kept again after expiry" });
            let until = time.plus_ms(key.keep_ms);
            for hash in Self::used_hashes(key, code) {
                let content = terms.content_under(Some(hash), &record);
                self.uses.insert(scope(hash), vec![FirstUse { id, content, code, until }]);
            }
        } else if code == OutcomeCode::TooManyKeys {
            tally.count("key: refused, no room");
        }
        Ok(())
    }
}
