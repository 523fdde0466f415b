//! The reference rates of the European Central Bank since 1999, replayed against exact fractions.
//!
//! The expected amounts come from the file's text and from whole numbers, without the SDK's reader and its rates.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::time::Duration;

use tributary_client::market::{
    Book, DayRates, Dealer, DealerAccount, DealerId, DealerPrices, Rate, RatesFileError, Wanted,
};
use tributary_client::{
    AccountClass, AccountId, Amount, AssetEntry, AssetId, Hash, InstitutionId, Signer, SigningKey,
    Slot,
};
use tributary_reports::times::{iso, parse_start};

use super::{Bank, field};
use crate::cluster::{Cluster, SMALL};
use crate::data::shared;

const DAYS: usize = 7_142;
const DECIMALS: [(&str, u8); 3] = [("GBP", 2), ("EUR", 2), ("JPY", 0)];
/// The currencies of each dealer, and what it gives of 10,000. The third is about as dear as the other two together.
const DEALERS: [([&str; 2], u128); 3] =
    [(["GBP", "EUR"], 9_960), (["EUR", "JPY"], 9_975), (["GBP", "JPY"], 9_935)];
const AMOUNTS: [u128; 4] = [7, 10_000, 123_457, 99_999_999_999];

/// Numerator and denominator.
type Fraction = (u128, u128);

struct Day<'a> {
    date: &'a str,
    line: &'a str,
    /// Whole units for one euro.
    rates: BTreeMap<&'a str, Fraction>,
}

fn history() -> Option<String> {
    let file = std::fs::File::open(shared("consortium/rates/eurofxref-hist.zip")?).unwrap();
    let mut text = String::new();
    zip::ZipArchive::new(file).unwrap().by_index(0).unwrap().read_to_string(&mut text).unwrap();
    Some(text)
}

fn days(history: &str) -> Vec<Day<'_>> {
    let (head, rest) = history.split_once('\n').unwrap();
    let fraction = |text: &str| {
        let decimals = text.split_once('.').map_or(0, |it| it.1.len());
        Some((text.replace('.', "").parse().ok()?, 10_u128.pow(decimals.try_into().unwrap())))
    };
    let days = rest.lines().map(|line| {
        let cells = head.split(',').zip(line.split(',')).skip(1);
        let rates = cells.filter_map(|(code, cell)| Some((code, fraction(cell)?)));
        Day { date: &line[..10], line, rates: rates.chain([("EUR", (1, 1))]).collect() }
    });
    days.collect()
}

impl Day<'_> {
    /// Minor units of `to` for one of `from`, at a dealer that gives `share` of 10,000.
    fn price(&self, from: &str, to: &str, share: u128) -> Fraction {
        let minor = |code| {
            let (decimals, (units, unit)) = (BTreeMap::from(DECIMALS)[code], self.rates[code]);
            (units * 10_u128.pow(decimals.into()), unit)
        };
        let (from, to) = (minor(from), minor(to));
        (to.0 * from.1 * share, to.1 * from.0 * 10_000)
    }

    /// The direct path, and that through euros.
    fn paths(&self, from: &str, to: &str) -> [Vec<Fraction>; 2] {
        let step = |from, to| {
            let dealer = DEALERS.iter().find(|it| it.0.contains(&from) && it.0.contains(&to));
            self.price(from, to, dealer.unwrap().1)
        };
        [vec![step(from, to)], vec![step(from, "EUR"), step("EUR", to)]]
    }
}

fn given(path: &[Fraction], sent: u128) -> u128 {
    path.iter().fold(sent, |amount, (gives, takes)| amount * gives / takes)
}

fn taken(path: &[Fraction], received: u128) -> u128 {
    path.iter().rev().fold(received, |amount, (gives, takes)| (amount * takes).div_ceil(*gives))
}

