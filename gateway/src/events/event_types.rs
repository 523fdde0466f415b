//! The types of events that a reader asks for.

use std::fmt;
use std::str::FromStr;

use tributary_database::index::Entry;
use tributary_database::withdrawals::WithdrawalStep;
use tributary_reports::index::IndexError;

use crate::api::Api;
use crate::payments::payment::Status;
use crate::problem::Problem;

/// The first five are in the order of [`Status`], and the last four in that of [`WithdrawalStep`].
const NAMES: [&str; 10] = [
    "payment.committed",
    "payment.pending",
    "payment.refused",
    "payment.held",
    "payment.voided",
    "hold.expired",
    "withdrawal.requested",
    "withdrawal.sent",
    "withdrawal.owed",
    "withdrawal.returned",
];
const EXPIRED: usize = 5;
const ALL_PAYMENTS: &str = "payment.*";
const ALL_WITHDRAWALS: &str = "withdrawal.*";
const WITHDRAWAL_BITS: u16 = 0b1111 << (EXPIRED + 1);

/// One bit for each name. The default has those of payments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EventTypes(u16);

impl EventTypes {
    pub fn of(names: &[String]) -> Result<Self, String> {
        names.iter().try_fold(Self(0), |all, name| all.with(name))
    }

    pub fn names(self) -> Vec<&'static str> {
        (0..NAMES.len()).filter(|place| self.has(*place)).map(|place| NAMES[place]).collect()
    }

    pub(crate) const fn has_expiries(self) -> bool {
        self.has(EXPIRED)
    }

    pub(crate) const fn has_withdrawals(self) -> bool {
        self.0 & WITHDRAWAL_BITS != 0
    }

    pub(crate) fn name_of_step(self, step: WithdrawalStep) -> Option<&'static str> {
        let place = EXPIRED + step as usize;
        self.has(place).then_some(NAMES[place])
    }

    /// The type of an event, if it is one of these.
    pub(crate) fn name_of(self, event: &Entry) -> Option<&'static str> {
        let place = event.expiry().map_or(Status::from(event.outcome) as usize, |_| EXPIRED);
        self.has(place).then_some(NAMES[place])
    }

    const fn has(self, place: usize) -> bool {
        self.0 & (1 << place) != 0
    }

    fn with(self, name: &str) -> Result<Self, String> {
        match NAMES.iter().position(|it| *it == name) {
            Some(place) => Ok(Self(self.0 | (1 << place))),
            None if name == ALL_PAYMENTS => Ok(Self(self.0 | Self::default().0)),
            None if name == ALL_WITHDRAWALS => Ok(Self(self.0 | WITHDRAWAL_BITS)),
            None => Err(format!(
                "`{name}` is not one of {ALL_PAYMENTS}, {ALL_WITHDRAWALS}, {}",
                NAMES.join(", ")
            )),
        }
    }
}

impl Api {
    pub(crate) fn check_types(&self, types: EventTypes) -> Result<(), Problem> {
        if types.has_expiries() && !self.index_settings.enabled {
            return Err(Problem::from(IndexError::Off).and("leave out `hold.expired`").at("types"));
        }
        Ok(())
    }
}

impl Default for EventTypes {
    fn default() -> Self {
        Self((1 << EXPIRED) - 1)
    }
}

impl fmt::Display for EventTypes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names().join(","))
    }
}

impl FromStr for EventTypes {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.split(',').try_fold(Self(0), Self::with)
    }
}
