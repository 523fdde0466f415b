//! One value, as a page, a terminal and a CSV file show it.

use maud::{Markup, Render, html};
use tributary_client::{
    AccountId, BlockHeight, ChainId, Money, Payment, PaymentId, Reference, TimeMs, csv_cell,
    with_commas,
};
use tributary_database::texts::Texts;
use tributary_reports::times::iso;

const NAME_BYTES_SHOWN: usize = 20;

#[derive(Clone)]
pub struct Cell {
    /// For a terminal.
    pub text: String,
    pub csv: String,
    pub currency: Option<String>,
    html: Markup,
}

/// A colour always has a word beside it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    Quiet,
    /// Not the usual state, and nothing is wrong.
    Marked,
    Good,
    Waiting,
    Bad,
}

impl Cell {
    pub fn new(text: impl Into<String>, html: Markup) -> Self {
        let text = text.into();
        Self { csv: csv_cell(&text).into_owned(), text, currency: None, html }
    }

    pub fn linked(self, href: &str) -> Self {
        Self { html: html! { a href=(href) { (self.html) } }, ..self }
    }

    /// On a phone, where some columns are missing, `note` stands below it.
    pub fn with_note(self, note: Option<Self>) -> Self {
        Self {
            html: html! { (self.html) @if let Some(note) = note { span.note { (note) } } },
            ..self
        }
    }

    pub fn with_notes(self, notes: [Option<Self>; 2]) -> Self {
        let both = html! { @for note in notes.iter().flatten() { span { (note) } " " } };
        self.with_note(Some(Self::new("", both)))
    }

    pub fn with_csv(self, csv: impl ToString) -> Self {
        Self { csv: csv.to_string(), ..self }
    }
}

impl Render for Cell {
    fn render(&self) -> Markup {
        self.html.clone()
    }
}

impl Tone {
    pub const fn class(self) -> &'static str {
        match self {
            Self::Quiet => "quiet",
            Self::Marked => "marked",
            Self::Good => "good",
            Self::Waiting => "waiting",
            Self::Bad => "bad",
        }
    }
}

pub fn text(text: impl ToString) -> Cell {
    let text = text.to_string();
    Cell::new(&text, html! { (text) })
}

/// A display name can be long, so the page shows only its beginning.
pub fn name(name: &str) -> Cell {
    Cell::new(
        name,
        html! { bdi.name title=[(name.len() > NAME_BYTES_SHOWN).then_some(name)] { (name) } },
    )
}

/// Text that may take several lines.
pub fn prose(text: &str) -> Cell {
    Cell::new(text, html! { span.prose { (text) } })
}

/// For a value that is not known.
pub fn none() -> Cell {
    Cell::new("–", html! { span.quiet { "–" } }).with_csv("")
}

pub fn or_none<T>(value: Option<T>, show: impl FnOnce(T) -> Cell) -> Cell {
    value.map_or_else(none, show)
}

/// The page shows only its end, but the whole can be copied.
pub fn id(id: impl ToString) -> Cell {
    let id = id.to_string();
    Cell::new(&id, html! { span.id title=(id) { bdi { (id) } } })
}

pub fn code(text: impl ToString) -> Cell {
    let text = text.to_string();
    Cell::new(&text, html! { code { (text) } })
}

pub fn command(text: &str) -> Cell {
    let copy = html! { button.link.copy type="button" data-copy=(text) { "Copy" } };
    Cell::new(
        text,
        html! { span.command { code { @for word in text.split(' ') { span { (word) } " " } } (copy) } },
    )
}

pub fn state(tone: Tone, word: impl Into<String>) -> Cell {
    let word = word.into();
    Cell::new(&word, html! { span.state.(tone.class()) { (word) } })
}

pub fn number(number: u64) -> Cell {
    text(grouped(number)).with_csv(number)
}

pub fn grouped(number: u64) -> String {
    with_commas(&number.to_string())
}

/// A count that a metric gives as a fraction.
pub fn whole(value: f64) -> Cell {
    or_none(format!("{value:.0}").parse().ok(), number)
}

pub fn rate(per_second: f64) -> Cell {
    if per_second < 9.95 { text(format!("{per_second:.1}")) } else { whole(per_second) }
}

/// `share` is from 0 to 1.
pub fn share(share: f64, name: &str) -> Cell {
    let percent = format!("{:.0}", share * 100.0);
    let html = html! { span.share { progress max="100" value=(percent) aria-label=(name) {} span { (percent) " %" } } };
    Cell::new(format!("{percent} %"), html)
}

/// The upper bound of a histogram's bucket.
pub fn bound(ms: f64) -> Cell {
    text(if ms < 1_000.0 { format!("≤ {ms} ms") } else { format!("≤ {} s", ms / 1_000.0) })
        .with_csv(ms)
}

/// `1 chain`, `2 chains`.
pub fn count(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(count), if count == 1 { "" } else { "s" })
}

/// In CSV it is in milliseconds.
pub fn duration(ms: f64) -> Cell {
    text(match ms {
        ..9.95 => format!("{ms:.1} ms"),
        ..999.5 => format!("{ms:.0} ms"),
        ..99_950.0 => format!("{:.1} s", ms / 1_000.0),
        ..6_000_000.0 => format!("{:.0} min", ms / 60_000.0),
        _ => format!("{:.0} h", ms / 3_600_000.0),
    })
    .with_csv(format!("{ms:.1}"))
}

