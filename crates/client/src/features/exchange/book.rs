//! The prices of all dealers, and the best path through them.

use std::collections::BTreeMap;

use tributary_chain::terms::QUOTES_MAX;

use super::protocol::{Price, Wanted};
use crate::features::messages::Topic;
use crate::{Amount, AssetCode, InstitutionId, PublicKey};

/// The paths to one currency that a search goes on with. Each ends at another dealer, so one of them can be
/// continued by any dealer.
const PATHS_KEPT: usize = 2;
const TOPIC_DIGITS: usize = 16;

/// The merchants of one institution that have the same key for quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DealerId {
    /// Messages go to its routers.
    pub institution: InstitutionId,
    /// It signs the quotes.
    pub key: PublicKey,
}

/// One dealer's part of a book.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DealerPrices {
    /// Who has published them.
    pub dealer: DealerId,
    /// In the dealer's order.
    pub prices: Vec<Price>,
}

/// The prices that dealers have published.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Book {
    /// Ascending.
    pub dealers: Vec<DealerPrices>,
    /// The registered dealers that have told no prices, each with the reason.
    pub silent: Vec<(DealerId, String)>,
}

/// One dealer's part of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// Whose price it is.
    pub dealer: DealerId,
    /// The currencies and the rate.
    pub price: Price,
    /// What the dealer gets.
    pub takes: Amount,
    /// What it pays on.
    pub gives: Amount,
}

/// One to three steps, from the payer to the payee.
pub type Path = Vec<Step>;

impl DealerId {
    /// The topic of its messages: `dealer.` and the first 16 hex digits of its key.
    #[must_use]
    pub fn topic(&self) -> Topic {
        let digits: String = self.key.to_string().chars().take(TOPIC_DIGITS).collect();
        format!("dealer.{digits}").parse().expect("23 letters and digits are a topic")
    }
}

impl Book {
    /// The path that gives most for an amount to send, or takes least for an amount to receive. Of equal ones it is
    /// the shortest. No dealer follows itself, and no currency occurs twice.
    ///
    /// The search goes on only with the best amounts. So it can miss a path on which a worse price keeps the amount
    /// below a later dealer's most.
    #[must_use]
    pub fn best_path(&self, from: AssetCode, to: AssetCode, wanted: Wanted) -> Option<Path> {
        let search = Search { is_forward: matches!(wanted, Wanted::Send(_)) };
        let (start, goal) = if search.is_forward { (from, to) } else { (to, from) };
        let (mut open, mut best) = (BTreeMap::from([(start, vec![Path::new()])]), None::<Path>);
        for _ in 0..QUOTES_MAX {
            let mut next = BTreeMap::<_, Vec<Path>>::new();
            for (dealer, price) in self.prices() {
                let (near, far) = search.ends(price);
                let paths = open.get(&near).into_iter().flatten().filter(|_| far != start);
                for path in paths.filter_map(|it| search.extended(it, dealer, price, wanted)) {
                    search.keep(next.entry(far).or_default(), path);
                }
            }
            let found = next.remove(&goal).into_iter().flatten();
            best = best.into_iter().chain(found).min_by_key(|it| search.rank(it));
            open = next;
        }
        best.map(|path| if search.is_forward { path } else { path.into_iter().rev().collect() })
    }

    /// Every price with its dealer.
    pub fn prices(&self) -> impl Iterator<Item = (DealerId, &Price)> {
        self.dealers.iter().flat_map(|it| it.prices.iter().map(|price| (it.dealer, price)))
    }
}

/// A search begins at the fixed amount. So for an amount to receive, its paths lead from the payee back to the payer.
#[derive(Clone, Copy)]
struct Search {
    is_forward: bool,
}

impl Search {
    const fn ends(self, price: &Price) -> (AssetCode, AssetCode) {
        if self.is_forward { (price.from, price.to) } else { (price.to, price.from) }
    }

    fn extended(
        self,
        path: &Path,
        dealer: DealerId,
        price: &Price,
        wanted: Wanted,
    ) -> Option<Path> {
        let (near, far) = self.ends(price);
        let is_new = near != far && path.iter().all(|step| self.ends(&step.price).0 != far);
        let wanted = match path.last() {
            _ if !is_new => return None,
            None => wanted,
            Some(last) if last.dealer == dealer => return None,
            Some(last) if self.is_forward => Wanted::Send(last.gives),
            Some(last) => Wanted::Receive(last.takes),
        };
        let (takes, gives) = price.amounts(wanted)?;
        Some([&path[..], &[Step { dealer, price: *price, takes, gives }]].concat())
    }

