//! `aml-alerts`: lists, follows and closes the alerts about the institution's accounts.

mod backtest;

use std::path::Path;

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use tributary_alerts::Inbox;
use tributary_client::{AccountId, AccountStatus, Client, Money};
use tributary_database::Database;
use tributary_database::alerts::AlertRange;
use tributary_gateway::compliance::alerts::{
    self, AlertCursor, AlertState, ShownAlert, StoredAlert,
};
use tributary_gateway::compliance::fetch::{self, FETCH_INTERVAL};
use tributary_objects::Location;

use self::backtest::BacktestArguments;
use super::DecisionArguments;
use super::freezes::set_status;
use crate::connect::connect;
use crate::exit::{WrongUsage, tell};
use crate::output::{self, Format, Rows, cells, print_line};
use crate::times::iso;

const FOLLOWED_AT_ONCE: usize = 100;
#[rustfmt::skip]
const COLUMNS: &[&str] = &[
    "id", "time", "pattern", "name", "payments", "state", "blocked", "account", "decided", "decided_by",
    "reason", "cursor",
];

#[derive(Debug, Args)]
pub struct AlertsArguments {
    /// First fetch new alerts from this directory or bucket, as a gateway does. By default from
    /// DIR/alerts, if that exists.
    #[arg(long, global = true, value_name = "STORE")]
    store: Option<Location>,
    #[command(subcommand)]
    command: AlertsCommand,
}

#[derive(Debug, Subcommand)]
enum AlertsCommand {
    #[command(flatten)]
    Queue(QueueCommand),
    /// Try settings on the payments in the warehouse.
    ///
    /// It shows the alerts that they would have raised, and changes nothing.
    Backtest(BacktestArguments),
}

#[derive(Debug, Subcommand)]
enum QueueCommand {
    /// List the alerts, newest first.
    List {
        /// Either open or closed.
        #[arg(long, default_value = "open")]
        state: AlertState,
        /// How many to show.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
        count: u16,
        /// Only those before this cursor, which JSON and CSV have.
        #[arg(long, value_name = "CURSOR")]
        before: Option<AlertCursor>,
    },
    /// Print a line for each new alert until Ctrl-C, as text or JSON.
    Follow {
        /// Begin after this cursor, and not now. With alerts_0 it begins at the first alert.
        #[arg(long, value_name = "CURSOR")]
        after: Option<AlertCursor>,
    },
    /// Show an alert with its payments.
    Show {
        /// The alert's id.
        id: String,
    },
    /// Close an alert.
    Close {
        /// The alert's id.
        id: String,
        /// Also freeze its account.
        #[arg(long)]
        block: bool,
        #[command(flatten)]
        decision: DecisionArguments,
    },
}

struct Session<'a> {
    root: &'a Path,
    client: Client,
    database: Database,
    inbox: Option<Inbox>,
    format: Format,
}

pub async fn run(root: &Path, arguments: AlertsArguments, format: Format) -> Result<()> {
    let command = match arguments.command {
        AlertsCommand::Queue(command) => command,
        AlertsCommand::Backtest(_) if arguments.store.is_some() => {
            return Err(WrongUsage("a backtest takes --warehouse, not --store".to_owned()).into());
        }
        AlertsCommand::Backtest(it) => return backtest::run(root, it, format).await,
    };
    let (client, database) = (connect(root).await?, crate::database::open(root)?);
    let store = arguments.store.or_else(|| crate::gateway::api::local_alerts(root));
    let inbox = store.map(|it| fetch::inbox(&it, client.access(), client.cluster())).transpose()?;
    let session = Session { root, client, database, inbox, format };
    // The alerts in the database can be read and closed while the store is down.
    if let Err(error) = session.fetch().await {
        tell(&format!("warning: {error:#}"));
    }
    match command {
        QueueCommand::List { state, count, before } => {
            let range = AlertRange::Before(before.map(|it| it.0));
            let all = alerts::list(&session.database, Some(state), range, count.into()).await?;
            if let Some(last) = all.get(usize::from(count) - 1) {
                tell(&format!("There may be more: add --before {}", last.cursor));
            }
            let rows = session.rows(&all).await;
            output::print(format, &rows, &Vec::from_iter(all.into_iter().map(ShownAlert::from)))
        }
        QueueCommand::Follow { after } => session.follow(after).await,
        QueueCommand::Show { id } => session.show(&id).await,
        QueueCommand::Close { id, block, decision } => {
            let stored = session.find(&id).await?;
            let decision = decision.logged(&session.database, alerts::action(block), &id).await?;
            if block && !stored.has_blocked {
                set_status(&session.client, root, stored.alert.account, AccountStatus::Frozen)
                    .await?;
            }
            session.database.close_alert(&id, block, &decision).await?;
            session.show(&id).await
        }
    }
}

