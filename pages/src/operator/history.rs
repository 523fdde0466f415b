//! The last hours: some figures of each sample, and each problem with its beginning and end.

use std::collections::{BTreeMap, VecDeque};

use tributary_client::{ChainId, TimeMs};
use tributary_reports::status::findings::{Finding, Level};

use super::meter::Latencies;
use super::sample::Sample;

pub const KEPT_MS: u64 = 6 * 3_600_000;
/// The figures at the top are of this time.
const RECENT_MS: u64 = 10_000;
const ENDED_MAX: usize = 100;
/// Most wordings that are kept of one problem.
const WORDINGS_MAX: usize = 16;

#[derive(Default)]
pub struct History {
    points: VecDeque<Point>,
    recent: VecDeque<(TimeMs, Latencies, BTreeMap<ChainId, f64>)>,
    /// In the order of the newest sample.
    pub open: Vec<Problem>,
    /// Newest first, each with its end.
    pub ended: VecDeque<(Problem, TimeMs)>,
}

#[derive(Clone, Copy)]
pub struct Point {
    time: TimeMs,
    pub rate: Option<f64>,
    pub p99_ms: Option<f64>,
    /// Of the oldest message between chains.
    pub age_ms: f64,
    pub problems: f64,
}

pub struct Problem {
    pub since: TimeMs,
    /// The newest one.
    pub finding: Finding,
    /// The worst that it has had.
    pub level: Level,
    /// Every text that it has had, once, in the order of their first appearance.
    pub wordings: Vec<String>,
    /// How many more there were than [`WORDINGS_MAX`].
    pub wordings_dropped: u64,
}

impl Problem {
    fn new(finding: &Finding, since: TimeMs) -> Self {
        let (level, wordings) = (finding.level, vec![finding.text.clone()]);
        Self { since, finding: finding.clone(), level, wordings, wordings_dropped: 0 }
    }

    fn update(&mut self, finding: &Finding) {
        (self.finding, self.level) = (finding.clone(), self.level.min(finding.level));
        if !self.wordings.contains(&finding.text) {
            self.wordings.push(finding.text.clone());
        }
        if self.wordings.len() > WORDINGS_MAX {
            self.wordings.remove(self.least_telling());
            self.wordings_dropped += 1;
        }
    }

    /// A count that changes in every sample must not push out what was said only once. So this is
    /// the oldest wording that a later one repeats with other numbers, or else the oldest. The very
    /// first one stays: it tells how the problem began.
    fn least_telling(&self) -> usize {
        let words = |text: &String| text.replace(|it: char| it.is_ascii_digit(), "");
        let words: Vec<_> = self.wordings.iter().map(words).collect();
        (1..words.len()).find(|index| words[index + 1..].contains(&words[*index])).unwrap_or(1)
    }
}

impl History {
    pub fn add(&mut self, sample: &Sample) {
        let (time, load) = (sample.time, &sample.load);
        let oldest = sample.channels.iter().filter_map(|channel| channel.since).min();
        self.points.push_back(Point {
            time,
            rate: (!load.rates.is_empty()).then(|| load.rates.values().sum()),
            p99_ms: load.latencies.at_most_ms(0.99),
            age_ms: oldest.map_or(0, |since| time.since_ms(since)) as f64,
            problems: sample.findings.len() as f64,
        });
        while self.points.pop_front_if(|it| time.since_ms(it.time) > KEPT_MS).is_some() {}
        self.recent.push_back((time, load.latencies.clone(), load.rates.clone()));
        self.recent.retain(|it| time.since_ms(it.0) < RECENT_MS);
        self.follow(&sample.findings, time);
    }

    fn follow(&mut self, findings: &[Finding], time: TimeMs) {
        let mut before = std::mem::take(&mut self.open);
        for finding in findings {
            let same = before.iter().position(|it| it.finding.subject == finding.subject);
            let mut problem =
                same.map_or_else(|| Problem::new(finding, time), |index| before.remove(index));
            problem.update(finding);
            self.open.push(problem);
        }
        before.into_iter().for_each(|problem| self.ended.push_front((problem, time)));
        self.ended.truncate(ENDED_MAX);
    }

    /// Of the chains that were measured.
    pub fn recent_rates(&self) -> BTreeMap<ChainId, f64> {
        let mut all = BTreeMap::<_, Vec<f64>>::new();
        for (chain, rate) in self.recent.iter().flat_map(|it| &it.2) {
            all.entry(*chain).or_default().push(*rate);
        }
        all.into_iter()
            .map(|(chain, it)| (chain, it.iter().sum::<f64>() / it.len() as f64))
            .collect()
    }