    /// The best path has the lowest.
    fn rank(self, path: &Path) -> Option<u128> {
        let last = path.last()?;
        Some(if self.is_forward { u128::MAX - last.gives.get() } else { last.takes.get() })
    }

    fn keep(self, kept: &mut Vec<Path>, path: Path) {
        kept.push(path);
        kept.sort_by_key(|it| self.rank(it));
        kept.dedup_by_key(|it| it.last().map(|step| step.dealer));
        kept.truncate(PATHS_KEPT);
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;
    use crate::features::exchange::Rate;

    const CODES: [&str; 5] = ["GBP", "EUR", "JPY", "USD", "CHF"];

    fn random_book(random: &mut StdRng) -> Book {
        let codes = CODES.map(|it| it.parse::<AssetCode>().unwrap());
        let dealers = (1..=3).map(|number| {
            let pairs = codes.iter().flat_map(|from| codes.iter().map(move |to| (*from, *to)));
            let prices = pairs.filter_map(|(from, to)| {
                let rate = Rate::new(random.random_range(50..150), 100)?;
                random.random_bool(0.3).then_some(Price {
                    from,
                    to,
                    rate,
                    most: Amount::new(u128::MAX),
                })
            });
            let dealer = DealerId {
                institution: InstitutionId::new(number),
                key: PublicKey::from_bytes([0; 32]),
            };
            DealerPrices { dealer, prices: prices.collect() }
        });
        Book { dealers: dealers.collect(), silent: Vec::new() }
    }

    /// All paths from the last of these currencies to `to`.
    fn all_paths(
        book: &Book,
        seen: &[AssetCode],
        before: Option<DealerId>,
        to: AssetCode,
    ) -> Vec<Vec<Price>> {
        let mut all = Vec::new();
        for (dealer, price) in book.prices() {
            if Some(&price.from) != seen.last()
                || seen.contains(&price.to)
                || Some(dealer) == before
            {
                continue;
            }
            if price.to == to {
                all.push(vec![*price]);
            } else if seen.len() < QUOTES_MAX {
                let rests = all_paths(book, &[seen, &[price.to]].concat(), Some(dealer), to);
                all.extend(rests.into_iter().map(|rest| [vec![*price], rest].concat()));
            }
        }
        all
    }

    #[test]
    fn no_path_is_better_than_the_best() {
        let (from, to, amount) =
            (CODES[0].parse().unwrap(), CODES[1].parse().unwrap(), Amount::new(10_007));
        let mut lengths = [0; QUOTES_MAX + 1];
        for seed in 0..300 {
            let book = random_book(&mut StdRng::seed_from_u64(seed));
            let all = all_paths(&book, &[from], None, to);
            let given = |path: &Vec<Price>| {
                path.iter().try_fold(amount, |it, price| price.rate.gives_for(it))
            };
            let taken = |path: &Vec<Price>| {
                path.iter().rev().try_fold(amount, |it, price| price.rate.takes_for(it))
            };

            let sent = book.best_path(from, to, Wanted::Send(amount));
            assert_eq!(
                sent.as_ref().map(|it| it[it.len() - 1].gives),
                all.iter().filter_map(given).max(),
                "{seed}"
            );
            let received = book.best_path(from, to, Wanted::Receive(amount));
            assert_eq!(
                received.as_ref().map(|it| it[0].takes),
                all.iter().filter_map(taken).min(),
                "{seed}"
            );
            for path in sent.iter().chain(&received) {
                assert!(
                    path.windows(2)
                        .all(|it| (it[0].gives, it[0].price.to) == (it[1].takes, it[1].price.from))
                );
            }
            lengths[sent.map_or(0, |it| it.len())] += 1;
        }
        assert!(lengths[1..].iter().all(|count| *count > 10), "{lengths:?}");
    }

    #[test]
    fn a_dealer_is_passed_over_for_more_than_its_most() {
        let (from, to) = (CODES[0].parse().unwrap(), CODES[1].parse().unwrap());
        let dealers = [(1, 3, 300), (2, 2, 1_000)].map(|(number, rate, most)| DealerPrices {
            dealer: DealerId {
                institution: InstitutionId::new(number),
                key: PublicKey::from_bytes([0; 32]),
            },
            prices: vec![Price {
                from,
                to,
                rate: Rate::new(rate, 1).unwrap(),
                most: Amount::new(most),
            }],
        });
        let book = Book { dealers: dealers.into(), silent: Vec::new() };
        let given = [100, 101, 501].map(|it| {
            Some(book.best_path(from, to, Wanted::Send(Amount::new(it)))?[0].gives.get())
        });
        assert_eq!(given, [Some(300), Some(202), None]);
    }
}
