//! The input of the checker: the requests and replies of the clients, and the final state of the
//! cluster.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use tributary_client::PaymentId;

/// Microseconds since the run began. All clients use the same monotonic clock.
pub type Micros = u64;

/// The position of an outcome: chain, height, and index in the block.
pub type Place = (u16, u64, u32);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// From the payer to the merchant.
    Payment,
    /// From the merchant to the payer.
    Refund,
}

/// One submission of a payment or refund. The same id may be submitted again.
#[derive(Debug, Clone)]
pub struct Submission {
    pub id: PaymentId,
    pub kind: Kind,
    pub payer: usize,
    pub merchant: usize,
    /// In minor units.
    pub amount: u128,
    /// Number of the request, and index in it. The items of a request are executed in order.
    pub request: (u64, usize),
    /// When the request was sent.
    pub invoked: Micros,
    /// When the reply arrived.
    pub completed: Micros,
    pub answer: Answer,
}

/// The reply to a submission.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Committed(Place),
    /// A refund that waits for the merchant's money.
    Pending,
    /// The id is too far ahead of block time. It stays free, so a later submission can execute.
    FromFuture(Place),
    /// No money moved.
    Refused(String),
    /// There was no reply in time. The payment may have been executed.
    Unanswered(String),
}

/// The outcome of an id after the faults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FinalOutcome {
    Committed(Place),
    Refused(String),
    /// The id expired before any chain had seen it.
    NeverExecuted,
    /// There is no final outcome, although the faults have ended.
    Undecided(String),
}

/// The account or merchant that a read is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Payer(usize),
    /// The merchant's totals on all chains.
    Merchant(usize),
}

/// One read. Totals never decrease.
#[derive(Debug, Clone)]
pub struct Read {
    pub subject: Subject,
    /// When the request was sent.
    pub invoked: Micros,
    /// When the reply arrived.
    pub completed: Micros,
    /// Totals by name, [`PAID`] among them.
    pub totals: BTreeMap<&'static str, u128>,
}

/// What the holder of a certificate may expect of a [`Probe`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    OwnRead,
    ForeignRead,
    /// An institution's foreign read, which the old rules allow.
    ReadBeforeUpgrade,
    /// The same while the chains change their rules: one may allow it, and another not.
    ReadDuringUpgrade,
    ForeignWrite,
    /// A read that the certificate could make until it was revoked.
    Revoked,
}

impl Right {
    /// Every kind with its name in the report.
    pub const ALL: [(Self, &'static str); 6] = [
        (Self::OwnRead, "own reads"),
        (Self::ForeignRead, "foreign reads"),
        (Self::ReadBeforeUpgrade, "foreign reads before the upgrade"),
        (Self::ReadDuringUpgrade, "foreign reads during the upgrade"),
        (Self::ForeignWrite, "writes without a right"),
        (Self::Revoked, "reads with a revoked certificate"),
    ];
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    Answered,
    /// The cluster said that there is no such thing. Probes ask only about things that exist.
    Absent,
    Denied(String),
    Unanswered(String),
}

/// A request that tests a right.
#[derive(Debug, Clone)]
pub struct Probe {
    /// Reader, request and subject.
    pub what: String,
    pub right: Right,
    /// When the request was sent.
    pub invoked: Micros,
    pub reply: Reply,
}

/// Sum of all payments from a payer's account, or to a merchant's proxies.
pub const PAID: &str = "paid";

/// A payer's account at the end.
#[derive(Debug, Clone, Default)]
pub struct PayerTotals {
    /// Money that the payer was given at the beginning.
    pub opening: u128,
    pub debits: u128,
    pub credits: u128,
    /// Committed payments and refunds in the account's history.
    pub committed: Vec<(PaymentId, Place)>,
}

/// A time in which a chain may have had a payer. Two stays overlap while the payer moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stay {
    pub chain: u16,
    pub from: Micros,
    pub until: Micros,
}

