//! Transfers between users of different chains.
//!
//! The payer's chain debits the payer, credits its control account and sends a [`Transfer`]. The
//! payee's chain credits the payee from its own control account or refuses, and always replies, in
//! order. The payer gets the money back only after a refusal that the payee's chain certified,
//! never after a timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::slice::from_ref;

use tributary_chain::Message;
use tributary_chain::message::{Transfer, TransferOutcome};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_exact};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, ChainId, Domain, Hash, OutcomeCode, PaymentId, PaymentRecord, Position,
    Receipt,
};

use crate::collections::queue::Queue;
use crate::compliance::PolicyInput;
use crate::execute::block::Block;
use crate::execute::movement::{Movement, UserMovement, check_user_slot};
use crate::execute::party::PartyRow as _;
use crate::execute::payment::{PaymentContext, moved};
use crate::limits::UNANSWERED_MAX;
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::{ExchangeLeg, ShapeMessage, TransferMoved};
use crate::state::Core;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;
use crate::user::UserChain;
use crate::user::exchanges::LastLeg;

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

    pub(super) fn pop(&mut self, peer: ChainId) {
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
    pub(crate) fn send_legs(&mut self, core: &mut Core, peer: ChainId, legs: &[Payment]) {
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

    /// Debits a payer and sends the transfer to the payee's chain.
    pub(crate) fn transfer_out(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        peer: ChainId,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        let payment = context.payment;
        let debit = core.accounts.debit_row(payment.debit, context.row_hints.debit)?;
        let control = core.control(peer, payment.asset).ok_or(OutcomeCode::UnknownAsset)?;
        let payer = core.accounts.row(debit);
        core.check_parties(payment, Some(payer.party()), None)?;
        context.check_owner(payer, core)?;
        let debits = core.debits_after(debit, payment.amount)?;
        // If the transfer is refused, this account must be able to take the money back.
        payer.credits_after(Amount::ZERO)?;
        let overflow = OutcomeCode::AmountOverflow;
        let owed = core.accounts.row(control).after_owing(payment.amount).ok_or(overflow)?;
        if !self.can_ask(core, peer) {
            return Err(OutcomeCode::LimitReached.into());
        }
        let writes =
            self.check_policies(core, block, context, PolicyInput::of(payment, Some(debit), None))?;
        core.reserve_headroom(payment)?;
        let previous_debit = core.accounts.row_mut(debit).debit(debits, context.position);
        core.accounts.row_mut(control).set_totals(owed);
        self.send_legs(core, peer, from_ref(payment));
        self.write_for_policies(core, block, writes);
        Ok(moved(OutcomeCode::InTransit, previous_debit, Position::NONE))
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
        let position = block.late_position();
        let receipt = if outcome.code.is_committed() {
            moved(OutcomeCode::Committed, Position::NONE, Position::NONE)
        } else {
            let previous_debit = return_money(core, source, &payment, position)?;
            moved(outcome.code, previous_debit, Position::NONE)
        };
        self.transfers.pop(source);
        core.decide(block, &payment, receipt);
        Ok(())
    }

    /// Credits the payee as the next late outcome. Returns the position of the previous entry in its history.
    /// The last leg of an exchange comes with the exchange's payer.
    pub(super) fn credit_transfer(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        payment: &Payment,
        payer_of_exchange: Option<AccountId>,
    ) -> Result<Position, Refusal> {
        check_user_slot(payment.credit, &core.rules)?;
        core.check_asset(payment.asset)?;
        let control = core.control(source, payment.asset).ok_or(OutcomeCode::UnknownAsset)?;
        let credit = core.accounts.credit_row(payment.credit, None)?;
        let payee = core.accounts.row(credit);
        core.check_parties(payment, None, Some(payee.party()))?;
        let credits = payee.credits_after(payment.amount)?;
        let overflow = OutcomeCode::AmountOverflow;
        let totals = core.accounts.row(control).after_being_owed(payment.amount).ok_or(overflow)?;
        let writes = match payer_of_exchange {
            Some(payer) => self.check_exchange_payee(core, block.time, (payer, payment), credit)?,
            None => self.check_payee(core, block.time, payment, credit)?,
        };
        self.write_for_policies(core, block, writes);
        core.accounts.row_mut(control).set_totals(totals);
        Ok(core.accounts.row_mut(credit).credit(credits, block.late_position()))
    }
}

impl Core {
    /// If the payee is on another chain, replies with that chain and returns `true`.
    ///
    /// # Errors
    /// [`RuleBroken`] if no reply fits the outbox.
    pub(super) fn redirect_transfer(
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

/// Returns the money to the payer, whatever the account's status. The account cannot have been
/// closed in the meantime. Returns the position of the previous entry in its history.
pub(super) fn return_money(
    core: &mut Core,
    source: ChainId,
    payment: &Payment,
    position: Position,
) -> Result<Position, RuleBroken> {
    let unknown = RuleBroken("refusal of a transfer that was never sent");
    let control = core.control(source, payment.asset).ok_or(unknown)?;
    let payer = core.accounts.find(payment.debit).ok_or(unknown)?;
    let overflow = RuleBroken("returned money that overflows a total");
    let totals = core.accounts.row(control).after_being_owed(payment.amount).ok_or(overflow)?;
    let credits = core.accounts.row(payer).credits.checked_add(payment.amount).ok_or(overflow)?;
    core.accounts.row_mut(control).set_totals(totals);
    core.compliance.leave_out_returned(payment.debit, payment.amount);
    Ok(core.accounts.row_mut(payer).credit(credits, position))
}
