//! What dealers and their customers read: a file of rates, the text of a quote, a question, and a list of prices.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tributary_client::market::{
    Book, DayRates, Dealer, DealerAccount, DealerId, DealerPrices, DealerQuestion, Offer,
    PriceList, QUOTES_MAX, Quote, QuoteRequest, QuoteSide, Rate, RatesFileError, SignedQuote,
    Wanted,
};
use tributary_client::{Amount, AssetCode, AssetEntry, AssetId, Hash, Signer, TimeMs};

use crate::samples::{BANK, ONE, WORLD, bank_key, merchant, user};

const CURRENCIES: [(&str, u8); 4] = [("GBP", 2), ("EUR", 2), ("JPY", 0), ("KWD", 3)];
const RATES: &str =
    "Date,GBP,JPY,KWD,ISK,\n2026-03-03,0.8,160,0.33,N/A,\n2026-03-02,0.81,159.5,N/A,140,\n";

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().build().expect("a runtime"));
static DEALER: LazyLock<Dealer> = LazyLock::new(|| {
    let accounts = (1..).zip(CURRENCIES).map(|(id, (text, scale))| {
        let asset = AssetEntry { id: AssetId::new(id), code: code(text), scale };
        let (account, name) = (merchant(text), text.parse().expect("a name"));
        (asset.code, DealerAccount { account, name, asset, most: Amount::new(1 << 100) })
    });
    let id = DealerId { institution: BANK, key: bank_key().public() };
    Dealer::new(
        id,
        accounts.collect(),
        Duration::from_secs(30),
        Hash::ZERO,
        Signer::from(bank_key()),
    )
});
static PRICES: LazyLock<PriceList> =
    LazyLock::new(|| prices(&DayRates::select(RATES.as_bytes(), None).expect("valid rates")));

/// An error names a line of the file. From accepted rates, no round trip makes money.
pub(crate) fn rates_file(bytes: &[u8]) {
    let newest = match DayRates::select(bytes, None) {
        Err(RatesFileError::Line { line, .. }) if !bytes.starts_with(b"PK") => {
            return assert!(
                (1..=bytes.split(|it| matches!(it, b'\r' | b'\n')).count()).contains(&line)
            );
        }
        Err(_) => return,
        Ok(newest) => newest,
    };
    assert_eq!(DayRates::select(bytes, Some(newest.day)).as_ref(), Ok(&newest));
    let (all, sent) = (prices(&newest).prices, Amount::new(1_000_000));
    for forth in &all {
        let back = all.iter().find(|it| (it.from, it.to) == (forth.to, forth.from));
        let returned = back.and_then(|it| it.rate.gives_for(forth.rate.gives_for(sent)?));
        assert!(returned.is_none_or(|it| it < sent));
    }
}

pub(crate) fn rates_files() -> Vec<Vec<u8>> {
    vec![
        RATES.into(),
        crate::import_forms::zip(&[("rates.csv", RATES.as_bytes())]),
        "<g:Envelope><Cube><Cube time='2026-03-03'>\n<Cube currency='GBP' rate='0.8'/></Cube></Cube></g:Envelope>".into(),
        "Rates\ndate;GBP\n3.3.2026;\"0,8\"\n".into(),
        "\u{feff}Date, GBP, JPY, \r\n3 March 2026, 0.8, 160, \r\n".into(),
    ]
}

/// A quote has one text, and its request has the amounts that it shows.
pub(crate) fn quote_text(bytes: &[u8]) {
    let Some(offer) = str::from_utf8(bytes).ok().and_then(|it| it.parse::<Offer>().ok()) else {
        return;
    };
    assert_eq!(offer.to_string().as_bytes(), bytes);
    let (shown, sent) = (offer.sent(), offer.request().sent());
    assert_eq!((shown.debit, shown.credit, shown.amount), (sent.debit, sent.credit, sent.amount));
    assert_eq!(offer.rate().gives_for(sent.amount), Some(offer.received().amount));
}

