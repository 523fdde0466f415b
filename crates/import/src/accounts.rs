//! The accounts of a file in the cluster: looks them up, checks them, and opens those that are new.

use std::collections::HashMap;

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tributary_client::{
    AccountId, AccountName, AccountStatus, AssetId, Client, FloatPolicy, MerchantProfile, NewUser,
    OutcomeCode,
};

use crate::import::{Import, READS_MAX, State};
use crate::rows::{Party, Row, RowKind};

/// Accounts that are opened at a time. The HF chain announces each merchant to every user chain, and
/// opens no more while too many announcements are under way.
const OPENED_AT_ONCE: usize = 4_096;

/// What the cluster has of a [`Party`].
#[derive(Debug, Clone, Copy)]
pub struct Account {
    /// The id that follows from the name.
    pub usual: AccountId,
    /// A placement rule may have chosen another one.
    pub id: AccountId,
    /// The file's.
    pub asset: AssetId,
    /// `None` if it did not exist when the import began.
    pub status: Option<AccountStatus>,
    pub conflict: Option<Conflict>,
    /// Whether its payments need a signature, which an import does not have.
    pub has_owner: bool,
    /// Whether a valid row has it.
    pub is_used: bool,
}

#[derive(Debug, Clone, Copy)]
pub enum Conflict {
    /// The name is a merchant in the file and a customer in the cluster, or the reverse.
    Role,
    Currency(AssetId),
}

impl Account {
    pub const fn exists(&self) -> bool {
        self.status.is_some()
    }
}

/// One account for each party.
pub async fn look_up(client: &Client, parties: &[Party]) -> Result<Vec<Account>> {
    let all = client.merchant_profiles().await?.into_iter();
    let own = all.filter(|it| it.account.institution() == client.institution());
    let merchants: HashMap<_, _> = own.map(|it| (it.name, it)).collect();
    let reads = stream::iter(parties).map(|party| look_up_one(client, &merchants, party));
    reads.buffered(READS_MAX).try_collect().await
}

async fn look_up_one(
    client: &Client,
    merchants: &HashMap<AccountName, MerchantProfile>,
    party: &Party,
) -> Result<Account> {
    let asset = client.asset(party.currency).context("the currency is not known")?.id;
    let (merchant, user) = (merchants.get(&party.name), client.place_user(&party.name, asset));
    let customer = match party.is_merchant && merchant.is_some() {
        true => None,
        false => client.placed_account(user).await?.map(|found| found.value),
    };
    let has_owner = customer.as_ref().is_some_and(|it| it.owner.is_some());
    let merchant = merchant.map(|it| (it.account, it.asset, it.status));
    let customer = customer.map(|it| (it.account, it.asset, it.status));
    let (usual, own, other) = match party.is_merchant {
        true => (client.place_merchant(&party.name, asset), merchant, customer),
        false => (user, customer, merchant),
    };
    // The first release could open both. Such a name stays usable.
    let conflict = match own {
        Some((_, found, _)) => (found != asset).then_some(Conflict::Currency(found)),
        None => other.map(|_| Conflict::Role),
    };
    let (id, status) = (own.map_or(usual, |it| it.0), own.map(|it| it.2));
    Ok(Account { usual, id, asset, status, conflict, has_owner, is_used: false })
}

impl Import {
    /// A row is bad if the cluster has one of its names as something else.
    pub(crate) fn check_names(&mut self) -> Result<()> {
        for index in 0..self.rows.rows.len() {
            let row = self.rows.rows[index];
            let conflict = |at: u32| Some((at as usize, self.accounts[at as usize].conflict?));
            let Some((at, conflict)) = conflict(row.customer).or_else(|| conflict(row.merchant))
            else {
                continue;
            };
            let (party, columns) = (&self.rows.parties[at], &self.rows.columns);
            let (columns, here, there) = match party.is_merchant {
                true => (&columns.merchant, "merchant", "customer"),
                false => (&columns.customer, "customer", "merchant"),
            };
            let (name, column) =
                (party.shown(), columns[usize::from(row.kind == RowKind::Refund)].clone());
            let reason = match conflict {
                Conflict::Role => format!("{name} is a {here} here, but a {there} in the cluster"),
                Conflict::Currency(asset) => {
                    let found = self.client.asset_by_id(asset);
                    let found = found.map_or_else(|| asset.to_string(), |it| it.code.to_string());
                    format!("{name} has {} here, but {found} in the cluster", party.currency)
                }
            };
            self.mark_bad(index, column, reason)?;
        }
        Ok(())
    }

