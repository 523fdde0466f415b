//! Where events go on: a position on each chain, and after a restore the epoch that it is of.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use thiserror::Error;
use tributary_chain::epoch::{Cut, Epoch, Epochs, ShortId};
use tributary_types::{BlockHeight, ChainId, Position};
use tributary_wire::query::HistoryEntry;

use crate::errors::AskError;
use crate::read::payment_list::{CURSOR_CHAINS_MAX, InvalidCursor};

/// Where events go on. The default is before the first. Its text has only digits, `.` and `_`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventCursor(pub(super) BTreeMap<ChainId, Place>);

/// A cursor has passed blocks that a restore has lost. The payments in their events did not happen.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "the cursor is in blocks that were lost: the cluster was restored from backup {}, which ends with \
     block {} of chain {}", epoch.restore.backup, cut.height, cut.chain
)]
#[non_exhaustive]
pub struct LostCursor {
    /// The epoch that the restore has begun.
    pub epoch: Epoch,
    /// Of the first chain on which the cursor is too far.
    pub cut: Cut,
    /// The cursor without the lost blocks. Reading goes on from here.
    pub resume: EventCursor,
}

/// One chain's part of a cursor.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) at: Position,
    /// The epoch of the last block before `at`, with its cut. If that epoch is abandoned, only the cut
    /// tells where it began.
    epoch: Option<(BlockHeight, ShortId)>,
}

impl Place {
    /// A position that the chain has reached under these epochs.
    pub(super) fn new(epochs: &Epochs, chain: ChainId, at: Position) -> Self {
        let passed = at.height().get().saturating_sub(u64::from(at.index() == 0));
        let epoch = epochs.at(chain, BlockHeight::new(passed));
        Self { at, epoch: epoch.map(|it| (it.restore.cut(chain).height, it.id())) }
    }

    /// The epoch that follows this place's. `None` if that is the last one, or an abandoned one.
    pub(super) fn next_epoch<'a>(&self, epochs: &'a Epochs) -> Option<&'a Epoch> {
        let Some((_, id)) = self.epoch else { return epochs.begun.first() };
        epochs.begun.iter().skip_while(|epoch| epoch.id() != id).nth(1)
    }

    /// For a place in lost blocks: up to this height, its reader has surely seen the cluster's blocks.
    /// An abandoned epoch with the cut of a known one is from the same backup. Any other may have parted
    /// from the cluster's at any cut, so its reader rather gets events again than misses one.
    fn last_kept(&self, epochs: &Epochs, chain: ChainId) -> Option<BlockHeight> {
        let cut_of = |epoch: &Epoch| epoch.restore.cut(chain).height;
        let mut cuts = epochs.begun.iter().map(cut_of);
        match (self.next_epoch(epochs), self.epoch) {
            (None, Some((began, _))) if cuts.clone().any(|cut| cut == began) => Some(began),
            (None, Some((began, _))) => cuts.next().map(|lowest| lowest.min(began)),
            (next, _) => next.map(cut_of),
        }
    }
}

pub(super) fn after_block(height: BlockHeight) -> Position {
    Position::new(height.next(), 0).unwrap_or(Position::NONE)
}

impl EventCursor {
    /// Moves the cursor behind the next event of a page.
    pub fn pass(&mut self, chain: ChainId, event: &HistoryEntry) {
        let (height, index) = (event.position.height(), event.position.index());
        if let Some(at) = Position::new(height, index + 1).or(Position::new(height.next(), 0)) {
            self.0.entry(chain).or_default().at = at;
        }
    }

    /// Takes the position of every chain that `other` names, and keeps those of the others.
    pub fn update(&mut self, other: &Self) {
        self.0.extend(&other.0);
    }

    /// Whether `other` is further on this chain, or with `None` on any. Another epoch counts as
    /// further.
    #[must_use]
    pub fn is_behind(&self, other: &Self, chain: Option<ChainId>) -> bool {
        let mut wanted = other.0.iter().filter(|(id, _)| chain.is_none_or(|it| it == **id));
        wanted.any(|(id, place)| self.of(*id).at < place.at || self.of(*id).epoch != place.epoch)
    }

    /// The first position that it has not passed, for each chain that it names.
    #[doc(hidden)]
    #[must_use]
    pub fn positions(&self) -> BTreeMap<ChainId, Position> {
        self.0.iter().map(|(chain, place)| (*chain, place.at)).collect()
    }

    /// Its part for one chain.
    #[doc(hidden)]
    #[must_use]
    pub fn only(&self, chain: ChainId) -> Self {
        Self([(chain, self.of(chain))].into())
    }

    pub(super) fn of(&self, chain: ChainId) -> Place {
        self.0.get(&chain).copied().unwrap_or_default()
    }

    /// How many of the epochs it has reached, on any chain.
    pub(super) fn reached(&self, epochs: &Epochs) -> usize {
        let has = |id| self.0.values().any(|place| place.epoch.is_some_and(|it| it.1 == id));
        epochs.begun.iter().rposition(|epoch| has(epoch.id())).map_or(0, |last| last + 1)
    }

