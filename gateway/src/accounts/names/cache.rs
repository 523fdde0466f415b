//! A bounded map from names to ids. A new name replaces at most one other.
//!
//! A secret hash puts each name into a small set, which forgets its least recently used name. So no
//! step takes long, and a name that is used often stays.

use std::hash::{BuildHasher as _, RandomState};
use std::hint::black_box;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tributary_client::{AccountClass, AccountId, AccountName};

use crate::accounts::Account;

const SET_NAMES_MAX: usize = 16;

/// The most recently used name is last. A customer and a merchant can have the same name.
type Set = Vec<(AccountName, AccountId)>;

pub struct NameCache {
    sets: Mutex<Vec<Set>>,
    set_count: usize,
    hasher: RandomState,
}

impl NameCache {
    pub fn new(names_max: usize) -> Self {
        let set_count = names_max.div_ceil(SET_NAMES_MAX);
        Self {
            sets: Mutex::new(vec![Set::new(); set_count]),
            set_count,
            hasher: RandomState::new(),
        }
    }

    pub fn get(&self, class: AccountClass, name: &AccountName) -> Option<AccountId> {
        let index = self.index_of(name);
        find(&mut self.sets()[index], class, name)
    }

    /// Replaces each known name by its id. It holds the lock throughout, so pass few at a time.
    pub fn resolve<'a>(&self, accounts: impl Iterator<Item = (AccountClass, &'a mut Account)>) {
        let named: Vec<_> = accounts
            .filter_map(|(class, it)| Some((self.index_of(&it.name()?), class, it)))
            .collect();
        let mut sets = self.sets();
        // Prefetches the sets: in so short a loop, the processor's cache misses overlap.
        for (index, ..) in &named {
            black_box(sets[*index].last().copied());
        }
        for (index, class, account) in named {
            if let Some(id) = account.name().and_then(|it| find(&mut sets[index], class, &it)) {
                *account = Account::Id(id);
            }
        }
    }

    pub fn insert(&self, name: AccountName, id: AccountId) {
        let index = self.index_of(&name);
        let mut sets = self.sets();
        let set = &mut sets[index];
        if set.contains(&(name, id)) {
            return;
        }
        if set.len() == SET_NAMES_MAX {
            set.remove(0);
        } else if set.is_empty() {
            // Most sets of a sparse cache never get a second name.
            set.reserve_exact(1);
        }
        set.push((name, id));
    }

    fn index_of(&self, name: &AccountName) -> usize {
        let index = self.hasher.hash_one(name) % self.set_count as u64;
        usize::try_from(index).expect("below the number of sets")
    }

    fn sets(&self) -> MutexGuard<'_, Vec<Set>> {
        self.sets.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Also marks the name as the most recently used.
fn find(
    set: &mut [(AccountName, AccountId)],
    class: AccountClass,
    name: &AccountName,
) -> Option<AccountId> {
    let index = set.iter().rposition(|(own, id)| own == name && id.class() == class)?;
    let id = set[index].1;
    if index + 1 < set.len() {
        set[index..].rotate_left(1);
    }
    Some(id)
}

#[cfg(test)]
mod tests {
    use tributary_client::{InstitutionId, Slot};

    use super::*;

    fn named(class: AccountClass, number: usize) -> (AccountName, AccountId) {
        let name = format!("n{number}").parse().unwrap();
        (name, AccountId::named(class, InstitutionId::new(1), &name, Slot::new(1).unwrap()))
    }

    #[test]
    fn only_a_name_of_the_wanted_class_is_replaced() {
        let (cache, (name, id)) = (NameCache::new(64), named(AccountClass::Hf, 0));
        cache.insert(name, id);
        let mut accounts = [Account::Name(name); 2];
        cache.resolve([AccountClass::User, AccountClass::Hf].into_iter().zip(&mut accounts));
        assert_eq!(accounts, [Account::Name(name), Account::Id(id)]);
    }

    #[test]
    fn a_full_cache_stays_full_and_keeps_the_names_in_use() {
        let (cache, (shop, shop_id)) = (NameCache::new(64), named(AccountClass::Hf, 0));
        let count = || cache.sets().iter().map(Vec::len).sum::<usize>();
        cache.insert(shop, shop_id);
        assert_eq!(cache.get(AccountClass::User, &shop), None);
        for number in 0..2_000 {
            let (before, (name, id)) = (count(), named(AccountClass::User, number));
            cache.insert(name, id);
            cache.insert(name, id);
            assert!((before..=before + 1).contains(&count()));
            assert_eq!(cache.get(AccountClass::User, &name), Some(id));
            assert_eq!(cache.get(AccountClass::Hf, &shop), Some(shop_id));
        }
        assert_eq!(count(), 64);
    }
}
