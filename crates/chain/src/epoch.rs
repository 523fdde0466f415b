//! A restore from a backup begins an epoch, so that the blocks which it loses count no longer.
//!
//! ```text
//! … ── cut ──▶ Restored ──▶ Begin ──▶ payments …     the restored chain
//!        └───▶ lost ──▶ lost ──▶ …                   signed by the same validators
//! ```
//!
//! Every header after a cut has the id of its epoch in the first bytes of
//! [`Header::body_root`]. The id contains a random number, so no lost header has it, not even one
//! from an earlier restore of the same backup. The reasons are in docs/internals/design/recovery.md#epochs.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{BlockHeight, ChainId, Domain, Hash, TimeMs, canonical, canonical_enum};

use crate::body::Body;
use crate::certificate::Certificate;
use crate::header::Header;
use crate::shape::SHAPE_MESSAGE_BYTES_MAX;
use crate::succession::ValidatorStep;

/// Most bytes of all epochs, so that they fit one message. With 16 chains that is 850 restores.
pub const EPOCHS_BYTES_MAX: usize = SHAPE_MESSAGE_BYTES_MAX - 8;
/// Of [`Header::body_root`], this many bytes can be the id of an epoch.
pub(crate) const ID_BYTES: usize = size_of::<u64>();

/// The id of a backup or an epoch. Its text is 16 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct ShortId(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("an id has 16 hexadecimal digits in lower case")]
pub struct InvalidShortId;

/// The last block of a chain that a backup has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cut {
    pub chain: ChainId,
    pub height: BlockHeight,
    /// Block time.
    pub time: TimeMs,
}
canonical!(Cut { chain: ChainId, height: BlockHeight, time: TimeMs });

/// What a cluster was restored from. It follows from the backup alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restore {
    pub backup: ShortId,
    /// Ascending by chain. A chain without blocks has none.
    pub cuts: Vec<Cut>,
}
canonical!(Restore { backup: ShortId, cuts: Vec<Cut> });

/// The life of a cluster after one restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Epoch {
    /// The hash of the epoch before it, or [`Hash::ZERO`]. So an id stands for all epochs up to its own.
    pub previous: Hash,
    pub restore: Restore,
    /// The random number. The HF chain's leader draws it.
    pub nonce: Hash,
    /// By that leader's clock.
    pub began: TimeMs,
}
canonical!(Epoch { previous: Hash, restore: Restore, nonce: Hash, began: TimeMs });

/// What a chain knows of its restores. It is empty if there was none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    /// Oldest first.
    pub begun: Vec<Epoch>,
    /// The last restore, until its epoch begins. Meanwhile the chain executes nothing.
    pub awaited: Option<Restore>,
}
canonical!(Epochs { begun: Vec<Epoch>, awaited: Option<Restore> });

/// A header does not belong to the restored cluster, although a quorum may have signed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error(
    "block {height} of chain {chain} was lost when the cluster was restored from backup {backup}, \
     which ends with block {cut} of that chain"
)]
pub struct LostBlock {
    pub chain: ChainId,
    pub height: BlockHeight,
    pub backup: ShortId,
    pub cut: BlockHeight,
}

/// The two blocks after a cut.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EpochStep {
    /// Only a restore executes it. In a block of a leader it has no effect.
    Restored(Restore),
    Begin(Box<EpochStart>),
}
canonical_enum!(EpochStep, "epoch step", { 1 => Restored(Restore), 2 => Begin(Box<EpochStart>) });

/// What a restored chain waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EpochStart {
    /// All epochs, the new one last.
    pub epochs: Vec<Epoch>,
    /// Proves that the HF chain has begun the new one. `None` on the HF chain.
    pub hf_block: Option<CertifiedBlock>,
}
canonical!(EpochStart { epochs: Vec<Epoch>, hf_block: Option<CertifiedBlock> });

/// A header with what [`Certificate::verify_descent`] needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertifiedBlock {
    pub header: Header,
    pub descendants: Vec<Header>,
    pub certificate: Certificate,
}
canonical!(CertifiedBlock { header: Header, descendants: Vec<Header>, certificate: Certificate });

impl ShortId {
    /// The first bytes of a hash.
    #[must_use]
    pub const fn of(hash: &Hash) -> Self {
        Self(u64::from_be_bytes(hash.as_bytes().as_chunks().0[0]))
    }

    /// Whether a header is of the epoch or restore with this id.
    #[must_use]
    pub fn is_in(self, header: &Header) -> bool {
        Self::of(&header.body_root) == self
    }
}

impl Restore {
    /// The id in the headers between the cut and the epoch.
    #[must_use]
    pub fn id(&self) -> ShortId {
        ShortId::of(&Domain::Restore.hash_value(self))
    }

    /// Height 0 for a chain of which the backup has no block.
    #[must_use]
    pub fn cut(&self, chain: ChainId) -> Cut {
        let found = self.cuts.iter().find(|cut| cut.chain == chain).copied();
        found.unwrap_or(Cut { chain, height: BlockHeight::new(0), time: TimeMs::new(0) })
    }

    fn lost(&self, Header { chain, height, .. }: &Header) -> LostBlock {
        let (backup, cut) = (self.backup, self.cut(*chain).height);
        LostBlock { chain: *chain, height: *height, backup, cut }
    }
}

