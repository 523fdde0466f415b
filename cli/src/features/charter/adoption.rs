//! The first charter: each member states its keys, and checks the adoption before it signs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use tributary_client::{
    AdminAction, Adoption, Assignment, ChainId, CharterChange, Client, Member, MemberKeys,
    PublicKey, Requirements, ValidatorSet, operation,
};
use tributary_ledger::rules_version::RULES_WITH_CHARTERS;
use tributary_reports::charter::ballots::{draft, vote};
use tributary_reports::charter::words::list;
use tributary_reports::progress::active_chains;
use tributary_service::keys::{create_if_missing, public_key};

use super::consent::GoverningKey;
use super::trust::{GivenAssignment, parse_assignment, read_auditor, read_cas};
use super::{anchor, in_use};
use crate::admin::deploy::files::{INSTITUTION_SEED, read_json, write_json};
use crate::cluster::layout::{FRONT_END_KEY, Layout, ROUTER_KEY};
use crate::commands::apply;
use crate::connect::connect;
use crate::exit::tell;

/// For a local cluster, whose members all sign at once.
const LOCAL_ADOPTION_LASTS: Duration = Duration::from_secs(600);

#[derive(Debug, Default, Args)]
pub struct Peers {
    /// Whose node or relay this is. By default bravo-shard is bravo's, and a name that begins with no
    /// member's is the operator's.
    #[arg(long, value_name = "PROCESS=MEMBER", value_parser = parse_assignment)]
    assign: Vec<GivenAssignment>,
    /// The certificate of an auditor or a backup that stays valid. The ca.pem of its CA must be beside it.
    #[arg(long, value_name = "FILE")]
    auditor: Vec<PathBuf>,
}

/// Makes the governing key if it is missing, and keeps what this member will sign. Without
/// `batch_keys`, it lists those whose secret files are in this directory.
pub async fn state_keys(
    client: &Client,
    root: &Path,
    key: &GoverningKey,
    mut batch_keys: Vec<PublicKey>,
    cas: &[PathBuf],
) -> Result<MemberKeys> {
    let (layout, institution) = (Layout::new(root), client.institution());
    let entry = client.institutions().await?.into_iter().find(|it| it.id == institution);
    let entry = entry.context("this directory is of no registered institution")?;
    if batch_keys.is_empty() {
        let local = [ROUTER_KEY, FRONT_END_KEY].map(|name| layout.keys().join(name));
        for file in local.into_iter().chain([root.join(INSTITUTION_SEED)]).filter(|it| it.exists())
        {
            batch_keys.push(public_key(&file)?);
        }
        batch_keys.retain(|key| entry.keys.contains(key));
    }
    let cas = if cas.is_empty() { in_use::own_cas(root)? } else { read_cas(cas)? };
    batch_keys.sort_unstable();
    batch_keys.dedup();
    let name = entry.name;
    ensure!(
        !batch_keys.is_empty(),
        "this directory has no key of {name}: give each by --batch-key"
    );
    for key in &batch_keys {
        ensure!(entry.keys.contains(key), "{key} is no key of {name}: see `institutions keys`");
    }
    for key in entry.keys.iter().filter(|key| !batch_keys.contains(key)) {
        tell(&format!("warning: the key {key} of {name} will lapse, unless --batch-key names it."));
    }
    let governing_key = create_if_missing(&key.path(root))?;
    ensure!(!entry.keys.contains(&governing_key), "a batch key cannot be the governing key");
    let keys = MemberKeys { member: Member { institution, name, governing_key }, batch_keys, cas };
    write_json(&layout.member(), &keys)?;
    Ok(keys)
}

pub fn read_keys(file: &Path) -> Result<MemberKeys> {
    read_json(file, "file of `charter init`")
}

/// Says in words what the chain would refuse with a code.
pub async fn action(
    client: &Client,
    root: &Path,
    members: Vec<MemberKeys>,
    requirements: Requirements,
    peers: &Peers,
) -> Result<AdminAction> {
    let all = client.institutions().await?;
    let is_operator = all.iter().any(|it| it.id == client.institution() && it.operator);
    ensure!(is_operator, "only an operator can propose a charter, and only while there is none");
    let sets = validator_sets(client).await?;
    let validators = sets.iter().map(|(chain, set)| (*chain, set.hash())).collect();
    let auditors = peers.auditor.iter().map(|it| read_auditor(it)).collect::<Result<_>>()?;
    let mut adoption =
        Adoption { members, requirements, validators, assignments: Vec::new(), auditors };
    let (mut trust, topology) = (adoption.charter().trust, in_use::topology(root)?);
    trust.assignments = peers.assign.iter().map(|it| it.within(&trust)).collect::<Result<_>>()?;
    let relays = topology.relays.iter().map(|it| &it.name);
    for name in topology.nodes.iter().map(|it| &it.name).chain(relays) {
        if trust.owner_of(name).is_none() {
            trust
                .assignments
                .push(Assignment { process: name.parse()?, institution: client.institution() });
        }
    }
    adoption.assignments = trust.assignments;
    let charter = adoption.charter();
    charter.validate()?;
    for entry in all.iter().filter(|entry| !entry.keys.is_empty()) {
        let is_member = charter.member(entry.id).is_some();
        ensure!(is_member, "{} has keys, so the charter needs its file too", entry.name);
    }
    Ok(CharterChange::Adopt(adoption).into())
}

