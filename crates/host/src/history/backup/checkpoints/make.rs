//! Makes a checkpoint from the backup itself: it loads the one before, and executes on. So it needs no
//! cluster, and each new checkpoint shows that the chain can be restored.

use std::collections::BTreeSet;

use tributary_chain::{Certificate, Header};
use tributary_ledger::roots::STATE_ROOT_INTERVAL_BLOCKS;
use tributary_ledger::sealed::LogId;
use tributary_ledger::{Genesis, Ledger};
use tributary_types::{BlockHeight, ChainId, Encode as _};

use super::{Head, Loaded, SealedFile, encode_sealed, generations, load_newest};
use super::{files_folder, head_name, heads_folder};
use crate::history::backup::files::{Tag, compress, compress_json};
use crate::history::backup::source::{ChainSource, check_certificate};
use crate::history::backup::{Backup, BackupError, Replayed, Report, of, system, with_added};
use crate::history::replay::ReplayedPages;
use crate::node::stop::Stop;
use crate::signatures::SignaturePool;

/// A file ends with the page that takes it beyond this.
const FILE_BYTES: usize = 16 << 20;
/// A header with a state root and a certificate is looked for among this many blocks below the tip.
const SEARCH_BLOCKS: u64 = 4 * STATE_ROOT_INTERVAL_BLOCKS;

/// Writes the files of one checkpoint.
struct Writer<'a> {
    source: &'a ChainSource<'a>,
    tag: Tag,
    files_written: u64,
}

/// Brings the checkpoint of every chain up to the end of the backup, or close to it. It may run beside
/// a writer of blocks.
///
/// # Errors
/// [`BackupError`]. The chains before the failed one have their new checkpoints.
pub fn checkpoint(backup: &Backup, genesis: &Genesis) -> Result<Report, BackupError> {
    let (manifest, stop) = (backup.manifest()?, Stop::default());
    manifest.check_cluster(genesis)?;
    let make = |chain: &ChainId| Ok((*chain, checkpoint_chain(backup, genesis, *chain, &stop)?));
    let chains = manifest.tips.keys().map(make).collect::<Result<_, BackupError>>()?;
    Ok(Report { manifest, chains, warnings: Vec::new() })
}

/// It writes nothing if no later block can have a checkpoint.
pub fn checkpoint_chain(
    backup: &Backup,
    genesis: &Genesis,
    chain: ChainId,
    stop: &Stop,
) -> Result<Replayed, BackupError> {
    // In this order, so that the manifest reaches as far as any of them.
    let (existing, manifest) = (generations(backup, chain)?, &backup.manifest()?);
    let genesis = &with_added(genesis, manifest.shape.as_ref())?;
    let signatures = &SignaturePool::new(0, 0).map_err(system)?;
    let source = &ChainSource { backup, manifest, genesis, chain, signatures, stop };
    let (mut sealed, mut damaged) = (ReplayedPages::new(Vec::new()), Vec::new());
    let (mut ledger, base) = match load_newest(source, &existing, &mut sealed, &mut damaged)? {
        Some(Loaded { ledger, generation, head }) => (ledger, Some((generation, head))),
        None => (source.genesis_state()?, None),
    };
    let began = ledger.header().height;
    let Some((goal, certificate)) = last_provable(source, began)? else {
        return Ok(Replayed { began, ended: began, executed: 0, damaged });
    };
    let executed = source.execute(&mut ledger, &mut sealed, goal.height, &|_| Ok(()))?;
    check_certificate(&ledger, &certificate)?;

    let generation = existing.first().map_or(1, |newest| newest.saturating_add(1));
    let mut writer = Writer { source, tag: Tag::new(generation), files_written: 0 };
    let (previous, base) = base.unzip();
    let known = base.as_ref().map_or(&[][..], |head| &head.sealed);
    let (sealed, state) = (writer.sealed(&ledger, &sealed, known)?, writer.state(&mut ledger)?);
    let head = Head { header: ledger.header().clone(), certificate, state, sealed, previous };
    let older = backup.add_generation(&heads_folder(chain), generation, &compress_json(&head)?)?;
    for outdated in older.into_iter().filter(|it| Some(*it) != previous) {
        backup.store.delete(&head_name(chain, outdated))?;
    }
    let needed: BTreeSet<_> = base.iter().chain([&head]).flat_map(Head::file_names).collect();
    for file in backup.store.list(&files_folder(chain))? {
        // A later generation is that of a writer that is still at work.
        let written_for = Tag::parse_name(&file.name).and_then(|(_, generation)| generation);
        if written_for.is_some_and(|it| it <= generation) && !needed.contains(&file.name) {
            backup.store.delete(&file.name)?;
        }
    }
    Ok(Replayed { began, ended: goal.height, executed, damaged })
}

