//! Opens user accounts where the cluster's placement rules want them.
//!
//! The client keeps no copy of the rules: each receipt tells the next step. Every step can be repeated
//! under a new id, so an opening that was interrupted is finished by opening again.

use tokio::time::Instant;
use tributary_chain::operation::OpenAccount;
use tributary_chain::placement::{PlaceAccount, ReserveName, without_slot};
use tributary_chain::{Action, Operation};
use tributary_transport::Backoff;
use tributary_types::{AccountId, AccountName, AssetId, OutcomeCode, PublicKey, Receipt};

use super::first_use::not_submitted;
use super::operations::committed;
use crate::pay::reasons::reason;
use crate::{Admin, ItemError, OperationError, ResultWithCause, operation};

/// A user account for [`Admin::open_users`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NewUser {
    /// Unique within the institution.
    pub name: AccountName,
    /// It never changes.
    pub asset: AssetId,
    /// If present, every debit needs a signature with this key.
    pub owner: Option<PublicKey>,
    /// Selects the placement rules for this purpose. It needs version 7 of the rules.
    pub purpose: Option<AccountName>,
}

impl NewUser {
    /// Without owner and purpose.
    #[must_use]
    pub const fn new(name: AccountName, asset: AssetId) -> Self {
        Self { name, asset, owner: None, purpose: None }
    }
}

