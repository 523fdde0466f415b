//! One entry of the manifest, as JSON. All hashes of entries and files are plain BLAKE3.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use tributary_ledger::ShapeProof;
use tributary_ledger::proof::{BlockProof, EpochsProof};
use tributary_objects::ObjectStore;
use tributary_types::{BlockHeight, ChainId, Hash, InstitutionId, Position, TimeMs};

use crate::day::Day;
use crate::error::{Result, WarehouseError, damaged};
use crate::table::Table;

/// The version of the entries and of the tables' columns.
pub(crate) const FORMAT: u32 = 1;
pub(crate) const MANIFEST_FOLDER: &str = "manifest";
pub(crate) const STAGED_FOLDER: &str = "staged";
pub(crate) const LOST_FOLDER: &str = "lost";
pub(crate) const ENTRIES_PER_FOLDER: u64 = 10_000;
const SMALL_ROWS_END: u64 = 1 << 18;
const SMALL_BYTES_END: u64 = 16 << 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Entry {
    pub(crate) format: u32,
    /// From 1.
    pub(crate) number: u64,
    /// Zero in the first entry.
    pub(crate) previous: Hash,
    pub(crate) cluster: Hash,
    pub(crate) scope: Scope,
    /// The last day with daily balances, or with no need of them.
    pub(crate) closed_day: Option<Day>,
    pub(crate) change: Change,
    /// The files that are open no longer. An entry that reopens days has this list too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) closes: Option<Vec<FileInfo>>,
    /// The number and hash of the last earlier entry with `closes`.
    pub(crate) last_closing: Option<(u64, Hash)>,
    /// With it, a reader needs no earlier entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) checkpoint: Option<Contents>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Change {
    pub(crate) added: Vec<FileInfo>,
    pub(crate) replaced: Vec<String>,
    /// Only those that change. `None` if a restore has lost all blocks of the chain.
    pub(crate) heads: BTreeMap<ChainId, Option<Head>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shape: Option<ShapeProof>,
    /// A restore. The shape before it counts no longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) epochs: Option<EpochsProof>,
}

/// The sum of all changes up to an entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Contents {
    /// By name. A checkpoint has only the [open](FileInfo::is_open) ones.
    pub(crate) files: BTreeMap<String, FileInfo>,
    pub(crate) heads: BTreeMap<ChainId, Head>,
    /// Proves the first validators of added chains.
    pub(crate) shape: Option<ShapeProof>,
    pub(crate) epochs: Option<EpochsProof>,
}

/// Whose rows a warehouse has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// All blocks of all chains.
    Cluster,
    /// The events of one institution's accounts. They are under no root.
    Member(InstitutionId),
}

/// How much of a chain a warehouse has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Head {
    /// It has all outcomes before this position.
    pub next: Position,
    /// Block time.
    pub time: TimeMs,
    /// Of the last block. A member's warehouse has none.
    pub proof: Option<BlockProof>,
    /// The number of the last message from each other chain.
    pub(crate) received: BTreeMap<ChainId, u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FileInfo {
    pub(crate) name: String,
    pub(crate) hash: Hash,
    pub(crate) bytes: u64,
    pub(crate) rows: u64,
    pub(crate) table: Table,
    pub(crate) day: Option<Day>,
    /// Balances have none.
    pub(crate) blocks: Option<Blocks>,
    /// The entry that first had its first row. It orders the files of a chain and day.
    pub(crate) since: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Blocks {
    pub(crate) chain: ChainId,
    pub(crate) first: BlockHeight,
    pub(crate) last: BlockHeight,
}

impl Entry {
    pub(crate) fn name(number: u64) -> String {
        format!("{}/{number:010}.json", Self::folder(number))
    }

    pub(crate) fn folder(number: u64) -> String {
        format!("{MANIFEST_FOLDER}/{:06}", number / ENTRIES_PER_FOLDER)
    }

    /// With its hash.
    pub(crate) fn read(store: &ObjectStore, number: u64) -> Result<Option<(Self, Hash)>> {
        let bytes = store.get(&Self::name(number))?;
        bytes.map(|bytes| Ok((Self::parse(number, &bytes)?, hash_of(&bytes)))).transpose()
    }

    pub(crate) fn parse(number: u64, bytes: &[u8]) -> Result<Self> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }
        let problem = match serde_json::from_slice::<Self>(bytes) {
            Ok(entry) if entry.format == FORMAT && entry.number == number => return Ok(entry),
            Ok(entry) => format!("it is entry {} of format {}", entry.number, entry.format),
            Err(error) => format!("it is no entry: {error}"),
        };
        Err(match serde_json::from_slice(bytes) {
            Ok(Version { format }) if format > FORMAT => WarehouseError::NewerFormat(format),
            _ => damaged(Self::name(number), problem),
        })
    }
}

impl Contents {
    pub(crate) fn apply(&mut self, change: &Change) {
        change.replaced.iter().for_each(|name| drop(self.files.remove(name)));
        self.files.extend(change.added.iter().map(|file| (file.name.clone(), file.clone())));
        for (chain, head) in &change.heads {
            match head {
                Some(head) => self.heads.insert(*chain, head.clone()),
                None => self.heads.remove(chain),
            };
        }
        if change.epochs.is_some() {
            (self.epochs, self.shape) = (change.epochs.clone(), None);
        }
        if change.shape.is_some() {
            self.shape = change.shape.clone();
        }
    }

    /// The files of a table, by day and chain, and then in the order of their rows.
    pub(crate) fn files_of(&self, table: Table) -> Vec<&FileInfo> {
        let all = self.files.values().filter(|file| file.table == table && !file.is_lost());
        let mut files: Vec<_> = all.collect();
        files.sort_by_key(|file| (file.day, file.chain(), file.since));
        files
    }
}

impl FileInfo {
    pub(crate) fn folder(table: Table, day: Option<Day>) -> String {
        day.map_or_else(|| table.to_string(), |day| format!("{table}/date={day}"))
    }

    /// Where it waits until it is in its folder.
    pub(crate) fn staged_name(&self, entry: u64) -> String {
        format!("{STAGED_FOLDER}/{entry:010}-{}.parquet", self.hash)
    }

    pub(crate) fn chain(&self) -> Option<ChainId> {
        self.blocks.map(|blocks| blocks.chain)
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.name.split('/').next() == Some(LOST_FOLDER)
    }

    /// Only small files are merged.
    pub(crate) const fn is_small(&self) -> bool {
        self.rows < SMALL_ROWS_END && self.bytes < SMALL_BYTES_END
    }

    /// Whether the writer may still replace it, unless it reopens a day.
    pub(crate) fn is_open(&self, closed_day: Option<Day>) -> bool {
        !self.is_lost() && (self.day.is_none() || self.day > closed_day)
    }
}

impl Head {
    /// The last block that the warehouse has whole.
    #[must_use]
    pub const fn height(&self) -> BlockHeight {
        BlockHeight::new(self.next.height().get().saturating_sub(1))
    }
}

impl Scope {
    pub(crate) const fn member(self) -> Option<InstitutionId> {
        if let Self::Member(member) = self { Some(member) } else { None }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the whole cluster"),
            Self::Member(institution) => write!(f, "institution {institution}"),
        }
    }
}

pub(crate) fn hash_of(bytes: &[u8]) -> Hash {
    Hash::from_bytes(*blake3::hash(bytes).as_bytes())
}
