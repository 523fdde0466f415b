//! Transfers and exchanges between users of different chains. All legs of an exchange stay in transit until the
//! answer to its last one.

use tributary_chain::Message;
use tributary_chain::message::{Transfer, TransferOutcome};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, ChainId, ExchangeStep, OutcomeCode, PaymentId, PaymentRecord, Position, Receipt,
};

use super::chain::{Chain, NO_ENTRY, Refused, SignedPayment, moved};
use super::growth::Note;
use super::payments::{check_available, check_shape};
use super::rules::{TOTAL_MAX, UNANSWERED_MAX};

/// How a transfer or a last leg has ended.
#[derive(Clone, Copy)]
enum End {
    CreditedThere,
    /// The payee has moved to the payer's chain. This is its previous entry.
    CreditedHere(Position),
    Refused(OutcomeCode),
}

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
        if !self.can_ask(peer, 1) {
            return Err(OutcomeCode::LimitReached.into());
        }
        let passed = self.check_policies(signed, &[*payment])?;
        self.check_headroom(&[*payment], "clearing: no headroom, transfer")?;
        self.ask_for_credit(peer, &[*payment]);
        let previous_debit = self.debit(payment.debit, amount, self.block.position());
        self.open_charge(payment, passed);
        Ok(moved(OutcomeCode::InTransit, previous_debit, NO_ENTRY))
    }

    pub(crate) fn can_ask(&self, peer: ChainId, legs: usize) -> bool {
        self.channels.get(&peer).is_some_and(|channel| channel.has_room_for_request())
            && self.in_transit.get(&peer).is_none_or(|open| open.len() + legs <= UNANSWERED_MAX)
    }

    /// `legs` has a transfer, or all legs of an exchange.
    pub(crate) fn ask_for_credit(&mut self, peer: ChainId, legs: &[Payment]) {
        match (self.channels.get_mut(&peer), legs) {
            (Some(channel), [transfer]) => {
                channel.send(Message::Transfer(Transfer { payment: transfer.into() }))
            }
            (Some(channel), [first, .., last]) => {
                channel.send(Note::ExchangeLeg(first.id, first.debit, last.into()))
            }
            _ => {}
        }
        for leg in legs {
            self.in_transit.entry(peer).or_default().push_back(*leg);
            self.owe(peer, leg.asset, leg.amount.get());
        }
    }

    /// Credits or refuses a transfer from another chain, and answers it.
    pub(super) fn take_transfer(&mut self, source: ChainId, transfer: &Transfer) -> Option<()> {
        let payment = transfer.payment.parse().ok()?;
        check_shape(&payment, self.is_hf()).ok()?;
        if let Some(owner) = self.elsewhere(payment.credit).filter(|_| self.shape.has_moves) {
            self.channels.get_mut(&source)?.send(Note::TransferMoved(payment.id, owner));
            return Some(());
        }
        let receipt = match self.credit_transfer(source, &payment, None) {
            Ok(previous_credit) => moved(OutcomeCode::Committed, NO_ENTRY, previous_credit),
            Err(refused) => refused.receipt(),
        };
        self.block.late.push((transfer.payment, receipt));
        let answer = TransferOutcome { id: payment.id, code: receipt.code };
        self.channels.get_mut(&source)?.send(Message::TransferOutcome(answer));
        Some(())
    }

    /// As [`Chain::take_transfer`], for the last leg of `payer`'s exchange. A refusal has no outcome here.
    pub(super) fn take_leg(
        &mut self,
        source: ChainId,
        (exchange, payer): (PaymentId, AccountId),
        record: &PaymentRecord,
    ) -> Option<()> {
        let leg = record.parse().ok()?;
        if let Some(owner) = self.elsewhere(leg.credit).filter(|_| self.shape.has_moves) {
            self.channels.get_mut(&source)?.send(Note::TransferMoved(leg.id, owner));
            return Some(());
        }
        let credited = self.credit_transfer(source, &leg, Some(payer));
        if let Ok(previous) = credited {
            let detail = ExchangeStep::Arrived.to_detail(exchange);
            let receipt = Receipt { detail, ..moved(OutcomeCode::Committed, NO_ENTRY, previous) };
            self.block.late.push((*record, receipt));
        }
        let code = credited.map_or_else(|refused| refused.code, |_| OutcomeCode::Committed);
        self.channels
            .get_mut(&source)?
            .send(Message::TransferOutcome(TransferOutcome { id: leg.id, code }));
        Some(())
    }

    /// The answer to the oldest transfer to `source`. If it was refused, the payer gets the money
    /// back, whatever the status of the account.
    pub(super) fn take_transfer_outcome(
        &mut self,
        source: ChainId,
        outcome: &TransferOutcome,
    ) -> Option<()> {
        let legs = self.take_oldest(source, outcome.id)?;
        match outcome.code {
            code if code.is_pending() => None,
            OutcomeCode::Committed => self.end_transit(source, &legs, End::CreditedThere),
            code => self.end_transit(source, &legs, End::Refused(code)),
        }
    }

    /// `source` says that the payee of the oldest transfer is on the chain `named`. The transfer goes
    /// there while its id is in the window, and afterwards only where this chain's table leads.
    pub(super) fn follow_payee(
        &mut self,
        source: ChainId,
        id: PaymentId,
        named: ChainId,
    ) -> Option<()> {
        let legs = self.take_oldest(source, id)?;
        let (last, payer) = (legs.last()?, (legs.len() > 1).then(|| legs[0].debit));
        let Some(owner) = self.elsewhere(last.credit) else {
            let credited = self.credit_transfer(source, last, payer);
            let end = credited.map_or_else(|refused| End::Refused(refused.code), End::CreditedHere);
            return self.end_transit(source, &legs, end);
        };
        let next = match id.time() >= self.oldest_id() {
            true => [named, source].into_iter().find(|peer| self.can_ask(*peer, legs.len())),
            false => {
                Some(owner).filter(|owner| *owner != source && self.can_ask(*owner, legs.len()))
            }
        };
        let Some(next) = next else {
            return self.end_transit(source, &legs, End::Refused(OutcomeCode::TooManyWaiting));
        };
        legs.iter().try_for_each(|leg| self.be_owed(source, leg.asset, leg.amount.get()))?;
        self.ask_for_credit(next, &legs);
        self.block
            .seen
            .extend(payer.filter(|_| next != source).map(|_| "exchange: follows its payee"));
        Some(())
    }

    /// Removes the oldest transfer, or the legs of the oldest exchange. The one that pays a user must have this id.
    fn take_oldest(&mut self, source: ChainId, id: PaymentId) -> Option<Vec<Payment>> {
        let open = self.in_transit.get_mut(&source)?;
        let last =
            open.iter().position(|it| it.credit.is_user()).filter(|at| open[*at].id == id)?;
        Some(open.drain(..=last).collect())
    }

    /// The last leg has its outcome first.
    fn end_transit(&mut self, source: ChainId, legs: &[Payment], end: End) -> Option<()> {
        for leg in legs.iter().rev() {
            let (step, previous) = match end {
                End::Refused(code) => {
                    self.return_money(source, leg, code)?;
                    continue;
                }
                _ if !leg.credit.is_user() => {
                    self.be_owed(source, leg.asset, leg.amount.get())?;
                    (
                        ExchangeStep::Credited,
                        self.credit(leg.credit, leg.amount.get(), self.block.late_position()),
                    )
                }
                End::CreditedHere(previous) => (ExchangeStep::Credited, previous),
                End::CreditedThere => (ExchangeStep::Confirmed, NO_ENTRY),
            };
            let mut receipt = moved(OutcomeCode::Committed, NO_ENTRY, previous);
            if legs.len() > 1 {
                receipt.detail = step.to_detail(legs[0].id);
            }
            self.count(leg);
            self.decide(leg, receipt);
        }
        self.end_charge(&legs[0], !matches!(end, End::Refused(_)));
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

    /// Credits the payee as the next late outcome. The last leg of an exchange comes with the first payer.
    fn credit_transfer(
        &mut self,
        source: ChainId,
        payment: &Payment,
        first_payer: Option<AccountId>,
    ) -> Result<Position, Refused> {
        self.check_home(payment.credit)?;
        self.check_asset(payment.asset)?;
        let payee = self.holder(payment.credit).ok_or(OutcomeCode::UnknownCreditAccount)?;
        self.check_parties(payment, None, Some(&payee))?;
        let amount = payment.amount.get();
        if payee.room < amount {
            return Err(OutcomeCode::AmountOverflow.into());
        }
        let passed = match first_payer {
            Some(payer) => self.check_payee_of_exchange(payer, payment)?,
            None => self.check_payee(payment, "policies: arriving transfer refused")?,
        };
        self.be_owed(source, payment.asset, amount).ok_or(OutcomeCode::AmountOverflow)?;
        self.follow_policies(passed);
        Ok(self.credit(payment.credit, amount, self.block.late_position()))
    }
}
