//! The id window ensures that no id executes twice, with bounded memory.
//!
//! An id contains its time. Ids with a time outside the window around block time are refused. The
//! window stores the others with their outcomes until their time has left the window.
//!
//! Ids are in buckets by their own time, so whole buckets expire. The entries of a bucket are a log
//! in order of arrival, with a running digest that is extended when the state is hashed. When a
//! pending outcome becomes final, a new entry is appended. Lookups then find the new entry; the old
//! one stays in the log. An entry takes 26 bytes, and about five more in the index.

mod bucket;
mod entry;
mod packed;
mod pages;

use std::collections::{BTreeMap, BTreeSet};

use tributary_types::codec::Encode;
use tributary_types::{Domain, Hash, OutcomeCode, PaymentId, Position, TimeMs};

pub(crate) use self::entry::{Fingerprint, Fingerprints};
pub(crate) use self::pages::IdPage;

use self::bucket::Bucket;
use self::entry::Entry;
use self::packed::SPAN_MS_MAX;
use crate::collections::index::Vacancy;
use crate::collections::index_key::IndexKey;
use crate::genesis::Parameters;
use crate::refusal::{Refusal, is_remembered};
use crate::view::StoredOutcome;

/// Approximate number of buckets of a window. There are more if buckets would be longer than
/// [`SPAN_MS_MAX`].
const BUCKETS: u64 = 256;
/// Shortest time span of a bucket.
const BUCKET_MS_MIN: u64 = 1_000;

/// The code of an id that is used up without an outcome of its own, because a key has answered it.
/// No outcome with this code is remembered.
pub(crate) const RETIRED: OutcomeCode = OutcomeCode::IdReused;
const _: () = assert!(!is_remembered(RETIRED));

/// Why an entry always fits the bucket of its time.
const FITS: &str = "a bucket holds its time span, 2^26 blocks and 2^22 outcomes per block";

/// Recent ids with their outcomes.
#[derive(Debug, Clone)]
pub(crate) struct IdWindow {
    index_key: IndexKey,
    back_ms: u64,
    ahead_ms: u64,
    bucket_ms: u64,
    buckets: BTreeMap<u64, Bucket>,
    /// Buckets with entries that are not in their digest yet.
    open: BTreeSet<u64>,
    /// The hash over all buckets, as of the last commit.
    hash: Hash,
    stale: bool,
    /// Pages of buckets that expired since pages were last taken.
    gone_pages: BTreeSet<u32>,
}

/// The result of looking up an id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdLookup {
    /// The id is new: execute. Contains the place for its index entry, if its bucket exists.
    New(Option<Vacancy>),
    /// The id is known with the same content. Contains its outcome.
    Replay(StoredOutcome),
}

impl IdWindow {
    pub(crate) fn new(parameters: &Parameters, index_key: IndexKey) -> Self {
        let (back_ms, ahead_ms) = (parameters.id_window_back_ms, parameters.id_window_ahead_ms);
        let bucket_ms = back_ms.saturating_add(ahead_ms) / BUCKETS + 1;
        let bucket_ms = bucket_ms.clamp(BUCKET_MS_MIN, SPAN_MS_MAX);
        let mut window = Self {
            index_key,
            back_ms,
            ahead_ms,
            bucket_ms,
            buckets: BTreeMap::new(),
            open: BTreeSet::new(),
            hash: Hash::ZERO,
            stale: true,
            gone_pages: BTreeSet::new(),
        };
        window.update_hash();
        window
    }

    /// Drops the buckets that have left the window at `time`.
    pub(crate) fn expire(&mut self, time: TimeMs) {
        let oldest = time.minus_ms(self.back_ms).get();
        while let Some(entry) = self.buckets.first_entry() {
            let number = *entry.key();
            if (number + 1).saturating_mul(self.bucket_ms) > oldest {
                break;
            }
            self.gone_pages.extend(pages::numbers(number, entry.get()));
            entry.remove();
            self.stale = true;
        }
    }

    /// Looks up an id at block time `time`.
    ///
    /// # Errors
    /// `expired` and `from_future` with the block time; `id_reused`.
    pub(crate) fn look_up(
        &self,
        id: PaymentId,
        content: Fingerprint,
        time: TimeMs,
    ) -> Result<IdLookup, Refusal> {
        if id.time() < time.minus_ms(self.back_ms) {
            return Err(Refusal::at(OutcomeCode::Expired, time));
        }
        if id.time() > time.plus_ms(self.ahead_ms) {
            return Err(Refusal::at(OutcomeCode::FromFuture, time));
        }
        match self.bucket(id).map_or(Err(None), |bucket| bucket.search(id)) {
            Err(vacancy) => Ok(IdLookup::New(vacancy)),
            Ok(entry) if entry.content() == content => Ok(IdLookup::Replay(entry.outcome())),
            Ok(_) => Err(OutcomeCode::IdReused.into()),
        }
    }

