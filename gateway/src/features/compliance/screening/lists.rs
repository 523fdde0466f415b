//! The lists that a gateway screens with. Changed files replace them, unless they look damaged.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use tributary_client::TimeMs;
use tributary_reports::times::DAY_MS;
use tributary_screening::{Lists, Publication};

use crate::settings::ScreeningSettings;

/// Files that were refused are read again after this time, also if they have not changed.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);

/// Each file's path, inode, size and time of change. It is `None` if they cannot be read.
type Stamps = Option<Vec<(PathBuf, [u64; 2], [i64; 2])>>;

pub(super) struct Loaded {
    pub lists: Lists,
    pub threshold: u8,
    /// Gateways with the same digest find the same hits.
    pub digest: String,
    /// The newest date that a list prints. Times of files cannot be compared between machines.
    pub published: TimeMs,
}

pub(super) struct ListFiles {
    pub settings: ScreeningSettings,
    state: Mutex<State>,
}

struct State {
    loaded: Arc<Loaded>,
    /// At the last look, and at the last attempt to read the files.
    seen: Stamps,
    read: Stamps,
    failure: Option<(Instant, String)>,
}

pub struct ListState {
    pub name: String,
    pub entry_count: usize,
    /// The date that it prints, or else that of its file.
    pub date: Option<TimeMs>,
    pub is_stale: bool,
}

impl ScreeningSettings {
    pub(crate) fn check_lists(&self) -> Result<()> {
        read(self).map(drop)
    }
}

impl ListFiles {
    /// It blocks.
    pub fn open(settings: ScreeningSettings) -> Result<Self> {
        let (seen, loaded) = (stamps(&settings), Arc::new(read(&settings)?));
        let state = Mutex::new(State { loaded, read: seen.clone(), seen, failure: None });
        Ok(Self { settings, state })
    }

    pub fn loaded(&self) -> Arc<Loaded> {
        Arc::clone(&self.state().loaded)
    }

    /// Why the present files are not in use.
    pub fn failure(&self) -> Option<String> {
        self.state().failure.as_ref().map(|it| it.1.clone())
    }

    pub fn states(&self, now: TimeMs) -> Vec<ListState> {
        let age_max_ms = u64::from(self.settings.stale_days) * DAY_MS;
        let state = |it: &Publication| {
            let date = it.published.or(it.modified).map(time_of);
            let is_stale = date.is_none_or(|it| it.plus_ms(age_max_ms) < now);
            ListState { name: it.name.clone(), entry_count: it.entry_count, date, is_stale }
        };
        self.loaded().lists.publications().iter().map(state).collect()
    }

    /// Reads changed files once two calls have found them the same. It blocks.
    pub fn reload(&self) {
        let (now, mut state) = (stamps(&self.settings), self.state());
        let is_steady = std::mem::replace(&mut state.seen, now.clone()) == now;
        let is_due = state.failure.as_ref().is_some_and(|it| it.0.elapsed() > RETRY_INTERVAL);
        if !is_steady || (state.read == now && !is_due) {
            return;
        }
        drop(state);
        let old = self.loaded();
        let new = read(&self.settings).and_then(|new| {
            check_successor(&old.lists, &new.lists)
                .context("only a restart accepts this change")?;
            Ok(new)
        });
        if stamps(&self.settings) != now {
            return;
        }
        let mut state = self.state();
        state.read = now;
        match new {
            Ok(new) => (state.loaded, state.failure) = (Arc::new(new), None),
            Err(error) => state.failure = Some((Instant::now(), format!("{error:#}"))),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(settings: &ScreeningSettings) -> Result<Loaded> {
    let (lists, threshold) = (Lists::read(&settings.lists)?, settings.threshold);
    for warning in lists.warnings() {
        tracing::warn!("sanctions lists: {warning}");
    }
    tracing::info!("the sanctions lists have {} names", lists.name_count());
    let matcher = format!("{threshold} {}", env!("CARGO_PKG_VERSION"));
    let digest = blake3::keyed_hash(&lists.digest(), matcher.as_bytes()).to_hex()[..32].to_owned();
    let published = lists.publications().iter().filter_map(|it| it.published).max();
    Ok(Loaded { lists, threshold, digest, published: time_of(published.unwrap_or(UNIX_EPOCH)) })
}

/// Reading the files reports why there are no stamps.
fn stamps(settings: &ScreeningSettings) -> Stamps {
    let stamp = |path: PathBuf| {
        let it = path.metadata().ok()?;
        Some((path, [it.ino(), it.len()], [it.ctime(), it.ctime_nsec()]))
    };
    Lists::files(&settings.lists).ok()?.into_iter().map(stamp).collect()
}

/// A failed download must not let listed parties pass.
fn check_successor(old: &Lists, new: &Lists) -> Result<()> {
    let aliases = |it: &Publication| it.name_count.saturating_sub(it.entry_count);
    for old in old.publications() {
        let name = &old.name;
        let new = new.publications().iter().find(|it| it.name == *name);
        let new = new.with_context(|| format!("{name} is missing"))?;
        ensure!(2 * new.entry_count >= old.entry_count, "{name} has lost most of its entries");
        ensure!(2 * aliases(new) >= aliases(old), "{name} has lost most of its aliases");
        let dates = old.published.zip(new.published);
        ensure!(dates.is_none_or(|(old, new)| old <= new), "{name} is older than before");
    }
    Ok(())
}

fn time_of(time: SystemTime) -> TimeMs {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    TimeMs::new(since.as_secs().saturating_mul(1_000))
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use tributary_client::wall_clock;

    use super::*;

    #[test]
    fn damaged_files_replace_no_list_and_a_new_date_ends_staleness() {
        let folder = tempfile::tempdir().unwrap();
        let [sdn, alt] = ["sdn.csv", "alt.csv"].map(|it| folder.path().join(it));
        let row = |id: u32| format!("{id},\"LIND, Bo\",individual,TEST{}\r\n", ",-0- ".repeat(8));
        let rows = |count: u32| (1..=count).map(row).collect::<String>() + "\x1a";
        fs::write(&sdn, rows(3)).unwrap();
        fs::write(&alt, "1,1,aka,\"MANSUR, Karim\",-0- \r\n\x1a").unwrap();
        File::open(&sdn).unwrap().set_modified(UNIX_EPOCH).unwrap();
        let lists = vec![folder.path().to_owned()];
        let files = ListFiles::open(ScreeningSettings { lists, ..Default::default() }).unwrap();
        let reload = |text: String| {
            let before = files.loaded();
            fs::write(&sdn, text).unwrap();
            files.reload();
            assert!(Arc::ptr_eq(&before, &files.loaded()));
            files.reload();
            (before.digest != files.loaded().digest, files.failure())
        };
        let refuses = |text: String, said: &str| {
            let (has_changed, failure) = reload(text);
            assert!(!has_changed && failure.as_ref().unwrap().contains(said), "{failure:?}");
        };
        refuses(row(1) + &row(2) + "3,\"LI", "cannot read");
        refuses(rows(1), "its entries");
        assert!(files.states(wall_clock())[0].is_stale);
        assert_eq!(reload(rows(3)), (false, None));
        assert!(!files.states(wall_clock())[0].is_stale);
        assert_eq!(reload(rows(4)), (true, None));
        fs::remove_file(alt).unwrap();
        refuses(rows(5), "its aliases");
    }
}
