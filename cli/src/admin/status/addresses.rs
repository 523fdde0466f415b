//! Files that give a machine another address than it has, or than the ledger does.
//!
//! Hosts in commands come only from this machine's files and proof. An address that a process reports is
//! shown, and never contacted.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use tokio::task::JoinSet;
use tributary_reports::status::findings::{Cure, Finding};
use tributary_reports::status::view::{ClusterView, ProcessView, State};
use tributary_reports::status::{Process, processes, status_of};
use tributary_service::own_address::{OwnAddressError, is_here};
use tributary_service::topology::addresses::{OVERRIDES_MAX, Override, machine_of_name};
use tributary_service::topology::stored::StoredTopology;
use tributary_service::{Address, Topology};

use super::machine;
use crate::admin::machines::local_addresses::{command, overrides, own_machine};
use crate::cluster::layout::Layout;
use crate::directory::Kind;

/// An override, and the process that has it. `None` stands for this directory.
type Held<'a> = (Option<&'a ProcessView>, Override);

/// The most telling one comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    FileIsWrong,
    Unpublished,
    LedgerIsWrong,
    Works,
    Silent,
}

/// Stores the ledger's topology if a process has a newer one than this directory. Returns whether it has.
pub async fn learn(layout: &Layout, view: &ClusterView) -> bool {
    let stored = StoredTopology::of(&layout.topology());
    let serial = || stored.newest().map(|it| it.topology.serial);
    let reported = view.processes.iter().filter_map(|it| it.status.as_ref()?.topology_serial).max();
    let known = serial();
    if reported <= known {
        return false;
    }
    // The user may lack the right to the key or the directory. The known topology then serves.
    if let Err(error) = fetch(layout, &stored).await {
        tracing::debug!(%error, "the newest topology is not stored");
    }
    serial() > known
}

async fn fetch(layout: &Layout, stored: &StoredTopology) -> Result<()> {
    let client = super::front_end::connect(layout, &mut Vec::new()).await.context("no router")?;
    let proof = client.admin().prove_topology().await?;
    Ok(proof.iter().try_for_each(|it| stored.store_beside(it, client.genesis()))?)
}

/// Adds a finding for each file that does harm, in place of those about the links that it breaks.
pub async fn amend(layout: &Layout, view: &ClusterView, findings: &mut Vec<Finding>) -> Result<()> {
    let Some(proof) = StoredTopology::of(&layout.topology()).newest() else { return Ok(()) };
    let ledger = Topology::<Address>::default().with_ledger(&proof.topology);
    let listed = processes(&ledger);
    let at_ledger = answering_at(&ledger, &overrides(layout.root())?, view).await;
    let mut unpublished = Vec::new();
    for (subject, (text, group)) in contradictions(layout, view)? {
        let judged = group.iter().filter_map(|held| {
            let entry = listed.iter().find(|it| it.name == held.1.process)?;
            let target = view.process(&entry.name)?;
            Some((
                judge(held, target, at_ledger.contains(&entry.name), &view.processes),
                held,
                entry,
            ))
        });
        let Some((verdict, (holder, found), entry)) = judged.min_by_key(|it| it.0) else {
            continue;
        };
        let machine = machine_of_name(&entry.name);
        let host = entry.address.as_ref().unwrap_or(&entry.http).host();
        let warning = |more: &str| Finding::warning(&subject, format!("{text}{more}"));
        let finding = match verdict {
            Verdict::Works => continue,
            Verdict::Silent => warning(""),
            Verdict::Unpublished => {
                let is_elsewhere = group.iter().all(|it| it.0.is_some());
                unpublished.push((
                    holder.filter(|_| is_elsewhere).map(|it| it.name.clone()),
                    text.clone(),
                ));
                continue;
            }
            _ if found.local.port() != found.ledger.port() => warning(" Correct that entry."),
            Verdict::FileIsWrong => warning(" It answers at the ledger's address.")
                .with_command(command(machine, &host) + " --offline"),
            Verdict::LedgerIsWrong => warning(" Others do not find it at the ledger's address.")
                .with_command(command(machine, &found.local.host())),
        };
        let misled: Vec<_> = match verdict {
            Verdict::FileIsWrong => group.iter().filter_map(|it| it.0).collect(),
            Verdict::LedgerIsWrong => view.processes.iter().collect(),
            _ => Vec::new(),
        };
        for process in misled {
            drop_symptoms(process, machine, findings);
        }
        findings.push(Finding { on: holder.map(|it| it.name.clone()), ..finding });
    }
    findings.extend(of_unpublished(&unpublished));
    findings.extend(of_replacement(&listed, view));
    Ok(())
}

