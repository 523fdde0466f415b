//! What front-ends can look up: which chains have the newest rules, and the proofs of payments.
//!
//! All front-ends read the same archive, so they race for the same payments and holds. A look-up
//! takes no time and never fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::terms::ProvedPayment;
use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::outcome::Subject;
use tributary_ledger::proof::{BlockProof, ExchangeProof};
use tributary_ledger::{Ledger, OutcomeProof};
use tributary_replica::ExecutedBlock;
use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    BlockHeight, ChainId, InstitutionId, Link, OutcomeCode, PaymentKind, Position, Receipt,
};
use tributary_wire::query::PaymentFound;

use crate::check::outcomes::{Origin, with_terms};

/// The first version of the rules under which every kind of order is possible.
pub const UPGRADED: u64 = 7;

/// The lists of payments are in the order of their certificates.
#[derive(Default)]
pub struct Archive {
    chains: BTreeMap<ChainId, ArchivedChain>,
    /// Committed payments to merchants, with captures and legs of splits.
    pub paid: Vec<ArchivedPayment>,
    pub holds: Vec<ArchivedPayment>,
    /// Refusals, replays and voids of payments to merchants.
    pub unpaid: Vec<ArchivedPayment>,
    /// Outcomes of all other kinds of payments.
    pub others: Vec<ArchivedPayment>,
    /// The submitted legs of committed exchanges. They are in the other lists too.
    pub exchanges: Vec<ArchivedPayment>,
    /// Committed payments to merchants in blocks that a restore has lost.
    pub lost: Vec<ArchivedPayment>,
    /// Committed redeems in such blocks.
    pub lost_redeems: Vec<ArchivedPayment>,
}

#[derive(Default)]
struct ArchivedChain {
    height: BlockHeight,
    uncertified: Vec<ExecutedBlock>,
    /// The newest version of the rules that a replica has had.
    version: u64,
    /// When a replica first had upgraded rules after a block.
    upgraded_at_us: Option<u64>,
}

#[derive(Clone)]
pub struct ArchivedPayment {
    pub payment: Payment,
    pub receipt: Receipt,
    block: Arc<CertifiedBlock>,
    index: u32,
}

struct CertifiedBlock {
    block: ExecutedBlock,
    body: Body,
    descendants: Vec<Header>,
    certificate: Certificate,
}

impl Archive {
    /// A replica executed a block. Its ledger may have executed later ones already.
    pub fn executed(&mut self, block: &ExecutedBlock, ledger: &Ledger, now_us: u64) {
        let chain = self.chains.entry(block.header.chain).or_default();
        if block.header.height > chain.height {
            chain.height = block.header.height;
            chain.uncertified.push(block.clone());
            chain.version = chain.version.max(ledger.rules().version);
            if chain.version >= UPGRADED {
                chain.upgraded_at_us.get_or_insert(now_us);
            }
        }
    }

    /// The certificate proves this header's block and all earlier ones.
    pub fn certified(&mut self, header: &Header, certificate: &Certificate) {
        let waiting = &mut self.chains.entry(header.chain).or_default().uncertified;
        let Some(last) = waiting.iter().position(|block| block.header == *header) else { return };
        let blocks: Vec<_> = waiting.drain(..=last).collect();
        let headers: Vec<_> = blocks.iter().map(|block| block.header.clone()).collect();
        for (next, block) in (1..).zip(blocks).filter(|(_, block)| !block.outcomes.is_empty()) {
            let Ok(body) = decode_exact(&block.body) else { continue };
            let (descendants, certificate) = (headers[next..].to_vec(), certificate.clone());
            self.list(&Arc::new(CertifiedBlock { block, body, descendants, certificate }));
        }
    }

    /// The chains that have executed a block.
    pub fn chain_ids(&self) -> impl Iterator<Item = ChainId> {
        self.chains.keys().copied()
    }

    /// The version of a chain's rules; 0 before its first block.
    #[must_use]
    pub fn version(&self, chain: ChainId) -> u64 {
        self.chains.get(&chain).map_or(0, |chain| chain.version)
    }

