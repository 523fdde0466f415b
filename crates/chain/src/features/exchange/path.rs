//! The terms of an exchange: a path of quotes from a payer to a payee in another currency.
//!
//! An exchange with n quotes has n + 1 legs, each a payment in a currency of its own. The submitted record is the
//! leg with the customer whose chain executes it: the first, or the last if a merchant pays.

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, ExchangeStep, Link, PaymentId, PaymentKind, PaymentRecord, Receipt,
    Reference, canonical,
};

use crate::features::exchange::quote::{QuoteSide, SignedQuote};
use crate::merkle::MerklePath;
use crate::terms::ProvedPayment;

/// Most quotes of one exchange.
pub const QUOTES_MAX: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExchangeTerms {
    /// Each dealer pays the next one, and the last one pays the payee.
    pub quotes: Vec<SignedQuote>,
    pub refund: Option<ExchangeRefund>,
}

/// Makes an exchange the refund of an earlier one. Its first amount counts against what the payee had received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExchangeRefund {
    /// If present, the earlier refunds must sum to this.
    pub refunded_before: Option<Amount>,
    pub original: ProvedExchange,
}
canonical!(ExchangeRefund { refunded_before: Option<Amount>, original: ProvedExchange });

/// Both ends of an exchange, with the proofs of their outcomes in one block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProvedExchange {
    pub first: PaymentRecord,
    pub first_receipt: Receipt,
    /// In the tree of `last`.
    pub first_path: MerklePath,
    pub last: ProvedPayment,
}
canonical!(ProvedExchange {
    first: PaymentRecord,
    first_receipt: Receipt,
    first_path: MerklePath,
    last: ProvedPayment,
});

impl ExchangeTerms {
    /// The first payer and the last payee. `None` without quotes.
    #[must_use]
    pub fn parties(&self) -> Option<(AccountId, AccountId)> {
        self.quotes.first().map(|it| (it.quote.payer, it.quote.payee))
    }

    /// The legs in the order of the path, for an exchange with this id and reference. `None` if the quotes do not lead
    /// from their payer to their payee through merchants, with a new currency at each step.
    #[must_use]
    pub fn legs(&self, id: PaymentId, reference: Reference) -> Option<Vec<Payment>> {
        let (payer, payee) = self.parties().filter(|_| self.quotes.len() <= QUOTES_MAX)?;
        let (first_kind, last_kind) = self.kinds(payer, payee)?;
        let leg = |kind, debit, credit, QuoteSide { asset, amount, .. }| Payment {
            id,
            kind,
            debit,
            credit,
            amount,
            asset,
            reference,
        };
        let (mut legs, mut given) = (Vec::new(), None::<QuoteSide>);
        for SignedQuote { quote, .. } in &self.quotes {
            let (takes, gives) = (quote.takes, quote.gives);
            let fits = (quote.payer, quote.payee) == (payer, payee)
                && [takes, gives].iter().all(|it| it.account.is_merchant())
                && takes.account.has_sponsor_of(gives.account)
                && given.is_none_or(|it| (it.asset, it.amount) == (takes.asset, takes.amount));
            legs.push(match given.replace(gives) {
                _ if !fits => return None,
                None => leg(first_kind, payer, takes.account, takes),
                Some(given) => leg(PaymentKind::Transfer, given.account, takes.account, takes),
            });
        }
        legs.extend(given.map(|given| leg(last_kind, given.account, payee, given)));
        let further = legs.iter_mut().filter(|it| !is_submitted(it, payer));
        (1..).zip(further).for_each(|(number, leg)| leg.id = id.leg(number));
        let is_possible = |(place, leg): (usize, &Payment)| {
            leg.debit != leg.credit
                && !leg.amount.is_zero()
                && legs[..place].iter().all(|earlier| earlier.asset != leg.asset)
        };
        legs.iter().enumerate().all(is_possible).then_some(legs)
    }

