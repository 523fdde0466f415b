//! A cluster in memory. Every chain is one ledger, and three validators sign its headers.
//!
//! Bodies and deliveries are encoded and decoded. Every block is followed by `validate`. Only
//! certified deliveries pass between chains.

mod carriage;
mod disk;
pub mod recording;
pub mod transactions;
mod verbs;

use std::collections::BTreeMap;

use tributary_chain::batch::OwnerSignature;
use tributary_chain::certificate::Vote;
use tributary_chain::operation::{FloatPolicy, InstitutionEntry};
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Action, Batch, Body, Certificate, ClockReport, Delivery, Header, Operation};
use tributary_ledger::{
    BlockResult, BooksSummary, ChainSpec, Genesis, IndexKey, Ledger, OutcomeProof, Page, PageKey,
    Parameters, check_books,
};
use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, ChainId, Encode, Hash, InstitutionId, PaymentId,
    PaymentKind, PaymentRecord, Reference, SigningKey, Slot, TimeMs,
};

use self::disk::DiskReplica;
use self::recording::{Recorder, state_of};

pub const GBP: AssetId = AssetId::new(1);
pub const EUR: AssetId = AssetId::new(2);
/// The operator. It sponsors all accounts by default.
pub const BANK: InstitutionId = InstitutionId::new(7);
pub const OTHER: InstitutionId = InstitutionId::new(8);
pub const HF: ChainId = ChainId::new(9);
pub const ONE: ChainId = ChainId::new(1);
pub const TWO: ChainId = ChainId::new(2);
pub const CREATED: TimeMs = TimeMs::new(1_760_000_000_000);
const VALIDATORS: u16 = 3;

#[derive(Debug, Clone)]
pub enum Item {
    Pay(PaymentRecord),
    Do(Operation),
}

/// A cluster without a network.
pub struct World {
    pub genesis: Genesis,
    pub ledgers: BTreeMap<ChainId, Ledger>,
    pub last: BTreeMap<ChainId, BlockResult>,
    /// The encoded bodies that each chain has executed.
    pub bodies: BTreeMap<ChainId, Vec<Vec<u8>>>,
    /// The pages of each chain's last checkpoint.
    pages: BTreeMap<ChainId, BTreeMap<PageKey, Page>>,
    /// The time of every validator's clock.
    pub now: TimeMs,
    /// How far the clocks of a chain are ahead of that.
    pub ahead_ms: BTreeMap<ChainId, u64>,
    /// Second replicas, which execute every block too.
    pub disks: BTreeMap<ChainId, DiskReplica>,
    /// A test of a large state validates it only at chosen points.
    pub validates_blocks: bool,
    next_id: u64,
    recorder: Option<Recorder>,
}

pub fn validator_key(chain: ChainId, index: u16) -> SigningKey {
    let mut seed = [0; 32];
    seed[..2].copy_from_slice(&chain.get().to_le_bytes());
    seed[2..4].copy_from_slice(&index.to_le_bytes());
    seed[31] = 1;
    SigningKey::from_seed(seed)
}

pub fn institution_key(institution: InstitutionId) -> SigningKey {
    let mut seed = [0; 32];
    seed[..4].copy_from_slice(&institution.get().to_le_bytes());
    seed[31] = 2;
    SigningKey::from_seed(seed)
}

pub fn owner_key(number: u8) -> SigningKey {
    SigningKey::from_seed([number; 32])
}

pub fn genesis(user_chains: u16, parameters: Parameters) -> Genesis {
    let users: Vec<ChainId> = (1..=user_chains).map(ChainId::new).collect();
    let validators =
        |chain| (0..VALIDATORS).map(|index| validator_key(chain, index).public()).collect();
    let institution =
        |id, name| tributary_testing::institution(id, name, institution_key(id).public());
    let other = InstitutionEntry { operator: false, ..institution(OTHER, "other") };
    let institutions = vec![institution(BANK, "bank"), other];
    Genesis {
        created: CREATED,
        assets: vec![tributary_testing::asset(GBP, "GBP"), tributary_testing::asset(EUR, "EUR")],
        parameters,
        ..tributary_testing::genesis(&users, HF, validators, institutions)
    }
}

pub fn certify(genesis: &Genesis, header: &Header) -> Certificate {
    let hash = header.hash(&genesis.hash());
    let vote = |index| Vote::sign(index, &validator_key(header.chain, index), &hash);
    Certificate::new((0..VALIDATORS - 1).map(vote).collect())
}

/// The proof of one outcome of the chain's last block.
pub fn outcome_proof(world: &World, chain: ChainId, index: u32) -> Option<OutcomeProof> {
    let body = decode_exact(world.bodies[&chain].last().unwrap()).unwrap();
    let executed = &world.last[&chain];
    let certificate = world.certificate(chain);
    let header = executed.header.clone();
    OutcomeProof::from_block(header, Vec::new(), certificate, &body, &executed.outcomes, index)
}

