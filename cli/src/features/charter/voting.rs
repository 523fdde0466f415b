//! `propose`, `approve` and `proposals`.

use std::ffi::OsString;

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use tributary_client::{AdminAction, Charter, Client, Resolution, ShapeChange};
use tributary_reports::charter::proposals::{Chains, Listed, Status};
use tributary_reports::charter::review::{Review, state_nodes};
use tributary_reports::charter::{ballots, words};
use tributary_service::keys;

use super::consent::{GoverningKey, NeedsResolution};
use super::proposals::{print_all, print_one, read_all};
use super::{adoption, anchor, in_use, trust};
use crate::confirm::confirm_signing;
use crate::connect::connect;
use crate::exit::tell;
use crate::output::{Format, print_line};
use crate::times::parse_period;

#[derive(Debug, Args)]
pub struct ProposeArguments {
    #[command(flatten)]
    terms: ProposalTerms,
    /// The command that needs a resolution, such as `assets add CHF`.
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    pub words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub struct ProposalTerms {
    /// How long the members have to approve it and carry it out, on top of its delay.
    #[arg(long, default_value = "7d", value_name = "PERIOD", value_parser = parse_period)]
    valid_for: Duration,
    #[command(flatten)]
    signer: Signer,
}

#[derive(Debug, Args)]
pub struct BallotArguments {
    #[command(flatten)]
    ballot: Ballot,
    #[command(flatten)]
    dependencies: Dependencies,
}

#[derive(Debug, Clone, Copy, Args)]
pub struct Dependencies {
    /// Remove a member although chains, settlement or clearing depend on it. This is for a member that
    /// prevents its replacement. A chain that loses its quorum stays down, so under rules 9 the ledger
    /// still refuses that if it knows the nodes.
    #[arg(long)]
    despite_dependencies: bool,
}

#[derive(Debug, Args)]
pub struct Ballot {
    /// The proposal's id.
    proposal: String,
    #[command(flatten)]
    signer: Signer,
}

#[derive(Debug, Args)]
struct Signer {
    #[command(flatten)]
    key: GoverningKey,
    /// In a terminal, sign without asking.
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Subcommand)]
pub enum ProposalsCommand {
    /// List the proposals that have not expired. This is the default.
    List,
    /// Show all that a proposal would do.
    Show {
        /// The proposal's id.
        proposal: String,
    },
    /// Vote against a proposal, or take your approval back. That is final.
    Object(Ballot),
    /// Carry out a proposal whose delay is over. This needs no governing key.
    Enact {
        /// The proposal's id.
        proposal: String,
        #[command(flatten)]
        dependencies: Dependencies,
    },
}

impl Dependencies {
    /// Refuses the removal of a member on which the cluster depends, and prepares the ledger's own check.
    pub async fn check(
        self,
        client: &Client,
        root: &Path,
        charter: Option<&Charter>,
        actions: &[AdminAction],
    ) -> Result<()> {
        if actions.iter().all(|it| it.departure().is_none()) {
            return Ok(());
        }
        let file = in_use::topology(root)?;
        if !self.despite_dependencies {
            Review::read(client, &file, charter, actions).await?.check()?;
        }
        state_nodes(client, &file, charter, actions).await
    }
}

impl Signer {
    fn confirm(&self, root: &Path, effects: &[String], verb: &str) -> Result<keys::Signer> {
        let key = self.key.read(root)?;
        confirm_signing(&effects.join("\n"), verb, self.yes)?;
        Ok(key)
    }
}

/// `command` runs the proposed command, as far as that needs no other member.
pub async fn propose_command<T>(
    root: &Path,
    arguments: &ProposeArguments,
    command: impl Future<Output = Result<T>>,
    format: Format,
) -> Result<()> {
    let client = connect(root).await?;
    let has_charter = read_all(&client).await?.charter().is_some();
    ensure!(has_charter, "nothing was proposed: {}", words::NO_CHARTER);
    let Err(error) = command.await else {
        tell(match arguments.words.iter().any(|word| word.to_str() == Some("--dry-run")) {
            true => "This was a dry run, so nothing was proposed or changed.",
            false => "The command needed no further approval, and has run.",
        });
        return Ok(());
    };
    let NeedsResolution { actions, .. } = error.downcast()?;
    propose(&client, root, actions, &arguments.terms, format).await
}

/// The actions are of one class. A repeated command finds its proposal again.
pub async fn propose(
    client: &Client,
    root: &Path,
    actions: Vec<AdminAction>,
    terms: &ProposalTerms,
    format: Format,
) -> Result<()> {
    let chains = Chains::read_for(client, &actions).await?;
    let resolution = ballots::resolution_for(&chains, actions, terms.valid_for)?;
    cast(client, root, &chains, &resolution, &terms.signer, true).await?;
    enact(client, root, &resolution, format).await.map(drop)
}

