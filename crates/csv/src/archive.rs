//! The files of a ZIP archive, unpacked within a limit.

use std::io::{self, Cursor, Read};

use zip::ZipArchive;

pub const ARCHIVE_FILES_MAX: usize = 64;

pub fn is_zip(head: &[u8]) -> bool {
    head.starts_with(b"PK\x03\x04") || head.starts_with(b"PK\x05\x06")
}

/// Neither a folder, nor what macOS and Windows put beside a file.
pub fn is_of_a_person(name: &str) -> bool {
    let last = name.rsplit('/').next().unwrap_or(name);
    !matches!(last, "" | ".DS_Store" | "Thumbs.db" | "desktop.ini")
        && !last.starts_with("._")
        && !name.starts_with("__MACOSX/")
}

/// Gives `take` each file with its name. All of them together have at most `bytes_max`.
pub fn for_each_file<E: From<io::Error>>(
    bytes: &[u8],
    bytes_max: u64,
    mut take: impl FnMut(&str, &mut dyn Read) -> Result<(), E>,
) -> Result<(), E> {
    let damaged = |error| io::Error::other(format!("it is no readable ZIP archive: {error}"));
    let (mut zip, mut count) = (ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?, 0);
    if zip.len() > ARCHIVE_FILES_MAX {
        return Err(io::Error::other(format!("it has more than {ARCHIVE_FILES_MAX} files")).into());
    }
    for index in 0..zip.len() {
        let source = zip.by_index(index).map_err(damaged)?;
        let name = source.name().map_err(damaged)?.replace('\\', "/");
        if is_of_a_person(&name) {
            let mut file = Limited { source, count, bytes_max };
            take(&name, &mut file)?;
            // The checksum is compared only at the end.
            io::copy(&mut file, &mut io::sink())?;
            count = file.count;
        }
    }
    Ok(())
}

/// Fails with [`io::ErrorKind::FileTooLarge`] where [`Read::take`] would end without a word.
pub struct Limited<R> {
    source: R,
    count: u64,
    bytes_max: u64,
}

impl<R> Limited<R> {
    pub const fn new(source: R, bytes_max: u64) -> Self {
        Self { source, count: 0, bytes_max }
    }
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        self.count += count as u64;
        if self.count > self.bytes_max { Err(too_large(self.bytes_max)) } else { Ok(count) }
    }
}

pub fn too_large(bytes_max: u64) -> io::Error {
    let reason = format!("it has more than {bytes_max} bytes; divide it");
    io::Error::new(io::ErrorKind::FileTooLarge, reason)
}
