//! Chains in memory, and bodies for the measurements.

use tributary_chain::certificate::Vote;
use tributary_chain::channel::{ChannelLeaf, DELIVERY_MESSAGES_MAX, channels_root};
use tributary_chain::clearing::{
    AgentOrder, AgentStep, Backing, ClearingChange, Wire, WirePurpose,
};
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::message::MerchantNotice;
use tributary_chain::operation::{AccountStatus, FloatPolicy, OpenAccount, OpenMerchant};
use tributary_chain::policy::release::Release;
use tributary_chain::policy::rule::Rule;
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::{
    Action, Batch, Body, Certificate, ClockReport, Delivery, DenseTree, Header, Message, Operation,
    Outbox, ValidatorSet,
};
use tributary_ledger::rules_version::RULES_MAX;
use tributary_ledger::{BlockResult, Genesis, InlineVerifier, Ledger, Parameters};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, BlockHeight, ChainId, Hash,
    InstitutionId, PaymentId, PaymentKind, PaymentRecord, Reference, SigningKey, Slot, TimeMs,
};

/// The measured user chain. It has all accounts.
pub const USER_CHAIN: ChainId = ChainId::new(1);
pub const USER_CHAINS: [ChainId; 3] = [USER_CHAIN, ChainId::new(2), ChainId::new(3)];
pub const HF_CHAIN: ChainId = ChainId::new(4);
pub const ASSET: AssetId = AssetId::new(1);
/// Number of payments of a full block.
pub const BLOCK_PAYMENTS: usize = 8_192;
/// Number of operations of a full batch.
const BATCH_OPERATIONS: usize = 4_096;
/// Block time between two blocks.
const BLOCK_INTERVAL_MS: u64 = 20;
/// Longer than any measurement, so nothing settles.
const NEVER_MS: u64 = 604_800_000;
/// Shorter than the time between blocks, so every block settles.
const EACH_BLOCK_MS: u64 = 1;
const BANK: InstitutionId = InstitutionId::new(1);
const OTHER_BANK: InstitutionId = InstitutionId::new(2);
const CREATED: TimeMs = TimeMs::new(1_760_000_000_000);
/// Seeds of the validators' and the institution's keys.
const USER_VALIDATOR: u8 = 1;
const HF_VALIDATOR: u8 = 2;
const INSTITUTION: u8 = 9;

/// One chain in memory.
pub struct World {
    pub ledger: Ledger,
    /// Accounts with money.
    pub users: Vec<AccountId>,
    /// The merchants that the chain knows.
    pub merchants: Vec<AccountId>,
    /// The HF chain's messages to this one.
    from_hf: Outbox,
    /// Block time of the next block.
    now: TimeMs,
    random: u64,
    next_id: u64,
}

impl World {
    /// Executes a block as the leader that made it.
    pub fn run(&mut self, body: &Body) -> BlockResult {
        self.ledger.execute_own(body, Hash::ZERO, &InlineVerifier)
    }

    /// A user chain with this many accounts and merchants.
    pub fn user_chain(accounts: usize, merchants: usize) -> Self {
        Self::user_chain_of(NEVER_MS, accounts, merchants)
    }

    /// As [`World::user_chain`], but every block settles.
    pub fn settling_chain(accounts: usize, merchants: usize) -> Self {
        Self::user_chain_of(EACH_BLOCK_MS, accounts, merchants)
    }

    fn user_chain_of(settlement_interval_ms: u64, accounts: usize, merchants: usize) -> Self {
        let mut world = Self::empty(USER_CHAIN, settlement_interval_ms);
        world.open_merchants_by_notice(BANK, merchants);
        world.open_users(accounts);
        world
    }

