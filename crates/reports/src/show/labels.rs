//! The names that tables show for accounts. Commands accept each of them.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::path::Path;

use tributary_chain::placement::without_slot;
use tributary_client::{
    AccountClass, AccountId, AccountName, AskError, Client, InstitutionEntry, InstitutionId,
};
use tributary_database::names::Profile;

use crate::NameBook;

/// Stands for the institution's issuer account, by which money enters and leaves.
pub const ISSUER: &str = "issuer";

/// Beyond this many, the names of earlier pages are forgotten.
const FETCHED_MAX: usize = 100_000;

/// For a caller that knows the customers' names without a database.
type CustomerNames = Box<dyn Fn() -> BTreeSet<AccountName> + Send + Sync>;

/// Reads a file with one name on each line. A missing file has none.
pub fn read_customer_names(path: &Path) -> io::Result<BTreeSet<AccountName>> {
    let bytes = match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    Ok(String::from_utf8_lossy(&bytes).lines().filter_map(|line| line.parse().ok()).collect())
}

/// Reads what it needs once, when it is first needed.
pub struct Labels {
    client: Client,
    customer_names: CustomerNames,
    /// By id without the slot, which a placement rule may have chosen.
    customers: Option<HashMap<u128, AccountName>>,
    merchants: HashMap<AccountId, String>,
    institutions: Option<Vec<InstitutionEntry>>,
    book: Option<NameBook>,
    /// The name and the display name.
    fetched: HashMap<AccountId, (Option<AccountName>, Option<String>)>,
    lacks_names: bool,
}

impl Labels {
    pub fn new(client: Client, customer_names: CustomerNames) -> Self {
        Self {
            client,
            customer_names,
            customers: None,
            merchants: HashMap::new(),
            institutions: None,
            book: None,
            fetched: HashMap::new(),
            lacks_names: false,
        }
    }

    /// Customers appear as ids, because a chain has only a hash of their names.
    pub fn without_customers(client: Client) -> Self {
        Self::new(client, Box::new(BTreeSet::new))
    }

    pub fn with_names(self, book: NameBook) -> Self {
        Self { book: Some(book), ..self }
    }

    /// Reads the names of a page in one query. After a failure, the database is not asked again.
    pub async fn prefetch(&mut self, accounts: &[AccountId]) {
        let Some(book) = self.book.as_ref().filter(|_| !self.lacks_names) else { return };
        let mut new = accounts.to_vec();
        new.retain(|it| !self.fetched.contains_key(it));
        if new.is_empty() {
            return;
        }
        if self.fetched.len() + new.len() > FETCHED_MAX {
            self.fetched.clear();
            new = accounts.to_vec();
        }
        match Box::pin(book.of_accounts(&new)).await {
            Ok(found) => {
                let names = |it: &Profile| (it.name, it.display_name.clone());
                let entry = |id| (id, found.get(id).map(names).unwrap_or_default());
                self.fetched.extend(new.into_iter().map(entry));
            }
            Err(error) => {
                tracing::warn!("names are missing, so ids are shown: {error}");
                self.lacks_names = true;
            }
        }
    }

    /// Of an account of the latest [`Labels::prefetch`].
    pub fn display_name(&self, account: AccountId) -> Option<&str> {
        self.fetched.get(&account)?.1.as_deref()
    }

    /// Whether the database has failed.
    pub const fn lacks_names(&self) -> bool {
        self.lacks_names
    }

    pub(crate) const fn client(&self) -> &Client {
        &self.client
    }

    /// The account's name, or its id if the name is not known.
    pub async fn of(&mut self, account: AccountId) -> Result<String, AskError> {
        let name = match account.class() {
            AccountClass::User => self.customer(account).await.map(|name| name.to_string()),
            AccountClass::Issuer if account.institution() == self.client.institution() => {
                Some(ISSUER.to_owned())
            }
            AccountClass::Hf => {
                if !self.merchants.contains_key(&account)
                    && let Some(merchant) = self.client.merchant_profile(account).await?
                {
                    let label = self.of_merchant(account, merchant.name).await;
                    self.merchants.insert(account, label);
                }
                self.merchants.get(&account).cloned()
            }
            _ => None,
        };
        Ok(name.unwrap_or_else(|| account.to_string()))
    }

    /// `shop`, or `bravo/shop` for a merchant of the institution bravo.
    pub async fn of_merchant(&mut self, account: AccountId, name: AccountName) -> String {
        match account.institution() {
            own if own == self.client.institution() => name.to_string(),
            other => format!("{}/{name}", self.institution(other).await),
        }
    }

    /// The institution's name. Its number if the cluster does not tell the name.
    pub async fn institution(&mut self, id: InstitutionId) -> String {
        let name = |all: &[InstitutionEntry]| {
            all.iter().find(|entry| entry.id == id).map(|entry| entry.name.to_string())
        };
        if let Some(name) = name(&self.client.genesis().institutions) {
            return name;
        }
        if self.institutions.is_none() {
            let read = self.client.institutions().await;
            let read = read.inspect_err(|error| tracing::warn!(%error, "no names of institutions"));
            self.institutions = Some(read.unwrap_or_default());
        }
        self.institutions.as_deref().and_then(name).unwrap_or_else(|| id.to_string())
    }

    /// Reads and hashes the customers' names now, instead of when the first one is needed.
    pub fn read_customers(&mut self) -> &HashMap<u128, AccountName> {
        let accounts = |name: AccountName| {
            let ids = self.client.candidates(AccountClass::User, &name);
            ids.into_iter().map(move |id| (without_slot(id), name))
        };
        let read = || (self.customer_names)().into_iter().flat_map(accounts).collect();
        self.customers.get_or_insert_with(read)
    }

    async fn customer(&mut self, account: AccountId) -> Option<AccountName> {
        self.prefetch(&[account]).await;
        let stored = self.fetched.get(&account).and_then(|it| it.0);
        stored.or_else(|| self.read_customers().get(&without_slot(account)).copied())
    }
}
