//! BLAKE3 hashes with a domain tag per use.
//!
//! Each [`Domain`] is one context of BLAKE3's `derive_key` mode (BLAKE3 specification, section
//! 2.3). So a hash for one purpose never equals a hash for another one, and a Merkle leaf cannot be
//! taken for a node.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use blake3::IncrementCounter;
use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use blake3::platform::{Platform, le_bytes_from_words_32, words_from_le_bytes_32};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use zerocopy::{Immutable, IntoBytes};

use crate::codec::{Decode, DecodeError, Encode, Reader};

/// A BLAKE3 hash of 32 bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, IntoBytes, Immutable)]
#[repr(transparent)]
pub struct Hash([u8; 32]);

impl Hash {
    /// The all-zero value. In digests and parents it means "nothing yet". No known input has this
    /// hash.
    pub const ZERO: Self = Self([0; 32]);

    #[must_use]
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The first 128 bits.
    #[must_use]
    pub const fn short(&self) -> u128 {
        u128::from_le_bytes(self.0.as_chunks().0[0])
    }

    /// The bytes of several hashes, one after the other.
    #[must_use]
    pub fn bytes_of(hashes: &[Self]) -> &[u8] {
        hashes.as_bytes()
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in self.0 {
            write!(f, "{byte:02x}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// The text is not 64 hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} hexadecimal digits")]
pub struct HexError {
    pub expected: usize,
}

/// Parses lower- or upper-case hexadecimal into exactly `N` bytes.
///
/// # Errors
/// [`HexError`] for any other length or character.
pub fn parse_hex<const N: usize>(text: &str) -> Result<[u8; N], HexError> {
    let error = HexError { expected: 2 * N };
    if text.len() != 2 * N || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(error);
    }
    let mut bytes = [0; N];
    for (index, byte) in bytes.iter_mut().enumerate() {
        let digits = &text[2 * index..2 * index + 2];
        *byte = u8::from_str_radix(digits, 16).map_err(|_| error.clone())?;
    }
    Ok(bytes)
}

impl FromStr for Hash {
    type Err = HexError;
    fn from_str(text: &str) -> Result<Self, HexError> {
        parse_hex(text).map(Self)
    }
}

impl Serialize for Hash {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Hash {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
        } else {
            <[u8; 32]>::deserialize(deserializer).map(Self)
        }
    }
}

impl Encode for Hash {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }
}

impl Decode for Hash {
    const BYTES_MIN: usize = 32;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        reader.array("hash").map(Self)
    }
}