    /// Prefetches the index slot for these bytes, if they are a valid id.
    pub(crate) fn prefetch(&self, id: &[u8; 16]) {
        if let Ok(id) = PaymentId::from_bytes(*id)
            && let Some(bucket) = self.bucket(id)
        {
            bucket.prefetch(id);
        }
    }

    /// The latest outcome of an id. A [retired](RETIRED) one has none.
    pub(crate) fn get(&self, id: PaymentId) -> Option<StoredOutcome> {
        self.find(id).as_ref().map(Entry::outcome).filter(|outcome| outcome.code != RETIRED)
    }

    /// `None` if the id is unused.
    pub(crate) fn content_of(&self, id: PaymentId) -> Option<Fingerprint> {
        self.find(id).as_ref().map(Entry::content)
    }

    /// The latest time in any id.
    pub(crate) fn newest(&self) -> Option<TimeMs> {
        let entries = &self.buckets.last_key_value()?.1.entries;
        entries.range(0..entries.len()).map(|entry| entry.id.time()).max()
    }

    /// Stores the outcome of a new id. `vacancy` is the one that [`IdWindow::look_up`] returned.
    pub(crate) fn insert(
        &mut self,
        id: PaymentId,
        content: Fingerprint,
        code: OutcomeCode,
        position: Position,
        vacancy: Option<Vacancy>,
    ) {
        if vacancy.is_none() {
            self.make_bucket(id);
        }
        let entry = Entry::new(id, content, code, position);
        let bucket = self.open_bucket(id).expect("the bucket exists or was just created");
        bucket.push_new(&entry, vacancy).expect(FITS);
    }

    /// Stores the final outcome of a pending payment, if its id is still in the window.
    pub(crate) fn update(&mut self, id: PaymentId, code: OutcomeCode, position: Position) {
        if let Some(entry) = self.find(id)
            && let Some(bucket) = self.open_bucket(id)
        {
            let entry = Entry::new(id, entry.content(), code, position);
            bucket.push(&entry).expect(FITS);
        }
    }

    /// Updates the digests and the hash. Returns the hash.
    fn update_hash(&mut self) -> Hash {
        while let Some(number) = self.open.pop_first() {
            if let Some(bucket) = self.buckets.get_mut(&number) {
                bucket.extend_digest();
            }
        }
        if std::mem::take(&mut self.stale) {
            let mut bytes = Vec::with_capacity(self.buckets.len() * 48);
            for (number, bucket) in &self.buckets {
                number.encode(&mut bytes);
                bucket.digest.encode(&mut bytes);
                (bucket.entries.len() as u64).encode(&mut bytes);
            }
            self.hash = Domain::StatePart.hash(&bytes);
        }
        self.hash
    }

    /// Number of entries that are in no digest yet.
    pub(crate) fn undigested(&self) -> usize {
        let open = self.open.iter().filter_map(|number| self.buckets.get(number));
        open.map(Bucket::undigested).sum()
    }

    /// Creates the bucket of an id if it does not exist.
    fn make_bucket(&mut self, id: PaymentId) {
        let number = self.bucket_of(id);
        if !self.buckets.contains_key(&number) {
            // Expect slightly more ids than in the bucket before.
            let before = self.buckets.range(..number).next_back();
            let expected = before.map_or(0, |(_, bucket)| bucket.ids() + bucket.ids() / 8);
            let bucket = Bucket::new(self.begin_of(number), expected, self.index_key);
            self.buckets.insert(number, bucket);
        }
    }

    /// The bucket of an id, for a new entry.
    #[inline(always)]
    fn open_bucket(&mut self, id: PaymentId) -> Option<&mut Bucket> {
        let (number, bucket) = if self.newest_for(id).is_some() {
            self.buckets.last_entry().map(|it| (*it.key(), it.into_mut()))?
        } else {
            let number = self.bucket_of(id);
            (number, self.buckets.get_mut(&number)?)
        };
        if bucket.undigested() == 0 {
            self.open.insert(number);
        }
        self.stale = true;
        Some(bucket)
    }

    #[inline]
    fn bucket(&self, id: PaymentId) -> Option<&Bucket> {
        self.newest_for(id).or_else(|| self.buckets.get(&self.bucket_of(id)))
    }

    /// Most ids belong to the newest bucket, which is found without a division or a search.
    #[inline]
    fn newest_for(&self, id: PaymentId) -> Option<&Bucket> {
        let (number, bucket) = self.buckets.last_key_value()?;
        let offset = id.time().get().checked_sub(self.begin_of(*number).get())?;
        (offset < self.bucket_ms).then_some(bucket)
    }

    fn bucket_of(&self, id: PaymentId) -> u64 {
        id.time().get() / self.bucket_ms
    }

    fn begin_of(&self, bucket: u64) -> TimeMs {
        TimeMs::new(bucket.saturating_mul(self.bucket_ms))
    }

    #[inline(always)]
    fn find(&self, id: PaymentId) -> Option<Entry> {
        self.bucket(id)?.find(id)
    }
}
