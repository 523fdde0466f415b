//! The chains that join, the slots that move and the validators that change, and what each waits for.

use std::fmt;

use serde::Serialize;
use tributary_client::{
    AskError, ChainId, ChainStatus, Client, Joining, Move, Obstacle, Phase, ShapeView, Step,
    ValidatorsView, wall_clock,
};

#[derive(Debug, Clone, Serialize)]
pub struct Progress {
    /// `move`, `join` or `validators`.
    pub kind: &'static str,
    /// Of the move or the chain.
    pub number: u64,
    pub done: u64,
    pub total: u64,
    pub unit: &'static str,
    /// Since the order.
    pub accounts_per_second: Option<u64>,
    pub waits_for: String,
}

/// The joins and moves.
pub fn of_shape(shape: &ShapeView) -> Vec<Progress> {
    let joining = shape.joining.iter().map(|joining| of_joining(shape, joining));
    let mut all: Vec<_> = joining.chain(shape.moves.iter().map(|it| of_move(shape, it))).collect();
    let aborted = shape.step.filter(|step| shape.moves.iter().all(|it| it.number != step.order));
    all.extend(aborted.map(|step| Progress {
        kind: "move",
        number: step.order,
        done: 0,
        total: 1,
        unit: "last group",
        accounts_per_second: None,
        waits_for: of_step(&step),
    }));
    all
}

pub async fn of_validators(client: &Client, chain: ChainId) -> Result<Option<Progress>, AskError> {
    let answer = client.admin().validators(chain).await?;
    let ValidatorsView { validators: now, mut uninformed } = answer.value;
    let (done, waits_for) = match (now.change, now.joining()) {
        (None, _) if uninformed.is_empty() => return Ok(None),
        (None, _) => {
            let active =
                client.admin().shape().await?.map(|shape| active_chains(client, &shape.value));
            let active = active.unwrap_or_default();
            uninformed.retain(|peer| active.contains(peer));
            let Some(peer) = uninformed.first() else { return Ok(None) };
            (2, format!("chain {peer} to acknowledge the new validators, through a relay"))
        }
        _ if now.is_decided => (1, "the validators to sign the next set".to_owned()),
        (_, None) => (
            0,
            "a quorum of the other validators to be up, with all old blocks and keys".to_owned(),
        ),
        (_, Some(number)) => {
            let found = heights(client, chain).await?.into_iter().find(|it| it.0 == number);
            let what = match found.map(|it| it.1) {
                None => "to be in the topology".to_owned(),
                Some(None) => "to start".to_owned(),
                Some(Some(height)) => format!("to catch up: block {height} of {}", answer.height),
            };
            (0, format!("validator {number} {what}"))
        }
    };
    Ok(Some(Progress::of_validators(chain, done, waits_for)))
}

/// Of the validators in the router's topology.
pub async fn heights(client: &Client, chain: ChainId) -> Result<Vec<(u16, Option<u64>)>, AskError> {
    let chains = client.admin().chains().await?.into_iter().filter(|it| it.chain == chain);
    let replicas = chains.flat_map(|it| it.replicas);
    Ok(replicas.map(|(number, status)| (number, status.map(|it| it.height.get()))).collect())
}

/// The active user chains and the HF chain, ascending.
pub fn active_chains(client: &Client, shape: &ShapeView) -> Vec<ChainId> {
    let added = shape.added.iter().filter(|chain| chain.status == ChainStatus::Active);
    client.genesis().chains.iter().map(|chain| chain.id).chain(added.map(|it| it.id)).collect()
}

pub fn of_joining(shape: &ShapeView, joining: &Joining) -> Progress {
    Progress {
        kind: "join",
        number: joining.chain.get().into(),
        done: joining.copied.unwrap_or(0).into(),
        total: shape.merchants,
        unit: "merchants sent",
        accounts_per_second: None,
        waits_for: format!("the nodes of chain {}, and a relay that reaches them", joining.chain),
    }
}

pub fn of_move(shape: &ShapeView, open: &Move) -> Progress {
    let rest: u32 = shape.routes.misplaced(&open.ranges).map(|(_, slots)| slots.count()).sum();
    let now = wall_clock();
    let waits_for = match (shape.step, open.obstacle) {
        (Some(step), _) if step.order == open.number => of_step(&step),
        _ if open.is_paused => format!("`operations resume {}`", open.number),
        (_, Some(obstacle)) => of_obstacle(obstacle).to_owned(),
        (Some(step), None) => format!("a group of move {}", step.order),
        _ if now <= open.not_before.plus_ms(1_000) => {
            format!("its limit of {} accounts per second", open.accounts_per_second)
        }
        _ => "a full or frozen channel of the HF chain: see `chains list`".to_owned(),
    };
    Progress {
        kind: "move",
        number: open.number,
        done: open.slots_moved.into(),
        total: (open.slots_moved + rest).into(),
        unit: "slots",
        accounts_per_second: (open.accounts_moved * 1_000).checked_div(now.since_ms(open.started)),
        waits_for,
    }
}

fn of_step(step: &Step) -> String {
    let (giver, receiver) = (step.group.giver, step.group.slots.chain);
    let what = match (step.phase, step.given) {
        (Phase::Announced, _) => format!("chain {receiver} to be ready"),
        (_, None) => format!("chain {giver} to hand a group over"),
        (_, Some((_, accounts))) => format!("chain {receiver} to take {accounts} accounts"),
    };
    format!("{what} ({} s)", wall_clock().since_ms(step.since) / 1_000)
}

const fn of_obstacle(obstacle: Obstacle) -> &'static str {
    match obstacle {
        Obstacle::PendingPayments => "open transfers or refunds of some slots",
        Obstacle::Channel => "a full or frozen channel between the two chains: see `chains list`",
        Obstacle::SlotTooLarge => {
            "`rules upgrade` or an abort, once the rest has moved: a slot is too large to move"
        }
        Obstacle::Full => "room on the receiving chain, or `rules upgrade` if its rules are older",
        Obstacle::NewAsset => "a new asset to reach both chains",
        Obstacle::Contradiction => "an abort: the chains disagree about their slots",
    }
}

impl Progress {
    /// The steps are: decide, switch, inform the other chains.
    fn of_validators(chain: ChainId, done: u64, waits_for: String) -> Self {
        let (kind, number, unit) = ("validators", chain.get().into(), "steps");
        Self { kind, number, done, total: 3, unit, accounts_per_second: None, waits_for }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, number, done, total, unit, waits_for, .. } = self;
        write!(f, "{kind} {number}: {done} of {total} {unit}; waits for {waits_for}")
    }
}
