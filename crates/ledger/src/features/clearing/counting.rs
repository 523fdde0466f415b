//! Counts payments between institutions, and refuses those that exceed the paying institution's
//! headroom: what it may still owe others. Each chain has its own share of that headroom.
//!
//! A function here that can refuse is the last check of its payment, and also its first write. A payment
//! that ends later reserves its amount now, so only a pause can refuse a capture.

use std::collections::{BTreeMap, BTreeSet};
use std::slice::from_ref;

use tributary_chain::terms::end_to_end;
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, BlockHeight, InstitutionId, OutcomeCode, PaymentKind,
};

use super::tally::Tally;
use super::{Holder, ensure, signed};
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Token;
use crate::ledger::{ChainState, Ledger};
use crate::limits::{PAID_TO_OTHERS_MAX, PAYMENT_AMOUNT_MAX};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::terms::Hold;

/// What one institution pays another.
#[derive(Debug, Clone, Copy)]
struct Flow {
    asset: AssetId,
    payer: InstitutionId,
    payee: InstitutionId,
    amount: i128,
}

impl Flow {
    /// `None` within an institution. Only a faulty chain can hand over a hold above the largest payment.
    #[inline(always)]
    fn new(debit: AccountId, credit: AccountId, asset: AssetId, amount: Amount) -> Option<Self> {
        (!debit.has_sponsor_of(credit)).then(|| Self {
            asset,
            payer: debit.institution(),
            payee: credit.institution(),
            amount: signed(amount.min(Amount::new(PAYMENT_AMOUNT_MAX))),
        })
    }

    #[inline(always)]
    fn of(payment: &Payment) -> Option<Self> {
        Self::new(payment.debit, payment.credit, payment.asset, payment.amount)
    }

    fn held(hold: &Hold, amount: Amount) -> Option<Self> {
        Self::new(hold.payer, hold.merchant, hold.asset, amount)
    }
}

impl Tally {
    #[inline(always)]
    const fn can_pay(&self, amount: i128) -> bool {
        (amount <= self.share || !self.is_enforced) && self.taken() < PAID_TO_OTHERS_MAX
    }
}

impl Core {
    /// Moves headroom from the payer's institution to the payee's, for a payment that commits now.
    #[inline(always)]
    pub(crate) fn take_headroom(&mut self, _: Token, payment: &Payment) -> Result<(), Refusal> {
        let Some(flow) = Flow::of(payment) else { return Ok(()) };
        if !self.rules.version.has_clearing {
            return self.check_uncounted(flow);
        }
        self.check_pause(payment)?;
        let payer = self.tallies.change(flow.asset, Some(flow.payer));
        if !payer.can_pay(flow.amount) {
            return Err(self.refuse(payment, Some(flow.payer), flow.amount));
        }
        payer.pay(flow.amount);
        self.tallies.change(flow.asset, Some(flow.payee)).receive(flow.amount);
        Ok(())
    }

    /// Whether a payment in a token goes to the institution that issues it.
    pub(crate) fn credits_token_issuer(&self, payment: &Payment) -> bool {
        let scheme = self.tallies.scheme(payment.asset);
        scheme.is_some_and(|it| it.backing.issuer() == Some(payment.credit.institution()))
    }

    /// As [`Core::take_headroom`], but issuing and redeeming also change the asset's supply.
    pub(crate) fn take_headroom_and_supply(
        &mut self,
        token: Token,
        payment: &Payment,
    ) -> Result<(), Refusal> {
        let (asset, amount) = (payment.asset, signed(payment.amount));
        match (payment.kind, self.tallies.scheme(asset).and_then(|it| it.backing.issuer())) {
            (PaymentKind::Issue, Some(issuer)) => {
                ensure(payment.debit.institution() == issuer, OutcomeCode::Unauthorized)?;
                self.check_share(payment, None, amount)?;
                self.take_headroom(token, payment)?;
                self.tallies.change(asset, None).pay(amount);
            }
            (PaymentKind::Redeem, Some(issuer)) => {
                ensure(payment.credit.institution() == issuer, OutcomeCode::Unauthorized)?;
                self.take_headroom(token, payment)?;
                self.tallies.change(asset, None).receive(amount);
            }
            _ => self.take_headroom(token, payment)?,
        }
        Ok(())
    }

    /// Takes headroom for all legs of an exchange, or for none. Legs in transit only reserve it.
    pub(crate) fn take_exchange_headroom(
        &mut self,
        token: Token,
        legs: &[Payment],
        is_in_transit: bool,
    ) -> Result<(), Refusal> {
        let checked = legs.iter().try_for_each(|leg| self.check_headroom(from_ref(leg)));
        if checked.is_err_and(|it| it.code == OutcomeCode::NoHeadroom) {
            self.postpone(&end_to_end(&legs[0], &legs[legs.len() - 1], &legs[0]));
        }
        checked?;
        match legs.split_last() {
            Some((last, earlier)) if is_in_transit => {
                self.reserve_headroom(token, last)?;
                earlier.iter().for_each(|leg| self.change_reserved(Flow::of(leg), 1));
            }
            _ => self.take_checked_headroom(token, legs),
        }
        Ok(())
    }