    /// Refuses a cursor that has passed blocks which the cluster does not have.
    ///
    /// # Errors
    /// [`AskError::LostCursor`], or a refusal if the cluster knows of no restore.
    #[doc(hidden)]
    pub fn check(&self, epochs: &Epochs) -> Result<(), AskError> {
        let (mut resume, mut first) = (self.clone(), None);
        for (&chain, place) in &mut resume.0 {
            if *place == Place::new(epochs, chain, place.at) {
                continue;
            }
            let (Some(last), Some(kept)) = (epochs.begun.last(), place.last_kept(epochs, chain))
            else {
                let reason = "the cursor is from after a restore, but the cluster knows of none";
                return Err(AskError::Refused(reason.to_owned()));
            };
            *place = Place::new(epochs, chain, place.at.min(after_block(kept)));
            let epoch = place.next_epoch(epochs).unwrap_or(last);
            first.get_or_insert((epoch.clone(), epoch.restore.cut(chain)));
        }
        let Some((epoch, cut)) = first else { return Ok(()) };
        Err(AskError::LostCursor(Box::new(LostCursor { epoch, cut, resume })))
    }
}

impl fmt::Display for EventCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("1")?;
        self.0.iter().try_for_each(|(chain, Place { at, epoch })| {
            write!(f, "_{chain}.{}.{}", at.height(), at.index())?;
            epoch.map_or(Ok(()), |(cut, ShortId(id))| write!(f, ".{cut}.{id}"))
        })
    }
}

impl FromStr for EventCursor {
    type Err = InvalidCursor;

    /// The first part is the version of the format.
    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let part = |text: &str| {
            let numbers: Vec<u64> =
                text.split('.').map(|it| it.parse().ok()).collect::<Option<_>>()?;
            let (chain, height, index, epoch) = match numbers[..] {
                [chain, height, index] => (chain, height, index, None),
                [chain, height, index, cut, id] if cut < height => {
                    (chain, height, index, Some((BlockHeight::new(cut), ShortId(id))))
                }
                _ => return None,
            };
            let at = Position::new(BlockHeight::new(height), index.try_into().ok()?)?;
            Some((ChainId::new(chain.try_into().ok()?), Place { at, epoch }))
        };
        let parts = text.split('_').skip(1).take(CURSOR_CHAINS_MAX).map(part);
        let cursor = parts.collect::<Option<_>>().map(Self);
        cursor.filter(|cursor| cursor.to_string() == text).ok_or(InvalidCursor)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use tributary_chain::epoch::Restore;
    use tributary_types::{Hash, TimeMs};

    use super::*;

    /// Chain 1 is cut at these heights, which are also their times.
    pub(in crate::read) fn cut_at(heights: &[u64]) -> Epochs {
        let append = |earlier: Vec<Epoch>, &height: &u64| {
            let (chain, time) = (ChainId::new(1), TimeMs::new(height));
            let cuts = vec![Cut { chain, height: BlockHeight::new(height), time }];
            Epoch::append(&earlier, Restore { backup: ShortId(1), cuts }, Hash::ZERO, time)
        };
        Epochs { begun: heights.iter().fold(Vec::new(), append), awaited: None }
    }

    #[test]
    fn a_cursor_is_read_from_its_text_and_from_nothing_else() {
        for text in ["1", "1_1.17.0_3.1099511627775.16777215", "1_1.17.0.9.18446744073709551615"] {
            assert_eq!(text.parse::<EventCursor>().unwrap().to_string(), text);
        }
        for wrong in ["", "2", "1_", "1_3.17", "1_3.17.16777216", "1_3.1.0_3.2.0", "3.a.17.0"] {
            assert_eq!(wrong.parse::<EventCursor>(), Err(InvalidCursor), "{wrong}");
        }
        for wrong in ["1_1.17.0.9", "1_1.17.0.17.5", "1_1.17.0.9.05", "1_65537.17.0"] {
            assert_eq!(wrong.parse::<EventCursor>(), Err(InvalidCursor), "{wrong}");
        }
    }

    #[test]
    fn a_cursor_in_lost_blocks_is_refused_with_the_place_at_which_they_begin() {
        let epochs = cut_at(&[10, 20]);
        let [first, second] = [0, 1].map(|at| epochs.begun[at].id().0);
        let resume = |text: &str| match text.parse::<EventCursor>().unwrap().check(&epochs) {
            Ok(()) => "kept".to_owned(),
            Err(AskError::LostCursor(lost)) => lost.resume.to_string(),
            Err(other) => panic!("{other}"),
        };
        for (cursor, expected) in [
            ("1_1.11.0".to_owned(), "kept".to_owned()),
            ("1_1.11.1".to_owned(), "1_1.11.0".to_owned()),
            ("1_1.99.0".to_owned(), "1_1.11.0".to_owned()),
            (format!("1_1.21.0.10.{first}"), "kept".to_owned()),
            (format!("1_1.22.0.10.{first}"), format!("1_1.21.0.10.{first}")),
            (format!("1_1.22.0.20.{second}"), "kept".to_owned()),
            // Of abandoned epochs: from the last backup, from an older one, and from one between.
            ("1_1.30.0.20.7".to_owned(), format!("1_1.21.0.10.{first}")),
            ("1_1.30.0.5.7".to_owned(), "1_1.6.0".to_owned()),
            ("1_1.30.0.15.7".to_owned(), "1_1.11.0".to_owned()),
            // The chain was added in the lost blocks.
            ("1_1.4.0_7.3.0".to_owned(), "1_1.4.0_7.1.0".to_owned()),
        ] {
            assert_eq!(resume(&cursor), expected, "{cursor}");
        }
        let unknown = "1_1.30.0.5.7".parse::<EventCursor>().unwrap().check(&Epochs::default());
        assert!(matches!(unknown, Err(AskError::Refused(_))));
    }
}
