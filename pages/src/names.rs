//! The names of accounts and validators. Where a name is not known, pages show the id or number.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use dashmap::DashMap;
use tokio::sync::Mutex;
use tributary_client::{
    AccountClass, AccountId, AccountName, AssetId, Balance, BlockProof, ChainId, Client, Money,
};
use tributary_database::names::{Filter, account_of};
use tributary_gateway::Api;
use tributary_reports::{ISSUER, Labels, NameBook};

use crate::cell::{self, Cell};
use crate::visit::Visit;

/// Without it, each row of a table would wait for a chain that is down.
const UNANSWERED_PAUSE: Duration = Duration::from_secs(5);
/// One more makes the gateway forget all.
const MERCHANTS_MAX: usize = 100_000;

pub struct Names {
    book: NameBook,
    merchants: DashMap<AccountId, String>,
    /// When the HF chain last failed to tell a name.
    unanswered: Mutex<Option<Instant>>,
}

/// What the database has told one request. Nothing outlives it, so an erasure shows at once.
#[derive(Default)]
pub struct KnownNames {
    labels: DashMap<AccountId, Option<String>>,
    has_failed: AtomicBool,
}

impl Names {
    pub fn new(api: &Arc<Api>) -> Self {
        Self {
            book: api.name_book.clone(),
            merchants: DashMap::new(),
            unanswered: Mutex::default(),
        }
    }

    /// The account that the text names, and those with a display name whose texts contain it.
    pub async fn displayed_as(&self, text: &str, count: usize) -> Vec<AccountName> {
        let filter = Filter { text: Some(text.to_owned()), metadata: None, has_display_name: true };
        let mut names =
            Vec::from_iter(account_of(text).ok().filter(|it| it.1.is_some()).map(|it| it.0));
        for class in [AccountClass::Hf, AccountClass::User] {
            match self.book.search(class, &filter, None, count).await {
                Ok(page) => names.extend(page.found.iter().filter_map(|it| it.1.name)),
                Err(error) => tracing::debug!("display names are not searched: {error}"),
            }
        }
        names.sort_unstable();
        names.dedup();
        names
    }

    async fn of_merchant(&self, client: &Client, account: AccountId) -> Option<String> {
        if let Some(known) = self.merchants.get(&account) {
            return Some(known.clone());
        }
        if self.unanswered.lock().await.is_some_and(|it| it.elapsed() < UNANSWERED_PAUSE) {
            return None;
        }
        let Ok(profile) = client.merchant_profile(account).await else {
            *self.unanswered.lock().await = Some(Instant::now());
            return None;
        };
        let name = profile?.name;
        let label = Labels::without_customers(client.clone()).of_merchant(account, name).await;
        if self.merchants.len() >= MERCHANTS_MAX {
            self.merchants.clear();
        }
        self.merchants.insert(account, label.clone());
        Some(label)
    }
}

impl Visit {
    /// Reads the names of a table in one query, as far as the reader may see them.
    pub async fn learn_names(&self, accounts: &[AccountId]) {
        let (known, mut new) = (&self.known_names, accounts.to_vec());
        new.retain(|it| !known.labels.contains_key(it));
        if new.is_empty() || self.lacks_names() {
            return;
        }
        let Ok(found) = self.site.api.party_names(self.own_merchant(), &new).await else {
            return known.has_failed.store(true, Ordering::Relaxed);
        };
        for id in new {
            known.labels.insert(id, found.get(id).and_then(|it| it.label()).map(str::to_owned));
        }
    }

    /// Whether the database has failed during this request.
    pub fn lacks_names(&self) -> bool {
        self.known_names.has_failed.load(Ordering::Relaxed)
    }

    /// `None` if only the id is known.
    pub async fn name(&self, account: AccountId) -> Option<String> {
        if account.class() == AccountClass::Issuer {
            return (account.institution() == self.client.institution()).then(|| ISSUER.to_owned());
        }
        self.learn_names(&[account]).await;
        let stored = self.known_names.labels.get(&account).and_then(|it| it.value().clone());
        match (stored, account.class()) {
            (None, AccountClass::Hf) => self.site.names.of_merchant(&self.client, account).await,
            (stored, _) => stored,
        }
    }

    /// It leads to the account if the key may read that.
    pub async fn account(&self, account: AccountId) -> Cell {
        let shown =
            self.name(account).await.map_or_else(|| cell::id(account), |name| cell::name(&name));
        if !self.may_read(account) {
            return shown;
        }
        let part = if account.class() == AccountClass::Hf { "merchants" } else { "accounts" };
        shown.linked(&format!("/app/{part}/{account}"))
    }

    pub fn may_read(&self, account: AccountId) -> bool {
        self.client.access().covers(account) && self.own_merchant().is_none_or(|own| own == account)
    }

    pub async fn money(&self, minor: impl Into<Balance>, asset: AssetId) -> Money {
        // It teaches the client an asset that is new. Without an answer, the text names its number.
        _ = self.caller.currency(asset).await;
        self.client.money(minor, asset)
    }

    /// The nodes that have signed. One that has left since is named by its place in the set.
    pub async fn signers(&self, proof: &BlockProof) -> Vec<String> {
        let (signed, topology) = (proof.signed(), self.site.watch.topology());
        let chain: ChainId = signed.chain;
        let latest = proof.certificate.successions.last().map(|it| &it.next);
        let now = match latest {
            Some(_) => {
                self.client.admin().validators(chain).await.ok().map(|it| it.value.validators)
            }
            None => None,
        };
        let number = |place: u16| {
            let Some(set) = latest else { return Some(place) };
            let (key, now) = (set.keys().get(usize::from(place))?, now.as_ref()?);
            now.all().find(|number| now.key_of(*number).as_ref() == Some(key))
        };
        let name = |place| match number(place) {
            Some(number) => crate::operator::node_name(&topology, chain, number),
            None => format!("former validator {place}"),
        };
        proof.certificate.votes.iter().map(|vote| name(vote.validator)).collect()
    }
}