pub(crate) fn quote_texts() -> Vec<Vec<u8>> {
    let (ann, shop) = (user(&WORLD.genesis, "ann", ONE), merchant("shop"));
    let side = |dealer: u16, asset: u16| QuoteSide {
        account: merchant(&format!("fx-{dealer}-{asset}")),
        asset: AssetId::new(asset.into()),
        amount: Amount::new(1_000 * u128::from(asset)),
    };
    let text = |count: u16, payer, payee| {
        let quotes = (1..=count).map(|at| {
            let (takes, gives, expires) = (side(at, at), side(at, at + 1), TimeMs::new(1 << 41));
            Quote { nonce: 1, payer, payee, takes, gives, expires }.signed(&Hash::ZERO, &bank_key())
        });
        Offer::new(quotes.collect()).expect("a path").to_string().into_bytes()
    };
    vec![text(1, ann, shop), text(2, shop, ann), text(3, ann, shop)]
}

/// A dealer signs only what it was asked for, and never below its price.
pub(crate) fn dealer_question(bytes: &[u8]) {
    let reply = RUNTIME.block_on(DEALER.answer(&PRICES, bytes));
    if reply.is_refusal {
        return;
    }
    let DealerQuestion::Quote(asked) = serde_json::from_slice(bytes).expect("it was answered")
    else {
        return assert_eq!(serde_json::from_slice(&reply.body).ok().as_ref(), Some(&*PRICES));
    };
    let SignedQuote { quote, .. } = serde_json::from_slice(&reply.body).expect("a quote");
    let (takes, gives) = (quote.takes.amount, quote.gives.amount);
    assert_eq!((quote.payer, quote.payee), (asked.payer, asked.payee));
    assert!([Wanted::Send(takes), Wanted::Receive(gives)].contains(&asked.wanted));
    let price = PRICES.prices.iter().find(|it| (it.from, it.to) == (asked.from, asked.to));
    let price = price.expect("a price");
    assert!(
        Rate::new(gives.get(), takes.get()).expect("no zero") <= price.rate && gives <= price.most
    );
}

pub(crate) fn dealer_questions() -> Vec<Vec<u8>> {
    let (payer, payee, amount) =
        (user(&WORLD.genesis, "ann", ONE), merchant("shop"), Amount::new(2_000));
    let quote = |wanted| {
        DealerQuestion::Quote(QuoteRequest {
            payer,
            payee,
            from: code("GBP"),
            to: code("JPY"),
            wanted,
        })
    };
    let all = [DealerQuestion::Prices, quote(Wanted::Send(amount)), quote(Wanted::Receive(amount))];
    all.iter().map(|it| serde_json::to_vec(it).expect("JSON")).collect()
}

/// Whatever a dealer tells, its rates can be shown, and a path through them is whole.
pub(crate) fn price_list(bytes: &[u8]) {
    let Ok(PriceList { prices }) = serde_json::from_slice(bytes) else { return };
    for price in &prices {
        assert!(price.rate.decimal((2, 0)).contains(|it| ('1'..='9').contains(&it)));
    }
    let other = DealerId { key: crate::samples::validator_key(ONE, 0).public(), ..DEALER.id };
    let dealers = [DEALER.id, other].map(|dealer| DealerPrices { dealer, prices: prices.clone() });
    let book = Book { dealers: dealers.into(), silent: Vec::new() };
    let (from, to) = (code("GBP"), code("JPY"));
    for amount in [1, 10_000, u128::MAX].map(Amount::new) {
        for wanted in [Wanted::Send(amount), Wanted::Receive(amount)] {
            let Some(path) = book.best_path(from, to, wanted) else { continue };
            let (first, last) = (path[0], path[path.len() - 1]);
            assert!(path.len() <= QUOTES_MAX && (first.price.from, last.price.to) == (from, to));
            assert!([Wanted::Send(first.takes), Wanted::Receive(last.gives)].contains(&wanted));
            assert!(path.is_sorted_by(|a, b| (a.price.to, a.gives) == (b.price.from, b.takes)));
        }
    }
}

pub(crate) fn price_lists() -> Vec<Vec<u8>> {
    let mut indirect = PRICES.clone();
    indirect.prices.retain(|it| [it.from, it.to].contains(&code("EUR")));
    [&*PRICES, &indirect].map(|it| serde_json::to_vec(it).expect("JSON")).into()
}

fn prices(rates: &DayRates) -> PriceList {
    DEALER.prices(&rates.rates, Rate::new(996, 1_000).expect("a share"))
}

fn code(text: &str) -> AssetCode {
    text.parse().expect("a code")
}
