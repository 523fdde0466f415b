//! Drafts a resolution, sends a member's ballots, and carries out what has passed.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tributary_client::{
    ActionClass, AdminAction, AsOf, Ballot, Charter, Client, GovernanceView, Needed,
    OperationError, OutcomeCode, Requirement, Resolution, ShapeChange, ValidatorOrder, operation,
    wall_clock,
};
use tributary_ledger::limits::RESOLUTION_MS_MAX;
use tributary_service::Topology;
use tributary_service::keys::Signer;
use tributary_types::millis;

use super::proposals::{Chains, Status};
use crate::actions::outcome::{apply, definite, if_known};
use crate::show::times::period_text;
use crate::status::look;

/// How long a resolution lasts that a member passes alone, and uses at once.
pub const OWN_RESOLUTION_LASTS: Duration = Duration::from_secs(600);
/// How long a leaver waits for the receipt of its removal.
const LEAVING_WAIT: Duration = Duration::from_secs(15);
pub const HAS_LEFT: &str =
    "It is carried out. Your institution has left, and its keys and certificates have lapsed.";
pub const WEAKER: &str = "the accounts would move to a chain that may tolerate fewer faults";
pub const ALONE: Requirement = Requirement { threshold: 1, delay_ms: 0 };

/// The open proposal of these actions, or else a new one. The actions are of one class.
pub fn resolution_for(
    chains: &Chains,
    actions: Vec<AdminAction>,
    valid_for: Duration,
) -> Result<Resolution> {
    let first = actions.first().context("there is nothing to propose")?;
    let view = chains.view_for(first)?;
    let mut delay_ms = needed_for(&view.value, first)?.requirement.delay_ms;
    if let Some(charter) = view.value.charter.as_ref().filter(|_| moves_slots(first)) {
        delay_ms = delay_ms.max(charter.requirements.of(ActionClass::Validators).delay_ms);
    }
    let lasts = valid_for.saturating_add(Duration::from_millis(delay_ms));
    let longest = period_text(RESOLUTION_MS_MAX);
    ensure!(
        millis(lasts) < RESOLUTION_MS_MAX,
        "with its delay, a proposal lasts less than {longest}"
    );
    let is_same = |it: &&Resolution| {
        let is_unopposed =
            chains.record(it, first).is_none_or(|it| it.0.votes.iter().all(|it| it.approves));
        it.actions == actions && chains.status(it, first) <= Status::Passed && is_unopposed
    };
    let known = chains.resolutions().into_iter().find(is_same).cloned();
    Ok(known.unwrap_or_else(|| draft(view, actions.clone(), lasts)))
}

/// The actions whose chains get a ballot.
pub fn open_actions<'a>(
    chains: &Chains,
    resolution: &'a Resolution,
    approves: bool,
) -> Vec<&'a AdminAction> {
    let open = resolution.actions.iter().filter(|it| chains.status(resolution, it) != Status::Done);
    // A proposer could add an action that no chain takes, to keep an objection from being sent.
    open.filter(|it| approves || chains.record(resolution, it).is_some()).collect()
}

/// Sends a ballot to each chain that has not carried the resolution out. The caller has shown the
/// effect, and has checked an adoption against the member's own keys.
pub async fn cast(
    client: &Client,
    chains: &Chains,
    resolution: &Resolution,
    approves: bool,
    key: &Signer,
) -> Result<()> {
    let mut failure = Ok(());
    for action in open_actions(chains, resolution, approves) {
        let sent = async {
            check_voter(&needed_for(&chains.view_for(action)?.value, action)?, key)?;
            let mut votes =
                chains.record(resolution, action).into_iter().flat_map(|it| &it.0.votes);
            let has_objected = votes.any(|it| it.key == key.public() && !it.approves);
            ensure!(!(approves && has_objected), "your objection is final: propose it anew");
            vote(client, resolution, action, approves, key).await
        };
        failure = failure.and(sent.await);
    }
    failure
}

#[doc(hidden)]
pub async fn enact(client: &Client, resolution: &Resolution) -> Result<()> {
    let chains = Chains::read_for(client, &resolution.actions).await?;
    enact_passed(client, &Topology::default(), &chains, resolution).await.map(drop)
}

