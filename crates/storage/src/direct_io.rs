//! Writes that bypass the page cache (`O_DIRECT`, open(2)).
//!
//! The log is not read before the next start, and what RocksDB flushes is rarely read. The page
//! cache would cost a copy and a fresh page for each 4 KiB. So blocks go from one buffer to the
//! device. RocksDB does this itself. This module does it for the log, and
//! [`new_file`](crate::new_file) for the files beside RocksDB.
//!
//! Such writes consist of whole blocks. The last block is filled up with zeros. The next write
//! repeats that block, with its earlier bytes unchanged and the zeros replaced; the page cache does
//! the same. The file never stays longer than it was made, since raft-engine treats zeros at the
//! end of any but the newest file as damage.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use rustix::fs::{AtFlags, CWD, OFlags, StatxFlags, statx};

/// Positions, lengths and the buffer's address are multiples of this.
pub(crate) const BLOCK_BYTES: usize = 4 << 10;
/// Most bytes that one call writes.
pub(crate) const BUFFER_BYTES: usize = 1 << 20;

/// Writes one file, from start to end.
pub(crate) struct DirectWriter {
    file: File,
    buffer: Buffer,
    /// The length that the file has after each call.
    length: u64,
    /// Where the last write ended. The buffer begins with the part of the last block before it.
    end: Option<u64>,
}

impl DirectWriter {
    /// Opens a file; `None` if the file system does not offer such writes, or only with larger
    /// blocks.
    pub(crate) fn open(path: &Path) -> io::Result<Option<Self>> {
        if !supports_direct_io(path) {
            return Ok(None);
        }
        let file =
            OpenOptions::new().read(true).write(true).custom_flags(direct_flag()).open(path)?;
        let length = file.metadata()?.len();
        Ok(Some(Self { file, buffer: Buffer::new(BUFFER_BYTES), length, end: None }))
    }

    /// Writes at `position` and returns the number of bytes written. Zeros replace the rest of
    /// their last block. After an error, nothing counts as written.
    pub(crate) fn write(&mut self, position: u64, bytes: &[u8]) -> io::Result<usize> {
        let (block, kept) = split(position);
        if self.end != Some(position) {
            self.load(block, kept)?;
        }
        let count = bytes.len().min(BUFFER_BYTES - kept);
        let end = kept + count;
        let buffer = &mut self.buffer.bytes()[..end.next_multiple_of(BLOCK_BYTES)];
        buffer[kept..end].copy_from_slice(&bytes[..count]);
        buffer[end..].fill(0);
        self.file.write_all_at(buffer, block)?;
        buffer.copy_within(end / BLOCK_BYTES * BLOCK_BYTES..end, 0);
        let written_to = block + buffer.len() as u64;
        let position = position + count as u64;
        self.end = Some(position);
        self.grow(position, written_to)?;
        Ok(count)
    }

    /// Takes the length that the file was given through another handle.
    pub(crate) fn set_length(&mut self, length: u64) {
        self.length = length;
    }

    /// Makes the file at least `length` bytes long. Written blocks up to `written_to` may have made
    /// it longer than that, so its length is set again.
    fn grow(&mut self, length: u64, written_to: u64) -> io::Result<()> {
        let before = self.length;
        self.length = before.max(length);
        if written_to > before { self.file.set_len(self.length) } else { Ok(()) }
    }

    /// Makes the file end at `to`, and fills the blocks that begin in `from..to` with zeros.
    pub(crate) fn fill(&mut self, from: u64, to: u64) -> io::Result<()> {
        let mut at = from.next_multiple_of(BLOCK_BYTES as u64);
        // The first block of the buffer may have the end of the last write.
        let zeros = &mut self.buffer.bytes()[BLOCK_BYTES..BUFFER_BYTES];
        zeros.fill(0);
        while at < to {
            let left = usize::try_from(to - at).unwrap_or(usize::MAX);
            let count = left.min(zeros.len()).next_multiple_of(BLOCK_BYTES);
            self.file.write_all_at(&zeros[..count], at)?;
            at += count as u64;
        }
        self.grow(to, at)
    }

