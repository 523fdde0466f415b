//! What rules read of a customer besides its balance.

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, AccountName, TimeMs, canonical};

use crate::features::records::DocumentFingerprint;

pub const TAGS_MAX: usize = 8;
const DAY_MS: u64 = 86_400_000;

/// An account begins with level 0 and no tags.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// How well its institution has identified the owner. The policies give the numbers their meaning.
    pub level: u8,
    /// Ascending, and at most [`TAGS_MAX`].
    pub tags: Vec<AccountName>,
    pub evidence: Option<DocumentFingerprint>,
}
canonical!(Profile { level: u8, tags: Vec<AccountName>, evidence: Option<DocumentFingerprint> });

/// Changes the profile of a customer. What it does not name stays, so two changes do not undo each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileChange {
    pub account: AccountId,
    pub level: Option<u8>,
    pub add_tags: Vec<AccountName>,
    pub remove_tags: Vec<AccountName>,
    pub evidence: Option<DocumentFingerprint>,
}
canonical!(ProfileChange {
    account: AccountId,
    level: Option<u8>,
    add_tags: Vec<AccountName>,
    remove_tags: Vec<AccountName>,
    evidence: Option<DocumentFingerprint>,
});

impl ProfileChange {
    /// `None` if the account would have too many tags, or a list is too long.
    #[must_use]
    pub fn apply(&self, before: &Profile) -> Option<Profile> {
        if self.add_tags.len().max(self.remove_tags.len()) > TAGS_MAX {
            return None;
        }
        let kept = before.tags.iter().filter(|tag| !self.remove_tags.contains(tag));
        let mut tags: Vec<_> = kept.chain(&self.add_tags).copied().collect();
        tags.sort_unstable();
        tags.dedup();
        let (level, evidence) =
            (self.level.unwrap_or(before.level), self.evidence.or(before.evidence));
        (tags.len() <= TAGS_MAX).then_some(Profile { level, tags, evidence })
    }
}

/// The days of UTC since 1970.
#[inline]
#[must_use]
pub const fn day_of(time: TimeMs) -> u64 {
    time.get() / DAY_MS
}

/// A number that rises by one on the first day of each month of the Gregorian calendar.
#[must_use]
pub const fn month_of(day: u64) -> u64 {
    // Counted from 1 March of the year 0, so that a leap day ends its year. 400 years have 146,097 days.
    let (era, of_era) = ((day + 719_468) / 146_097, (day + 719_468) % 146_097);
    let year = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    (era * 400 + year) * 12 + (5 * of_year + 2) / 153
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn months_begin_where_the_calendar_says() {
        let mut first = 0;
        for year in 1970..2500_u64 {
            let is_leap =
                year.is_multiple_of(4) && !year.is_multiple_of(100) || year.is_multiple_of(400);
            for days in [31, 28 + u64::from(is_leap), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] {
                let month = month_of(first);
                assert_eq!(
                    (month_of(first + days - 1), month_of(first + days)),
                    (month, month + 1)
                );
                first += days;
            }
        }
    }
}