/// Carries out the actions that have passed. Returns whether that has removed the client's own institution,
/// which can read nothing afterwards.
pub async fn enact_passed(
    client: &Client,
    topology: &Topology,
    chains: &Chains,
    resolution: &Resolution,
) -> Result<bool> {
    let (id, mut has_left) = (resolution.id(), false);
    for action in &resolution.actions {
        if chains.status(resolution, action) != Status::Passed {
            continue;
        }
        let is_leaving =
            action.departure().is_some_and(|it| it.institution == client.institution());
        match chains.view_for(action)?.value.charter.as_ref().filter(|_| is_leaving) {
            Some(charter) => leave(client, topology, charter, action).await?,
            None => apply(client, operation(action.clone().into())).await.with_context(|| {
                format!("it has passed, and `proposals enact {id}` tries again")
            })?,
        }
        has_left |= is_leaving;
    }
    Ok(has_left)
}

/// Nodes can drop the leaver's router before it has the receipt. Their status pages then show that they
/// apply exactly the trust list without the leaver.
async fn leave(
    client: &Client,
    topology: &Topology,
    charter: &Charter,
    removal: &AdminAction,
) -> Result<()> {
    let hurried = client.with_deadline(client.deadline().min(LEAVING_WAIT));
    let Err(error) = apply(&hurried, operation(removal.clone().into())).await else {
        return Ok(());
    };
    if error.downcast_ref().and_then(OperationError::code) == Some(OutcomeCode::RegistryConflict) {
        return Err(error.context("your removal has passed, and `proposals enact` tries again"));
    }
    let mut after = charter.trust.clone();
    after.remove_member(client.institution());
    let seen = look(topology, Box::pin(async { None })).await.processes;
    match seen.iter().flat_map(|it| &it.status).any(|it| it.trust_list == Some(after.hash())) {
        true => Ok(()),
        false => Err(error.context(
            "your removal has passed, and another member's `charter show` tells if it is done",
        )),
    }
}

/// Whether nodes must be started or stopped once it is carried out.
pub const fn has_nodes(action: &AdminAction) -> bool {
    match action {
        AdminAction::ChangeValidators(it) => !matches!(it.order, ValidatorOrder::Engine(_)),
        other => matches!(other, AdminAction::ChangeShape(ShapeChange::AddChain(_))),
    }
}

const fn moves_slots(action: &AdminAction) -> bool {
    use ShapeChange::{MoveSlots, ResumeMove};
    matches!(action, AdminAction::ChangeShape(MoveSlots(_) | ResumeMove(_)))
}

/// What a move needs because it goes to a weaker chain. `None` if [`needed_for`] holds.
pub async fn needed_if_weaker(client: &Client, action: &AdminAction) -> Result<Option<Needed>> {
    if !moves_slots(action) {
        return Ok(None);
    }
    let needed = if_known(client.admin().needed(action).await)?.flatten();
    let view = client.admin().governance(client.genesis().hf_chain()).await?;
    Ok(needed.filter(|it| view.value.needed_for(action).as_ref() != Some(it)))
}

pub fn needed_for(view: &GovernanceView, action: &AdminAction) -> Result<Needed> {
    let reason = "under the charter only members have keys, and `charter admit` adds a member";
    view.needed_for(action).context(reason)
}

pub fn check_voter(needed: &Needed, key: &Signer) -> Result<()> {
    let key = key.public();
    match needed.voters.iter().any(|member| member.governing_key == key) {
        true => Ok(()),
        false => bail!("the key {key} has no vote: this needs {}", voters(needed)),
    }
}

pub fn draft(
    view: &AsOf<GovernanceView>,
    actions: Vec<AdminAction>,
    lasts: Duration,
) -> Resolution {
    let now = view.time.max(wall_clock());
    view.value.draft(actions, now..now.plus_ms(millis(lasts)), rand::random())
}

/// Sends a ballot to the chain of one of the resolution's actions.
pub async fn vote(
    client: &Client,
    resolution: &Resolution,
    action: &AdminAction,
    approves: bool,
    key: &Signer,
) -> Result<()> {
    let chain = action.chain(client.genesis().hf_chain());
    let signature = key.sign(&resolution.signing_hash(client.cluster(), approves)).await;
    let signature = signature.with_context(|| format!("no ballot was sent to chain {chain}"))?;
    let governing_key = key.public();
    let ballot =
        Ballot { chain, resolution: resolution.clone(), approves, governing_key, signature };
    let voted = definite(client.admin().vote(ballot).await);
    voted.with_context(|| format!("the ballot on {} for chain {chain}", resolution.id()))
}

pub fn voters(needed: &Needed) -> String {
    let names: Vec<_> = needed.voters.iter().map(|member| member.name.to_string()).collect();
    format!("the governing key of {}", names.join(" or "))
}
