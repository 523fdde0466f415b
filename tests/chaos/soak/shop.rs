//! A shop that sends the requests of `loadtest --profile checkout`, and keeps every answer.
//!
//! It retries with the same key, through the other gateway, until a request has its final answer.
//! All requests are valid and covered, so a refusal ends the test.

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use ureq::Agent;

use super::receiver::Receiver;
use super::site::{Site, WAIT};
use super::sleep_until;

pub const CUSTOMERS: u32 = 5_000;
pub const MERCHANTS: u32 = 100;
/// The refund period, and the time of a hold. The ledger allows less, but a shop needs some time.
pub const KEPT_SECONDS: u64 = 600;
const DEPOSIT: u64 = 1_000_000_000;
const IN_FLIGHT: usize = 64;
const HOT_PERCENT: u32 = 50;
const HOLD_PERCENT: u32 = 10;
const REFUND_PERCENT: u32 = 2;
/// Of the holds.
const VOID_PERCENT: u32 = 10;
const HOLD_TIME: Duration = Duration::from_secs(1);
const ATTEMPT_TIME: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    Deposit,
    Pay,
    Hold,
    /// Each with the id of the hold or payment.
    Capture(String),
    Void(String),
    Refund(String),
}

#[derive(Debug, Clone)]
pub struct Request {
    pub key: String,
    pub kind: Kind,
    pub customer: u32,
    pub merchant: u32,
    pub amount: u64,
}

/// A request with its final answer. Times count from the start of the load.
#[derive(Debug, Clone)]
pub struct Answer {
    pub request: Request,
    pub id: String,
    pub due: Duration,
    pub sent: Duration,
    pub answered: Duration,
}

/// The answers that later requests can follow up, oldest first.
#[derive(Default)]
struct Open {
    holds: VecDeque<Answer>,
    payments: VecDeque<Answer>,
}

pub struct Shop {
    gateways: [SocketAddr; 2],
    authorization: String,
    open: Mutex<Open>,
}

impl Shop {
    pub fn new(site: &Site) -> Self {
        let authorization = format!("Bearer {}", site.api_key);
        Self { gateways: site.gateways, authorization, open: Mutex::default() }
    }

    /// Creates the webhook and the accounts, and returns the customers' deposits.
    pub fn open(&self, receiver: &Receiver) -> Result<Vec<Answer>> {
        let webhook = json!({"url": format!("http://{}", receiver.address), "batch_size": 1_000});
        self.post(&agent(), 0, ("/v1/webhooks", &webhook), "webhook")?;
        in_parallel(CUSTOMERS, |agent, number| {
            let open = |path: &str, name: String| {
                self.post(agent, number, (path, &json!({"name": name, "currency": "GBP"})), &name)
            };
            if number < MERCHANTS {
                open("/v1/merchants", format!("m{number}"))?;
            }
            open("/v1/customers", format!("c{number}"))?;
            let (key, kind) = (format!("deposit-{number}"), Kind::Deposit);
            let request = Request { key, kind, customer: number, merchant: 0, amount: DEPOSIT };
            let id = text(&self.send(agent, &request)?, "id")?.to_owned();
            let [due, sent, answered] = [Duration::ZERO; 3];
            Ok(Some(Answer { request, id, due, sent, answered }))
        })
    }

    /// Sends `rate` requests a second, however late the answers are.
    pub fn load(
        &self,
        rate: u32,
        begin: Instant,
        length: Duration,
        is_over: &AtomicBool,
    ) -> Result<Vec<Answer>> {
        in_parallel(u32::try_from(length.as_secs() * u64::from(rate))?, |agent, number| {
            let due = Duration::from_secs(number.into()) / rate;
            if !sleep_until(begin + due, is_over) {
                return Ok(None);
            }
            let sent = begin.elapsed();
            let request = self.draw(number, sent);
            let reply = self.send(agent, &request);
            is_over.fetch_or(reply.is_err(), Ordering::Relaxed);
            let id = text(&reply?, "id")?.to_owned();
            let answer = Answer { request, id, due, sent, answered: begin.elapsed() };
            match answer.request.kind {
                Kind::Hold => self.open_answers().holds.push_back(answer.clone()),
                Kind::Pay | Kind::Capture(_) => {
                    self.open_answers().payments.push_back(answer.clone());
                }
                Kind::Deposit | Kind::Void(_) | Kind::Refund(_) => {}
            }
            Ok(Some(answer))
        })
    }

