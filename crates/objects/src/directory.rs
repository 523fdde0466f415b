//! A store in a directory: each object is a file.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::path::PathBuf;

use bytes::Bytes;
use tributary_files::{PUBLIC_MODE, if_found};

use crate::location::joined;
use crate::{Backend, Listed};

#[derive(Debug)]
pub(crate) struct Directory {
    root: PathBuf,
}

impl Directory {
    pub(crate) const fn new(root: PathBuf) -> Self {
        Self { root }
    }

    /// The path of an object that is about to be written.
    fn prepared(&self, name: &str) -> Result<PathBuf, String> {
        let path = self.root.join(name);
        let created = path.parent().map_or(Ok(()), tributary_files::create_directory);
        created.map(|()| path).map_err(|error| error.to_string())
    }

    fn read(&self, name: &str, range: Option<Range<u64>>) -> io::Result<Vec<u8>> {
        let path = self.root.join(name);
        let Some(Range { start, end }) = range else { return fs::read(path) };
        let (mut file, mut part) = (File::open(path)?, Vec::new());
        file.seek(SeekFrom::Start(start))?;
        file.take(end - start).read_to_end(&mut part)?;
        Ok(part)
    }

    /// Leaves out drafts and other hidden files, and what is deleted meanwhile.
    fn walk(&self, folder: &str, found: &mut Vec<Listed>) -> io::Result<()> {
        for entry in if_found(fs::read_dir(self.root.join(folder)))?.into_iter().flatten() {
            let entry = entry?;
            let part = entry.file_name().to_string_lossy().into_owned();
            let name = joined(&[folder, &part]);
            match if_found(fs::metadata(entry.path()))? {
                Some(_) if part.starts_with('.') => {}
                Some(metadata) if metadata.is_dir() => self.walk(&name, found)?,
                Some(metadata) => found.push(Listed { name, bytes: metadata.len() }),
                None => {}
            }
        }
        Ok(())
    }
}

impl Backend for Directory {
    fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>, String> {
        if_found(self.read(name, range).map(Bytes::from)).map_err(|error| error.to_string())
    }

    fn size(&self, name: &str) -> Result<Option<u64>, String> {
        let size = fs::metadata(self.root.join(name)).map(|metadata| metadata.len());
        if_found(size).map_err(|error| error.to_string())
    }

    fn put(&self, name: &str, content: Bytes) -> Result<(), String> {
        tributary_files::replace(&self.prepared(name)?, content, PUBLIC_MODE)
            .map_err(|error| error.to_string())
    }

    fn put_new(&self, name: &str, content: Bytes) -> Result<bool, String> {
        match tributary_files::create(&self.prepared(name)?, content, PUBLIC_MODE) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
            Err(error) => Err(error.to_string()),
        }
    }

    fn list(&self, folder: &str) -> Result<Vec<Listed>, String> {
        let mut found = Vec::new();
        self.walk(folder, &mut found).map(|()| found).map_err(|error| error.to_string())
    }

    fn delete(&self, name: &str) -> Result<(), String> {
        let path = self.root.join(name);
        let removed = fs::remove_file(&path)
            .and_then(|()| path.parent().map_or(Ok(()), tributary_files::sync_directory));
        if_found(removed).map(drop).map_err(|error| error.to_string())
    }
}