    /// Checks that payments of one institution and asset fit the headroom together, without taking it.
    pub(crate) fn check_headroom(&mut self, legs: &[Payment]) -> Result<(), Refusal> {
        let flows = legs.iter().filter_map(Flow::of);
        let Some(all) = flows.reduce(|sum, leg| Flow { amount: sum.amount + leg.amount, ..sum })
        else {
            return Ok(());
        };
        if !self.rules.version.has_clearing {
            return self.check_uncounted(all);
        }
        self.check_share(&legs[0], Some(all.payer), all.amount)
    }

    /// Reserves headroom for what ends later: a hold, a queued refund or a transfer to another chain.
    pub(crate) fn reserve_headroom(&mut self, _: Token, payment: &Payment) -> Result<(), Refusal> {
        let Some(flow) = Flow::of(payment) else { return Ok(()) };
        if !self.rules.version.has_clearing {
            return self.check_uncounted(flow);
        }
        // A report may name only registered institutions, whatever the payee's chain replies.
        let is_known = self.registry.get().institution(flow.payee).is_some();
        ensure(
            is_known || self.tallies.scheme(flow.asset).is_none(),
            OutcomeCode::UnknownCreditAccount,
        )?;
        self.check_share(payment, Some(flow.payer), flow.amount)?;
        self.change_reserved(Some(flow), 1);
        Ok(())
    }

    /// Frees what a queued refund or a transfer has reserved, and takes it if the payment committed.
    pub(crate) fn end_headroom_reservation(&mut self, payment: &Payment, code: OutcomeCode) {
        self.change_reserved(Flow::of(payment), -1);
        if code.is_committed() {
            self.count(payment);
        }
    }

    /// Reserves the headroom that was checked for a fee together with its payment, or frees it.
    pub(crate) fn reserve_fee_headroom(&mut self, fee: &Payment, is_reserved: bool) {
        self.change_reserved(Flow::of(fee), if is_reserved { 1 } else { -1 });
    }

    /// Frees the headroom of the part of a hold that is captured, voided or expired.
    pub(crate) fn free_headroom_of(&mut self, hold: &Hold, amount: Amount) {
        self.change_reserved(Flow::held(hold, amount), -1);
    }

    /// A hold arrives from another chain, or leaves. Under a scheme it takes its headroom along. Both
    /// chains agree on that, because no scheme begins during a step of a move.
    pub(crate) fn move_reservation(&mut self, hold: &Hold, arrives: bool) {
        let (flow, sign) = (Flow::held(hold, hold.remaining), if arrives { 1 } else { -1 });
        self.change_reserved(flow, sign);
        if let Some(flow) = flow.filter(|it| self.tallies.scheme(it.asset).is_some()) {
            self.tallies.change(flow.asset, Some(flow.payer)).share += sign * flow.amount;
        }
    }

    /// Takes headroom that was checked or reserved before, so it cannot refuse.
    pub(crate) fn take_checked_headroom(&mut self, _: Token, legs: &[Payment]) {
        legs.iter().for_each(|leg| self.count(leg));
    }

    fn count(&mut self, payment: &Payment) {
        if let Some(flow) = Flow::of(payment).filter(|_| self.rules.version.has_clearing) {
            self.tallies.change(flow.asset, Some(flow.payer)).pay(flow.amount);
            self.tallies.change(flow.asset, Some(flow.payee)).receive(flow.amount);
        }
    }

    /// Refuses a payment if an earlier one of its accounts in this batch lacked headroom. The client
    /// retries that one, and must not find it overtaken.
    #[inline(always)]
    pub(crate) fn check_headroom_queue(
        &mut self,
        context: &PaymentContext<'_>,
    ) -> Result<(), Refusal> {
        if self.tallies.postponed.is_empty() { Ok(()) } else { self.postpone_if_behind(context) }
    }

    #[cold]
    fn postpone_if_behind(&mut self, context: &PaymentContext<'_>) -> Result<(), Refusal> {
        let payment = context.payment;
        if ![payment.debit, payment.credit].iter().any(|it| self.tallies.postponed.contains(it)) {
            return Ok(());
        }
        if let Some(flow) = Flow::of(payment).filter(|it| it.payer == context.institution)
            && self
                .tallies
                .rows
                .get(&(flow.asset, Some(flow.payer)))
                .is_some_and(|it| it.wanted.is_some())
        {
            self.tallies.change(flow.asset, Some(flow.payer)).want_later(flow.amount);
        }
        self.postpone(payment);
        Err(Refusal { code: OutcomeCode::NoHeadroom, detail: Amount::new(1) })
    }