pub fn whole_ms(ms: u64) -> Cell {
    if ms < 1_000 { text(format!("{ms} ms")).with_csv(ms) } else { duration(ms as f64) }
}

pub fn money(money: &Money) -> Cell {
    with_sign(money, "")
}

/// For a column in which most rows have nothing.
pub fn money_or_dash(sum: &Money) -> Cell {
    if sum.minor().is_zero() { none().with_csv(sum.decimal()) } else { money(sum) }
}

/// With a plus if it is positive.
pub fn change(money: &Money) -> Cell {
    with_sign(money, if money.minor().is_zero() { "" } else { "+" })
}

fn with_sign(money: &Money, plus: &str) -> Cell {
    let shown = money.to_string();
    let (number, currency) = shown.split_once(' ').unwrap_or((&shown, ""));
    let (sign, number) = number.strip_prefix('-').map_or((plus, number), |rest| ("−", rest));
    let (whole, fraction) = number.split_at(number.find('.').unwrap_or(number.len()));
    let html = html! { span.money { (sign) (whole) span.minor { (fraction) " " span.unit { (currency) } } } };
    Cell {
        currency: Some(currency.to_owned()),
        ..Cell::new(&shown, html).with_csv(money.decimal())
    }
}

/// The script rewrites all times in the reader's zone, by `data-shows`.
fn moment(time: TimeMs, shows: &str, characters: std::ops::Range<usize>) -> Cell {
    let utc = iso(time);
    let shown = utc.get(characters).unwrap_or(&utc).replace('T', " ");
    let html = html! { time datetime=(utc) data-shows=(shows) title=(utc) { (shown) } };
    Cell::new(shown, html).with_csv(&utc)
}

/// The day and the time. The script leaves out today's date.
pub fn time(time: TimeMs) -> Cell {
    moment(time, "recent", 0..19)
}

pub fn date_time(time: TimeMs) -> Cell {
    moment(time, "full", 0..19)
}

pub fn clock(time: TimeMs) -> Cell {
    moment(time, "clock", 11..19)
}

pub fn exact(time: TimeMs) -> Cell {
    moment(time, "exact", 11..23)
}

pub fn chain(chain: ChainId) -> Cell {
    text(format!("Chain {chain}")).with_csv(chain).linked(&format!("/app/chains/{chain}"))
}

pub fn block(chain: ChainId, height: BlockHeight) -> Cell {
    match height.get() {
        0 => number(0),
        _ => number(height.get()).linked(&format!("/app/chains/{chain}/blocks/{height}")),
    }
}

/// With the payer, because another institution can use the same id.
pub fn payment_url(id: PaymentId, payer: AccountId) -> String {
    format!("/app/payments/{id}?payer={payer}")
}

pub fn act_url(payment: &Payment, act: &str) -> String {
    format!("/app/payments/{}/{act}?payer={}", payment.id, payment.debit)
}

/// It leads to the payment.
pub fn payment_id(payment: PaymentId, payer: AccountId) -> Cell {
    id(payment).linked(&payment_url(payment, payer))
}

/// Its [`reference`], which leads to the payment.
pub fn payment(payment: &Payment, texts: &Texts) -> Cell {
    reference(&payment.reference, texts, payment.id).linked(&payment_url(payment.id, payment.debit))
}

/// As it was sent if that is known. Without any reference, the id stands in its place.
pub fn reference(stored: &Reference, texts: &Texts, own_id: impl ToString) -> Cell {
    let shown = texts.reference_text.clone().unwrap_or_else(|| stored.to_string());
    match shown.len() {
        _ if shown.trim().is_empty() => id(own_id).with_csv(""),
        17.. if texts.reference_text.is_none() => id(shown),
        _ => Cell::new(&shown, html! { bdi.prose { (shown) } }),
    }
}

#[cfg(test)]
mod tests {
    use tributary_client::{Amount, AssetEntry, AssetId, Balance};

    use super::*;

    #[test]
    fn money_has_its_sign_and_stays_a_number_in_csv() {
        let pound = AssetEntry { id: AssetId::new(1), code: "GBP".parse().unwrap(), scale: 2 };
        let refund = change(&Money::new(Balance::from(Amount::new(123_405)).negated(), &pound));
        assert_eq!((&*refund.csv, refund.currency.as_deref()), ("-1234.05", Some("GBP")));
        assert!(refund.render().0.contains(r#">−1,234<span class="minor">.05 <"#));
        let yen = Money::new(Amount::new(7), &AssetEntry { scale: 0, ..pound });
        assert!(change(&yen).render().0.contains(r#">+7<span class="minor"> <"#));
    }

    #[test]
    fn numbers_and_durations_are_short() {
        assert_eq!([0, 999, 1_000, 5_004_030].map(grouped), ["0", "999", "1,000", "5,004,030"]);
        let shown = [0.94, 9.96, 999.6, 120_000.0, 7.2e6].map(|ms| duration(ms).text);
        assert_eq!(shown, ["0.9 ms", "10 ms", "1.0 s", "2 min", "2 h"]);
    }
}
