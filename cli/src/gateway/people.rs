//! `team`: who may sign in on the pages, and what they have done there.

use std::path::Path;

use anyhow::Result;
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_database::Database;
use tributary_gateway::people::{self, Grant, INVITATION_DAYS, Role};

use crate::accounts::names::{Name, find_merchant};
use crate::connect::connect;
use crate::exit::tell;
use crate::gateway::amount_limits::LimitArguments;
use crate::output::{self, Format, Rows, print_line};
use crate::times::iso;

const ACTOR: &str = "command line";

#[derive(Debug, Subcommand)]
pub enum PeopleCommand {
    /// List the team members with their roles.
    List,
    /// Show one team member.
    Show {
        /// The person's name.
        name: String,
    },
    /// Add a team member, and print the link at which they choose a password. It works once.
    Invite {
        #[command(flatten)]
        grant: GrantArguments,
        #[command(flatten)]
        link: LinkArguments,
    },
    /// Replace a team member's role, merchant and limits. Their sessions end.
    Role(GrantArguments),
    /// End a team member's password, codes and sessions, and print a new link.
    Reset {
        /// The person's name.
        name: String,
        #[command(flatten)]
        link: LinkArguments,
    },
    /// Let a team member try again at once after too many attempts.
    Unlock {
        /// The person's name.
        name: String,
    },
    /// Remove a team member. Their sessions end.
    Remove {
        /// The person's name.
        name: String,
        /// Also take the name out of the log. That works after the removal too.
        #[arg(long)]
        erase: bool,
    },
    /// Show the audit log, newest first.
    Log(LogArguments),
}

#[derive(Debug, Args)]
pub struct GrantArguments {
    /// The name with which the person signs in, such as an e-mail address.
    name: String,
    /// One of viewer, support, manager, admin, governor and compliance.
    #[arg(long)]
    role: Role,
    /// The role, viewer or support, holds only for this merchant.
    #[arg(long)]
    merchant: Option<Name>,
    #[command(flatten)]
    limits: LimitArguments,
}

#[derive(Debug, Args)]
pub struct LinkArguments {
    /// The address at which the person reaches the dashboard.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    gateway: String,
}

#[derive(Debug, Args)]
pub struct LogArguments {
    /// Only the acts of this person.
    name: Option<String>,
    /// How many acts to show.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    count: u32,
    /// Only those before the act with this id, which JSON and CSV have.
    #[arg(long, value_name = "ID")]
    before: Option<String>,
}

pub async fn run(root: &Path, command: PeopleCommand, format: Format) -> Result<()> {
    let database = &crate::database::open(root)?;
    match command {
        PeopleCommand::List => list(database, None, format).await,
        PeopleCommand::Show { name } => {
            list(database, Some(name.to_ascii_lowercase()), format).await
        }
        PeopleCommand::Log(arguments) => log(database, arguments, format).await,
        PeopleCommand::Invite { grant, link } => {
            let path =
                people::invite(database, ACTOR, &grant.name, &grant.resolve(root).await?).await?;
            link.print(&grant.name, &path, format)
        }
        PeopleCommand::Reset { name, link } => {
            link.print(&name, &people::reset(database, ACTOR, &name).await?, format)
        }
        PeopleCommand::Role(arguments) => {
            let grant = arguments.resolve(root).await?;
            let (name, all) = (arguments.name.to_ascii_lowercase(), people::list(database).await?);
            people::set_grant(database, ACTOR, &arguments.name, &grant).await?;
            if let Some(before) = all.iter().find(|it| it.name == name && lifts(&grant, &it.grant))
            {
                tell(&format!(
                    "warning: {name} was {}. To keep a restriction, repeat the command with its \
                     --merchant or --limit.",
                    before.grant
                ));
            }
            print_line!("{} is now {grant}, and must sign in again.", arguments.name)
        }
        PeopleCommand::Unlock { name } => {
            people::unlock(database, ACTOR, &name).await?;
            print_line!("{name} can try again.")
        }
        PeopleCommand::Remove { name, erase: false } => {
            people::remove(database, ACTOR, &name).await?;
            print_line!("{name} is removed.")
        }
        PeopleCommand::Remove { name, erase: true } => {
            people::erase(database, ACTOR, &name).await?;
            print_line!("{name} is removed, and erased from the log.")
        }
    }
}

/// Whether the new grant lacks a restriction of the old one.
fn lifts(new: &Grant, old: &Grant) -> bool {
    (old.merchant.is_some() && new.merchant.is_none())
        || (!old.limits.is_empty() && new.limits.is_empty())
}

impl GrantArguments {
    async fn resolve(&self, root: &Path) -> Result<Grant> {
        let merchant = match &self.merchant {
            Some(it) => Some(find_merchant(&connect(root).await?, root, it).await?.id),
            None => None,
        };
        Ok(Grant { role: self.role, merchant, limits: self.limits.resolve(root).await? })
    }
}

impl LinkArguments {
    fn print(&self, name: &str, path: &str, format: Format) -> Result<()> {
        let link = format!("{}{path}", self.gateway.trim_end_matches('/'));
        if format == Format::Json {
            return print_line!("{:#}", json!({"name": name, "link": link}));
        }
        tell(&format!(
            "Give this link only to {name}. It works once, within {INVITATION_DAYS} days."
        ));
        print_line!("{link}")
    }
}

async fn list(database: &Database, wanted: Option<String>, format: Format) -> Result<()> {
    let all = if database.is_absent() { Vec::new() } else { people::list(database).await? };
    let (mut rows, mut documents) =
        (Rows::new(&["name", "role", "state", "signed_in"]), Vec::new());
    for it in all {
        let signed_in = it.signed_in.map(iso).unwrap_or_default();
        rows.push(vec![it.name.clone(), it.grant.to_string(), it.state().to_owned(), signed_in]);
        documents.push(json!({
            "name": it.name, "role": it.grant.role, "merchant": it.grant.merchant,
            "limits": it.grant.limits, "state": it.state(), "signed_in": it.signed_in,
        }));
    }
    output::print_all_or_one(format, rows, &documents, &["name"], wanted)
}

async fn log(database: &Database, arguments: LogArguments, format: Format) -> Result<()> {
    let actor = arguments.name.map(|it| it.to_ascii_lowercase());
    let acts = match database.is_absent() {
        true => Vec::new(),
        false => {
            database.acts(actor.as_deref(), arguments.before.as_deref(), arguments.count).await?
        }
    };
    let mut rows = Rows::new(&["time", "actor", "action", "subject", "id"])
        .in_table(&["time", "actor", "action", "subject"]);
    for it in acts.iter().cloned() {
        rows.push(vec![iso(it.time), it.actor, it.action, it.subject, it.id]);
    }
    output::print(format, &rows, &acts)
}
