//! Decides the bounds of a chain's packs, and brings each into the store.
//!
//! A pack begins after the one before it. It ends with the block that fills it, or before the first block
//! of another hour. So replicas with the same blocks choose the same bounds, and one upload serves all.

use std::ops::Range;
use std::time::{Duration, Instant};

use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_chain::epoch::ShortId;
use tributary_chain::{Body, Header};
use tributary_replica::store::{BlockStore as _, StorageFault, StoredBlock};
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId};

use super::format::{self, InMemory, PACK_BLOCKS_MAX, PackWriter, Source as _, Verified};
use super::id_times::FrameIds;
use super::{HOUR_MS, PackedChain, Packs, PacksError, measure, names};

/// Most blocks without a certificate in a row. Two such runs, in neighbouring packs, leave a proof in reach.
const UNCERTIFIED_BLOCKS_MAX: u64 = DESCENDANTS_MAX as u64 / 2;
/// How long a pack waits for certificates, since perhaps no peer has them. It must outlast an outage
/// of the peers: those that have more certificates take the uploaded pack for damaged.
const CERTIFICATE_WAIT: Duration = Duration::from_hours(6);
const KEY_CHECK: &[u8] = b"packs";
/// With nonce and tag.
const KEY_CHECK_BYTES_MAX: u64 = 64;

/// The blocks of the next pack that were measured so far.
#[derive(Debug, Default)]
pub struct Draft {
    first: BlockHeight,
    last: Option<Header>,
    bytes: u64,
    /// Since when the pack waits for certificates, and how often it has asked for one.
    awaited: Option<(Instant, usize)>,
}

impl Draft {
    pub fn beginning_at(first: BlockHeight) -> Self {
        Self { first, ..Self::default() }
    }

    pub fn next(&self) -> BlockHeight {
        self.last.as_ref().map_or(self.first, |header| header.height.next())
    }

    pub fn is_full(&self, pack_bytes: u64) -> bool {
        self.bytes >= pack_bytes || self.next().get() - self.first.get() >= PACK_BLOCKS_MAX
    }

    /// Returns false if the block is of another hour, and so begins the next pack.
    pub fn add(&mut self, block: &StoredBlock) -> bool {
        let hour = |header: &Header| header.time.get() / HOUR_MS;
        if self.last.as_ref().is_some_and(|last| hour(last) != hour(&block.header)) {
            return false;
        }
        self.bytes += format::weight(block);
        self.last = Some(block.header.clone());
        true
    }
}

