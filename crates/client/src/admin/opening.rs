//! Opens user accounts where the cluster's placement rules want them.
//!
//! The client keeps no copy of the rules: each receipt tells the next step. Every step can be repeated
//! under a new id, so an opening that was interrupted is finished by opening again.

use tokio::time::Instant;
use tributary_chain::operation::OpenAccount;
use tributary_chain::placement::{PlaceAccount, without_slot};
use tributary_chain::{Action, Operation};
use tributary_transport::Backoff;
use tributary_types::{AccountId, AccountName, AssetId, OutcomeCode, PublicKey};

use crate::pay::reasons::reason;
use crate::{Admin, ItemError, ItemResult, OperationError, operation};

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
        let mut steps: Vec<_> = users.iter().map(first_step).collect();
        let results = self.operate_and_place(&mut steps).await;
        let opened = steps.iter().zip(results).map(|(last, result)| {
            let receipt = result?.receipt;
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
    pub(crate) async fn operate_and_place(self, operations: &mut [Operation]) -> Vec<ItemResult> {
        let (deadline, mut backoff) = (Instant::now() + self.client.deadline(), Backoff::new());
        let mut results = self.operate(operations).await;
        for attempts in 1.. {
            let steps = operations.iter().zip(&results).enumerate();
            let (places, next): (Vec<_>, Vec<_>) = steps
                .filter_map(|(place, (last, result))| {
                    Some((place, operation(next_step(&last.action, result)?)))
                })
                .unzip();
            if next.is_empty() {
                break;
            }
            if places.iter().zip(&next).all(|(place, it)| operations[*place].action == it.action) {
                backoff.wait(0, deadline).await;
            }
            let answers = match Instant::now() < deadline {
                true => self.operate(&next).await,
                false => vec![Err(unfinished(attempts)); next.len()],
            };
            for ((place, step), answer) in places.into_iter().zip(next).zip(answers) {
                (operations[place], results[place]) = (step, answer);
            }
        }
        results
    }
}

fn unfinished(attempts: u32) -> ItemError {
    let last = "the chain that a placement rule chose has not opened the account".to_owned();
    ItemError::Unanswered { attempts, last, may_have_executed: true }
}

fn next_step(last: &Action, result: &ItemResult) -> Option<Action> {
    let open = last.opening()?.clone();
    let receipt = match result {
        Ok(outcome) if outcome.receipt.code == OutcomeCode::WrongChain => outcome.receipt,
        // After a lost reply, that refusal comes without its receipt.
        Err(ItemError::Unanswered { last: error, .. })
            if error.ends_with(OutcomeCode::WrongChain.as_str()) =>
        {
            return Some(last.clone());
        }
        _ => return None,
    };
    let placed = AccountId::from_u128(receipt.detail.get()).ok();
    let placed = placed.filter(|id| without_slot(*id) == without_slot(open.account));
    Some(Action::PlaceAccount(match (last, placed) {
        (Action::OpenAccount(_), Some(_)) => {
            PlaceAccount { open, purpose: None, is_reserved: false }
        }
        (Action::PlaceAccount(place), Some(account)) if !place.is_reserved => {
            PlaceAccount { open: OpenAccount { account, ..open }, is_reserved: true, ..*place }
        }
        // That chain has not received the rule yet.
        (Action::PlaceAccount(place), None) if place.is_reserved => place.clone(),
        _ => return None,
    }))
}
