//! Transfers between users of different chains.
//!
//! The payer's chain debits the payer, credits its control account and sends a [`Transfer`]. The
//! payee's chain credits the payee from its own control account or refuses, and always replies, in
//! order. The payer gets the money back only after a refusal that the payee's chain certified,
//! never after a timeout.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::Message;
use tributary_chain::message::{Transfer, TransferOutcome};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_exact};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, ChainId, Domain, Hash, OutcomeCode, PaymentId, PaymentRecord, Position,
};

use crate::collections::queue::Queue;
use crate::execute::block::Block;
use crate::execute::movement::{Movement, UserMovement, check_user_slot};
use crate::execute::payment::moved;
use crate::execute::permit::{Permit, Plan, Token};
use crate::features::exchange::remote::LastLeg;
use crate::limits::UNANSWERED_MAX;
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::{ExchangeLeg, ShapeMessage, TransferMoved};
use crate::state::Core;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;
use crate::user::UserChain;

const NOT_THE_OLDEST: RuleBroken = RuleBroken("reply to a transfer that is not the oldest");

/// Unanswered transfers, by the payee's chain. An exchange has an entry for each leg, and only its last leg pays a
/// customer.
#[derive(Debug, Clone)]
pub(crate) struct Transfers {
    queues: BTreeMap<ChainId, Queue<InTransit>>,
    /// Number and sum of the unanswered transfers of each payer. An account with any cannot be closed.
    payers: BTreeMap<AccountId, (u32, u128)>,
    hash: Hash,
    stale: bool,
    dirty: BTreeSet<ChainId>,
}

/// An unanswered transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct InTransit {
    pub(crate) payment: Payment,
}

impl Encode for InTransit {
    fn encode(&self, out: &mut Vec<u8>) {
        PaymentRecord::from(&self.payment).encode(out);
    }
}

impl Decode for InTransit {
    const BYTES_MIN: usize = PaymentRecord::BYTES;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let malformed = DecodeError::Invalid { what: "transfer in transit", value: 0 };
        let payment = PaymentRecord::decode(reader)?.parse().map_err(|_| malformed)?;
        Ok(Self { payment })
    }
}

impl Transfers {
    pub(crate) fn new(peers: impl Iterator<Item = ChainId>) -> Self {
        let queues = peers.map(|peer| (peer, Queue::default())).collect();
        let (payers, dirty) = (BTreeMap::new(), BTreeSet::new());
        Self { queues, payers, hash: Hash::ZERO, stale: true, dirty }
    }

    /// Unanswered transfers to `peer`, oldest first.
    pub(crate) fn to(&self, peer: ChainId) -> impl Iterator<Item = &Payment> {
        self.queues.get(&peer).into_iter().flat_map(Queue::iter).map(|transit| &transit.payment)
    }

    /// Whether an account has unanswered transfers.
    pub(crate) fn has_payer(&self, account: AccountId) -> bool {
        self.payers.contains_key(&account)
    }

    /// What may come back to this payer.
    pub(crate) fn sum_of(&self, payer: AccountId) -> Amount {
        Amount::new(self.payers.get(&payer).map_or(0, |(_, sum)| *sum))
    }

    /// The accounts with unanswered transfers.
    pub(crate) fn payers(&self) -> impl Iterator<Item = AccountId> {
        self.payers.keys().copied()
    }

    pub(crate) fn add_peer(&mut self, peer: ChainId) {
        self.queues.entry(peer).or_default();
        self.stale = true;
    }

    pub(crate) fn unanswered(&self, peer: ChainId) -> usize {
        self.queues.get(&peer).map_or(0, Queue::len)
    }

    /// The entries for all peers.
    pub(crate) fn count(&self) -> usize {
        self.queues.values().map(Queue::len).sum()
    }

    /// What `payers` must be, by the queues.
    fn derived_payers(&self) -> BTreeMap<AccountId, (u32, u128)> {
        let mut payers = BTreeMap::new();
        for transit in self.queues.values().flat_map(Queue::iter) {
            count_in(&mut payers, &transit.payment);
        }
        payers
    }

    fn push(&mut self, peer: ChainId, payment: Payment) {
        count_in(&mut self.payers, &payment);
        self.queues.entry(peer).or_default().push(InTransit { payment });
        self.stale = true;
        self.dirty.insert(peer);
    }

