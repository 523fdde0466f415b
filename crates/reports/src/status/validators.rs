//! Checks a planned change of validators or of the engine, and says what it leads to.

use anyhow::{Result, bail, ensure};
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_client::{ChainEngine, Client, EngineKind, EngineStage, Validators};
use tributary_ledger::rules_version::RULES_WITH_BFT;

/// Says in words what the chain would refuse with a code.
pub fn check_plan(
    engine: &ChainEngine,
    now: &Validators,
    add: Option<u16>,
    remove: Option<u16>,
) -> Result<()> {
    let chain = engine.chain;
    ensure!(
        engine.stage != EngineStage::BftOrdered,
        "chain {chain} is switching its engine: wait, or withdraw that with `chains engine {chain} raft`"
    );
    ensure!(
        engine.kind().is_raft() || numbers_after(now, add, remove).len() >= BFT_VALIDATORS_MIN,
        "chain {chain} runs bft, which needs {BFT_VALIDATORS_MIN} validators: use `validators replace`"
    );
    if let Some(number) = remove {
        ensure!(number < now.next_number, "chain {chain} has no validator {number}");
        let is_last = now.numbers == [number] && add.is_none();
        ensure!(!is_last, "validator {number} is the only one of chain {chain}: replace it");
    }
    let add = add.filter(|number| !now.is_member(*number));
    let remove = remove.filter(|number| now.key_of(*number).is_some());
    if now.change.is_some_and(|open| (now.joining(), open.remove) != (add, remove)) {
        bail!(
            "chain {chain} has another change under way: wait, or `validators abort --chain {chain}`"
        );
    }
    Ok(())
}

/// What operators must do before a switch.
pub const DECLARE_BFT: &str = "every node's topology.toml must begin with `uses_bft = true`. \
    Otherwise one liar can deceive an empty replica that hears no honest validator.";

/// Checks the switch of a Raft chain that has this version of the rules, and says what it leads to.
pub async fn plan_switch(client: &Client, engine: &ChainEngine, version: u64) -> Result<String> {
    let chain = engine.chain;
    ensure!(
        version >= RULES_WITH_BFT,
        "chain {chain} has rules version {version}, and bft needs {RULES_WITH_BFT}: \
         upgrade all programs, then run `tributary rules upgrade`"
    );
    check_switch(engine, &client.admin().validators(chain).await?.value.validators)?;
    Ok(format!(
        "Chain {chain} can switch to bft, for good. It then bears one validator that is down or lies."
    ))
}

pub fn plan(
    engine: &ChainEngine,
    now: &Validators,
    add: Option<u16>,
    remove: Option<u16>,
) -> String {
    let (chain, after) = (engine.chain, numbers_after(now, add, remove));
    let spare = engine.kind().tolerated_crashes(after.len());
    let after: Vec<_> = after.iter().map(u16::to_string).collect();
    format!(
        "Chain {chain} would have the validators {}, and go on without {spare} of them.",
        after.join(", ")
    )
}

/// Says why these validators cannot switch to BFT.
fn check_switch(engine: &ChainEngine, now: &Validators) -> Result<()> {
    let (chain, count) = (engine.chain, now.numbers.len());
    ensure!(
        now.change.is_none(),
        "chain {chain} is changing its validators: wait until `operations list` no longer shows that"
    );
    let advice = match count < BFT_VALIDATORS_MIN {
        true => format!("Run `validators add --chain {chain}` first"),
        false => {
            format!("Use `validators remove N --chain {chain}`, and add others after the switch")
        }
    };
    ensure!(
        count == BFT_VALIDATORS_MIN,
        "the switch needs exactly {BFT_VALIDATORS_MIN} validators, and chain {chain} has {count}. {advice}"
    );
    for number in &now.numbers {
        ensure!(
            engine.replicas.iter().any(|it| it.0 == *number && it.1.is_some()),
            "validator {number} of chain {chain} does not answer, or its program or the router's is too \
             old for bft. All four must run: see `tributary status`"
        );
    }
    Ok(())
}

/// The faults that a chain bears, such as "1 down or lying".
pub fn faults_borne(engine: EngineKind, crashes: usize) -> String {
    match (crashes, engine) {
        (0, _) => "no fault".to_owned(),
        (_, EngineKind::Raft) => format!("{crashes} down"),
        (_, EngineKind::Bft) => format!("{crashes} down or lying"),
    }
}

fn numbers_after(now: &Validators, add: Option<u16>, remove: Option<u16>) -> Vec<u16> {
    let all = now.numbers.iter().copied().chain(add.filter(|number| !now.is_member(*number)));
    all.filter(|number| Some(*number) != remove).collect()
}
