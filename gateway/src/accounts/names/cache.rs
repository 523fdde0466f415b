//! A bounded map from names to ids. A new name replaces at most one other.
//!
//! A secret hash puts each name into a small set, which forgets its least recently used name. So no
//! step takes long, and a name that is used often stays.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tributary_client::{AccountClass, AccountId, AccountName};

const SET_NAMES_MAX: usize = 16;

/// The most recently used name is last. A customer and a merchant can have the same name.
type Set = Vec<(AccountName, AccountId)>;

pub struct NameCache {
    sets: Box<[Mutex<Set>]>,
    hasher: RandomState,
}

impl NameCache {
    pub fn new(names_max: usize) -> Self {
        let sets = (0..names_max.div_ceil(SET_NAMES_MAX)).map(|_| Mutex::default());
        Self { sets: sets.collect(), hasher: RandomState::new() }
    }

    pub fn get(&self, class: AccountClass, name: &AccountName) -> Option<AccountId> {
        let mut set = self.set_of(name);
        let index = set.iter().rposition(|(own, id)| own == name && id.class() == class)?;
        let id = set[index].1;
        if index + 1 < set.len() {
            set[index..].rotate_left(1);
        }
        Some(id)
    }

    pub fn insert(&self, name: AccountName, id: AccountId) {
        let mut set = self.set_of(&name);
        if set.contains(&(name, id)) {
            return;
        }
        if set.len() == SET_NAMES_MAX {
            set.remove(0);
        }
        set.push((name, id));
    }

    fn set_of(&self, name: &AccountName) -> MutexGuard<'_, Set> {
        let index = self.hasher.hash_one(name) % self.sets.len() as u64;
        let set = &self.sets[usize::try_from(index).expect("below the number of sets")];
        set.lock().unwrap_or_else(PoisonError::into_inner)
    }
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
    fn a_full_cache_stays_full_and_keeps_the_names_in_use() {
        let (cache, (shop, shop_id)) = (NameCache::new(64), named(AccountClass::Hf, 0));
        let count = || cache.sets.iter().map(|set| set.lock().unwrap().len()).sum::<usize>();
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