    /// As [`World::user_chain`], but another institution has the merchants, and cover is enforced.
    pub fn with_cover(accounts: usize, merchants: usize) -> Self {
        let asset = genesis(NEVER_MS).assets.swap_remove(0);
        let purpose = WirePurpose::AddCover(Amount::new(1_000_000_000));
        let step = AgentStep::Confirm(Wire {
            key: "1".parse().expect("a key"),
            member: BANK,
            purpose,
            is_lost: false,
        });
        let mut world = Self::after_orders([
            Action::ChangeClearing(Box::new(ClearingChange::SetBacking((
                asset.clone(),
                Backing::Agent(BANK),
            )))),
            Action::ChangeClearing(Box::new(ClearingChange::Enforce(asset))),
            Action::Clear(Box::new(AgentOrder { asset: ASSET, step })),
        ]);
        world.open_merchants_by_notice(OTHER_BANK, merchants);
        world.open_users(accounts);
        world
    }

    /// As [`World::user_chain`], with a policy of the cluster.
    pub fn with_policy(accounts: usize, merchants: usize, rules: Vec<Rule>) -> Self {
        let policy = PolicyId { owner: None, name: name('p', 1) };
        let release = Release { version: Some(1), ..Release::withdrawal(policy) };
        let table = PolicyVersion { policy, version: 1, rules };
        let changes = [ComplianceChange::Publish(table), ComplianceChange::Release(release)];
        let mut world =
            Self::after_orders(changes.map(|it| Action::ChangeCompliance(Box::new(it))));
        world.open_merchants_by_notice(BANK, merchants);
        world.open_users(accounts);
        world
    }

    /// The measured user chain, once it has heard of these actions on the HF chain.
    fn after_orders(actions: impl IntoIterator<Item = Action>) -> Self {
        let (mut hf, mut users) =
            (Self::empty(HF_CHAIN, NEVER_MS), USER_CHAINS.map(|it| Self::empty(it, NEVER_MS)));
        for action in actions {
            let (operation, reports) = (
                Operation { id: hf.id(), action },
                users.iter().map(|it| it.delivery_to(&hf)).collect(),
            );
            let body = hf.body(vec![operation], Vec::new(), reports);
            assert_committed(&hf.run(&body));
            for user in &mut users {
                for message in hf.delivery_to(user).messages {
                    user.from_hf.send(HF_CHAIN, user.ledger.chain(), message);
                }
                user.receive_from_hf();
            }
        }
        let [world, ..] = users;
        world
    }

    /// With the messages that this ledger has really sent.
    fn delivery_to(&self, peer: &Self) -> Delivery {
        let channel = peer
            .ledger
            .channel_status()
            .into_iter()
            .find(|it| it.peer == self.ledger.chain())
            .expect("a peer");
        let outgoing = self
            .ledger
            .outgoing(peer.ledger.chain(), channel.received, usize::MAX)
            .expect("no message was dropped");
        outgoing.certified(
            self.ledger.header().clone(),
            certify(self.ledger.cluster(), self.ledger.header()),
        )
    }

    /// The HF chain with this many merchants.
    pub fn hf_chain(merchants: usize) -> Self {
        let mut world = Self::empty(HF_CHAIN, NEVER_MS);
        for first in (0..merchants).step_by(BATCH_OPERATIONS) {
            let last = (first + BATCH_OPERATIONS).min(merchants);
            let mut operations = Vec::new();
            for number in first..last {
                let (name, float) = (name('m', number), FloatPolicy::default());
                let account = account(AccountClass::Hf, &name);
                let open = OpenMerchant { account, name, asset: ASSET, float };
                let action = Action::OpenMerchant(open);
                operations.push(Operation { id: world.id(), action });
                world.merchants.push(account);
            }
            let acknowledged = USER_CHAINS.map(|chain| {
                let chains = [chain, HF_CHAIN];
                delivery(world.ledger.cluster(), &Outbox::default(), 0, chains, first as u64)
            });
            let body = world.body(operations, Vec::new(), acknowledged.to_vec());
            assert_committed(&world.run(&body));
        }
        world
    }

    /// A chain without accounts.
    fn empty(chain: ChainId, settlement_interval_ms: u64) -> Self {
        let genesis = genesis(settlement_interval_ms);
        let ledger = Ledger::genesis(&genesis, chain).expect("the genesis is valid");
        let (users, merchants) = (Vec::new(), Vec::new());
        let from_hf = Outbox::default();
        Self { ledger, users, merchants, from_hf, now: CREATED, random: 1, next_id: 0 }
    }

