//! Says in words what an administrative action does. Members read this before they sign, so it
//! leaves out no field of the action.

use std::fmt::Display;

use futures_util::future::BoxFuture;
use tributary_client::compliance::ComplianceChange;
use tributary_client::{
    ActionClass, AdminAction, AskError, AssetId, Assignment, Auditor, ChainId, ChangeValidators,
    Charter, CharterChange, Client, EngineKind, InstitutionId, ListedProcess, MemberKeys,
    Placement, RegistryChange, Requirement, Requirements, SetRules, ShapeChange, TermLimits,
    TopologyChange, TrustChange, ValidatorOrder,
};

use crate::features::compliance::policy::Names;
use crate::show::times::{iso, period_text};

pub const NO_CHARTER: &str = "this cluster has no charter, so its operator alone can change the rules, \
    the validators and every institution's keys. `tributary help charter` says how to adopt one.";

/// The effects with the names of currencies, institutions and merchants. These come from the ledger by the
/// numbers in the actions, and never from the proposer. Only an action of the HF chain causes a read.
pub fn read_effects<'a>(
    client: &'a Client,
    actions: &'a [AdminAction],
    charter: Option<&'a Charter>,
) -> BoxFuture<'a, Result<Vec<String>, AskError>> {
    Box::pin(async move {
        let mut all = Vec::new();
        for action in actions {
            let rules = match action {
                AdminAction::ChangeCompliance(change) => match &**change {
                    ComplianceChange::Publish(it) => Some(&it.rules[..]),
                    ComplianceChange::Release(it) => it.scope.asset.and(Some(&[][..])),
                    _ => None,
                },
                AdminAction::ChangeShape(ShapeChange::AddPlacement(it)) => {
                    it.asset.and(Some(&[][..]))
                }
                _ => None,
            };
            let names = match rules {
                Some(rules) => Names::of_rules(client, rules).await?,
                None => Names::default(),
            };
            all.push(named_effect(action, charter, &names));
        }
        Ok(all)
    })
}

/// Currencies and merchants appear as numbers. A text for consent needs [`read_effects`].
pub fn effect(action: &AdminAction, charter: Option<&Charter>) -> String {
    named_effect(action, charter, &Names::default())
}

fn named_effect(action: &AdminAction, charter: Option<&Charter>, names: &Names) -> String {
    match action {
        AdminAction::Register(change) => of_registry(change, charter),
        AdminAction::SetRules(set) => of_rules(set),
        AdminAction::SetSettlement(set) => {
            format!("Let chain {} settle every {} ms.", set.chain, set.interval_ms)
        }
        AdminAction::ChangeShape(change) => of_shape(change, charter, names),
        AdminAction::ChangeValidators(order) => of_validators(order),
        AdminAction::ChangeTopology(change) => of_topology(change, charter),
        AdminAction::ChangeCharter(change) => of_charter(change, charter),
        AdminAction::ChangeClearing(change) => super::clearing_words::effect(change, charter),
        AdminAction::ChangeCompliance(change) => {
            super::compliance_words::effect(change, charter, names)
        }
    }
}

/// A summary, and then one line for each process and each removal.
fn of_topology(change: &TopologyChange, charter: Option<&Charter>) -> String {
    let names = change.put.iter().map(|it| &it.name).chain(&change.remove_processes);
    let names: Vec<_> = names.map(ToString::to_string).collect();
    let of = if names.is_empty() { String::new() } else { format!(" of {}", names.join(", ")) };
    let mut text = format!("Change the topology{of}.");
    text.extend(change.uses_bft.then_some(" The cluster uses bft."));
    for ListedProcess { name, kind, address, http, institution, replicas, .. } in &change.put {
        text += &format!("\n{name} is a {kind} at {}", address.as_ref().unwrap_or(http));
        let owner = || Some(charter?.trust.owner_of(name.as_str())?.institution);
        text.extend(
            institution.or_else(owner).map(|it| format!(" for {}", self::name(it, charter))),
        );
        for it in replicas {
            let new = if it.is_new { ", which may start without data" } else { "" };
            text += &format!("; it is validator {} of chain {}{new}", it.validator, it.chain);
        }
        text.push('.');
    }
    text.extend(change.remove_processes.iter().map(|name| format!("\n{name} is removed.")));
    let dropped =
        |(chain, validator): &_| format!("\nValidator {validator} of chain {chain} is removed.");
    text.extend(change.remove_replicas.iter().map(dropped));
    text
}

/// An effect for a table.
pub fn first_line(effect: &str) -> String {
    effect.split_once('\n').map_or_else(|| effect.to_owned(), |(first, _)| format!("{first} …"))
}

pub fn unapproved(chain: ChainId) -> String {
    format!(
        "chain {chain} has not confirmed the charter with the validators that were approved. Slots \
         move there only with the threshold for validators."
    )
}

