//! Writes the index, one short step at a time. Several followers do no harm, but only one gets on.
//!
//! No block records that a hold has expired. The follower concludes it in this order: the payer's
//! chain has passed the hold's end, all events up to then are read, and the hold is still open.

use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, try_join_all};
use tributary_client::{
    AskError, Client, EventCursor, EventFilter, LostCursor, TimeMs, wall_clock,
};
use tributary_database::Database;
use tributary_database::index::{Batch, Entry, LostEvents, Phase, Progress, Retention};

use super::reader::Reader;
use super::{IndexError, complete_entries_of, cursor_of, source};
use crate::show::times::DAY_MS;

/// Without events, the coverage is stored this often.
const IDLE_WRITE_INTERVAL: Duration = Duration::from_secs(1);
const TRIM_INTERVAL: Duration = Duration::from_secs(5);
const STEP_EXPIRIES_MAX: u32 = 2_048;
const HOLD_READS_AT_ONCE_MAX: usize = 64;
/// An index that is further behind waits for the HF chain, so that a rebuild keeps the order of events.
const SKIP_HF_LAG_MS_MAX: u64 = DAY_MS;

pub struct Follower {
    client: Client,
    database: Database,
    /// With `None` it removes nothing.
    retention: Option<Retention>,
    progress: Progress,
    /// `None` at first, and after an error.
    task: Option<Task>,
    /// The task has read the events before this time.
    read_until: TimeMs,
    write_due: Instant,
    trim_due: Instant,
}

enum Task {
    Follow(Reader),
    Rewind(LostEvents),
}

#[derive(Debug, Clone, Copy, Default)]
pub struct Step {
    pub event_count: usize,
    /// The block time that these events cover.
    pub gained_ms: u64,
    /// It has all events that existed when the step began.
    pub is_current: bool,
}

impl Follower {
    pub fn new(client: &Client, database: &Database, retention: Option<Retention>) -> Self {
        let (client, database, now) = (client.clone(), database.clone(), Instant::now());
        let (progress, task, read_until) = Default::default();
        Self {
            client,
            database,
            retention,
            progress,
            task,
            read_until,
            write_due: now,
            trim_due: now,
        }
    }

    /// As of the last step.
    pub const fn progress(&self) -> &Progress {
        &self.progress
    }

    /// The cursor after the events of the last step. `None` unless it is following the chains.
    pub const fn cursor(&self) -> Option<&EventCursor> {
        match &self.task {
            Some(Task::Follow(reader)) => Some(&reader.cursor),
            Some(Task::Rewind(_)) | None => None,
        }
    }

    /// After an error, the next step begins with what the database has.
    pub async fn step(&mut self) -> Result<Step, IndexError> {
        match Box::pin(self.try_step()).await {
            Err(IndexError::Conflict | IndexError::Ask(AskError::LostCursor(_))) => {
                Ok(Step::default())
            }
            result => result,
        }
    }

