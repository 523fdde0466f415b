//! Writes the files of blocks, merges small ones into large ones, and deletes those that are replaced.
//!
//! A merge only adds a file, which counts once a manifest lists it. [`sweep`] deletes later, and only
//! what neither its manifest nor any later one can list. So it may run beside any writer.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tributary_types::ChainId;
use tributary_wire::node::ArchivedBlock;

use super::blocks::{BlockFile, ChainFiles, HEIGHTS_PER_FOLDER, Kind, bytes_of, folder_of};
use super::files::{Tag, compress_json};
use super::{Backup, BackupError, Manifest, invalid};
use crate::history::archive::frame;

/// A file is full once its blocks have this size, before compression.
pub(super) const FILE_BYTES: usize = 64 << 20;
/// This many small files of one kind become one, and an index lists this many files.
const FILES_JOINED: usize = 16;

/// For each chain, its next [`ChainFiles::swept_through`].
pub(super) type Swept = BTreeMap<ChainId, u64>;

/// Writes files of one chain for the manifest of this generation.
pub(super) struct FileWriter<'a> {
    pub backup: &'a Backup,
    pub chain: ChainId,
    pub generation: u64,
    /// [`FILE_BYTES`], except in tests.
    pub file_bytes: usize,
    /// The tagged files that the run has written so far. A failed run deletes only these: its request
    /// could arrive late, when the next run has taken an untagged name again.
    pub written: &'a RefCell<Vec<String>>,
}

impl FileWriter<'_> {
    /// `blocks` ascend, and no manifest has them yet.
    pub fn add(&self, blocks: &[ArchivedBlock]) -> Result<BlockFile, BackupError> {
        let (file, content) = (self.describe(blocks, 0)?, frame::encode(blocks));
        // A full file has a tag, so that failed runs leave no large files behind.
        if file.kind != Kind::Full && self.backup.write_new(&file.name(self.chain), &content)? {
            return Ok(file);
        }
        self.write_tagged(file, &content)
    }

    /// Shortens the list until no files are left to join.
    pub fn merge(&self, files: &mut Vec<BlockFile>) -> Result<(), BackupError> {
        loop {
            let (range, joined) = if let Some(range) = self.enough_for_a_full_file(files) {
                let file = match files[range.clone()] {
                    [only] => only,
                    ref several => self.join(several, 0)?,
                };
                (range, BlockFile { kind: Kind::Full, ..file })
            } else if let Some((range, merges)) = alike(files, merges_of) {
                (range.clone(), self.join(&files[range], merges.saturating_add(1))?)
            } else if let Some((range, depth)) = alike(files, Kind::depth) {
                (range.clone(), self.index(&files[range], depth.saturating_add(1))?)
            } else {
                return Ok(());
            };
            files.splice(range, [joined]);
        }
    }

    /// The first small files, if they fill a file or a full one follows them.
    fn enough_for_a_full_file(&self, files: &[BlockFile]) -> Option<Range<usize>> {
        let (start, mut sum) = (files.iter().position(|it| merges_of(it.kind).is_some())?, 0_usize);
        for (place, file) in files.iter().enumerate().skip(start) {
            let Kind::Small { bytes, .. } = file.kind else { return Some(start..place) };
            sum = sum.saturating_add(bytes);
            if sum >= self.file_bytes {
                return Some(start..place + 1);
            }
        }
        None
    }

    fn join(&self, files: &[BlockFile], merges: u8) -> Result<BlockFile, BackupError> {
        let mut blocks = Vec::new();
        for file in files {
            blocks.extend(file.blocks(self.backup, self.chain)?);
        }
        self.write_tagged(self.describe(&blocks, merges)?, &frame::encode(&blocks))
    }

    fn index(&self, files: &[BlockFile], depth: u8) -> Result<BlockFile, BackupError> {
        let (first, last) = (files[0].first, files[FILES_JOINED - 1].last);
        let file = BlockFile { first, last, kind: Kind::Index { depth }, tag: None };
        self.write_tagged(file, &compress_json(&files)?)
    }

    fn describe(&self, blocks: &[ArchivedBlock], merges: u8) -> Result<BlockFile, BackupError> {
        let ends = blocks.first().zip(blocks.last());
        let (first, last) = ends.ok_or_else(|| invalid(self.chain)("a file has no blocks"))?;
        let (first, last) = (first.header.height.get(), last.header.height.get());
        let bytes = blocks.iter().map(bytes_of).sum();
        let kind = if bytes < self.file_bytes { Kind::Small { bytes, merges } } else { Kind::Full };
        Ok(BlockFile { first, last, kind, tag: None })
    }

    fn write_tagged(&self, file: BlockFile, content: &[u8]) -> Result<BlockFile, BackupError> {
        let file = BlockFile { tag: Some(Tag::new(self.generation)), ..file };
        let name = file.name(self.chain);
        self.backup.write(&name, content)?;
        self.written.borrow_mut().push(name);
        Ok(file)
    }
}