pub fn amount(minor: u128) -> Amount {
    Amount::new(minor)
}

pub fn float(target: u128, low_mark: u128) -> FloatPolicy {
    FloatPolicy { target: amount(target), low_mark: amount(low_mark) }
}

impl World {
    pub fn new(user_chains: u16) -> Self {
        Self::with(user_chains, Parameters::default())
    }

    pub fn with(user_chains: u16, parameters: Parameters) -> Self {
        let genesis = genesis(user_chains, parameters);
        genesis.validate().unwrap();
        let ledger = |chain: &ChainSpec| (chain.id, Ledger::genesis(&genesis, chain.id).unwrap());
        let ledgers = genesis.chains.iter().map(ledger).collect();
        Self {
            ledgers,
            recorder: Recorder::if_wanted(&genesis),
            genesis,
            last: BTreeMap::new(),
            bodies: BTreeMap::new(),
            pages: BTreeMap::new(),
            now: CREATED,
            ahead_ms: BTreeMap::new(),
            disks: BTreeMap::new(),
            validates_blocks: true,
            next_id: 0,
        }
    }

    /// Two user chains, and a shop that received 300 of 1,000 on chain one. Its statement can be
    /// delivered.
    pub fn settled() -> (Self, AccountId) {
        let mut world = Self::new(2);
        let shop = world.open_merchant("shop", float(0, 0));
        let alice = world.open("alice", ONE, 1_000);
        world.pay(ONE, PaymentKind::Payment, alice, shop, 300);
        world.advance(200);
        world.tick(ONE);
        (world, shop)
    }

    /// A merchant's balance on the HF chain.
    pub fn available(&self, merchant: AccountId) -> u128 {
        self.ledger(HF).merchant(&merchant).unwrap().available.get()
    }

    pub fn ledger(&self, chain: ChainId) -> &Ledger {
        &self.ledgers[&chain]
    }

    pub fn chains(&self) -> Vec<ChainId> {
        self.ledgers.keys().copied().collect()
    }

    /// The account of a user on a chain.
    pub fn user(&self, name: &str, chain: ChainId) -> AccountId {
        self.user_of(BANK, name, chain)
    }

    pub fn user_of(&self, institution: InstitutionId, name: &str, chain: ChainId) -> AccountId {
        let range = self.genesis.routes.user_ranges().iter().find(|range| range.chain == chain);
        let slot = range.expect("a user chain").first;
        AccountId::named(AccountClass::User, institution, &name.parse().unwrap(), slot)
    }

    pub fn merchant(&self, name: &str) -> AccountId {
        let slot = Slot::new(5).unwrap();
        AccountId::named(AccountClass::Hf, BANK, &name.parse().unwrap(), slot)
    }

    pub fn issuer(&self, chain: ChainId) -> AccountId {
        AccountId::issuer(BANK, GBP, chain)
    }

    /// A new id with the current time.
    pub fn id(&mut self) -> PaymentId {
        self.id_at(self.now)
    }

    pub fn id_at(&mut self, time: TimeMs) -> PaymentId {
        self.next_id += 1;
        let mut entropy = [0; 10];
        entropy[2..].copy_from_slice(&self.next_id.to_be_bytes());
        PaymentId::new(time, entropy)
    }

    pub fn payment(
        &mut self,
        kind: PaymentKind,
        debit: AccountId,
        credit: AccountId,
        minor: u128,
    ) -> Payment {
        Payment {
            id: self.id(),
            kind,
            debit,
            credit,
            amount: amount(minor),
            asset: GBP,
            reference: Reference::from_text("test").unwrap(),
        }
    }

    pub fn operation(&mut self, action: Action) -> Operation {
        Operation { id: self.id(), action }
    }

    pub fn batch(&self, chain: ChainId, institution: InstitutionId, items: &[Item]) -> Batch {
        self.signed_batch(chain, institution, items, Vec::new())
    }

    pub fn signed_batch(
        &self,
        chain: ChainId,
        institution: InstitutionId,
        items: &[Item],
        owner_signatures: Vec<OwnerSignature>,
    ) -> Batch {
        let (mut operations, mut payments) = (Vec::new(), Vec::new());
        for item in items {
            match item {
                Item::Do(operation) => operations.push(operation.clone()),
                Item::Pay(record) => payments.push(*record),
            }
        }
        Batch::sign(
            &self.genesis.hash(),
            chain,
            institution,
            &institution_key(institution),
            operations,
            payments,
            owner_signatures,
        )
    }

    /// Executes a block at `now`.
    pub fn block(
        &mut self,
        chain: ChainId,
        batches: Vec<Batch>,
        deliveries: Vec<Delivery>,
    ) -> BlockResult {
        self.block_with_step(chain, batches, deliveries, None)
    }