/// A merchant's totals on the HF chain, after settlement.
#[derive(Debug, Clone, Default)]
pub struct MerchantTotals {
    pub received: u128,
    pub refunded: u128,
    /// Number of payments and refunds.
    pub payments: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultCount {
    /// The name of the fault.
    pub kind: String,
    pub struck: u64,
    /// Whether the run was long enough for this kind to strike.
    pub is_due: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validator {
    pub chain: u16,
    pub node: String,
}

/// It lasts until the next change.
#[derive(Debug, Clone)]
pub struct ClockChange {
    pub at: Micros,
    /// Zero if the clocks are correct or ahead.
    pub behind: Micros,
    /// Those whose clocks are far off.
    pub validators: Vec<Validator>,
}

/// A fault that keeps a validator from being heard by some of its peers.
#[derive(Debug, Clone)]
pub struct Absence {
    pub validator: Validator,
    pub from: Micros,
    pub until: Micros,
    /// Whether it must connect anew afterwards.
    pub ends_connections: bool,
}

/// A chain refused an id as `from_future`.
#[derive(Debug, Clone, Copy)]
pub struct FromFuture {
    pub id: PaymentId,
    pub chain: u16,
    pub invoked: Micros,
    pub completed: Micros,
}

/// One run of `tributary status`.
#[derive(Debug, Clone)]
pub struct Look {
    pub during: Range<Micros>,
    pub has_error: bool,
    /// Of all findings.
    pub subjects: Vec<String>,
}

impl Look {
    /// `status` must know of an outage that began so long before it ran.
    pub const BEFORE: Micros = 5_000_000;
    /// An outage that ends within this time after it may have been over for the servers.
    pub const AFTER: Micros = 1_000_000;
}

#[derive(Debug, Clone, Default)]
pub struct History {
    /// Those of one id are in the order in which they were made.
    pub submissions: Vec<Submission>,
    pub reads: Vec<Read>,
    pub probes: Vec<Probe>,
    pub final_outcomes: BTreeMap<PaymentId, FinalOutcome>,
    pub payers: Vec<PayerTotals>,
    /// For each payer, in order.
    pub stays: Vec<Vec<Stay>>,
    pub merchants: Vec<MerchantTotals>,
    /// The error, if the books of all chains do not balance.
    pub books: Option<String>,
    /// The kinds of faults that were possible.
    pub faults: Vec<FaultCount>,
    /// Ascending.
    pub clock_changes: Vec<ClockChange>,
    pub absences: Vec<Absence>,
    /// Those that no submission has as its answer: of checkouts, and under BFT, where they are not final.
    pub from_future: Vec<FromFuture>,
    pub looks: Vec<Look>,
    /// The times of complete cuts and lasting faults. Partial loss does not count: it can starve one
    /// connection, which no server sees.
    pub disruptions: Vec<Range<Micros>>,
}

impl History {
    /// Number of payments that were acknowledged as committed.
    pub fn payments_acknowledged(&self) -> usize {
        let is_told = |one: &&Submission| {
            one.kind == Kind::Payment && matches!(one.answer, Answer::Committed(_))
        };
        self.submissions.iter().filter(is_told).count()
    }

    /// The times in which a payer sent requests, and none of them was committed.
    fn waits(&self) -> impl Iterator<Item = Range<Micros>> {
        let mut waiting_since = BTreeMap::new();
        self.submissions.iter().map(move |one| {
            let since = *waiting_since.entry(one.payer).or_insert(one.invoked);
            if matches!(one.answer, Answer::Committed(_)) {
                waiting_since.remove(&one.payer);
            }
            since..one.completed
        })
    }

    pub fn longest_wait(&self) -> Duration {
        Duration::from_micros(self.waits().map(|it| it.end - it.start).max().unwrap_or_default())
    }

    /// The looks around which a fault lasted and a payer waited.
    pub fn looks_in_outages(&self) -> impl Iterator<Item = &Look> {
        self.looks.iter().filter(move |look| {
            let covers = |it: &Range<Micros>| {
                it.start + Look::BEFORE <= look.during.start
                    && look.during.end + Look::AFTER <= it.end
            };
            self.disruptions.iter().any(covers) && self.waits().any(|it| covers(&it))
        })
    }

    /// How many probes of a kind were answered, denied, and neither.
    pub fn replies(&self, right: Right) -> [usize; 3] {
        let mut counts = [0; 3];
        for probe in self.probes.iter().filter(|probe| probe.right == right) {
            counts[match probe.reply {
                Reply::Answered | Reply::Absent => 0,
                Reply::Denied(_) => 1,
                Reply::Unanswered(_) => 2,
            }] += 1;
        }
        counts
    }

    /// Number of faults that struck.
    pub fn faults_struck(&self) -> u64 {
        self.faults.iter().map(|fault| fault.struck).sum()
    }
}
