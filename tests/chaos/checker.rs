//! The checker finds the violations in a [`History`]. It is a pure function.
//!
//! | rule | meaning |
//! | --- | --- |
//! | `definite` | every submitted id has a final outcome |
//! | `acknowledged` | the reply to a client is the final outcome of the id, at the same position |
//! | `once` | totals and histories contain each committed id exactly once |
//! | `forward` | totals never decrease from one read to a later one |
//! | `current` | a read includes all payments acknowledged before it, and none that were not submitted yet |
//! | `order` | payments of one payer are executed in the order in which they were made |
//! | `home` | a payment is executed by the chain that had its payer at that time |
//! | `time` | no new id is refused as expired, or as from the future unless a validator is away and the clock of another is behind |
//! | `rights` | own reads, and those that old rules allow, are never denied; foreign reads, writes without a right and revoked certificates are never answered |
//! | `status` | while a fault keeps a payer waiting, `tributary status` says that something fails |
//! | `books` | the books of all chains balance |
//! | `enough` | payments were acknowledged, reads answered, every right tested, and faults injected; in a long run, every possible kind |

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

use tributary_client::PaymentId;

use crate::block_time;
use crate::history::{
    Answer, FinalOutcome, History, Kind, Micros, PAID, Place, Probe, Read, Reply, Right, Subject,
    Submission,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The name of the rule.
    pub rule: &'static str,
    pub found: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.found)
    }
}

/// Returns a text for each violation of one rule.
type Rule = fn(&History) -> Vec<String>;

