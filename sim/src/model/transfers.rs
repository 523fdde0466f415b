//! Transfers between users of different chains.

use tributary_chain::Message;
use tributary_chain::message::{Transfer, TransferOutcome};
use tributary_types::payment::Payment;
use tributary_types::{ChainId, OutcomeCode, Position, Receipt};

use super::chain::{Chain, NO_ENTRY, Refused, SignedPayment, moved};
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
        let under_way = self.in_transit.entry(peer).or_default();
        let channel = self.channels.get_mut(&peer).filter(|channel| channel.has_room_for_request());
        let Some(channel) = channel.filter(|_| under_way.len() < UNANSWERED_MAX) else {
            return Err(OutcomeCode::LimitReached.into());
        };
        channel.send(Message::Transfer(Transfer { payment: *signed.record }));
        under_way.push_back(*payment);
        self.owe(peer, payment.asset, amount);
        let previous_debit = self.debit(payment.debit, amount, self.block.position());
        Ok(moved(OutcomeCode::InTransit, previous_debit, NO_ENTRY))
    }

    /// Credits or refuses a transfer from another chain, and answers it.
    pub(super) fn take_transfer(&mut self, source: ChainId, transfer: &Transfer) -> Option<()> {
        let payment = transfer.payment.parse().ok()?;
        check_shape(&payment, self.is_hf()).ok()?;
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
        let position = self.block.late_position();
        let mut receipt = moved(outcome.code, NO_ENTRY, NO_ENTRY);
        if outcome.code != OutcomeCode::Committed {
            let amount = payment.amount.get();
            self.be_owed(source, payment.asset, amount)?;
            receipt.previous_debit = self.credit(payment.debit, amount, position);
        }
        self.decide(&payment, receipt);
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
        self.be_owed(source, payment.asset, amount).ok_or(OutcomeCode::AmountOverflow)?;
        Ok(self.credit(payment.credit, amount, position))
    }
}
