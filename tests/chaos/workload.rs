//! The clients: payers, which pay and get refunds, and readers. All of them record their requests
//! and the replies.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::JoinSet;
use tributary_client::{
    AccountId, Amount, AskError, AssetId, BlockHeight, ChainId, Client, FloatPolicy, ItemResult,
    Outcome, OutcomeCode, PaymentDraft, PaymentKind, Position,
};

use crate::history::{
    Answer, FromFuture, History, Kind, Micros, PAID, Place, Probe, Read, Right, Subject, Submission,
};
use crate::rights::found;

/// Number of payers. Each has one request in flight.
const PAYERS: usize = 12;
/// Number of merchants. There are few, so that each is paid by many payers.
const MERCHANTS: usize = 3;
/// Most payments of one request.
const REQUEST_PAYMENTS_MAX: usize = 6;
/// Money that each payer gets at the beginning, in minor units.
const OPENING: u128 = 1_000_000_000;
/// Largest amount of one payment, in minor units.
const AMOUNT_MAX: u128 = 500;
/// The float of a merchant on each chain, in minor units.
const FLOAT: u128 = 2_000;
/// Share of items that are refunds, and share that repeat an earlier item.
const REFUND_PERCENT: u32 = 15;
const REPEAT_PERCENT: u32 = 5;
/// Older items are not repeated, because their ids may have expired.
const REPEAT_AFTER_MAX: Duration = Duration::from_secs(60);
/// A client gives up a request after this time.
const DEADLINE: Duration = Duration::from_secs(15);
/// Pause between two requests of a payer, in milliseconds.
const THINKING_MS: std::ops::Range<u64> = 10..150;
/// Pause between two reads of a reader, in milliseconds.
const READ_INTERVAL_MS: u64 = 80;

/// The accounts of the workload.
#[derive(Debug, Clone)]
pub struct Parties {
    pub payers: Vec<AccountId>,
    pub merchants: Vec<AccountId>,
    asset: AssetId,
}

impl Parties {
    /// Opens the accounts and merchants, and issues money to the payers.
    pub async fn open(client: &Client) -> Result<Self> {
        let asset = client.asset("GBP".parse()?).context("the cluster has GBP")?.id;
        let float = FloatPolicy { target: Amount::new(FLOAT), low_mark: Amount::new(FLOAT / 2) };
        let mut merchants = Vec::new();
        for number in 0..MERCHANTS {
            let name = format!("shop{number}").parse()?;
            client.admin().apply(client.admin().merchant_opening(&name, asset, float)).await?;
            merchants.push(client.place_merchant(&name, asset));
        }
        let mut payers = Vec::new();
        for number in 0..PAYERS {
            let name = format!("payer{number}").parse()?;
            client.admin().apply(client.admin().account_opening(&name, asset, None)).await?;
            payers.push(client.place_user(&name, asset));
        }
        let issue = |payer: &AccountId| {
            let issuer = client.issuer_of(*payer, asset);
            PaymentDraft::new(PaymentKind::Issue, issuer, *payer, Amount::new(OPENING), asset)
        };
        let drafts: Vec<_> = payers.iter().map(issue).collect();
        for result in client.submit(&drafts).await {
            ensure!(
                result?.receipt.code == OutcomeCode::Committed,
                "the opening money of a payer was refused"
            );
        }
        Ok(Self { payers, merchants, asset })
    }

    pub const fn opening() -> u128 {
        OPENING
    }

    /// The payment or refund of a submission.
    pub fn draft(&self, one: &Submission) -> PaymentDraft {
        let (payer, merchant) = (self.payers[one.payer], self.merchants[one.merchant]);
        let (kind, debit, credit) = match one.kind {
            Kind::Payment => (PaymentKind::Payment, payer, merchant),
            Kind::Refund => (PaymentKind::Refund, merchant, payer),
        };
        PaymentDraft::new(kind, debit, credit, Amount::new(one.amount), self.asset).with_id(one.id)
    }
}

/// Records the requests and replies of all clients.
#[derive(Debug)]
pub struct Log {
    begin: Instant,
    /// The pauses of the clients are so many times as long.
    calm: u32,
    requests: AtomicU64,
    history: Mutex<History>,
    /// When every chain had the newest rules.
    upgraded: OnceLock<Micros>,
    /// From then on, some chains may have the newest rules.
    pub has_upgrade_begun: AtomicBool,
    /// Tells the clients to stop.
    pub stop: AtomicBool,
}

