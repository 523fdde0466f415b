//! Checks accounts in batches, at a limited rate, and lists the institution's accounts for each pass.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tributary_client::{AccountId, AskError, Balance, ChainId, Client, InstitutionId};
use tributary_service::with_causes;
use tributary_warehouse::{Event, Writer};

use super::accounts::Accounts;
use super::check::Check;
use super::events::is_own;
use super::health::Health;
use super::pending::Pending;
use super::proofs::{self, Tips};

/// A batch has the proofs of this time.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Between the beginnings of two passes over all accounts.
const PASS_INTERVAL_MIN: Duration = Duration::from_secs(60);
/// Pages of the inventory that are read with one batch.
const INVENTORY_PAGES_MAX: usize = 4;

pub(super) struct Checker {
    accounts: Accounts,
    proofs_per_second: u32,
    /// The checks that wait for the events up to their proofs.
    batch: BTreeMap<AccountId, Check>,
    /// The chains that were read up to their present since those proofs.
    current: BTreeSet<ChainId>,
    batch_due: Instant,
    pass: Option<Pass>,
    pass_due: Instant,
    /// Why the last batch has left out an account, or a page of the inventory.
    failure: Option<String>,
}

struct Pass {
    /// The chain and row of the inventory's next page. `None` after the last one.
    page: Option<(ChainId, u32)>,
    /// `false` if it may lack merchants or issuers.
    is_whole: bool,
}

impl Checker {
    pub(super) fn new(sums: BTreeMap<AccountId, i128>, proofs_per_second: u32) -> Self {
        Self {
            accounts: Accounts::new(sums),
            proofs_per_second,
            batch: BTreeMap::new(),
            current: BTreeSet::new(),
            batch_due: Instant::now(),
            pass: None,
            pass_due: Instant::now(),
            failure: Some("none was asked for yet".to_owned()),
        }
    }

    pub(super) fn is_due(&self) -> bool {
        self.batch.is_empty() && Instant::now() >= self.batch_due
    }

    /// After `true`, the caller [adds](Checker::add) the merchants and issuers.
    pub(super) fn begin_pass_if_due(&mut self) -> bool {
        let is_due = self.pass.is_none() && Instant::now() >= self.pass_due;
        if is_due {
            self.pass = Some(Pass { page: Some((ChainId::new(0), 0)), is_whole: true });
            self.pass_due = Instant::now() + PASS_INTERVAL_MIN;
            self.accounts.begin_pass();
        }
        is_due
    }

    /// The present pass does not count, and the next one follows it at once.
    pub(super) fn repeat_pass(&mut self) {
        if let Some(pass) = &mut self.pass {
            (pass.is_whole, self.pass_due) = (false, Instant::now());
        }
    }

    pub(super) fn add(&mut self, account: AccountId) {
        self.accounts.add(account);
    }

    /// Asks for the proofs of the next batch. No event may be taken meanwhile.
    pub(super) async fn begin(&mut self, client: &Client, writer: &Writer) {
        let (began, tips) = (Instant::now(), Tips::of(client, writer));
        self.failure = self.list(client).await.err().map(|error| {
            let error = with_causes(&error);
            tracing::warn!(error, "the inventory of accounts is read later");
            format!("the inventory of accounts: {error}")
        });
        let (mut chosen, mut proof_count) = (BTreeSet::new(), 0);
        while proof_count < self.proofs_per_second
            && let Some(account) = self.accounts.pop()
        {
            if chosen.insert(account) {
                proof_count += tips.proof_count(account);
            }
        }
        let reads = chosen.iter().map(|it| proofs::prove(client, *it, &tips, writer.epochs()));
        for (account, proved) in chosen.iter().copied().zip(join_all(reads).await) {
            match proved {
                Ok(proved) => {
                    let check = Check::new(account, self.accounts.sum(account), proved);
                    self.batch.insert(account, check);
                }
                Err(error) => {
                    let error = with_causes(error.as_ref());
                    tracing::warn!(%account, error, "the balance is checked later");
                    self.failure = Some(format!("account {account}: {error}"));
                    self.accounts.retry(account);
                }
            }
        }
        self.current.clear();
        // However slowly proofs come, they leave half of the time to the events.
        let share = BATCH_INTERVAL * proof_count / self.proofs_per_second;
        self.batch_due = began + share.max(BATCH_INTERVAL).max(2 * began.elapsed());
    }

    pub(super) fn take(&mut self, chain: ChainId, event: &Event, own: InstitutionId) {
        for (account, amount) in event.movements().filter(|(it, _)| is_own(*it, own)) {
            let amount = Balance::from_signed(amount);
            self.accounts.add_movement(account, amount);
            if let Some(check) = self.batch.get_mut(&account) {
                check.take(chain, event, amount);
            }
        }
    }

    pub(super) fn note_current(&mut self, chain: ChainId) {
        self.current.insert(chain);
    }

    /// Decides the batch, if all events up to its proofs are taken.
    pub(super) fn conclude(
        &mut self,
        chains: &[ChainId],
        writer: &Writer,
        pending: &Pending,
        health: &Health,
    ) {
        let mut proved = self.batch.values().flat_map(|check| &check.proved.heights);
        let is_read =
            proved.all(|(chain, it)| writer.tip(*chain).is_some_and(|tip| tip.height() >= *it));
        if !is_read || !chains.iter().all(|chain| self.current.contains(chain)) {
            return health.note_check_failure("the events end before a proved block");
        }
        let mut batch = std::mem::take(&mut self.batch);
        if !batch.is_empty() {
            // A dealer is credited on the payer's chain, by an event with a height.
            for Event { payment, .. } in
                pending.transfers().filter(|it| it.payment.credit.is_user())
            {
                if let Some(check) = batch.get_mut(&payment.credit) {
                    check.allow(payment.amount.into());
                }
            }
        }
        batch.into_values().for_each(|check| health.note_check(check));
        match &self.failure {
            Some(failure) => health.note_check_failure(failure),
            None => health.note_checked(),
        }
        let is_over = |pass: &mut Pass| pass.page.is_none() && self.accounts.is_pass_over();
        if self.pass.take_if(is_over).is_some_and(|pass| pass.is_whole) {
            health.note_pass();
        }
        health.note_accounts(self.accounts.count(), self.accounts.waiting_count());
    }

    /// Finds the customers of which the warehouse has no row at all.
    async fn list(&mut self, client: &Client) -> Result<(), AskError> {
        let Some(pass) = &mut self.pass else { return Ok(()) };
        for _ in 0..INVENTORY_PAGES_MAX {
            let Some(from) = pass.page else { break };
            let (page, next) = client.admin().inventory_from(from).await?;
            let listed = page.accounts.iter().map(|view| view.account);
            listed
                .filter(|it| is_own(*it, client.institution()))
                .for_each(|it| self.accounts.add(it));
            pass.page = next;
        }
        Ok(())
    }
}
