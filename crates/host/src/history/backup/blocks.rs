//! The files with a chain's blocks: how a manifest lists them, and how they are read.
//!
//! The manifest lists the newest files itself. Older ones are listed in indexes, and older indexes in
//! further indexes. So a manifest stays small, and a few reads find any block.
//!
//! Files of format 1 are in no list. Each is named by the height after the end of the one before it.

use serde::{Deserialize, Serialize};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::ArchivedBlock;

use super::files::{Format, Tag};
use super::{Backup, BackupError, Manifest, invalid};
use crate::history::archive::frame;

pub(super) const HEIGHTS_PER_FOLDER: u64 = 1_000_000;
/// More than a header and the lengths of a block's parts take.
const BLOCK_OVERHEAD_BYTES: usize = 512;

/// Where the blocks of one chain are.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct ChainFiles {
    /// The last block that is in a file of format 1, or 0.
    pub format_1_through: u64,
    /// The files of all later blocks, ascending.
    pub listed: Vec<BlockFile>,
    /// No file that begins at or below this height waits to be deleted.
    pub swept_through: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BlockFile {
    pub first: u64,
    pub last: u64,
    pub kind: Kind,
    /// `None` only for the first small file that was written from this height on.
    pub tag: Option<Tag>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    /// Blocks that a larger file will replace. `bytes` is their size before compression.
    Small { bytes: usize, merges: u8 },
    /// Blocks in a file that stays.
    Full,
    /// A list of full files at depth 1, and else of indexes of the next lower depth.
    Index { depth: u8 },
}

/// Reads a range of a chain's blocks, file by file. It checks only their chain and heights.
pub(super) struct BlockStream<'a> {
    backup: &'a Backup,
    chain: ChainId,
    /// Of the manifest that has these files.
    generation: u64,
    files: ChainFiles,
    next: u64,
    last: u64,
    /// Where the next file of format 1 begins.
    next_of_format_1: u64,
}

impl ChainFiles {
    pub fn of_format_1(tip: BlockHeight) -> Self {
        Self { format_1_through: tip.get(), listed: Vec::new(), swept_through: tip.get() }
    }
}

impl BlockFile {
    pub fn name(&self, chain: ChainId) -> String {
        name_of(chain, self.first, self.tag)
    }

    pub fn blocks(
        &self,
        backup: &Backup,
        chain: ChainId,
    ) -> Result<Vec<ArchivedBlock>, BackupError> {
        let name = self.name(chain);
        let blocks = frame::decode(&backup.read(&name, Format::Second)?).ok();
        let blocks = blocks.filter(|it| last_height(it, chain, self.first) == Some(self.last));
        blocks.ok_or_else(|| backup.unknown(&name))
    }

    /// What an index lists. Empty for a file of blocks.
    pub fn children(&self, backup: &Backup, chain: ChainId) -> Result<Vec<Self>, BackupError> {
        let Some(depth @ 1..) = self.kind.depth() else { return Ok(Vec::new()) };
        let name = self.name(chain);
        let children: Vec<Self> = backup.read_json(&name)?;
        let are_lower = children.iter().all(|it| it.kind.depth() == Some(depth - 1));
        if are_lower { Ok(children) } else { Err(backup.unknown(&name)) }
    }
}

impl Kind {
    /// 0 for a full file, `None` for a small one.
    pub const fn depth(self) -> Option<u8> {
        match self {
            Self::Small { .. } => None,
            Self::Full => Some(0),
            Self::Index { depth } => Some(depth),
        }
    }
}

impl<'a> BlockStream<'a> {
    /// From `first` to `last`, both included.
    pub fn new(
        backup: &'a Backup,
        manifest: &Manifest,
        chain: ChainId,
        (first, last): (BlockHeight, BlockHeight),
    ) -> Self {
        let files = manifest.files.get(&chain).cloned().unwrap_or_default();
        let (generation, next, last) = (manifest.generation, first.get(), last.get());
        Self { backup, chain, generation, files, next, last, next_of_format_1: 1 }
    }

    /// The next blocks, or `None` after the last one. Those of format 1 have empty outcomes.
    pub fn next_blocks(&mut self) -> Result<Option<Vec<ArchivedBlock>>, BackupError> {
        while self.next <= self.last {
            let mut blocks = match self.next <= self.files.format_1_through {
                true => self.read_format_1()?,
                false => self.read_wherever_it_is()?,
            };
            blocks.retain(|it| (self.next..=self.last).contains(&it.header.height.get()));
            if let Some(block) = blocks.last() {
                self.next = block.header.height.next().get();
                return Ok(Some(blocks));
            }
        }
        Ok(None)
    }

    fn read_format_1(&mut self) -> Result<Vec<ArchivedBlock>, BackupError> {
        let (backup, first) = (self.backup, self.next_of_format_1);
        let name = name_of(self.chain, first, None);
        let blocks = tributary_wire::decode::<Vec<_>>(&backup.read(&name, Format::First)?);
        let blocks = blocks.map_err(|_| backup.unknown(&name))?;
        let last = last_height(&blocks, self.chain, first).ok_or_else(|| backup.unknown(&name))?;
        self.next_of_format_1 = last + 1;
        Ok(blocks)
    }

    /// A writer may have replaced a small file since. Its newer manifest has the same blocks.
    fn read_wherever_it_is(&mut self) -> Result<Vec<ArchivedBlock>, BackupError> {
        loop {
            let lacking = match self.read_listed() {
                Err(error @ BackupError::Lacks(_)) => error,
                read => return read,
            };
            let mut newest = self.backup.manifest()?;
            match newest.files.remove(&self.chain) {
                Some(files) if newest.generation > self.generation => {
                    (self.generation, self.files) = (newest.generation, files);
                }
                _ => return Err(lacking),
            }
        }
    }

    fn read_listed(&self) -> Result<Vec<ArchivedBlock>, BackupError> {
        let (chain, height) = (self.chain, self.next);
        let find = |files: &[BlockFile]| {
            let found = files.iter().find(|it| (it.first..=it.last).contains(&height)).copied();
            found.ok_or_else(|| invalid(chain)(format!("no file has block {height}")))
        };
        let mut file = find(&self.files.listed)?;
        while let Kind::Index { .. } = file.kind {
            file = find(&file.children(self.backup, chain)?)?;
        }
        file.blocks(self.backup, chain)
    }
}

/// What a block counts towards the size of a file.
pub(super) fn bytes_of(block: &ArchivedBlock) -> usize {
    let certificate = tributary_wire::encode(&block.certificate).len();
    block.body.len() + block.outcomes.len() + certificate + BLOCK_OVERHEAD_BYTES
}

pub(super) fn folder_of(chain: ChainId, height: u64) -> String {
    format!("chain-{chain}/{}", height / HEIGHTS_PER_FOLDER)
}

fn name_of(chain: ChainId, first: u64, tag: Option<Tag>) -> String {
    let tag = tag.map(|tag| format!("-{tag}")).unwrap_or_default();
    format!("{}/{first}{tag}", folder_of(chain, first))
}

/// `None` unless these are consecutive blocks of the chain from `first` on.
fn last_height(blocks: &[ArchivedBlock], chain: ChainId, first: u64) -> Option<u64> {
    let mut headers = blocks.iter().map(|block| &block.header).zip(0..);
    let fit =
        headers.all(|(it, at)| it.chain == chain && it.height.get() == first.saturating_add(at));
    blocks.last().filter(|_| fit).map(|block| block.header.height.get())
}