fn dealer(number: u8, currencies: [&str; 2]) -> Dealer {
    let (institution, key) =
        (InstitutionId::new(number.into()), SigningKey::from_seed([number; 32]));
    let accounts = (1..).zip(DECIMALS).filter(|(_, it)| currencies.contains(&it.0));
    let accounts = accounts.map(|(id, (text, scale))| {
        let (code, name) = (text.parse().unwrap(), text.parse().unwrap());
        let account = AccountId::named(AccountClass::Hf, institution, &name, Slot::new(0).unwrap());
        let asset = AssetEntry { id: AssetId::new(id), code, scale };
        (code, DealerAccount { account, name, asset, most: Amount::new(u128::MAX) })
    });
    let id = DealerId { institution, key: key.public() };
    Dealer::new(id, accounts.collect(), Duration::ZERO, Hash::ZERO, Signer::from(key))
}

#[test]
fn every_day_gives_the_amounts_of_exact_fractions() {
    let Some(history) = history() else { return };
    let dealers: Vec<_> = (1..).zip(DEALERS).map(|(at, it)| (dealer(at, it.0), it.1)).collect();
    let read: Vec<_> = DayRates::all(history.as_bytes()).unwrap().map(Result::unwrap).collect();
    let (days, mut by_length) = (days(&history), [0; 3]);
    assert_eq!([days.len(), read.len()], [DAYS; 2]);
    for (day, read) in days.iter().zip(&read) {
        let exact = day
            .rates
            .iter()
            .map(|(code, it)| (code.parse().unwrap(), Rate::new(it.0, it.1).unwrap()));
        assert_eq!((&iso(read.day)[..10], &read.rates), (day.date, &exact.collect()));
        let dealers = dealers.iter().map(|(dealer, share)| DealerPrices {
            dealer: dealer.id,
            prices: dealer.prices(&read.rates, Rate::new(*share, 10_000).unwrap()).prices,
        });
        let book = Book { dealers: dealers.collect(), silent: Vec::new() };
        for (from, to) in [("GBP", "JPY"), ("JPY", "GBP")] {
            let paths = day.paths(from, to);
            for amount in AMOUNTS {
                let most = paths.iter().map(|it| given(it, amount)).max().unwrap();
                let least = paths.iter().map(|it| taken(it, amount)).min().unwrap();
                for (wanted, expected) in [
                    (Wanted::Send(Amount::new(amount)), (amount, most)),
                    (Wanted::Receive(Amount::new(amount)), (least, amount)),
                ] {
                    let path = book.best_path(from.parse().unwrap(), to.parse().unwrap(), wanted);
                    let path = path.unwrap_or_else(|| panic!("{}: {from} {wanted:?}", day.date));
                    let found = (path[0].takes.get(), path[path.len() - 1].gives.get());
                    assert_eq!(found, expected, "{}: {from} {wanted:?}", day.date);
                    by_length[path.len()] += 1;
                }
            }
        }
    }
    assert!(by_length[1..].iter().all(|count| *count > DAYS), "both paths win: {by_length:?}");

    let Some(daily) = shared("consortium/rates/eurofxref.csv") else { return };
    assert_eq!(DayRates::select(&std::fs::read(daily).unwrap(), None).as_ref(), Ok(&read[0]));

    let all = |name: &str| -> Option<Vec<DayRates>> {
        let file = std::fs::read(shared(name)?).unwrap();
        Some(DayRates::all(&file).unwrap().map(Result::unwrap).collect())
    };
    assert!(all("consortium/rates/eurofxref-hist.zip").is_some_and(|it| it == read));
    let Some(xml) = all("published/rates/90d.xml") else { return };
    assert!(xml.len() > 50 && xml.iter().all(|day| read.contains(day)));
}

