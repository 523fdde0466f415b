//! Shops that use keys, holds, splits and refunds during the faults, once the rules allow that.
//!
//! Two front-ends send every step at once, each under new ids, until both have a final answer. Only
//! keys and the refunded sums keep them from paying twice. Every checkout costs its customer the
//! same, so the final balances show whether a step was lost or doubled.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tributary_client::{
    AccountId, Amount, AssetId, Client, FloatPolicy, Key, Leg, OutcomeCode, PayError, Payment,
    PaymentDraft, PaymentId, Request, new_payment_id,
};

use crate::history::FromFuture;
use crate::workload::Log;

const CUSTOMERS: usize = 3;
const OPENING: u128 = 1_000_000_000;
const HELD: u128 = 1_000;
const CAPTURED: u128 = 600;
/// Two of these would exceed the capture.
const REFUNDED: u128 = 400;
/// The legs of the split.
const PRICE: u128 = 90;
const FEE: u128 = 10;
/// The payment that each shop takes under the first rules, and refunds under the newest.
const EARLY: u128 = 70;
/// Short, so that many attempts end with an unknown outcome.
const ATTEMPT: Duration = Duration::from_secs(1);
/// Each further attempt of a step has twice as long, up to this. A repetition takes several round trips, which
/// on a busy machine never fit into the time of the first.
const ATTEMPT_MAX: Duration = Duration::from_secs(16);
const PAUSE: Duration = Duration::from_millis(50);
const BETWEEN_CHECKOUTS: Duration = Duration::from_millis(100);
/// Longer than any fault lasts.
const STEP_WITHIN: Duration = Duration::from_secs(300);

/// The id that was executed, or the refusal.
type Decision = Result<PaymentId, OutcomeCode>;

struct Shop {
    front_ends: [Client; 2],
    asset: AssetId,
    customer: AccountId,
    merchant: AccountId,
    platform: AccountId,
    log: Arc<Log>,
}

/// Opens the accounts and starts the shops. Each returns its number of checkouts, or a violation.
pub async fn start(clients: &[Client], log: &Arc<Log>) -> Result<JoinSet<Result<u128>>> {
    let (client, mut shops) = (&clients[0], JoinSet::new());
    let asset = client.genesis().assets[0].id;
    let open = async |name: String| {
        let name = name.parse()?;
        client
            .admin()
            .apply(client.admin().merchant_opening(&name, asset, FloatPolicy::default()))
            .await?;
        anyhow::Ok(client.place_merchant(&name, asset))
    };
    for number in 0..CUSTOMERS {
        let name = format!("buyer-{number}").parse()?;
        client.admin().apply(client.admin().account_opening(&name, asset, None)).await?;
        let customer = client.place_user(&name, asset);
        let issuer = client.issuer_of(customer, asset);
        client.send(PaymentDraft::between(issuer, customer, Amount::new(OPENING), asset)).await?;
        let shop = Shop {
            front_ends: [0, 1].map(|index| clients[index].clone()),
            asset,
            customer,
            merchant: open(format!("store-{number}")).await?,
            platform: open(format!("platform-{number}")).await?,
            log: Arc::clone(log),
        };
        let early = PaymentDraft::between(customer, shop.merchant, Amount::new(EARLY), asset);
        shops.spawn(shop.run(client.send(early).await?.id));
    }
    Ok(shops)
}

impl Shop {
    async fn run(self, early: PaymentId) -> Result<u128> {
        while self.log.upgraded().is_none() {
            sleep(PAUSE).await;
        }
        self.refund_once(early, EARLY, "early").await.context("the first refund")?;
        let mut count = 0;
        while count == 0 || !self.log.is_over() {
            self.checkout(count).await.with_context(|| format!("checkout {count}"))?;
            count += 1;
            self.log.pause(BETWEEN_CHECKOUTS).await;
        }
        let client = self.front_ends[0].with_deadline(STEP_WITHIN);
        client.wait_until_settled().await?;
        let shares = [(self.merchant, CAPTURED - REFUNDED + PRICE), (self.platform, FEE)];
        for (merchant, share) in shares {
            let found = client.settled_merchant(merchant).await?.context("no merchant")?.value;
            ensure!(found.balance == Amount::new(count * share).into(), "{count} times: {found:?}");
        }
        let left = Amount::new(OPENING - count * (shares[0].1 + shares[1].1));
        let found = client.holds(self.customer, None).await?.context("no customer")?.value;
        ensure!(found.held.is_zero() && found.available == left.into(), "{count} times: {found:?}");
        Ok(count)
    }

