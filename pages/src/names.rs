//! The names of accounts and validators. Where a name is not known, pages show the id or number.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use dashmap::DashMap;
use tokio::sync::Mutex;
use tributary_client::{
    AccountClass, AccountId, AccountName, AssetId, Balance, BlockProof, ChainId, Client, Money,
};
use tributary_reports::Labels;

use crate::cell::{self, Cell};
use crate::visit::Visit;

/// The file of customers is read again if it has grown, but not more often than this.
const CUSTOMERS_INTERVAL: Duration = Duration::from_secs(10);
/// Without it, each row of a table would wait for a chain that is down.
const UNANSWERED_PAUSE: Duration = Duration::from_secs(5);
/// One more makes the gateway forget all.
const MERCHANTS_MAX: usize = 100_000;

pub struct Names {
    file: Option<PathBuf>,
    customers: Mutex<Customers>,
    merchants: DashMap<AccountId, String>,
    /// When the HF chain last failed to tell a name.
    unanswered: Mutex<Option<Instant>>,
}

struct Customers {
    labels: Labels,
    file_bytes: Option<u64>,
    checked: Instant,
}

impl Names {
    pub fn new(client: &Client, file: Option<PathBuf>) -> Self {
        let customers = Mutex::new(Customers::new(client, file.clone()));
        Self { file, customers, merchants: DashMap::new(), unanswered: Mutex::default() }
    }

    /// `None` if only the id is known.
    pub async fn of(&self, client: &Client, account: AccountId) -> Option<String> {
        let name = if account.class() == AccountClass::Hf {
            self.of_merchant(client, account).await?
        } else {
            let mut known = self.customers.lock().await;
            if known.checked.elapsed() >= CUSTOMERS_INTERVAL {
                known.checked = Instant::now();
                if known.file_bytes != size(self.file.as_deref()) {
                    *known = Customers::new(client, self.file.clone());
                }
            }
            known.labels.of(account).await.ok()?
        };
        Some(name).filter(|name| *name != account.to_string())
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
        let label =
            Labels::new(client.clone(), Box::new(BTreeSet::new)).of_merchant(account, name).await;
        if self.merchants.len() >= MERCHANTS_MAX {
            self.merchants.clear();
        }
        self.merchants.insert(account, label.clone());
        Some(label)
    }
}

impl Customers {
    fn new(client: &Client, file: Option<PathBuf>) -> Self {
        let file_bytes = size(file.as_deref());
        let read = move || file.as_deref().map(read_names).unwrap_or_default();
        Self {
            labels: Labels::new(client.clone(), Box::new(read)),
            file_bytes,
            checked: Instant::now(),
        }
    }
}

fn size(file: Option<&Path>) -> Option<u64> {
    Some(file?.metadata().ok()?.len())
}

fn read_names(file: &Path) -> BTreeSet<AccountName> {
    tributary_reports::read_customer_names(file).unwrap_or_else(|error| {
        tracing::warn!("pages show ids of customers: cannot read {}: {error}", file.display());
        BTreeSet::new()
    })
}

impl Visit {
    /// A merchant's key learns no customer's name, as in the API.
    pub async fn name(&self, account: AccountId) -> Option<String> {
        if self.own_merchant().is_some() && account.class() == AccountClass::User {
            return None;
        }
        self.site.names.of(&self.client, account).await
    }

    /// It leads to the account if the key may read that.
    pub async fn account(&self, account: AccountId) -> Cell {
        let shown = self.name(account).await.map_or_else(|| cell::id(account), cell::text);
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
            Some(_) => self.client.validators(chain).await.ok().map(|it| it.value.validators),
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