impl Admin<'_> {
    /// Opens user accounts by the cluster's placement rules, and returns their ids in order. An account
    /// that exists stays where it is, so the call can be repeated.
    #[must_use = "each result can be a refusal"]
    pub async fn open_users(self, users: &[NewUser]) -> Vec<Result<AccountId, OperationError>> {
        let first_step = |&NewUser { name, asset, owner, purpose }| {
            let open = OpenAccount { account: self.client.place_user(&name, asset), asset, owner };
            operation(match purpose {
                // Clusters of every version know this form.
                None => Action::OpenAccount(open),
                Some(_) => Action::PlaceAccount(PlaceAccount { open, purpose, is_reserved: false }),
            })
        };
        let steps = users.iter().map(first_step).collect();
        self.finish_openings(steps).await
    }

    /// Opens a user account in the slot of the customer `other`, so that one transaction can have both.
    /// The call can be repeated. It needs version 9 of the rules.
    ///
    /// # Errors
    /// [`OperationError`], with `registry_conflict` if the name or a placement rule demands another slot.
    pub async fn open_beside(
        self,
        user: NewUser,
        other: AccountId,
    ) -> Result<AccountId, OperationError> {
        let NewUser { name, asset, owner, purpose } = user;
        let Some(slot) = other.slot().filter(|_| other.is_user() && purpose.is_none()) else {
            let reason = "an account is opened beside a customer, and without a purpose".to_owned();
            return Err(OperationError::Refused { code: OutcomeCode::Malformed, reason });
        };
        let open = OpenAccount { account: self.client.place_user(&name, asset), asset, owner };
        // The first step binds the name permanently, so the second one must be possible too.
        for chain in [self.client.chain_of(open.account), self.client.chain_of(other)] {
            if !self.client.has_version_9(chain).await.map_err(not_submitted)? {
                let reason = format!(
                    "chain {chain} needs version 9 of the rules: run `tributary rules upgrade` first"
                );
                return Err(ItemError::Refused(reason).into());
            }
        }
        let step = operation(Action::ReserveName(ReserveName { open, slot }));
        let code = OutcomeCode::RegistryConflict;
        match self.finish_openings(vec![step]).await.remove(0) {
            Ok(account) if account.slot() == Some(slot) => Ok(account),
            Ok(_) => {
                let reason = "the name already has an account in another slot: choose a new name";
                Err(OperationError::Refused { code, reason: reason.to_owned() })
            }
            Err(error) => Err(error.explained(|it| {
                (it == code)
                    .then(|| "a placement rule wants the account in another slot".to_owned())
            })),
        }
    }

    async fn finish_openings(
        self,
        mut steps: Vec<Operation>,
    ) -> Vec<Result<AccountId, OperationError>> {
        let results = self.operate_and_place(&mut steps).await;
        let opened = steps.iter().zip(results).map(|(last, result)| {
            let receipt = committed(last.id, result)?.receipt;
            match (last.action.opening(), receipt.code) {
                (Some(open), OutcomeCode::Committed) => Ok(open.account),
                (_, code) => {
                    Err(OperationError::Refused { code, reason: reason(last.id, &receipt) })
                }
            }
        });
        opened.collect()
    }

    /// Like [`Admin::operate`]. An opening that a rule concerns is replaced by its further steps.
    pub(crate) async fn operate_and_place(
        self,
        operations: &mut [Operation],
    ) -> Vec<ResultWithCause> {
        let (deadline, mut backoff) = (Instant::now() + self.client.deadline(), Backoff::new());
        let (mut results, mut open) = self.take_steps(operations).await;
        for attempts in 1.. {
            let (places, next): (Vec<_>, Vec<_>) = open.into_iter().unzip();
            if next.is_empty() {
                break;
            }
            if places.iter().zip(&next).all(|(place, it)| operations[*place].action == *it) {
                backoff.wait(0, deadline).await;
            }
            let next: Vec<_> = next.into_iter().map(operation).collect();
            let (answers, further) = match Instant::now() < deadline {
                true => self.take_steps(&next).await,
                false => (vec![Err(unfinished(attempts).into()); next.len()], Vec::new()),
            };
            open = further.into_iter().map(|(index, action)| (places[index], action)).collect();
            for ((place, step), answer) in places.into_iter().zip(next).zip(answers) {
                (operations[place], results[place]) = (step, answer);
            }
        }
        results
    }

    /// Returns the result of each step, and the next step of each opening that has one, by index.
    async fn take_steps(self, steps: &[Operation]) -> (Vec<ResultWithCause>, Vec<(usize, Action)>) {
        let (results, in_doubt) = self.operate_with_doubts(steps).await;
        let next = steps.iter().zip(&results).enumerate().filter_map(|(index, (step, result))| {
            let next = match result {
                Ok(outcome) => next_step(&step.action, &outcome.receipt)?,
                // After a lost reply, and under proofs, that refusal comes without its receipt: repeat the step.
                Err(_) if in_doubt.contains(&(index, OutcomeCode::WrongChain)) => {
                    step.action.opening().map(|_| step.action.clone())?
                }
                Err(_) => return None,
            };
            Some((index, next))
        });
        let next = next.collect();
        (results, next)
    }
}

fn unfinished(attempts: u32) -> ItemError {
    let last = "the chain that a placement rule chose has not opened the account".to_owned();
    ItemError::Unanswered { attempts, last, may_have_executed: true }
}

fn next_step(last: &Action, receipt: &Receipt) -> Option<Action> {
    let open = last.opening().filter(|_| receipt.code == OutcomeCode::WrongChain)?.clone();
    let placed = AccountId::from_u128(receipt.detail.get()).ok();
    let placed = placed.filter(|id| without_slot(*id) == without_slot(open.account));
    Some(Action::PlaceAccount(match (last, placed) {
        (Action::OpenAccount(_), Some(_)) => {
            PlaceAccount { open, purpose: None, is_reserved: false }
        }
        (Action::PlaceAccount(place), Some(account)) if !place.is_reserved => {
            PlaceAccount { open: OpenAccount { account, ..open }, is_reserved: true, ..*place }
        }
        (Action::ReserveName(_), Some(account)) => {
            PlaceAccount { open: OpenAccount { account, ..open }, purpose: None, is_reserved: true }
        }
        // That chain has not received the rule yet.
        (Action::PlaceAccount(place), None) if place.is_reserved => place.clone(),
        _ => return None,
    }))
}
