//! A checkpoint is a chain's state after a block whose header has a state root and a certificate.
//!
//! ```text
//! checkpoints/chain-N/heads/GENERATION    the header, its certificate, and the names of the files
//! checkpoints/chain-N/files/NUMBER-TAG    pages of the state, or sealed pages
//! ```
//!
//! The head is written last and deleted first. Sealed pages never change, so a checkpoint lists the
//! files of its predecessor for those that both have.

mod load;
mod make;

use serde::{Deserialize, Serialize};
use tributary_chain::{Certificate, Header};
use tributary_ledger::Page;
use tributary_ledger::page::PAGE_BYTES_MAX;
use tributary_ledger::sealed::{SealedId, SealedPage};
use tributary_types::ChainId;
use tributary_types::codec::{Decode, DecodeError, Encode as _, Reader, decode_list, encode_list};

pub(super) use self::load::{Loaded, check_all, load_newest};
pub use self::make::checkpoint;
pub(super) use self::make::checkpoint_chain;

use super::{Backup, BackupError};

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Head {
    header: Header,
    certificate: Certificate,
    /// The files with the pages of the state.
    state: Vec<String>,
    sealed: Vec<SealedFile>,
    /// The generation of the checkpoint that this one was made from.
    previous: Option<u64>,
}

/// Pages of one log, ascending. The state may have dropped some of them since.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct SealedFile {
    name: String,
    /// The log's section of the state.
    section: u8,
    first: u64,
    last: u64,
}

impl Head {
    fn read(backup: &Backup, chain: ChainId, generation: u64) -> Result<Self, BackupError> {
        backup.read_json(&head_name(chain, generation))
    }

    fn file_names(&self) -> impl Iterator<Item = &String> {
        self.state.iter().chain(self.sealed.iter().map(|file| &file.name))
    }
}

impl SealedFile {
    fn covers(&self, id: SealedId) -> bool {
        id.log.section() == self.section && (self.first..=self.last).contains(&id.number)
    }
}

/// The header that the chain's newest checkpoint names, unchecked. `None` if that is damaged.
pub(super) fn newest_header(
    backup: &Backup,
    chain: ChainId,
) -> Result<Option<Header>, BackupError> {
    let newest = generations(backup, chain)?.first().map(|it| Head::read(backup, chain, *it));
    match newest {
        Some(Err(error)) if !error.is_damage() => Err(error),
        newest => Ok(newest.and_then(Result::ok).map(|head| head.header)),
    }
}

/// Of the chain's checkpoints, the newest first.
pub(super) fn generations(backup: &Backup, chain: ChainId) -> Result<Vec<u64>, BackupError> {
    backup.generations(&heads_folder(chain))
}

/// # Errors
/// [`DecodeError`].
pub fn decode_state(content: &[u8]) -> Result<Vec<Page>, DecodeError> {
    decode_all(content, Page::decode)
}

/// # Errors
/// [`DecodeError`].
pub fn decode_sealed(content: &[u8]) -> Result<Vec<SealedPage>, DecodeError> {
    decode_all(content, |reader| {
        let id = SealedId::decode(reader)?;
        let records: Vec<u8> = decode_list(reader, "sealed page", PAGE_BYTES_MAX)?;
        Ok(SealedPage { id, records: records.into() })
    })
}

fn encode_sealed(page: &SealedPage, out: &mut Vec<u8>) {
    page.id.encode(out);
    encode_list(&page.records, out);
}

fn decode_all<T>(
    content: &[u8],
    decode: fn(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    let mut reader = Reader::new(content);
    std::iter::from_fn(|| (reader.remaining() > 0).then(|| decode(&mut reader))).collect()
}

fn heads_folder(chain: ChainId) -> String {
    format!("checkpoints/chain-{chain}/heads")
}

fn head_name(chain: ChainId, generation: u64) -> String {
    format!("{}/{generation}", heads_folder(chain))
}

fn files_folder(chain: ChainId) -> String {
    format!("checkpoints/chain-{chain}/files")
}