    fn try_step(&mut self) -> BoxFuture<'_, Result<Step, IndexError>> {
        Box::pin(async move {
            match self.task.take() {
                None => self.task = self.next_task().await?,
                Some(Task::Rewind(mut lost)) => {
                    let has_more =
                        self.database.rewind_index(&mut self.progress, &mut lost).await?;
                    self.task = has_more.then_some(Task::Rewind(lost));
                }
                Some(Task::Follow(mut reader)) => {
                    let has_old_spans = self.database.extend_old_spans(&mut self.progress).await?;
                    let mut step = self.follow(&mut reader).await?;
                    step.is_current &= !has_old_spans;
                    self.trim().await?;
                    self.task = Some(Task::Follow(reader));
                    return Ok(step);
                }
            }
            Ok(Step::default())
        })
    }

    async fn next_task(&mut self) -> Result<Option<Task>, IndexError> {
        self.read_until = TimeMs::default();
        let Self { client, database, progress, retention, .. } = self;
        *progress = database.index_progress().await?;
        if database.clear_index(progress).await? {
            return Ok(None);
        }
        if progress.phase == Phase::Empty {
            let since = match progress.coverage.since {
                ordered if ordered.get() > 0 => ordered,
                _ => retention.unwrap_or(Retention::DEFAULT).start(wall_clock()),
            };
            let cursor = Box::pin(client.event_cursor(None, Some(since))).await?.to_string();
            database.begin_index(progress, source(client), cursor, since).await?;
        }
        if progress.source != source(client) {
            return Err(IndexError::OtherSource);
        }
        let cursor = cursor_of(progress)?;
        // One chain checks the whole cursor against the restores.
        let chain = client.chain_ids().into_iter().find(|it| *it != client.genesis().hf_chain());
        let checked =
            Box::pin(client.events(EventFilter { account: None, chain }, &cursor, 1)).await;
        match checked {
            Err(AskError::LostCursor(lost)) => {
                tracing::warn!("the index goes back: {lost}");
                Ok(Some(Task::Rewind(lost_events(&cursor, &lost))))
            }
            Err(error) => Err(error.into()),
            // A second restore has brought back blocks whose entries are removed in part.
            Ok(_) if progress.phase == Phase::Rewinding => {
                let since = progress.coverage.since;
                Ok(database.reset_index(progress, since).await.map(|()| None)?)
            }
            Ok(page) => Ok(Some(Task::Follow(Reader::new(cursor, page.epochs)))),
        }
    }

    async fn follow(&mut self, reader: &mut Reader) -> Result<Step, IndexError> {
        let (began, before) = (wall_clock(), self.read_until.max(self.progress.coverage.until));
        let due = self.database.due_holds(began.max(before), STEP_EXPIRIES_MAX + 1).await?;
        // Most holds that end after the events read so far are captured in the unread ones.
        let asked = due.partition_point(|hold| hold.held_until() <= Some(before));
        let mut overdue = self.overdue(&due[..asked.min(STEP_EXPIRIES_MAX as usize)]).await?;
        let read = reader.read(&self.client, began.since_ms(before) <= SKIP_HF_LAG_MS_MAX).await?;
        overdue.retain(|hold| read.more_from.is_none_or(|time| hold.held_until() <= Some(time)));
        let events = complete_entries_of(&self.client, &read.entries).await?;
        self.read_until = read.more_from.map_or(began, |time| before.max(time));
        // The coverage includes expiries, so it ends at the first hold that may have one.
        let undecided = events.iter().chain(due.get(overdue.len()));
        let until = undecided.filter_map(Entry::held_until).fold(self.read_until, TimeMs::min);
        let step = Step {
            event_count: events.len(),
            gained_ms: self.read_until.since_ms(before),
            is_current: read.more_from.is_none() && overdue.len() < STEP_EXPIRIES_MAX as usize,
        };
        if !events.is_empty() || !overdue.is_empty() || Instant::now() >= self.write_due {
            let batch = Batch { events, cursor: reader.cursor.to_string(), until, overdue };
            self.database.append_to_index(&mut self.progress, batch).await?;
            self.write_due = Instant::now() + IDLE_WRITE_INTERVAL;
        }
        Ok(step)
    }

    /// Those whose chains have passed their ends. None overtakes a hold that ends earlier.
    async fn overdue(&self, due: &[Entry]) -> Result<Vec<Entry>, IndexError> {
        let mut overdue = Vec::new();
        for some in due.chunks(HOLD_READS_AT_ONCE_MAX) {
            let mut reads = Vec::new();
            for hold in some {
                reads.push(self.client.time_at_hold(&hold.payment));
            }
            for (time, hold) in try_join_all(reads).await?.into_iter().zip(some) {
                if Some(time) < hold.held_until() {
                    return Ok(overdue);
                }
                overdue.push(*hold);
            }
        }
        Ok(overdue)
    }

    async fn trim(&mut self) -> Result<(), IndexError> {
        if let Some(retention) = self.retention
            && Instant::now() >= self.trim_due
            && !self.database.trim_index(&mut self.progress, retention, wall_clock()).await?
        {
            self.trim_due = Instant::now() + TRIM_INTERVAL;
        }
        Ok(())
    }
}

fn lost_events(cursor: &EventCursor, lost: &LostCursor) -> LostEvents {
    let (reached, mut positions) = (cursor.positions(), lost.resume.positions());
    positions.retain(|chain, first| reached.get(chain) != Some(&*first));
    let cuts = &lost.epoch.restore.cuts;
    let earliest = cuts.iter().map(|cut| cut.time).min().unwrap_or_default();
    let times =
        positions.iter().map(|(chain, first)| match cuts.iter().find(|it| it.chain == *chain) {
            Some(cut) if cut.height < first.height() => cut.time,
            // The cursor is of an abandoned epoch, which began at an unknown time.
            Some(_) => TimeMs::default(),
            // The chain was added after the backup.
            None => earliest,
        });
    let from = times.min().unwrap_or(earliest);
    LostEvents { positions, from, cursor: lost.resume.to_string(), searched: None }
}