pub fn name(institution: InstitutionId, charter: Option<&Charter>) -> String {
    let member = charter.and_then(|charter| Some(charter.member(institution)?.name));
    let name = member.or_else(|| Some(charter?.departure(institution)?.name));
    name.map_or_else(|| format!("institution {institution}"), |name| name.to_string())
}

pub(super) fn in_currency(asset: AssetId, names: &Names) -> String {
    let known = names.assets.iter().find(|it| it.id == asset);
    known.map_or_else(|| format!(" in asset {asset}"), |it| format!(" in {}", it.code))
}

/// One sentence for each institution that is suspended or has left.
pub fn inactive(charter: &Charter) -> Vec<String> {
    let name = |institution| name(institution, Some(charter));
    let suspended =
        charter.inactive.suspended.iter().map(|it| format!("{} is suspended.", name(*it)));
    let departed =
        charter.inactive.departed.iter().map(|it| {
            format!("{} has left, and {} is its successor.", it.name, name(it.successor))
        });
    suspended.chain(departed).collect()
}

/// Such as "2 members, and a delay of 7d".
pub fn requirement(Requirement { threshold, delay_ms }: Requirement) -> String {
    let members =
        if threshold == 1 { "1 member".to_owned() } else { format!("{threshold} members") };
    match delay_ms {
        0 => members,
        _ => format!("{members} and a delay of {}", period_text(delay_ms)),
    }
}

pub fn list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

fn of_registry(change: &RegistryChange, charter: Option<&Charter>) -> String {
    match change {
        RegistryChange::Asset(it) => {
            format!("Add {} with {} decimals, as asset {}.", it.code, it.scale, it.id)
        }
        RegistryChange::Institution(it) => {
            let role = if it.operator { "operator" } else { "institution" };
            format!("Add {} as {role} {}, with the keys {}.", it.name, it.id, list(&it.keys))
        }
        RegistryChange::AddKey(it) => {
            format!("Let the key {} sign for {}.", it.key, name(it.institution, charter))
        }
        RegistryChange::RevokeKey(it) => {
            format!("Revoke the key {} of {}.", it.key, name(it.institution, charter))
        }
    }
}

fn of_rules(SetRules { chain, version, limits }: &SetRules) -> String {
    let limits = limits.map(|limits| {
        let TermLimits {
            keys_max,
            key_ms_max,
            holds_max,
            hold_ms_max,
            refunded_max,
            refund_period_ms,
        } = limits;
        let [key, hold, refund] = [key_ms_max, hold_ms_max, refund_period_ms].map(period_text);
        format!(
            ", with at most {keys_max} keys for {key}, {holds_max} holds for {hold}, and \
             {refunded_max} refunded payments for {refund}"
        )
    });
    format!(
        "Give chain {chain} at least version {version} of the rules{}.",
        limits.unwrap_or_default()
    )
}

fn of_shape(change: &ShapeChange, charter: Option<&Charter>, names: &Names) -> String {
    match change {
        ShapeChange::AddChain(new) => {
            format!(
                "Add chain {} with the validators {}.\n  It runs the engine raft, which tolerates no lying \
                 validator, until another resolution switches it to bft.",
                new.id,
                list(new.validators.keys())
            )
        }
        ShapeChange::CancelChain(chain) => {
            format!("Give up chain {chain}, which never had accounts.")
        }
        ShapeChange::MoveSlots(order) => {
            let ranges = order.ranges.iter();
            let ranges = ranges.map(|it| format!("{}-{} to chain {}", it.first, it.last, it.chain));
            format!(
                "Move the slots {}, at {} accounts a second.",
                list(ranges),
                order.accounts_per_second
            )
        }
        ShapeChange::PauseMove(number) => format!("Pause move {number}."),
        ShapeChange::ResumeMove(number) => format!("Resume move {number}."),
        ShapeChange::AbortMove(number) => format!("Abort move {number}."),
        ShapeChange::AddPlacement(rule) => of_placement(rule, charter, names),
        ShapeChange::EndPlacement(number) => format!("End placement rule {number}."),
    }
}

fn of_placement(rule: &Placement, charter: Option<&Charter>, names: &Names) -> String {
    let Placement { institution, user, asset, purpose, from, until, slots } = rule;
    let conditions = [
        institution.map(|it| format!(" of {}", name(it, charter))),
        user.map(|it| format!(" with the name of {it}")),
        asset.map(|it| in_currency(it, names)),
        purpose.map(|it| format!(" for the purpose {it}")),
        from.map(|it| format!(" from {}", iso(it))),
        until.map(|it| format!(" until {}", iso(it))),
    ];
    let conditions: String = conditions.into_iter().flatten().collect();
    let slots = list(slots.iter().map(|(first, last)| format!("{first}-{last}")));
    format!("Open new accounts{conditions} in the slots {slots}.")
}

