//! A quote counts under its dealer's key, within its time, and once.
//!
//! A used quote is kept among the keys of the customer whose chain executes its exchange, so it moves with that
//! customer. It is kept until every id from before its end has left the window. A chain that gets the slot later
//! refuses such ids too, even if its clock is behind.

use tributary_chain::quote::{QUOTE_MS_MAX, Quote, SignedQuote};
use tributary_routing::routing_account;
use tributary_types::{OutcomeCode, TimeMs};

use crate::execute::payment::PaymentContext;
use crate::refusal::{Refusal, ensure};
use crate::sealed::Read;
use crate::state::Core;
use crate::terms::{KeptKey, KeyScope};

impl Core {
    /// Returns the entries that mark the quotes as used.
    ///
    /// # Errors
    /// `quote_invalid`, `quote_used`, `quote_expired`, `too_many_keys`.
    pub(crate) fn check_quotes(
        &self,
        quotes: &[SignedQuote],
        context: &PaymentContext<'_>,
        time: TimeMs,
    ) -> Result<Vec<KeptKey>, Refusal> {
        ensure(quotes.iter().all(|it| self.is_valid(it, time)), OutcomeCode::QuoteInvalid)?;
        let entries: Vec<_> = quotes.iter().map(|it| self.entry_of(&it.quote, context)).collect();
        let own_key = context.terms.and_then(|(terms, _)| {
            Some(self.tag_of(&KeyScope::of(context, terms, terms.key?.hash)))
        });
        let is_new = |(place, it): (usize, &KeptKey)| {
            Some(it.tag) != own_key
                && entries[..place].iter().all(|earlier| earlier.tag != it.tag)
                && self.find_key(it.tag, it.institution, time).is_none()
        };
        ensure(entries.iter().enumerate().all(is_new), OutcomeCode::QuoteUsed)?;
        let now = time.max(context.payment.id.time());
        ensure(quotes.iter().all(|it| now < it.quote.expires), OutcomeCode::QuoteExpired)?;
        let limit = self.rules.limits().keys_max;
        let has_room = entries.iter().all(|it| self.has_room_for_key(it, limit));
        ensure(has_room, OutcomeCode::TooManyKeys).map(|()| entries)
    }

    pub(crate) fn add_reads_of_quotes(&self, quotes: &[SignedQuote], reads: &mut Vec<Read>) {
        for SignedQuote { quote, .. } in quotes {
            self.add_reads_of_tag(self.tag_of_quote(quote), quote.payer.institution(), reads);
        }
    }

    fn is_valid(&self, signed: &SignedQuote, time: TimeMs) -> bool {
        let Quote { takes, gives, expires, .. } = signed.quote;
        let key = self.dealer_key(gives.account);
        expires <= time.plus_ms(QUOTE_MS_MAX)
            && key == self.dealer_key(takes.account)
            && key.is_some_and(|key| signed.is_signed_by(&self.rules.cluster, key))
    }

    /// It takes the room of the payer's institution, also if a successor has submitted it.
    fn entry_of(&self, quote: &Quote, context: &PaymentContext<'_>) -> KeptKey {
        KeptKey {
            tag: self.tag_of_quote(quote),
            content: 0,
            institution: quote.payer.institution(),
            id: context.payment.id,
            code: OutcomeCode::Committed,
            position: context.position,
            until: quote.expires.plus_ms(self.rules.parameters.id_window_back_ms),
        }
    }

    /// The customer's slot, then 112 bits of the quote's hash.
    fn tag_of_quote(&self, quote: &Quote) -> u128 {
        let slot = routing_account(quote.payer, quote.payee).slot_field();
        u128::from(slot) << 112 | quote.hash(&self.rules.cluster).short() >> 16
    }
}
