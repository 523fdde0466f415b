//! Brings an account's status into line with its stops, and keeps other people's freezes in force.
//!
//! Any number of processes may do so at once. Each step reads the row, then the ledger, and writes
//! the row only if it is unchanged. An operation's id is stored before it is sent, and stays until
//! its outcome is known, so no late copy undoes a later step.

use anyhow::{Context as _, Result, bail};
use futures_util::future::BoxFuture;
use tributary_client::AccountStatus::{Closed, Frozen, Open};
use tributary_client::{
    AccountClass, AccountId, AccountStatus, AskError, Client, Operation, OperationError,
    ResolveError, TimeMs, new_payment_id, status_change, wall_clock,
};
use tributary_database::names::ProfileKey;
use tributary_database::stops::FrozenBy::{Nobody, Others, Screening};
use tributary_database::stops::{Freeze, FrozenBy, UnderReview};
use tributary_database::{Database, Error};

use crate::accounts::party_names::DATABASE_WAIT_MAX;

pub(super) const ACTOR: &str = "screening";
const STEPS_MAX: usize = 12;

#[derive(Clone, Copy)]
pub struct Freezer<'a> {
    pub client: &'a Client,
    pub database: &'a Database,
    /// The setting. Screening never lifts a freeze that was begun without it.
    pub reopens: Option<bool>,
    /// Screening is known to be on, so a failure of the database is an error and not a warning.
    pub screens: bool,
}

/// The context of an error that has not held up a freeze.
#[derive(Debug)]
pub(super) struct NotRecorded;

impl std::fmt::Display for NotRecorded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the account is frozen, but the dismissal of a sanctions hit could reopen it")
    }
}

