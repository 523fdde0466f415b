//! The route table: a map from slots to chains.
//!
//! User accounts and HF accounts have 16,384 slots each. Each of these two spaces is a list of
//! ranges that covers every slot exactly once, in order. Neighbouring ranges of the same chain are
//! merged. So each map has exactly one table and one encoding. Every [`RouteTable`] meets these
//! rules.
//!
//! A table never changes. A new version is a new table.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;
pub use tributary_types::SlotRange;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{ChainId, Domain, Hash, Slot};

/// Most ranges of one space: one per slot.
pub const RANGES_MAX: usize = Slot::COUNT as usize;

/// The accounts that a range of slots is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SlotSpace {
    User,
    Hf,
}

impl fmt::Display for SlotSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::User => "user",
            Self::Hf => "hf",
        })
    }
}

/// One version of the map from slots to chains.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "UncheckedTable")]
pub struct RouteTable {
    version: u64,
    user: Vec<SlotRange>,
    hf: Vec<SlotRange>,
}

/// Why a route table is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RouteTableError {
    /// There is no user chain to own the slots.
    #[error("a route table needs at least one user chain")]
    NoUserChain,
    /// There are more chains than slots.
    #[error("{found} user chains cannot share {limit} slots", limit = Slot::COUNT)]
    TooManyChains { found: usize },
    /// A user chain is listed twice.
    #[error("user chain {0} is listed twice")]
    DuplicateChain(ChainId),
    /// A chain cannot be both a user chain and an HF chain.
    #[error("chain {0} owns slots of both user and hf accounts")]
    BothSpaces(ChainId),
    /// A range ends before it begins.
    #[error("{space} slots: the range from {first} ends at {last}, before it begins")]
    Backwards { space: SlotSpace, first: Slot, last: Slot },
    /// There is a gap or an overlap, or ranges are out of order.
    #[error("{space} slots: the next range must begin at {expected}, found {found}")]
    Start {
        space: SlotSpace,
        /// The first slot without an owner so far.
        expected: u16,
        found: u16,
    },
    /// Slots at the end have no owner.
    #[error("{space} slots: {expected} slots need an owner, the ranges end after {found}")]
    End {
        space: SlotSpace,
        /// The number of slots.
        expected: u16,
        /// The number of slots that the ranges cover.
        found: u16,
    },
    /// Two neighbouring ranges of the same chain are not merged.
    #[error("{space} slots: the ranges that meet at {slot} are both of chain {chain}, merge them")]
    Unmerged {
        space: SlotSpace,
        /// First slot of the second range.
        slot: Slot,
        /// The owner of both.
        chain: ChainId,
    },
}

impl RouteTable {
    /// A table with these ranges.
    ///
    /// # Errors
    /// [`RouteTableError`] unless the ranges of each space cover it exactly once, in order and
    /// merged, and no chain owns slots of both spaces.
    pub fn new(
        version: u64,
        user: Vec<SlotRange>,
        hf: Vec<SlotRange>,
    ) -> Result<Self, RouteTableError> {
        check_cover(SlotSpace::User, &user)?;
        check_cover(SlotSpace::Hf, &hf)?;
        let table = Self { version, user, hf };
        let (user_chains, hf_chains) = (distinct(&table.user), distinct(&table.hf));
        match user_chains.intersection(&hf_chains).next() {
            Some(chain) => Err(RouteTableError::BothSpaces(*chain)),
            None => Ok(table),
        }
    }

    /// A table that divides the user slots evenly among `user_chains`, in the given order.
    /// `hf_chain` owns all HF slots.
    ///
    /// # Errors
    /// [`RouteTableError`] if there are no chains or too many, or if one is listed twice.
    pub fn even(
        version: u64,
        user_chains: &[ChainId],
        hf_chain: ChainId,
    ) -> Result<Self, RouteTableError> {
        let count = user_chains.len();
        if count == 0 {
            return Err(RouteTableError::NoUserChain);
        }
        if count > RANGES_MAX {
            return Err(RouteTableError::TooManyChains { found: count });
        }
        let mut seen = BTreeSet::new();
        if let Some(repeated) = user_chains.iter().find(|chain| !seen.insert(**chain)) {
            return Err(RouteTableError::DuplicateChain(*repeated));
        }
        let boundary = |index: usize| index * RANGES_MAX / count;
        let user = user_chains.iter().enumerate().map(|(index, chain)| SlotRange {
            first: slot_at(boundary(index)),
            last: slot_at(boundary(index + 1) - 1),
            chain: *chain,
        });
        let hf = SlotRange { first: slot_at(0), last: slot_at(RANGES_MAX - 1), chain: hf_chain };
        Self::new(version, user.collect(), vec![hf])
    }

