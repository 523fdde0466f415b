//! `screening-hits`: lists and decides the queue of screening.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use tributary_client::wall_clock;
use tributary_database::Database;
use tributary_database::editions::IN_USE_MS;
use tributary_database::screening::{Hit, HitId, HitState};
use tributary_gateway::compliance::hits::ScreeningHit;
use tributary_gateway::compliance::screening::effects::HitEffects;

use super::{ACTOR, DecisionArguments};
use crate::connect::connect;
use crate::exit::tell;
use crate::output::{self, Format, Rows, cells, print_line};
use crate::times::iso;

#[rustfmt::skip]
const COLUMNS: &[&str] = &[
    "id", "state", "customer", "name", "score", "listed_name", "entry", "programs", "remarks", "found",
    "decided", "decided_by", "reason",
];
const UNKNOWN: &str = "no hit has this id";

#[derive(Debug, Subcommand)]
pub enum HitsCommand {
    /// List the hits, newest first.
    List {
        /// One of open, confirmed and dismissed.
        #[arg(long, default_value = "open")]
        state: HitState,
        /// How many to show.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
        count: u16,
        /// Go on after this hit.
        #[arg(long, value_name = "ID")]
        after: Option<HitId>,
    },
    /// Show a hit with the list's entry and the decision.
    Show {
        /// The hit's id.
        id: HitId,
    },
    /// Record that the customer is the listed party. What live screening has stopped stays stopped.
    Confirm(HitDecision),
    /// Record that the customer is another party. The hit returns only if name or entry changes.
    Dismiss(HitDecision),
    /// Take a decision back.
    Reopen(HitDecision),
    /// Erase the customer's name and the reason from a hit permanently. Its state stays.
    Erase {
        /// The hit's id.
        id: HitId,
    },
    /// End live screening, once no gateway has lists. Its hits stay in force.
    SwitchOff,
}

#[derive(Debug, Args)]
pub struct HitDecision {
    /// The hit's id.
    id: HitId,
    #[command(flatten)]
    decision: DecisionArguments,
}

pub async fn run(root: &Path, command: HitsCommand, format: Format) -> Result<()> {
    let database = crate::database::open(root)?;
    let (state, HitDecision { id, decision }) = match command {
        HitsCommand::List { state, count, after } => {
            let hits = database.hits(Some(state), after.as_ref(), count.into()).await?;
            if let Some(last) = hits.get(usize::from(count) - 1) {
                tell(&format!("There may be more: add --after {}", last.id));
            }
            return print(hits, format);
        }
        HitsCommand::Show { id } => {
            return show(root, &database, database.hit(&id).await?.context(UNKNOWN)?, format).await;
        }
        HitsCommand::Erase { id } => {
            database.log_act(wall_clock(), ACTOR, "erase a hit", &id.to_string()).await?;
            ensure!(database.erase_hit(&id).await?, UNKNOWN);
            return print_line!("The name is erased from {id}.");
        }
        HitsCommand::SwitchOff => {
            ensure!(
                database.switch_screening_off().await?,
                "a gateway still has lists: restart it without `[screening]` and --screen, and wait {} seconds",
                IN_USE_MS / 1_000
            );
            database.log_act(wall_clock(), ACTOR, "switch off", "live screening").await?;
            return print_line!("Live screening is off. Its hits stay in force.");
        }
        HitsCommand::Confirm(it) => (HitState::Confirmed, it),
        HitsCommand::Dismiss(it) => (HitState::Dismissed, it),
        HitsCommand::Reopen(it) => (HitState::Open, it),
    };
    database.hit(&id).await?.context(UNKNOWN)?;
    let decision = decision.logged(&database, state.action(), &id.to_string()).await?;
    let hit = database.decide_hit(&id, state, &decision).await?.context(UNKNOWN)?;
    ensure!(
        hit.state == state,
        "the hit is {} already: `tributary screening-hits reopen` takes that back",
        hit.state.as_str()
    );
    show(root, &database, hit, format).await
}

pub(super) fn print(hits: Vec<Hit>, format: Format) -> Result<()> {
    let rows = rows(&hits);
    output::print(format, &rows, &Vec::from_iter(hits.into_iter().map(ScreeningHit::from)))
}

async fn show(root: &Path, database: &Database, hit: Hit, format: Format) -> Result<()> {
    let mut effects = HitEffects::read(database, &hit).await?;
    if let Some(effects) = effects.as_mut().filter(|it| it.account.is_some()) {
        let asked = async { anyhow::Ok(effects.ask_ledger(&connect(root).await?).await?) };
        if let Err(error) = Box::pin(asked).await {
            tell(&format!("warning: the account is not read: {error:#}"));
        }
    }
    let document = ScreeningHit::with_effects(hit.clone(), effects.clone());
    output::print(format, &rows(std::slice::from_ref(&hit)), &document)?;
    if format != Format::Table {
        return Ok(());
    }
    let listed = hit.listed;
    print_line!(
        "\nEntry {} is the {} {}. {}",
        listed.entry,
        listed.kind,
        listed.main_name,
        listed.remarks
    )?;
    if let Some(effects) = effects {
        print_line!("{}", effects.sentences().join("\n"))?;
        for it in effects.escrows {
            print_line!("  {}: {} to {}, until {}", it.id, it.money, it.payee, it.until)?;
        }
    }
    let Some(it) = hit.decision else { return Ok(()) };
    print_line!("Decided at {} by {}: {}", iso(it.time), it.by, it.reason.as_str())
}

fn rows(hits: &[Hit]) -> Rows {
    let mut rows = Rows::new(COLUMNS).in_table(&COLUMNS[..8]);
    for hit in hits {
        let (listed, decision) = (&hit.listed, hit.decision.as_ref());
        rows.push(cells![
            hit.id.to_string(),
            hit.state.as_str(),
            hit.customer.as_deref(),
            hit.name.as_deref(),
            hit.score.to_string(),
            listed.name.as_str(),
            listed.entry.to_string(),
            listed.programs.as_str(),
            listed.remarks.as_str(),
            iso(hit.found),
            decision.map(|it| iso(it.time)),
            decision.map(|it| it.by.as_str()),
            decision.map(|it| it.reason.as_str()),
        ]);
    }
    rows
}