impl<'a> Freezer<'a> {
    /// For everyone but screening. A stopped account cannot be reopened or closed.
    pub fn set_status(self, id: AccountId, status: AccountStatus) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (key, database) = (ProfileKey::of(id), self.database);
            let apply = || self.client.admin().apply(status_change(id, status));
            if database.is_absent() && !self.screens {
                return Ok(apply().await?);
            }
            if status == Frozen {
                // The first note is for a lift in progress, the second for a freeze.
                let before = promptly(database.note_other_freeze(key)).await;
                let applied = apply().await;
                let after = promptly(database.note_other_freeze(key)).await;
                applied?;
                return self.tolerate(before.and(after).context(NotRecorded));
            }
            match promptly(database.freeze_of(key)).await {
                Ok(Some(row)) if row.is_stopped => bail!(UnderReview),
                Ok(Some(_)) => self.settle(key).await.map(drop)?,
                Ok(None) => {}
                Err(error) => {
                    self.tolerate(Err(error).context("sanctions hits are not checked"))?
                }
            }
            Ok(apply().await?)
        })
    }

    fn tolerate(self, result: Result<()>) -> Result<()> {
        match result {
            Err(error) if !self.screens => {
                tracing::warn!("if live screening is on, {error:#}");
                Ok(())
            }
            result => result,
        }
    }

    /// Returns the status afterwards. It is `None` if the account never had a stop, or does not exist.
    pub(super) fn settle(self, key: ProfileKey) -> BoxFuture<'a, Result<Option<AccountStatus>>> {
        Box::pin(async move {
            let window_ms = self.client.genesis().parameters.id_window_back_ms;
            for _ in 0..STEPS_MAX {
                let Some(row) = self.database.freeze_of(key).await? else { return Ok(None) };
                let Some(id) = self.id_of(&row).await? else { return Ok(None) };
                let Some((status, now)) = status_of(self.client, id).await? else {
                    return Ok(None);
                };
                if let Some(operation) = row.operation {
                    // It cannot execute any more, and the next step sees whether it has.
                    if now > operation.time().plus_ms(window_ms) {
                        self.database.replace_freeze(&Freeze { operation: None, ..row }).await?;
                        continue;
                    }
                    let change = status_change(id, if row.opens { Open } else { Frozen });
                    self.finish(row, id, Operation { id: operation, ..change }).await?;
                    continue;
                }
                let (owner, wanted) = next_step(row.is_stopped, row.owner, status, self.reopens);
                if (owner, wanted) == (row.owner, status) {
                    return Ok(Some(status));
                }
                let operation = (wanted != status).then(new_payment_id);
                let new = Freeze { id: Some(id), owner, operation, opens: wanted == Open, ..row };
                let is_again = row.owner != Nobody && (status, wanted) == (Open, Frozen);
                if self.database.replace_freeze(&new).await? && is_again {
                    tracing::warn!("{id} should be frozen but is open: screening freezes it again");
                }
            }
            bail!("the account's status keeps changing")
        })
    }

    /// Sends the row's operation, and removes it once it cannot execute any more.
    async fn finish(self, row: Freeze, id: AccountId, operation: Operation) -> Result<()> {
        let ended = Freeze { operation: None, ..row };
        match self.client.admin().apply(operation).await {
            Ok(()) => {
                let owner = if row.opens && row.owner == Screening { Nobody } else { row.owner };
                if self.database.replace_freeze(&Freeze { owner, ..ended }).await? {
                    let action = if row.opens { "reopen" } else { "freeze" };
                    self.database.log_act(wall_clock(), ACTOR, action, &id.to_string()).await?;
                }
                Ok(())
            }
            Err(error @ OperationError::Refused { .. }) => {
                self.database.replace_freeze(&ended).await?;
                Err(error.into())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// A name can be stored before its account is opened.
    async fn id_of(self, row: &Freeze) -> Result<Option<AccountId>> {
        if row.id.is_some() {
            return Ok(row.id);
        }
        let profiles = self.database.profiles(&[row.account.as_id()]).await?;
        let Some(profile) = profiles.get(row.account.as_id()) else { return Ok(None) };
        let found = match (profile.id, profile.name) {
            (None, Some(name)) if row.account.is_merchant() => {
                self.client.resolve_merchant(&name).await
            }
            (None, Some(name)) => self.client.resolve_user(&name).await,
            (id, _) => return Ok(id),
        };
        match found {
            Err(ResolveError::Unknown(_)) => Ok(None),
            found => Ok(Some(found?)),
        }
    }
}

/// With the chain's time, and without regulators' blocks, which screening leaves alone.
pub(super) async fn status_of(
    client: &Client,
    id: AccountId,
) -> Result<Option<(AccountStatus, TimeMs)>, AskError> {
    Ok(match id.class() {
        AccountClass::Hf => client.settled_merchant(id).await?.map(|it| (it.value.status, it.time)),
        _ => client.account(id).await?.map(|it| (it.value.status, it.time)),
    })
}

pub(super) async fn promptly<T>(work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let late = Error::Late(DATABASE_WAIT_MAX);
    tokio::time::timeout(DATABASE_WAIT_MAX, work).await.unwrap_or(Err(late))
}

/// The owner and the status that come next.
fn next_step(
    is_stopped: bool,
    owner: FrozenBy,
    status: AccountStatus,
    reopens: Option<bool>,
) -> (FrozenBy, AccountStatus) {
    match (is_stopped, owner, status) {
        (true, Nobody, Open) => (if reopens == Some(true) { Screening } else { Others }, Frozen),
        // The setting has changed, and a process without it may carry out the dismissal.
        (true, Screening, Frozen) if reopens == Some(false) => (Others, Frozen),
        (true, Nobody, Frozen | Closed) => (Others, status),
        // Without a stop, screening's lift has overtaken the freeze of the others.
        (true, _, Open) | (false, Others, Open) => (owner, Frozen),
        (true, _, _) => (owner, status),
        (false, Screening, Frozen) if reopens != Some(false) => (Screening, Open),
        (false, _, _) => (Nobody, status),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_ends_frozen_and_a_dismissal_lifts_only_the_freeze_of_screening() {
        let settled = |is_stopped: bool, start: (FrozenBy, AccountStatus), reopens: bool| {
            let step = |(owner, status)| next_step(is_stopped, owner, status, Some(reopens));
            let end = step(step(start));
            assert_eq!(step(end), end);
            end
        };
        for (start, stopped, dismissed) in [
            ((Nobody, Open), (Screening, Frozen), Open),
            ((Nobody, Frozen), (Others, Frozen), Frozen),
            ((Nobody, Closed), (Others, Closed), Closed),
            ((Screening, Open), (Screening, Frozen), Open),
            ((Screening, Frozen), (Screening, Frozen), Open),
            ((Screening, Closed), (Screening, Closed), Closed),
            ((Others, Open), (Others, Frozen), Frozen),
            ((Others, Frozen), (Others, Frozen), Frozen),
            ((Others, Closed), (Others, Closed), Closed),
        ] {
            assert_eq!(settled(true, start, true), stopped);
            assert_eq!(settled(false, start, true), (Nobody, dismissed));
            assert_eq!(settled(false, settled(true, start, false), false), (Nobody, stopped.1));
        }
        assert_eq!(next_step(true, Nobody, Open, None), (Others, Frozen));
        assert_eq!(settled(true, (Screening, Frozen), false), (Others, Frozen));
    }
}
