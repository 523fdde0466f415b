//! The bytes of a pack, and their check against the hash of its last header.
//!
//! ```text
//! "tpk1" | length of the head, u32 | head | frame 0 | frame 1 | …
//! ```
//!
//! The head has the number of blocks and bytes of each [frame](crate::history::archive::frame), and all headers.
//! So one short read proves where the pack begins, and gives the hash that proves each frame. Head and
//! frames are compressed, and encrypted under labels with the pack's name.

use std::io::Read as _;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tributary_chain::{Certificate, Header};
use tributary_objects::EncryptionKey;
use tributary_replica::store::StoredBlock;
use tributary_storage::PackId;
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::{BlockHeight, Hash, TimeMs, canonical};
use tributary_wire::node::ArchivedBlock;

use super::id_times::FrameIds;
use super::{HOUR_MS, PacksError, names};
use crate::history::archive::frame;
use crate::history::archive::verify::ChainRules;

const MAGIC: [u8; 4] = *b"tpk1";
const PREFIX_BYTES: u64 = 8;
pub const PACK_BLOCKS_MAX: u64 = 1 << 16;
/// Before and after compression. The most headers take 14 MB.
const HEAD_BYTES_MAX: u64 = 16 << 20;
const PACK_BYTES_MAX: u64 = 1 << 30;
/// So a frame of a full pack has 1 MiB, or about 6,000 payments.
const FRAMES_PER_PACK: u64 = 64;
/// What a block counts for besides body and outcomes. Replicas have different certificates, so the
/// true size cannot decide any bound.
const BLOCK_OVERHEAD_BYTES: u64 = 512;
const ZSTD_LEVEL: i32 = 3;

#[derive(Debug, Default)]
struct Head {
    /// For each frame, its blocks and its bytes.
    frames: Vec<(u32, u32)>,
    /// Only the first has its parent: the others follow from the header before.
    headers: Vec<Header>,
}
canonical!(Head { frames: Vec<(u32, u32)>, headers: Vec<Header> });

/// What a verified head tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outline {
    /// The hash of the header before the pack.
    pub parent: Hash,
    pub frames: Vec<FramePlace>,
    /// Of the whole pack.
    pub bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FramePlace {
    pub number: usize,
    pub first: BlockHeight,
    pub last: BlockHeight,
    /// Of the last header, like `hash`.
    pub time: TimeMs,
    hash: Hash,
    bytes: Range<u64>,
}

/// Verified blocks, ascending. Their certificates are not verified.
pub type Frame = Vec<(StoredBlock, Option<Certificate>)>;

/// What a whole pack tells.
pub struct Verified {
    /// Ascending.
    pub certified: Vec<BlockHeight>,
    pub ids: Vec<FrameIds>,
}

/// Where the bytes of packs come from.
pub trait Source {
    /// Exactly these bytes of an object.
    fn read(&self, name: &str, range: Range<u64>) -> Result<Bytes, PacksError>;

    /// The object's place, for errors.
    fn place_of(&self, name: &str) -> String;
}

/// A part of one pack in memory, and the offset at which it begins.
pub struct InMemory {
    pub place: String,
    pub start: u64,
    pub bytes: Bytes,
}

pub struct PackWriter<'a> {
    key: &'a EncryptionKey,
    name: String,
    frame_bytes: u64,
    head: Head,
    frames: Vec<u8>,
    open: Vec<ArchivedBlock>,
    open_bytes: u64,
}

/// Reads one pack. Only `pack.hash` is trusted.
pub struct PackReader<'a> {
    pub rules: Arc<ChainRules>,
    pub key: &'a EncryptionKey,
    pub pack: PackId,
    pub source: &'a dyn Source,
}

/// What a block counts for in the bounds of packs and frames.
pub fn weight(block: &StoredBlock) -> u64 {
    (block.body.len() + block.outcomes.len()) as u64 + BLOCK_OVERHEAD_BYTES
}

impl<'a> PackWriter<'a> {
    pub fn new(key: &'a EncryptionKey, name: String, pack_bytes: u64) -> Self {
        let (head, frames, open) = Default::default();
        Self {
            key,
            name,
            frame_bytes: pack_bytes / FRAMES_PER_PACK,
            head,
            frames,
            open,
            open_bytes: 0,
        }
    }

