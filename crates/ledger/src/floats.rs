//! The settlement interval, and a user chain's side of [recalls](crate::hf::recalls).
//!
//! An exchange or transaction cannot wait for money. It is refused, its proxy claims the amount, and
//! keeps the grant for a short time, so that a repetition succeeds.

use tributary_chain::message::Fund;
use tributary_chain::operation::FloatPolicy;
use tributary_chain::set_rules::{SETTLEMENT_INTERVALS_MS, SetSettlement};
use tributary_types::{AccountId, Amount, OutcomeCode, TimeMs, canonical};

use crate::execute::block::Block;
use crate::ledger::Ledger;
use crate::limits::{EXCHANGE_GRANTS_MAX, GRANT_KEPT_MS, REFILLS_MAX};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::parts::Optional;
use crate::state::proxy::{GRANTS_ONLY, Proxy, is_mode};
use crate::user::UserChain;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Floats {
    /// Replaces the settlement interval of the genesis.
    interval_ms: Option<u64>,
    /// The HF chain waits for the next statement.
    pub(crate) is_urgent: bool,
    /// Ascending: the proxies that will request their whole float once.
    refills: Vec<AccountId>,
    /// Ascending by account.
    grants: Vec<KeptGrant>,
    /// Ascending: the proxies that may hold a loan. They pay only from grants, so that no other
    /// payment spends it.
    borrowed: Vec<AccountId>,
}
canonical!(Floats {
    interval_ms: Option<u64>,
    is_urgent: bool,
    refills: Vec<AccountId>,
    grants: Vec<KeptGrant>,
    borrowed: Vec<AccountId>,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct KeptGrant {
    account: AccountId,
    claimed: Amount,
    /// No settlement sweeps this much.
    kept: Amount,
    /// All that the merchant had, if that was too little. See [`Core::is_exhausted`].
    ceiling: Option<Amount>,
    /// `None` until the claim is answered.
    until: Option<TimeMs>,
    on_credit: bool,
}
canonical!(KeptGrant {
    account: AccountId,
    claimed: Amount,
    kept: Amount,
    ceiling: Option<Amount>,
    until: Option<TimeMs>,
    on_credit: bool,
});

impl Optional for Floats {
    fn is_absent(&self) -> bool {
        *self == Self::default()
    }
}

impl Floats {
    fn find(&self, account: AccountId) -> Result<usize, usize> {
        self.grants.binary_search_by_key(&account, |it| it.account)
    }

    fn grant(&self, account: AccountId) -> Option<&KeptGrant> {
        self.find(account).ok().map(|place| &self.grants[place])
    }

    pub(crate) fn kept(&self, account: AccountId) -> Amount {
        self.grant(account).map_or(Amount::ZERO, |it| it.kept)
    }

    pub(crate) fn next_expiry(&self) -> Option<TimeMs> {
        self.grants.iter().filter_map(|it| it.until).min()
    }
}

impl Ledger {
    /// When a recall or a kept grant ends at the latest. It is a part of [`Ledger::next_due`].
    #[must_use]
    pub fn floats_due(&self) -> Option<TimeMs> {
        self.core.floats_due(self.header.time)
    }

    /// The block time between two settlements, and between two reports for clearing.
    #[must_use]
    pub fn settlement_interval_ms(&self) -> u64 {
        self.core.settlement_interval_ms()
    }
}

impl Core {
    pub(crate) fn settlement_interval_ms(&self) -> u64 {
        self.floats.get().interval_ms.unwrap_or(self.rules.parameters.settlement_interval_ms)
    }

    pub(crate) fn set_settlement(&mut self, set: SetSettlement) -> Result<(), Refusal> {
        ensure(SETTLEMENT_INTERVALS_MS.contains(&set.interval_ms), OutcomeCode::Malformed)?;
        self.floats.change().interval_ms = Some(set.interval_ms);
        Ok(())
    }

    pub(crate) fn is_recalled(&self, proxy: &Proxy) -> bool {
        self.rules.version.has_recalls && is_mode(proxy.float)
    }

    pub(crate) fn is_grants_only(&self, proxy: &Proxy) -> bool {
        self.rules.version.has_recalls && proxy.float == GRANTS_ONLY
            || self.floats.get().borrowed.binary_search(&proxy.id).is_ok()
    }

    /// Whether an order or a loan keeps the proxy from paying this amount at once.
    pub(crate) fn lacks_grant(&self, proxy: &Proxy, amount: Amount, on_credit: bool) -> bool {
        // Smaller orders would otherwise spend a part of every loan before its order comes again.
        let covers = |it: &KeptGrant| {
            if it.on_credit { on_credit && amount == it.kept } else { amount <= it.kept }
        };
        self.is_grants_only(proxy) && !self.floats.get().grant(proxy.id).is_some_and(covers)
    }

    /// Whether the proxy awaits or keeps a grant for another order, which no claim displaces.
    pub(crate) fn serves_other(&self, proxy: &Proxy, amount: Amount, on_credit: bool) -> bool {
        self.floats.get().grant(proxy.id).is_some_and(|it| {
            (it.claimed, it.on_credit) != (amount, on_credit)
                && (it.until.is_none() || it.kept == it.claimed)
                && (it.on_credit || self.is_grants_only(proxy))
        })
    }

    /// Whether a recent claim has shown that the merchant cannot pay this amount.
    pub(crate) fn is_exhausted(&self, account: AccountId, amount: Amount, on_credit: bool) -> bool {
        let Some(grant) = self.floats.get().grant(account) else { return false };
        // A short grant has no loan, so a smaller claim may still fit the credit line.
        let may_borrow = on_credit && (!grant.on_credit || amount < grant.claimed);
        !may_borrow && grant.ceiling.is_some_and(|most| most < amount)
    }

    /// Runs after a sweep, which sends an unused loan home once its grant has ended.
    #[inline]
    pub(crate) fn end_borrowing(&mut self, proxy: &Proxy) {
        let Ok(place) = self.floats.get().borrowed.binary_search(&proxy.id) else { return };
        // It must not wait for the last grant: until then, every payment claims a new one.
        let own = self.floats.get().grant(proxy.id).filter(|it| !it.on_credit);
        if proxy.balance() <= proxy.float.target.max(own.map_or(Amount::ZERO, |it| it.kept)) {
            self.floats.change().borrowed.remove(place);
        }
    }
}

impl UserChain {
    /// Lets the proxy settle soon, whatever the interval is.
    pub(crate) fn hurry_if_recalled(&mut self, core: &mut Core, block: &Block, number: u32) {
        if core.is_recalled(self.proxies.row(number)) {
            self.unsettled_mut(number, block);
            core.floats.change().is_urgent = true;
        }
    }

    /// Runs after a notice has replaced the float `before`.
    pub(crate) fn follow_mode(
        &mut self,
        core: &mut Core,
        block: &Block,
        number: u32,
        before: FloatPolicy,
    ) {
        self.hurry_if_recalled(core, block, number);
        let Proxy { id, float, .. } = *self.proxies.row(number);
        if float == GRANTS_ONLY
            && before != GRANTS_ONLY
            && let Ok(place) = core.floats.get().find(id)
        {
            core.floats.change().grants[place].kept = Amount::ZERO;
        }
        if core.rules.version.has_recalls && is_mode(before) && !float.target.is_zero() {
            self.refill_later(core, number);
        }
    }

    /// Asks for the money of a leg that the proxy could not pay.
    pub(crate) fn claim(
        &mut self,
        core: &mut Core,
        (number, amount): (u32, Amount),
        on_credit: bool,
    ) {
        let (floats, proxy) = (core.floats.get(), self.proxies.row(number));
        let (account, found) = (proxy.id, floats.find(proxy.id));
        // Other claims would otherwise displace every grant before its order comes again. A partly
        // spent one no longer covers that order.
        let awaits_order = floats.grant(account).is_some_and(|it| {
            it.kept == it.claimed && (it.on_credit || core.is_grants_only(proxy))
        });
        let may_claim = core.rules.version.has_recalls
            && !awaits_order
            && !core.is_exhausted(account, amount, on_credit)
            && (found.is_ok() || floats.grants.len() < EXCHANGE_GRANTS_MAX)
            && (!on_credit || floats.borrowed.len() < EXCHANGE_GRANTS_MAX);
        if may_claim && proxy.is_idle() && self.can_request_funds(core) {
            self.send_request(core, number, amount, 1 + usize::from(on_credit));
            let grant = KeptGrant {
                account,
                claimed: amount,
                kept: Amount::ZERO,
                ceiling: None,
                until: None,
                on_credit,
            };
            match found {
                Ok(place) => core.floats.change().grants[place] = grant,
                Err(place) => core.floats.change().grants.insert(place, grant),
            }
        } else {
            self.request_float(core, number);
        }
    }

    /// Keeps a whole grant from [`UserChain::claim`]. Returns what is left for waiting refunds.
    pub(crate) fn keep_grant(
        &mut self,
        core: &mut Core,
        time: TimeMs,
        number: u32,
        fund: &Fund,
    ) -> Amount {
        let floats = core.floats.get();
        let open = floats.find(fund.account).ok().filter(|it| floats.grants[*it].until.is_none());
        let Some(place) = open else { return fund.granted };
        self.refill_later(core, number);
        let Floats { grants, borrowed, .. } = core.floats.change();
        let grant = &mut grants[place];
        grant.until = Some(time.plus_ms(GRANT_KEPT_MS));
        if fund.granted < fund.requested {
            grant.ceiling = Some(fund.granted);
            return fund.granted;
        }
        grant.kept = fund.granted;
        // A merchant with a float has no credit line.
        if grant.on_credit
            && self.proxies.row(number).float.target.is_zero()
            && let Err(place) = borrowed.binary_search(&fund.account)
        {
            borrowed.insert(place, fund.account);
        }
        Amount::ZERO
    }

    /// Runs after an exchange or transaction was booked, with what each payer needed.
    pub(crate) fn spend_grants(
        &mut self,
        core: &mut Core,
        block: &Block,
        needs: impl IntoIterator<Item = (AccountId, Amount)>,
    ) {
        for (account, need) in needs {
            if let Ok(place) = core.floats.get().find(account)
                && let Some(number) = self.proxies.find(account)
            {
                let grant = &mut core.floats.change().grants[place];
                grant.kept = grant.kept.checked_sub(need).unwrap_or_default();
                self.hurry_if_recalled(core, block, number);
            }
        }
    }

    pub(crate) fn expire_grants(&mut self, core: &mut Core, block: &Block) {
        let is_over = |until: Option<TimeMs>| until.is_some_and(|it| it <= block.time);
        if !is_over(core.floats.get().next_expiry()) {
            return;
        }
        let expired = core.floats.change().grants.extract_if(.., |it| is_over(it.until));
        let numbers: Vec<_> = expired.filter_map(|it| self.proxies.find(it.account)).collect();
        for number in numbers {
            self.unsettled_mut(number, block);
            self.hurry_if_recalled(core, block, number);
        }
    }

    fn refill_later(&mut self, core: &mut Core, number: u32) {
        let (refills, account) = (&core.floats.get().refills, self.proxies.row(number).id);
        if refills.len() >= REFILLS_MAX {
            if core.shape.keeps_floats() {
                self.request_float(core, number);
            }
        } else if let Err(place) = refills.binary_search(&account) {
            core.floats.change().refills.insert(place, account);
        }
    }

    /// Each proxy asks once, so a merchant without money causes no loop.
    pub(crate) fn refill_floats(&mut self, core: &mut Core) {
        let mut place = 0;
        while let Some(account) = core.floats.get().refills.get(place).copied()
            && self.can_request_funds(core)
        {
            if let Some(number) = self.proxies.find(account).filter(|_| core.shape.keeps_floats()) {
                if !self.proxies.row(number).is_idle() {
                    place += 1;
                    continue;
                }
                self.request_float(core, number);
            }
            core.floats.change().refills.remove(place);
        }
    }
}
