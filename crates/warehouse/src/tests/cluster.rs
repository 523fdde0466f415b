//! A cluster in memory that keeps its blocks: one ledger for each chain, and keys that sign on demand.

use std::collections::BTreeMap;

use tributary_chain::certificate::Vote;
use tributary_chain::epoch::{CertifiedBlock, Cut, Epoch, EpochStart, EpochStep, Restore, ShortId};
use tributary_chain::operation::InstitutionEntry;
use tributary_chain::succession::{Succession, ValidatorStep};
use tributary_chain::terms::{PaymentTerms, Terms};
use tributary_chain::{Action, Batch, Body, Certificate, ClockReport, Delivery, Header, Operation};
use tributary_ledger::clearing::Viewer;
use tributary_ledger::proof::{BlockProof, ClearingProof, EpochsProof};
use tributary_ledger::{BlockOutcomes, Genesis, Ledger, ShapeProof};
use tributary_types::{
    AssetId, BlockHeight, ChainId, Encode as _, Hash, InstitutionId, OutcomeCode, PaymentId,
    PaymentRecord, Receipt, SigningKey, TimeMs,
};

pub const GBP: AssetId = AssetId::new(1);
pub const BANK: InstitutionId = InstitutionId::new(7);
pub const OTHER: InstitutionId = InstitutionId::new(8);
pub const ONE: ChainId = ChainId::new(1);
pub const TWO: ChainId = ChainId::new(2);
pub const HF: ChainId = ChainId::new(9);
pub const NEW: ChainId = ChainId::new(10);

#[derive(Clone)]
pub struct Block {
    pub header: Header,
    pub body: Body,
    pub outcomes: BlockOutcomes,
}

/// A clone is a backup.
#[derive(Clone)]
pub struct Cluster {
    pub genesis: Genesis,
    pub ledgers: BTreeMap<ChainId, Ledger>,
    pub blocks: BTreeMap<ChainId, Vec<Block>>,
    pub epochs: Option<EpochsProof>,
    pub now: TimeMs,
    ids: u128,
}

pub fn key(owner: impl Into<u32>, number: u16) -> SigningKey {
    let mut seed = [1; 32];
    seed[..6].copy_from_slice(&(owner.into(), number).to_bytes());
    SigningKey::from_seed(seed)
}

impl Cluster {
    /// Each chain has a single validator, because signatures take most of a test's time.
    pub fn new() -> Self {
        let institution = |id: InstitutionId, name| {
            tributary_testing::institution(id, name, key(id.get(), 99).public())
        };
        let other = InstitutionEntry { operator: false, ..institution(OTHER, "other") };
        let validators = |chain: ChainId| vec![key(chain.get(), 0).public()];
        let institutions = vec![institution(BANK, "bank"), other];
        let genesis = tributary_testing::genesis(&[ONE, TWO], HF, validators, institutions);
        let ledgers = [ONE, TWO, HF].map(|it| (it, Ledger::genesis(&genesis, it).unwrap())).into();
        Self {
            now: genesis.created,
            genesis,
            ledgers,
            blocks: BTreeMap::new(),
            epochs: None,
            ids: 0,
        }
    }

    pub fn chains(&self) -> Vec<ChainId> {
        self.ledgers.keys().copied().collect()
    }

    pub fn id(&mut self) -> PaymentId {
        self.ids += 1;
        PaymentId::of_bits(self.now, self.ids)
    }

    pub fn execute(&mut self, chain: ChainId, body: Body) -> &Block {
        self.execute_refusing(chain, body, 0)
    }

