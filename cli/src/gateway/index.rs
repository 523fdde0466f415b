//! `index`: shows, updates and rebuilds the index of payments.

pub mod list;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;
use tributary_client::{Client, TimeMs, wall_clock};
use tributary_database::Database;
use tributary_database::index::{Phase, Progress, WriteError};
use tributary_reports::index::Follower;
use tributary_reports::times::parse_start;
use tributary_reports::word;

use crate::connect::connect;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};
use crate::times::iso;

const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// After a step without events, such as one that a gateway has overtaken.
const IDLE_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Copy, Subcommand)]
pub enum IndexCommand {
    /// Show the period that the index covers.
    Status,
    /// Bring the index up to the present. A running gateway does that by itself.
    Update,
    /// Empty the index, and build it again from the blocks. Gateways can keep running.
    Rebuild {
        /// The first day or time. By default, it begins where it begins now.
        #[arg(long, value_name = "DAY|TIME", value_parser = parse_start)]
        from: Option<TimeMs>,
    },
}

pub async fn run(root: &Path, command: IndexCommand, format: Format) -> Result<()> {
    let database = crate::database::open(root)?;
    let progress = match command {
        IndexCommand::Status if database.is_absent() => Progress::default(),
        IndexCommand::Status => database.index_progress().await?,
        IndexCommand::Update => update(&connect(root).await?, &database).await?,
        IndexCommand::Rebuild { from } => {
            let client = connect(root).await?;
            reset(&database, from.map(|time| time.min(wall_clock()).max(TimeMs::new(1)))).await?;
            update(&client, &database).await?
        }
    };
    let coverage = (progress.phase == Phase::Following).then_some(progress.coverage);
    let (since, until) = coverage.map(|it| (iso(it.since), iso(it.until))).unzip();
    let (state, events) = (word(progress.phase), progress.event_count());
    let document = json!({"state": state, "since": since, "until": until, "events": events});
    let mut rows = Rows::new(&["state", "since", "until", "events"]);
    rows.push(cells![state, since, until, events.to_string()]);
    print(format, &rows, &document)
}

async fn reset(database: &Database, from: Option<TimeMs>) -> Result<()> {
    loop {
        let mut progress = database.index_progress().await?;
        let since = from.unwrap_or(progress.coverage.since);
        match database.reset_index(&mut progress, since).await {
            Err(WriteError::Conflict) => {}
            done => return Ok(done?),
        }
    }
}

async fn update(client: &Client, database: &Database) -> Result<Progress> {
    let (mut follower, goal) = (Follower::new(client, database, None), wall_clock());
    let mut reported = Instant::now();
    loop {
        let step = follower.step().await?;
        let progress = follower.progress();
        if progress.phase == Phase::Following && progress.coverage.until >= goal {
            return Ok(progress.clone());
        }
        if reported.elapsed() >= REPORT_INTERVAL {
            tell(&format!("The index reaches {}.", iso(progress.coverage.until)));
            reported = Instant::now();
        }
        if step.event_count == 0 {
            tokio::time::sleep(IDLE_PAUSE).await;
        }
    }
}