    /// The payee's payments wait too, if they can be in this batch and may need this money.
    pub(crate) fn postpone(&mut self, &Payment { debit, credit, .. }: &Payment) {
        let is_proxy = debit.class() == AccountClass::User && credit.class() == AccountClass::Hf;
        let payee = Some(credit).filter(|_| credit.has_sponsor_of(debit) && !is_proxy);
        let accounts = payee.into_iter().chain([routing_account(debit, credit)]);
        self.tallies.postponed.extend(accounts.filter(|it| it.class() != AccountClass::Issuer));
    }

    /// Whether the hold that a capture or void names may rest on cover that was wired back.
    pub(crate) fn is_hold_paused(&self, payment: &Payment) -> bool {
        self.tallies.is_paused(payment) && Flow::of(payment).is_some()
    }

    #[inline(always)]
    fn check_pause(&mut self, payment: &Payment) -> Result<(), Refusal> {
        if self.tallies.is_paused(payment) { Err(self.refuse_paused(payment)) } else { Ok(()) }
    }

    #[cold]
    pub(crate) fn refuse_paused(&mut self, payment: &Payment) -> Refusal {
        self.postpone(payment);
        OutcomeCode::NoHeadroom.into()
    }

    fn check_share(
        &mut self,
        payment: &Payment,
        holder: Holder,
        amount: i128,
    ) -> Result<(), Refusal> {
        self.check_pause(payment)?;
        if self.tallies.change(payment.asset, holder).can_pay(amount) {
            Ok(())
        } else {
            Err(self.refuse(payment, holder, amount))
        }
    }

    #[cold]
    fn refuse(&mut self, payment: &Payment, holder: Holder, amount: i128) -> Refusal {
        let payer = self.tallies.change(payment.asset, holder);
        if payer.taken() >= PAID_TO_OTHERS_MAX {
            return OutcomeCode::AmountOverflow.into();
        }
        payer.want(amount);
        self.postpone(payment);
        OutcomeCode::NoHeadroom.into()
    }

    /// Refuses if clearing is enforced but the chain does not count yet. That lasts until the end of
    /// the block that delivers the clearing scheme.
    fn check_uncounted(&self, flow: Flow) -> Result<(), Refusal> {
        ensure(
            self.tallies.scheme(flow.asset).is_none_or(|it| !it.is_enforced),
            OutcomeCode::NoHeadroom,
        )
    }

    fn change_reserved(&mut self, flow: Option<Flow>, sign: i128) {
        if let Some(flow) = flow.filter(|_| self.rules.version.has_clearing) {
            self.tallies.change(flow.asset, Some(flow.payer)).reserve(sign * flow.amount);
        }
    }
}

impl Ledger {
    /// Reserves for all that is open after this block, and notes which assets have had payments.
    pub(super) fn begin_counting(&mut self, height: BlockHeight) {
        for ((asset, holder), amount) in self.open_amounts() {
            self.core.tallies.change(asset, holder).reserve(amount);
        }
        let mut used = BTreeSet::new();
        if self.registry().institutions().len() > 1 {
            used.extend(
                self.core.accounts.rows().iter().filter(|it| !it.last.is_none()).map(|it| it.asset),
            );
            if let ChainState::Hf(hf) = &self.chain_state {
                used.extend(
                    hf.merchants.rows().iter().filter(|it| !it.last.is_none()).map(|it| it.asset),
                );
            }
        }
        used.retain(|asset| self.core.tallies.scheme(*asset).is_none_or(|it| !it.is_enforced));
        let reporting = self.core.tallies.reporting.change();
        (reporting.counts_after, reporting.uncounted) = (height, used.into_iter().collect());
    }

    /// Whether exactly the open payments are reserved, and the positions of each asset sum to zero.
    pub(crate) fn are_tallies_consistent(&self) -> bool {
        let (rows, mut sums) = (self.core.tallies.rows.rows(), BTreeMap::<_, i128>::new());
        if !self.core.rules.version.has_clearing {
            return rows.is_empty();
        }
        for row in rows.iter().filter(|it| it.holder.is_some()) {
            *sums.entry(row.asset).or_default() += row.turnover.net();
        }
        let reserved = rows
            .iter()
            .filter(|it| it.reserved != 0)
            .map(|it| ((it.asset, it.holder), it.reserved));
        sums.values().all(|sum| *sum == 0) && self.open_amounts() == reserved.collect()
    }

    fn open_amounts(&self) -> BTreeMap<(AssetId, Holder), i128> {
        let mut sums = BTreeMap::new();
        let ChainState::User(user) = &self.chain_state else { return sums };
        let refunds = user.waiting.values().flat_map(|queue| queue.iter()).map(|it| &it.payment);
        let transfers = self.core.channels.peers().flat_map(|peer| user.transfers.to(peer));
        let holds =
            self.core.terms.holds.table.iter().filter_map(|it| Flow::held(it, it.remaining));
        let fees = self.core.compliance.reserved_fees().filter_map(|it| Flow::of(&it));
        for flow in refunds.chain(transfers).filter_map(Flow::of).chain(holds).chain(fees) {
            *sums.entry((flow.asset, Some(flow.payer))).or_default() += flow.amount;
        }
        sums
    }
}
