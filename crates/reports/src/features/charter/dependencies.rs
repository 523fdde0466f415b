//! Finds what would stop if a member were removed, and its certificates lapsed.
//!
//! It counts what the other members keep. So a leaver gains nothing by listing, hiding or stopping processes
//! of its own. What no resolution can take from a member, such as its token, is only a note.

use anyhow::{Context as _, Result};
use tributary_client::{
    Action, AdminAction, Backing, ChainId, ChainStatus, Charter, Client, Departure, EngineKind,
    EngineStage, InstitutionId, PeerName, PublicKey, operation,
};
use tributary_ledger::limits::STATED_NODES_MAX;
use tributary_service::Topology;

use super::review::{Processes, REVIEW_WAIT, Review, listed};
use super::words::list;
use crate::actions::outcome::apply;

/// At the successor of a removal: tells the ledger which node has each validator, so that it can check
/// the quorums. Listed validators are included, because the leaver can unlist its own.
pub async fn state_nodes(
    client: &Client,
    file: &Topology,
    charter: Option<&Charter>,
    actions: &[AdminAction],
) -> Result<()> {
    let departure = actions.iter().find_map(AdminAction::departure);
    let Some((charter, leaver)) = charter.zip(departure) else { return Ok(()) };
    if leaver.successor != client.institution() || !client.admin().guards_quorums().await? {
        return Ok(());
    }
    let processes = Processes { file, ledger: listed(client).await?, trust: &charter.trust };
    let mut nodes: Vec<(PublicKey, PeerName)> = Vec::new();
    // The review tells of a chain that does not answer.
    let chains = read_chains(client, &mut Vec::new()).await?;
    for of in chains {
        for (number, key) in of.keys {
            if let Some(node) = processes.node_of(of.chain, number) {
                nodes.push((key, node.parse()?));
            }
        }
    }
    if nodes.is_empty() {
        return Ok(());
    }
    // A validator that is left out counts as kept, so those of the remaining members come last.
    nodes.sort_by_key(|(_, node)| {
        owner(&processes, node.as_str()).is_some_and(|it| it != leaver.institution)
    });
    nodes.truncate(STATED_NODES_MAX);
    let stated = apply(client, operation(Action::StateNodes(nodes))).await;
    stated.context("cannot tell the ledger which nodes have the validators")
}

pub(super) async fn add(
    review: &mut Review,
    client: &Client,
    processes: &Processes<'_>,
    leaver: &Departure,
) -> Result<()> {
    let (trust, name) = (processes.trust, leaver.name);
    let Some(member) = trust.member(leaver.institution) else { return Ok(()) };
    for chain in read_chains(client, &mut review.notes).await? {
        of_chain(review, processes, leaver, &chain);
    }
    of_relays(review, processes, leaver);
    for scheme in client.clearing().schemes().await? {
        let code = scheme.asset.code;
        match scheme.backing {
            Backing::Agent(it) if it == leaver.institution => review.dependencies.push(format!(
                "{name} is the settlement agent of {code}. Appoint another with `clearing agent`."
            )),
            Backing::Issuer((it, _)) if it == leaver.institution => {
                review.notes.push(format!(
                    "Only {name} issues {code}, so no more can be issued afterwards."
                ));
            }
            _ => {}
        }
    }
    review.notes.extend(trust.auditors.iter().filter(|it| member.cas.contains(&it.ca)).map(|it| {
        format!(
            "The auditor {} goes on reading, but only a CA of {name} can renew its certificate.",
            it.name
        )
    }));
    Ok(())
}

struct ChainValidators {
    chain: ChainId,
    engine: EngineKind,
    /// The numbers of the present validators, and then those after each step of a change in progress.
    sets: Vec<Vec<u16>>,
    answering: Vec<u16>,
    /// With that of a joining validator. If the chain does not answer, those with which it began.
    keys: Vec<(u16, PublicKey)>,
}

async fn read_chains(client: &Client, notes: &mut Vec<String>) -> Result<Vec<ChainValidators>> {
    let shape =
        client.admin().shape().await?.context("the HF chain does not tell its chains")?.value;
    let mut chains: Vec<_> =
        client.genesis().chains.iter().map(|it| (it.id, it.validators.clone())).collect();
    let added = shape.added.iter().filter(|it| it.status != ChainStatus::Cancelled);
    chains.extend(added.map(|it| (it.id, it.validators.keys().to_vec())));
    let (engines, hurried) = (client.admin().engines().await?, client.with_deadline(REVIEW_WAIT));
    let mut all = Vec::new();
    for (chain, first_keys) in chains {
        let seen = engines.iter().find(|it| it.chain == chain);
        let replicas = seen.map_or(&[][..], |it| &it.replicas);
        let mut keys = Vec::new();
        let (mut set, change) = match hurried.admin().validators(chain).await {
            Ok(view) => {
                let now = view.value.validators;
                keys.extend(now.all().filter_map(|number| Some((number, now.key_of(number)?))));
                (now.numbers, now.change)
            }
            Err(error) => {
                notes.push(format!("Chain {chain} is judged by the router's topology: {error}."));
                keys.extend((0_u16..).zip(first_keys));
                (replicas.iter().map(|it| it.0).collect(), None)
            }
        };
        let mut sets = vec![set.clone()];
        if let Some(change) = change {
            set.extend(change.add.map(|it| it.number).filter(|it| !sets[0].contains(it)));
            sets.push(set.clone());
            set.retain(|it| Some(*it) != change.remove);
            sets.push(set);
        }
        let is_raft = seen.is_some_and(|it| it.stage == EngineStage::Raft);
        let engine = if is_raft { EngineKind::Raft } else { EngineKind::Bft };
        let answering = replicas.iter().filter(|it| it.1.is_some()).map(|it| it.0).collect();
        all.push(ChainValidators { chain, engine, sets, answering, keys });
    }
    Ok(all)
}

