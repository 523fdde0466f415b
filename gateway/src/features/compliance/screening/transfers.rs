//! Screens the parties of a transfer, and tells whether it may go on.

use std::sync::atomic::Ordering::Relaxed;

use tributary_client::AccountId;
use tributary_database::names::{Profile, ProfileKey};
use tributary_database::screening::HitState;
use tributary_database::stops::{FrozenBy, Stop};

use super::accounts::problem;
use super::matching::{pieces, stops_of};
use super::subjects::{Subject, plain, subjects_of, words};
use crate::api::Api;
use crate::problem::Problem;

/// ISO 20022's limit. A longer name would slow the matcher down, so it is screened in pieces.
const NAME_CHARACTERS_MAX: usize = 140;

pub struct Transfer<'a> {
    pub uetr: &'a str,
    /// The institution's customer or merchant.
    pub own: AccountId,
    /// The other side, of any class.
    pub other: ProfileKey,
    pub names: &'a [String],
    /// The money is here already, so any hit freezes `own`.
    pub has_arrived: bool,
}

/// It covers all stops of the transfer, also those that other lists have made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Screened {
    Clear,
    /// With `is_new`, this call has added a stop.
    Waiting {
        is_new: bool,
    },
    Confirmed,
    /// This gateway has no lists, or another has newer ones.
    NotHere,
}

impl Api {
    /// Safe to repeat. Hits and stops are stored before it returns. It is `Clear` while screening is off.
    pub(crate) async fn screen_transfer(
        &self,
        transfer: &Transfer<'_>,
    ) -> Result<Screened, Problem> {
        if !self.screening.is_known.load(Relaxed) {
            self.screening.heartbeat(&self.database).await?;
        }
        let is_behind = self.screening.is_behind.load(Relaxed);
        let Some(loaded) = self.screening.loaded().filter(|_| !is_behind) else {
            return Ok(if self.screening.is_off() { Screened::Clear } else { Screened::NotHere });
        };
        let (id, key) = (transfer.own, ProfileKey::of(transfer.own));
        let stored =
            (key, self.database.profiles(&[id]).await?.get(id).cloned().unwrap_or_default());
        let (own, others) = subjects(transfer, &stored);
        // A dismissal holds between these two accounts, and clears no namesake elsewhere.
        let scope = format!("iso20022 {}", transfer.other.namesakes()[0].as_id());
        let mut stops = stops_of(&loaded, own, Some(id), None).await.map_err(problem)?;
        let others = stops_of(&loaded, others, Some(id), Some(scope)).await.map_err(problem)?;
        let of_transfer = Vec::from_iter(
            stops
                .iter()
                .chain(&others)
                .map(|it| Stop { transfer: Some(transfer.uetr.to_owned()), ..it.clone() }),
        );
        if transfer.has_arrived {
            stops.extend(others);
        }
        let stops_account = !stops.is_empty();
        stops.extend(of_transfer);
        let is_new = self.database.add_stops(&stops, &[stored]).await?;
        if stops_account && is_new {
            self.try_to_settle(key).await;
        }
        Ok(match self.transfer_state(id, transfer.uetr).await? {
            Screened::Waiting { .. } => Screened::Waiting { is_new },
            state => state,
        })
    }

    /// By the stored stops alone, also while screening is off.
    pub(crate) async fn transfer_state(
        &self,
        own: AccountId,
        uetr: &str,
    ) -> Result<Screened, Problem> {
        let key = ProfileKey::of(own);
        let states = self.database.transfer_states(key, uetr).await?;
        if states.is_empty() {
            return Ok(Screened::Clear);
        }
        if states.contains(&HitState::Confirmed) {
            return Ok(Screened::Confirmed);
        }
        // Until screening has lifted its freeze, the ledger would refuse the payment.
        let freeze = self.database.freeze_of(key).await?;
        let awaits_lift =
            freeze.is_some_and(|it| !it.is_stopped && it.owner == FrozenBy::Screening);
        let waits = awaits_lift || states.contains(&HitState::Open);
        Ok(if waits { Screened::Waiting { is_new: false } } else { Screened::Clear })
    }
}

/// The account's own names that the transfer has, whose dismissals carry over, and all other names.
fn subjects(
    transfer: &Transfer<'_>,
    stored: &(ProfileKey, Profile),
) -> (Vec<Subject>, Vec<Subject>) {
    let (known, mut own, mut others) = (subjects_of(stored), Vec::new(), Vec::new());
    let customer = stored.1.name.map_or_else(|| transfer.own.to_string(), |it| it.to_string());
    for name in transfer.names {
        match known.iter().find(|it| words(&it.name) == words(name)) {
            Some(subject) => own.push(subject.clone()),
            None => {
                others.extend(pieces(&plain(name), NAME_CHARACTERS_MAX).into_iter().map(|name| {
                    Subject {
                        profile: Some(stored.0),
                        customer: Some(customer.clone()),
                        name,
                        line: None,
                    }
                }))
            }
        }
    }
    (own, others)
}