    /// Loads the part of a block before a write from disk.
    fn load(&mut self, block: u64, kept: usize) -> io::Result<()> {
        self.end = None;
        if kept > 0 {
            let buffer = &mut self.buffer.bytes()[..BLOCK_BYTES];
            if self.file.read_at(buffer, block)? < kept {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }
}

/// Memory that is aligned to blocks.
pub(crate) struct Buffer {
    /// The aligned bytes, after some unused ones.
    memory: Vec<u8>,
    start: usize,
    length: usize,
}

impl Buffer {
    /// A buffer of `length` zeros.
    pub(crate) fn new(length: usize) -> Self {
        let memory = vec![0; length + BLOCK_BYTES];
        let start = memory.as_ptr().align_offset(BLOCK_BYTES);
        Self { memory, start, length }
    }

    pub(crate) fn bytes(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..][..self.length]
    }

    pub(crate) fn freeze(self) -> bytes::Bytes {
        bytes::Bytes::from(self.memory).slice(self.start..self.start + self.length)
    }
}

/// The flag for open(2).
pub(crate) fn direct_flag() -> i32 {
    OFlags::DIRECT.bits().cast_signed()
}

/// The offset of the block that contains a position, and the position within it.
pub(crate) fn split(position: u64) -> (u64, usize) {
    let block = position / BLOCK_BYTES as u64 * BLOCK_BYTES as u64;
    (block, usize::try_from(position - block).expect("less than a block"))
}

/// Whether a file's file system offers such writes with blocks of [`BLOCK_BYTES`] or less. statx(2)
/// reports this since Linux 6.1.
pub(crate) fn supports_direct_io(path: &Path) -> bool {
    let Ok(found) = statx(CWD, path, AtFlags::empty(), StatxFlags::DIOALIGN) else { return false };
    let fits = |align: u32| align > 0 && BLOCK_BYTES.is_multiple_of(align as usize);
    found.stx_mask & StatxFlags::DIOALIGN.bits() != 0
        && fits(found.stx_dio_mem_align)
        && fits(found.stx_dio_offset_align)
}

#[cfg(test)]
pub(crate) mod tests {
    use std::fs;

    use super::*;

    /// Beside the test binary, since the system's temporary directory may be in memory.
    pub(crate) fn file() -> (tempfile::TempDir, std::path::PathBuf) {
        let test = std::env::current_exe().unwrap();
        let directory = tempfile::tempdir_in(test.parent().unwrap()).unwrap();
        let path = directory.path().join("file");
        fs::write(&path, []).unwrap();
        (directory, path)
    }

    pub(crate) fn bytes(count: usize, salt: usize) -> Vec<u8> {
        (0..count).map(|index| ((index + salt) * 2_654_435_761).to_le_bytes()[1] | 1).collect()
    }

    fn write_all(writer: &mut DirectWriter, position: usize, mut bytes: &[u8]) {
        let mut at = position as u64;
        while !bytes.is_empty() {
            let count = writer.write(at, bytes).unwrap();
            at += count as u64;
            bytes = &bytes[count..];
        }
    }

    #[test]
    fn writes_of_any_size_follow_each_other() {
        let (_directory, path) = file();
        let Some(mut writer) = DirectWriter::open(&path).unwrap() else { return };
        let mut expected = Vec::new();
        let sizes = [69, 1, 4_026, 1, 4_095, 4_096, 8_192, 10, BUFFER_BYTES, 3 * BUFFER_BYTES + 7];
        for (salt, size) in sizes.into_iter().chain(1..300).enumerate() {
            let part = bytes(size, salt);
            write_all(&mut writer, expected.len(), &part);
            expected.extend(part);
        }
        let found = fs::read(&path).unwrap();
        assert!(found == expected, "{} bytes of {}", found.len(), expected.len());
    }

    #[test]
    fn a_writer_goes_on_where_another_has_ended() {
        let (_directory, path) = file();
        let Some(mut first) = DirectWriter::open(&path).unwrap() else { return };
        let expected = bytes(20_000, 1);
        write_all(&mut first, 0, &expected[..5_000]);
        let mut second = DirectWriter::open(&path).unwrap().unwrap();
        write_all(&mut second, 5_000, &expected[5_000..12_000]);
        // Bytes that are written again replace the earlier ones.
        write_all(&mut first, 9_000, &expected[9_000..]);
        assert!(fs::read(&path).unwrap() == expected);
        let past_the_end = second.write(100_001, b"later").unwrap_err();
        assert_eq!(past_the_end.kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn zeros_spare_the_block_that_is_in_use() {
        let (_directory, path) = file();
        let Some(mut writer) = DirectWriter::open(&path).unwrap() else { return };
        let expected = bytes(9_000, 2);
        write_all(&mut writer, 0, &expected[..6_000]);
        let length = (3 << 20) + 5;
        writer.fill(6_000, length).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().len(), length);
        write_all(&mut writer, 6_000, &expected[6_000..]);
        let found = fs::read(&path).unwrap();
        assert!(found[..9_000] == expected && found[9_000..].iter().all(|byte| *byte == 0));
    }
}
