//! Two institutions, a merchant and an auditor read their own and foreign things during the faults,
//! and try to write what they may not. Each attempt is a [`Probe`] in the history.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, bail};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tributary_client::{
    AccountId, AccountStatus, Amount, AskError, Client, FloatPolicy, ItemError, OperationError,
    OutcomeCode, PaymentDraft, ResultWithCause, TimeMs, new_payment_id, status_change,
};

use crate::cluster::Cluster;
use crate::history::{Answer, Kind, Probe, Reply, Right};
use crate::holders::{self, OwnRouter, TopologyCopy};
use crate::workload::{Log, Parties};

/// A probe is given up after this time.
pub const DEADLINE: Duration = Duration::from_secs(3);
/// Pause between two probes of a reader.
pub const INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reader {
    /// The institution of the payers and their merchants.
    FirstInstitution,
    SecondInstitution,
    /// The first merchant of the payers.
    Merchant,
    Auditor,
}

/// What a reader asks about a [`Purchase`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Request {
    Account,
    History,
    BalanceProof,
    Merchant,
    Payment,
    PaymentProof,
    /// A further payment between the same accounts.
    Pay,
    /// Sets the status that the merchant has already.
    SetStatus,
}

const REQUESTS: [Request; 8] = [
    Request::Account,
    Request::History,
    Request::BalanceProof,
    Request::Merchant,
    Request::Payment,
    Request::PaymentProof,
    Request::Pay,
    Request::SetStatus,
];

/// A committed payment between a customer and a merchant of one institution.
#[derive(Clone, Copy)]
struct Purchase {
    draft: PaymentDraft,
    institution: Reader,
}

#[derive(Clone)]
struct Prober {
    reader: Reader,
    client: Client,
    parties: Parties,
    /// One of each institution. The payers add further ones.
    purchases: [Purchase; 2],
    log: Arc<Log>,
}

pub struct Rights {
    probers: Vec<Prober>,
    tasks: JoinSet<Result<()>>,
    _routers: [OwnRouter; 2],
}

impl Rights {
    /// Sets the readers up, and lets them work until the clients stop.
    pub async fn start(
        cluster: &Cluster,
        first: &Client,
        parties: &Parties,
        log: &Arc<Log>,
        seed: u64,
    ) -> Result<Self> {
        let (second_router, second_copy) = OwnRouter::of_institution(cluster)?;
        let (auditor_router, auditor_copy) = OwnRouter::of_auditor(cluster)?;
        let merchant = format!("merchant {}", parties.merchants[0]);
        let merchant = holders::issue(cluster, &merchant, "merchant")?;
        let second = holders::connect(&second_router.folder).await?;
        let purchases = [
            Purchase::make(first, Reader::FirstInstitution).await?,
            Purchase::make(&second, Reader::SecondInstitution).await?,
        ];
        let readers = [
            (Reader::FirstInstitution, first.clone()),
            (Reader::SecondInstitution, second),
            (Reader::Merchant, holders::connect(&merchant).await?),
            (Reader::Auditor, holders::connect(&auditor_router.folder).await?),
        ];
        let probers = Vec::from(readers.map(|(reader, client)| Prober {
            reader,
            client: client.with_deadline(DEADLINE),
            parties: parties.clone(),
            purchases,
            log: Arc::clone(log),
        }));
        let (mut tasks, mut random) = (JoinSet::new(), SmallRng::seed_from_u64(seed));
        for prober in &probers {
            tasks.spawn(prober.clone().run(SmallRng::from_rng(&mut random)));
        }
        tasks.spawn(copy_topology([second_copy, auditor_copy]));
        Ok(Self { probers, tasks, _routers: [second_router, auditor_router] })
    }