    /// Of the last header, by the present validators.
    pub fn certificate(&self, chain: ChainId) -> Certificate {
        let (ledger, cluster) = (self.ledger(chain), self.genesis.hash());
        let (now, hash) = (ledger.validators(), ledger.header().hash(&cluster));
        let vote =
            |(index, number): (u16, &u16)| Vote::sign(index, &validator_key(chain, *number), &hash);
        Certificate::new((0..).zip(&now.numbers).take(now.set.quorum()).map(vote).collect())
    }

    pub fn block_with_step(
        &mut self,
        chain: ChainId,
        batches: Vec<Batch>,
        deliveries: Vec<Delivery>,
        step: Option<ValidatorStep>,
    ) -> BlockResult {
        let time = self.now.plus_ms(self.ahead_ms.get(&chain).copied().unwrap_or(0));
        let clocks =
            self.ledger(chain).validators().all().map(|validator| ClockReport { validator, time });
        let body = Body { clocks: clocks.collect(), deliveries, batches, step };
        let bytes = body.to_bytes();
        let body: Body = decode_exact(&bytes).unwrap();
        let ledger = self.ledgers.get_mut(&chain).unwrap();
        let recording = self.recorder.as_mut().map(|recorder| (recorder, state_of(ledger)));
        let executed = ledger.execute(&body, Body::root_of_bytes(&bytes));
        if let Some((recorder, before)) = recording {
            recorder.add(before, &bytes, ledger);
        }
        if self.validates_blocks {
            ledger.validate().unwrap();
        }
        if let Some(replica) = self.disks.get_mut(&chain) {
            assert_eq!(
                replica.execute(&self.genesis, &body, Body::root_of_bytes(&bytes)),
                executed
            );
        }
        assert_eq!(executed.outcomes.receipts.len(), {
            body.batches.iter().map(Batch::outcome_count).sum::<usize>()
        });
        self.last.insert(chain, executed.clone());
        self.bodies.entry(chain).or_default().push(bytes);
        executed
    }

    /// Gives each chain a [`DiskReplica`], which restarts about every `restart_blocks` blocks.
    pub fn add_disk_replicas(&mut self, key: IndexKey, restart_blocks: u64) {
        for (chain, ledger) in &self.ledgers {
            self.disks
                .entry(*chain)
                .or_insert_with(|| DiskReplica::of(ledger, key, restart_blocks));
        }
    }

    /// Executes all blocks of a chain again. Returns the hash of the last header.
    pub fn replay_into(&self, chain: ChainId, ledger: &mut Ledger) -> Hash {
        for bytes in &self.bodies[&chain] {
            let body: Body = decode_exact(bytes).unwrap();
            ledger.execute(&body, Body::root_of_bytes(bytes));
        }
        ledger.header().hash(&self.genesis.hash())
    }

    /// Adds the changed pages to the chain's checkpoint. Returns the whole checkpoint.
    pub fn checkpoint(&mut self, chain: ChainId) -> Vec<Page> {
        let dirty = self.ledgers.get_mut(&chain).unwrap().take_dirty_pages();
        let pages = self.pages.entry(chain).or_default();
        for page in dirty {
            if page.bytes.is_empty() {
                pages.remove(&page.key);
            } else {
                pages.insert(page.key, page);
            }
        }
        pages.values().cloned().collect()
    }

    /// All pages of a chain.
    pub fn all_pages(&self, chain: ChainId) -> Vec<Page> {
        self.ledger(chain).clone().all_pages()
    }

    /// Takes a checkpoint, drops the state and restores it.
    pub fn restart(&mut self, chain: ChainId) {
        let pages = self.checkpoint(chain);
        let header = self.ledger(chain).header().clone();
        let restored = Ledger::restore(&self.genesis, chain, header, &pages).unwrap();
        restored.validate().unwrap();
        assert_eq!(restored.clone().all_pages(), self.all_pages(chain));
        self.ledgers.insert(chain, restored);
    }

    /// As [`World::restart`], for a ledger that has replaced the one of the last checkpoint.
    pub fn restart_from_all_pages(&mut self, chain: ChainId) {
        let pages = self.all_pages(chain).into_iter().map(|page| (page.key, page));
        self.pages.insert(chain, pages.collect());
        self.restart(chain);
    }

    pub fn tick(&mut self, chain: ChainId) -> BlockResult {
        self.block(chain, Vec::new(), Vec::new())
    }

    pub fn advance(&mut self, milliseconds: u64) {
        self.now = self.now.plus_ms(milliseconds);
    }

    /// The books of the cluster. Fails if they do not balance.
    pub fn books(&self) -> BooksSummary {
        let reports: Vec<_> = self.ledgers.values().map(Ledger::books).collect();
        check_books(&reports).unwrap()
    }

    pub fn balance(&self, chain: ChainId, account: AccountId) -> String {
        self.ledger(chain).account(&account).expect("account").balance.to_string()
    }
}
