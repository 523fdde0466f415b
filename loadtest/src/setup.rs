//! Opens the accounts and merchants before the load, and gives the accounts money.
//!
//! A second run on the same cluster uses the same accounts, and gives them money again.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use futures_util::future::LocalBoxFuture;
use tokio::task::JoinSet;
use tributary_client::{
    AccountId, Action, Amount, AskError, AssetId, Client, FloatPolicy, ItemResult, NewUser,
    Operation, OutcomeCode, PaymentDraft, PaymentKind, ResolveError, SetFloat, SigningKey,
    operation,
};

use crate::arguments::{Load, Setup, Signed};
use crate::names::Names;
use crate::progress;
use crate::workload::{Parties, Payer};

/// Operations or payments in one request.
const CHUNK_ITEMS: usize = 4_096;
/// Minor units that every payer gets: more than it can spend in one run.
const OPENING_BALANCE: Amount = Amount::new(1_000_000_000);
/// Money that a merchant keeps on each user chain for refunds, in minor units.
const REFUND_FLOAT: Amount = Amount::new(1_000_000);

/// Opens all accounts and merchants of the workload, and gives the accounts money.
///
/// # Errors
/// If an operation or payment is refused or gets no answer.
pub fn open<'a>(clients: &'a [Client], load: &'a Load) -> LocalBoxFuture<'a, Result<Parties>> {
    Box::pin(async move {
        let begin = Instant::now();
        let client = &clients[0];
        let code = load.asset;
        let entry = client.asset(code);
        let asset = entry.with_context(|| format!("the cluster has no asset {code}"))?.id;
        let is_placed = has_placement(client).await.context("reading the placement rules")?;
        if load.setup == Setup::Done {
            let names = existing_names(client, load).await.context("looking for the accounts")?;
            return parties(client, load, asset, names, is_placed).await;
        }
        let parties = parties(client, load, asset, Names::Current, is_placed).await?;
        let merchants = merchants_opening(client, load, asset)?;
        announce(clients, &merchants, is_open).await.context("opening merchants")?;
        if !is_placed {
            let users = users_opening(client, load, asset)?;
            operate(clients, &users, OutcomeCode::is_committed)
                .await
                .context("opening accounts")?;
        }
        let floats = floats(&parties, load);
        announce(clients, &floats, OutcomeCode::is_committed).await.context("setting floats")?;
        fund(clients, &parties).await.context("giving opening money")?;
        let (accounts, merchants) = (load.accounts, load.merchants);
        let seconds = begin.elapsed().as_secs_f64();
        progress(&format!(
            "{accounts} accounts and {merchants} merchants are ready after {seconds:.1} s"
        ));
        Ok(parties)
    })
}