/// Deletes the files that were replaced up to this manifest, and those that failed runs have left.
pub(super) fn sweep(backup: &Backup, manifest: &Manifest) -> Result<Swept, BackupError> {
    let mut swept = Swept::new();
    for (&chain, files) in &manifest.files {
        let Some(tip) = files.listed.last().map(|file| file.last) else { continue };
        let (through, needed) = (files.swept_through, needed_names(backup, chain, files)?);
        for folder in through / HEIGHTS_PER_FOLDER..=tip / HEIGHTS_PER_FOLDER {
            for file in backup.store.list(&folder_of(chain, folder * HEIGHTS_PER_FOLDER))? {
                // Any other file may belong to a later manifest.
                let is_decided = Tag::parse_name(&file.name).is_some_and(|(first, generation)| {
                    first > through
                        && generation.map_or(first <= tip, |it| it <= manifest.generation)
                });
                if is_decided && !needed.contains(&file.name) {
                    backup.store.delete(&file.name)?;
                }
            }
        }
        let small = files.listed.iter().find(|it| merges_of(it.kind).is_some());
        swept.insert(chain, small.map_or(tip, |it| it.first.saturating_sub(1)));
    }
    Ok(swept)
}

/// At least those above [`ChainFiles::swept_through`].
fn needed_names(
    backup: &Backup,
    chain: ChainId,
    files: &ChainFiles,
) -> Result<BTreeSet<String>, BackupError> {
    let (mut unread, mut names) = (files.listed.clone(), BTreeSet::new());
    while let Some(file) = unread.pop() {
        if file.last > files.swept_through {
            names.insert(file.name(chain));
            unread.extend(file.children(backup, chain)?);
        }
    }
    Ok(names)
}

const fn merges_of(kind: Kind) -> Option<u8> {
    match kind {
        Kind::Small { merges, .. } => Some(merges),
        Kind::Full | Kind::Index { .. } => None,
    }
}

/// The first [`FILES_JOINED`] consecutive files of one level, and that level.
fn alike(files: &[BlockFile], level: fn(Kind) -> Option<u8>) -> Option<(Range<usize>, u8)> {
    files.windows(FILES_JOINED).enumerate().find_map(|(start, window)| {
        let first = level(window[0].kind)?;
        let are_alike = window.iter().all(|it| level(it.kind) == Some(first));
        are_alike.then_some((start..start + FILES_JOINED, first))
    })
}

#[cfg(test)]
mod tests {
    use tributary_types::{BlockHeight, Hash};

    use super::*;
    use crate::history::archive::verify::samples::{chain, rules};
    use crate::history::backup::blocks::BlockStream;
    use crate::history::backup::files::tests::open;

    struct Scene {
        backup: Backup,
        manifest: Manifest,
        file_bytes: usize,
        _folder: tempfile::TempDir,
    }

    impl Scene {
        fn new(file_bytes: usize) -> Self {
            let folder = tempfile::tempdir().unwrap();
            let backup = open(folder.path(), &"1".repeat(64)).unwrap();
            let (tips, shape, topology, revocations, generation, files) = Default::default();
            let manifest = Manifest {
                cluster: Hash::ZERO,
                missing: Vec::new(),
                tips,
                shape,
                topology,
                revocations,
                generation,
                files,
            };
            Self { backup, manifest, file_bytes, _folder: folder }
        }