    #[must_use]
    pub fn is_upgraded(&self, chain: ChainId) -> bool {
        self.upgraded_at_us(&[chain]).is_some()
    }

    /// Since when all of these chains have [`UPGRADED`] rules or newer ones.
    #[must_use]
    pub fn upgraded_at_us(&self, chains: &[ChainId]) -> Option<u64> {
        let later = |latest: u64, chain| Some(latest.max(self.chains.get(chain)?.upgraded_at_us?));
        chains.iter().try_fold(0, later)
    }

    fn list(&mut self, block: &Arc<CertifiedBlock>) {
        for archived in payments_in(block) {
            let (payment, receipt) = (archived.payment, archived.receipt);
            if receipt.code.is_committed() && receipt.link() == Some(Link::ExchangeOf(payment.id)) {
                self.exchanges.push(archived.clone());
            }
            let list = match (payment.kind, receipt.code, receipt.replay) {
                (PaymentKind::Payment, OutcomeCode::Committed, false) => &mut self.paid,
                (PaymentKind::Payment, OutcomeCode::Held, false) => &mut self.holds,
                (PaymentKind::Payment, ..) => &mut self.unpaid,
                _ => &mut self.others,
            };
            list.push(archived);
        }
    }
}

fn payments_in(block: &Arc<CertifiedBlock>) -> impl Iterator<Item = ArchivedPayment> {
    (0..).zip(block.block.outcomes.iter(&block.body)).filter_map(
        move |(index, (subject, receipt))| {
            let Subject::Payment(record) = subject else { return None };
            let payment = record.parse().ok()?;
            Some(ArchivedPayment { payment, receipt: *receipt, block: Arc::clone(block), index })
        },
    )
}

impl ArchivedPayment {
    #[must_use]
    pub fn all_of_block(&self) -> Vec<Self> {
        payments_in(&self.block).collect()
    }

    #[must_use]
    pub fn is_committed_redeem(&self) -> bool {
        self.payment.kind == PaymentKind::Redeem && self.receipt.code.is_committed()
    }

    #[must_use]
    pub fn proof(&self) -> Option<ProvedPayment> {
        self.outcome_proof()?.into_payment()
    }

    /// For the submitted leg of an exchange.
    #[must_use]
    pub fn exchange_proof(&self) -> Option<ExchangeProof> {
        let CertifiedBlock { block, body, descendants, certificate } = &*self.block;
        let (header, descendants, certificate) =
            (block.header.clone(), descendants.clone(), certificate.clone());
        let proof = BlockProof { header, descendants, certificate, shape: None };
        ExchangeProof::from_block(proof, body, &block.outcomes, self.payment.id)
    }

    #[must_use]
    pub fn found(&self) -> Option<PaymentFound> {
        let Header { height, time, .. } = self.block.block.header;
        let position = Position::new(height, self.index)?;
        Some(PaymentFound { payment: Some(self.payment), receipt: self.receipt, position, time })
    }

    /// The institution that signed its batch; `None` for a late outcome.
    #[must_use]
    pub fn submitter(&self) -> Option<InstitutionId> {
        self.origin()?.institution
    }

    /// Its institution, and the hash of its caller's key.
    #[must_use]
    pub fn key(&self) -> Option<(InstitutionId, u128)> {
        let origin = self.origin()?;
        Some((origin.institution?, origin.terms?.key?.hash))
    }

    fn origin(&self) -> Option<Origin<'_>> {
        let mut all = with_terms(&self.block.body, &self.block.block.outcomes);
        all.nth(usize::try_from(self.index).ok()?).map(|(.., origin)| origin)
    }

    #[must_use]
    pub fn outcome_proof(&self) -> Option<OutcomeProof> {
        let CertifiedBlock { block, body, descendants, certificate } = &*self.block;
        let (header, after, votes) =
            (block.header.clone(), descendants.clone(), certificate.clone());
        OutcomeProof::from_block(header, after, votes, body, &block.outcomes, self.index)
    }
}
