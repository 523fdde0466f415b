//! Finds the times in which requests waited for long, and the cause of each.
//!
//! Only the loss of the one router or database, or a stall of the machine itself, excuses a pause.

use std::fmt;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::Result;
use tributary_testnet::idle_time;

use super::shop::Answer;
use super::sleep_until;

/// A longer wait is a pause. A pause may also outlast its causes by this much.
const WAIT_MAX: Duration = Duration::from_secs(2);
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// A probe that is later than this has met a stall.
const PROBE_DELAY_MAX: Duration = Duration::from_millis(500);
/// All cores together are idle for less than this in a second that has no CPU to spare.
const IDLE_MIN: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// Times count from the start of the load.
#[derive(Debug, Clone)]
pub struct Event {
    pub what: String,
    pub from: Duration,
    pub until: Duration,
    /// Whether payments cannot go on meanwhile.
    pub may_pause: bool,
}

impl fmt::Display for Event {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, length) = (self.from.as_secs_f64(), (self.until - self.from).as_secs_f64());
        write!(formatter, "at {from:.1} s, for {length:.1} s: {}", self.what)
    }
}

/// Syncs a small file ten times a second. Returns the stalls of the disk or the scheduler.
pub fn watch_machine(folder: &Path, begin: Instant, is_over: &AtomicBool) -> Result<Vec<Event>> {
    let (file, mut stalls) = (File::create(folder.join("probe"))?, Vec::new());
    let mut from = begin.elapsed() + PROBE_INTERVAL;
    while sleep_until(begin + from, is_over) {
        file.write_all_at(&from.as_nanos().to_le_bytes(), 0)?;
        file.sync_data()?;
        let until = begin.elapsed();
        if until > from + PROBE_DELAY_MAX {
            let what = "the machine stalls".to_owned();
            stalls.push(Event { what, from, until, may_pause: true });
        }
        from = until + PROBE_INTERVAL;
    }
    Ok(stalls)
}

/// Returns the times without spare CPU. They are named beside a pause, and do not excuse it.
pub fn watch_cpu(begin: Instant, is_over: &AtomicBool) -> Result<Vec<Event>> {
    let mut events: Vec<Event> = Vec::new();
    let (mut from, mut earlier) = (begin.elapsed(), idle_time()?);
    while sleep_until(begin + from + IDLE_INTERVAL, is_over) {
        let (until, idle) = (begin.elapsed(), idle_time()?);
        if idle < earlier + IDLE_MIN {
            let busy_since = events.pop_if(|last| last.until == from).map_or(from, |it| it.from);
            let what = "all cores are busy".to_owned();
            events.push(Event { what, from: busy_since, until, may_pause: false });
        }
        (from, earlier) = (until, idle);
    }
    Ok(events)
}

/// Prints every pause, and returns those without a cause. The answers are in the order of sending.
pub fn check(answers: &[Answer], events: &[Event]) -> Vec<String> {
    let wait = |answer: &Answer| answer.answered - answer.sent;
    let mut pauses: Vec<Vec<&Answer>> = Vec::new();
    for answer in answers.iter().filter(|answer| wait(answer) > WAIT_MAX) {
        match pauses.last_mut().filter(|it| it.iter().any(|other| answer.sent < other.answered)) {
            Some(pause) => pause.push(answer),
            None => pauses.push(vec![answer]),
        }
    }
    println!("answers: {}, pauses: {}", answers.len(), pauses.len());
    let mut violations = Vec::new();
    for pause in pauses {
        let Some(slowest) = pause.iter().max_by_key(|answer| wait(answer)) else { continue };
        let overlap = |event: &Event, answer: &Answer| {
            event.until.min(answer.answered).saturating_sub(event.from.max(answer.sent))
        };
        let is_excused = |answer: &&Answer| {
            let causes = events.iter().filter(|event| event.may_pause);
            wait(answer) <= WAIT_MAX + causes.map(|event| overlap(event, answer)).sum::<Duration>()
        };
        let during = events.iter().filter(|event| !overlap(event, slowest).is_zero());
        let line = format!(
            "at {:.1} s, {} requests waited up to {:.1} s, the longest a {:?}, during {:?}",
            pause[0].sent.as_secs_f64(),
            pause.len(),
            wait(slowest).as_secs_f64(),
            slowest.request.kind,
            during.map(Event::to_string).collect::<Vec<_>>()
        );
        println!("  {line}");
        violations.extend((!pause.iter().all(is_excused)).then_some(format!("a pause {line}")));
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_outage_excuses_a_pause_and_only_for_its_own_length() {
        let outage = |may_pause| {
            let [from, until] = [10, 18].map(Duration::from_secs);
            Event { what: String::new(), from, until, may_pause }
        };
        let unexplained = |waits: &[(u64, u64)], may_pause| {
            let answers: Vec<_> = waits.iter().map(|it| Answer::sample(it.0, it.1)).collect();
            check(&answers, &[outage(may_pause)]).len()
        };
        assert_eq!(unexplained(&[(1_000, 3_000), (10_000, 19_900), (12_000, 19_000)], true), 0);
        assert_eq!(unexplained(&[(10_000, 19_900), (12_000, 19_000)], false), 1);
        assert_eq!(unexplained(&[(10_000, 19_900), (17_000, 20_100)], true), 1);
        assert_eq!(unexplained(&[(1_000, 3_100), (30_000, 32_100)], true), 2);
    }
}