    /// Opens and funds more accounts.
    pub fn open_users(&mut self, accounts: usize) {
        let issuer = AccountId::issuer(BANK, ASSET, USER_CHAIN);
        let all = self.users.len() + accounts;
        while self.users.len() < all {
            let (mut operations, mut payments) = (Vec::new(), Vec::new());
            for number in self.users.len()..all.min(self.users.len() + BATCH_OPERATIONS) {
                let account = account(AccountClass::User, &name('c', number));
                let open = OpenAccount { account, asset: ASSET, owner: None };
                operations.push(Operation { id: self.id(), action: Action::OpenAccount(open) });
                payments.push(self.payment(PaymentKind::Issue, issuer, account, 1_000_000_000));
                self.users.push(account);
            }
            let body = self.body(operations, payments, Vec::new());
            assert_committed(&self.run(&body));
        }
    }

    /// Announces merchants as the HF chain does.
    fn open_merchants_by_notice(&mut self, sponsor: InstitutionId, merchants: usize) {
        for first in (0..merchants).step_by(DELIVERY_MESSAGES_MAX) {
            for number in first..merchants.min(first + DELIVERY_MESSAGES_MAX) {
                let account = account_of(sponsor, AccountClass::Hf, &name('m', number));
                self.merchants.push(account);
                let (status, float) = (AccountStatus::Open, FloatPolicy::default());
                let notice = MerchantNotice { account, asset: ASSET, status, float };
                self.from_hf.send(HF_CHAIN, USER_CHAIN, Message::Merchant(notice));
            }
            self.receive_from_hf();
        }
    }

    fn receive_from_hf(&mut self) {
        let delivery = self.delivery_from_hf();
        let body = self.body(Vec::new(), Vec::new(), vec![delivery]);
        let executed = self.run(&body);
        assert!(executed.deliveries.iter().all(Result::is_ok), "{:?}", executed.deliveries);
        self.from_hf.acknowledge(self.from_hf.sent_sequence());
    }

    /// A delivery with all new messages of the HF chain. It acknowledges all statements.
    pub fn delivery_from_hf(&self) -> Delivery {
        let stated = self.ledger.settlement_status().sent_sequence_to_hf;
        let after = self.from_hf.acknowledged_sequence();
        let chains = [HF_CHAIN, self.ledger.chain()];
        delivery(self.ledger.cluster(), &self.from_hf, after, chains, stated)
    }

    /// Advances block time.
    pub fn pass_ms(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
    }

    /// The next body, with one signed batch.
    pub fn body(
        &mut self,
        operations: Vec<Operation>,
        payments: Vec<PaymentRecord>,
        deliveries: Vec<Delivery>,
    ) -> Body {
        self.pass_ms(BLOCK_INTERVAL_MS);
        let key = key(INSTITUTION);
        let (cluster, chain) = (*self.ledger.cluster(), self.ledger.chain());
        let batch = Batch::sign(&cluster, chain, BANK, &key, operations, payments, Vec::new());
        let batches = if batch.outcome_count() == 0 { Vec::new() } else { vec![batch] };
        Body {
            clocks: vec![ClockReport { validator: 0, time: self.now }],
            deliveries,
            batches,
            step: None,
        }
    }

    /// A body of payments of one minor unit each.
    pub fn payments(
        &mut self,
        count: usize,
        mut next: impl FnMut(&mut Self) -> (PaymentKind, AccountId, AccountId),
    ) -> Body {
        let mut payments = Vec::with_capacity(count);
        for _ in 0..count {
            let (kind, debit, credit) = next(self);
            payments.push(self.payment(kind, debit, credit, 1));
        }
        self.body(Vec::new(), payments, Vec::new())
    }

    /// A body with payments of random users to random merchants.
    pub fn uniform_payments(&mut self, count: usize) -> Body {
        self.payments(count, |world| (PaymentKind::Payment, world.any_user(), world.any_merchant()))
    }

    pub fn any_user(&mut self) -> AccountId {
        let index = self.below(self.users.len());
        self.users[index]
    }

