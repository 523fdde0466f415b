//! Checks all invariants of a state. For tests, simulation and audits: it reads the whole state.

use thiserror::Error;
use tributary_chain::AccountStatus;
use tributary_types::Amount;

use crate::balance::Balance;
use crate::books::AssetBooks;
use crate::collections::queue::Queue;
use crate::ledger::{ChainState, Ledger};
use crate::limits::{GROUP_ROWS_MAX, ROWS_MAX};
use crate::state::merchant::Merchant;
use crate::state::parts::Part as _;
use crate::state::proxy::Proxy;
use crate::user::UserChain;
use crate::user::settlement::Series;

/// A broken invariant: a bug, or damaged memory.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("violated: {rule}: {found}")]
pub struct Violation {
    /// The invariant, as a sentence.
    pub rule: &'static str,
    /// What was found instead.
    pub found: String,
}

impl Ledger {
    /// Checks every invariant.
    ///
    /// # Errors
    /// The first [`Violation`] found.
    pub fn validate(&self) -> Result<(), Violation> {
        self.validate_rows()?;
        // The list of parts lends them for changes, so it is walked on a copy.
        let mut copy = self.clone();
        if self.header.has_state_root() {
            let (expected, found) = (self.header.state_root, self.parts.root());
            check("the header has the root of the state", expected == found, || {
                format!("header {expected}, state {found}")
            })?;
        } else {
            copy.commit_state();
        }
        let mut broken = Vec::new();
        copy.each_part(|section, part, _| {
            broken.extend((!part.is_consistent()).then_some(section))
        });
        check("every part of the state matches its hashes", broken.is_empty(), || {
            format!("the parts with the sections {broken:?} have other hashes")
        })
    }

    /// Checks all invariants except hashes, which take most of the time.
    ///
    /// # Errors
    /// The first [`Violation`] found.
    pub fn validate_rows(&self) -> Result<(), Violation> {
        self.validate_accounts()?;
        let core = &self.core;
        check(
            "signers belong to their accounts",
            core.signers.iter().all(|it| core.fits_its_account(it)),
            || "an account with signers is missing, or has another owner".to_owned(),
        )?;
        check(
            "profiles and orders belong to accounts of this chain",
            core.are_profiles_consistent() && core.are_orders_consistent(),
            || "an account is missing, or its restriction is not that of its orders".to_owned(),
        )?;
        check(
            "credit lines belong to accounts of this chain",
            self.chain_state.are_lines_consistent(core),
            || "a line is malformed, lacks its account, or is missing from an index".to_owned(),
        )?;
        check("holds are covered and counted", self.core.are_holds_consistent(), || {
            "a payer's holds exceed its balance, or have another sum".to_owned()
        })?;
        check(
            "open payments are reserved, and positions sum to zero",
            self.are_tallies_consistent(),
            || format!("{:?}", core.tallies.rows.rows()),
        )?;
        for books in self.books().assets {
            validate_double_entry(&books)?;
        }
        match &self.chain_state {
            ChainState::User(user) => self.validate_user(user),
            ChainState::Hf(hf) => hf.merchants.rows().iter().try_for_each(validate_merchant),
        }
    }

    fn validate_accounts(&self) -> Result<(), Violation> {
        for account in self.core.accounts.rows() {
            let may_be_negative = account.id.class().may_be_negative();
            check(
                "only issuer and control accounts are negative",
                may_be_negative || account.debits <= account.credits,
                || format!("{account:?}"),
            )?;
            check(
                "an account holds a registered asset",
                self.registry().asset(account.asset).is_some(),
                || format!("{account:?}"),
            )?;
            check(
                "a closed account is empty",
                account.status != AccountStatus::Closed || account.balance().is_zero(),
                || format!("{account:?}"),
            )?;
        }
        let rows = self.core.accounts.rows().len();
        check("tables are within their limit", rows <= ROWS_MAX + GROUP_ROWS_MAX, || {
            rows.to_string()
        })
    }

