//! The SDK reads a [`World`] through a router in this process. That router answers with the code and
//! the store of marks that a node uses, and counts the blocks that it reads.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tempfile::TempDir;
use tributary_client::{
    AccountId, Balance, BlockHeight, ChainId, Client, ClientConfig, Credentials, Movement,
    MovementSums, TimeMs,
};
use tributary_host::config::Limits;
use tributary_host::reading::{BlockReader, History, Marker, Marks};
use tributary_storage::MarkStore;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Handler, Identity, Listener, Role, UnixSockets};
use tributary_wire::history::HistoryEnd;
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::{RouterReply, RouterRequest};

use super::world::{BANK, HOUR_MS, World};

pub const PAGE_ENTRIES: usize = 100;

pub struct Reader {
    pub client: Client,
    pub router: Arc<Router>,
    _listener: Listener,
    _directory: TempDir,
}

pub struct Router {
    pub world: World,
    /// Whether it refuses what the releases 0.1 and 0.2 do not know.
    pub is_released: AtomicBool,
    marks: Arc<Marks>,
    blocks: Mutex<BTreeMap<ChainId, Arc<BlockReader>>>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Statement {
    pub balances: [Balance; 2],
    pub sums: MovementSums,
    pub movements: Vec<(Movement, Balance)>,
}

impl Reader {
    /// No block is marked yet.
    pub async fn of(world: World) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let marks = Arc::new(Marks::new(MarkStore::new(directory.path().join("marks"))));
        let (genesis, (is_released, blocks)) = (world.genesis.clone(), Default::default());
        let router = Arc::new(Router { world, is_released, marks, blocks });
        let authority = CertificateAuthority::create("test", 1).expect("a CA");
        let issue = |role| {
            let issued = authority.issue(&Identity { role, name: "test".to_owned() }, 1);
            let (ca, issued) = (authority.certificate_pem(), issued.expect("issued"));
            Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem).expect("valid")
        };
        let (loopback, own) = (([127, 0, 0, 1], 0).into(), issue(Role::Router(BANK)));
        let listener = Listener::bind(loopback, &own, UnixSockets::On, Arc::clone(&router));
        let listener = listener.expect("a free port");
        let config = ClientConfig {
            routers: vec![listener.local_addr().expect("an address")],
            named_routers: Vec::new(),
            observer: None,
            credentials: issue(Role::Institution(BANK)),
            genesis,
            signing_key: None,
            signing_device: None,
            placement: Vec::new(),
            deadline: Duration::from_secs(60),
        };
        let client = Client::connect(config).await.expect("connected");
        Self { client, router, _listener: listener, _directory: directory }
    }

    /// Marks this share of each chain's blocks, with a new marker as after a restart.
    pub fn mark(&self, percent: u64) {
        for (chain, ledger) in &self.router.world.ledgers {
            let last = BlockHeight::new(ledger.header().height.get() * percent / 100);
            let mut marker =
                Marker::new(Arc::clone(&self.router.marks), self.router.blocks(*chain));
            loop {
                let progress = marker.step(last).expect("marked");
                assert!(!progress.lacks_block);
                if progress.marked >= last {
                    break;
                }
            }
        }
    }

    /// The last hour, and one near the beginning that is no hour of the clock.
    pub fn hours(&self) -> [Range<TimeMs>; 2] {
        let world = &self.router.world;
        let starts = [world.now.minus_ms(HOUR_MS - 1), world.genesis.created.plus_ms(HOUR_MS / 3)];
        starts.map(|start| start..start.plus_ms(HOUR_MS))
    }

    pub async fn statement(&self, merchant: AccountId, period: Range<TimeMs>) -> Statement {
        let mut statement = self.client.statement(merchant, period).await.expect("a statement");
        let mut movements = Vec::new();
        while let Some(movement) = statement.next().await.expect("a movement") {
            movements.push(movement);
        }
        assert_eq!(statement.count, movements.len() as u64);
        let balances = [statement.opening, statement.closing];
        Statement { balances, sums: statement.sums, movements }
    }

    /// The blocks that are read for a period's first page, and the page's length.
    pub async fn page_cost(&self, account: AccountId, period: &Range<TimeMs>) -> (u64, usize) {
        self.take_count();
        let page = self.client.payment_page(account, None, period, PAGE_ENTRIES, &|_| true).await;
        (self.take_count(), page.expect("a page").entries.len())
    }

    /// The blocks that are read for a statement, and the number of its movements.
    pub async fn statement_cost(
        &self,
        merchant: AccountId,
        period: &Range<TimeMs>,
    ) -> (u64, usize) {
        self.take_count();
        let statement = self.statement(merchant, period.clone()).await;
        (self.take_count(), statement.movements.len())
    }

    /// The blocks that were read since the last call. It empties their caches.
    pub fn take_count(&self) -> u64 {
        let readers = std::mem::take(&mut *self.router.blocks.lock().expect("no panic"));
        readers.values().map(|it| it.decoded()).sum()
    }
}

impl Router {
    fn blocks(&self, chain: ChainId) -> Arc<BlockReader> {
        let (store, cached) = (self.world.blocks.clone(), Limits::default().cached_payments_max);
        let mut readers = self.blocks.lock().expect("no panic");
        let new = || Arc::new(BlockReader::new(chain, store, cached));
        Arc::clone(readers.entry(chain).or_insert_with(new))
    }

    fn answer(&self, chain: ChainId, query: Query) -> Result<Answer, String> {
        let (ledger, reader) = (&self.world.ledgers[&chain], &self.blocks(chain));
        let (last, time) = (ledger.header().height, ledger.header().time);
        let of = |account| {
            let newest = ledger.last_position(&account);
            History { reader, marks: &self.marks, account, newest, last }
        };
        let is_new = !self.is_released.load(Ordering::Relaxed);
        let value = match query {
            Query::Settlement => AnswerValue::Settlement(ledger.settlement_status()),
            Query::Channels => AnswerValue::Channels(ledger.channel_status()),
            Query::Merchant(account) => AnswerValue::Merchant(ledger.merchant(&account)),
            Query::CreditLines(accounts) => AnswerValue::CreditLines(
                accounts.iter().map(|it| ledger.credit_line(*it)).collect(),
            ),
            Query::History { account, before, limit } => AnswerValue::History(
                of(account)
                    .page(TimeMs::new(0), before.map(HistoryEnd::Entry), limit)
                    .expect("read"),
            ),
            Query::HistoryWithin { account, since, end, limit } if is_new => {
                AnswerValue::History(of(account).page(since, Some(end), limit).expect("read"))
            }
            Query::Totals { merchant, times, last } if is_new => {
                AnswerValue::Totals(of(merchant).totals(&times, last, &|| true).expect("read"))
            }
            _ => return Err("malformed message".to_owned()),
        };
        Ok(Answer { chain, height: last, time, value })
    }
}

impl Handler for Router {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, payload: Bytes) -> Result<Vec<u8>, String> {
        let reply = match tributary_wire::decode(&payload).map_err(|error| error.to_string())? {
            RouterRequest::Hello => {
                RouterReply::Hello { cluster: self.world.genesis.hash(), routes: None }
            }
            RouterRequest::Query { chain, query } => {
                RouterReply::Answer(Box::new(self.answer(chain, query)?))
            }
            _ => return Err("this router only reads".to_owned()),
        };
        Ok(tributary_wire::encode(&reply))
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a client sends no messages".to_owned())
    }
}