    /// The leg that is submitted. `None` as for [`ExchangeTerms::legs`].
    #[must_use]
    pub fn submitted(&self, id: PaymentId, reference: Reference) -> Option<Payment> {
        self.legs(id, reference)?.into_iter().find(|leg| leg.id == id)
    }

    /// The kinds of the first and the last leg. So a merchant sees a payment or a refund, as without an exchange.
    fn kinds(&self, payer: AccountId, payee: AccountId) -> Option<(PaymentKind, PaymentKind)> {
        use PaymentKind::{Payment, Payout, Refund};
        match (payer.is_user(), payee.is_user()) {
            (true, true) => Some((Payment, Payout)),
            (true, false) => payee.is_merchant().then_some((Payment, Payment)),
            (false, true) if !payer.is_merchant() => None,
            (false, true) if self.refund.is_some() => Some((Refund, Refund)),
            (false, true) => Some((Payout, Payout)),
            (false, false) => None,
        }
    }
}

const fn is_submitted(leg: &Payment, payer: AccountId) -> bool {
    if payer.is_user() { leg.debit.is_user() } else { leg.credit.is_user() }
}

/// The exchange as one payment from its payer to its payee, with the id and the money of `leg`.
#[must_use]
pub fn end_to_end(first: &Payment, last: &Payment, leg: &Payment) -> Payment {
    let (debit, credit) = (first.debit, last.credit);
    let kind = if debit.is_user() { PaymentKind::between(debit, credit) } else { first.kind };
    Payment { kind, debit, credit, ..*leg }
}

/// What the payer's rules see: the whole exchange, and its own leg. They apply as to the legs of a split, so the second
/// has no amount.
#[must_use]
pub fn tested_for_payer(first: &Payment, last: &Payment) -> [Payment; 2] {
    [end_to_end(first, last, first), Payment { amount: Amount::ZERO, ..by_accounts(first) }]
}

/// What the rules of a customer who is paid see, one after the other: its own leg, and the whole exchange. Only the
/// first amount of a refund is bounded, so neither is a refund.
#[must_use]
pub fn tested_for_payee(payer: AccountId, last: &Payment) -> [Payment; 2] {
    let kind = if payer.is_user() { PaymentKind::Transfer } else { PaymentKind::Payout };
    [by_accounts(last), Payment { kind, debit: payer, ..*last }]
}

/// The leg with the kind of a plain payment between its accounts. Its own kind is what its customer or shop expects.
#[must_use]
pub const fn by_accounts(leg: &Payment) -> Payment {
    let kind = match (leg.debit.is_user(), leg.credit.is_user()) {
        (true, _) => PaymentKind::Payment,
        (false, true) => PaymentKind::Payout,
        (false, false) => PaymentKind::Transfer,
    };
    Payment { kind, ..*leg }
}

impl ProvedExchange {
    /// The exchange as the payment that its payee has received. `None` unless the records are two committed legs of
    /// one exchange that a customer has paid. It verifies no proof.
    #[must_use]
    pub fn received(&self) -> Option<Payment> {
        let (first, last) = (self.first.parse().ok()?, self.last.record.parse().ok()?);
        let is_paid =
            |it: &Receipt| it.code.is_committed() && it.link() == Some(Link::ExchangeOf(first.id));
        let is_exchange = first.debit.is_user()
            && first.id != last.id
            && last.kind != PaymentKind::Transfer
            && [self.first_receipt, self.last.receipt].iter().all(is_paid)
            && self.last.receipt.exchange_step() != Some(ExchangeStep::Arrived);
        is_exchange.then(|| end_to_end(&first, &last, &last))
    }
}

impl Encode for ExchangeTerms {
    fn encode(&self, out: &mut Vec<u8>) {
        self.quotes.encode(out);
        self.refund.encode(out);
    }
}

impl Decode for ExchangeTerms {
    const BYTES_MIN: usize = u32::BYTES_MIN + 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let quotes = decode_list(reader, "quotes", QUOTES_MAX)?;
        Ok(Self { quotes, refund: Option::decode(reader)? })
    }
}