impl Packs {
    /// Uploads and records the chain's next pack if it is complete. Returns whether more can be done now.
    pub(super) fn pack(&self, of: &PackedChain, draft: &mut Draft) -> Result<bool, PacksError> {
        let chain = of.rules.chain;
        let packed = self.index.advance(chain)?;
        measure::height(chain, "packed", packed);
        let recorded = self.index.first_from(chain, packed.next())?.map(|pack| pack.first);
        if recorded == Some(packed.next()) {
            return Ok(true);
        }
        if draft.first != packed.next() {
            *draft = Draft::beginning_at(packed.next());
        }
        let stored = self.extend(chain, draft, recorded).and_then(|last| {
            let last = last.map(|last| self.own_block(chain, last)).transpose()?;
            let pack = last.map(|last| self.pack_id(draft.first, &last));
            match pack {
                Some(pack) if !self.awaits_certificate(of, &pack, draft)? => {
                    self.store(&pack).map(|ids| Some((pack, ids)))
                }
                _ => Ok(None),
            }
        });
        match stored {
            Ok(None) => Ok(false),
            Ok(Some((pack, ids))) => {
                // If a pack with other bounds was adopted meanwhile, the next draft ends before it.
                if self.index.record(&pack)? {
                    self.keep_ids(&pack, &ids)?;
                }
                *draft = Draft::default();
                Ok(true)
            }
            Err(PacksError::LacksBlock { height, .. }) => {
                // The backfill does not know of deep gaps and of damaged blocks.
                if !of.missing.may_lack_blocks() {
                    of.missing.demand(height);
                }
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Whether a certificate is being fetched, without which some blocks of the pack would have no proof.
    fn awaits_certificate(
        &self,
        of: &PackedChain,
        pack: &PackId,
        draft: &mut Draft,
    ) -> Result<bool, StorageFault> {
        let certified = self.certified_here(pack)?;
        let is_long = |run: &Range<u64>| run.end - run.start > UNCERTIFIED_BLOCKS_MAX;
        let runs: Vec<_> = uncertified_runs(pack, &certified).filter(is_long).collect();
        if runs.is_empty() {
            return Ok(false);
        }
        let (since, asked) = draft.awaited.get_or_insert((Instant::now(), 0));
        // In turn, so that a run which no peer can fill holds up no other.
        let run = &runs[*asked % runs.len()];
        *asked += 1;
        of.missing.demand_certificate(BlockHeight::new(run.start + UNCERTIFIED_BLOCKS_MAX / 2));
        Ok(since.elapsed() < CERTIFICATE_WAIT)
    }

    /// Uploads a pack unless the store has it. Then reads it from there, and verifies all of it.
    pub(super) fn store(&self, pack: &PackId) -> Result<Vec<FrameIds>, PacksError> {
        self.upload(pack, |writer| self.encode(pack, writer))?;
        let reader = self.reader(pack, &self.remote);
        let Verified { certified, ids } = reader.verify()?;
        let uncertified = longest_uncertified(pack, &certified);
        if uncertified > UNCERTIFIED_BLOCKS_MAX
            && uncertified > longest_uncertified(pack, &self.certified_here(pack)?)
        {
            return Err(reader.damaged(format!("{uncertified} blocks in a row lack a certificate")));
        }
        Ok(ids)
    }

    /// Returns false if the store has the pack already. `fill` gives the writer its blocks.
    pub(super) fn upload(
        &self,
        pack: &PackId,
        fill: impl FnOnce(&mut PackWriter<'_>) -> Result<(), PacksError>,
    ) -> Result<bool, PacksError> {
        let name = names::of(&self.cluster, pack);
        if self.remote.size(&name)?.is_some() {
            return Ok(false);
        }
        self.check_store()?;
        let mut writer = PackWriter::new(&self.key, name.clone(), self.pack_bytes);
        fill(&mut writer)?;
        let place = format!("{} (not uploaded)", self.remote.place_of(&name));
        let made = InMemory { place, start: 0, bytes: writer.finish() };
        self.reader(pack, &made).verify()?;
        self.remote.put_new(&name, made.bytes).map(|()| true)
    }

    /// Makes sure that this is the store of the recorded packs, and that its users have this key.
    /// Otherwise a node would fill it with packs that the others cannot read.
    pub(super) fn check_store(&self) -> Result<(), PacksError> {
        let name = names::key_check(&self.cluster);
        let mut size = self.remote.size(&name)?;
        if size.is_none() && self.index.is_empty()? {
            self.remote.put_new(&name, self.key.encrypt(&name, KEY_CHECK).into())?;
            size = self.remote.size(&name)?;
        }
        let size = size.ok_or_else(|| PacksError::OtherStore(self.remote.place_of(&name)))?;
        let found = self.remote.read(&name, 0..size.min(KEY_CHECK_BYTES_MAX))?;
        let decrypted = self.key.decrypt(&name, &found);
        decrypted.map(drop).map_err(|_| PacksError::OtherKey(self.remote.place_of(&name)))
    }

    /// Measures further blocks, and returns the pack's last height once it is known. `recorded` is
    /// where another pack begins.
    fn extend(
        &self,
        chain: ChainId,
        draft: &mut Draft,
        recorded: Option<BlockHeight>,
    ) -> Result<Option<BlockHeight>, PacksError> {
        // Later blocks may still get certificates.
        let Some((certified, _)) = self.local.last_certificate(chain)? else { return Ok(None) };
        loop {
            let (last, next) = (draft.last.as_ref().map(|header| header.height), draft.next());
            if let Some(recorded) = recorded.filter(|recorded| next >= *recorded) {
                return Ok(Some(BlockHeight::new(recorded.get() - 1)));
            }
            if draft.is_full(self.pack_bytes) {
                return Ok(last);
            }
            if next > certified.height {
                return Ok(None);
            }
            if !draft.add(&self.own_block(chain, next)?) {
                return Ok(last);
            }
        }
    }

    pub(super) fn pack_id(&self, first: BlockHeight, last: &StoredBlock) -> PackId {
        let StoredBlock { header, body, .. } = last;
        // After a restore, the epoch's id replaces the first bytes of the body's root.
        let is_restored = header.body_root != Body::root_of_bytes(body);
        let epoch = if is_restored { ShortId::of(&header.body_root).0 } else { 0 };
        let Header { chain, height, time, .. } = *header;
        PackId { chain, first, last: height, time, epoch, hash: header.hash(&self.cluster) }
    }

    fn encode(&self, pack: &PackId, writer: &mut PackWriter<'_>) -> Result<(), PacksError> {
        for height in (pack.first.get()..=pack.last.get()).map(BlockHeight::new) {
            let block = self.own_block(pack.chain, height)?;
            let certified = self.local.certificate_from(pack.chain, height)?;
            let certified = certified.filter(|(header, _)| *header == block.header);
            writer.push(block, certified.map(|(_, certificate)| certificate));
        }
        Ok(())
    }

    fn own_block(&self, chain: ChainId, height: BlockHeight) -> Result<StoredBlock, PacksError> {
        let lacking = PacksError::LacksBlock { chain, height };
        match self.local.block(chain, height) {
            Err(StorageFault::Corrupt { .. }) if self.local.header(chain, height).is_ok() => {
                Err(lacking)
            }
            found => found?.ok_or(lacking),
        }
    }

    fn certified_here(&self, pack: &PackId) -> Result<Vec<BlockHeight>, StorageFault> {
        let (mut heights, mut next) = (Vec::new(), pack.first);
        while let Some((header, _)) = self.local.certificate_from(pack.chain, next)?
            && header.height <= pack.last
        {
            heights.push(header.height);
            next = header.height.next();
        }
        Ok(heights)
    }
}

fn longest_uncertified(pack: &PackId, certified: &[BlockHeight]) -> u64 {
    uncertified_runs(pack, certified).map(|run| run.end - run.start).max().unwrap_or(0)
}

fn uncertified_runs(pack: &PackId, certified: &[BlockHeight]) -> impl Iterator<Item = Range<u64>> {
    let starts = [pack.first].into_iter().chain(certified.iter().map(|height| height.next()));
    let ends = certified.iter().copied().chain([pack.last.next()]);
    starts.zip(ends).map(|(start, end)| start.get()..end.get())
}
