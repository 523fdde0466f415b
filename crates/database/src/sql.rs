//! Statements with their values, and the rows that they return.
//!
//! Columns are `BIGINT`, `TEXT` or `BYTEA`. Both databases treat these alike.

use std::borrow::Cow;

use serde::Serialize;
use serde::de::DeserializeOwned;
use sqlx::any::{AnyArguments, AnyRow};
use sqlx::{Arguments as _, Row as _};
use tributary_types::{AccountId, Amount, PaymentId, Reference, TimeMs};

use crate::error::{Error, Result};

/// A statement with a `?` for each value, as in `sql!("DELETE FROM people WHERE name = ?", name)`.
macro_rules! sql {
    ($text:expr $(, $value:expr)* $(,)?) => {
        $crate::sql::Sql::of_values($text, vec![$($crate::sql::ToValue::to_value(&$value)),*])
    };
}
pub(crate) use sql;

pub(crate) struct Sql {
    text: Cow<'static, str>,
    values: Vec<Value>,
}

/// PostgreSQL needs the type of a NULL too.
pub(crate) enum Value {
    Number(Option<i64>),
    Text(Option<String>),
    Bytes(Option<Vec<u8>>),
}

pub(crate) struct Row(pub(crate) AnyRow);

/// A value that is stored as text.
pub(crate) struct Json<T>(pub(crate) T);

pub(crate) trait ToValue {
    const NULL: Value;
    fn to_value(&self) -> Value;
}

pub(crate) trait FromColumn: Sized {
    /// `None` for NULL.
    fn read(row: &Row, column: usize) -> Result<Option<Self>>;
}

impl Sql {
    /// The text is static, so that no user's text can become SQL.
    pub(crate) const fn new(text: &'static str) -> Self {
        Self::of_values(text, Vec::new())
    }

    pub(crate) const fn of_values(text: &'static str, values: Vec<Value>) -> Self {
        Self { text: Cow::Borrowed(text), values }
    }

    /// For a text that is made of the names of tables and columns.
    pub(crate) const fn of_schema(text: String) -> Self {
        Self { text: Cow::Owned(text), values: Vec::new() }
    }

    pub(crate) fn with(mut self, value: &(impl ToValue + ?Sized)) -> Self {
        self.values.push(value.to_value());
        self
    }

    /// Appends a blank and a further part.
    pub(crate) fn and(mut self, mut part: Self) -> Self {
        self.text.to_mut().extend([" ", &part.text]);
        self.values.append(&mut part.values);
        self
    }

    /// Appends the parts with commas between them. A statement has at most 32,766 values.
    pub(crate) fn and_list(self, parts: impl IntoIterator<Item = Self>) -> Self {
        parts.into_iter().enumerate().fold(self, |all, (place, part)| {
            if place == 0 { all.and(part) } else { all.and(Self::new(",")).and(part) }
        })
    }

    /// Appends a list of parts of one form, padded to a power of two with parts whose values are NULL.
    /// So a statement has few variants, and these stay in the cache of prepared statements.
    pub(crate) fn and_padded_list(mut self, mut parts: Vec<Self>) -> Self {
        let (count, Some(first)) = (parts.len().next_power_of_two(), parts.first()) else {
            return self;
        };
        self.values.reserve(count * first.values.len());
        let nulls = || Self {
            text: first.text.clone(),
            values: first.values.iter().map(Value::null).collect(),
        };
        let mut padding = (parts.len()..count).map(|_| nulls()).collect();
        parts.append(&mut padding);
        self.and_list(parts)
    }

    /// SQLite copies each page that a statement changes, in order to undo that statement alone. With
    /// this, a violated constraint undoes the whole transaction, which needs no copies.
    pub(crate) fn without_statement_journal(mut self) -> Self {
        if let Some((verb @ ("INSERT" | "UPDATE"), rest)) = self.text.split_once(' ')
            && !rest.starts_with("OR ")
        {
            self.text = [verb, " OR ROLLBACK ", rest].concat().into();
        }
        self
    }

    pub(crate) const fn value_count(&self) -> usize {
        self.values.len()
    }

    #[cfg(test)]
    pub(crate) fn text(&self) -> String {
        self.text.to_string()
    }

    pub(crate) fn into_parts(self, is_postgres: bool) -> sqlx::Result<(String, AnyArguments)> {
        let mut arguments = AnyArguments::default();
        arguments.reserve(self.values.len(), 0);
        for value in self.values {
            let added = match value {
                Value::Number(it) => arguments.add(it),
                Value::Text(it) => arguments.add(it),
                Value::Bytes(it) => arguments.add(it),
            };
            added.map_err(sqlx::Error::Encode)?;
        }
        Ok((if is_postgres { numbered(&self.text) } else { self.text.into_owned() }, arguments))
    }
}

