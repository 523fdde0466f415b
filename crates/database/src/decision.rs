//! Who has decided a case, when and why.

use std::str::FromStr;

use tributary_types::TimeMs;

use crate::Result;
use crate::sql::Row;

const REASON_CHARACTERS_MAX: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub time: TimeMs,
    /// As the log of acts names the person or key.
    pub by: String,
    pub reason: Reason,
}

/// One line that is not empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason(String);

impl Decision {
    /// From three columns in a row. `None` while nothing is decided.
    pub(crate) fn read(row: &Row, first: usize) -> Result<Option<Self>> {
        let Some(by) = row.optional(first + 1)? else { return Ok(None) };
        let reason = Reason(row.optional(first + 2)?.unwrap_or_else(|| "(erased)".to_owned()));
        Ok(Some(Self { time: row.get(first)?, by, reason }))
    }
}

impl Reason {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Reason {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if !(1..=REASON_CHARACTERS_MAX).contains(&text.chars().count())
            || text.contains(char::is_control)
        {
            return Err(format!("a reason is one line of 1 to {REASON_CHARACTERS_MAX} characters"));
        }
        Ok(Self(text.to_owned()))
    }
}