    pub(crate) fn pop(&mut self, peer: ChainId) {
        let popped = self.queues.get_mut(&peer).and_then(Queue::pop);
        if let Some(InTransit { payment }) = popped {
            if let Some((count, sum)) = self.payers.get_mut(&payment.debit) {
                (*count, *sum) = (*count - 1, sum.wrapping_sub(payment.amount.get()));
                if *count == 0 {
                    self.payers.remove(&payment.debit);
                }
            }
            self.stale = true;
            self.dirty.insert(peer);
        }
    }
}

/// Only the amounts of rules before version 5 can make a sum wrap around.
fn count_in(payers: &mut BTreeMap<AccountId, (u32, u128)>, payment: &Payment) {
    let (count, sum) = payers.entry(payment.debit).or_default();
    (*count, *sum) = (*count + 1, sum.wrapping_add(payment.amount.get()));
}

/// One page for each peer. The peers ascend, and a peer's index is its page number.
impl Part for Transfers {
    fn commit(&mut self, root: &mut Root) {
        if std::mem::take(&mut self.stale) {
            let mut bytes = Vec::new();
            for (peer, queue) in &self.queues {
                peer.encode(&mut bytes);
                queue.commitment().encode(&mut bytes);
            }
            self.hash = Domain::StatePart.hash(&bytes);
        }
        root.parts.transfers = self.hash;
    }

