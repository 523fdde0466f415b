//! The amount of each transaction of an entry: in the entry's currency, and before charges.
//!
//! Banks state several amounts for a transaction, and differ in which of them is the booked one.
//! Those count that add up to the entry.

use super::element::{AMOUNTS, DECIMALS_MAX, Element, Money, Name};
use crate::map::amount::{self, Mark};

/// The format has no exchange rate with more decimals.
const RATE_DECIMALS: u8 = 10;
/// The minor units of currencies with 2, 0 and 3 decimals, in the smallest unit of the format.
const UNITS: [i128; 3] = [1_000, 100_000, 100];

struct Batch<'a> {
    entry: &'a Element,
    transactions: &'a [Element],
    currency: Option<&'a str>,
    total: i128,
}

/// Without a sign. `None` if no amounts add up to the entry.
pub fn of(entry: &Element, transactions: &[Element]) -> Option<Vec<String>> {
    let booked = entry.amount();
    let stated = booked.and_then(|money| {
        let total = money.size()? * sign(entry, entry);
        Batch { entry, transactions, currency: money.currency.as_deref(), total }.sizes()
    });
    match (stated, transactions) {
        (Some(sizes), _) => Some(sizes.into_iter().map(text).collect()),
        (None, [_]) => Some(vec![booked.map(|it| it.text.clone()).unwrap_or_default()]),
        (None, _) => None,
    }
}

/// Whether the amounts that a released program read add up to the entry.
pub fn add_up_as_stated(entry: &Element, transactions: &[Element]) -> bool {
    let signed = |it: &Element| Some(it.amount()?.size()? * sign(it, entry));
    transactions.iter().map(signed).sum::<Option<i128>>() == signed(entry)
}

pub fn is_debit(element: &Element, entry: &Element) -> bool {
    element.get(Name::Side).or(entry.get(Name::Side)) == Some("DBIT")
}

fn sign(element: &Element, entry: &Element) -> i128 {
    if is_debit(element, entry) { -1 } else { 1 }
}

/// With at least two decimals.
fn text(size: i128) -> String {
    let (unit, decimals) = (10_i128.pow(DECIMALS_MAX.into()), usize::from(DECIMALS_MAX));
    let fraction = format!("{:0decimals$}", size % unit);
    format!("{}.{:0<2}", size / unit, fraction.trim_end_matches('0'))
}

impl Batch<'_> {
    fn sizes(&self) -> Option<Vec<i128>> {
        let each = |size: &dyn Fn(&Element) -> Option<i128>| -> Option<Vec<i128>> {
            self.transactions.iter().map(size).collect()
        };
        let stated = (0..AMOUNTS.len()).filter_map(|kind| each(&|it| self.stated(it, kind)));
        let rates = UNITS.into_iter().flat_map(|unit| [(unit, false), (unit, true)]);
        let converted =
            rates.filter_map(|rate| each(&|it| self.stated(it, 0).or_else(|| converted(it, rate))));
        let choices: Vec<_> = stated.chain(converted).collect();
        let of_parts = self.transactions.iter().map(|it| self.charges(it)).sum::<i128>();
        let of_entry = self.charges(self.entry);
        let charges = [of_parts, of_entry, of_parts + of_entry].into_iter().filter(|it| *it != 0);
        let fitting = charges.clone().chain([0]).find_map(|charges| {
            choices.iter().find(|sizes| self.sum(sizes) - charges == self.total)
        });
        fitting.cloned().or_else(|| self.with_rest().filter(|_| charges.count() == 0))
    }

    fn sum(&self, sizes: &[i128]) -> i128 {
        sizes.iter().zip(self.transactions).map(|(size, it)| size * sign(it, self.entry)).sum()
    }

    fn size(&self, money: &Money) -> Option<i128> {
        let is_own = money.currency.is_none() || money.currency.as_deref() == self.currency;
        money.size().filter(|size| is_own && *size >= 0)
    }

    /// The amount of this kind, or else the first one, that is in the entry's currency.
    fn stated(&self, transaction: &Element, kind: usize) -> Option<i128> {
        let own = transaction.amounts.iter().filter_map(|(at, it)| Some((*at, self.size(it)?)));
        own.min_by_key(|(at, _)| (*at != kind, *at)).map(|(_, size)| size)
    }

    /// What the bank has kept, in the entry's currency.
    fn charges(&self, element: &Element) -> i128 {
        let signed = |(money, is_credit): &(Money, bool)| {
            self.size(money).map(|size| if *is_credit { -size } else { size })
        };
        match &element.total_of_charges {
            Some(total) if element.charges.is_empty() => self.size(total).unwrap_or(0),
            _ => element.charges.iter().filter_map(signed).sum(),
        }
    }

    /// If just one transaction has only a foreign amount, it is the rest of the entry.
    fn with_rest(&self) -> Option<Vec<i128>> {
        let stated: Vec<_> = self.transactions.iter().map(|it| self.stated(it, 0)).collect();
        let mut foreign = (0..stated.len()).filter(|at| stated[*at].is_none());
        let (Some(at), None) = (foreign.next(), foreign.next()) else { return None };
        let mut sizes: Vec<_> = stated.iter().map(|size| size.unwrap_or(0)).collect();
        let transaction = &self.transactions[at];
        sizes[at] = (self.total - self.sum(&sizes)) * sign(transaction, self.entry);
        let is_foreign =
            transaction.amounts.iter().any(|(_, it)| it.size().is_some_and(|it| it > 0));
        (is_foreign && sizes[at] > 0).then_some(sizes)
    }
}

/// A foreign amount by its exchange rate, rounded to `unit`. Banks state rates either way round.
fn converted(transaction: &Element, (unit, is_inverse): (i128, bool)) -> Option<i128> {
    let rate =
        amount::decimal(transaction.get(Name::Rate)?, Some(Mark::Point), RATE_DECIMALS).ok()?;
    let one = 10_i128.pow(RATE_DECIMALS.into());
    let (times, divisor) = if is_inverse { (one, rate) } else { (rate, one) };
    let exact = transaction.amounts.first()?.1.size()?.checked_mul(times)?;
    let size =
        exact.checked_add(divisor * unit / 2)?.checked_div(divisor * unit)?.checked_mul(unit)?;
    (1..=crate::limits::AMOUNT_MAX.cast_signed()).contains(&size).then_some(size)
}
