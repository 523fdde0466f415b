//! A cluster without faults or consensus. Each chain is one ledger, and messages take no time.

use std::collections::BTreeMap;
use std::rc::Rc;

use tributary_chain::certificate::Vote;
use tributary_chain::channel::DELIVERY_BYTES_MAX;
use tributary_chain::terms::ProvedPayment;
use tributary_chain::{Batch, Body, Certificate, ClockReport, Header};
use tributary_ledger::outcome::Subject;
use tributary_ledger::shape::ChainStatus;
use tributary_ledger::{BlockOutcomes, BlockResult, Genesis, InlineVerifier, Ledger};
use tributary_types::{
    Amount, ChainId, Domain, Encode as _, OutcomeCode, PaymentId, PublicKey, TimeMs,
};

use super::Checked;
use crate::cluster::{institution_key, validator_key};

const REST_MS: u64 = 1_000;
/// The longest wait for anything. Several recalls of floats fit into it.
const RESTS_MAX: usize = 60;
const RELAY_ROUNDS_MAX: usize = 50;

pub(super) type Ledgers = BTreeMap<ChainId, Ledger>;

#[derive(Clone)]
pub struct Sandbox {
    pub(super) genesis: Genesis,
    /// Joining and cancelled chains make no blocks, but their books count.
    pub ledgers: BTreeMap<ChainId, Ledger>,
    pub(super) active: Vec<ChainId>,
    /// The block time of all active chains.
    pub(super) now: TimeMs,
    pub(super) blocks: Vec<Rc<(Header, Body)>>,
    /// The numbers of the governing keys that have been derived so far.
    pub(super) governing_keys: BTreeMap<PublicKey, u64>,
    late: BTreeMap<(ChainId, PaymentId), OutcomeCode>,
    /// The place among `blocks` of the last one with a batch, and its outcomes.
    submitted: (usize, BlockOutcomes),
    serial: u64,
}

pub(super) fn active_chains(genesis: &Genesis, ledgers: &Ledgers) -> Vec<ChainId> {
    let added = ledgers[&genesis.hf_chain()].shape().into_iter().flat_map(|it| it.added);
    let added = added.filter(|it| it.status == ChainStatus::Active).map(|it| it.id);
    genesis.chains.iter().map(|it| it.id).chain(added).collect()
}

impl Sandbox {
    /// The ledgers must have all their sealed pages in memory.
    #[must_use]
    pub fn new(genesis: Genesis, ledgers: BTreeMap<ChainId, Ledger>) -> Self {
        let active = active_chains(&genesis, &ledgers);
        let newest = ledgers.values().map(|it| it.header().time).fold(genesis.created, Ord::max);
        // From then on, no former owner of a slot can know a new id.
        let now = newest.plus_ms(genesis.parameters.id_window_ahead_ms + REST_MS);
        let (blocks, governing_keys, late, submitted) = Default::default();
        let mut it = Self {
            genesis,
            ledgers,
            active,
            now,
            blocks,
            governing_keys,
            late,
            submitted,
            serial: 0,
        };
        it.follow_clock();
        it
    }

    pub(super) fn hf(&self) -> &Ledger {
        &self.ledgers[&self.genesis.hf_chain()]
    }

    pub(super) fn active_ledgers(&self) -> impl Iterator<Item = &Ledger> {
        self.active.iter().map(|chain| &self.ledgers[chain])
    }

    pub(super) const fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    pub(super) fn next_id(&mut self) -> PaymentId {
        let entropy = Domain::Terms.hash_value(&self.next_serial());
        PaymentId::new(self.now, std::array::from_fn(|at| entropy.as_bytes()[at]))
    }

    /// Executes a batch whose first item has this id, and returns its final outcome.
    pub(super) fn submit(&mut self, batch: Batch, id: PaymentId) -> Checked<OutcomeCode> {
        let (chain, key) = (batch.chain, institution_key(batch.institution, 0));
        let batches = vec![batch.signed(self.hf().cluster(), &key)];
        let outcomes = self.block(chain, Body { batches, ..Body::default() }).outcomes;
        let first = outcomes.receipts[0].code;
        self.submitted = (self.blocks.len() - 1, outcomes);
        self.relay()?;
        if !first.is_pending() {
            return Ok(first);
        }
        let last = self.wait_for(|it| Ok(it.late.get(&(chain, id)).copied()))?;
        last.ok_or_else(|| format!("payment {id} stays {first:?}"))
    }

    /// The detail of the first receipt of the last batch.
    pub(super) fn first_detail(&self) -> Amount {
        self.submitted.1.receipts[0].detail
    }

