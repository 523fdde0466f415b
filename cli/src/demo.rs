//! `demo`: starts a cluster, imports the sample, and shows balances, books and a query in SQL.

mod requests;
mod shops;
mod sql;

use std::convert::Infallible;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tributary_client::{Client, EngineKind};
use tributary_gateway::Gateway;
use tributary_gateway::api_keys::{ApiKeys, Rights, Scope};
use tributary_gateway::people::{self, Grant, Role};

use self::requests::Requests;
use self::shops::Shops;
use crate::accounts::merchants;
use crate::admin::chains;
use crate::audit::books;
use crate::cluster;
use crate::cluster::arguments::UpArguments;
use crate::connect::connect;
use crate::gateway::api;
use crate::output::{Format, print_line, quoted};
use crate::payments::import::ImportArguments;
use crate::payments::sample::{SampleParameters, write_csv};
use crate::signals::stop_signal;

/// Runs the demo. The cluster stays up until Ctrl-C, unless `once` is set or something fails.
pub async fn run(once: bool, engine: EngineKind) -> Result<()> {
    let start = Instant::now();
    let directory = tempfile::Builder::new().prefix("tributary-demo-").tempdir()?;
    let root = directory.path().join("cluster");
    let replicas = if engine.is_raft() { 3 } else { 4 };
    let arguments = UpArguments {
        dir: Some(root.clone()),
        chains: 3,
        replicas,
        engine,
        relays: 2,
        settlement_interval: Duration::from_millis(200),
        no_shortcuts: false,
        old_rules: false,
        institutions: Vec::new(),
        charter: None,
        warehouse: true,
        alerts: false,
    };
    print_line!(
        "Starting 3 user chains and the HF chain, {replicas} replicas each, in {}",
        root.display()
    )?;
    // Without this, a signal would end the demo and leave the cluster running.
    let mut signal = std::pin::pin!(stop_signal()?);
    let outcome = tokio::select! {
        outcome = start_and_import(&root, &arguments, start) => outcome,
        () = &mut signal => Err(anyhow::anyhow!("interrupted")),
    };
    let outcome = match outcome {
        Ok(client) if !once => stay_up(client, &root, signal).await,
        ended => ended.map(drop),
    };
    let stopped = if root.exists() { cluster::down(&root).await } else { Ok(()) };
    outcome.and(stopped)
}

/// Serves the HTTP API and the pages until the signal comes.
async fn stay_up(client: Client, root: &Path, signal: impl Future<Output = ()>) -> Result<()> {
    let settings = api::local_settings(root, (Ipv4Addr::LOCALHOST, 0).into(), Vec::new());
    let keys = ApiKeys::new(&settings.api_keys);
    let gateway = Gateway::bind(client.clone(), &settings, tributary_pages::routes).await?;
    let (url, (stopping, stopped)) = (gateway.url(), tokio::sync::oneshot::channel::<()>());
    // The shops stop first, so that none of their requests meets a gateway that has stopped.
    let trade = async {
        let _stopping = stopping;
        tokio::select! {
            failed = trade(&client, root, &keys, &url) => failed.map(drop),
            () = signal => Ok(()),
        }
    };
    let (outcome, ()) = tokio::join!(trade, gateway.serve(Box::pin(async { _ = stopped.await })));
    // The terminal may be gone.
    _ = writeln!(std::io::stdout(), "\nStopping.");
    outcome
}

/// Fills the pages, prints their addresses, and keeps the shops selling.
async fn trade(client: &Client, root: &Path, keys: &ApiKeys, url: &str) -> Result<Infallible> {
    print_line!("Opening three shops, and making their first orders.")?;
    let scopes = Scope::ALL.into_iter().chain([Scope::Credit]).collect();
    let (_, key) = keys.create("demo", Rights::Scopes(scopes))?;
    let (shops, shop) = (Shops::open(client, Requests::new(url, &key)).await?, shops::NAMES[0]);
    let merchant = client.resolve_merchant(&shop.parse()?).await?;
    let (_, shop_key) = keys.create(shop, Rights::RefundingMerchant(merchant))?;
    let grant = Grant { role: Role::Admin, merchant: None, limits: Default::default() };
    let invitation = people::invite(&crate::database::open(root)?, "demo", "ann", &grant).await?;
    print_line!(
        "\nIn a browser:\n\n  \
         merchant  {url}/app/merchants/{shop}#key={shop_key}\n  \
         operator  {url}/app/cluster#key={key}\n  \
         explorer  {url}/app/explorer#key={key}\n\n\
         To sign in as the person ann, choose her password and set up her one-time codes:\n\n  \
         {url}{invitation}"
    )?;
    print_examples(root, url, &key)?;
    Ok(shops.trade().await)
}

async fn start_and_import(root: &Path, arguments: &UpArguments, start: Instant) -> Result<Client> {
    cluster::up(root, arguments).await?;
    print_line!("Up after {:.1} s. Importing the sample.\n", start.elapsed().as_secs_f64())?;
    let file = root.join("sample.csv");
    let mut out = std::fs::File::create(&file).context("cannot write the sample")?;
    write_csv(&SampleParameters::default(), &mut out)?;
    let client = connect(root).await?;
    let import = ImportArguments { file: Some(file), yes: true, ..ImportArguments::default() };
    let code = crate::payments::import::run(&client, root, &import, Format::Table).await?;
    if code != std::process::ExitCode::SUCCESS {
        bail!("a payment of the sample was refused");
    }
    print_line!("\nBalances after settlement:\n")?;
    let settled = merchants::ListArguments { settled: true, no_loadtest: false };
    merchants::list(&client, root, &settled, Format::Table).await?;
    print_line!("")?;
    books::run(&client, Format::Table).await?;
    print_line!("")?;
    show_chains(&client, root).await?;
    print_line!("")?;
    sql::show(&client, root).await?;
    print_line!("\nAll of it in {:.1} s.", start.elapsed().as_secs_f64())?;
    Ok(client)
}

async fn show_chains(client: &Client, root: &Path) -> Result<()> {
    chains::run(client, root, None, Format::Table).await
}

/// Prints commands to try. They work in a new terminal.
fn print_examples(root: &Path, url: &str, key: &str) -> Result<()> {
    let program = std::env::current_exe().context("cannot find this program's own file")?;
    let programs = quoted(program.parent().unwrap_or(&program));
    let root = quoted(root);
    print_line!(
        "\nThe cluster stays up until Ctrl-C. In another terminal:\n\n  \
         export PATH={programs}:\"$PATH\" TRIBUTARY_CLUSTER={root}\n  \
         export API={url} API_KEY={key}\n  \
         tributary top\n  \
         tributary merchants show m1\n  \
         tributary pay issuer c1 10.00\n  \
         tributary pay c1 m1 2.50\n  \
         tributary pay m1 c1 0.50\n  \
         tributary merchants statement m1 | tail\n  \
         tributary merchants list --settled\n  \
         tributary books\n  \
         curl -H \"Authorization: Bearer $API_KEY\" $API/v1/merchants/m1\n\n\
         To try the HTTP API in a browser: {url}/v1/docs\n\
         Configuration, keys and logs are in {root}."
    )?;
    Ok(())
}
