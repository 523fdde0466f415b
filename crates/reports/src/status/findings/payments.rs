//! Why payments are refused, or soon will be, although every process runs.

use tributary_client::ChainId;
use tributary_service::limits::{Limit, LimitUse};

use super::Finding;
use crate::status::view::{ChainView, ClusterView, InstitutionView};

/// With fewer, a chain stops as soon as one validator does. The alert rules have the same number.
const VALIDATORS_MIN: usize = 3;
const UPGRADE: &str = "tributary rules upgrade";

pub fn of(view: &ClusterView) -> Vec<Finding> {
    let mut findings: Vec<_> = view.institutions.iter().filter_map(of_institution).collect();
    findings.extend(view.chains.iter().flat_map(of_ledger));
    for process in &view.processes {
        let limits = process.status.as_ref().map_or(&[][..], |status| &status.limits);
        findings.extend(of_process_limits(&process.name, limits));
    }
    findings.extend(of_old_rules(view));
    findings.extend(of_unequal_rules(&view.chains));
    findings
}

fn of_institution(institution: &InstitutionView) -> Option<Finding> {
    let id = institution.id;
    let text = match &institution.name {
        None => format!(
            "institution {id} cannot pay: it is not registered. An operator must run `tributary \
             institutions add NAME --public-key KEY`."
        ),
        Some(name) if institution.keys.is_empty() && !institution.has_left => format!(
            "institution {name} cannot pay: its last signing key is revoked. An operator must run \
             `tributary institutions add-key {id} KEY`."
        ),
        Some(_) => return None,
    };
    Some(Finding::error(format!("institution {id}"), text))
}

fn of_ledger(view: &ChainView) -> Vec<Finding> {
    let Some(ledger) = &view.ledger else { return Vec::new() };
    let (chain, near) = (view.chain, ledger.limits.iter().filter(|it| it.is_near()));
    let mut findings: Vec<_> = near.map(|it| of_chain_limit(view, it)).collect();
    findings.extend(ledger.frozen.iter().map(|source| frozen_channel(*source, chain)));
    findings.extend(ledger.recoveries.iter().map(|member| {
        let text = format!(
            "a proposal would replace or end all keys of {member}. If {member} has not asked for \
             that, it must object."
        );
        Finding::warning(format!("recovery {member}"), text).with_command("tributary proposals")
    }));
    findings.extend(ledger.suspended.iter().map(|member| {
        let text = format!("{member} is suspended: its accounts can neither pay nor be paid.");
        Finding::warning(format!("suspended {member}"), text).with_command("tributary charter show")
    }));
    let (now, most) = (ledger.validators.len(), ledger.validators_most);
    if now < VALIDATORS_MIN && most >= VALIDATORS_MIN {
        let count = if now == 1 { "1 validator".to_owned() } else { format!("{now} validators") };
        let text = format!("chain {chain} has {count} where it had {most}: one fault stops it.");
        let add = format!("tributary validators add --chain {chain}");
        findings.push(
            Finding::warning(format!("validators {chain}"), format!("{text} Run `{add}`."))
                .with_command(add),
        );
    }
    let placed = now - view.unplaced();
    if placed < now {
        let text = format!(
            "chain {chain} has {now} validators, but the topology places only {placed}: add the \
             others to it."
        );
        findings.push(Finding::warning(format!("topology {chain}"), text));
    }
    findings
}

pub fn frozen_channel(from: ChainId, to: ChainId) -> Finding {
    let text = format!(
        "chain {to} takes no messages of chain {from}, which has broken a rule. Keep the data of \
         both, and compare their books. If a node of chain {to} ran release 0.2, upgrade it and run \
         `tributary rules upgrade`."
    );
    Finding::error(format!("channel {from} {to}"), text).with_command("tributary chains list")
}

fn of_chain_limit(view: &ChainView, it: &LimitUse) -> Finding {
    let owner = format!("chain {}", view.chain);
    let subject = limit_subject(it, &view.chain.to_string());
    if view.ledger_is_from_router && it.institution.is_none() && it.max > 0 {
        let (LimitUse { used, max, .. }, Limit { counted, advice, .. }) = (it, row(it));
        let text = format!(
            "{owner} has {used} {counted} of all institutions, and each may have {max}. Its nodes \
             are too old or hidden to tell whose they are. {advice}."
        );
        return Finding::warning(subject, text);
    }
    match it.is_reached() {
        true => Finding::error(subject, limit_text(&owner, it)),
        false => Finding::warning(subject, limit_text(&owner, it)),
    }
}

/// These are warnings even when they are reached: callers try again, and a burst passes.
pub fn of_process_limits(name: &str, limits: &[LimitUse]) -> impl Iterator<Item = Finding> {
    let near = limits.iter().filter(|it| it.is_near());
    near.map(move |it| Finding::warning(limit_subject(it, name), limit_text(name, it)))
}

fn limit_subject(it: &LimitUse, owner: &str) -> String {
    format!("limit {}{} of {owner}", it.limit, whose(it))
}

fn limit_text(owner: &str, it: &LimitUse) -> String {
    let (LimitUse { used, max, .. }, Limit { counted, refused, advice, .. }) = (it, row(it));
    let counted = if counted.is_empty() { &it.limit } else { counted };
    let verb = if it.is_reached() { "refuses" } else { "at the limit will refuse" };
    format!(
        "{owner} has {used} of at most {max} {counted}{}, and {verb} {refused}. {advice}.",
        whose(it)
    )
}

/// Also for the limit of a later program.
fn row(it: &LimitUse) -> Limit {
    let advice = "The `tributary status` of its own version says what to do";
    Limit::named(&it.limit).unwrap_or(Limit { name: "", counted: "", refused: "more", advice })
}

fn whose(it: &LimitUse) -> String {
    let parts = [
        it.institution.map(|institution| format!(" of institution {institution}")),
        it.chain.map(|chain| format!(" for chain {chain}")),
        it.peer.map(|peer| format!(" to chain {peer}")),
    ];
    parts.into_iter().flatten().collect()
}

fn of_old_rules(view: &ClusterView) -> Option<Finding> {
    let old = view.chains.iter().filter(|it| it.ledger.as_ref().is_some_and(|it| it.lacks_terms));
    let old: Vec<_> = old.map(|it| it.chain.to_string()).collect();
    let text = format!(
        "the rules of chain {} are too old for keys, holds, splits and refunds of payments. Run \
         `tributary rules upgrade` once every program is upgraded.",
        old.join(", ")
    );
    (!old.is_empty()).then(|| Finding::warning("old rules", text).with_command(UPGRADE))
}

/// An added chain may begin with older rules than the others have, and get slots before an upgrade.
pub(super) fn of_unequal_rules(chains: &[ChainView]) -> Vec<Finding> {
    let ledgers = || chains.iter().filter_map(|it| Some((it.chain, it.ledger.as_ref()?)));
    let newest = ledgers().filter_map(|(_, ledger)| ledger.rules_in_use).max().unwrap_or(0);
    // Rules without terms have a finding of their own.
    let candidates = ledgers().filter(|(_, ledger)| !ledger.lacks_terms);
    let findings = candidates.filter_map(|(chain, ledger)| {
        let version = ledger.rules_in_use.filter(|version| *version < newest)?;
        let text = format!(
            "chain {chain} has version {version} of the rules, and others have {newest}: accounts \
             there lack the newer rules. Run `tributary rules upgrade`."
        );
        Some(Finding::warning(format!("rules {chain}"), text).with_command(UPGRADE))
    });
    findings.collect()
}
