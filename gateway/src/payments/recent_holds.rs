//! The holds that this gateway made lately. What a hold was made with never changes, so its first
//! capture or void needs no read. Only the chain decides whether it is still open.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tributary_client::{AccountId, Payment, PaymentId};

use crate::limits::RECENT_HOLDS_MAX;

/// An id is unique only on one chain, so the payer is part of the key.
type Holds = BTreeMap<(PaymentId, AccountId), Payment>;

#[derive(Default)]
pub struct RecentHolds(Mutex<Holds>);

impl RecentHolds {
    pub fn insert(&self, hold: Payment) {
        let mut holds = self.holds();
        holds.insert((hold.id, hold.debit), hold);
        if holds.len() > RECENT_HOLDS_MAX {
            // An id begins with its time.
            holds.pop_first();
        }
    }

    pub fn take(&self, id: PaymentId, payer: AccountId) -> Option<Payment> {
        self.holds().remove(&(id, payer))
    }

    fn holds(&self) -> MutexGuard<'_, Holds> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use tributary_client::{
        AccountClass, Amount, AssetId, InstitutionId, PaymentDraft, Slot, TimeMs,
    };

    use super::*;

    #[test]
    fn the_newest_holds_are_found_under_their_own_payer() {
        let account = |class, name: &str| {
            let slot = Slot::new(7).unwrap();
            AccountId::named(class, InstitutionId::new(1), &name.parse().unwrap(), slot)
        };
        let [ann, bob] = ["ann", "bob"].map(|name| account(AccountClass::User, name));
        let shop = account(AccountClass::Hf, "shop");
        let draft = PaymentDraft::between(ann, shop, Amount::new(1), AssetId::new(1));
        let hold =
            |ms| Payment { id: PaymentId::new(TimeMs::new(ms), [0; 10]), ..*draft.payment() };
        let holds = RecentHolds::default();
        (0..=RECENT_HOLDS_MAX as u64).for_each(|ms| holds.insert(hold(ms)));
        assert_eq!(holds.take(hold(0).id, ann), None);
        assert_eq!(holds.take(hold(1).id, bob), None);
        assert_eq!(holds.take(hold(1).id, ann), Some(hold(1)));
        assert_eq!(holds.holds().len(), RECENT_HOLDS_MAX - 1);
    }
}
