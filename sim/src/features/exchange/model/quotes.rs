//! Quotes: the legs that a path of them gives, and when one counts.

use std::collections::BTreeSet;

use tributary_chain::quote::{Quote, SignedQuote};
use tributary_chain::terms::ExchangeTerms;
use tributary_types::OutcomeCode::{QuoteExpired, QuoteInvalid, QuoteUsed};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, Domain, Hash, PaymentKind, Position};

use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::terms::Key;

const QUOTES_MAX: usize = 3;
/// Longest time from a block to the end of a quote.
const QUOTE_MS_MAX: u64 = 3_600_000;

/// The submitted payment with the accounts that its key and its slot go by. For an exchange these are the first payer
/// and the last payee, if the record has the customer that decides the chain.
pub(crate) fn between_ends(signed: SignedPayment<'_>) -> Payment {
    let own = signed.payment;
    if let Some(transaction) = signed.terms.and_then(|it| it.purpose.transaction()) {
        return Payment { debit: transaction.account, credit: transaction.account, ..own };
    }
    let first = signed.terms.and_then(|it| it.purpose.exchange()?.quotes.first());
    match first.map(|it| (it.quote.payer, it.quote.payee)) {
        Some((payer, payee)) if payer.is_user() && payer == own.debit => {
            Payment { credit: payee, ..own }
        }
        Some((payer, payee)) if !payer.is_user() && payee.is_user() && payee == own.credit => {
            Payment { debit: payer, ..own }
        }
        _ => own,
    }
}

/// The legs from the payer to the payee. `None` if the quotes are no path, or if `own` is not its customer's leg.
pub(super) fn legs_of(own: &Payment, terms: &ExchangeTerms) -> Option<Vec<Payment>> {
    use AccountClass::{Hf, User};
    let quotes: Vec<_> = terms.quotes.iter().map(|it| it.quote).collect();
    let (first, last) = (quotes.first()?, quotes.last()?);
    let kinds = match (first.payer.class(), first.payee.class()) {
        (User, Hf) => [PaymentKind::Payment; 2],
        (User, User) => [PaymentKind::Payment, PaymentKind::Payout],
        (Hf, User) if terms.refund.is_some() => [PaymentKind::Refund; 2],
        (Hf, User) => [PaymentKind::Payout; 2],
        _ => return None,
    };
    let fits = |it: &Quote| {
        (it.payer, it.payee) == (first.payer, first.payee)
            && (it.takes.account.class(), it.gives.account.class()) == (Hf, Hf)
            && it.takes.account.institution() == it.gives.account.institution()
    };
    (quotes.len() <= QUOTES_MAX && quotes.iter().all(fits)).then_some(())?;
    let mut steps = vec![(kinds[0], first.payer, first.takes.account, first.takes)];
    for pair in quotes.windows(2) {
        let (given, taken) = (pair[0].gives, pair[1].takes);
        (given.asset == taken.asset && given.amount == taken.amount).then_some(())?;
        steps.push((PaymentKind::Transfer, given.account, taken.account, given));
    }
    steps.push((kinds[1], last.gives.account, first.payee, last.gives));
    let submitted = if first.payer.is_user() { 0 } else { quotes.len() };
    let (mut legs, mut assets, mut further) = (Vec::new(), BTreeSet::new(), 0);
    for (kind, debit, credit, money) in steps {
        (debit != credit && money.amount.get() > 0 && assets.insert(money.asset)).then_some(())?;
        let mut id = own.id;
        if legs.len() != submitted {
            further += 1;
            id = id.leg(further);
        }
        legs.push(Payment {
            id,
            kind,
            debit,
            credit,
            asset: money.asset,
            amount: money.amount,
            ..*own
        });
    }
    (legs[submitted] == *own).then_some(legs)
}

impl Chain {
    /// Returns the entries that mark the quotes as used. Each outlasts every id from before its quote's end.
    pub(super) fn check_quotes(
        &mut self,
        signed: SignedPayment<'_>,
        quotes: &[SignedQuote],
    ) -> Result<Vec<Key>, Refused> {
        if let Some(line) = quotes.iter().find_map(|it| self.flaw_of(it)) {
            self.tally(Err((QuoteInvalid, line)))?;
        }
        let entry = |SignedQuote { quote, .. }: &SignedQuote| {
            let until = quote.expires.plus_ms(self.rules.id_window_back_ms);
            self.key_of_quote(signed, self.hash_of(quote).short(), until)
        };
        let entries: Vec<_> = quotes.iter().map(entry).collect();
        if let Some(used) =
            entries.iter().find_map(|it| self.terms.key_of(it.scope, self.block.time))
        {
            let line = match used.position {
                Position::NONE => "exchange: refused, quote used before a move",
                _ if used.is_sealed => "exchange: refused, quote used and sealed",
                _ => "exchange: refused, quote used",
            };
            self.tally(Err((QuoteUsed, line)))?;
        }
        let (time, id_time) = (self.block.time, signed.payment.id.time());
        if quotes.iter().any(|it| it.quote.expires <= time || it.quote.expires <= id_time) {
            self.tally(Err((QuoteExpired, "exchange: refused, quote expired")))?;
        }
        entries.iter().try_for_each(|it| self.check_room_for_key(it))?;
        Ok(entries)
    }

    /// The line of the tally, if the quote does not count.
    fn flaw_of(&self, SignedQuote { quote, signature }: &SignedQuote) -> Option<&'static str> {
        let dealers = &self.compliance.in_force.dealers;
        let keys = [quote.takes, quote.gives].map(|it| dealers.get(&it.account));
        match keys {
            _ if quote.expires > self.block.time.plus_ms(QUOTE_MS_MAX) => {
                Some("exchange: refused, quote too long")
            }
            [Some(takes), Some(gives)]
                if takes == gives && gives.verifies(&self.hash_of(quote), signature) =>
            {
                None
            }
            [Some(_), Some(_)] => Some("exchange: refused, wrong signature"),
            _ => Some("exchange: refused, dealer without a key"),
        }
    }

    fn hash_of(&self, quote: &Quote) -> Hash {
        Domain::Quote.hash_value(&(self.rules.cluster, *quote))
    }
}
