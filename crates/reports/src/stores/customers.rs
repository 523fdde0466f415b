//! Lists and searches the institution's customers, a page at a time.
//!
//! The list comes from the chains, so it has every customer that is not closed, wherever it was
//! opened. A search goes through the database, and the chains then tell which of its names exist.

use std::fmt;
use std::str::FromStr;

use futures_util::future::{BoxFuture, try_join_all};
use tributary_client::{AccountClass, AccountId, AccountView, AskError, ChainId, Client};
use tributary_database::names::{Filter, Profile, ProfileKey, account_of};

use crate::NameBook;

/// The pages of the chains that are read for one page of the list.
const CHAIN_PAGES_MAX: usize = 32;
const READS_AT_ONCE_MAX: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CustomerCursor {
    /// A page of a chain, and the account in it with which the list goes on.
    List((ChainId, u32), Option<AccountId>),
    /// After this profile.
    Search(Option<ProfileKey>),
}

#[derive(Default)]
pub struct CustomerPage {
    pub customers: Vec<(AccountView, Profile)>,
    /// An empty page can have one too.
    pub next: Option<CustomerCursor>,
    /// Why all profiles are empty.
    pub texts_missing: Option<tributary_database::Error>,
}

#[derive(Debug, thiserror::Error)]
pub enum ListError {
    #[error(transparent)]
    Cluster(#[from] AskError),
    #[error(transparent)]
    Database(#[from] tributary_database::Error),
    #[error("the cursor belongs to another list")]
    OtherCursor,
}

pub fn page<'a>(
    client: &'a Client,
    book: &'a NameBook,
    filter: &'a Filter,
    cursor: Option<CustomerCursor>,
    limit: usize,
) -> BoxFuture<'a, Result<CustomerPage, ListError>> {
    Box::pin(async move {
        let (start, first) = match (filter.is_empty(), cursor) {
            (true, None) => ((ChainId::new(0), 0), None),
            (true, Some(CustomerCursor::List(start, first))) => (start, first),
            (false, None | Some(CustomerCursor::Search(_))) => {
                return search(client, book, filter, cursor, limit).await;
            }
            _ => return Err(ListError::OtherCursor),
        };
        let (accounts, next) = of_chains(client, start, first, limit).await?;
        let ids: Vec<_> = accounts.iter().map(|it| it.account).collect();
        let profiles = book.of_accounts(&ids).await;
        let profile =
            |id| profiles.as_ref().ok().and_then(|it| it.get(id)).cloned().unwrap_or_default();
        let customers = accounts.into_iter().zip(ids.into_iter().map(profile)).collect();
        Ok(CustomerPage { customers, next, texts_missing: profiles.err() })
    })
}

async fn of_chains(
    client: &Client,
    mut start: (ChainId, u32),
    mut first: Option<AccountId>,
    limit: usize,
) -> Result<(Vec<AccountView>, Option<CustomerCursor>), AskError> {
    let mut accounts = Vec::new();
    for _ in 0..CHAIN_PAGES_MAX {
        let (mut page, mut next) = client.admin().inventory_from(start).await?;
        if let Some(first) = first.take() {
            let place = |all: &[AccountView]| all.iter().position(|it| it.account == first);
            // A chain's page also counts holds, so new ones push accounts into the next page.
            if let (None, Some(later)) = (place(&page.accounts), next) {
                let further = client.admin().inventory_from(later).await?;
                if place(&further.0.accounts).is_some() {
                    ((page, next), start) = (further, later);
                }
            }
            // If the account was closed meanwhile, the page is repeated, so that none is left out.
            page.accounts.drain(..place(&page.accounts).unwrap_or(0));
        }
        let mut rest = page.accounts.into_iter();
        accounts.extend(rest.by_ref().take(limit - accounts.len()));
        match (rest.next(), next) {
            (Some(more), _) => {
                return Ok((accounts, Some(CustomerCursor::List(start, Some(more.account)))));
            }
            (None, None) => return Ok((accounts, None)),
            (None, Some(next)) => start = next,
        }
    }
    Ok((accounts, Some(CustomerCursor::List(start, None))))
}

/// The customer with exactly this name or id comes first, also if the database does not know it.
async fn search(
    client: &Client,
    book: &NameBook,
    filter: &Filter,
    cursor: Option<CustomerCursor>,
    limit: usize,
) -> Result<CustomerPage, ListError> {
    let exact = filter
        .text
        .as_deref()
        .filter(|_| filter.metadata.is_none())
        .and_then(|it| exact_id(client, it));
    let mut page =
        CustomerPage { next: Some(CustomerCursor::Search(None)), ..CustomerPage::default() };
    if let (None, Some(id)) = (cursor, exact)
        && let Some(account) = client.placed_account(id).await?
    {
        let profile = book.of_accounts(&[id]).await?.get(id).cloned().unwrap_or_default();
        page.customers.push((account.value, profile));
    }
    if page.customers.len() == limit {
        return Ok(page);
    }
    let after = if let Some(CustomerCursor::Search(after)) = cursor { after } else { None };
    let mut profiles =
        book.search(AccountClass::User, filter, after, limit - page.customers.len()).await?;
    profiles.found.retain(|it| Some(it.0) != exact.map(ProfileKey::of));
    for batch in profiles.found.chunks(READS_AT_ONCE_MAX) {
        let reads: Vec<_> = batch.iter().map(|it| with_account(client, &it.1)).collect();
        let read = try_join_all(reads).await?;
        page.customers.extend(read.into_iter().flatten());
    }
    page.next = profiles.next.map(|it| CustomerCursor::Search(Some(it)));
    Ok(page)
}

fn exact_id(client: &Client, text: &str) -> Option<AccountId> {
    match text.parse::<AccountId>() {
        Ok(id) => Some(id).filter(|id| {
            id.class() == AccountClass::User && id.institution() == client.institution()
        }),
        Err(_) => client.candidates(AccountClass::User, &account_of(text).ok()?.0).pop(),
    }
}

async fn with_account(
    client: &Client,
    profile: &Profile,
) -> Result<Option<(AccountView, Profile)>, AskError> {
    let usual = profile.name.and_then(|name| client.candidates(AccountClass::User, &name).pop());
    let Some(id) = usual.or(profile.id) else { return Ok(None) };
    Ok(client.placed_account(id).await?.map(|it| (it.value, profile.clone())))
}

impl fmt::Display for CustomerCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = match *self {
            Self::List((chain, row), first) => {
                write!(f, "{}-{row}.", chain.get()).map(|()| first)?
            }
            Self::Search(after) => f.write_str("search.").map(|()| after.map(ProfileKey::as_id))?,
        };
        id.map_or(Ok(()), |id| write!(f, "{id}"))
    }
}

impl FromStr for CustomerCursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let (start, id) = text.split_once('.')?;
            let id: Option<AccountId> = if id.is_empty() { None } else { Some(id.parse().ok()?) };
            if start == "search" {
                return Some(Self::Search(id.map(ProfileKey::of)));
            }
            let (chain, row) = start.split_once('-')?;
            Some(Self::List((ChainId::new(chain.parse().ok()?), row.parse().ok()?), id))
        };
        parse().ok_or("it is no cursor of a list of customers")
    }
}
