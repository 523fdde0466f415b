//! The one way to move money: [`UserChain::permit`] checks a [`Plan`], and [`UserChain::book`]
//! books the resulting [`Permit`]. Booking cannot fail.
//!
//! The first check that fails gives the receipt its code, so the order of the checks is part of
//! consensus. Each step lists every plan: a new plan does not compile until it has chosen its checks.
//!
//! Money that skips checks gets its permit from [`exemptions`]. [`hf`] has the same two steps for
//! the HF chain, and [`transaction`] for transactions, splits and captures.

mod book;
mod exemptions;
pub(crate) mod hf;
mod transaction;

use std::slice::from_ref;

use tributary_chain::terms::TransactionTerms;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, ChainId, OutcomeCode, Position, Receipt, TimeMs};

use crate::execute::block::Block;
use crate::execute::party::PartyRow as _;
use crate::execute::payment::{PaymentContext, RowHints};
use crate::features::compliance::{PolicyInput, PolicyWrites};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::user::UserChain;

/// How a payment is to move or reserve money on a user chain.
#[derive(Clone, Copy)]
pub(crate) enum Plan<'a> {
    /// A customer pays a merchant's proxy.
    ToMerchant(&'a PaymentContext<'a>),
    /// Both parties are customers or issuers of this chain.
    Local(&'a PaymentContext<'a>),
    /// A customer pays a customer of that other chain.
    Outgoing(&'a PaymentContext<'a>, ChainId),
    /// A refund or payout. It is queued if the proxy has too little, or if others already wait.
    FromMerchant(&'a PaymentContext<'a>),
    /// A customer reserves money for a merchant until that time.
    Hold(&'a PaymentContext<'a>, TimeMs),
    /// Names the payee's chain, if that is another one.
    Exchange(&'a PaymentContext<'a>, Legs<'a>, Option<ChainId>),
    /// The oldest refund or payout in the queue of the proxy in that row, and the most that it may take.
    Queued(&'a Payment, u32, Option<Amount>),
    /// A transfer from that chain, or the last leg of that payer's exchange.
    Incoming(&'a Payment, ChainId, Option<AccountId>),
}

/// The request that the legs of a transaction come from. It decides their links, and which of
/// several faults is reported.
#[derive(Clone, Copy)]
pub(crate) enum Form<'a> {
    General(&'a TransactionTerms),
    /// One customer pays different merchants: a split, or a capture if there is a hold.
    Split,
}

/// The payments of an exchange. One of them is the submitted payment.
#[derive(Clone, Copy)]
pub(crate) struct Legs<'a> {
    pub(crate) all: &'a [Payment],
    /// Identifies the submitted content. The ids of the other legs are stored with it.
    pub(crate) fingerprint: Fingerprint,
}

/// Proves that a payment has passed its checks.
#[must_use = "the payment has taken its clearing headroom, so it must be booked"]
pub(crate) struct Permit<'a> {
    payment: &'a Payment,
    position: Position,
    /// With several legs: the payer, and the last payee that is on this chain.
    rows: Rows,
    booking: Booking<'a>,
    policy_writes: Option<Box<PolicyWrites>>,
}

#[derive(Clone, Copy)]
enum Booking<'a> {
    Post,
    Send(ChainId),
    Queue,
    Hold(TimeMs),
    Exchange(Legs<'a>, Option<ChainId>),
}

/// The debit side and the credit side of a payment.
pub(crate) type Rows = (Row, Row);

#[derive(Clone, Copy)]
pub(crate) enum Row {
    /// A customer or an issuer.
    Account(u32),
    Proxy(u32),
    /// The control account that stands in for a party on another chain.
    Control(u32),
}

/// Functions that apply policies, take headroom or book demand this. Only this module can make
/// one, so no other can arrange these steps by itself.
#[derive(Clone, Copy)]
pub(crate) struct Token(());

const TOKEN: Token = Token(());

impl UserChain {
    #[inline(always)]
    pub(crate) fn move_money(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        plan: Plan<'_>,
    ) -> Result<Receipt, Refusal> {
        let permit = self.permit(core, block, plan)?;
        Ok(self.book(core, block, permit))
    }

