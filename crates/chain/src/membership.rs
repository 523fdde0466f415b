//! Members that are suspended, and institutions that have left.

use serde::{Deserialize, Serialize};
use tributary_types::{AccountName, InstitutionId, canonical};

use crate::features::charter::{ActionClass, Charter, Requirement, Requirements};

/// Most institutions that have left. With them, the charter still fits one message.
pub const DEPARTED_MAX: usize = 256;

/// An institution leaves the cluster for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    pub institution: InstitutionId,
    pub name: AccountName,
    /// The member that ends its holds, and pays out and closes its accounts.
    pub successor: InstitutionId,
}
canonical!(Departure { institution: InstitutionId, name: AccountName, successor: InstitutionId });

/// The institutions that do no business.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inactive {
    /// Members, oldest first.
    pub suspended: Vec<InstitutionId>,
    /// Oldest first. None of them is a member, and each successor is one.
    pub departed: Vec<Departure>,
}
canonical!(Inactive { suspended: Vec<InstitutionId>, departed: Vec<Departure> });

impl Charter {
    #[must_use]
    pub fn is_suspended(&self, institution: InstitutionId) -> bool {
        self.inactive.suspended.contains(&institution)
    }

    #[must_use]
    pub fn departure(&self, institution: InstitutionId) -> Option<&Departure> {
        self.inactive.departed.iter().find(|it| it.institution == institution)
    }

    /// Takes the institution out. Its successor also takes over those that it had succeeded, and
    /// thresholds fall as far as the remaining members need.
    pub fn remove(&mut self, departure: Departure) {
        let (leaver, inactive) = (departure.institution, &mut self.inactive);
        self.members.retain(|it| it.institution != leaver);
        inactive.suspended.retain(|it| *it != leaver);
        inactive.departed.retain(|it| it.institution != leaver);
        for earlier in inactive.departed.iter_mut().filter(|it| it.successor == leaver) {
            earlier.successor = departure.successor;
        }
        inactive.departed.push(departure);
        self.requirements = Requirements::new(|class: ActionClass| {
            let (before, most) =
                (self.requirements.of(class), class.threshold_max(self.members.len()));
            let threshold = before.threshold.min(u16::try_from(most).unwrap_or(u16::MAX));
            Requirement { threshold, ..before }
        });
    }
}