    /// After the faults, every reader makes every request once more, and must get a reply.
    pub async fn finish(&mut self, deadline: Duration) -> Result<()> {
        while let Some(ended) = self.tasks.try_join_next() {
            ended??;
        }
        for prober in &mut self.probers {
            prober.client = prober.client.with_deadline(deadline);
            for purchase in prober.purchases {
                for request in REQUESTS {
                    if let Some(Reply::Unanswered(why)) = prober.probe(request, &purchase).await {
                        bail!("violated: {request:?} of {:?} gets no reply: {why}", prober.reader);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Never ends without an error: the operator finishes its last order after the clients have stopped.
async fn copy_topology(copies: [TopologyCopy; 2]) -> Result<()> {
    loop {
        copies.iter().try_for_each(TopologyCopy::refresh)?;
        sleep(INTERVAL).await;
    }
}

impl Purchase {
    async fn make(client: &Client, institution: Reader) -> Result<Self> {
        let (asset, amount) = (client.genesis().assets[0].id, Amount::new(1));
        let (customer, merchant) = ("guest".parse()?, "kiosk".parse()?);
        client.admin().apply(client.admin().account_opening(&customer, asset, None)).await?;
        client
            .admin()
            .apply(client.admin().merchant_opening(&merchant, asset, FloatPolicy::default()))
            .await?;
        let (customer, merchant) =
            (client.place_user(&customer, asset), client.place_merchant(&merchant, asset));
        let issuer = client.issuer_of(customer, asset);
        client.send(PaymentDraft::between(issuer, customer, amount, asset)).await?;
        let draft = PaymentDraft::between(customer, merchant, amount, asset);
        client.send(draft).await?;
        Ok(Self { draft, institution })
    }
}

impl Prober {
    async fn run(self, mut random: SmallRng) -> Result<()> {
        while !self.log.is_over() {
            let request = REQUESTS[random.random_range(0..REQUESTS.len())];
            let purchase = self.purchase(&mut random);
            self.probe(request, &purchase).await;
            self.log.pause(INTERVAL).await;
        }
        Ok(())
    }

    /// Mostly a payment of the payers, of any age.
    fn purchase(&self, random: &mut SmallRng) -> Purchase {
        let history = self.log.history();
        let paid = history
            .submissions
            .choose(random)
            .filter(|one| one.kind == Kind::Payment && matches!(one.answer, Answer::Committed(_)));
        match paid.filter(|_| random.random_ratio(2, 3)) {
            Some(one) => Purchase { draft: self.parties.draft(one), ..self.purchases[0] },
            None => self.purchases[1],
        }
    }

    /// `None` for a write that the reader may make.
    fn right(&self, request: Request, purchase: &Purchase) -> Option<Right> {
        let is_own_institution = self.reader == purchase.institution;
        let is_own_merchant = purchase.draft.payment().credit == self.parties.merchants[0];
        Some(match (self.reader, request) {
            (_, Request::Pay | Request::SetStatus) if is_own_institution => return None,
            (_, Request::Pay | Request::SetStatus) => Right::ForeignWrite,
            (Reader::Auditor, _) => Right::OwnRead,
            (Reader::Merchant, Request::Merchant | Request::Payment | Request::PaymentProof)
                if is_own_merchant =>
            {
                Right::OwnRead
            }
            (Reader::Merchant, _) => Right::ForeignRead,
            _ if is_own_institution => Right::OwnRead,
            _ if self.log.upgraded().is_some() => Right::ForeignRead,
            _ => Right::ReadBeforeUpgrade,
        })
    }

    /// `None` for a write that the reader may make, which is not tried.
    async fn probe(&self, request: Request, purchase: &Purchase) -> Option<Reply> {
        let mut right = self.right(request, purchase)?;
        let (client, payment) = (&self.client, purchase.draft.payment());
        let (id, customer, merchant) = (payment.id, payment.debit, payment.credit);
        let (invoked, always) = (self.log.now(), TimeMs::new(0)..TimeMs::new(u64::MAX));
        let reply = match request {
            Request::Account => found(client.account(customer).await),
            Request::History => {
                found(client.account_history(customer, &always, 1).await.map(|mut it| it.pop()))
            }
            Request::BalanceProof => found(client.prove_balance(customer).await),
            Request::Merchant => read_merchant(client, merchant).await,
            Request::Payment => found(client.payment(id).await.map(|report| report.payment)),
            Request::PaymentProof => found(client.prove_payment(id).await),
            Request::Pay => {
                let drafts = [purchase.draft.with_id(new_payment_id())];
                paid(client.submit_with_causes(&drafts).await.remove(0))
            }
            Request::SetStatus => {
                applied(client.admin().apply(status_change(merchant, AccountStatus::Open)).await)
            }
        };
        let what = format!("{:?}: {request:?} of {id}, {customer} to {merchant}", self.reader);
        if right == Right::ReadBeforeUpgrade && self.log.has_upgrade_begun.load(Ordering::SeqCst) {
            right = Right::ReadDuringUpgrade;
        }
        self.log.history().probes.push(Probe { what, right, invoked, reply: reply.clone() });
        Some(reply)
    }
}

pub async fn read_merchant(client: &Client, merchant: AccountId) -> Reply {
    found(client.merchant(merchant).await)
}

pub fn found<T>(result: Result<Option<T>, AskError>) -> Reply {
    match result {
        Ok(Some(_)) => Reply::Answered,
        Ok(None) => Reply::Absent,
        Err(AskError::Denied(reason)) => Reply::Denied(reason),
        Err(error) => Reply::Unanswered(error.to_string()),
    }
}

fn paid(result: ResultWithCause) -> Reply {
    match result {
        Ok(outcome) => with_code(outcome.receipt.code),
        Err(failure) => failure.code().map_or_else(|| without_code(failure.error), with_code),
    }
}

fn applied(result: Result<(), OperationError>) -> Reply {
    match result {
        Ok(()) | Err(OperationError::NotAnnounced(_)) => Reply::Answered,
        Err(OperationError::NoOutcome(error)) => without_code(error),
        Err(error) => error.code().map_or_else(|| Reply::Unanswered(error.to_string()), with_code),
    }
}

fn with_code(code: OutcomeCode) -> Reply {
    match code {
        OutcomeCode::Unauthorized => Reply::Denied(code.to_string()),
        _ => Reply::Answered,
    }
}

fn without_code(error: ItemError) -> Reply {
    match error {
        ItemError::Refused(reason) => Reply::Denied(reason),
        error => Reply::Unanswered(error.to_string()),
    }
}