    /// The chain must refuse exactly `refused` of the deliveries.
    pub fn execute_refusing(&mut self, chain: ChainId, body: Body, refused: usize) -> &Block {
        let (ledger, time) = (self.ledgers.get_mut(&chain).unwrap(), self.now);
        let clocks = ledger.validators().all().map(|validator| ClockReport { validator, time });
        let is_epoch = matches!(body.step, Some(ValidatorStep::Epoch(_)));
        let body = Body { clocks: clocks.filter(|_| !is_epoch).collect(), ..body };
        let result = ledger.execute(&body, Body::root_of_bytes(&body.to_bytes()));
        let errors = result.deliveries.iter().filter(|it| it.is_err()).count();
        assert_eq!(errors, refused, "{:?}", result.deliveries);
        let blocks = self.blocks.entry(chain).or_default();
        blocks.push(Block { header: result.header, body, outcomes: result.outcomes });
        blocks.last().unwrap()
    }

    pub fn submit(&mut self, batch: Batch) -> Receipt {
        let signer = key(batch.institution.get(), 99);
        let (chain, batch) = (batch.chain, batch.signed(&self.genesis.hash(), &signer));
        self.execute(chain, Body { batches: vec![batch], ..Body::default() }).outcomes.receipts[0]
    }

    pub fn pay(
        &mut self,
        (chain, by): (ChainId, InstitutionId),
        record: PaymentRecord,
        terms: Option<Terms>,
    ) -> Receipt {
        let terms = terms.map(|terms| PaymentTerms { payment: 0, terms }).into_iter().collect();
        self.submit(Batch { payments: vec![record], terms, ..Batch::empty(chain, by) })
    }

    pub fn try_act(
        &mut self,
        (chain, by): (ChainId, InstitutionId),
        action: Action,
    ) -> OutcomeCode {
        let operations = vec![Operation { id: self.id(), action }];
        self.submit(Batch { operations, ..Batch::empty(chain, by) }).code
    }

    #[track_caller]
    pub fn act(&mut self, at: (ChainId, InstitutionId), action: Action) {
        assert_eq!(self.try_act(at, action), OutcomeCode::Committed);
    }

    /// Lets time pass, and every chain reach it.
    pub fn pass(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
        let now = self.now;
        for chain in self.chains() {
            while self.execute(chain, Body::default()).header.time < now {}
        }
    }

    /// The channels with messages to carry.
    pub fn busy_channels(&self) -> Vec<(ChainId, ChainId)> {
        let chains = self.chains();
        let pairs = chains.iter().flat_map(|from| chains.iter().map(|to| (*from, *to)));
        let is_busy = |(from, to): &(ChainId, ChainId)| {
            let sent = self.ledgers[from].channel_status().into_iter().find(|it| it.peer == *to);
            sent.zip(self.received(*to, *from)).is_some_and(|(it, received)| it.sent > received)
        };
        pairs.filter(is_busy).collect()
    }

    /// With the last `repeated` messages that `to` has, as far as `from` still keeps them.
    pub fn delivery(&self, from: ChainId, to: ChainId, repeated: u64) -> Delivery {
        let (ledger, received) = (&self.ledgers[&from], self.received(to, from).unwrap());
        let outgoing = |after| ledger.outgoing(to, after, 1 << 19);
        let outgoing = outgoing(received.saturating_sub(repeated)).or_else(|| outgoing(received));
        outgoing.unwrap().certified(ledger.header().clone(), self.certificate(from))
    }

    pub fn deliver(&mut self, to: ChainId, delivery: Delivery) {
        self.execute(to, Body { deliveries: vec![delivery], ..Body::default() });
    }

    /// Carries messages and acknowledgements until none are left.
    pub fn relay(&mut self) {
        while let Some(&(from, to)) = self.busy_channels().first() {
            self.deliver(to, self.delivery(from, to, 0));
            self.deliver(from, self.delivery(to, from, 0));
        }
    }

    /// Of the chain's last header, with all successions.
    pub fn certificate(&self, chain: ChainId) -> Certificate {
        let ledger = &self.ledgers[&chain];
        let votes = self.votes(chain, &ledger.header().hash(&self.genesis.hash()));
        Certificate { votes, successions: ledger.validators().successions.clone() }
    }

