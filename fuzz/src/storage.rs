//! Files on disk: keys and values of the database, the mark of the log, and the format file. Data
//! reads back as it was written, and changes are detected.

use std::path::Path;

use tributary_chain::{Certificate, Header};
use tributary_ledger::page::PageKey;
use tributary_replica::store::StorageFault;
use tributary_storage::fuzzing::{
    CheckpointRecord, HEIGHT_KEY_BYTES, LockedDirectory, PagePlace, PageTable, Position, Queue,
    SlotHeader, SyncedMark, height_key, height_of, open_value, page_key, parts, put_parts,
    seal_value,
};
use tributary_types::{ChainId, Encode, Reader};

use crate::canonical::one_encoding;
use crate::folder::{assert_has_message, file, own_path};
use crate::samples::{HF, WORLD};

/// Size of the mark. Further bytes in the file are ignored.
const MARK_BYTES: usize = 44;
/// The accepted format.
const FORMAT: u32 = 3;

/// The input is a key and a stored value. A value with a valid checksum has exactly one encoding.
pub(crate) fn stored_value(bytes: &[u8]) {
    let at = HEIGHT_KEY_BYTES.min(bytes.len());
    let (key, stored) = bytes.split_at(at);
    if let Ok(height) = height_of(key) {
        let chain = ChainId::new(u16::from_be_bytes([key[0], key[1]]));
        assert!(height_key(chain, height) == key, "another key");
    }
    if let Ok(value) = open_value(key, stored) {
        assert!(seal_value(key, |out| out.extend_from_slice(value)) == stored);
    }
    any_value(stored);
    let mut sealed = seal_value(key, |out| out.extend_from_slice(stored));
    assert_eq!(open_value(key, &sealed), Ok(stored));
    let bit = bytes.iter().fold(0_usize, |sum, byte| sum * 31 % 65_521 + usize::from(*byte));
    let bit = bit % (8 * sealed.len());
    sealed[bit / 8] ^= 1 << (bit % 8);
    assert!(open_value(key, &sealed).is_err(), "bit {bit} is flipped and not detected");
}

/// Tries the decoder of each kind of value.
fn any_value(value: &[u8]) {
    one_encoding::<(CheckpointRecord, PageTable)>(value);
    one_encoding::<(Header, Certificate)>(value);
    one_encoding::<SlotHeader>(value);
    if let Ok((body, outcomes)) = parts(value) {
        let mut again = Vec::new();
        put_parts(body, outcomes, &mut again);
        assert!(again == value, "other bytes decode to the same parts");
    }
}

pub(crate) fn stored_values() -> Vec<Vec<u8>> {
    let (chain, body, executed) = &WORLD.blocks[3];
    let header = &executed.header;
    let key = height_key(*chain, header.height);
    let page = PageKey { section: 2, number: 7 };
    let bare = [&page_key(HF, page)[..], &[0; 3]].concat();
    let record = CheckpointRecord { index: 9, term: 2, header: header.clone() };
    let place = PagePlace { key: page, sequence: 4, offset: 9, length: 80, checksum: 5 };
    let table = PageTable { sequence: 5, pages: vec![place; 2] };
    let certified = (header.clone(), WORLD.certificate(header)).to_bytes();
    let mut block = Vec::new();
    put_parts(&body.to_bytes(), &executed.outcomes.to_bytes(), &mut block);
    let plain = [(record, table).to_bytes(), certified, block];
    let sealed = plain.iter().map(|value| {
        let stored = seal_value(&key, |out| out.extend_from_slice(value));
        [&key[..], &stored].concat()
    });
    let bare = plain.iter().map(|value| [&bare[..], value].concat());
    sealed.chain(bare).collect()
}

/// The mark of the log. Writing the positions of a mark returns the same bytes. A mark never moves
/// back, and a flipped bit is detected.
pub(crate) fn log_mark(bytes: &[u8]) {
    let path = file("mark", bytes);
    match SyncedMark::open(&path, false) {
        Ok(mark) => {
            let written = std::fs::read(written(positions(&mark))).expect("a file just written");
            assert!(written == bytes[..MARK_BYTES], "other bytes decode to the same mark");
        }
        Err(fault) => assert_has_message(&fault),
    }
    let remade = SyncedMark::open(&path, true);
    assert!(
        remade.is_ok() || bytes.len() >= MARK_BYTES,
        "an incomplete mark of an empty log was not replaced"
    );
    let mut reader = Reader::new(bytes);
    let Ok(numbers) = reader.array::<33>("positions and a bit") else { return };
    check_mark(&numbers);
}