impl Log {
    pub fn new(calm: u32) -> Self {
        Self {
            begin: Instant::now(),
            calm,
            requests: AtomicU64::new(0),
            history: Mutex::default(),
            upgraded: OnceLock::new(),
            has_upgrade_begun: AtomicBool::new(false),
            stop: AtomicBool::new(false),
        }
    }

    pub fn now(&self) -> Micros {
        Micros::try_from(self.begin.elapsed().as_micros()).unwrap_or(Micros::MAX)
    }

    /// Waits between two requests of a client.
    pub async fn pause(&self, usual: Duration) {
        tokio::time::sleep(usual * self.calm).await;
    }

    pub fn is_over(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    pub fn set_upgraded(&self, at: Micros) {
        self.upgraded.get_or_init(|| at);
    }

    pub fn upgraded(&self) -> Option<Micros> {
        self.upgraded.get().copied()
    }

    pub fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Prints a line with the time.
    pub fn note(&self, what: &str, line: &str) {
        println!("{:>6.1} s  {what}: {line}", Duration::from_micros(self.now()).as_secs_f64());
    }

    fn add(&self, submissions: Vec<Submission>, reads: Vec<Read>) {
        let mut history = self.history();
        history.submissions.extend(submissions);
        history.reads.extend(reads);
    }
}

pub fn start(clients: &[Client], parties: &Parties, log: &Arc<Log>, seed: u64) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    let client = |number: usize| clients[number % clients.len()].with_deadline(DEADLINE);
    for payer in 0..parties.payers.len() {
        let random = SmallRng::seed_from_u64(seed.wrapping_add(payer as u64));
        tasks.spawn(pay(client(payer), parties.clone(), payer, Arc::clone(log), random));
    }
    for merchant in 0..parties.merchants.len() {
        for reader in 0..2 {
            let client = client(merchant + reader);
            let account = parties.merchants[merchant];
            tasks.spawn(read(client, Subject::Merchant(merchant), account, Arc::clone(log)));
        }
    }
    for payer in 0..parties.payers.len() {
        let client = client(payer + 1);
        let account = parties.payers[payer];
        tasks.spawn(read(client, Subject::Payer(payer), account, Arc::clone(log)));
    }
    tasks
}

async fn pay(client: Client, parties: Parties, payer: usize, log: Arc<Log>, mut random: SmallRng) {
    let mut earlier: Vec<Submission> = Vec::new();
    while !log.is_over() {
        let request = log.requests.fetch_add(1, Ordering::Relaxed);
        let count = random.random_range(1..=REQUEST_PAYMENTS_MAX);
        let mut items = Vec::new();
        let now = log.now();
        let oldest = u64::try_from(REPEAT_AFTER_MAX.as_micros()).unwrap_or(Micros::MAX);
        earlier.retain(|one| one.invoked + oldest > now);
        for index in 0..count {
            let repeated = random.random_range(0..100) < REPEAT_PERCENT && !earlier.is_empty();
            let item = if repeated {
                earlier[random.random_range(0..earlier.len())].clone()
            } else {
                fresh(payer, parties.merchants.len(), &mut random)
            };
            if items.iter().all(|other: &Submission| other.id != item.id) {
                items.push(Submission { request: (request, index), ..item });
            }
        }
        let drafts: Vec<_> = items.iter().map(|item| parties.draft(item)).collect();
        let invoked = log.now();
        let results = client.submit_with_causes(&drafts).await;
        let completed = log.now();
        for (item, result) in items.iter_mut().zip(results) {
            (item.invoked, item.completed) = (invoked, completed);
            if result.as_ref().is_err_and(|it| it.code() == Some(OutcomeCode::FromFuture)) {
                let (id, chain) = (item.id, client.chain_of(parties.payers[payer]).get());
                log.history().from_future.push(FromFuture { id, chain, invoked, completed });
            }
            item.answer = answer(result.map_err(|it| it.error));
        }
        earlier.extend(items.iter().cloned());
        log.add(items, Vec::new());
        let pause = random.random_range(THINKING_MS);
        log.pause(Duration::from_millis(pause)).await;
    }
}