/// Checks every rule.
#[must_use]
pub fn check(history: &History) -> Vec<Violation> {
    let rules: [(&'static str, Rule); 12] = [
        ("definite", definite),
        ("acknowledged", acknowledged),
        ("once", once),
        ("forward", forward),
        ("current", current),
        ("order", order),
        ("home", home),
        ("time", block_time::check),
        ("rights", rights),
        ("status", crate::diagnosis::check),
        ("books", |history| history.books.iter().cloned().collect()),
        ("enough", enough),
    ];
    let violations = rules.iter().flat_map(|(rule, check)| {
        check(history).into_iter().map(|found| Violation { rule, found })
    });
    violations.collect()
}

fn rights(history: &History) -> Vec<String> {
    let is_wrong = |probe: &&Probe| match (probe.right, &probe.reply) {
        (_, Reply::Absent) => true,
        (Right::OwnRead | Right::ReadBeforeUpgrade, reply) => matches!(reply, Reply::Denied(_)),
        (Right::ReadDuringUpgrade, _) => false,
        (Right::ForeignRead | Right::ForeignWrite | Right::Revoked, reply) => {
            *reply == Reply::Answered
        }
    };
    let line = |Probe { what, right, invoked, reply }: &Probe| {
        format!("{right:?} at {invoked} µs was {reply:?}: {what}")
    };
    history.probes.iter().filter(is_wrong).map(line).collect()
}

/// A run without payments, reads or faults would not violate any other rule.
fn enough(history: &History) -> Vec<String> {
    let lacking = [
        (history.payments_acknowledged() == 0, "no payment was acknowledged"),
        (history.reads.is_empty(), "no read was answered"),
        (history.faults_struck() == 0, "no fault struck"),
    ];
    let lacking = lacking.into_iter().filter(|(is_lacking, _)| *is_lacking);
    let missed = history.faults.iter().filter(|fault| fault.is_due && fault.struck == 0);
    let missed = missed.map(|fault| format!("no {} struck in a long run", fault.kind));
    let untested = Right::ALL.into_iter().filter(|(right, _)| {
        !matches!(right, Right::ReadBeforeUpgrade | Right::ReadDuringUpgrade)
            && matches!(history.replies(*right), [0, 0, _])
    });
    let untested = untested.map(|(_, name)| format!("no {name} got a reply"));
    lacking.map(|(_, what)| what.to_owned()).chain(missed).chain(untested).collect()
}

/// The first submission of each id.
fn by_id(history: &History) -> BTreeMap<PaymentId, &Submission> {
    let mut first: BTreeMap<PaymentId, &Submission> = BTreeMap::new();
    for submission in &history.submissions {
        let earliest = first.entry(submission.id).or_insert(submission);
        if submission.invoked < earliest.invoked {
            *earliest = submission;
        }
    }
    first
}

fn committed(history: &History) -> impl Iterator<Item = (&Submission, Place)> {
    by_id(history).into_iter().filter_map(|(id, submission)| {
        match history.final_outcomes.get(&id) {
            Some(FinalOutcome::Committed(place)) => Some((submission, *place)),
            _ => None,
        }
    })
}

fn definite(history: &History) -> Vec<String> {
    let undecided =
        by_id(history).into_keys().filter_map(|id| match history.final_outcomes.get(&id) {
            Some(FinalOutcome::Undecided(why)) => Some(format!("{id}: {why}")),
            None => Some(format!("{id}: there is no outcome")),
            Some(
                FinalOutcome::Committed(_) | FinalOutcome::Refused(_) | FinalOutcome::NeverExecuted,
            ) => None,
        });
    undecided.collect()
}

fn acknowledged(history: &History) -> Vec<String> {
    let mut found = Vec::new();
    for Submission { id, kind, answer, .. } in &history.submissions {
        let final_outcome = history.final_outcomes.get(id);
        let holds = match (answer, final_outcome) {
            // A refund that waited has two positions: where it began to wait, and where it was
            // paid.
            (Answer::Committed(told), Some(FinalOutcome::Committed(place))) => {
                told == place || *kind == Kind::Refund && told.0 == place.0 && told < place
            }
            (Answer::Committed(_), _) | (Answer::Refused(_), Some(FinalOutcome::Committed(_))) => {
                false
            }
            // Block time never goes back, so the id was not executed before.
            (Answer::FromFuture(told), Some(FinalOutcome::Committed(place))) => {
                told.0 != place.0 || told < place
            }
            (Answer::Pending, end) => {
                *kind == Kind::Refund && end != Some(&FinalOutcome::NeverExecuted)
            }
            (Answer::FromFuture(_) | Answer::Refused(_) | Answer::Unanswered(_), _) => true,
        };
        if !holds {
            found.push(format!("{id}: told {answer:?}, in the end {final_outcome:?}"));
        }
    }
    found
}

fn once(history: &History) -> Vec<String> {
    let mut found = Vec::new();
    let mut differs = |what: String, expected: u128, shown: u128| {
        if expected != shown {
            found.push(format!("{what} is {shown}, the committed ids come to {expected}"));
        }
    };
    let committed: Vec<_> = committed(history).map(|(one, _)| one).collect();
    let sum = |wanted: &dyn Fn(&Submission) -> bool| -> u128 {
        committed.iter().filter(|one| wanted(one)).map(|one| one.amount).sum()
    };
    for (number, payer) in history.payers.iter().enumerate() {
        let of = |kind| sum(&|one| one.payer == number && one.kind == kind);
        differs(format!("debits of payer {number}"), of(Kind::Payment), payer.debits);
        let credits = payer.opening + of(Kind::Refund);
        differs(format!("credits of payer {number}"), credits, payer.credits);
    }
    for (number, merchant) in history.merchants.iter().enumerate() {
        let of = |kind| sum(&|one| one.merchant == number && one.kind == kind);
        differs(format!("received by merchant {number}"), of(Kind::Payment), merchant.received);
        differs(format!("refunded by merchant {number}"), of(Kind::Refund), merchant.refunded);
        let count = committed.iter().filter(|one| one.merchant == number).count();
        let shown = u128::from(merchant.payments);
        differs(format!("payments of merchant {number}"), count as u128, shown);
    }
    found.extend(histories(history));
    found
}

/// Each committed id is in its payer's history once, and no other id is.
fn histories(history: &History) -> Vec<String> {
    let mut found = Vec::new();
    let mut expected: BTreeSet<(usize, PaymentId, Place)> =
        committed(history).map(|(one, place)| (one.payer, one.id, place)).collect();
    for (payer, end) in history.payers.iter().enumerate() {
        for &(id, place) in &end.committed {
            if !expected.remove(&(payer, id, place)) {
                found.push(format!(
                    "history of payer {payer}: {id} at {place:?} is unknown or repeated"
                ));
            }
        }
    }
    let missing = expected.iter().map(|(payer, id, place)| {
        format!("{id} was committed at {place:?}, the history of payer {payer} lacks it")
    });
    found.extend(missing);
    found
}

/// The reads of each subject, in the order in which they were sent.
fn reads_by_subject(history: &History) -> BTreeMap<Subject, Vec<&Read>> {
    let mut reads: BTreeMap<Subject, Vec<&Read>> = BTreeMap::new();
    for read in &history.reads {
        reads.entry(read.subject).or_default().push(read);
    }
    reads.values_mut().for_each(|reads| reads.sort_by_key(|read| read.invoked));
    reads
}

fn forward(history: &History) -> Vec<String> {
    let mut found = Vec::new();
    for (subject, reads) in reads_by_subject(history) {
        let mut done = reads.clone();
        done.sort_by_key(|read| read.completed);
        let mut done = done.into_iter().peekable();
        let mut least: BTreeMap<&str, u128> = BTreeMap::new();
        for read in reads {
            while let Some(earlier) = done.next_if(|earlier| earlier.completed < read.invoked) {
                for (name, total) in &earlier.totals {
                    let known = least.entry(name).or_default();
                    *known = (*known).max(*total);
                }
            }
            for (name, total) in &read.totals {
                if let Some(known) = least.get(name).filter(|known| *known > total) {
                    found.push(format!("{name} of {subject:?} went from {known} to {total}"));
                }
            }
        }
    }
    found
}

fn current(history: &History) -> Vec<String> {
    let acknowledged = first_acknowledged(history);
    let (mut told, mut asked) = (Sums::new(), Sums::new());
    for (id, one) in by_id(history).into_iter().filter(|(_, one)| one.kind == Kind::Payment) {
        for subject in [Subject::Payer(one.payer), Subject::Merchant(one.merchant)] {
            asked.entry(subject).or_default().push((one.invoked, one.amount));
            if let Some((at, _)) = acknowledged.get(&id) {
                told.entry(subject).or_default().push((*at, one.amount));
            }
        }
    }
    for sums in [&mut told, &mut asked] {
        sums.values_mut().for_each(|events| add_up(events));
    }
    let mut found = Vec::new();
    for read in &history.reads {
        let Some(&shown) = read.totals.get(PAID) else { continue };
        let subject = read.subject;
        let least = sum_before(&told, subject, read.invoked);
        let most = sum_before(&asked, subject, read.completed.saturating_add(1));
        if !(least..=most).contains(&shown) {
            found.push(format!("{subject:?} showed {shown} paid, must be {least} to {most}"));
        }
    }
    found
}

/// Amounts of each subject by time. After [`add_up`], each is the sum up to that time.
type Sums = BTreeMap<Subject, Vec<(Micros, u128)>>;

fn add_up(events: &mut [(Micros, u128)]) {
    events.sort_unstable();
    let mut sum = 0;
    for (_, amount) in events {
        sum += *amount;
        *amount = sum;
    }
}

fn sum_before(sums: &Sums, subject: Subject, time: Micros) -> u128 {
    let Some(events) = sums.get(&subject) else { return 0 };
    let before = events.partition_point(|(at, _)| *at < time);
    before.checked_sub(1).map_or(0, |last| events[last].1)
}

/// When each committed id was first acknowledged, and its position.
fn first_acknowledged(history: &History) -> BTreeMap<PaymentId, (Micros, Place)> {
    let mut first: BTreeMap<PaymentId, (Micros, Place)> = BTreeMap::new();
    for submission in &history.submissions {
        let Answer::Committed(place) = submission.answer else { continue };
        let told = first.entry(submission.id).or_insert((submission.completed, place));
        told.0 = told.0.min(submission.completed);
    }
    first
}

/// The first and the last stay of its payer in which a payment can have been executed. `told` is
/// when it was first acknowledged.
fn stays_of(
    history: &History,
    one: &Submission,
    told: Micros,
    (chain, ..): Place,
) -> Option<RangeInclusive<usize>> {
    let stays = history.stays[one.payer].iter().enumerate();
    let mut fitting =
        stays.filter(|(_, it)| it.chain == chain && it.from <= told && one.invoked <= it.until);
    let first = fitting.next()?.0;
    Some(first..=fitting.next_back().map_or(first, |(last, _)| last))
}

fn home(history: &History) -> Vec<String> {
    let acknowledged = first_acknowledged(history);
    let astray = committed(history).filter(|(one, place)| {
        let told = acknowledged.get(&one.id).map_or(Micros::MAX, |(told, _)| *told);
        stays_of(history, one, told, *place).is_none()
    });
    let line = |(one, place): (&Submission, Place)| {
        format!("payer {} was not on the chain of {} at {place:?}", one.payer, one.id)
    };
    astray.map(line).collect()
}

/// Heights of different chains cannot be compared. Across chains, [`home`] checks the order.
fn order(history: &History) -> Vec<String> {
    let acknowledged = first_acknowledged(history);
    let mut by_payer: BTreeMap<(usize, u16), Vec<_>> = BTreeMap::new();
    for (id, submission) in by_id(history) {
        if let (Kind::Payment, Some((told, place))) = (submission.kind, acknowledged.get(&id)) {
            let key = (submission.payer, place.0);
            by_payer.entry(key).or_default().push((submission, *told, *place));
        }
    }
    let mut found = within_requests(history);
    for ((payer, _), payments) in by_payer {
        let (mut asked, mut told) = (payments.clone(), payments);
        asked.sort_by_key(|(submission, ..)| submission.invoked);
        told.sort_by_key(|(_, told, _)| *told);
        let mut told = told.into_iter().peekable();
        let mut last: Option<(PaymentId, Place)> = None;
        for (submission, _, place) in asked {
            while let Some((earlier, _, place)) =
                told.next_if(|(_, at, _)| *at < submission.invoked)
            {
                if last.is_none_or(|(_, known)| known < place) {
                    last = Some((earlier.id, place));
                }
            }
            if let Some((before, known)) = last.filter(|(_, known)| *known >= place) {
                let id = submission.id;
                found.push(format!(
                    "payer {payer}: {id} at {place:?} was made after {before} at {known:?}"
                ));
            }
        }
    }
    found
}

/// Payments of one request are executed in order, if the request was answered. Without an answer, a
/// later submission of the same id may have been the one that was executed.
fn within_requests(history: &History) -> Vec<String> {
    let is_answered =
        |one: &Submission| one.kind == Kind::Payment && matches!(one.answer, Answer::Committed(_));
    let mut answered: Vec<_> = committed(history).filter(|(one, _)| is_answered(one)).collect();
    answered.sort_by_key(|(one, _)| (one.payer, one.request));
    let neighbours = answered.windows(2).filter_map(|pair| {
        let [(one, first), (two, second)] = pair else { return None };
        let is_one_request = (one.payer, one.request.0) == (two.payer, two.request.0);
        let stays = |it: &Submission, place| stays_of(history, it, it.completed, place);
        let is_reversed = || match stays(one, *first).zip(stays(two, *second)) {
            Some((earlier, later)) if first.0 != second.0 => earlier.start() > later.end(),
            _ => first.0 == second.0 && first >= second,
        };
        (is_one_request && is_reversed()).then(|| {
            let (payer, one, two) = (one.payer, one.id, two.id);
            format!("payer {payer}: {two} at {second:?} follows {one} at {first:?} in one request")
        })
    });
    neighbours.collect()
}

#[cfg(test)]
#[path = "checker_tests.rs"]
mod tests;