    pub fn block_proof(&self, chain: ChainId, height: BlockHeight) -> BlockProof {
        let later = self.blocks[&chain].iter().filter(|block| block.header.height >= height);
        let mut descendants: Vec<_> = later.map(|block| block.header.clone()).collect();
        let header = descendants.remove(0);
        BlockProof { header, descendants, certificate: self.certificate(chain), shape: None }
    }

    /// An empty block has a state root.
    pub fn shape_proof(&mut self) -> ShapeProof {
        let header = self.header_with_state();
        self.ledgers[&HF].prove_shape().unwrap().certified(header, Vec::new(), self.certificate(HF))
    }

    pub fn window_proof(&mut self, number: u64) -> ClearingProof {
        let header = self.header_with_state();
        let parts = self.ledgers[&HF].prove_clearing(Viewer::Auditor, GBP, Some(number)).unwrap();
        parts.certified(header, Vec::new(), self.certificate(HF))
    }

    /// Carries out the change of validators that was ordered.
    pub fn change_validators(&mut self, chain: ChainId) {
        let step = |step| Body { step: Some(step), ..Body::default() };
        while self.ledgers[&chain].validators().change.is_some() {
            let revision = self.ledgers[&chain].validators().revision;
            self.execute(chain, step(ValidatorStep::Decide(revision)));
            let (next, _) = self.ledgers[&chain].validators().next().unwrap();
            let votes =
                self.votes(chain, &Succession::signing_hash(&self.genesis.hash(), chain, &next));
            self.execute(chain, step(ValidatorStep::Switch(Succession { next, votes })));
        }
    }

    /// Goes back to a backup, and begins an epoch.
    pub fn restore(&mut self, backup: &Self) {
        *self = Self { now: self.now, ids: self.ids + 1, ..backup.clone() };
        let cut = |&Header { chain, height, time, .. }: &Header| Cut { chain, height, time };
        let cuts = self.ledgers.values().map(Ledger::header).map(cut).collect();
        let restore = Restore { backup: ShortId(backup.now.get()), cuts };
        for (chain, ledger) in &mut self.ledgers {
            let (_, result) = ledger.execute_restore(&restore).unwrap();
            let body = EpochStep::Restored(restore.clone()).into_body();
            let block = Block { header: result.header, body, outcomes: result.outcomes };
            self.blocks.entry(*chain).or_default().push(block);
        }
        let nonce = Hash::from_bytes([self.ids.to_le_bytes()[0]; 32]);
        let epochs = Epoch::append(&self.ledgers[&HF].epochs().begun, restore, nonce, self.now);
        let begin = |hf_block| {
            EpochStep::Begin(Box::new(EpochStart { epochs: epochs.clone(), hf_block })).into_body()
        };
        let height = self.execute(HF, begin(None)).header.height;
        let block = self.block_proof(HF, height);
        let BlockProof { header, descendants, certificate, .. } = block.clone();
        let certified = CertifiedBlock { header, descendants, certificate };
        for chain in self.chains().into_iter().filter(|chain| *chain != HF) {
            self.execute(chain, begin(Some(certified.clone())));
        }
        self.epochs = Some(EpochsProof { epochs, block });
        self.pass(1);
    }

    fn header_with_state(&mut self) -> Header {
        while !self.ledgers[&HF].header().has_state_root() {
            self.execute(HF, Body::default());
        }
        self.ledgers[&HF].header().clone()
    }

    fn received(&self, chain: ChainId, peer: ChainId) -> Option<u64> {
        let status = self.ledgers[&chain].channel_status();
        status.iter().find(|it| it.peer == peer).map(|it| it.received)
    }

    fn votes(&self, chain: ChainId, hash: &Hash) -> Vec<Vote> {
        let numbers = &self.ledgers[&chain].validators().numbers;
        (0..)
            .zip(numbers)
            .map(|(index, it)| Vote::sign(index, &key(chain.get(), *it), hash))
            .collect()
    }
}