macro_rules! domains {
    ($($(#[$doc:meta])* $name:ident = $context:literal),+ $(,)?) => {
        /// The purpose of a hash. A context string never changes its meaning.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(usize)]
        pub enum Domain { $($(#[$doc])* $name),+ }

        const CONTEXTS: &[&str] = &[$($context),+];
    };
}

domains! {
    /// A genesis file. This hash identifies a cluster.
    Genesis = "tributary 2026 genesis v1",
    /// A block header. Validators sign this hash.
    Header = "tributary 2026 header v1",
    /// A block body.
    Body = "tributary 2026 body v1",
    /// A batch. An institution signs this hash.
    Batch = "tributary 2026 batch v1",
    /// A payment. The owner of an account signs this hash.
    Payment = "tributary 2026 payment v1",
    /// Leaf of the receipts tree: a payment or operation with its receipt.
    Outcome = "tributary 2026 outcome leaf v1",
    /// Leaf of the accounts tree.
    Account = "tributary 2026 account leaf v1",
    /// Leaf of the proxies tree (user chain).
    Proxy = "tributary 2026 proxy leaf v1",
    /// Leaf of the merchants tree (HF chain).
    Merchant = "tributary 2026 merchant leaf v1",
    /// Leaf of the channels tree.
    Channel = "tributary 2026 channel leaf v1",
    /// An empty Merkle tree, and the padding of other trees.
    Empty = "tributary 2026 merkle empty v1",
    /// Inner node of every Merkle tree.
    Node = "tributary 2026 merkle node v1",
    /// Root over the parts of a state.
    State = "tributary 2026 state root v1",
    /// A small part of a state, such as the registry, cursors or waiting refunds.
    StatePart = "tributary 2026 state part v1",
    /// Running digest of one bucket of the id window.
    IdBucket = "tributary 2026 id window bucket v1",
    /// Running digest of a channel.
    Message = "tributary 2026 channel message v1",
    /// A settlement statement. The next statement refers to this hash.
    Statement = "tributary 2026 statement v1",
    /// A validator set.
    ValidatorSet = "tributary 2026 validator set v1",
    /// Serial and slot of an account that is derived from a name.
    AccountName = "tributary 2026 account name v1",
    /// Fingerprint of a payment or operation in the id window.
    Content = "tributary 2026 content fingerprint v1",
    /// The secret key for hashing in a validator's indexes.
    IndexKey = "tributary 2026 index key v1",
    /// The route table.
    Routes = "tributary 2026 route table v1",
    /// A page of a checkpoint.
    Page = "tributary 2026 state page v1",
    /// The id of a payment that is derived from a caller's order.
    Order = "tributary 2026 order v1",
    /// The text of a caller's key.
    CallerKey = "tributary 2026 caller key v1",
    /// A caller's key with its institution and payer.
    KeyTag = "tributary 2026 key tag v1",
    /// The content of a payment with terms.
    Terms = "tributary 2026 terms v1",
    /// A payment with terms. The owner of an account signs this hash.
    SignedTerms = "tributary 2026 signed terms v1",
    /// Leaf of a table of keys, holds, refunded or pending payments.
    Entries = "tributary 2026 entries leaf v1",
    /// The generation of a node's data. The node signs this hash.
    Generation = "tributary 2026 data generation v1",
    /// The key of a validator that the ledger gives to a node, from that node's seed.
    ValidatorSeed = "tributary 2026 validator seed v1",
    /// The key that a node offers for a validator signs this hash.
    KeyOffer = "tributary 2026 validator key offer v1",
    /// The next validator set of a chain. The validators before it sign this hash.
    Succession = "tributary 2026 succession v1",
    /// What a cluster was restored from.
    Restore = "tributary 2026 restore v1",
    /// An epoch. Its id is the beginning of this hash.
    Epoch = "tributary 2026 epoch v1",
    /// A resolution of a charter's members. Its id is the beginning of this hash.
    Resolution = "tributary 2026 resolution v1",
    /// A member's decision about a resolution. Its governing key signs this hash.
    Ballot = "tributary 2026 ballot v1",
    /// The start of a record's running digest.
    RecordSubject = "tributary 2026 record subject v1",
    /// Running digest of a record, and its leaf in the tree of records.
    RecordEntry = "tributary 2026 record entry v1",
    /// A change of an account's signers. Its present signers sign this hash.
    SignersOrder = "tributary 2026 signers order v1",
    /// A payment without its id. The signers of its payer sign this hash.
    JointPayment = "tributary 2026 joint payment v1",
    /// A prevote or precommit under BFT. A validator signs this hash.
    RoundVote = "tributary 2026 round vote v1",
    /// A proposal under BFT. Its proposer signs this hash.
    RoundProposal = "tributary 2026 round proposal v1",
    /// The run of consensus that a vote or proposal belongs to.
    Instance = "tributary 2026 consensus instance v1",
    /// The owner and name of a policy.
    Policy = "tributary 2026 policy v1",
    /// A payment without its id. The signers that a rule names sign this hash.
    Approval = "tributary 2026 approval v1",
    /// A dealer's quote. The dealer signs this hash.
    Quote = "tributary 2026 quote v1",
    /// A regulator's order. Its signers sign this hash.
    RegulatorOrder = "tributary 2026 regulator order v1",
    /// The regulator and id of an order.
    OrderName = "tributary 2026 order name v1",
    /// A message from one institution to another. The sender signs this hash.
    InstitutionMessage = "tributary 2026 institution message v1",
    /// The reply to such a message. Its addressee signs this hash.
    InstitutionReply = "tributary 2026 institution reply v1",
}

static CONTEXT_KEYS: LazyLock<Vec<ContextKey>> =
    LazyLock::new(|| CONTEXTS.iter().map(|context| hash_derive_key_context(context)).collect());

impl Domain {
    /// Hashes one byte string.
    #[must_use]
    pub fn hash(self, bytes: &[u8]) -> Hash {
        if bytes.len() > 64 * CHUNK_BLOCKS {
            return self.hash_parts(&[bytes]);
        }
        finish_chunk(&CONTEXT_KEYS[self as usize], CHUNK_START, bytes)
    }

    /// Hashes the concatenation of `parts`. Callers must make the boundaries unambiguous, by fixed
    /// lengths or length prefixes.
    #[must_use]
    pub fn hash_parts(self, parts: &[&[u8]]) -> Hash {
        let mut hasher = blake3::Hasher::new_from_context_key(&CONTEXT_KEYS[self as usize]);
        for part in parts {
            hasher.update(part);
        }
        Hash(*hasher.finalize().as_bytes())
    }

    /// Hashes many inputs of the same size. The result equals that of [`Domain::hash`] for each, in
    /// order. It is several times faster, since the processor hashes up to 16 inputs at once.
    ///
    /// BLAKE3 offers this only as an unstable interface, so a test compares the hashes. The size
    /// must be a multiple of 64 bytes and at most one chunk of 1,024.
    #[must_use]
    pub fn hash_many<'a, const BYTES: usize>(
        self,
        inputs: impl ExactSizeIterator<Item = &'a [u8; BYTES]>,
    ) -> Vec<Hash> {
        let mut hashes = Vec::with_capacity(inputs.len());
        self.hash_each(inputs, |hash| hashes.push(hash));
        hashes
    }

    /// Like [`Domain::hash_many`], but passes each hash to `put`, in order.
    pub fn hash_each<'a, const BYTES: usize>(
        self,
        mut inputs: impl Iterator<Item = &'a [u8; BYTES]>,
        mut put: impl FnMut(Hash),
    ) {
        const { assert!(BYTES > 0 && BYTES <= 1_024 && BYTES.is_multiple_of(64)) };
        let key = words_from_le_bytes_32(&CONTEXT_KEYS[self as usize]);
        let platform = Platform::detect();
        let (mut lanes, mut bytes) = ([&[0; BYTES]; LANES], [0; 32 * LANES]);
        loop {
            let filled = lanes.iter_mut().zip(&mut inputs).map(|(lane, input)| *lane = input);
            let count = filled.count();
            platform.hash_many(
                &lanes[..count],
                &key,
                0,
                IncrementCounter::No,
                DERIVE_KEY_MATERIAL,
                CHUNK_START,
                CHUNK_END | ROOT,
                &mut bytes[..32 * count],
            );
            let (outputs, _) = bytes.as_chunks();
            outputs.iter().take(count).for_each(|output| put(Hash(*output)));
            if count < LANES {
                return;
            }
        }
    }

    /// Like [`Domain::hash_each`], for inputs that follow each other in memory. Each input has
    /// `blocks` blocks of 64 bytes. If `blocks` is zero or above [`CHUNK_BLOCKS`], nothing is
    /// hashed. An incomplete input at the end is ignored.
    pub fn hash_blocks(self, blocks: usize, inputs: &[u8], put: impl FnMut(Hash)) {
        macro_rules! by_size {
            ($($size:literal)+) => {
                match blocks {
                    $($size => {
                        self.hash_each(inputs.as_chunks::<{ 64 * $size }>().0.iter(), put);
                    })+
                    _ => {}
                }
            };
        }
        by_size!(1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16);
    }

    /// Like [`Domain::hash_each`], for inputs of any size. Only their first 64 bytes are hashed
    /// together, because BLAKE3 cannot do so with an incomplete block.
    pub fn hash_slices(self, inputs: &[&[u8]], mut put: impl FnMut(Hash)) {
        let key = words_from_le_bytes_32(&CONTEXT_KEYS[self as usize]);
        for inputs in inputs.chunks(LANES) {
            let (mut lanes, mut states) = ([&[0; 64]; LANES], [[0; 32]; LANES]);
            for (lane, input) in lanes.iter_mut().zip(inputs) {
                *lane = input.first_chunk().unwrap_or(lane);
            }
            Platform::detect().hash_many(
                &lanes[..inputs.len()],
                &key,
                0,
                IncrementCounter::No,
                DERIVE_KEY_MATERIAL,
                CHUNK_START,
                0,
                states.as_flattened_mut(),
            );
            for (state, input) in states.iter().zip(inputs) {
                let goes_on = (65..=64 * CHUNK_BLOCKS).contains(&input.len());
                put(if goes_on { finish_chunk(state, 0, &input[64..]) } else { self.hash(input) });
            }
        }
    }

    /// Hashes the canonical encoding of a value.
    #[must_use]
    pub fn hash_value(self, value: &impl Encode) -> Hash {
        self.hash(&value.to_bytes())
    }
}

/// Hashes the rest of an input that has one chunk, without the cost of setting up a hasher. `flags`
/// are those of the next block.
fn finish_chunk(state: &[u8; 32], mut flags: u8, rest: &[u8]) -> Hash {
    let (platform, mut state) = (Platform::detect(), words_from_le_bytes_32(state));
    let (full, last) = rest.split_at(rest.len().saturating_sub(1) / 64 * 64);
    for block in full.as_chunks().0 {
        platform.compress_in_place(&mut state, block, 64, 0, DERIVE_KEY_MATERIAL | flags);
        flags = 0;
    }
    let (mut block, length) = ([0; 64], u8::try_from(last.len()).expect("at most one block"));
    block[..last.len()].copy_from_slice(last);
    flags |= DERIVE_KEY_MATERIAL | CHUNK_END | ROOT;
    platform.compress_in_place(&mut state, &block, length, 0, flags);
    Hash(le_bytes_from_words_32(&state))
}

/// Most blocks of an input of [`Domain::hash_blocks`]: one chunk of BLAKE3.
pub const CHUNK_BLOCKS: usize = 16;
/// Most inputs that a processor hashes at once.
const LANES: usize = 16;

/// Flags of the BLAKE3 specification, section 2.2.
const CHUNK_START: u8 = 1 << 0;
const CHUNK_END: u8 = 1 << 1;
const ROOT: u8 = 1 << 3;
const DERIVE_KEY_MATERIAL: u8 = 1 << 6;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domains_separate_equal_bytes() {
        assert_ne!(Domain::Header.hash(b"x"), Domain::Body.hash(b"x"));
        assert_eq!(Domain::Node.hash(b"ab"), Domain::Node.hash_parts(&[b"a", b"b"]));
    }

    #[test]
    fn hash_matches_the_derive_key_mode_of_blake3() {
        let bytes: Vec<u8> = (0..251).cycle().take(1_100).collect();
        let inputs: Vec<_> = (0..=bytes.len()).map(|skipped| &bytes[skipped..]).collect();
        let theirs = |input: &&[u8]| Hash(blake3::derive_key("tributary 2026 header v1", input));
        let mut together = Vec::new();
        Domain::Header.hash_slices(&inputs, |hash| together.push(hash));
        assert_eq!(together, inputs.iter().map(theirs).collect::<Vec<_>>());
        assert!(inputs.iter().map(|input| Domain::Header.hash(input)).eq(together));
    }

    #[test]
    fn many_at_once_are_hashed_as_one_by_one() {
        fn check<const BYTES: usize>(count: u8) {
            let inputs: Vec<[u8; BYTES]> =
                (0..count).map(|n| std::array::from_fn(|at| n ^ at.to_le_bytes()[0])).collect();
            let singly: Vec<_> = inputs.iter().map(|input| Domain::Node.hash(input)).collect();
            assert_eq!(Domain::Node.hash_many(inputs.iter()), singly, "{count} of {BYTES} bytes");
        }
        for count in 0..40 {
            check::<64>(count);
            check::<128>(count);
            check::<1_024>(count);
        }
    }

    #[test]
    fn inputs_of_every_size_are_hashed_as_one_by_one() {
        for blocks in 1..=CHUNK_BLOCKS {
            let inputs: Vec<u8> = (0..64 * blocks * 20).map(|at| at.to_le_bytes()[0]).collect();
            let singly: Vec<_> =
                inputs.chunks(64 * blocks).map(|input| Domain::Node.hash(input)).collect();
            let mut together = Vec::new();
            Domain::Node.hash_blocks(blocks, &inputs, |hash| together.push(hash));
            assert_eq!(together, singly, "{blocks} blocks");
        }
        Domain::Node.hash_blocks(CHUNK_BLOCKS + 1, &[0; 4_096], |hash| panic!("{hash}"));
    }

    #[test]
    fn contexts_are_distinct() {
        let distinct: std::collections::BTreeSet<_> = CONTEXTS.iter().collect();
        assert_eq!(distinct.len(), CONTEXTS.len());
    }
}