    /// Proves all payments in the block of the last batch.
    pub(super) fn proofs(&self) -> Vec<ProvedPayment> {
        let ((header, body), outcomes) = (&*self.blocks[self.submitted.0], &self.submitted.1);
        let (tree, certificate) = (outcomes.tree(body), self.certify(header));
        let proofs = (0..).zip(outcomes.iter(body)).filter_map(|(index, (subject, receipt))| {
            let Subject::Payment(record) = subject else { return None };
            Some(ProvedPayment {
                record: *record,
                receipt: *receipt,
                path: tree.path(index)?,
                tree: tree.commitment(),
                header: header.clone(),
                descendants: Vec::new(),
                certificate: certificate.clone(),
            })
        });
        proofs.collect()
    }

    /// Lets time pass between the attempts. Returns `None` if none has a result in time.
    pub(super) fn wait_for<T>(
        &mut self,
        mut attempt: impl FnMut(&mut Self) -> Checked<Option<T>>,
    ) -> Checked<Option<T>> {
        for _ in 0..RESTS_MAX {
            if let Some(result) = attempt(self)? {
                return Ok(Some(result));
            }
            self.now = self.now.plus_ms(REST_MS);
            self.follow_clock();
            self.relay()?;
        }
        Ok(None)
    }

    /// Waits at least this long, and until no proxy has anything to report or to wait for.
    pub(super) fn settle(&mut self, least_ms: u64) -> Checked {
        let end = self.now.plus_ms(least_ms);
        let settled = self.wait_for(|it| Ok((end <= it.now && it.is_settled()).then_some(())))?;
        settled.ok_or_else(|| "the proxies never settle".to_owned())
    }

    fn is_settled(&self) -> bool {
        self.hf().merchants().all(|merchant| {
            let mut proxies = self.active_ledgers().filter_map(|it| it.proxy(&merchant.account));
            proxies.all(|it| !it.unsettled && it.requested.is_none() && it.waiting == 0)
        })
    }

    fn follow_clock(&mut self) {
        for chain in self.active.clone() {
            while self.ledgers[&chain].header().time < self.now {
                self.block(chain, Body::default());
            }
        }
    }

    fn block(&mut self, chain: ChainId, mut body: Body) -> BlockResult {
        let (time, ledger) = (self.now, self.ledgers.get_mut(&chain).expect("the chain is active"));
        body.clocks =
            ledger.validators().all().map(|validator| ClockReport { validator, time }).collect();
        let result =
            ledger.execute_own(&body, Body::root_of_bytes(&body.to_bytes()), &InlineVerifier);
        for (record, receipt) in result.outcomes.late.iter().filter(|it| !it.1.code.is_pending()) {
            self.late.extend(record.parse().ok().map(|it| ((chain, it.id), receipt.code)));
        }
        self.blocks.push(Rc::new((result.header.clone(), body)));
        result
    }

    fn relay(&mut self) -> Checked {
        let chains = self.active.clone();
        for _ in 0..RELAY_ROUNDS_MAX {
            let before = self.blocks.len();
            for from in &chains {
                chains.iter().try_for_each(|to| self.carry(*from, *to))?;
            }
            if self.blocks.len() == before {
                return Ok(());
            }
        }
        Err("the messages never end".to_owned())
    }

    fn certify(&self, header: &Header) -> Certificate {
        let (chain, ledger) = (header.chain, &self.ledgers[&header.chain]);
        let (validators, hash) = (ledger.validators(), header.hash(ledger.cluster()));
        let signers = (0..).zip(&validators.numbers).take(validators.set.quorum());
        let votes = signers.map(|(index, it)| Vote::sign(index, &validator_key(chain, *it), &hash));
        Certificate::new(votes.collect())
    }

    /// Delivers new messages and acknowledgements, if there are any.
    fn carry(&mut self, from: ChainId, to: ChainId) -> Checked {
        let end = |own: ChainId, peer: ChainId| {
            self.ledgers[&own].channel_status().into_iter().find(|it| it.peer == peer)
        };
        let Some((source, target)) = end(from, to).zip(end(to, from)) else { return Ok(()) };
        if target.frozen.is_some() {
            return Err(format!("chain {to} has frozen chain {from}"));
        }
        if (source.sent, source.received) == (target.received, target.acknowledged) {
            return Ok(());
        }
        let ledger = &self.ledgers[&from];
        let outgoing = ledger.outgoing(to, target.received, DELIVERY_BYTES_MAX);
        let outgoing = outgoing.ok_or("messages were dropped before they arrived")?;
        let delivery = outgoing.certified(ledger.header().clone(), self.certify(ledger.header()));
        let mut result = self.block(to, Body { deliveries: vec![delivery], ..Body::default() });
        let taken = result.deliveries.remove(0);
        taken.map(drop).map_err(|error| format!("chain {to} refuses chain {from}: {error}"))
    }
}
