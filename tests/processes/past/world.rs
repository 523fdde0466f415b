//! Two user chains and an HF chain, which trade for hours of simulated time. Their blocks are stored
//! in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::certificate::Vote;
use tributary_chain::channel::DELIVERY_BYTES_MAX;
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant};
use tributary_chain::terms::PaymentTerms;
use tributary_chain::{Body, Certificate, ClockReport, Delivery};
use tributary_client::{
    AccountClass, AccountId, Action, Amount, AssetId, Batch, ChainId, Genesis, InstitutionId, Leg,
    Operation, Payment, PaymentId, PaymentKind, Purpose, Reference, SetRules, SigningKey, Slot,
    Terms, TimeMs,
};
use tributary_ledger::Ledger;
use tributary_replica::store::{BlockStore as _, StoredBlock};
use tributary_storage::memory::{MemoryBlocks, MemoryDisk};
use tributary_types::Encode as _;

pub const BANK: InstitutionId = InstitutionId::new(1);
pub const HOUR_MS: u64 = 3_600_000;
const USER_CHAINS: [ChainId; 2] = [ChainId::new(1), ChainId::new(2)];
const HF_CHAIN: ChainId = ChainId::new(3);
const ASSET: AssetId = AssetId::new(1);
const CUSTOMERS: u64 = 50;
/// Beside `busy`, which gets most payments, and `rare`, which gets one in every tenth block.
const SMALL_MERCHANTS: u64 = 8;

/// What each user chain executes.
#[derive(Debug, Clone, Copy)]
pub struct Trade {
    pub hours: u64,
    pub blocks_per_hour: u64,
    pub payments_per_block: u64,
}

pub struct World {
    pub genesis: Genesis,
    pub ledgers: BTreeMap<ChainId, Ledger>,
    pub blocks: Arc<MemoryBlocks>,
    pub now: TimeMs,
    ids: u64,
}

pub fn merchant(name: &str) -> AccountId {
    let (name, slot) = (name.parse().expect("a name"), Slot::new(1).expect("a slot"));
    AccountId::named(AccountClass::Hf, BANK, &name, slot)
}

fn key() -> SigningKey {
    SigningKey::from_seed([1; 32])
}

impl World {
    /// All is settled at the end.
    pub fn after(trade: Trade) -> Self {
        let bank = tributary_testing::institution(BANK, "bank", key().public());
        let validators = |_| vec![key().public()];
        let genesis = tributary_testing::genesis(&USER_CHAINS, HF_CHAIN, validators, vec![bank]);
        let ledger = |chain| (chain, Ledger::genesis(&genesis, chain).expect("a chain"));
        let ledgers = genesis.chains.iter().map(|it| ledger(it.id)).collect();
        let blocks = Arc::new(MemoryDisk::new().blocks());
        let mut world = Self { now: genesis.created, genesis, ledgers, blocks, ids: 0 };
        world.open_accounts();
        for round in 0..trade.hours * trade.blocks_per_hour {
            world.now = world.now.plus_ms(HOUR_MS / trade.blocks_per_hour);
            for chain in USER_CHAINS {
                let batch = world.sales(chain, round, trade.payments_per_block);
                world.execute(chain, Some(batch));
            }
            if round % 4 == 0 {
                let batch = world.banking();
                world.execute(HF_CHAIN, Some(batch));
            }
        }
        for _ in 0..4 {
            world.now = world.now.plus_ms(world.genesis.parameters.settlement_interval_ms);
            world.deliver_all();
        }
        world
    }

    /// Customer 0 of a chain pays in each of its blocks.
    pub fn customer(&self, chain: ChainId, number: u64) -> AccountId {
        let range = self.genesis.routes.user_ranges().iter().find(|it| it.chain == chain);
        let name = format!("c{chain}-{number}").parse().expect("a name");
        AccountId::named(AccountClass::User, BANK, &name, range.expect("a user chain").first)
    }

    fn open_accounts(&mut self) {
        let small = (0..SMALL_MERCHANTS).map(|number| format!("m{number}"));
        let open = small.chain(["busy", "rare"].map(String::from)).map(|name| {
            let float = FloatPolicy { target: Amount::ZERO, low_mark: Amount::ZERO };
            let (account, name) = (merchant(&name), name.parse().expect("a name"));
            Action::OpenMerchant(OpenMerchant { account, name, asset: ASSET, float })
        });
        let batch = self.operations(HF_CHAIN, open.collect());
        self.execute(HF_CHAIN, Some(batch));
        for chain in USER_CHAINS {
            let customers: Vec<_> = (0..CUSTOMERS).map(|it| self.customer(chain, it)).collect();
            let open = |&account| OpenAccount { account, asset: ASSET, owner: None };
            let open = customers.iter().map(open).map(Action::OpenAccount);
            let upgrade = Action::SetRules(SetRules { chain, version: 6, limits: None });
            let mut batch = self.operations(chain, open.chain([upgrade]).collect());
            for customer in customers {
                self.add(&mut batch, AccountId::issuer(BANK, ASSET, chain), customer, 1 << 40);
            }
            self.execute(chain, Some(batch));
        }
    }

