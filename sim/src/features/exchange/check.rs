//! A quote pays at most once in the whole cluster: within its time, between its payer and its payee, and with its
//! amounts. The legs of an exchange all commit or all come back, in one block. Its refunds never exceed what its payee
//! has received.
//!
//! The checker does not need the model, and forgets nothing.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::terms::{ExchangeRefund, ExchangeTerms};
use tributary_chain::{Body, Header};
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, ChainId, Encode as _, ExchangeStep, Link, OutcomeCode, PaymentId, Receipt,
};

use crate::check::outcomes::with_terms;
use crate::runtime::tally::Tally;

/// The payer, and the id of the first leg.
type Name = (AccountId, PaymentId);

#[derive(Debug, Default)]
pub struct Exchanges {
    /// The bytes of each quote that was used.
    used: BTreeSet<Vec<u8>>,
    in_transit: Vec<Exchange>,
    /// The last leg of each committed exchange, and the sum of its refunds that have not come back.
    paid: BTreeMap<Name, (Payment, u128)>,
}

#[derive(Debug)]
struct Exchange {
    chain: ChainId,
    /// In the order of the path.
    legs: Vec<Payment>,
    refund_of: Option<Name>,
    has_arrived: bool,
}

impl Exchanges {
    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let late = outcomes
            .late
            .iter()
            .filter_map(|(record, receipt)| Some((record.parse().ok()?, *receipt)));
        let mut late: Vec<_> = late.collect();
        // Deliveries come before batches.
        for exchange in std::mem::take(&mut self.in_transit) {
            self.follow(exchange, header.chain, &mut late, tally)?;
        }
        for (subject, receipt, origin) in with_terms(body, outcomes).filter(|it| !it.1.replay) {
            let terms = origin.terms.and_then(|it| it.purpose.exchange());
            let (Subject::Payment(record), Some(terms)) = (subject, terms) else { continue };
            if receipt.code.is_refused() {
                line_of_refusal(receipt.code).into_iter().for_each(|line| tally.count(line));
                continue;
            }
            let own = record.parse().map_err(|error| error.to_string())?;
            let is_further = |(_, it): &mut (Payment, Receipt)| {
                (it.link(), it.code) == (Some(Link::ExchangeOf(own.id)), receipt.code)
            };
            let mut legs: Vec<_> = late.extract_if(.., is_further).map(|(leg, _)| leg).collect();
            legs.insert(if own.debit.is_user() { 0 } else { legs.len() }, own);
            self.use_quotes(terms, &legs, header)?;
            let refund_of =
                terms.refund.as_ref().map(|it| self.count_refund(it, &legs)).transpose()?;
            let exchange = Exchange { chain: header.chain, legs, refund_of, has_arrived: false };
            exchange.lines().into_iter().for_each(|line| tally.count(line));
            match receipt.code {
                OutcomeCode::Committed => self.commit(&exchange),
                _ => self.in_transit.push(exchange),
            }
        }
        let stray = late.iter().find(|(_, receipt)| receipt.exchange_step().is_some());
        stray.map_or(Ok(()), |it| Err(format!("{it:?} belongs to no exchange")))
    }

    /// The run is over.
    pub fn finish(&self) -> Result<(), String> {
        self.in_transit.first().map_or(Ok(()), |it| Err(format!("{it:?} never ends")))
    }

    fn use_quotes(
        &mut self,
        terms: &ExchangeTerms,
        legs: &[Payment],
        header: &Header,
    ) -> Result<(), String> {
        if legs.len() != terms.quotes.len() + 1 {
            return Err(format!("{:?} have paid {legs:?}", terms.quotes));
        }
        let ends = (legs[0].debit, legs[legs.len() - 1].credit);
        for (quote, pair) in terms.quotes.iter().map(|it| it.quote).zip(legs.windows(2)) {
            let [takes, gives] =
                [quote.takes, quote.gives].map(|it| (it.account, it.asset, it.amount));
            if (quote.payer, quote.payee) != ends
                || takes != (pair[0].credit, pair[0].asset, pair[0].amount)
                || gives != (pair[1].debit, pair[1].asset, pair[1].amount)
            {
                return Err(format!("{quote:?} has paid {legs:?}"));
            }
            if quote.expires <= header.time {
                return Err(format!("{quote:?} pays at {}", header.time));
            }
            if !self.used.insert(quote.to_bytes()) {
                return Err(format!("{quote:?} pays again"));
            }
        }
        Ok(())
    }

    fn count_refund(&mut self, terms: &ExchangeRefund, legs: &[Payment]) -> Result<Name, String> {
        let named = terms.original.first.parse().map_err(|error| error.to_string())?;
        let (name, sent) = ((named.debit, named.id), legs[0]);
        let paid = self.paid.get_mut(&name);
        let (received, refunded) =
            paid.ok_or_else(|| format!("{sent:?} refunds the unpaid {named:?}"))?;
        *refunded += sent.amount.get();
        let is_opposite = (sent.debit, sent.asset) == (received.credit, received.asset)
            && legs[legs.len() - 1].credit == named.debit;
        if !is_opposite || *refunded > received.amount.get() {
            return Err(format!("with {legs:?}, {refunded} is given back on {received:?}"));
        }
        Ok(name)
    }

    /// Takes from `late` the outcomes that a block of `chain` has for an exchange in transit.
    fn follow(
        &mut self,
        mut exchange: Exchange,
        chain: ChainId,
        late: &mut Vec<(Payment, Receipt)>,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let found: Vec<_> = late.extract_if(.., |(leg, _)| exchange.legs.contains(leg)).collect();
        let Some(&(last, receipt)) = found.first() else {
            self.in_transit.push(exchange);
            return Ok(());
        };
        let are_all = chain == exchange.chain
            && found.iter().map(|it| it.0).eq(exchange.legs.iter().rev().copied())
            && found.iter().all(|it| it.1.code == receipt.code);
        let is_last =
            chain != exchange.chain && found.len() == 1 && exchange.legs.last() == Some(&last);
        match (receipt.exchange_step(), exchange.has_arrived) {
            (Some(ExchangeStep::Arrived), false) if is_last && receipt.code.is_committed() => {
                exchange.has_arrived = true;
                self.in_transit.push(exchange);
            }
            (Some(ExchangeStep::Confirmed), true) | (Some(ExchangeStep::Credited), false)
                if are_all && receipt.code.is_committed() =>
            {
                tally.count(if exchange.has_arrived {
                    "exchange: has arrived"
                } else {
                    "exchange: its payee has come"
                });
                self.commit(&exchange);
            }
            (None, false) if are_all && receipt.code.is_refused() => {
                tally.count("exchange: has come back");
                if let Some((_, refunded)) =
                    exchange.refund_of.and_then(|it| self.paid.get_mut(&it))
                {
                    tally.count("exchange: a return has come back");
                    *refunded -= exchange.legs[0].amount.get();
                }
            }
            _ => return Err(format!("{exchange:?} gets {found:?}")),
        }
        Ok(())
    }

    fn commit(&mut self, Exchange { legs, .. }: &Exchange) {
        self.paid.insert((legs[0].debit, legs[0].id), (legs[legs.len() - 1], 0));
    }
}