impl Value {
    const fn null(&self) -> Self {
        match self {
            Self::Number(_) => Self::Number(None),
            Self::Text(_) => Self::Text(None),
            Self::Bytes(_) => Self::Bytes(None),
        }
    }
}

/// Completes `INSERT INTO table (columns)`. There must be a row, and no first column may be NULL.
pub(crate) fn insert(start: &'static str, rows: Vec<Sql>) -> Sql {
    let all = sql!(start).and(sql!("SELECT * FROM (VALUES")).and_padded_list(rows);
    all.and(sql!(") AS given WHERE column1 IS NOT NULL"))
}

/// With `$1`, `$2` and so on for the question marks.
fn numbered(text: &str) -> String {
    let part = |(number, part): (usize, &str)| match number {
        0 => part.to_owned(),
        _ => format!("${number}{part}"),
    };
    text.split('?').enumerate().map(part).collect()
}

impl Row {
    pub(crate) fn get<T: FromColumn>(&self, column: usize) -> Result<T> {
        self.optional(column)?.ok_or_else(|| Error::Damaged(format!("column {column} is NULL")))
    }

    pub(crate) fn optional<T: FromColumn>(&self, column: usize) -> Result<Option<T>> {
        T::read(self, column)
    }
}

macro_rules! stored {
    ($($type:ty: $kind:ident($raw:ty), $to:expr, $from:expr;)+) => {$(
        impl ToValue for $type {
            const NULL: Value = Value::$kind(None);

            fn to_value(&self) -> Value {
                let convert: fn(&Self) -> $raw = $to;
                Value::$kind(Some(convert(self)))
            }
        }

        impl FromColumn for $type {
            fn read(row: &Row, column: usize) -> Result<Option<Self>> {
                let convert: fn($raw) -> Option<Self> = $from;
                let wrong = || Error::Damaged(format!("column {column} is no {}", stringify!($type)));
                let raw: Option<$raw> = row.0.try_get(column)?;
                raw.map(|it| convert(it).ok_or_else(wrong)).transpose()
            }
        }
    )+};
}

stored! {
    i64: Number(i64), |it| *it, Some;
    u32: Number(i64), |it| i64::from(*it), |it| it.try_into().ok();
    bool: Number(i64), |it| i64::from(*it), |it| Some(it != 0);
    TimeMs: Number(i64), |it| it.get().try_into().unwrap_or(i64::MAX), |it| it.try_into().ok().map(TimeMs::new);
    String: Text(String), Clone::clone, Some;
    Amount: Text(String), |it| it.get().to_string(), |it| it.parse().ok().map(Amount::new);
    Vec<u8>: Bytes(Vec<u8>), Clone::clone, Some;
    Reference: Bytes(Vec<u8>), |it| it.0.to_vec(), |it| it.try_into().ok().map(Reference);
    PaymentId: Bytes(Vec<u8>), |it| it.to_be_bytes().to_vec(), |it| PaymentId::from_bytes(it.try_into().ok()?).ok();
    AccountId: Bytes(Vec<u8>), |it| it.get().to_be_bytes().to_vec(), |it| AccountId::from_u128(u128::from_be_bytes(it.try_into().ok()?)).ok();
}

impl ToValue for str {
    const NULL: Value = Value::Text(None);

    fn to_value(&self) -> Value {
        Value::Text(Some(self.to_owned()))
    }
}

impl<T: ToValue + ?Sized> ToValue for &T {
    const NULL: Value = T::NULL;

    fn to_value(&self) -> Value {
        T::to_value(self)
    }
}

impl<T: ToValue> ToValue for Option<T> {
    const NULL: Value = T::NULL;

    fn to_value(&self) -> Value {
        self.as_ref().map_or(T::NULL, T::to_value)
    }
}

impl<T: Serialize> ToValue for Json<T> {
    const NULL: Value = Value::Text(None);

    fn to_value(&self) -> Value {
        Value::Text(Some(serde_json::to_string(&self.0).expect("no map has other keys than text")))
    }
}

impl<T: DeserializeOwned> FromColumn for Json<T> {
    fn read(row: &Row, column: usize) -> Result<Option<Self>> {
        let parsed = String::read(row, column)?.map(|text| serde_json::from_str(&text).map(Self));
        parsed.transpose().map_err(|_| {
            Error::Damaged(format!("column {column} is no {}", std::any::type_name::<T>()))
        })
    }
}