/// No restart helps the processes of this machine while it lacks their address.
pub fn amend_if_moved(
    layout: &Layout,
    view: &ClusterView,
    findings: &mut Vec<Finding>,
) -> Result<()> {
    let (listed, mut moved) = (processes(&Topology::read(&layout.topology())?), None);
    for own in machine::processes(layout).into_iter().map(|it| it.name) {
        let silent = view.process(&own).filter(|it| !it.answers());
        let Some(ip) = silent.map(|it| it.http.ip()).filter(|ip| !is_here(*ip)) else { continue };
        let machine = machine_of_name(&own).to_owned();
        // A name may rightly lead elsewhere, as behind NAT, and its process starts all the same.
        if listed.iter().any(|it| it.name == own && it.http.ip().is_none()) {
            let text = format!(
                "the host name of {machine} leads to {ip}, which this machine does not have. If it has \
                 moved, correct the name's record, or run `tributary machines set-address {machine} NEW_ADDRESS`."
            );
            moved.get_or_insert(Finding::warning("own address", text));
            continue;
        }
        for it in findings.iter_mut() {
            if it.on.as_ref() == Some(&own) && it.cure == Some(Cure::Restart) {
                (it.cure, it.command) = (None, None);
            }
        }
        let error = OwnAddressError::NotHere { own, machine, ip };
        moved = Some(Finding::error("own address", format!("{error}.")));
    }
    findings.splice(..0, moved);
    Ok(())
}

/// The HF chain keeps the topology. A machine that has lost its disk knows only an early one.
pub fn of_unconfirmed(layout: &Layout, view: &ClusterView) -> Option<Finding> {
    let is_confirmed = Kind::of(Layout::of_whole(layout.root()).root()) == Kind::Local
        || view.chains.iter().all(|it| it.commits)
        || view.processes.iter().any(|it| it.role == "hf-aggregator" && it.state == State::Ready);
    let text = "the topology shown may be outdated: no node of the HF chain is ready to confirm it. \
                If this machine has lost its disk, compare with `tributary status` on one that has not.";
    (!is_confirmed).then(|| Finding::warning("topology unconfirmed", text.to_owned()))
}

/// One finding for all, each given by its holder and sentence. This directory's come first.
fn of_unpublished(all: &[(Option<String>, String)]) -> Option<Finding> {
    let (on, mut text) = all.iter().min()?.clone();
    if all.len() > 1 {
        text = format!("{text} Further such entries, on any machine: {}.", all.len() - 1);
    }
    let finding = Finding::warning("address unpublished", text);
    Some(Finding { on, ..finding.with_command("tributary machines publish") })
}

/// The overrides that do no harm, as behind NAT.
pub fn notes(layout: &Layout, view: &ClusterView, findings: &[Finding]) -> Result<Vec<String>> {
    let mut all = contradictions(layout, view)?;
    all.retain(|subject, _| findings.iter().all(|it| it.subject != *subject));
    all.retain(|_, (_, group)| group.iter().all(|it| !it.1.is_offline));
    Ok(all.into_values().map(|(text, _)| text).collect())
}

/// By subject: a sentence, and what one machine's file says about the processes of one machine.
type Contradictions<'a> = BTreeMap<String, (String, Vec<Held<'a>>)>;

fn contradictions<'a>(layout: &Layout, view: &'a ClusterView) -> Result<Contradictions<'a>> {
    let here = overrides(layout.root())?.into_iter().map(|it| (None, it));
    let there = view
        .active_processes()
        .flat_map(|holder| reported(holder).map(move |it| (Some(holder), it.clone())));
    let mut all = Contradictions::new();
    for (holder, found) in there.chain(here) {
        let place = match holder {
            Some(process) => machine_of_name(&process.name).to_owned(),
            None => own_machine(layout.root())?.unwrap_or_else(|| "this machine".to_owned()),
        };
        let Override { process, file, local, ledger, .. } = &found;
        let (machine, file) = (machine_of_name(process).escape_debug(), file.display().to_string());
        let file = file.escape_debug();
        let text =
            format!("{file} on {place} has {machine} at {local}, but the ledger has {ledger}.");
        let subject = format!("address {place} {machine}");
        all.entry(subject).or_insert((text, Vec::new())).1.push((holder, found));
    }
    Ok(all)
}

fn reported(process: &ProcessView) -> impl Iterator<Item = &Override> {
    process.status.iter().flat_map(|it| &it.overrides).take(OVERRIDES_MAX)
}

/// The nodes to which it has no direct link.
fn missed_by(process: &ProcessView) -> impl Iterator<Item = &String> {
    let cut = process.node().into_iter().flat_map(|it| &it.peers).filter(|it| !*it.1);
    cut.map(|it| it.0).chain(process.status.iter().flat_map(|it| it.detours.keys()))
}

