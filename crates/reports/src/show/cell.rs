//! One value in a row.

use tributary_client::Money;

/// A row of [`Cell`]s.
#[macro_export]
macro_rules! cells {
    ($($value:expr),+ $(,)?) => { vec![$($crate::Cell::from($value)),+] };
}

pub enum Cell {
    Text(String),
    /// Decimals and currency in a table, minor units in CSV.
    Money(Money),
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<Money> for Cell {
    fn from(money: Money) -> Self {
        Self::Money(money)
    }
}

impl<T: Into<Self>> From<Option<T>> for Cell {
    fn from(value: Option<T>) -> Self {
        value.map_or_else(|| "".into(), Into::into)
    }
}

impl Cell {
    pub fn in_table(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Money(money) => money.to_string(),
        }
    }

    /// Text that a spreadsheet would run gets an apostrophe in front.
    pub fn in_csv(&self) -> String {
        match self {
            Self::Text(text) => tributary_client::csv_cell(text).into_owned(),
            Self::Money(money) => money.minor().to_string(),
        }
    }

    /// As [`Cell::in_csv`], but money has its decimals.
    pub fn in_decimal_csv(&self) -> String {
        match self {
            Self::Text(_) => self.in_csv(),
            Self::Money(money) => money.decimal(),
        }
    }

    /// For files that no spreadsheet opens.
    pub fn into_plain(self) -> String {
        match self {
            Self::Text(text) => text,
            Self::Money(money) => money.minor().to_string(),
        }
    }

    pub fn is_number(&self) -> bool {
        match self {
            Self::Text(text) => text.parse::<i128>().is_ok(),
            Self::Money(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_of_csv_is_a_formula() {
        for text in ["=1+1", " =A1", "@SUM(A1)", "-2+cmd|x", "+f(1)"] {
            assert_eq!(Cell::from(text).in_csv(), format!("'{text}"));
        }
        for text in ["m1", "-5", "-shop", "+4479460000", "a=b", ""] {
            assert_eq!(Cell::from(text).in_csv(), text);
        }
    }
}
