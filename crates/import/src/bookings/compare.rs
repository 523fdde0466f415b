//! Whether the bookings of a statement are among earlier ones.
//!
//! The bookings of one statement are all different, however alike they are. So an earlier booking
//! stands for one of them at most, or for the parts of one batch.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};

use super::likeness::{Batch, Booked, DAYS_APART_MAX, Likeness};

/// Earlier bookings by their day, each with where it is from.
pub struct Known<T>(BTreeMap<u16, Vec<(Booked, T)>>);

/// A comparison under way.
struct Pairing<'a, T> {
    rows: &'a [Booked],
    found: Vec<Option<(Likeness, T)>>,
    /// The earlier bookings that stand for no row yet, by day.
    left: BTreeMap<u16, Vec<(Booked, T)>>,
}

impl<T: Copy> Known<T> {
    pub const fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub fn add(&mut self, booked: Booked, origin: T) {
        self.0.entry(booked.identity.day).or_default().push((booked, origin));
    }

    /// For each row of one statement, the earlier booking that it is or may be. Of rows that are
    /// alike, the first ones are found.
    pub fn find(&self, rows: &[Booked]) -> Vec<Option<(Likeness, T)>> {
        let days = || rows.iter().map(|row| row.identity.day);
        let (Some(first), Some(last)) = (days().min(), days().max()) else { return Vec::new() };
        let near = self.0.range(first.saturating_sub(DAYS_APART_MAX)..=last + DAYS_APART_MAX);
        let left = near.map(|(day, all)| (*day, all.clone())).collect();
        let mut pairing = Pairing { rows, found: vec![None; rows.len()], left };
        pairing.pair_equal();
        pairing.pair_same();
        pairing.pair_totals();
        pairing.find_doubts();
        pairing.found
    }
}

impl<T: Copy> Pairing<'_, T> {
    fn open(&self) -> Vec<usize> {
        (0..self.rows.len()).filter(|at| self.found[*at].is_none()).collect()
    }

    fn pair_equal(&mut self) {
        let mut places = HashMap::<_, Vec<_>>::new();
        for (at, row) in self.rows.iter().enumerate().rev() {
            places.entry(row).or_default().push(at);
        }
        for all in self.left.values_mut() {
            all.retain(|(booked, origin)| {
                let at = places.get_mut(booked).and_then(Vec::pop);
                at.inspect(|at| self.found[*at] = Some((Likeness::Same, *origin))).is_none()
            });
            // The next step takes from the end.
            all.reverse();
        }
    }

    fn pair_same(&mut self) {
        for at in self.open() {
            let row = &self.rows[at];
            let is_same = |(it, _): &(Booked, T)| {
                it.amount == row.amount && row.likeness(it) == Likeness::Same
            };
            let own_day = row.identity.day;
            let mut days = [own_day].into_iter().chain(row.near().filter(|day| *day != own_day));
            self.found[at] = days.find_map(|day| {
                let all = self.left.get_mut(&day)?;
                let (_, origin) = all.remove(all.iter().rposition(is_same)?);
                Some((Likeness::Same, origin))
            });
        }
    }

    /// One form has a batch as its total, and another has its transactions.
    fn pair_totals(&mut self) {
        for at in self.open().into_iter().filter(|at| self.rows[*at].lacks_details()) {
            let total = &self.rows[at];
            let Some(all) = self.left.get_mut(&total.identity.day) else { continue };
            let parts = || all.iter().filter(|(it, _)| total.is_total_of(it));
            if parts().map(|(it, _)| it.amount.get()).sum::<u128>() == total.amount.get() {
                self.found[at] = parts().next().map(|(_, origin)| (Likeness::Same, *origin));
                all.retain(|(it, _)| !total.is_total_of(it));
            }
        }
        let open = self.open();
        for all in self.left.values_mut() {
            all.retain(|(total, origin)| {
                let is_part =
                    |at: &usize| self.found[*at].is_none() && total.is_total_of(&self.rows[*at]);
                let parts: Vec<_> = match total.lacks_details() {
                    true => open.iter().copied().filter(is_part).collect(),
                    false => return true,
                };
                let sum: u128 = parts.iter().map(|at| self.rows[*at].amount.get()).sum();
                if sum == total.amount.get() {
                    parts.iter().for_each(|at| self.found[*at] = Some((Likeness::Same, *origin)));
                }
                sum != total.amount.get()
            });
        }
    }

    fn find_doubts(&mut self) {
        let open = self.open();
        let own_sums = sums_of_batches(open.iter().map(|at| &self.rows[*at]));
        let earlier = || self.left.values().flatten();
        let sums = sums_of_batches(earlier().map(|(it, _)| it));
        let sum_in = |sums: &Sums, it: &Booked| sums.get(&it.batch()?).copied();
        let mut seen = HashSet::new();
        let batches: Vec<_> = earlier()
            .filter(|(it, _)| seen.insert(it.batch()))
            .filter_map(|(it, origin)| Some((it, sum_in(&sums, it)?, *origin)))
            .collect();
        for at in open {
            let row = &self.rows[at];
            let own_sum = sum_in(&own_sums, row);
            let mut near = self.left.range(row.near()).flat_map(|(_, all)| all);
            let like = near.find(|(it, _)| {
                row.likeness(it) != Likeness::Other
                    || own_sum.is_some_and(|sum| it.may_be_batch((row, sum)))
            });
            let batch = || batches.iter().find(|it| row.may_be_batch((it.0, it.1))).map(|it| it.2);
            self.found[at] = like.map(|it| it.1).or_else(batch).map(|it| (Likeness::Unsure, it));
        }
    }
}

type Sums = HashMap<Batch, u128>;

fn sums_of_batches<'a>(all: impl Iterator<Item = &'a Booked>) -> Sums {
    let mut sums = Sums::new();
    for (batch, amount) in all.filter_map(|it| Some((it.batch()?, it.amount.get()))) {
        *sums.entry(batch).or_default() += amount;
    }
    sums
}