fn of_chain(
    review: &mut Review,
    processes: &Processes<'_>,
    leaver: &Departure,
    of: &ChainValidators,
) {
    let (chain, name, mut note) = (of.chain, leaver.name, None);
    for set in &of.sets {
        let (mut lost, mut kept) = (Vec::new(), 0);
        for number in set {
            match processes.node_of(chain, *number).map(|node| (node, owner(processes, node))) {
                None => {
                    lost.push(format!("{number} (on a node that this machine's topology lacks)"))
                }
                Some((node, Some(it))) if it == leaver.institution => {
                    lost.push(format!("{number} on {node}"))
                }
                Some((_, owner)) => {
                    kept += usize::from(owner.is_some() && of.answering.contains(number))
                }
            }
        }
        if lost.is_empty() {
            continue;
        }
        let (all, quorum) = (set.len(), of.engine.ordering_quorum(set.len()));
        let facts = format!(
            "Without {name}, chain {chain} keeps {kept} running validators of {all}, and needs {quorum}. It \
             loses validator {}.",
            list(lost)
        );
        if kept < quorum {
            let remedy = "Use `validators replace` first, and start any that are down. A slow \
                          validator counts as down, so retry if all of them run.";
            return review.dependencies.push(format!("{facts} {remedy}"));
        }
        note.get_or_insert(facts);
    }
    review.notes.extend(note);
}

fn of_relays(review: &mut Review, processes: &Processes<'_>, leaver: &Departure) {
    let (mut relays, name) = (processes.relays(), leaver.name);
    relays.retain(|it| owner(processes, it).is_some());
    if relays.is_empty() {
        review.notes.push(format!(
            "The topology lists no relay. Check that a member other than {name} runs one."
        ));
    } else if relays.iter().all(|it| owner(processes, it) == Some(leaver.institution)) {
        review.dependencies.push(format!(
            "{name} runs every relay ({}), so settlement would stop. Another member must run one first.",
            list(relays)
        ));
    }
}

fn owner(processes: &Processes<'_>, process: &str) -> Option<InstitutionId> {
    processes.trust.owner_of(process).map(|it| it.institution)
}

#[cfg(test)]
mod tests {
    use tributary_client::{LedgerTopology, MemberCas, TrustList};

    use super::*;

    /// Whether member `a` must stay. Each letter of `owners` is a validator's member, `x` one that has left,
    /// and `?` a validator without a node.
    fn is_needed(owners: &str, engine: EngineKind, sets: &[&[u16]], down: &[u16]) -> bool {
        let member = |(id, name): (u32, &str)| MemberCas {
            institution: InstitutionId::new(id),
            name: name.parse().unwrap(),
            cas: Vec::new(),
        };
        let trust =
            TrustList { members: [(1, "a"), (2, "b")].map(member).into(), ..TrustList::default() };
        let nodes = owners.char_indices().filter(|it| it.1 != '?').map(|(number, owner)| {
            format!(
                "[[node]]\nname = '{owner}-{number}'\nrole = 'shard-node'\naddress = '127.0.0.1:1'\n\
                 http = '127.0.0.1:1'\nreplicas = [{{ chain = 1, validator = {number} }}]\n"
            )
        });
        let file = toml::from_str(&nodes.collect::<String>()).unwrap();
        let processes = Processes { file: &file, ledger: LedgerTopology::default(), trust: &trust };
        let MemberCas { institution, name, .. } = member((1, "a"));
        let leaver = Departure { institution, name, successor: InstitutionId::new(2) };
        let chain = ChainValidators {
            chain: ChainId::new(1),
            engine,
            sets: sets.iter().map(|it| it.to_vec()).collect(),
            keys: Vec::new(),
            answering: (0..9).filter(|it| !down.contains(it)).collect(),
        };
        let mut review = Review::default();
        of_chain(&mut review, &processes, &leaver, &chain);
        review.check().is_err()
    }

    #[test]
    fn a_member_must_stay_only_if_the_others_lack_a_quorum() {
        use EngineKind::{Bft, Raft};
        for (owners, engine, down, expected) in [
            ("abb", Raft, &[][..], false),
            ("abb", Raft, &[0], false),
            ("abb", Raft, &[1], true),
            ("bbb", Raft, &[0, 1], false),
            ("abba", Raft, &[], true),
            ("abbx", Raft, &[], true),
            ("?bb", Raft, &[], false),
            ("?bb?", Raft, &[], true),
            ("abbb", Bft, &[], false),
            ("aabbb", Raft, &[], false),
            ("aabbb", Bft, &[], true),
        ] {
            let set: Vec<_> = (0..).take(owners.len()).collect();
            assert_eq!(
                is_needed(owners, engine, &[&set], down),
                expected,
                "{owners} {engine} {down:?}"
            );
        }
        assert!(is_needed("abba", Raft, &[&[0, 1, 2], &[0, 1, 2, 3]], &[]));
    }
}
