//! An exchange: the payer pays a dealer in one currency, and a dealer pays the payee in another, all or none.
//!
//! ```text
//! path → chain → authority → quotes → refunded sum → accounts → money → policies → headroom → book
//! ```
//!
//! Each leg is a payment in one asset, so each asset balances by itself. No leg waits for a dealer's money. If the
//! payee is a customer of another chain, every leg is debited now and stays in transit until that chain replies:
//! see [`crate::features::exchange::remote`].

use tributary_chain::terms::{ExchangeTerms, end_to_end};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, ChainId, OutcomeCode, PaymentKind, Receipt};

use crate::execute::block::Block;
use crate::execute::movement::{check_user_slot, user_chain_of};
use crate::execute::party::{Party, PartyRow as _};
use crate::execute::payment::PaymentContext;
use crate::execute::permit::{Legs, Plan, Row, Rows};
use crate::limits::{IN_TRANSIT_WITH_EXCHANGES_MAX, PAYMENT_AMOUNT_MAX, PROXY_RESERVE};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::terms::RefundedPayment;
use crate::user::UserChain;

impl UserChain {
    /// `is_proved` tells whether the proof of a refunded exchange holds.
    pub(crate) fn exchange(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
        (terms, is_proved): (&ExchangeTerms, bool),
        fingerprint: Fingerprint,
    ) -> Result<Receipt, Refusal> {
        let (legs, whole) = core.check_path(context, terms)?;
        let used_quotes = core.check_quotes(&terms.quotes, context, block.time)?;
        core.check_headroom_queue(context)?;
        let refunded = core.check_exchange_refund(block, &whole, terms, is_proved)?;
        let payee_chain = user_chain_of(whole.credit, &core.rules.routes);
        let peer = payee_chain.filter(|it| whole.credit.is_user() && *it != core.rules.chain);
        let plan = Plan::Exchange(context, Legs { all: &legs, fingerprint }, peer);
        let receipt = self.move_money(core, block, plan)?;
        self.spend_grants(core, block, legs.iter().map(|leg| (leg.debit, leg.amount)));
        used_quotes.into_iter().for_each(|entry| core.terms.keys.insert(entry));
        refunded.into_iter().for_each(|sum| core.keep_refunded(sum));
        Ok(receipt)
    }

