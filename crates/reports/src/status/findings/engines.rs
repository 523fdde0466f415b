//! Where a chain bears fewer faults than its size suggests, and a switch of engines that waits.

use super::Finding;
use crate::status::engine::OffenceView;
use crate::status::view::ChainView;

pub fn of(view: &ChainView) -> Vec<Finding> {
    let (chain, engine) = (view.chain, &view.engine);
    let by_validator = engine.evidence.chunk_by(|one, next| one.validator == next.validator);
    let mut findings: Vec<_> = by_validator.map(|all| of_offence(view, &all[0])).collect();
    // The accused is not named: nothing speaks against it.
    findings.extend(engine.unproved_from.iter().map(|node| {
        let text = format!(
            "{node} reports a double signature on chain {chain} that could not be verified. If \
             routers and chains answer, distrust {node}."
        );
        Finding::warning(format!("accusation {chain} {node}"), text)
            .with_command("tributary evidence list")
    }));
    let crowded =
        engine.seats.iter().filter(|(_, seats)| **seats > engine.tolerated_crashes.max(1));
    findings.extend(crowded.map(|(name, seats)| {
        let (all, bears) = (view.voters().count(), engine.bears());
        let harm = if engine.kind.is_raft() { "stop it" } else { "stop it, or deceive its users" };
        let text = format!(
            "{name} runs {seats} of the {all} validators of chain {chain}, which bears {bears}. So \
             {name} alone can {harm}. Give seats to others with `tributary validators replace`."
        );
        Finding::warning(format!("seats {chain} {name}"), text)
    }));
    if engine.awaits_bft {
        let text = format!(
            "chain {chain} switches to bft as soon as all its validators are ready. `tributary chains \
             engine {chain} raft` withdraws the order."
        );
        findings.push(Finding::warning(format!("switch {chain}"), text));
    }
    if !engine.is_declared && (engine.awaits_bft || !engine.kind.is_raft()) {
        let text = format!(
            "chain {chain} uses bft, but this machine's topology lacks `uses_bft`, so one liar can \
             deceive an empty replica. `tributary chains engine {chain} bft` sets it."
        );
        let command = format!("tributary chains engine {chain} bft");
        findings.push(Finding::warning(format!("topology {chain}"), text).with_command(command));
    }
    findings
}

fn of_offence(view: &ChainView, offence: &OffenceView) -> Finding {
    let (chain, OffenceView { validator, kind, height, .. }) = (view.chain, offence);
    let node = view.replicas.iter().find(|it| it.validator == *validator);
    let node = node.map(|it| format!(" ({})", it.node)).unwrap_or_default();
    let text = format!(
        "validator {validator} of chain {chain}{node} signed two {kind}s at height {height}: it lies, \
         or its key is in use twice. Keep the proof with `tributary evidence export`, and replace the \
         validator."
    );
    Finding::warning(format!("evidence {chain} {validator}"), text)
        .with_command(format!("tributary validators replace {validator} --chain {chain}"))
}