impl Epoch {
    /// The `earlier` epochs, and a new one after them.
    #[must_use]
    pub fn append(earlier: &[Self], restore: Restore, nonce: Hash, began: TimeMs) -> Vec<Self> {
        let previous = earlier.last().map_or(Hash::ZERO, Self::hash);
        [earlier, &[Self { previous, restore, nonce, began }]].concat()
    }

    /// Whether each names the one before it, and the first names none.
    #[must_use]
    pub fn are_linked(all: &[Self]) -> bool {
        let before = [Hash::ZERO].into_iter().chain(all.iter().map(Self::hash));
        all.iter().zip(before).all(|(epoch, hash)| epoch.previous == hash)
    }

    /// No two epochs have the same id.
    #[must_use]
    pub fn id(&self) -> ShortId {
        ShortId::of(&self.hash())
    }

    fn hash(&self) -> Hash {
        Domain::Epoch.hash_value(self)
    }
}

impl Epochs {
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.begun.is_empty() && self.awaited.is_none()
    }

    /// The epoch of a block that the chain has. `None` before the first cut.
    #[must_use]
    pub fn at(&self, chain: ChainId, height: BlockHeight) -> Option<&Epoch> {
        self.begun.iter().rfind(|epoch| epoch.restore.cut(chain).height < height)
    }

    /// The id that new headers have.
    #[must_use]
    pub fn present(&self) -> Option<ShortId> {
        self.awaited.as_ref().map(Restore::id).or_else(|| self.begun.last().map(Epoch::id))
    }

    /// The [`Header::body_root`] of a new block whose body has this hash.
    #[must_use]
    pub fn body_root(&self, body_hash: Hash) -> Hash {
        let Some(ShortId(id)) = self.present() else { return body_hash };
        let mut bytes = *body_hash.as_bytes();
        bytes[..ID_BYTES].copy_from_slice(&id.to_be_bytes());
        Hash::from_bytes(bytes)
    }

    /// Checks that no restore has lost a certified header.
    ///
    /// # Errors
    /// [`LostBlock`].
    pub fn check(&self, header: &Header) -> Result<(), LostBlock> {
        let begun = self.begun.iter().map(|epoch| (&epoch.restore, Some(epoch)));
        for (restore, epoch) in begun.chain(self.awaited.iter().map(|it| (it, None))).rev() {
            let cut = restore.cut(header.chain);
            if header.height > cut.height {
                let is_kept =
                    epoch.is_some_and(|it| it.id().is_in(header)) || restore.id().is_in(header);
                return if is_kept { Ok(()) } else { Err(restore.lost(header)) };
            }
            // It is from an abandoned restore of an older backup. Before the first cut only its time
            // shows that.
            if header.time > cut.time {
                return Err(restore.lost(header));
            }
        }
        Ok(())
    }

    /// Whether both can be of one cluster: they have the same restores, and the same epochs as far as
    /// both have begun them.
    #[must_use]
    pub fn agree_with(&self, other: &Self) -> bool {
        let (Some(own), Some(others)) = (self.last_restore(), other.last_restore()) else {
            return self.is_empty() == other.is_empty();
        };
        own == others && (self.awaited.is_some() || other.awaited.is_some() || self == other)
    }

    #[must_use]
    pub fn last_restore(&self) -> Option<&Restore> {
        self.awaited.as_ref().or(self.begun.last().map(|epoch| &epoch.restore))
    }
}

impl EpochStep {
    /// The body of its block. It has no clocks, so the step alone gives its bytes.
    #[must_use]
    pub fn into_body(self) -> Body {
        Body { step: Some(ValidatorStep::Epoch(self)), ..Body::default() }
    }
}

impl EpochStart {
    /// Whether this is the header of the block in which the HF chain began the last of `epochs`. A
    /// leader can put any list into a later block, but only the true one leads to the header's id.
    #[must_use]
    pub fn is_in(epochs: &[Epoch], header: &Header) -> bool {
        let start = Self { epochs: epochs.to_vec(), hf_block: None };
        Epoch::are_linked(epochs)
            && epochs.last().is_some_and(|last| last.id().is_in(header))
            && header.has_body(&EpochStep::Begin(Box::new(start)).into_body().to_bytes())
    }
}

/// Continues a sentence such as "its data are".
impl fmt::Display for Epochs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.awaited, self.begun.last()) {
            (Some(restore), _) => write!(f, "restored from backup {}", restore.backup),
            (None, Some(epoch)) => {
                write!(f, "restored from backup {}, in epoch {}", epoch.restore.backup, epoch.id())
            }
            (None, None) => f.write_str("not restored from a backup"),
        }
    }
}

impl fmt::Display for ShortId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for ShortId {
    type Err = InvalidShortId;

    fn from_str(text: &str) -> Result<Self, InvalidShortId> {
        let id = u64::from_str_radix(text, 16).ok().map(Self);
        id.filter(|id| id.to_string() == text).ok_or(InvalidShortId)
    }
}

impl From<ShortId> for String {
    fn from(id: ShortId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for ShortId {
    type Error = InvalidShortId;

    fn try_from(text: String) -> Result<Self, InvalidShortId> {
        text.parse()
    }
}

impl Encode for ShortId {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

impl Decode for ShortId {
    const BYTES_MIN: usize = ID_BYTES;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        u64::decode(reader).map(Self)
    }
}