/// Fails unless the adoption has exactly this member's keys and the present validators. Returns those
/// validators in words.
pub async fn check(client: &Client, root: &Path, adoption: &Adoption) -> Result<Vec<String>> {
    let own = read_keys(&Layout::new(root).member()).context("run `charter init` here first")?;
    ensure!(
        adoption.members.contains(&own),
        "nothing was signed: the adoption has other keys for {} than `charter init` has stated",
        own.member.name
    );
    let sets = validator_sets(client).await?;
    let is_present =
        sets.iter().map(|(chain, set)| (*chain, set.hash())).eq(adoption.validators.clone());
    ensure!(is_present, "nothing was signed: the validators have changed since the proposal");
    in_use::check_none_has_a_list(root).await?;
    let refused = in_use::cut_off(root, None, &adoption.charter().trust).await?;
    ensure!(
        refused.is_empty(),
        "nothing was signed: the adoption has no CA for the present certificate of {}",
        list(refused)
    );
    let line = |(chain, set): (ChainId, ValidatorSet)| {
        format!("  The validators of chain {chain} are {}.", list(set.keys()))
    };
    let advice = "Ask each other member by another way whether these are its keys, CAs, nodes and validators.";
    Ok(sets.into_iter().map(line).chain([advice.to_owned()]).collect())
}

/// All members of a local cluster adopt a charter, unless it has one. The first is the operator.
/// `auditor` has the certificates that stay valid.
pub async fn adopt_locally(
    directories: &[PathBuf],
    requirements: Requirements,
    auditor: Vec<PathBuf>,
) -> Result<()> {
    let operator = connect(directories.first().context("the cluster has one institution")?).await?;
    let view = operator.admin().governance(operator.genesis().hf_chain()).await?;
    if view.value.charter.is_some() {
        return Ok(());
    }
    let (key, mut members, mut signers) = (GoverningKey::default(), Vec::new(), Vec::new());
    for root in directories {
        let client = connect(root).await?;
        members.push(state_keys(&client, root, &key, Vec::new(), &[]).await?);
        signers.push((client, key.read(root)?));
    }
    let peers = Peers { auditor, ..Peers::default() };
    let action = action(&operator, &directories[0], members, requirements, &peers).await?;
    let signed = anchor::of_adoption(&operator, action.adoption().context("no adoption")?).await?;
    directories.iter().try_for_each(|root| anchor::write(root, signed))?;
    let resolution = draft(&view, vec![action.clone()], LOCAL_ADOPTION_LASTS);
    for (client, key) in &signers {
        vote(client, &resolution, &action, true, key).await?;
    }
    apply(&operator, operation(action.into())).await?;
    in_use::wait_until_applied(&directories[0], 1).await
}

/// Ascending by chain. Fails while the rules are old, or the cluster changes.
async fn validator_sets(client: &Client) -> Result<Vec<(ChainId, ValidatorSet)>> {
    let is_upgraded =
        client.admin().rules().await?.iter().all(|it| it.value.version >= RULES_WITH_CHARTERS);
    ensure!(is_upgraded, "a charter needs newer rules: run `tributary rules upgrade` first");
    let shape =
        client.admin().shape().await?.context("the HF chain does not tell its chains")?.value;
    let (mut sets, mut is_calm) = (Vec::new(), shape.joining.is_empty() && shape.moves.is_empty());
    for chain in active_chains(client, &shape) {
        let view = client.admin().validators(chain).await?.value;
        is_calm &= view.validators.change.is_none() && view.uninformed.is_empty();
        sets.push((chain, view.validators.set));
    }
    ensure!(
        is_calm,
        "chains, slots or validators are changing: wait until `operations list` is empty"
    );
    sets.sort_by_key(|(chain, _)| *chain);
    Ok(sets)
}