    fn validate_user(&self, user: &UserChain) -> Result<(), Violation> {
        check("charges belong to payments in transit", user.are_charges_open(&self.core), || {
            "a payment has ended without its charge".to_owned()
        })?;
        for proxy in user.proxies.rows() {
            validate_proxy(proxy)?;
        }
        let mut unsettled: Vec<u32> = user.unsettled.iter().collect();
        unsettled.sort_unstable();
        let derived = user.derived_lists();
        check(
            "the lists of proxies match the flags of their rows",
            unsettled == derived.0 && user.asking == derived.1 && user.requests == derived.2,
            || format!("{unsettled:?}, asking {:?}, {} requests", user.asking, user.requests),
        )?;
        let series = user.settlement.get().series;
        let is_ahead = |series: Series| {
            unsettled.iter().any(|number| user.proxies.row(*number).id > series.resume_after)
        };
        check(
            "an unfinished series of statements has proxies left",
            series.is_none_or(is_ahead),
            || format!("{series:?}, {unsettled:?}"),
        )?;
        for (number, queue) in &user.waiting {
            let limit = self.parameters().waiting_refunds_max;
            let committed = user.proxies.row(*number).waiting.as_deref().copied();
            check(
                "a queue matches the commitment of its proxy and is within its limit",
                queue.is_consistent()
                    && committed == queue.commitment()
                    && !queue.is_empty()
                    && queue.len() as u64 <= limit,
                || format!("queue of proxy {number}: {} refunds, limit {limit}", queue.len()),
            )?;
        }
        let payees = user.derived_waiting_payees();
        check("the users with waiting refunds are known", payees == user.waiting_payees, || {
            format!("{payees:?} by the queues, {:?} known", user.waiting_payees)
        })?;
        let waiting = user.proxies.rows().iter().filter(|proxy| proxy.waiting.is_some()).count();
        check("every committed queue exists", waiting == user.waiting.len(), || {
            format!("{waiting} committed, {} exist", user.waiting.len())
        })?;
        for (number, queue) in &user.waiting {
            let proxy = user.proxies.row(*number);
            check(
                "a proxy with waiting refunds has requested money or will do so",
                proxy.request.is_some() || proxy.asking,
                || format!("{} refunds wait at {proxy:?}", Queue::len(queue)),
            )?;
        }
        check(
            "unanswered transfers match their commitments",
            user.transfers.is_consistent(),
            || "a queue or the count of a payer is wrong".to_owned(),
        )
    }
}

fn validate_double_entry(books: &AssetBooks) -> Result<(), Violation> {
    check("debits and credits are equal", books.debits == books.credits, || {
        format!("asset {}: {} and {}", books.asset, books.debits, books.credits)
    })?;
    let holders = [books.users, books.proxies, books.merchants, books.issuers, books.control];
    let sum: Balance = holders.into_iter().sum();
    check("balances sum to zero", sum.is_zero(), || format!("asset {}: {sum}", books.asset))
}

fn validate_merchant(merchant: &Merchant) -> Result<(), Violation> {
    let covered = merchant.debits <= merchant.credits;
    check("a merchant's HF account is not negative", covered, || format!("{merchant:?}"))?;
    let negative = merchant.balance().is_negative();
    check("a merchant's total balance is not negative", !negative, || format!("{merchant:?}"))
}

fn validate_proxy(proxy: &Proxy) -> Result<(), Violation> {
    let balance: Option<Amount> = proxy.counters.balance();
    check("a proxy's balance is not negative", balance.is_some(), || format!("{proxy:?}"))?;
    let covered = proxy.request.as_ref().map_or(0, |request| request.covered);
    let waiting = proxy.waiting.as_ref().map_or(0, |queue| queue.count);
    check("a request covers only waiting refunds", covered <= waiting, || format!("{proxy:?}"))
}

fn check(rule: &'static str, holds: bool, found: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation { rule, found: found() }) }
}
