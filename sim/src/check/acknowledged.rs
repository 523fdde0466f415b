//! What was acknowledged was durable on a quorum at that time, is in the block that the answer
//! names, and is answered the same way again.

use std::collections::BTreeMap;

use tributary_chain::Header;
use tributary_ledger::BlockOutcomes;
use tributary_types::{BlockHeight, ChainId, OutcomeCode, Receipt};

use crate::model::ids::is_kept;
use crate::node::disk::Disk;
use crate::orders::OrderNumber;

#[derive(Debug, Default)]
pub struct Acknowledged {
    blocks: BTreeMap<(ChainId, BlockHeight), Block>,
    /// The highest block of which receipts were sent.
    told: BTreeMap<ChainId, BlockHeight>,
    /// Receipts that were sent before the replica reported the execution of their block.
    early: Vec<SentReceipts>,
}

/// Receipts that were sent to a caller.
#[derive(Debug, Clone)]
pub struct SentReceipts {
    pub chain: ChainId,
    pub height: BlockHeight,
    /// The index in the block of the first receipt.
    pub first_index: u32,
    pub receipts: Vec<Receipt>,
}

#[derive(Debug)]
struct Block {
    header: Header,
    body: Vec<u8>,
    receipts: Vec<Receipt>,
    /// The nodes of the validators before this block. `None` if twins have further disks, and under
    /// BFT, where the checker `decisions` has demanded more.
    nodes: Option<Vec<u16>>,
}

impl Acknowledged {
    pub fn height(&self, chain: ChainId) -> BlockHeight {
        self.told.get(&chain).copied().unwrap_or(BlockHeight::new(0))
    }

    /// A block was executed for the first time. Checks the receipts that were sent early.
    pub fn executed(
        &mut self,
        header: &Header,
        body: &[u8],
        outcomes: &BlockOutcomes,
        nodes: Option<Vec<u16>>,
        disks: &[Disk],
    ) -> Result<(), String> {
        let (header, body, receipts) = (header.clone(), body.to_vec(), outcomes.receipts.clone());
        self.blocks.insert((header.chain, header.height), Block { header, body, receipts, nodes });
        std::mem::take(&mut self.early).into_iter().try_for_each(|told| self.told(told, disks))
    }

    /// Receipts are sent to a caller.
    pub fn told(&mut self, told: SentReceipts, disks: &[Disk]) -> Result<(), String> {
        let SentReceipts { chain, height, first_index, ref receipts } = told;
        let Some(block) = self.blocks.get(&(chain, height)) else {
            self.early.push(told);
            return Ok(());
        };
        let place = || format!("chain {chain} height {height} from {first_index}");
        let first = usize::try_from(first_index).unwrap_or(usize::MAX);
        let stands = block.receipts.get(first..first.saturating_add(receipts.len()));
        if stands != Some(receipts.as_slice()) {
            return Err(format!("{}: sent {receipts:?}, the block has {stands:?}", place()));
        }
        let holds = |disk: &&Disk| disk.holds_block(&block.header, &block.body);
        if let Some(nodes) = &block.nodes {
            let of_members = nodes.iter().filter_map(|node| disks.get(usize::from(*node)));
            let quorum = nodes.len() / 2 + 1;
            let durable = of_members.filter(holds).take(quorum).count();
            if durable < quorum {
                return Err(format!("{}: sent when durable on {durable} of {quorum}", place()));
            }
        }
        let highest = self.told.entry(chain).or_insert(height);
        *highest = height.max(*highest);
        Ok(())
    }

    /// The run is over. Fails if receipts were sent of a block that was never executed.
    pub fn finish(&self) -> Result<(), String> {
        self.early
            .first()
            .map_or(Ok(()), |told| Err(format!("no replica executed the block of {told:?}")))
    }
}

/// An order with a known outcome was submitted again. Fails if the answer differs. Two changes are
/// allowed: the id may have expired, and an outcome may change that is not about the order itself.
pub fn asked_again(
    order: OrderNumber,
    known: OutcomeCode,
    code: OutcomeCode,
) -> Result<(), String> {
    let may_change = !is_kept(known) || code == OutcomeCode::Expired;
    if known == code || may_change || !is_kept(code) {
        return Ok(());
    }
    Err(format!("order {order} was {known}, asked again it is {code}"))
}