/// The last header above this height that has a state root and a certificate, unchecked.
fn last_provable(
    source: &ChainSource<'_>,
    above: BlockHeight,
) -> Result<Option<(Header, Certificate)>, BackupError> {
    let tip = source.manifest.tips.get(&source.chain);
    let Some(tip) = tip.filter(|tip| tip.header.height > above) else { return Ok(None) };
    if tip.header.has_state_root() {
        return Ok(Some((tip.header.clone(), tip.certificate.clone())));
    }
    let lowest = BlockHeight::new(tip.header.height.get().saturating_sub(SEARCH_BLOCKS));
    let mut found = None;
    source.read((lowest.max(above).next(), tip.header.height), |blocks| {
        let rooted = blocks.into_iter().rev().filter(|it| it.header.has_state_root());
        found = rooted.filter_map(|it| Some((it.header, it.certificate?))).next().or(found.take());
        Ok(())
    })?;
    Ok(found)
}

impl Writer<'_> {
    fn state(&mut self, ledger: &mut Ledger) -> Result<Vec<String>, BackupError> {
        let (mut names, mut content) = (Vec::new(), Vec::new());
        let mut pages = ledger.all_pages().into_iter().peekable();
        while let Some(page) = pages.next() {
            page.encode(&mut content);
            if content.len() >= FILE_BYTES || pages.peek().is_none() {
                names.push(self.write(&std::mem::take(&mut content))?);
            }
        }
        Ok(names)
    }

    /// Returns those of the `known` files that the state still needs, and new ones for its other pages.
    fn sealed(
        &mut self,
        ledger: &Ledger,
        sealed: &ReplayedPages,
        known: &[SealedFile],
    ) -> Result<Vec<SealedFile>, BackupError> {
        let (chain, mut files) = (self.source.chain, Vec::new());
        for log in LogId::ALL {
            let mut pages = ledger.sealed_pages(log).peekable();
            // Files and pages both ascend, and new pages have the highest numbers.
            for file in known {
                if std::iter::from_fn(|| pages.next_if(|it| file.covers(it.id))).count() > 0 {
                    files.push(file.clone());
                }
            }
            while let Some(first) = pages.peek().map(|page| page.id.number) {
                let (mut content, mut last) = (Vec::new(), first);
                while let Some(page) = pages.next_if(|_| content.len() < FILE_BYTES) {
                    encode_sealed(&sealed.page(chain, &page).map_err(of(chain))?, &mut content);
                    last = page.id.number;
                }
                let (name, section) = (self.write(&content)?, log.section());
                files.push(SealedFile { name, section, first, last });
            }
        }
        Ok(files)
    }

    fn write(&mut self, content: &[u8]) -> Result<String, BackupError> {
        self.source.check_running()?;
        self.files_written += 1;
        let name =
            format!("{}/{}-{}", files_folder(self.source.chain), self.files_written, self.tag);
        self.source.backup.write(&name, &compress(content)?).map(|()| name)
    }
}