    fn open_answers(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn draw(&self, number: u32, now: Duration) -> Request {
        let (mut random, mut open) = (SmallRng::seed_from_u64(number.into()), self.open_answers());
        // The other half of the refund period is for retries.
        let is_old = |it: &mut Answer| it.sent + Duration::from_secs(KEPT_SECONDS / 2) < now;
        while open.payments.pop_front_if(is_old).is_some() {}
        let (key, share) = (format!("order-{number}"), random.random_range(0..100));
        let is_hold = (REFUND_PERCENT..REFUND_PERCENT + HOLD_PERCENT).contains(&share);
        let place = random.random_range(0..open.payments.len().max(1));
        if share < REFUND_PERCENT
            && let Some(paid) = open.payments.remove(place)
        {
            return Request { key, kind: Kind::Refund(paid.id), ..paid.request };
        }
        if !is_hold && let Some(hold) = open.holds.pop_front_if(|it| it.answered + HOLD_TIME < now)
        {
            let end =
                if random.random_ratio(VOID_PERCENT, 100) { Kind::Void } else { Kind::Capture };
            return Request { key, kind: end(hold.id), ..hold.request };
        }
        let is_hot = random.random_ratio(HOT_PERCENT, 100);
        Request {
            key,
            kind: if is_hold { Kind::Hold } else { Kind::Pay },
            customer: random.random_range(0..CUSTOMERS),
            merchant: if is_hot { 0 } else { random.random_range(1..MERCHANTS) },
            amount: random.random_range(100..5_000),
        }
    }

    /// Returns the final answer, which must have the status and the amount of the request.
    pub fn send(&self, agent: &Agent, request: &Request) -> Result<Value> {
        let (path, body) = request.message();
        let reply = self.post(agent, request.customer, (&path, &body), &request.key)?;
        let is_right = reply["status"] == request.status()
            && text(&reply, "amount")?.parse() == Ok(request.amount);
        ensure!(is_right, "{request:?} has got {reply}");
        Ok(reply)
    }

    pub fn get(&self, agent: &Agent, path: &str) -> Result<Value> {
        let request = agent.get(format!("http://{}{path}", self.gateways[0]));
        let mut response = request.header("authorization", &self.authorization).call()?;
        Ok(serde_json::from_slice(&response.body_mut().read_to_vec()?)?)
    }

    /// `turn` chooses the first gateway.
    fn post(
        &self,
        agent: &Agent,
        turn: u32,
        (path, body): (&str, &Value),
        key: &str,
    ) -> Result<Value> {
        let (deadline, body) = (Instant::now() + WAIT, body.to_string());
        let mut turn = turn as usize;
        loop {
            let request = agent.post(format!("http://{}{path}", self.gateways[turn % 2]));
            let request = request.header("authorization", &self.authorization);
            let request = request.header("idempotency-key", key).content_type("application/json");
            let reply = request.send(&body).and_then(|mut response| {
                Ok((response.status().as_u16(), response.body_mut().read_to_string()?))
            });
            match &reply {
                Ok((200 | 201, text)) => return Ok(serde_json::from_str(text)?),
                Ok((202 | 409 | 429 | 503 | 504, _)) | Err(_) if Instant::now() < deadline => {}
                _ => bail!("{path} with the key {key} and {body} has got {reply:?}"),
            }
            turn += 1;
            std::thread::sleep(RETRY_PAUSE);
        }
    }
}

impl Request {
    fn message(&self) -> (String, Value) {
        let (customer, merchant) = (format!("c{}", self.customer), format!("m{}", self.merchant));
        let with_amount = |mut body: Value| {
            body["amount"] = self.amount.to_string().into();
            body["currency"] = "GBP".into();
            body
        };
        let order = || {
            let metadata = json!({"cart": self.cart(), "channel": "web"});
            let reference = format!("order-{}", self.cart());
            json!({"payer": customer, "payee": merchant, "reference": reference, "metadata": metadata})
        };
        let (path, body) = match &self.kind {
            Kind::Deposit => ("payments".to_owned(), json!({"kind": "issue", "payee": customer})),
            Kind::Pay => ("payments".to_owned(), order()),
            Kind::Hold => {
                let mut hold = order();
                hold["seconds"] = KEPT_SECONDS.into();
                ("holds".to_owned(), hold)
            }
            Kind::Capture(id) => (format!("holds/{id}/captures?customer={customer}"), json!({})),
            Kind::Void(id) => {
                return (format!("/v1/holds/{id}/void?customer={customer}"), json!({}));
            }
            Kind::Refund(id) => {
                ("refunds".to_owned(), json!({"payment": id, "customer": customer}))
            }
        };
        (format!("/v1/{path}"), with_amount(body))
    }