    pub fn any_merchant(&mut self) -> AccountId {
        let index = self.below(self.merchants.len());
        self.merchants[index]
    }

    fn payment(
        &mut self,
        kind: PaymentKind,
        debit: AccountId,
        credit: AccountId,
        minor: u128,
    ) -> PaymentRecord {
        let (amount, reference) = (Amount::new(minor), Reference::default());
        let id = self.id();
        PaymentRecord::from(&Payment { id, kind, debit, credit, amount, asset: ASSET, reference })
    }

    fn id(&mut self) -> PaymentId {
        self.next_id += 1;
        let mut entropy = [0; 10];
        let mixed = self.next_id.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        entropy[2..].copy_from_slice(&mixed.to_be_bytes());
        PaymentId::new(self.now, entropy)
    }

    /// A number below `limit`.
    pub fn below(&mut self, limit: usize) -> usize {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        usize::try_from(self.random >> 20).unwrap_or(0) % limit
    }
}

/// A delivery with the messages of an outbox after number `after`, from the first of two chains to
/// the second. It acknowledges the given number of messages.
pub fn delivery(
    cluster: &Hash,
    outbox: &Outbox,
    after: u64,
    [source, destination]: [ChainId; 2],
    received: u64,
) -> Delivery {
    let leaf = ChannelLeaf {
        peer: destination,
        sent_sequence: outbox.sent_sequence(),
        sent_digest: *outbox.sent_digest(),
        received_sequence: received,
    };
    let tree = DenseTree::from_leaves(vec![leaf.hash()]);
    let seed = if source == HF_CHAIN { HF_VALIDATOR } else { USER_VALIDATOR };
    let set = ValidatorSet::new(0, vec![key(seed).public()]).expect("one validator");
    let header = Header {
        chain: source,
        // A new header for each new message or acknowledgement.
        height: BlockHeight::new(outbox.sent_sequence() + received),
        parent: Hash::ZERO,
        time: CREATED,
        validator_set: set.hash(),
        body_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        state_root: Hash::ZERO,
        channels_root: channels_root(&tree.commitment()),
    };

    let slice = outbox.slice(after, usize::MAX).expect("no message was dropped");
    Delivery {
        first_sequence: slice.first_sequence,
        messages: slice.messages,
        tail: slice.tail,
        leaf,
        path: tree.path(0).expect("one leaf"),
        channels: tree.commitment(),
        certificate: certify(cluster, &header),
        header,
    }
}

pub fn certify(cluster: &Hash, header: &Header) -> Certificate {
    let seed = if header.chain == HF_CHAIN { HF_VALIDATOR } else { USER_VALIDATOR };
    Certificate::new(vec![Vote::sign(0, &key(seed), &header.hash(cluster))])
}

/// Checks that every payment and operation of the block was committed.
pub fn assert_committed(executed: &BlockResult) {
    assert!(executed.outcomes.receipts.iter().all(|receipt| receipt.code.is_committed()));
}

fn genesis(settlement_interval_ms: u64) -> Genesis {
    let validators = |chain: ChainId| {
        let validator = if chain == HF_CHAIN { HF_VALIDATOR } else { USER_VALIDATOR };
        vec![key(validator).public()]
    };
    let bank = tributary_testing::institution(BANK, "bank", key(INSTITUTION).public());
    Genesis {
        parameters: Parameters {
            settlement_interval_ms,
            rules: RULES_MAX,
            ..Parameters::default()
        },
        ..tributary_testing::genesis(&USER_CHAINS, HF_CHAIN, validators, vec![bank])
    }
}

fn name(prefix: char, number: usize) -> AccountName {
    format!("{prefix}{number}").parse().expect("a name")
}

fn account(class: AccountClass, name: &AccountName) -> AccountId {
    account_of(BANK, class, name)
}

fn account_of(sponsor: InstitutionId, class: AccountClass, name: &AccountName) -> AccountId {
    let slot = Slot::new(7).expect("a slot");
    AccountId::named(class, sponsor, name, slot)
}

fn key(seed: u8) -> SigningKey {
    SigningKey::from_seed([seed; 32])
}