        /// The files of a run, and the manifest that it would write.
        fn draft(&self, blocks: &[ArchivedBlock]) -> Manifest {
            let (mut next, chain, file_bytes) =
                (self.manifest.clone(), rules().chain, self.file_bytes);
            next.generation += 1;
            let (backup, generation, written) =
                (&self.backup, next.generation, &RefCell::default());
            let writer = FileWriter { backup, chain, generation, file_bytes, written };
            let listed = &mut next.files.entry(chain).or_default().listed;
            listed.push(writer.add(blocks).unwrap());
            writer.merge(listed).unwrap();
            next
        }

        fn commit(&mut self, manifest: Manifest) {
            self.backup.put_manifest(&manifest).unwrap();
            self.manifest = manifest;
        }

        fn sweep(&mut self, manifest: &Manifest) {
            let through = sweep(&self.backup, manifest).unwrap()[&rules().chain];
            self.manifest.files.get_mut(&rules().chain).unwrap().swept_through = through;
        }

        fn read(&self, manifest: &Manifest, first: u64, last: u64) -> Vec<ArchivedBlock> {
            let range = (BlockHeight::new(first), BlockHeight::new(last));
            let mut stream = BlockStream::new(&self.backup, manifest, rules().chain, range);
            std::iter::from_fn(|| stream.next_blocks().unwrap()).flatten().collect()
        }

        /// Returns how many there are.
        fn check_only_needed_files_are_left(&mut self) -> usize {
            self.sweep(&self.manifest.clone());
            let all =
                ChainFiles { swept_through: 0, ..self.manifest.files[&rules().chain].clone() };
            let stored = self.backup.store.list("chain-1").unwrap().into_iter().map(|it| it.name);
            let needed = needed_names(&self.backup, rules().chain, &all).unwrap();
            assert_eq!(stored.collect::<BTreeSet<_>>(), needed);
            needed.len()
        }
    }

    #[test]
    fn small_files_become_few_and_a_reader_of_an_old_manifest_still_finds_its_blocks() {
        let (mut scene, blocks) = (Scene::new(FILE_BYTES), chain(40));
        let mut early = scene.manifest.clone();
        for block in blocks.chunks(1) {
            scene.commit(scene.draft(block));
            if scene.manifest.generation == 10 {
                early = scene.manifest.clone();
            }
        }
        assert_eq!(scene.check_only_needed_files_are_left(), 2 + 8);
        assert_eq!(scene.read(&early, 1, 10), blocks[..10]);
        assert_eq!(scene.read(&scene.manifest, 7, 35), blocks[6..35]);
    }

    #[test]
    fn the_list_stays_short_and_sweeps_spare_a_run_that_is_under_way() {
        let blocks = chain(1_300);
        let mut scene = Scene::new(4 * bytes_of(&blocks[0]));
        let (mut rest, mut sizes) = (&blocks[..], [1, 2, 7, 4, 1, 5, 6].into_iter().cycle());
        while let Some((run, later)) = rest.split_at_checked(sizes.next().unwrap()) {
            if scene.manifest.generation % 10 == 3 {
                // An interrupted run takes the plain name, with fewer blocks.
                scene.draft(&run[..1]);
            }
            let mut next = scene.draft(run);
            if scene.manifest.generation % 25 == 8 {
                scene.sweep(&scene.manifest.clone());
                let through = scene.manifest.files[&rules().chain].swept_through;
                next.files.get_mut(&rules().chain).unwrap().swept_through = through;
            }
            assert!(next.files[&rules().chain].listed.len() < 2 * FILES_JOINED + 4);
            scene.commit(next);
            rest = later;
        }
        let last = blocks.len() - rest.len();
        assert_eq!(scene.manifest.files[&rules().chain].listed[0].kind, Kind::Index { depth: 2 });
        scene.sweep(&scene.manifest.clone());
        assert_eq!(scene.read(&scene.manifest, 1, last as u64), blocks[..last]);
    }

    #[test]
    fn the_files_of_interrupted_runs_are_deleted() {
        let (mut scene, blocks) = (Scene::new(FILE_BYTES), chain(6));
        scene.draft(&blocks[..2]);
        scene.draft(&blocks[..3]);
        scene.draft(&blocks[4..]);
        scene.commit(scene.draft(&blocks));
        assert_eq!(scene.check_only_needed_files_are_left(), 1);
        assert_eq!(scene.read(&scene.manifest, 1, 6), blocks);
    }
}