    /// It has the length of a UUID.
    pub fn cart(&self) -> String {
        format!("{:0>36}", self.key)
    }

    pub const fn status(&self) -> &'static str {
        match self.kind {
            Kind::Hold => "held",
            Kind::Void(_) => "voided",
            _ => "committed",
        }
    }

    /// What the customer's balance gains. Except in a deposit, the merchant's loses as much.
    pub const fn gain(&self) -> i64 {
        match self.kind {
            Kind::Deposit | Kind::Refund(_) => self.amount.cast_signed(),
            Kind::Pay | Kind::Capture(_) => -self.amount.cast_signed(),
            Kind::Hold | Kind::Void(_) => 0,
        }
    }
}

/// Writes the times of every answer, in microseconds.
pub fn save(answers: &[Answer], path: &Path) -> Result<()> {
    let mut text = "key,kind,due,sent,answered\n".to_owned();
    for Answer { request: Request { key, kind, .. }, due, sent, answered, .. } in answers {
        let [due, sent, answered] = [due, sent, answered].map(Duration::as_micros);
        let kind = format!("{kind:?}");
        let kind = kind.split('(').next().unwrap_or(&kind);
        writeln!(text, "{key},{kind},{due},{sent},{answered}")?;
    }
    Ok(fs::write(path, text)?)
}

pub fn agent() -> Agent {
    let config = Agent::config_builder().http_status_as_error(false).proxy(None);
    config.timeout_recv_response(Some(ATTEMPT_TIME)).build().into()
}

pub fn text<'a>(object: &'a Value, field: &str) -> Result<&'a str> {
    object[field].as_str().with_context(|| format!("no {field} in {object}"))
}

/// Does the work for each number below `count`, until it returns `None`.
pub fn in_parallel<T: Send>(
    count: u32,
    work: impl Fn(&Agent, u32) -> Result<Option<T>> + Sync,
) -> Result<Vec<T>> {
    let next = AtomicU32::new(0);
    let worker = || -> Result<Vec<T>> {
        let (agent, numbers) = (agent(), || next.fetch_add(1, Ordering::Relaxed));
        let numbers = std::iter::repeat_with(numbers).take_while(|number| *number < count);
        numbers.map_while(|number| work(&agent, number).transpose()).collect()
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..IN_FLIGHT).map(|_| scope.spawn(worker)).collect();
        let mut results = Vec::new();
        for worker in workers {
            results.extend(worker.join().expect("a worker panicked")?);
        }
        Ok(results)
    })
}

#[cfg(test)]
impl Answer {
    /// A payment that was sent and answered at these milliseconds.
    pub fn sample(sent: u64, answered: u64) -> Self {
        let request =
            Request { key: String::new(), kind: Kind::Pay, customer: 0, merchant: 0, amount: 1 };
        let [sent, answered] = [sent, answered].map(Duration::from_millis);
        Self { request, id: String::new(), due: sent, sent, answered }
    }
}