    /// Checks all parties. Returns the rows of the payer and of the last payee that is on this chain.
    ///
    /// `dealer_unavailable` leaves the id and the key free, so that the payer can use them with another quote.
    pub(crate) fn find_exchange_rows(
        &self,
        core: &Core,
        legs: &[Payment],
        is_remote: bool,
    ) -> Result<Rows, Refusal> {
        let party = |account: AccountId| -> Option<Party> {
            match account.is_user() {
                true => core.accounts.get(account).filter(|it| it.is_party()).map(|it| it.party()),
                false => self.proxies.get(account).map(|it| it.party()),
            }
        };
        let [first, .., last] = legs else { return Err(OutcomeCode::QuoteInvalid.into()) };
        let payer = party(first.debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        let payee = party(last.credit).filter(|_| !is_remote);
        ensure(is_remote || payee.is_some(), OutcomeCode::UnknownCreditAccount)?;
        core.check_parties(&end_to_end(first, last, first), Some(payer), None)?;
        core.check_parties(&end_to_end(first, last, last), None, payee)?;
        for pair in legs.windows(2) {
            // A dealer is not paid back anything, so it must be active whatever the kind of its leg.
            let taken = Payment { kind: PaymentKind::Transfer, ..pair[0] };
            let is_ready =
                party(taken.credit).zip(party(pair[1].debit)).is_some_and(|(takes, gives)| {
                    core.check_parties(&taken, None, Some(takes)).is_ok()
                        && core.check_parties(&pair[1], Some(gives), None).is_ok()
                });
            ensure(is_ready, OutcomeCode::DealerUnavailable)?;
        }
        let last_here = if is_remote { legs[legs.len() - 2].credit } else { last.credit };
        let rows = self.row_of(core, first.debit).zip(self.row_of(core, last_here));
        Ok(rows.expect("both parties were found above"))
    }

    /// Checks every leg's funds and totals. Its only write is to request a float that is too low.
    pub(crate) fn check_exchange_funds(
        &mut self,
        core: &mut Core,
        legs: &[Payment],
        peer: Option<ChainId>,
    ) -> Result<(), Refusal> {
        let (overflow, mut short) = (OutcomeCode::AmountOverflow, Vec::new());
        for leg in legs {
            if let Some(number) = self.proxies.find(leg.debit) {
                let proxy = self.proxies.row(number);
                proxy.after_payment(Amount::new(PROXY_RESERVE))?;
                let is_short = proxy.waiting.is_some() || proxy.balance() < leg.amount;
                if is_short || core.lacks_grant(proxy, leg.amount, false) {
                    short.push((number, leg.amount));
                } else {
                    proxy.after_refund(leg.amount)?;
                }
            } else {
                let payer = core.accounts.debit_row(leg.debit, None)?;
                core.debits_after(payer, leg.amount)?;
                core.accounts.row(payer).credits_after(Amount::ZERO)?;
            }
            match (self.proxies.get(leg.credit), peer) {
                (Some(proxy), _) => _ = proxy.after_payment(Amount::new(PROXY_RESERVE))?,
                (None, None) => {
                    let payee = core.accounts.credit_row(leg.credit, None)?;
                    core.accounts.row(payee).credits_after(leg.amount)?;
                }
                (None, Some(_)) => {}
            }
            if let Some(peer) = peer {
                let control = core.control(peer, leg.asset).ok_or(OutcomeCode::UnknownAsset)?;
                core.accounts.row(control).after_owing(leg.amount).ok_or(overflow)?;
            }
        }
        short.iter().for_each(|it| self.claim(core, *it, false));
        ensure(short.is_empty(), OutcomeCode::FloatTooLow)?;
        let has_room = |peer| {
            self.can_ask_for(core, peer, legs.len())
                && self.outcomes_in_transit(core) + legs.len() <= IN_TRANSIT_WITH_EXCHANGES_MAX
        };
        ensure(peer.is_none_or(has_room), OutcomeCode::LimitReached)
    }

    /// If the payee is on the chain `peer`, every leg is credited to a control account for now.
    pub(crate) fn rows_of_exchange_leg(
        &self,
        core: &Core,
        leg: &Payment,
        peer: Option<ChainId>,
    ) -> Option<Rows> {
        let payee = match peer {
            Some(peer) => core.control(peer, leg.asset).map(Row::Control),
            None => self.row_of(core, leg.credit),
        };
        self.row_of(core, leg.debit).zip(payee)
    }
}

impl Core {
    /// Returns the legs in the order of the path, and the payment between its ends with the payer's amount.
    fn check_path(
        &self,
        context: &PaymentContext<'_>,
        terms: &ExchangeTerms,
    ) -> Result<(Vec<Payment>, Payment), Refusal> {
        let own = context.payment;
        let legs = terms.legs(own.id, own.reference).filter(|legs| legs.contains(own));
        let legs = legs.ok_or(OutcomeCode::QuoteInvalid)?;
        let whole = end_to_end(&legs[0], &legs[legs.len() - 1], &legs[0]);
        check_user_slot(
            if whole.debit.is_user() { whole.debit } else { whole.credit },
            &self.rules,
        )?;
        self.check_sponsor_or_successor(context.institution, whole.debit)?;
        for leg in &legs {
            let is_possible =
                self.check_asset(leg.asset).is_ok() && leg.amount.get() <= PAYMENT_AMOUNT_MAX;
            ensure(is_possible, OutcomeCode::QuoteInvalid)?;
            ensure(
                leg.id == own.id || self.window.content_of(leg.id).is_none(),
                OutcomeCode::IdReused,
            )?;
        }
        Ok((legs, whole))
    }

    fn check_exchange_refund(
        &self,
        block: &Block,
        whole: &Payment,
        terms: &ExchangeTerms,
        is_proved: bool,
    ) -> Result<Option<RefundedPayment>, Refusal> {
        let Some(refund) = &terms.refund else { return Ok(None) };
        ensure(is_proved, OutcomeCode::ProofInvalid)?;
        let original = refund.original.received().map(|it| (it, refund.original.last.header.time));
        let original = original.filter(|_| whole.credit.is_user());
        self.check_refund(whole, original, refund.refunded_before, block.time).map(Some)
    }
}