fn of_validators(ChangeValidators { chain, order }: &ChangeValidators) -> String {
    let steps = match order {
        ValidatorOrder::Engine(EngineKind::Bft) => "switch to the engine bft, for good".to_owned(),
        ValidatorOrder::Engine(EngineKind::Raft) => {
            "withdraw the order to switch to bft".to_owned()
        }
        ValidatorOrder::Abort(number) => format!("abort the change of validator {number}"),
        ValidatorOrder::Change(change) => {
            let add =
                change.add.map(|it| format!("add validator {} with the key {}", it.number, it.key));
            let remove = change.remove.map(|number| format!("remove validator {number}"));
            add.into_iter().chain(remove).collect::<Vec<_>>().join(", then ")
        }
    };
    format!("On chain {chain}, {steps}.")
}

fn of_charter(change: &CharterChange, charter: Option<&Charter>) -> String {
    match change {
        CharterChange::Adopt(adoption) => {
            let members: String = adoption.members.iter().map(of_keys).collect();
            let adopted = adoption.charter();
            let assigned = adoption.assignments.iter().map(|it| of_assignment(it, Some(&adopted)));
            let peers = assigned.chain(adoption.auditors.iter().map(of_auditor));
            let peers: String = peers.map(|line| format!("\n  {line}")).collect();
            let sets = adoption.validators.iter();
            let sets: String = sets
                .map(|(chain, set)| format!("\n  Chain {chain} has the validator set {set}."))
                .collect();
            format!(
                "Adopt a charter. The operator's right lapses, and so does every key, CA and auditor \
                 that is not listed.{members}{peers}{}{sets}",
                of_requirements(&adoption.requirements)
            )
        }
        CharterChange::Suspend(it) => {
            format!("Suspend {}: its accounts can neither pay nor be paid.", name(*it, charter))
        }
        CharterChange::Reinstate(it) => format!("End the suspension of {}.", name(*it, charter)),
        CharterChange::Remove(it) => format!(
            "Remove {} for good, with {successor} as its successor.\n  The keys and certificates of \
             institution {} lapse, also those of its validators.\n  {successor} must approve, and \
             can spend the money of those accounts.",
            it.name,
            it.institution,
            successor = name(it.successor, charter)
        ),
        CharterChange::WaiveLimits(it) => format!(
            "Waive the cluster's limits and fees for the pay-out of {}'s accounts, permanently.\n  \
             Embargoes, other bans, approvals and regulators' orders still bind.",
            name(*it, charter)
        ),
        CharterChange::Amend(new) => format!("Amend the charter.{}", of_requirements(new)),
        CharterChange::Admit(keys) => {
            format!("Admit {} as a member.{}", keys.member.name, of_keys(keys))
        }
        CharterChange::ReplaceKey(it) => {
            format!("Make {} the governing key of {}.", it.key, name(it.institution, charter))
        }
        CharterChange::Trust(change) => of_trust(change, charter),
        CharterChange::Recover(keys) => format!(
            "Replace all keys of {}. The new ones can spend the money of its accounts.{}",
            keys.member.name,
            of_keys(keys)
        ),
    }
}

fn of_trust(change: &TrustChange, charter: Option<&Charter>) -> String {
    match change {
        TrustChange::AddCa((owner, ca)) => format!(
            "Let the CA {ca} certify for {}. Its holder can spend the money of that member's accounts.",
            name(*owner, charter)
        ),
        TrustChange::RemoveCa((owner, ca)) => {
            format!("Remove the CA {ca} of {}.", name(*owner, charter))
        }
        TrustChange::AddAuditor(auditor) => of_auditor(auditor),
        TrustChange::RemoveAuditor(auditor) => format!("End the right of the auditor {auditor}."),
        TrustChange::Assign(assignment) => of_assignment(assignment, charter),
        TrustChange::Unassign(process) => format!("End the assignment of {process} to a member."),
    }
}

fn of_assignment(
    Assignment { process, institution }: &Assignment,
    charter: Option<&Charter>,
) -> String {
    format!("Give the node or relay {process} to {}.", name(*institution, charter))
}

fn of_auditor(Auditor { name, key, ca }: &Auditor) -> String {
    format!("Let the auditor {name} read everything, with the key {key} and the CA {ca}.")
}

fn of_keys(MemberKeys { member, batch_keys, cas }: &MemberKeys) -> String {
    format!(
        "\n  {} is institution {}, with the governing key {}, the batch keys {} and the CAs {}.",
        member.name,
        member.institution,
        member.governing_key,
        list(batch_keys),
        list(cas)
    )
}

fn of_requirements(all: &Requirements) -> String {
    let line =
        |it: ActionClass| format!("\n  The class {} needs {}.", it.name(), requirement(all.of(it)));
    ActionClass::ALL.map(line).concat()
}