    async fn checkout(&self, number: u128) -> Result<()> {
        let key = |step: &str| Key::new(&format!("{number} {step}"));
        let draft = |minor| {
            PaymentDraft::between(self.customer, self.merchant, Amount::new(minor), self.asset)
        };
        let hold = Request::hold(&draft(HELD), Duration::from_secs(86_400));
        let hold = Payment { id: self.once(&hold, key("hold")?).await?, ..*hold.payment() };
        let capture = Request::capture(&hold, Amount::new(CAPTURED));
        let paid = self.once(&capture, key("capture")?).await?;
        self.once(&Request::void(&hold), key("void")?).await?;
        let fee = vec![Leg { merchant: self.platform, amount: Amount::new(FEE) }];
        self.once(&Request::split(&draft(PRICE), fee), key("split")?).await?;
        self.refund_once(paid, REFUNDED, &number.to_string()).await
    }

    /// Two refunds race, of which the payment allows only one.
    async fn refund_once(&self, paid: PaymentId, amount: u128, name: &str) -> Result<()> {
        let key = |step: &str| Key::new(&format!("{name} {step}"));
        let found = self.front_ends[0].with_deadline(STEP_WITHIN).refundable(paid, None).await?;
        let refund = found.refund(Amount::new(amount), None);
        match self.race(&refund, [key("refund")?, key("rival refund")?]).await? {
            [Ok(_), Err(OutcomeCode::RefundExceedsPayment)]
            | [Err(OutcomeCode::RefundExceedsPayment), Ok(_)] => Ok(()),
            other => bail!("exactly one refund of {paid} must be paid: {other:?}"),
        }
    }

    async fn once(&self, instruction: &Request, key: Key) -> Result<PaymentId> {
        match self.race(instruction, [key; 2]).await? {
            [Ok(first), Ok(second)] if first == second => Ok(first),
            other => bail!("one key must execute once: {other:?} for {instruction:?}"),
        }
    }

    async fn race(&self, instruction: &Request, keys: [Key; 2]) -> Result<[Decision; 2]> {
        let side = |index: usize| {
            decide(
                &self.front_ends[index],
                self.customer,
                instruction.clone().with_key(keys[index]),
                &self.log,
            )
        };
        Ok(tokio::try_join!(side(0), side(1))?.into())
    }
}

async fn decide(
    client: &Client,
    customer: AccountId,
    instruction: Request,
    log: &Log,
) -> Result<Decision> {
    let (begin, mut attempt) = (Instant::now(), ATTEMPT);
    loop {
        let (id, invoked) = (new_payment_id(), log.now());
        match client.with_deadline(attempt).send(instruction.clone().with_id(id)).await {
            Ok(done) => return Ok(Ok(done.id)),
            Err(PayError::Refused { code, .. }) => return Ok(Err(code)),
            Err(error) if begin.elapsed() > STEP_WITHIN => return Err(error.into()),
            // The key stays free. The checker decides whether the chain's time could stand still.
            Err(PayError::NotAccepted { outcome: Some(outcome), .. })
                if outcome.receipt.code == OutcomeCode::FromFuture =>
            {
                let (chain, completed) = (outcome.chain.get(), log.now());
                log.history().from_future.push(FromFuture { id, chain, invoked, completed });
            }
            // Under BFT that refusal is not final.
            Err(PayError::Unknown { reason, .. })
                if reason.contains(OutcomeCode::FromFuture.as_str()) =>
            {
                let (chain, completed) = (client.chain_of(customer).get(), log.now());
                log.history().from_future.push(FromFuture { id, chain, invoked, completed });
            }
            Err(_) => attempt = ATTEMPT_MAX.min(attempt * 2),
        }
        sleep(PAUSE).await;
    }
}
