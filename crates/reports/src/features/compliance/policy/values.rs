//! Reads single values of a policy file. A mistake keeps the place of its value.

use std::fmt::Display;
use std::str::FromStr;

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use tributary_client::{Amount, AmountText, AssetEntry, Money};

/// Of a text that a mistake repeats.
const QUOTED_CHARS_MAX: usize = 80;
const SUGGESTION_DISTANCE_MAX: usize = 3;

/// A mistake at a byte of the file.
#[derive(Debug)]
pub(super) struct Wrong {
    pub(super) at: usize,
    pub(super) text: String,
}

pub(super) type Read<T> = Result<T, Wrong>;

/// A value with its key.
#[derive(Clone, Copy)]
pub(super) struct Field<'a> {
    pub(super) key: &'a str,
    pub(super) at: usize,
    pub(super) value: &'a DeValue<'a>,
}

/// In the order of the file.
pub(super) fn fields<'a>(table: &'a DeTable<'a>) -> Vec<Field<'a>> {
    let field = |(key, value): (&'a Spanned<std::borrow::Cow<'a, str>>, &'a Spanned<_>)| Field {
        key: key.get_ref(),
        at: key.span().start,
        value: value.get_ref(),
    };
    let mut all: Vec<_> = table.iter().map(field).collect();
    all.sort_by_key(|it| it.at);
    all
}

pub(super) fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(QUOTED_CHARS_MAX).collect::<String>())
}

impl<'a> Field<'a> {
    pub(super) fn wrong(self, text: impl Display) -> Wrong {
        Wrong { at: self.at, text: format!("{}: {text}", self.key) }
    }

    pub(super) fn unknown(self, known: &[&str]) -> Wrong {
        let key: String = self.key.chars().take(QUOTED_CHARS_MAX).collect();
        let nearest = known.iter().map(|it| (strsim::osa_distance(it, &key), it)).min();
        let advice = match nearest.filter(|it| it.0 <= SUGGESTION_DISTANCE_MAX) {
            Some((_, meant)) => format!("did you mean {meant}?"),
            None => format!("the keys here are {}", known.join(", ")),
        };
        Wrong { at: self.at, text: format!("unknown key {}: {advice}", quoted(&key)) }
    }

    pub(super) fn table(self, example: &str) -> Read<Vec<Self>> {
        let table = self.value.as_table().map(fields);
        table.ok_or_else(|| self.wrong(format!("write a table, such as {example}")))
    }

    /// A text, or a whole number as its digits.
    pub(super) fn text(self) -> Read<&'a str> {
        match self.value {
            DeValue::String(text) => Ok(text),
            DeValue::Integer(number) if number.radix() == 10 => Ok(number.as_str()),
            other => {
                Err(self.wrong(format!("write a text in quotes, and no {}", other.type_str())))
            }
        }
    }

    pub(super) fn parsed<T: FromStr<Err: Display>>(self) -> Read<T> {
        self.text()?.parse().map_err(|error| self.wrong(error))
    }

    /// The items of a list, or the one value.
    pub(super) fn each<T>(self, read: impl Fn(Self) -> Read<T>) -> Read<Vec<T>> {
        match self.value {
            DeValue::Array(items) if items.is_empty() => Err(self.wrong("the list is empty")),
            DeValue::Array(items) => (items.iter())
                .map(|it| read(Self { at: it.span().start, value: it.get_ref(), ..self }))
                .collect(),
            _ => Ok(vec![read(self)?]),
        }
    }

    /// Commands read `250` as minor units. In a limit that would be a costly misreading, so a file needs the
    /// decimals.
    pub(super) fn amount(self, asset: Option<&AssetEntry>) -> Read<Amount> {
        let asset = asset.ok_or_else(|| self.wrong("an amount needs `currency` in `when`"))?;
        let typed = self.text().ok().and_then(|it| it.parse::<AmountText>().ok());
        let typed = typed.filter(|it| asset.scale == 0 || it.as_minor().is_none());
        typed.and_then(|it| it.in_asset(asset).ok()).ok_or_else(|| {
            let example = Money::new(Amount::new(25_000), asset).decimal();
            self.wrong(format!(
                "write an amount of {} in quotes, with exactly {} decimals, such as \"{example}\"",
                asset.code, asset.scale
            ))
        })
    }
}