    fn pages(&self) -> Vec<u32> {
        (0..).take(self.queues.len()).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        let dirty = std::mem::take(&mut self.dirty);
        let peers = (0..).zip(self.queues.keys()).filter(|(_, peer)| dirty.contains(peer));
        peers.map(|(number, _)| number).collect()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(queue) = self.queues.values().nth(number as usize).filter(|it| !it.is_empty()) {
            queue.encode(out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (number, bytes) in pages {
            let queue: Queue<InTransit> =
                decode_exact(&bytes).map_err(|error| (number, error.to_string()))?;
            let own = self.queues.values_mut().nth(number as usize);
            let Some(own) = own.filter(|_| queue.is_consistent()) else {
                let reason = "the peer does not exist, or the queue does not match its digests";
                return Err((number, reason.to_owned()));
            };
            *own = queue;
        }
        (self.payers, self.stale) = (self.derived_payers(), true);
        Ok(())
    }

    /// Whether the queues match their digests and the counts per payer.
    fn is_consistent(&self) -> bool {
        self.derived_payers() == self.payers
            && self.queues.values().all(|it| it.is_consistent() && it.len() <= UNANSWERED_MAX)
    }
}

impl UserChain {
    /// Whether another user chain may be sent a message that it must answer.
    pub(crate) fn can_ask(&self, core: &Core, peer: ChainId) -> bool {
        self.can_ask_for(core, peer, 1)
    }

    /// The same for a message whose reply decides so many payments.
    pub(crate) fn can_ask_for(&self, core: &Core, peer: ChainId, payments: usize) -> bool {
        self.transfers.unanswered(peer) + core.open_questions(peer) + payments <= UNANSWERED_MAX
            && core.channels.can_send_request(peer)
            && !core.is_given_up(peer)
    }

    /// The transfer or last leg that a reply of `peer` is about, after the number of legs before it.
    fn oldest_sent(&self, peer: ChainId, id: PaymentId) -> Result<(usize, Payment), RuleBroken> {
        let sent = self.transfers.to(peer).copied().enumerate().find(|(_, it)| it.credit.is_user());
        sent.filter(|(_, it)| it.id == id).ok_or(NOT_THE_OLDEST)
    }

    /// The transfer, or the legs of the exchange, that a reply of `peer` is about.
    pub(super) fn oldest_legs(
        &self,
        peer: ChainId,
        id: PaymentId,
    ) -> Result<Vec<Payment>, RuleBroken> {
        let (place, _) = self.oldest_sent(peer, id)?;
        Ok(self.transfers.to(peer).take(place + 1).copied().collect())
    }

    /// Sends a transfer, or the last leg of an exchange. All legs then wait for the reply.
    pub(crate) fn send_legs(&mut self, _: Token, core: &mut Core, peer: ChainId, legs: &[Payment]) {
        let message = match legs {
            [] => return,
            [transfer] => Message::Transfer(Transfer { payment: transfer.into() }),
            [first, .., last] => {
                let leg = ExchangeLeg { exchange: first.id, payer: first.debit, leg: last.into() };
                ShapeMessage::ExchangeLeg(leg).into()
            }
        };
        core.channels.send(peer, message);
        legs.iter().for_each(|leg| self.transfers.push(peer, *leg));
    }

    /// Credits a transfer from another chain or refuses it, and sends the reply.
    ///
    /// # Errors
    /// [`RuleBroken`] for a message that a correct chain never sends. Then nothing is changed.
    pub(crate) fn transfer_in(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        transfer: &Transfer,
    ) -> Result<(), RuleBroken> {
        let record = transfer.payment;
        let payment = record.parse().map_err(|_| RuleBroken("transfer of a malformed payment"))?;
        if Movement::of(&payment) != Ok(Movement::User(UserMovement::UserToUser)) {
            return Err(RuleBroken("transfer of a payment that is not a transfer"));
        }
        if core.redirect_transfer(source, &payment)? {
            return Ok(());
        }
        let receipt = match self.credit_transfer(core, block, source, &payment, None) {
            Ok(previous_credit) => moved(OutcomeCode::Committed, Position::NONE, previous_credit),
            Err(refusal) => refusal.into(),
        };
        block.record_late(record, receipt);
        let answer = TransferOutcome { id: payment.id, code: receipt.code };
        core.channels.send(source, Message::TransferOutcome(answer));
        Ok(())
    }

    /// Applies the reply to the oldest unanswered transfer to `source`.
    ///
    /// # Errors
    /// [`RuleBroken`] if the reply is for another transfer or is not final. Then nothing is
    /// changed.
    pub(crate) fn apply_transfer_reply(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        outcome: &TransferOutcome,
    ) -> Result<(), RuleBroken> {
        let (earlier_legs, payment) = self.oldest_sent(source, outcome.id)?;
        if outcome.code.is_pending() {
            return Err(RuleBroken("reply that is not final"));
        }
        if earlier_legs > 0 {
            let legs = self.oldest_legs(source, outcome.id)?;
            self.check_end(core, source, &legs)?;
            let end = match outcome.code {
                OutcomeCode::Committed => LastLeg::Confirmed,
                code => LastLeg::Refused(code),
            };
            return self.end_exchange(core, block, source, &legs, end);
        }
        let receipt = if outcome.code.is_committed() {
            moved(OutcomeCode::Committed, Position::NONE, Position::NONE)
        } else {
            let previous_debit = self.return_money(core, block, source, &payment)?;
            moved(outcome.code, previous_debit, Position::NONE)
        };
        self.transfers.pop(source);
        core.decide(block, &payment, receipt);
        self.end_charge(core, block, &payment, receipt.code.is_committed());
        Ok(())
    }

    /// Credits the payee as the next late outcome. Returns the position of the previous entry in its history.
    /// The last leg of an exchange comes with the exchange's payer.
    pub(crate) fn credit_transfer(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        payment: &Payment,
        payer_of_exchange: Option<AccountId>,
    ) -> Result<Position, Refusal> {
        check_user_slot(payment.credit, &core.rules)?;
        core.check_asset(payment.asset)?;
        let plan = Plan::Incoming(payment, source, payer_of_exchange);
        Ok(self.move_money(core, block, plan)?.previous_credit)
    }

    /// Returns a refused payment's money to the payer, as the next late outcome. Returns the
    /// position of the previous entry in the payer's history.
    pub(crate) fn return_money(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        payment: &Payment,
    ) -> Result<Position, RuleBroken> {
        let permit =
            Permit::for_end_of_transit(self, core, block, (source, payment), payment.debit)?;
        core.compliance.leave_out_returned(payment.debit, payment.amount);
        Ok(self.book(core, block, permit).previous_credit)
    }
}

impl Core {
    /// If the payee is on another chain, replies with that chain and returns `true`.
    ///
    /// # Errors
    /// [`RuleBroken`] if no reply fits the outbox.
    pub(crate) fn redirect_transfer(
        &mut self,
        source: ChainId,
        payment: &Payment,
    ) -> Result<bool, RuleBroken> {
        if !self.channels.can_send_reply(source) {
            return Err(RuleBroken("too many unanswered transfers"));
        }
        let to = self.owner_of(payment.credit);
        let has_moved = self.shape.has_moves() && to != self.rules.chain;
        if has_moved {
            let reply = ShapeMessage::TransferMoved(TransferMoved { id: payment.id, to });
            self.channels.send(source, reply.into());
        }
        Ok(has_moved)
    }
}