/// Writes and reads a mark with positions from the input.
fn check_mark(numbers: &[u8; 33]) {
    let number =
        |at: usize| numbers[at..at + 8].iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    let position = |at| Position { sequence: number(at), bytes: number(at + 8) };
    let expected = [position(0), position(16)];
    let path = written(expected);
    let reopened = SyncedMark::open(&path, false).expect("a mark just written");
    assert_eq!(positions(&reopened), expected);
    let mut content = std::fs::read(&path).expect("a file just written");
    let bit = usize::from(numbers[32]) % (8 * MARK_BYTES);
    content[bit / 8] ^= 1 << (bit % 8);
    assert!(SyncedMark::open(&file("mark-flipped", &content), false).is_err(), "bit {bit}");
}

fn positions(mark: &SyncedMark) -> [Position; 2] {
    [mark.position(Queue::Append), mark.position(Queue::Rewrite)]
}

/// Writes a mark with these positions. The attempt to move it back must have no effect.
fn written([append, rewrite]: [Position; 2]) -> std::path::PathBuf {
    let path = file("mark-written", b"");
    let mut mark = SyncedMark::open(&path, true).expect("a mark of an empty log");
    for (queue, position) in [(Queue::Append, append), (Queue::Rewrite, rewrite)] {
        mark.advance(queue, position).expect("a small file can be written");
        mark.advance(queue, Position::default()).expect("a small file can be written");
    }
    path
}

pub(crate) fn log_marks() -> Vec<Vec<u8>> {
    let position = |sequence, bytes| Position { sequence, bytes };
    let marks = [
        [position(0, 0), position(0, 0)],
        [position(3, 70_001), position(1, 99)],
        [position(u64::MAX, u64::MAX), position(0, 1)],
    ];
    let read = |positions| std::fs::read(written(positions)).expect("a file just written");
    let mut samples: Vec<_> = marks.map(read).to_vec();
    samples.push([&samples[1][..], b"more"].concat());
    samples.push(b"TRIBMRK1".to_vec());
    samples
}

/// The format file. Only the accepted format opens the directory. Otherwise the error shows the
/// content. The file is never changed.
pub(crate) fn format_file(bytes: &[u8]) {
    let directory = own_path("directory");
    std::fs::create_dir_all(&directory).expect("a folder can be made");
    let path = directory.join("format");
    std::fs::write(&path, bytes).expect("a small file can be written");
    let right = format!("{FORMAT}\n").into_bytes();
    match LockedDirectory::hold(&directory, FORMAT) {
        Ok(held) => {
            assert!(bytes == right, "another format was accepted");
            assert_eq!(held.path(), directory);
            let second = LockedDirectory::hold(&directory, FORMAT);
            assert!(
                matches!(second, Err(StorageFault::InUse(_))),
                "the directory was locked twice"
            );
        }
        Err(StorageFault::OtherFormat { found, expected, .. }) => {
            assert!(bytes != right && expected == FORMAT);
            assert_eq!(found, String::from_utf8_lossy(bytes).trim());
        }
        Err(other) => panic!("{other}"),
    }
    assert_eq!(std::fs::read(path).ok().as_deref(), Some(bytes), "the file was changed");
    format_file_is_made(&directory, &right);
}

/// A directory without a format file is new and gets the accepted format.
fn format_file_is_made(directory: &Path, right: &[u8]) {
    let path = directory.join("format");
    std::fs::remove_file(&path).expect("the file is there");
    assert!(LockedDirectory::hold(directory, FORMAT).is_ok());
    assert_eq!(std::fs::read(path).ok().as_deref(), Some(right));
}

pub(crate) fn format_files() -> Vec<Vec<u8>> {
    ["1\n", "1", "2\n", "3\n", "01\n", "", "1\n\n"].map(|text| text.as_bytes().to_vec()).into()
}
