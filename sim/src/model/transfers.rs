//! Transfers between users of different chains.

use tributary_chain::Message;
use tributary_chain::message::{Transfer, TransferOutcome};
use tributary_types::payment::Payment;
use tributary_types::{ChainId, OutcomeCode, PaymentId, PaymentRecord, Position, Receipt};

use super::chain::{Chain, NO_ENTRY, Refused, SignedPayment, moved};
use super::growth::Note;
use super::payments::{check_available, check_shape};
use super::rules::{TOTAL_MAX, UNANSWERED_MAX};

impl Chain {
    /// Debits the payer and sends the money to the payee's chain.
    pub(super) fn send_transfer(
        &mut self,
        signed: SignedPayment<'_>,
        peer: ChainId,
    ) -> Result<Receipt, Refused> {
        let payment = &signed.payment;
        let payer = self.holder(payment.debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        self.check_parties(payment, Some(&payer), None)?;
        self.check_owner(&payer, signed)?;
        let amount = payment.amount.get();
        check_available(&payer, amount)?;
        // A refused transfer comes back, so an account without room for it cannot send one.
        let credits = self.accounts.get(&payment.debit).map_or(0, |account| account.credits);
        if credits > TOTAL_MAX || !self.may_owe(peer, payment.asset, amount) {
            return Err(OutcomeCode::AmountOverflow.into());
        }
        if !self.can_ask(peer) {
            return Err(OutcomeCode::LimitReached.into());
        }
        let passed = self.check_policies(signed, &[*payment])?;
        self.check_headroom(&[*payment], "clearing: no headroom, transfer")?;
        self.ask_for_credit(peer, payment);
        let previous_debit = self.debit(payment.debit, amount, self.block.position());
        self.follow_policies(passed);
        Ok(moved(OutcomeCode::InTransit, previous_debit, NO_ENTRY))
    }

    fn can_ask(&self, peer: ChainId) -> bool {
        self.channels.get(&peer).is_some_and(|channel| channel.has_room_for_request())
            && self.in_transit.get(&peer).is_none_or(|open| open.len() < UNANSWERED_MAX)
    }

    fn ask_for_credit(&mut self, peer: ChainId, payment: &Payment) {
        if let Some(channel) = self.channels.get_mut(&peer) {
            channel.send(Message::Transfer(Transfer { payment: PaymentRecord::from(payment) }));
        }
        self.in_transit.entry(peer).or_default().push_back(*payment);
        self.owe(peer, payment.asset, payment.amount.get());
    }

    /// Credits or refuses a transfer from another chain, and answers it.
    pub(super) fn take_transfer(&mut self, source: ChainId, transfer: &Transfer) -> Option<()> {
        let payment = transfer.payment.parse().ok()?;
        check_shape(&payment, self.is_hf()).ok()?;
        if let Some(owner) = self.elsewhere(payment.credit).filter(|_| self.shape.has_moves) {
            self.channels.get_mut(&source)?.send(Note::TransferMoved(payment.id, owner));
            return Some(());
        }
        let position = self.block.late_position();
        let receipt = match self.credit_transfer(source, &payment, position) {
            Ok(previous_credit) => moved(OutcomeCode::Committed, NO_ENTRY, previous_credit),
            Err(refused) => refused.receipt(),
        };
        self.block.late.push((transfer.payment, receipt));
        let answer = TransferOutcome { id: payment.id, code: receipt.code };
        self.channels.get_mut(&source)?.send(Message::TransferOutcome(answer));
        Some(())
    }

    /// The answer to the oldest transfer to `source`. If it was refused, the payer gets the money
    /// back, whatever the status of the account.
    pub(super) fn take_transfer_outcome(
        &mut self,
        source: ChainId,
        outcome: &TransferOutcome,
    ) -> Option<()> {
        let payment = self.in_transit.get_mut(&source)?.pop_front()?;
        if payment.id != outcome.id || outcome.code.is_pending() {
            return None;
        }
        if outcome.code == OutcomeCode::Committed {
            self.count(&payment);
            self.decide(&payment, moved(outcome.code, NO_ENTRY, NO_ENTRY));
            return Some(());
        }
        self.return_money(source, &payment, outcome.code)
    }

    /// `source` says that the payee of the oldest transfer is on the chain `named`. The transfer goes
    /// there while its id is in the window, and afterwards only where this chain's table leads.
    pub(super) fn follow_payee(
        &mut self,
        source: ChainId,
        id: PaymentId,
        named: ChainId,
    ) -> Option<()> {
        let payment = self.in_transit.get_mut(&source)?.pop_front().filter(|it| it.id == id)?;
        let Some(owner) = self.elsewhere(payment.credit) else {
            return match self.credit_transfer(source, &payment, self.block.late_position()) {
                Ok(previous) => {
                    self.count(&payment);
                    self.decide(&payment, moved(OutcomeCode::Committed, NO_ENTRY, previous));
                    Some(())
                }
                Err(refused) => self.return_money(source, &payment, refused.code),
            };
        };
        let next = match id.time() >= self.oldest_id() {
            true => [named, source].into_iter().find(|peer| self.can_ask(*peer)),
            false => Some(owner).filter(|owner| *owner != source && self.can_ask(*owner)),
        };
        let Some(next) = next else {
            return self.return_money(source, &payment, OutcomeCode::TooManyWaiting);
        };
        self.be_owed(source, payment.asset, payment.amount.get())?;
        self.ask_for_credit(next, &payment);
        Some(())
    }

    fn return_money(
        &mut self,
        source: ChainId,
        payment: &Payment,
        code: OutcomeCode,
    ) -> Option<()> {
        self.be_owed(source, payment.asset, payment.amount.get())?;
        let previous = self.credit(payment.debit, payment.amount.get(), self.block.late_position());
        self.decide(payment, moved(code, previous, NO_ENTRY));
        Some(())
    }

    fn credit_transfer(
        &mut self,
        source: ChainId,
        payment: &Payment,
        position: Position,
    ) -> Result<Position, Refused> {
        self.check_home(payment.credit)?;
        self.check_asset(payment.asset)?;
        let payee = self.holder(payment.credit).ok_or(OutcomeCode::UnknownCreditAccount)?;
        self.check_parties(payment, None, Some(&payee))?;
        let amount = payment.amount.get();
        if payee.room < amount {
            return Err(OutcomeCode::AmountOverflow.into());
        }
        let passed = self.check_payee(payment, "policies: arriving transfer refused")?;
        self.be_owed(source, payment.asset, amount).ok_or(OutcomeCode::AmountOverflow)?;
        self.follow_policies(passed);
        Ok(self.credit(payment.credit, amount, position))
    }
}