    pub fn push(&mut self, block: StoredBlock, certificate: Option<Certificate>) {
        self.open_bytes += weight(&block);
        let StoredBlock { header, body, outcomes } = block;
        let parent = if self.head.headers.is_empty() { header.parent } else { Hash::ZERO };
        self.head.headers.push(Header { parent, ..header.clone() });
        let (body, outcomes) = (body.into(), outcomes.into());
        self.open.push(ArchivedBlock { header, body, outcomes, certificate });
        if self.open_bytes >= self.frame_bytes {
            self.end_frame();
        }
    }

    pub fn finish(mut self) -> Bytes {
        if !self.open.is_empty() {
            self.end_frame();
        }
        let head = zstd::bulk::compress(&self.head.to_bytes(), ZSTD_LEVEL)
            .expect("the level is valid, and the buffer has room for any input");
        let head = self.key.encrypt(&head_label(&self.name), &head);
        [&MAGIC[..], &length(head.len()).to_be_bytes(), &head, &self.frames].concat().into()
    }

    fn end_frame(&mut self) {
        let label = frame_label(&self.name, self.head.frames.len());
        let encrypted = self.key.encrypt(&label, &frame::encode(&self.open));
        self.head.frames.push((length(self.open.len()), length(encrypted.len())));
        self.frames.extend_from_slice(&encrypted);
        self.open.clear();
        self.open_bytes = 0;
    }
}

impl PackReader<'_> {
    /// Reads the head, and checks that its headers are those from the pack's first to its last.
    pub fn outline(&self) -> Result<Outline, PacksError> {
        let (Head { frames, mut headers }, mut offset) = self.head()?;
        let lowest = headers.first().ok_or_else(|| self.damaged("it has no header"))?;
        if lowest.time.get() / HOUR_MS != self.pack.time.get() / HOUR_MS {
            return Err(self.damaged("it has blocks of several hours"));
        }
        let parent = lowest.parent;
        let (mut places, mut hash, mut rest) = (Vec::new(), parent, &mut headers[..]);
        for (number, (blocks, bytes)) in frames.into_iter().enumerate() {
            let own = rest.split_off_mut(..blocks as usize).filter(|own| !own.is_empty());
            let own = own.ok_or_else(|| self.damaged("its frames do not match its headers"))?;
            for header in &mut *own {
                header.parent = hash;
                hash = self.rules.hash(header);
            }
            let (first, Header { height: last, time, .. }) =
                (own[0].height, own[own.len() - 1].clone());
            let bytes = offset..offset + u64::from(bytes);
            offset = bytes.end;
            places.push(FramePlace { number, first, last, time, hash, bytes });
        }
        let found = places.first().zip(places.last());
        let found = found.map(|(first, last)| (first.first, last.last, last.time, last.hash));
        let PackId { first, last, time, hash, .. } = self.pack;
        if !rest.is_empty() || found != Some((first, last, time, hash)) {
            return Err(self.damaged("its headers are not those of the chain"));
        }
        if offset > PACK_BYTES_MAX {
            return Err(self.damaged(format!("it is said to have {offset} bytes")));
        }
        Ok(Outline { parent, frames: places, bytes: offset })
    }

    pub fn frame(&self, place: &FramePlace) -> Result<Frame, PacksError> {
        let (name, number) = (self.name(), place.number);
        let damaged = |reason: String| self.damaged(format!("frame {number}: {reason}"));
        let encrypted = self.source.read(&name, place.bytes.clone())?;
        let compressed = self.key.decrypt(&frame_label(&name, number), &encrypted);
        let compressed = compressed.map_err(|error| damaged(error.to_string()))?;
        let mut blocks = frame::decode(&compressed).map_err(|error| damaged(error.to_string()))?;
        let count = place.last.get() - place.first.get() + 1;
        if blocks.len() as u64 != count {
            return Err(damaged(format!("it has {} blocks instead of {count}", blocks.len())));
        }
        let certificates: Vec<_> = blocks.iter_mut().map(|it| it.certificate.take()).collect();
        blocks.reverse();
        self.rules.check(&blocks, place.hash, count).map_err(|error| damaged(error.to_string()))?;
        let stored =
            blocks.into_iter().rev().map(|ArchivedBlock { header, body, outcomes, .. }| {
                StoredBlock { header, body: body.into(), outcomes: outcomes.into() }
            });
        Ok(stored.zip(certificates).collect())
    }

    pub fn check_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), PacksError> {
        let checked = self.rules.check_certificate(header, certificate);
        checked.map_err(|error| self.damaged(format!("block {}: {error}", header.height)))
    }

    /// Checks every block and certificate.
    pub fn verify(&self) -> Result<Verified, PacksError> {
        let (name, Outline { frames, .. }) = (self.name(), self.outline()?);
        let (start, end) = (frames[0].bytes.start, frames[frames.len() - 1].bytes.end);
        let (place, bytes) = (self.source.place_of(&name), self.source.read(&name, start..end)?);
        let source = &InMemory { place, start, bytes };
        let whole = PackReader { rules: Arc::clone(&self.rules), source, ..*self };
        let (mut certified, mut ids) = (Vec::new(), Vec::new());
        for place in &frames {
            let frame = whole.frame(place)?;
            ids.push(FrameIds::of(&self.pack, &frame)?);
            for (block, certificate) in frame {
                let Some(certificate) = certificate else { continue };
                self.check_certificate(&block.header, &certificate)?;
                certified.push(block.header.height);
            }
        }
        Ok(Verified { certified, ids })
    }

    pub fn damaged(&self, reason: impl ToString) -> PacksError {
        PacksError::Damaged {
            place: self.source.place_of(&self.name()),
            reason: reason.to_string(),
        }
    }

    /// The head, and the offset after it.
    fn head(&self) -> Result<(Head, u64), PacksError> {
        let name = self.name();
        let prefix = self.source.read(&name, 0..PREFIX_BYTES)?;
        let length = prefix.strip_prefix(&MAGIC).and_then(|rest| rest.try_into().ok());
        let length = length.map(|it| u64::from(u32::from_be_bytes(it)));
        let length = length.filter(|it| (1..=HEAD_BYTES_MAX).contains(it));
        let end = PREFIX_BYTES + length.ok_or_else(|| self.damaged("it is no pack of format 1"))?;
        let encrypted = self.source.read(&name, PREFIX_BYTES..end)?;
        let compressed = self.key.decrypt(&head_label(&name), &encrypted);
        let (compressed, mut bytes) =
            (compressed.map_err(|error| self.damaged(error))?, Vec::new());
        let decoder = zstd::Decoder::with_buffer(&compressed[..]);
        let read = decoder.and_then(|it| it.take(HEAD_BYTES_MAX).read_to_end(&mut bytes));
        read.map_err(|error| self.damaged(error))?;
        Ok((decode_exact(&bytes).map_err(|error| self.damaged(error))?, end))
    }

    fn name(&self) -> String {
        names::of(&self.rules.cluster, &self.pack)
    }
}

