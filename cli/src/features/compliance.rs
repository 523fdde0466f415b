//! The commands of a compliance officer.

pub mod alerts;
pub mod freezes;
pub mod hits;
pub(crate) mod legal_orders;
pub(crate) mod levels;
mod name_columns;
mod names_file;
pub(crate) mod policy;
pub(crate) mod quotas;
pub mod screen;

use anyhow::Result;
use clap::Args;
use tributary_client::wall_clock;
use tributary_database::{Database, Decision, Reason};

const ACTOR: &str = "command line";

#[derive(Debug, Args)]
pub struct DecisionArguments {
    /// Why you decide so. It is kept with the decision.
    #[arg(long, value_name = "TEXT")]
    reason: Reason,
    /// Your name, for the record.
    #[arg(long, value_name = "NAME", env = "USER", hide_env_values = true, value_parser = parse_officer)]
    by: Option<String>,
}

impl DecisionArguments {
    /// Writes the act into the log, before it is done.
    async fn logged(self, database: &Database, action: &str, subject: &str) -> Result<Decision> {
        // No sign-in has checked the name, so it must not look like that of a person on the pages.
        let by = self.by.map_or_else(|| ACTOR.to_owned(), |name| format!("{ACTOR} ({name})"));
        let time = wall_clock();
        database.log_act(time, &by, action, subject).await?;
        Ok(Decision { time, by, reason: self.reason })
    }
}

fn parse_officer(text: &str) -> Result<String, &'static str> {
    let is_name = (1..=100).contains(&text.chars().count()) && !text.contains(char::is_control);
    is_name.then(|| text.to_owned()).ok_or("a name is one line of 1 to 100 characters")
}