    /// Checks a plan. It is inlined, so that each caller keeps only the arms of its own plan.
    ///
    /// # Errors
    /// [`Refusal`]. No money has moved, but a lack of headroom or float is recorded to request more.
    #[inline(always)]
    fn permit<'a>(
        &mut self,
        core: &mut Core,
        block: &Block,
        plan: Plan<'a>,
    ) -> Result<Permit<'a>, Refusal> {
        use Plan::*;
        let (payment, context) = match plan {
            ToMerchant(it) | Local(it) | Outgoing(it, _) | FromMerchant(it) => {
                (it.payment, Some(it))
            }
            Hold(it, _) | Exchange(it, ..) => (it.payment, Some(it)),
            Queued(payment, ..) | Incoming(payment, ..) => (payment, None),
        };
        let (payer, payee) = self.find_rows(core, plan, payment)?;
        if let (Some(context), Row::Account(payer)) = (context, payer) {
            context.check_owner(core.accounts.row(payer), core)?;
        }
        let rows = (payer, payee);
        self.check_funds_and_capacity(core, plan, payment.amount, rows)?;
        let policy_writes = self.check_policies(core, block, plan, rows)?;
        match (policy_writes.as_deref(), plan) {
            (Some(writes), Outgoing(_, peer)) => self.check_room_for_fees(core, writes, peer, 1)?,
            (Some(writes), Exchange(_, legs, Some(peer))) => {
                self.check_room_for_fees(core, writes, peer, legs.all.len())?
            }
            _ => {}
        }
        let booking = self.choose_booking(core, plan, payment.amount, payer)?;
        // Clearing comes last, because it takes the headroom that it checks.
        match (plan, booking) {
            (Outgoing(..) | Hold(..), _) | (FromMerchant(_), Booking::Queue) => {
                core.reserve_headroom(TOKEN, payment)?
            }
            (ToMerchant(_) | FromMerchant(_), _) => core.take_headroom(TOKEN, payment)?,
            (Local(_), _) => core.take_headroom_and_supply(TOKEN, payment)?,
            (Exchange(_, legs, peer), _) => {
                core.take_exchange_headroom(TOKEN, legs.all, peer.is_some())?
            }
            // The chain that accepted the payment has reserved its headroom.
            (Queued(..) | Incoming(..), _) => {}
        }
        let position = context.map_or_else(|| block.late_position(), |it| it.position);
        Ok(Permit { payment, position, rows, booking, policy_writes })
    }

    /// Checks that the parties exist, have the asset, and are not frozen, closed or blocked.
    #[inline(always)]
    fn find_rows(&self, core: &Core, plan: Plan<'_>, payment: &Payment) -> Result<Rows, Refusal> {
        let (accounts, proxies) = (&core.accounts, &self.proxies);
        let control = |peer| core.control(peer, payment.asset).ok_or(OutcomeCode::UnknownAsset);
        let from_proxy = |hints| {
            let (payer, payee) = core.find_parties(payment, hints, proxies, accounts)?;
            Ok((Row::Proxy(payer), Row::Account(payee)))
        };
        match plan {
            Plan::ToMerchant(it) | Plan::Hold(it, _) => {
                let (payer, payee) = core.find_parties(payment, it.row_hints, accounts, proxies)?;
                Ok((Row::Account(payer), Row::Proxy(payee)))
            }
            Plan::Local(it) => {
                let (payer, payee) =
                    core.find_parties(payment, it.row_hints, accounts, accounts)?;
                Ok((Row::Account(payer), Row::Account(payee)))
            }
            Plan::FromMerchant(it) => from_proxy(it.row_hints),
            Plan::Queued(_, proxy, _) => from_proxy(RowHints { debit: Some(proxy), credit: None }),
            Plan::Outgoing(it, peer) => {
                let payer = accounts.debit_row(payment.debit, it.row_hints.debit)?;
                let control = control(peer)?;
                core.check_parties(payment, Some(accounts.row(payer).party()), None)?;
                Ok((Row::Account(payer), Row::Control(control)))
            }
            Plan::Incoming(_, source, _) => {
                let control = control(source)?;
                let payee = accounts.credit_row(payment.credit, None)?;
                core.check_parties(payment, None, Some(accounts.row(payee).party()))?;
                Ok((Row::Control(control), Row::Account(payee)))
            }
            Plan::Exchange(_, legs, peer) => {
                self.find_exchange_rows(core, legs.all, peer.is_some())
            }
        }
    }

    /// Checks that the payer has the money, that no total overflows, and that the chain can keep
    /// what stays open.
    #[inline(always)]
    fn check_funds_and_capacity(
        &mut self,
        core: &mut Core,
        plan: Plan<'_>,
        amount: Amount,
        (payer, payee): Rows,
    ) -> Result<(), Refusal> {
        match plan {
            Plan::ToMerchant(_) | Plan::Local(_) | Plan::Incoming(..) => {
                self.check_debit(core, payer, amount)?;
                self.check_credit(core, payee, amount)
            }
            Plan::Outgoing(_, peer) => {
                self.check_debit(core, payer, amount)?;
                // If the other chain refuses, the payer must be able to take the money back.
                self.check_credit(core, payer, Amount::ZERO)?;
                self.check_credit(core, payee, amount)?;
                ensure(self.can_ask(core, peer), OutcomeCode::LimitReached)
            }
            Plan::Hold(it, _) => {
                self.check_debit(core, payer, amount)?;
                ensure(core.can_add_hold(it.institution), OutcomeCode::LimitReached)
            }
            // The proxy's funds are checked after the policies, so that nothing forbidden waits.
            Plan::FromMerchant(_) | Plan::Queued(..) => self.check_credit(core, payee, amount),
            Plan::Exchange(_, legs, peer) => self.check_exchange_funds(core, legs.all, peer),
        }
    }

    /// Applies limits, approvals and fees. Returns what they must write when the payment is booked.
    #[inline(always)]
    fn check_policies(
        &self,
        core: &mut Core,
        block: &Block,
        plan: Plan<'_>,
        (payer, payee): Rows,
    ) -> Result<Option<Box<PolicyWrites>>, Refusal> {
        use Plan::*;
        if core.compliance.policies().is_empty() {
            return Ok(None);
        }
        let input = |legs| PolicyInput { legs, payer: payer.account(), payee: payee.account() };
        let (time, payee) = (block.time, payee.number());
        match plan {
            ToMerchant(it) | Local(it) | Outgoing(it, _) | FromMerchant(it) | Hold(it, _) => {
                self.payment_policies(TOKEN, core, block, it, input(from_ref(it.payment)))
            }
            Exchange(it, legs, _) => {
                self.exchange_policies(TOKEN, core, block, it, input(legs.all))
            }
            Queued(payment, ..) => self.queued_refund_policies(TOKEN, core, time, payment, payee),
            Incoming(payment, _, None) => self.payee_policies(TOKEN, core, time, payment, payee),
            Incoming(leg, _, Some(payer)) => {
                self.exchange_payee_policies(TOKEN, core, time, (payer, leg), payee)
            }
        }
    }

    /// Only a refund or payout has a choice: it is paid now, or waits for the merchant's funds.
    #[inline(always)]
    fn choose_booking<'a>(
        &self,
        core: &Core,
        plan: Plan<'a>,
        amount: Amount,
        payer: Row,
    ) -> Result<Booking<'a>, Refusal> {
        match plan {
            Plan::ToMerchant(_) | Plan::Local(_) | Plan::Incoming(..) => Ok(Booking::Post),
            Plan::Outgoing(_, peer) => Ok(Booking::Send(peer)),
            Plan::Hold(_, until) => Ok(Booking::Hold(until)),
            Plan::Exchange(_, legs, peer) => Ok(Booking::Exchange(legs, peer)),
            Plan::Queued(.., Some(budget)) if budget < amount => Err(Refusal::insufficient(budget)),
            Plan::FromMerchant(_) if self.must_queue(core, payer.number(), amount) => {
                ensure(self.can_queue(core, payer.number()), OutcomeCode::TooManyWaiting)?;
                Ok(Booking::Queue)
            }
            Plan::FromMerchant(_) | Plan::Queued(..) => {
                self.check_debit(core, payer, amount).map(|()| Booking::Post)
            }
        }
    }

    #[inline(always)]
    fn check_debit(&self, core: &Core, payer: Row, amount: Amount) -> Result<(), Refusal> {
        match payer {
            Row::Account(row) => core.debits_after(row, amount).map(drop),
            Row::Proxy(row) => self.proxies.row(row).after_refund(amount).map(drop),
            Row::Control(row) => fits(core.accounts.row(row).after_being_owed(amount)),
        }
    }

    #[inline(always)]
    fn check_credit(&self, core: &Core, payee: Row, amount: Amount) -> Result<(), Refusal> {
        match payee {
            Row::Account(row) => core.accounts.row(row).credits_after(amount).map(drop),
            Row::Proxy(row) => self.proxies.row(row).after_payment(amount).map(drop),
            Row::Control(row) => fits(core.accounts.row(row).after_owing(amount)),
        }
    }

    /// Finds a customer or a proxy, whatever its status.
    pub(crate) fn row_of(&self, core: &Core, account: AccountId) -> Option<Row> {
        match account.is_user() {
            true => core.accounts.find(account).map(Row::Account),
            false => self.proxies.find(account).map(Row::Proxy),
        }
    }
}

impl Row {
    const fn number(self) -> u32 {
        let (Self::Account(number) | Self::Proxy(number) | Self::Control(number)) = self;
        number
    }

    const fn account(self) -> Option<u32> {
        if let Self::Account(number) = self { Some(number) } else { None }
    }
}

fn fits<T>(total: Option<T>) -> Result<(), Refusal> {
    ensure(total.is_some(), OutcomeCode::AmountOverflow)
}