pub async fn approve(root: &Path, arguments: &BallotArguments, format: Format) -> Result<()> {
    let client = connect(root).await?;
    let chains = read_all(&client).await?;
    let resolution = chains.find(&arguments.ballot.proposal)?;
    arguments.dependencies.check(&client, root, chains.charter(), &resolution.actions).await?;
    cast(&client, root, &chains, resolution, &arguments.ballot.signer, true).await?;
    enact(&client, root, resolution, format).await.map(drop)
}

pub async fn run(root: &Path, command: Option<ProposalsCommand>, format: Format) -> Result<()> {
    let client = connect(root).await?;
    let chains = read_all(&client).await?;
    match command.unwrap_or(ProposalsCommand::List) {
        ProposalsCommand::List => {
            let mut all = Vec::new();
            for resolution in chains.resolutions() {
                all.push(chains.described(&client, resolution).await?);
            }
            print_all(&all, format)
        }
        ProposalsCommand::Show { proposal } => {
            let listed = chains.described(&client, chains.find(&proposal)?).await?;
            if format == Format::Table {
                let notes = review(&client, root, &chains, listed.actions).await?;
                print_line!("{}", [&listed.effects[..], &notes].concat().join("\n"))?;
            }
            print_one(&listed, format)
        }
        ProposalsCommand::Object(Ballot { proposal, signer }) => {
            let resolution = chains.find(&proposal)?;
            ensure!(
                chains.listed(resolution)?.status != Status::Done,
                "too late: it is carried out"
            );
            cast(&client, root, &chains, resolution, &signer, false).await?;
            print_one(&read_all(&client).await?.described(&client, resolution).await?, format)
        }
        ProposalsCommand::Enact { proposal, dependencies } => {
            let resolution = chains.find(&proposal)?;
            dependencies.check(&client, root, chains.charter(), &resolution.actions).await?;
            let status = enact(&client, root, resolution, format).await?;
            ensure!(status == Status::Done, "the proposal cannot be carried out now");
            Ok(())
        }
    }
}

async fn review(
    client: &Client,
    root: &Path,
    chains: &Chains,
    actions: &[AdminAction],
) -> Result<Vec<String>> {
    Ok(Review::read(client, &in_use::topology(root)?, chains.charter(), actions).await?.lines())
}

/// Shows the effect, and then sends a ballot to each chain that has not carried it out.
async fn cast(
    client: &Client,
    root: &Path,
    chains: &Chains,
    resolution: &Resolution,
    signer: &Signer,
    approves: bool,
) -> Result<()> {
    let open = ballots::open_actions(chains, resolution, approves);
    let mut effects = words::read_effects(client, &resolution.actions, chains.charter()).await?;
    if approves {
        effects.extend(review(client, root, chains, &resolution.actions).await?);
    }
    let mut signed_anchor = None;
    for action in open.iter().filter(|_| approves) {
        if let Some(adoption) = action.adoption() {
            effects.extend(adoption::check(client, root, adoption).await?);
            signed_anchor = Some(anchor::of_adoption(client, adoption).await?);
        }
    }
    let key = signer.confirm(root, &effects, if approves { "approve" } else { "object to" })?;
    if let Some(signed) = signed_anchor {
        anchor::write(root, signed)?;
        tell(&format!(
            "This machine has the anchor. Your other machines and your auditors need `tributary \
             charter anchor {signed}`."
        ));
    }
    ballots::cast(client, chains, resolution, approves, &key).await
}

/// Carries out the actions that have passed, and says how the proposal stands.
async fn enact(
    client: &Client,
    root: &Path,
    resolution: &Resolution,
    format: Format,
) -> Result<Status> {
    let (id, actions) = (resolution.id(), &resolution.actions);
    let before = Chains::read_for(client, actions).await?;
    if ballots::enact_passed(client, &in_use::topology(root)?, &before, resolution).await? {
        tell(ballots::HAS_LEFT);
        let listed = Listed { status: Status::Done, ..before.listed(resolution)? };
        return print_one(&listed, format).map(|()| Status::Done);
    }
    let listed = Chains::read_for(client, actions).await?.described(client, resolution).await?;
    if listed.status == Status::Done && actions.iter().any(|it| it.charter_change().is_some()) {
        trust::applied(client, root).await?;
    }
    let cancels_chain = actions
        .iter()
        .any(|it| matches!(it, AdminAction::ChangeShape(ShapeChange::CancelChain(_))));
    tell(&match (listed.status, &listed.allowed_from) {
        (Status::Done, _) if cancels_chain || actions.iter().any(ballots::has_nodes) => {
            "It is ordered. To go on with the nodes, repeat the proposed command without `propose`."
                .to_owned()
        }
        (Status::Done, _) => "It is carried out.".to_owned(),
        (Status::Rejected, _) => "It can no longer pass.".to_owned(),
        (Status::Waiting | Status::Passed, Some(from)) => {
            format!("From {from} on, `tributary proposals enact {id}` carries it out.")
        }
        _ => format!("Further members approve it by `tributary approve {id}`."),
    });
    print_one(&listed, format).map(|()| listed.status)
}