#[test]
fn sample_days_are_paid_to_the_minor_unit() {
    let Some(history) = history() else { return };
    let (days, cluster) = (days(&history), Cluster::up(SMALL));
    let bank = Bank::operator(&cluster);
    bank.run("assets add JPY");
    bank.run("dealer allow");
    bank.open_desks(&["GBP", "JPY"], 10_000_000);
    bank.run("dealer register fx-GBP fx-JPY");
    bank.open_customer("ann", "GBP", 1_000_000);
    bank.open_customer("kenji", "JPY", 0);
    bank.write_rates(&history);
    let dealer = bank.dealer("--any-age --change-max 100%");
    dealer.logs(&format!("from the rates of {}", days[0].date));
    dealer.logs("quoting as");
    let (mut pounds, mut yen) = (1_000_000, 0);
    for day in days.iter().rev().step_by(DAYS / 6 + 1) {
        bank.write_rates(&format!("{}\n{}", history.lines().next().unwrap(), day.line));
        dealer.logs(&format!("from the rates of {}", day.date));
        let [forth, back] = [day.price("GBP", "JPY", 9_960), day.price("JPY", "GBP", 9_960)];
        let (got, cost) = (given(&[forth], 12_345), taken(&[back], 6_789));
        for (line, sent, received) in
            [("ann kenji --send 123.45", 12_345, got), ("kenji ann --receive 67.89", cost, 6_789)]
        {
            let quote = bank.run(&format!("quote {line}"));
            let paid = &bank.json(&format!("pay --quote {quote} --require-final"))["exchange"];
            let expected = [sent, received].map(|it| it.to_string());
            assert_eq!([field(paid, "sent"), field(paid, "received")], expected, "{}", day.date);
        }
        (pounds, yen) = (pounds - 12_345 + 6_789, yen + got - cost);
    }
    assert_eq!([bank.balance("ann"), bank.balance("kenji")], [pounds, yen]);
    assert_eq!(bank.issued(["GBP", "JPY"]), ["21000000", "20000000"]);
}

#[test]
fn a_file_of_rates_is_read_or_its_wrong_line_is_named() {
    let file =
        b"\xef\xbb\xbfDate, GBP, ISK, \r\n2 March 2026, 0.81, 140, \r\n\r\n2026-03-03,0.8,N/A\r\n";
    let on = |day: Option<&str>| DayRates::select(file, day.map(|it| parse_start(it).unwrap()));
    let codes = |day| on(day).unwrap().rates.keys().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(codes(None), ["EUR", "GBP"]);
    assert_eq!(codes(Some("2026-03-02")), ["EUR", "GBP", "ISK"]);
    assert_eq!(on(Some("2026-03-01")), Err(RatesFileError::NoSuchDay));
    for (file, error) in [
        (&b""[..], "it has no line with rates"),
        (b"Date,GBP\n", "it has no line with rates"),
        (b"PK\x03\x04", "it is a ZIP archive"),
        (&vec![b' '; (16 << 20) + 1], "it has more than 16777216 bytes"),
        (b"Day,GBP", "line 1: it must have `Date`"),
        (b"<?xml version='1.0'?>", "line 1: this is XML"),
        (b"2026-03-03,1\nDate,GBP\n2026-03-02,1", "line 1: these rates are above the header"),
        (b"Date;KRW\n2026-03-02;1,475", "line 2: \"1,475\" is ambiguous"),
        (b"Date;GBP;KRW\n2026-03-02;0,8;1.475", "line 2: \"0,8\" is ambiguous"),
        (b"Date,GBP\n02/03/2026,1", "line 2: \"02/03/2026\" is no day"),
        (b"Date,GBP,pound", "line 1: \"pound\" is no currency"),
        (b"Date,GBP,GBP", "line 1: it has GBP twice"),
        (b"Date,EUR", "line 1: the rates are for one EUR"),
        (b"Date,GBP\n2026-02-30,1", "line 2: \"2026-02-30\" is no day"),
        (b"Date,GBP\n\n2026-03-02,0", "line 3: \"0\" is no rate of GBP"),
        (b"Date,GBP,JPY\n2026-03-02,1", "line 2: it has 1 rates for 2 currencies"),
        (b"Date,GBP\n2026-03-02,1\n2 March 2026,2", "line 3: an earlier line has the same day"),
        (b"Date,GBP\n2026-03-02,\xff", "line 2: it is not UTF-8"),
    ] {
        let found = DayRates::select(file, None).unwrap_err().to_string();
        assert!(found.starts_with(error), "{found}");
    }
}