/// The processes that are known to answer at the ledger's address.
async fn answering_at(
    ledger: &Topology<Address>,
    own: &[Override],
    view: &ClusterView,
) -> BTreeSet<String> {
    let (overridden, plain): (Vec<&ProcessView>, Vec<&ProcessView>) =
        view.processes.iter().partition(|process| own.iter().any(|it| it.process == process.name));
    let mut names: BTreeSet<_> =
        plain.iter().filter(|it| it.answers()).map(|it| it.name.clone()).collect();
    let silent: Vec<_> = overridden.iter().filter(|it| !it.answers()).map(|it| &it.name).collect();
    if !silent.is_empty() {
        let listed = processes(&ledger.look_up_as("")).into_iter();
        let asked: JoinSet<_> =
            listed.filter(|it| silent.contains(&&it.name)).map(status_of).collect();
        names.extend(asked.join_all().await.into_iter().flatten().map(|it| it.name));
    }
    names
}

fn judge(
    (holder, found): &Held<'_>,
    target: &ProcessView,
    is_at_ledger: bool,
    all: &[ProcessView],
) -> Verdict {
    let misses = |process: &ProcessView| missed_by(process).any(|it| *it == target.name);
    let follows_ledger =
        |process: &ProcessView| reported(process).all(|it| it.process != target.name);
    if is_at_ledger && holder.map_or(!target.answers(), misses) {
        Verdict::FileIsWrong
    } else if found.is_offline {
        Verdict::Unpublished
    } else if holder.is_none()
        && target.answers()
        && all.iter().any(|it| follows_ledger(it) && misses(it))
    {
        Verdict::LedgerIsWrong
    } else if target.state == State::NoAnswer {
        Verdict::Silent
    } else {
        Verdict::Works
    }
}

/// Drops the findings about a process's links, if all the broken ones lead to this machine.
fn drop_symptoms(process: &ProcessView, machine: &str, findings: &mut Vec<Finding>) {
    if missed_by(process).all(|it| machine_of_name(it) == machine) {
        let (peers, detour) =
            (format!("peers {}", process.name), format!(" {} reaches ", process.name));
        findings.retain(|it| {
            !(it.subject == peers || it.subject.starts_with("link ") && it.text.contains(&detour))
        });
    }
}

/// A dead machine stays listed beside the one that has taken its address.
fn of_replacement(listed: &[Process<Address>], view: &ClusterView) -> Option<Finding> {
    let runs = |name: &str| {
        view.processes
            .iter()
            .any(|it| machine_of_name(&it.name) == machine_of_name(name) && it.answers())
    };
    listed.iter().filter(|it| !runs(&it.name)).find_map(|old| {
        let new = listed.iter().find(|it| {
            it.http == old.http && view.process(&it.name).is_some_and(ProcessView::answers)
        })?;
        let (old, new) = (machine_of_name(&old.name), machine_of_name(&new.name));
        let line = shlex::try_join(["tributary", "machines", "replace", old, "--by", new]).ok()?;
        let text = format!("{new} answers at the address of {old}, which is still listed.");
        Some(Finding::warning(format!("replaced {old}"), text).with_command(line))
    })
}

#[cfg(test)]
mod tests {
    use tributary_service::status::ProcessStatus;

    use super::*;

    #[test]
    fn an_override_is_blamed_only_if_it_does_harm() {
        let process = |name: &str, state, missed: Option<&str>| {
            let detours = missed.iter().map(|it| (it.to_string(), "c".to_owned())).collect();
            ProcessView {
                name: name.to_owned(),
                role: "shard-node",
                http: ([127, 0, 0, 1], 1).into(),
                state,
                reasons: Vec::new(),
                clock_offset_ms: None,
                status: Some(ProcessStatus { detours, ..ProcessStatus::default() }),
                former_member: None,
            }
        };
        let [local, ledger] = ["nat:1", "b:1"].map(|it| it.parse::<Address>().unwrap());
        let found =
            Override { process: "b".into(), file: "f".into(), is_offline: false, local, ledger };
        let [up, down] = [State::Ready, State::NoAnswer].map(|it| process("b", it, None));
        let (misled, here) = ([process("a", State::Ready, Some("b"))], (None, found.clone()));
        assert_eq!(judge(&here, &up, false, &[]), Verdict::Works);
        assert_eq!(judge(&here, &down, false, &[]), Verdict::Silent);
        assert_eq!(judge(&here, &down, true, &[]), Verdict::FileIsWrong);
        assert_eq!(judge(&here, &up, false, &misled), Verdict::LedgerIsWrong);
        assert_eq!(judge(&(misled.first(), found.clone()), &up, true, &[]), Verdict::FileIsWrong);
        let offline = (None, Override { is_offline: true, ..found });
        assert_eq!(judge(&offline, &up, false, &misled), Verdict::Unpublished);
    }
}