    /// The next version, in which these user slots have these owners.
    ///
    /// # Errors
    /// [`RouteTableError::BothSpaces`] if an owner is an HF chain.
    pub fn with(&self, moved: &[SlotRange]) -> Result<Self, RouteTableError> {
        let mut owners = vec![ChainId::default(); RANGES_MAX];
        for range in self.user.iter().chain(moved) {
            range.slots().for_each(|slot| owners[usize::from(slot.get())] = range.chain);
        }
        let user = SlotRange::join((0..RANGES_MAX).map(slot_at).zip(owners));
        Self::new(self.version.saturating_add(1), user, self.hf.clone())
    }

    /// The parts of `wanted` that another chain owns, each with that chain.
    pub fn misplaced(&self, wanted: &[SlotRange]) -> impl Iterator<Item = (ChainId, SlotRange)> {
        wanted.iter().flat_map(|wanted| {
            let later = &self.user[self.user.partition_point(|own| own.last < wanted.first)..];
            let shared = later.iter().map_while(|own| Some((own.chain, wanted.within(*own)?)));
            shared.filter(|(owner, part)| *owner != part.chain)
        })
    }

    /// The version. Every change of the table increases it.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// The chain of the user accounts in `slot`.
    #[inline]
    #[must_use]
    pub fn chain_of(&self, slot: Slot) -> ChainId {
        owner(&self.user, slot)
    }

    /// The chain of the HF accounts in `slot`.
    #[must_use]
    pub fn hf_chain_of(&self, slot: Slot) -> ChainId {
        owner(&self.hf, slot)
    }

    /// Whether `chain` owns `slot` of the user accounts.
    #[must_use]
    pub fn owns(&self, chain: ChainId, slot: Slot) -> bool {
        self.chain_of(slot) == chain
    }

    /// The chains that own user slots, each once, ascending.
    #[must_use]
    pub fn user_chains(&self) -> Vec<ChainId> {
        distinct(&self.user).into_iter().collect()
    }

    /// The chains that own HF slots, each once, ascending.
    #[must_use]
    pub fn hf_chains(&self) -> Vec<ChainId> {
        distinct(&self.hf).into_iter().collect()
    }

    /// The ranges of the user slots, ascending.
    #[must_use]
    pub fn user_ranges(&self) -> &[SlotRange] {
        &self.user
    }

    /// The ranges of the HF slots, ascending.
    #[must_use]
    pub fn hf_ranges(&self) -> &[SlotRange] {
        &self.hf
    }

    /// The hash that identifies the table in proofs.
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::Routes.hash_value(self)
    }
}

impl Encode for RouteTable {
    fn encode(&self, out: &mut Vec<u8>) {
        self.version.encode(out);
        encode_list(&self.user, out);
        encode_list(&self.hf, out);
    }
}

impl Decode for RouteTable {
    const BYTES_MIN: usize = 8 + 2 * (4 + SlotRange::BYTES_MIN);
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = u64::decode(reader)?;
        let user = decode_list(reader, "user slot ranges", RANGES_MAX)?;
        let hf = decode_list(reader, "hf slot ranges", RANGES_MAX)?;
        Self::new(version, user, hf)
            .map_err(|_| DecodeError::Invalid { what: "route table version", value: version })
    }
}

/// A table from a file or message, before it is checked.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UncheckedTable {
    version: u64,
    user: Vec<SlotRange>,
    hf: Vec<SlotRange>,
}

impl TryFrom<UncheckedTable> for RouteTable {
    type Error = RouteTableError;
    fn try_from(unchecked: UncheckedTable) -> Result<Self, RouteTableError> {
        Self::new(unchecked.version, unchecked.user, unchecked.hf)
    }
}

fn check_cover(space: SlotSpace, ranges: &[SlotRange]) -> Result<(), RouteTableError> {
    let mut covered = 0;
    let mut previous = None;
    for range in ranges {
        let (first, last, chain) = (range.first, range.last, range.chain);
        if first.get() != covered {
            let found = first.get();
            return Err(RouteTableError::Start { space, expected: covered, found });
        }
        if last < first {
            return Err(RouteTableError::Backwards { space, first, last });
        }
        if previous == Some(chain) {
            return Err(RouteTableError::Unmerged { space, slot: first, chain });
        }
        covered = last.get() + 1;
        previous = Some(chain);
    }
    if covered == Slot::COUNT {
        Ok(())
    } else {
        Err(RouteTableError::End { space, expected: Slot::COUNT, found: covered })
    }
}

/// The owner of a slot in ranges that cover the whole space.
#[inline]
fn owner(ranges: &[SlotRange], slot: Slot) -> ChainId {
    ranges[ranges.partition_point(|range| range.last < slot)].chain
}

fn distinct(ranges: &[SlotRange]) -> BTreeSet<ChainId> {
    ranges.iter().map(|range| range.chain).collect()
}

fn slot_at(number: usize) -> Slot {
    let number = u16::try_from(number).ok();
    number.and_then(Slot::new).expect("every boundary is below the slot count")
}