    pub fn recent_latencies(&self) -> Latencies {
        let mut all = Latencies::default();
        self.recent.iter().for_each(|(_, more, _)| all.add(more));
        all
    }

    /// The `count` steps before `end`, each with its start: the mean rate, and the highest of the rest.
    pub fn bars(&self, end: TimeMs, step_ms: u64, count: u64) -> Vec<(TimeMs, Option<Point>)> {
        let index = |time| self.points.partition_point(|point| point.time < time);
        let bar = |back: u64| {
            let start = end.minus_ms(back * step_ms);
            let points = || self.points.range(index(start)..index(start.plus_ms(step_ms)));
            let rates = || points().filter_map(|point| point.rate);
            let highest = |of: fn(&Point) -> Option<f64>| points().filter_map(of).reduce(f64::max);
            let point = highest(|it| Some(it.problems)).map(|problems| Point {
                time: start,
                rate: rates()
                    .reduce(|sum, more| sum + more)
                    .map(|sum| sum / rates().count() as f64),
                p99_ms: highest(|it| it.p99_ms),
                age_ms: highest(|it| Some(it.age_ms)).unwrap_or(0.0),
                problems,
            });
            (start, point)
        };
        (1..=count).rev().map(bar).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_keeps_its_beginning_while_its_text_changes() {
        let (mut history, disk) =
            (History::default(), |text: &str| Finding::warning("disk a", text.to_owned()));
        history.follow(&[disk("9 %")], TimeMs::new(1));
        history.follow(&[disk("8 %")], TimeMs::new(2));
        assert_eq!((history.open[0].since.get(), &*history.open[0].finding.text), (1, "8 %"));
        history.follow(&[], TimeMs::new(3));
        history.follow(&[disk("7 %")], TimeMs::new(4));
        let (ended, end) = &history.ended[0];
        assert_eq!([ended.since, *end, history.open[0].since].map(TimeMs::get), [1, 3, 4]);
    }

    /// One problem with these findings, after its end.
    fn ended(findings: impl IntoIterator<Item = Finding>) -> Problem {
        let mut history = History::default();
        findings.into_iter().for_each(|finding| history.follow(&[finding], TimeMs::new(1)));
        history.follow(&[], TimeMs::new(2));
        assert_eq!(history.ended.len(), 1);
        history.ended.pop_front().unwrap().0
    }

    fn error(text: impl Into<String>) -> Finding {
        Finding::error("state a", text.into())
    }

    #[test]
    fn a_problem_keeps_each_wording_and_its_worst_level() {
        let drained = Finding::warning("state a", "is drained".to_owned());
        let problem = ended([error("no answer"), error("not ready"), error("no answer"), drained]);
        assert_eq!(problem.wordings, ["no answer", "not ready", "is drained"]);
        assert_eq!((problem.level, problem.wordings_dropped), (Level::Error, 0));
    }

    #[test]
    fn a_changing_count_pushes_out_no_other_wording() {
        let counts = (0..100).map(|count| error(format!("has {count} entries")));
        let problem = ended([error("is slow"), error("no answer")].into_iter().chain(counts));
        assert_eq!(problem.wordings[..3], ["is slow", "no answer", "has 86 entries"]);
        assert_eq!(problem.wordings.last().unwrap(), "has 99 entries");
        assert_eq!((problem.wordings.len(), problem.wordings_dropped), (WORDINGS_MAX, 86));
    }

    #[test]
    fn of_too_many_wordings_the_first_and_the_newest_stay() {
        let problem = ended(('a'..='z').map(error));
        assert_eq!(
            (&*problem.wordings.concat(), problem.wordings_dropped),
            ("almnopqrstuvwxyz", 10)
        );
    }

    #[test]
    fn a_bar_has_the_mean_rate_and_the_worst_latency() {
        let point = |(time, rate, p99_ms)| Point {
            time: TimeMs::new(time),
            rate,
            p99_ms,
            age_ms: 0.0,
            problems: 0.0,
        };
        let points = [
            (20, Some(4.0), Some(9.0)),
            (25, None, None),
            (29, Some(8.0), Some(1.0)),
            (30, Some(99.0), None),
        ];
        let history = History { points: points.map(point).into(), ..History::default() };
        let bars = history.bars(TimeMs::new(30), 10, 2);
        assert!(bars[0].1.is_none());
        assert_eq!(bars[1].1.map(|it| (it.rate, it.p99_ms)), Some((Some(6.0), Some(9.0))));
    }
}
