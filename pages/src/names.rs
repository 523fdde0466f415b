//! The names of accounts and validators. Where a name is not known, pages show the id or number.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use dashmap::DashMap;
use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard};
use tokio::task::block_in_place;
use tributary_client::{
    AccountClass, AccountId, AccountName, AssetId, Balance, BlockProof, ChainId, Client, Money,
};
use tributary_gateway::GatewaySettings;
use tributary_reports::display_names::{self, DisplayNames};
use tributary_reports::{Labels, read_customer_names};

use crate::cell::{self, Cell};
use crate::visit::Visit;

/// The files of names are read again if they have changed, but not more often than this.
const FILES_INTERVAL: Duration = Duration::from_secs(10);
/// Without it, each row of a table would wait for a chain that is down.
const UNANSWERED_PAUSE: Duration = Duration::from_secs(5);
/// One more makes the gateway forget all.
const MERCHANTS_MAX: usize = 100_000;

pub struct Names {
    client: Client,
    customers_file: Option<PathBuf>,
    display_directory: Option<PathBuf>,
    stored: Mutex<Option<Stored>>,
    merchants: DashMap<AccountId, String>,
    /// When the HF chain last failed to tell a name.
    unanswered: Mutex<Option<Instant>>,
}

/// The content of the two files.
struct Stored {
    labels: Labels,
    display: DisplayNames,
    changed: [Option<SystemTime>; 2],
    checked: Instant,
}

impl Names {
    pub fn new(client: &Client, settings: &GatewaySettings) -> Self {
        let (stored, merchants, unanswered) = Default::default();
        let (customers_file, display_directory) =
            (settings.customer_names.clone(), settings.display_names.clone());
        Self {
            client: client.clone(),
            customers_file,
            display_directory,
            stored,
            merchants,
            unanswered,
        }
    }

    /// `None` if only the id is known.
    pub async fn of(&self, client: &Client, account: AccountId) -> Option<String> {
        let name = match account.class() {
            AccountClass::Hf => self.of_merchant(client, account).await?,
            _ => self.stored().await.labels.of(account).await.ok()?,
        };
        let display = &self.stored().await.display;
        let shown = name.parse().ok().and_then(|name| display.get(&name).cloned());
        shown.or(Some(name).filter(|name| *name != account.to_string()))
    }

    /// The accounts whose display name contains a text in small letters.
    pub async fn displayed_as(&self, text: &str, count: usize) -> Vec<AccountName> {
        let display = &self.stored().await.display;
        display
            .iter()
            .filter(|it| it.1.to_lowercase().contains(text))
            .map(|it| *it.0)
            .take(count)
            .collect()
    }

    async fn stored(&self) -> MappedMutexGuard<'_, Stored> {
        let mut stored = self.stored.lock().await;
        if stored.as_ref().is_none_or(|it| it.checked.elapsed() >= FILES_INTERVAL) {
            let display_file =
                self.display_directory.as_ref().map(|it| it.join(display_names::FILE));
            let changed = [&self.customers_file, &display_file]
                .map(|it| it.as_ref()?.metadata().ok()?.modified().ok());
            let known = stored.take().filter(|it| it.changed == changed);
            // A million names take seconds. Meanwhile another thread serves the API.
            let known = known.unwrap_or_else(|| block_in_place(|| self.read(changed)));
            *stored = Some(Stored { checked: Instant::now(), ..known });
        }
        MutexGuard::map(stored, |it| it.as_mut().expect("it was just read"))
    }

    fn read(&self, changed: [Option<SystemTime>; 2]) -> Stored {
        let file = self.customers_file.clone();
        let mut labels = Labels::new(
            self.client.clone(),
            Box::new(move || read_or_warn(&file, read_customer_names)),
        );
        labels.read_customers();
        let display = read_or_warn(&self.display_directory, display_names::read);
        Stored { labels, display, changed, checked: Instant::now() }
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

fn read_or_warn<T: Default>(path: &Option<PathBuf>, read: fn(&Path) -> io::Result<T>) -> T {
    let warn = |error: &io::Error| tracing::warn!("pages lack the names in {path:?}: {error}");
    path.as_deref().and_then(|path| read(path).inspect_err(warn).ok()).unwrap_or_default()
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