impl Source for InMemory {
    fn read(&self, _: &str, Range { start, end }: Range<u64>) -> Result<Bytes, PacksError> {
        let index = |offset: u64| usize::try_from(offset.checked_sub(self.start)?).ok();
        let part = index(start).zip(index(end)).and_then(|(start, end)| self.bytes.get(start..end));
        let reason = || format!("it has no bytes from {start} to {end}");
        let lacking = || PacksError::Damaged { place: self.place.clone(), reason: reason() };
        part.map(|part| self.bytes.slice_ref(part)).ok_or_else(lacking)
    }

    fn place_of(&self, _: &str) -> String {
        self.place.clone()
    }
}

fn head_label(name: &str) -> String {
    format!("{name} head")
}

fn frame_label(name: &str, number: usize) -> String {
    format!("{name} frame {number}")
}

fn length(length: usize) -> u32 {
    u32::try_from(length).expect("a pack has far less than 4 GiB")
}

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    use super::*;

    /// Whether a pack with this name, and this head and frame before their encryption, is accepted.
    #[must_use]
    pub fn accepts(rules: &ChainRules, name: &str, head: &[u8], frame: &[u8]) -> bool {
        let Some(pack) = names::parse(&rules.cluster, rules.chain, name) else { return false };
        let key = EncryptionKey::derive(&[0; 32], "fuzzing");
        let (head, frame) =
            (key.encrypt(&head_label(name), head), key.encrypt(&frame_label(name, 0), frame));
        let bytes = [&MAGIC[..], &length(head.len()).to_be_bytes(), &head, &frame].concat().into();
        let source = &InMemory { place: name.to_owned(), start: 0, bytes };
        PackReader { rules: Arc::new(rules.clone()), key: &key, pack, source }.verify().is_ok()
    }
}
