//! The keys under which quotes count. An institution sets them for its own merchants, on the HF chain.

use tributary_chain::quote::DealerKey;
use tributary_types::{AccountId, OutcomeCode, PublicKey};

use crate::limits::{DEALER_ACCOUNTS_MAX, DEALER_ACCOUNTS_OF_INSTITUTION_MAX};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;

/// The merchants that have a key for quotes, ascending.
pub type Dealers = Vec<(AccountId, PublicKey)>;

impl Core {
    pub(crate) fn dealer_key(&self, account: AccountId) -> Option<&PublicKey> {
        let dealers = &self.compliance.in_force.get().dealers;
        let place = dealers.binary_search_by_key(&account, |it| it.0).ok()?;
        Some(&dealers[place].1)
    }

    pub(crate) fn check_dealer_key(&self, change: &DealerKey) -> Result<(), Refusal> {
        ensure(change.is_valid(), OutcomeCode::Malformed)?;
        ensure(change.key.is_none_or(|key| !key.is_weak()), OutcomeCode::WeakKey)?;
        let mut after = self.compliance.in_force.get().dealers.clone();
        apply(&mut after, change);
        let own = after.iter().filter(|it| Some(it.0.institution()) == change.owner()).count();
        let has_room =
            own <= DEALER_ACCOUNTS_OF_INSTITUTION_MAX && after.len() <= DEALER_ACCOUNTS_MAX;
        ensure(has_room, OutcomeCode::LimitReached)
    }
}

pub(crate) fn apply(dealers: &mut Dealers, change: &DealerKey) {
    for &account in &change.accounts {
        match (dealers.binary_search_by_key(&account, |it| it.0), change.key) {
            (Ok(place), Some(key)) => dealers[place].1 = key,
            (Ok(place), None) => _ = dealers.remove(place),
            (Err(place), Some(key)) => dealers.insert(place, (account, key)),
            (Err(_), None) => {}
        }
    }
}