impl Session<'_> {
    async fn fetch(&self) -> Result<()> {
        let Some(inbox) = &self.inbox else { return Ok(()) };
        fetch::fetch(inbox, &self.database).await.context("cannot fetch new alerts")
    }

    async fn find(&self, id: &str) -> Result<StoredAlert> {
        alerts::find(&self.database, id).await?.context("no alert has this id")
    }

    async fn follow(&self, after: Option<AlertCursor>) -> Result<()> {
        if !matches!(self.format, Format::Table | Format::Json) {
            return Err(WrongUsage("`aml-alerts follow` writes text or JSON".to_owned()).into());
        }
        let mut after = match after {
            Some(cursor) => cursor.0,
            None => self.database.alert_number_before(None).await?,
        };
        loop {
            let new =
                alerts::list(&self.database, None, AlertRange::After(after), FOLLOWED_AT_ONCE)
                    .await?;
            if new.is_empty() {
                tokio::time::sleep(FETCH_INTERVAL).await;
                self.fetch().await?;
                continue;
            }
            let name = self.names(new.iter().map(|it| it.alert.account).collect()).await;
            for stored in new {
                let alert = &stored.alert;
                after = stored.cursor.0;
                if self.format == Format::Json {
                    print_line!("{}", serde_json::to_string(&ShownAlert::from(stored))?)?;
                } else {
                    print_line!(
                        "{}  {}  {}  {}",
                        alert.id,
                        iso(alert.time),
                        alert.pattern.as_str(),
                        name(alert.account)
                    )?;
                }
            }
        }
    }

    /// CSV has only the payments.
    async fn show(&self, id: &str) -> Result<()> {
        let stored = self.find(id).await?;
        let (alert, document) = (&stored.alert, ShownAlert::from(stored.clone()));
        if self.format == Format::Table {
            output::print(self.format, &self.rows(std::slice::from_ref(&stored)).await, &document)?;
            if let Some(it) = &stored.closed {
                print_line!("Closed at {} by {}: {}", iso(it.time), it.by, it.reason.as_str())?;
            }
            print_line!("")?;
        }
        let name =
            self.names(alert.payments.iter().flat_map(|it| [it.payer, it.payee]).collect()).await;
        let mut rows = Rows::new(&["time", "from", "to", "amount", "payment"]);
        for it in &alert.payments {
            let amount = Money::new(it.amount, &alert.asset);
            rows.push(cells![
                iso(it.time),
                name(it.payer),
                name(it.payee),
                amount,
                it.id.to_string()
            ]);
        }
        output::print(self.format, &rows, &document)
    }

    async fn rows(&self, all: &[StoredAlert]) -> Rows {
        let name = self.names(all.iter().map(|it| it.alert.account).collect()).await;
        let mut rows = Rows::new(COLUMNS).in_table(&COLUMNS[..7]);
        for stored in all {
            let (alert, closed) = (&stored.alert, stored.closed.as_ref());
            rows.push(cells![
                alert.id.as_str(),
                iso(alert.time),
                alert.pattern.as_str(),
                name(alert.account),
                alert.payment_count.to_string(),
                stored.state(),
                if stored.has_blocked { "yes" } else { "no" },
                alert.account.to_string(),
                closed.map(|it| iso(it.time)),
                closed.map(|it| it.by.as_str()),
                closed.map(|it| it.reason.as_str()),
                stored.cursor.to_string(),
            ]);
        }
        rows
    }

    /// An account without a name is shown by its id.
    async fn names(&self, accounts: Vec<AccountId>) -> impl Fn(AccountId) -> String {
        let profiles =
            crate::accounts::names::customers::profiles(&self.client, self.root, &accounts).await;
        move |id| {
            profiles.get(id).and_then(|it| it.label()).map_or_else(|| id.to_string(), str::to_owned)
        }
    }
}