    /// Besides payments it has what gives late outcomes, and outcomes that are in no history.
    fn sales(&mut self, chain: ChainId, round: u64, count: u64) -> Batch {
        let (mut batch, busy) = (Batch::empty(chain, BANK), merchant("busy"));
        let (regular, other) = (self.customer(chain, 0), self.customer(chain, 1));
        self.add(&mut batch, regular, merchant("m0"), 300);
        if round.is_multiple_of(3) {
            let legs = vec![Leg { merchant: busy, amount: Amount::new(20) }];
            let terms = Terms::new(None, Purpose::Split(legs));
            batch.terms.push(PaymentTerms { payment: 0, terms });
        }
        for number in 0..count {
            let payer = self.customer(chain, 1 + (round + number) % (CUSTOMERS - 1));
            let small = || merchant(&format!("m{}", (round + number / 8) % SMALL_MERCHANTS));
            let payee = if number % 8 == 0 { small() } else { busy };
            self.add(&mut batch, payer, payee, 100 + u128::from(round % 97 + number));
        }
        match round % 10 {
            0 => self.add(&mut batch, other, merchant("rare"), 5),
            1 => self.add(&mut batch, busy, regular, 7),
            // More than the proxy has, so it waits.
            2 => self.add(&mut batch, busy, other, u128::from(count) * 200),
            3 => self.add(&mut batch, regular, busy, 1 << 50),
            4 => batch.payments.push(batch.payments[2]),
            _ => {
                let abroad = USER_CHAINS[usize::from(chain == USER_CHAINS[0])];
                let payee = self.customer(abroad, 0);
                self.add(&mut batch, regular, payee, 9);
            }
        }
        batch
    }

    fn banking(&mut self) -> Batch {
        let (mut batch, busy) = (Batch::empty(HF_CHAIN, BANK), merchant("busy"));
        let issuer = AccountId::issuer(BANK, ASSET, HF_CHAIN);
        self.add(&mut batch, issuer, busy, 50);
        self.add(&mut batch, busy, merchant("m1"), 11);
        self.add(&mut batch, merchant("m1"), busy, 3);
        self.add(&mut batch, busy, issuer, 13);
        batch
    }

    fn id(&mut self) -> PaymentId {
        self.ids += 1;
        let mut entropy = [0; 10];
        entropy[2..].copy_from_slice(&self.ids.to_be_bytes());
        PaymentId::new(self.now, entropy)
    }

    fn operations(&mut self, chain: ChainId, actions: Vec<Action>) -> Batch {
        let operations = actions.into_iter().map(|action| Operation { id: self.id(), action });
        Batch { operations: operations.collect(), ..Batch::empty(chain, BANK) }
    }

    fn add(&mut self, batch: &mut Batch, debit: AccountId, credit: AccountId, amount: u128) {
        let (id, kind, amount) =
            (self.id(), PaymentKind::between(debit, credit), Amount::new(amount));
        let reference = Reference::from_text(&format!("r{}", self.ids % 1_000)).expect("short");
        let payment = Payment { id, kind, debit, credit, amount, asset: ASSET, reference };
        batch.payments.push((&payment).into());
    }

    fn deliver_all(&mut self) {
        for chain in USER_CHAINS.into_iter().chain([HF_CHAIN]) {
            self.execute(chain, None);
        }
    }

    /// The messages and acknowledgements of all chains that `chain` has not received.
    fn deliveries(&self, chain: ChainId) -> Vec<Delivery> {
        let channels = self.ledgers[&chain].channel_status().into_iter();
        let deliveries = channels.filter_map(|channel| {
            let peer = &self.ledgers[&channel.peer];
            let header = peer.header().clone();
            let other_end = peer.channel_status().into_iter().find(|it| it.peer == chain)?;
            if other_end.sent == channel.received && other_end.received == channel.acknowledged {
                return None;
            }
            let vote = Vote::sign(0, &key(), &header.hash(&self.genesis.hash()));
            let outgoing = peer.outgoing(chain, channel.received, DELIVERY_BYTES_MAX);
            Some(outgoing.expect("not dropped").certified(header, Certificate::new(vec![vote])))
        });
        deliveries.collect()
    }

    fn execute(&mut self, chain: ChainId, batch: Option<Batch>) {
        let batches = batch.map(|it| it.signed(&self.genesis.hash(), &key())).into_iter().collect();
        let clocks = vec![ClockReport { validator: 0, time: self.now }];
        let body = Body { clocks, deliveries: self.deliveries(chain), batches, step: None };
        let (bytes, ledger) = (body.to_bytes(), self.ledgers.get_mut(&chain).expect("a chain"));
        let executed = ledger.execute(&body, Body::root_of_bytes(&bytes));
        let (body, outcomes) = (bytes.into(), executed.outcomes.to_bytes().into());
        let block = StoredBlock { header: executed.header, body, outcomes };
        self.blocks.put_blocks(&[block]).expect("stored in memory");
    }
}