    pub(crate) fn mark_used_accounts(&mut self) {
        for (row, _) in self.rows.rows.iter().zip(&self.states).filter(|it| *it.1 != State::Bad) {
            self.accounts[row.payer()].is_used = true;
            self.accounts[row.payee()].is_used = true;
        }
    }

    /// Why a chain would refuse the row, whatever money its payer has.
    pub(crate) fn obstacle(&self, row: &Row) -> Option<OutcomeCode> {
        let (payer, payee) = (&self.accounts[row.payer()], &self.accounts[row.payee()]);
        match (payer.status, payee.status) {
            _ if payer.has_owner => Some(OutcomeCode::OwnerSignatureMissing),
            (Some(AccountStatus::Frozen), _) => Some(OutcomeCode::DebitAccountFrozen),
            (Some(AccountStatus::Closed), _) => Some(OutcomeCode::DebitAccountClosed),
            (_, Some(AccountStatus::Frozen)) => Some(OutcomeCode::CreditAccountFrozen),
            (_, Some(AccountStatus::Closed)) => Some(OutcomeCode::CreditAccountClosed),
            _ => None,
        }
    }

    pub(crate) async fn open_accounts(&mut self) -> Result<()> {
        let is_new = |at: &usize| self.accounts[*at].is_used && !self.accounts[*at].exists();
        let new = (0..self.accounts.len()).filter(is_new);
        let (merchants, customers): (Vec<_>, _) =
            new.partition(|at| self.rows.parties[*at].is_merchant);
        // An interrupted import may have opened merchants that not every chain knows yet.
        self.client.admin().wait_until_announced().await?;
        for merchants in merchants.chunks(OPENED_AT_ONCE) {
            self.open_merchants(merchants).await?;
            self.client.admin().wait_until_announced().await?;
        }
        for customers in customers.chunks(OPENED_AT_ONCE) {
            let user =
                |at: &usize| NewUser::new(self.rows.parties[*at].name, self.accounts[*at].asset);
            let users: Vec<_> = customers.iter().map(user).collect();
            for (at, result) in customers.iter().zip(self.client.admin().open_users(&users).await) {
                self.accounts[*at].id = result.with_context(|| self.rows.parties[*at].shown())?;
            }
        }
        Ok(())
    }

    async fn open_merchants(&self, merchants: &[usize]) -> Result<()> {
        let opening = |at: &usize| {
            let (name, asset) = (&self.rows.parties[*at].name, self.accounts[*at].asset);
            self.client.admin().merchant_opening(name, asset, FloatPolicy::default())
        };
        let operations: Vec<_> = merchants.iter().map(opening).collect();
        for (at, result) in merchants.iter().zip(self.client.admin().operate(&operations).await) {
            let (party, account) = (&self.rows.parties[*at], &self.accounts[*at]);
            match result.with_context(|| party.shown())?.receipt.code {
                OutcomeCode::Committed => {}
                // It was opened a moment ago, with a float or in another currency.
                OutcomeCode::AccountExists => {
                    let found = self.client.merchant_profile(account.id).await?;
                    let is_same = found.is_some_and(|found| found.asset == account.asset);
                    ensure!(is_same, "{} exists in another currency", party.shown());
                }
                code => bail!("{}: {code}", party.shown()),
            }
        }
        Ok(())
    }
}