impl Exchange {
    /// For the tally: the length of the path, and its ends.
    fn lines(&self) -> [&'static str; 2] {
        let length = match self.legs.len() {
            2 => "exchange: one quote",
            3 => "exchange: two quotes",
            _ => "exchange: three quotes",
        };
        let (payer, payee) = (self.legs[0].debit, self.legs[self.legs.len() - 1].credit);
        let ends = match (payer.is_user(), payee.is_user(), self.refund_of) {
            (true, false, _) => "exchange: to a merchant",
            (true, true, None) => "exchange: to a customer",
            (true, true, Some(_)) => "exchange: return",
            (false, _, None) => "exchange: payout",
            (false, _, Some(_)) => "exchange: refund",
        };
        [length, ends]
    }
}

/// The model counts the refusals that concern quotes and dealers.
const fn line_of_refusal(code: OutcomeCode) -> Option<&'static str> {
    Some(match code {
        OutcomeCode::CreditAccountFrozen => "exchange: refused, payee frozen",
        OutcomeCode::InsufficientFunds => "exchange: refused, too little money",
        OutcomeCode::NotRefundable => "exchange: refused, not refundable",
        OutcomeCode::ProofInvalid => "exchange: refused, invalid proof",
        OutcomeCode::RefundExceedsPayment => "exchange: refused, refund above the rest",
        OutcomeCode::Unauthorized => "exchange: refused, another institution",
        _ => return None,
    })
}
