//! Writes files once, from start to end, and reads them. Both bypass the page cache if the file
//! system allows it.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use bytes::Bytes;

use crate::direct_io::{BLOCK_BYTES, BUFFER_BYTES, Buffer, direct_flag, split, supports_direct_io};

/// Fewest bytes that a sequential reader reads from the device at a time.
pub(crate) const READ_AHEAD_BYTES: usize = BUFFER_BYTES;

/// Writes a new file from start to end.
pub(crate) struct FileWriter {
    file: File,
    buffer: Buffer,
    /// Bytes in the buffer. Those of its last block may have been written already.
    buffered: usize,
    /// Bytes of the file before the buffer: whole blocks.
    written: u64,
    /// Whether some bytes of the buffer are not written yet.
    is_dirty: bool,
}

impl FileWriter {
    /// Creates a file, or empties an existing one.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let mut file = File::create(path)?;
        if supports_direct_io(path) {
            file = OpenOptions::new().write(true).custom_flags(direct_flag()).open(path)?;
        }
        let buffer = Buffer::new(BUFFER_BYTES);
        Ok(Self { file, buffer, buffered: 0, written: 0, is_dirty: false })
    }

    /// Appends bytes and returns their offset in the file.
    pub(crate) fn append(&mut self, mut bytes: &[u8]) -> io::Result<u64> {
        let begin = self.written + self.buffered as u64;
        while !bytes.is_empty() {
            let room = &mut self.buffer.bytes()[self.buffered..];
            let (now, later) = bytes.split_at(bytes.len().min(room.len()));
            room[..now.len()].copy_from_slice(now);
            self.buffered += now.len();
            self.is_dirty = true;
            bytes = later;
            if self.buffered == BUFFER_BYTES {
                self.publish()?;
            }
        }
        Ok(begin)
    }

    /// Makes everything appended so far readable. Until [`FileWriter::finish`], the file may end
    /// with zeros that fill its last block.
    pub(crate) fn publish(&mut self) -> io::Result<()> {
        if !self.is_dirty {
            return Ok(());
        }
        let whole = self.buffered.next_multiple_of(BLOCK_BYTES);
        let buffer = &mut self.buffer.bytes()[..whole];
        buffer[self.buffered..].fill(0);
        self.file.write_all_at(buffer, self.written)?;
        let full = self.buffered / BLOCK_BYTES * BLOCK_BYTES;
        buffer.copy_within(full..self.buffered, 0);
        self.written += full as u64;
        self.buffered -= full;
        self.is_dirty = false;
        Ok(())
    }

    /// Makes the content durable. The file's name becomes durable with its directory.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.publish()?;
        if self.buffered > 0 {
            self.file.set_len(self.written + self.buffered as u64)?;
        }
        self.file.sync_all()
    }
}

pub(crate) struct FileReader {
    file: File,
    /// Fewest bytes to read from the device at a time.
    ahead: usize,
    /// The bytes that were read last.
    buffer: Buffer,
    /// Their offsets in the file.
    held: Range<u64>,
}

impl FileReader {
    /// Opens a file. Each read from the device takes at least `ahead` bytes.
    pub(crate) fn open(path: &Path, ahead: usize) -> io::Result<Self> {
        let flags = if supports_direct_io(path) { direct_flag() } else { 0 };
        let file = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
        Ok(Self { file, ahead, buffer: Buffer::new(0), held: 0..0 })
    }

    /// The `length` bytes at `position`.
    ///
    /// # Errors
    /// `UnexpectedEof` if the file is shorter.
    pub(crate) fn read(&mut self, position: u64, length: usize) -> io::Result<&[u8]> {
        let end = position.checked_add(length as u64).ok_or(io::ErrorKind::UnexpectedEof)?;
        if position < self.held.start || end > self.held.end {
            self.load(position, length)?;
            if end > self.held.end {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let from = usize::try_from(position - self.held.start).map_err(io::Error::other)?;
        Ok(&self.buffer.bytes()[from..][..length])
    }

    /// Like [`FileReader::read`], but the result owns the reader's buffer.
    pub(crate) fn into_bytes(mut self, position: u64, length: usize) -> io::Result<Bytes> {
        self.read(position, length)?;
        let from = usize::try_from(position - self.held.start).map_err(io::Error::other)?;
        Ok(self.buffer.freeze().slice(from..from + length))
    }

    /// Fills the buffer with at least `length` bytes from `position` on, if the file has them.
    fn load(&mut self, position: u64, length: usize) -> io::Result<()> {
        let (block, before) = split(position);
        let wanted = (before + length).max(self.ahead).next_multiple_of(BLOCK_BYTES);
        if self.buffer.bytes().len() < wanted {
            self.buffer = Buffer::new(wanted);
        }
        self.held = block..block;
        let buffer = &mut self.buffer.bytes()[..wanted];
        let mut found = 0;
        // A read that ends within a block has reached the end of the file.
        while found < wanted && found.is_multiple_of(BLOCK_BYTES) {
            match self.file.read_at(&mut buffer[found..], block + found as u64)? {
                0 => break,
                count => found += count,
            }
        }
        self.held = block..block + found as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::direct_io::tests::{bytes, file};

    #[test]
    fn a_new_file_reads_as_it_was_written_in_any_order() {
        let (_directory, path) = file();
        writes_and_reads(&path);
        // A file system in memory has no way past the page cache.
        if Path::new("/dev/shm").is_dir() {
            let directory = tempfile::tempdir_in("/dev/shm").unwrap();
            writes_and_reads(&directory.path().join("file"));
        }
    }

    fn writes_and_reads(path: &Path) {
        let sizes = [3, 4_093, 70_000, 1, BUFFER_BYTES + 5, 0, 2 * BUFFER_BYTES, 9];
        let parts: Vec<_> = (0..).zip(sizes).map(|(salt, size)| bytes(size, salt)).collect();
        let mut new = FileWriter::create(path).unwrap();
        let mut begins = Vec::new();
        for part in &parts {
            begins.push(new.append(part).unwrap());
            new.publish().unwrap();
            // Appended bytes can be read at once.
            let reader = FileReader::open(path, 0).unwrap();
            let begin = begins[begins.len() - 1];
            assert!(reader.into_bytes(begin, part.len()).unwrap() == *part, "part at {begin}");
        }
        new.finish().unwrap();
        assert!(fs::read(path).unwrap() == parts.concat());
        for ahead in [0, READ_AHEAD_BYTES] {
            reads(path, ahead, &parts, &begins);
        }
    }

    fn reads(path: &Path, ahead: usize, parts: &[Vec<u8>], begins: &[u64]) {
        let mut reader = FileReader::open(path, ahead).unwrap();
        for number in [0, 1, 2, 3, 4, 5, 6, 7, 2, 7, 4, 0, 5, 6] {
            let part = &parts[number];
            assert!(reader.read(begins[number], part.len()).unwrap() == part, "part {number}");
        }
        let end = begins[7] + 9;
        for (position, length) in [(end, 1), (end - 8, 9), (1 << 40, 1), (u64::MAX, 2)] {
            let error = reader.read(position, length).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "{length} at {position}");
        }
        assert_eq!(reader.read(end - 8, 8).unwrap(), &parts[7][1..]);
    }
}