/// The names under which an earlier run opened the last account and the last merchant.
async fn existing_names(client: &Client, load: &Load) -> Result<Names> {
    for names in [Names::Current, Names::Short] {
        let user = names.user(load.signed, load.accounts - 1)?;
        let merchant = names.merchant(load.merchants - 1)?;
        match tokio::try_join!(client.resolve_user(&user), client.resolve_merchant(&merchant)) {
            Ok(_) => return Ok(names),
            Err(ResolveError::Unknown(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    progress("warning: not all accounts and merchants are open: leave out --setup done");
    Ok(Names::Current)
}

async fn has_placement(client: &Client) -> Result<bool, AskError> {
    match client.admin().prove_shape().await {
        // Programs that do not know the request have no rules.
        Err(AskError::Refused(_)) => Ok(false),
        shape => Ok(shape?.is_some_and(|shape| !shape.placement.is_empty())),
    }
}

fn user(load: &Load, asset: AssetId, names: Names, number: usize) -> Result<NewUser> {
    let owner = owner(load, number).map(|key| key.public());
    Ok(NewUser { owner, ..NewUser::new(names.user(load.signed, number)?, asset) })
}

/// Under placement rules only the chains know the ids. Opening tells them, also for open accounts.
async fn user_ids(
    client: &Client,
    load: &Load,
    asset: AssetId,
    names: Names,
    is_placed: bool,
) -> Result<Vec<AccountId>> {
    if !is_placed {
        let usual = |number| Ok(client.place_user(&names.user(load.signed, number)?, asset));
        return (0..load.accounts).map(usual).collect();
    }
    let mut ids = Vec::with_capacity(load.accounts);
    while ids.len() < load.accounts {
        let numbers = (ids.len()..load.accounts).take(CHUNK_ITEMS);
        let users = numbers.map(|it| user(load, asset, names, it)).collect::<Result<Vec<_>>>()?;
        for opened in client.admin().open_users(&users).await {
            ids.push(opened.context("opening accounts")?);
        }
    }
    Ok(ids)
}

async fn parties(
    client: &Client,
    load: &Load,
    asset: AssetId,
    names: Names,
    is_placed: bool,
) -> Result<Parties> {
    let chains = client.routes().user_chains();
    let mut payers = Vec::with_capacity(load.accounts);
    for (number, account) in (0..).zip(user_ids(client, load, asset, names, is_placed).await?) {
        let home = account.slot().map(|slot| client.routes().chain_of(slot));
        let chain = chains.iter().position(|chain| Some(*chain) == home);
        let chain = chain.context("an account belongs to a user chain")?;
        let owner = owner(load, number).map(Box::new);
        payers.push(Payer::new(account, chain, number, owner)?);
    }
    payers.sort_by_key(Payer::chain);
    let first = payers[0].chain();
    ensure!(
        load.cross_chain_percent == 0 || payers.iter().any(|payer| payer.chain() != first),
        "--cross-chain-percent needs accounts on at least two user chains"
    );
    let merchants = 0..load.merchants;
    let merchants =
        merchants.map(|number| Ok(client.place_merchant(&names.merchant(number)?, asset)));
    let merchants = merchants.collect::<Result<_>>()?;
    Ok(Parties { cluster: *client.cluster(), asset, names, payers, merchants })
}

fn merchants_opening(client: &Client, load: &Load, asset: AssetId) -> Result<Vec<Operation>> {
    let float = FloatPolicy::default();
    let open = |number| {
        Ok(client.admin().merchant_opening(&Names::Current.merchant(number)?, asset, float))
    };
    (0..load.merchants).map(open).collect()
}

fn users_opening(client: &Client, load: &Load, asset: AssetId) -> Result<Vec<Operation>> {
    let open = |number| {
        let NewUser { name, owner, .. } = user(load, asset, Names::Current, number)?;
        Ok(client.admin().account_opening(&name, asset, owner))
    };
    (0..load.accounts).map(open).collect()
}

/// The key of an account's owner: the same in every run.
fn owner(load: &Load, number: usize) -> Option<SigningKey> {
    let mut seed = [0x6c; 32];
    seed[..8].copy_from_slice(&(number as u64).to_le_bytes());
    (load.signed == Signed::Owner).then(|| SigningKey::from_seed(seed))
}

/// Executes operations over all connections. Fails on the first outcome that `is_accepted` rejects.
async fn operate(
    clients: &[Client],
    operations: &[Operation],
    is_accepted: fn(OutcomeCode) -> bool,
) -> Result<()> {
    in_chunks(clients, operations, is_accepted, |client, chunk: Vec<Operation>| async move {
        client.admin().operate(&chunk).await
    })
    .await
}

/// Executes operations that the HF chain announces to all user chains. Waits after each chunk,
/// because the HF chain limits the messages under way to a chain.
async fn announce(
    clients: &[Client],
    operations: &[Operation],
    is_accepted: fn(OutcomeCode) -> bool,
) -> Result<()> {
    for chunk in operations.chunks(CHUNK_ITEMS) {
        operate(clients, chunk, is_accepted).await?;
        clients[0].admin().wait_until_announced().await?;
    }
    Ok(())
}

/// Sets how much money merchants keep on the user chains: some if the load has refunds, else none.
fn floats(parties: &Parties, load: &Load) -> Vec<Operation> {
    let has_refunds = load.refund_percent > 0 || load.terms.has_refunds();
    let target = if has_refunds { REFUND_FLOAT } else { Amount::ZERO };
    let float = FloatPolicy { target, ..FloatPolicy::default() };
    let set =
        |account: &AccountId| operation(Action::SetFloat(SetFloat { account: *account, float }));
    parties.merchants.iter().map(set).collect()
}

/// Gives every payer its opening balance from the issuer of its chain.
async fn fund(clients: &[Client], parties: &Parties) -> Result<()> {
    let asset = parties.asset;
    in_chunks(
        clients,
        &parties.payers,
        OutcomeCode::is_committed,
        |client, chunk: Vec<Payer>| async move {
            let draft = |payer: &Payer| {
                let issuer = client.issuer_of(payer.account, asset);
                PaymentDraft::new(PaymentKind::Issue, issuer, payer.account, OPENING_BALANCE, asset)
            };
            let drafts: Vec<_> = chunk.iter().map(draft).collect();
            client.submit(&drafts).await
        },
    )
    .await
}

/// Sends all items in chunks, with one request under way for each connection.
async fn in_chunks<T, F>(
    clients: &[Client],
    items: &[T],
    is_accepted: fn(OutcomeCode) -> bool,
    send: impl Fn(Client, Vec<T>) -> F,
) -> Result<()>
where
    T: Clone,
    F: Future<Output = Vec<ItemResult>> + Send + 'static,
{
    let mut requests = JoinSet::new();
    for (number, chunk) in items.chunks(CHUNK_ITEMS).enumerate() {
        if requests.len() == clients.len() {
            check_next(&mut requests, is_accepted).await?;
        }
        requests.spawn(send(clients[number % clients.len()].clone(), chunk.to_vec()));
    }
    while !requests.is_empty() {
        check_next(&mut requests, is_accepted).await?;
    }
    Ok(())
}

/// Waits for the next answered request and checks its outcomes.
async fn check_next(
    requests: &mut JoinSet<Vec<ItemResult>>,
    is_accepted: fn(OutcomeCode) -> bool,
) -> Result<()> {
    let Some(results) = requests.join_next().await else { return Ok(()) };
    for result in results? {
        let code = result?.receipt.code;
        ensure!(is_accepted(code), "refused as {code}");
    }
    Ok(())
}

/// Whether the merchant is open now. A merchant of an earlier run can have another float, so
/// opening it again is refused as `account_exists`.
const fn is_open(code: OutcomeCode) -> bool {
    matches!(code, OutcomeCode::Committed | OutcomeCode::AccountExists)
}