fn fresh(payer: usize, merchants: usize, random: &mut SmallRng) -> Submission {
    let is_refund = random.random_range(0..100) < REFUND_PERCENT;
    Submission {
        id: tributary_client::new_payment_id(),
        kind: if is_refund { Kind::Refund } else { Kind::Payment },
        payer,
        merchant: random.random_range(0..merchants),
        amount: random.random_range(1..=AMOUNT_MAX),
        request: (0, 0),
        invoked: 0,
        completed: 0,
        answer: Answer::Pending,
    }
}

/// The position of the first outcome. A replay has its own position, and the first one in its
/// `detail`.
fn first_place(outcome: &Outcome) -> Place {
    let first = u64::try_from(outcome.receipt.detail.get()).ok().filter(|_| outcome.receipt.replay);
    let limit = u64::from(Position::INDEX_LIMIT);
    let first = first.and_then(|first| {
        let index = u32::try_from(first % limit).ok()?;
        Position::new(BlockHeight::new(first / limit), index)
    });
    place(outcome.chain, first.unwrap_or(outcome.position))
}

pub fn place(chain: ChainId, position: Position) -> Place {
    (chain.get(), position.height().get(), position.index())
}

pub fn answer(result: ItemResult) -> Answer {
    match result {
        Ok(outcome) => match outcome.receipt.code {
            OutcomeCode::Committed => Answer::Committed(first_place(&outcome)),
            OutcomeCode::FromFuture => Answer::FromFuture(place(outcome.chain, outcome.position)),
            code if code.is_pending() => Answer::Pending,
            code => Answer::Refused(code.to_string()),
        },
        Err(tributary_client::ItemError::Unanswered { last, .. }) => Answer::Unanswered(last),
        Err(error) => Answer::Refused(error.to_string()),
    }
}

async fn read(client: Client, subject: Subject, account: AccountId, log: Arc<Log>) {
    while !log.is_over() {
        let invoked = log.now();
        let totals = match subject {
            Subject::Payer(_) => payer_totals(&client, account).await,
            Subject::Merchant(_) => merchant_totals(&client, account).await,
        };
        match totals {
            Ok(Some(totals)) => {
                let completed = log.now();
                log.add(Vec::new(), vec![Read { subject, invoked, completed, totals }]);
            }
            // No answer proves nothing, but a denial or a missing account is wrong.
            failed => {
                let (what, reply) = (format!("the totals of {subject:?}"), found(failed));
                log.history().probes.push(Probe { what, right: Right::OwnRead, invoked, reply });
            }
        }
        log.pause(Duration::from_millis(READ_INTERVAL_MS)).await;
    }
}

/// Totals by name. `None` if the cluster says that there is no such account.
type Totals = Result<Option<BTreeMap<&'static str, u128>>, AskError>;

async fn payer_totals(client: &Client, account: AccountId) -> Totals {
    let view = client.account(account).await?.map(|found| found.value);
    Ok(view.map(|view| [(PAID, view.debits.get()), ("credits", view.credits.get())].into()))
}

/// A merchant's totals on the HF chain, and the sums of its totals on the user chains.
async fn merchant_totals(client: &Client, account: AccountId) -> Totals {
    let Some(report) = client.merchant(account).await? else { return Ok(None) };
    let merchant = report.merchant.value;
    let sum = |of: fn(&tributary_client::ProxyView) -> Amount| -> u128 {
        report.proxies.iter().map(|proxy| of(&proxy.value).get()).sum()
    };
    let totals = [
        ("HF debits", merchant.debits.get()),
        ("HF credits", merchant.credits.get()),
        ("settled received", merchant.received.get()),
        ("settled refunded", merchant.refunded.get()),
        ("settled payments", u128::from(merchant.payments)),
        (PAID, sum(|proxy| proxy.counters.received)),
        ("refunded", sum(|proxy| proxy.counters.refunded)),
        ("funded", sum(|proxy| proxy.counters.funded)),
        ("swept", sum(|proxy| proxy.counters.swept)),
    ];
    Ok(Some(totals.into()))
}
