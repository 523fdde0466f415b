//! Brings every chain of a backup to its tip, from a checkpoint or the genesis. Besides the checks of
//! [each chain](super::source) and [checkpoint](super::checkpoints):
//! - A quorum must have signed each chain's last header.
//! - Both ends of each channel must agree.
//! - The books of all chains together must balance.

use std::collections::BTreeMap;

use tributary_ledger::books::ChannelBooks;
use tributary_ledger::shape::{AddedChain, ChainStatus};
use tributary_ledger::{ChannelStatus, Genesis, Ledger, check_books};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::ArchivedBlock;

use super::checkpoints::{check_all, generations, load_newest};
use super::new_data::{DataOwner, NewData, end_chain};
use super::quorum::Quorum;
use super::restore::Roots;
use super::source::{ChainSource, check_certificate};
use super::{Backup, BackupError, Manifest, Replayed, Report, Start};
use super::{all_chains, invalid, system, with_added};
use crate::history::replay::ReplayedPages;
use crate::node::stop::Stop;
use crate::signatures::SignaturePool;

const FIRST_BLOCK: BlockHeight = BlockHeight::new(1);

/// As [`verify_from`] the genesis.
///
/// # Errors
/// [`BackupError`] for the first thing that is wrong.
pub fn verify(backup: &Backup, genesis: &Genesis) -> Result<Manifest, BackupError> {
    verify_from(backup, genesis, Start::Genesis).map(|report| report.manifest)
}

/// Reads every file, whatever the start. It needs neither a cluster nor its keys.
///
/// # Errors
/// [`BackupError`] for the first thing that is wrong. Damaged checkpoints come last.
pub fn verify_from(
    backup: &Backup,
    genesis: &Genesis,
    start: Start,
) -> Result<Report, BackupError> {
    let (report, ..) = replay(backup, backup.manifest()?, genesis, start, None)?;
    let damaged: Vec<_> = report.chains.values().flat_map(|it| it.damaged.clone()).collect();
    if damaged.is_empty() { Ok(report) } else { Err(BackupError::DamagedCheckpoints(damaged)) }
}

/// Gives each of `targets` the chains that it hosts. Without `targets` it checks all files instead.
/// The quorums are those of the active chains.
pub(super) fn replay(
    backup: &Backup,
    manifest: Manifest,
    genesis: &Genesis,
    start: Start,
    mut targets: Option<&mut [NewData]>,
) -> Result<(Report, Roots, Vec<Quorum>), BackupError> {
    manifest.check_cluster(genesis)?;
    if let Some(proof) = &manifest.topology {
        proof.verify(genesis).map_err(invalid(genesis.hf_chain()))?;
    }
    let genesis = &with_added(genesis, manifest.shape.as_ref())?;
    let (signatures, stop) = (&SignaturePool::new(0, 0).map_err(system)?, &Stop::default());
    let (mut books, mut channels, mut added) = (Vec::new(), BTreeMap::new(), Vec::new());
    let (mut anchor, mut chains, checks_all) = (None, BTreeMap::new(), targets.is_none());
    let mut warnings = manifest.missing.clone();
    let (mut has_wires, mut quorums) = (false, Vec::new());
    for chain in all_chains(genesis) {
        let source = ChainSource { backup, manifest: &manifest, genesis, chain, signatures, stop };
        let targets = targets.as_deref_mut().unwrap_or_default();
        let mut hosts: Vec<_> = targets.iter_mut().filter(|it| it.hosts(chain)).collect();
        let (mut ledger, replayed) = replay_chain(&source, start, checks_all, &hosts)?;
        chains.insert(chain, replayed);
        // An empty replica would start the chain anew, so it gets a state all the same.
        if hosts.iter().any(|it| matches!(it.owner, DataOwner::Node(_)))
            && cancelled(&genesis.added).contains(&chain)
        {
            warnings.push(format!(
                "chain {chain} is cancelled, so ignore what its replicas log. Once the cluster \
                 runs, remove them with `tributary chains cancel {chain}`"
            ));
        }
        anchor = anchor.or(crate::node::trust::anchor_of(&ledger));
        if chain == genesis.hf_chain() {
            has_wires = ledger.has_settlement_agent();
            let listed = manifest.topology.as_ref().map(|proof| proof.topology.serial);
            warnings.extend(other_topology(listed, ledger.topology().map(|it| it.serial)));
        }
        end_chain(&mut ledger, &manifest.restore(), &mut hosts)?;
        added.extend(ledger.shape().into_iter().flat_map(|shape| shape.added));
        channels.extend(ledger.channel_status().into_iter().map(|it| ((chain, it.peer), it)));
        books.push(ledger.books());
        quorums.push(Quorum::of(&ledger));
    }
    let gone = cancelled(&added);
    channels.retain(|(chain, peer), _| !gone.contains(chain) && !gone.contains(peer));
    check_channels(&channels)?;
    let has_money = |it: &ChannelBooks| it.control.iter().any(|(_, owed)| !owed.is_zero());
    books.retain(|report| is_active(&added, report.chain));
    for report in &mut books {
        report.channels.retain(|it| is_active(&added, it.peer) || has_money(it));
    }
    check_books(&books)?;
    quorums.retain(|it| is_active(&added, it.chain));
    let (anchor, topology) = (anchor.map(|it| it.to_string()), manifest.topology.clone());
    Ok((Report { manifest, chains, warnings }, Roots { anchor, topology, has_wires }, quorums))
}

/// Compares the serials of the manifest's topology and of the one at the HF chain's tip. They differ if it changed
/// during the last run, or if a node hid the change.
fn other_topology(in_manifest: Option<u64>, in_ledger: Option<u64>) -> Option<String> {
    let [in_manifest, in_ledger] = [in_manifest, in_ledger].map(Option::unwrap_or_default);
    (in_manifest != in_ledger).then(|| {
        format!(
            "the backup gives nodes their chains by topology {in_manifest}, but its ledger has topology \
             {in_ledger}. If the cluster still runs, repeat `backup create`. After a restore, `status` names \
             each validator that lacks its data"
        )
    })
}

/// A chain that is not active has never had money.
pub(super) fn is_active(added: &[AddedChain], chain: ChainId) -> bool {
    added.iter().all(|it| it.id != chain || it.status == ChainStatus::Active)
}

pub(super) fn cancelled(added: &[AddedChain]) -> Vec<ChainId> {
    added.iter().filter(|it| it.status == ChainStatus::Cancelled).map(|it| it.id).collect()
}

/// From the newest valid checkpoint.
pub(super) fn state_at_tip(source: &ChainSource<'_>) -> Result<Ledger, BackupError> {
    replay_chain(source, Start::Checkpoint, false, &[]).map(|(ledger, _)| ledger)
}

fn replay_chain(
    source: &ChainSource<'_>,
    start: Start,
    checks_all: bool,
    hosts: &[&mut NewData],
) -> Result<(Ledger, Replayed), BackupError> {
    let (chain, mut damaged) = (source.chain, Vec::new());
    let mut sealed = ReplayedPages::new(hosts.iter().map(|host| host.sealed()).collect());
    let candidates = match start {
        Start::Genesis => Vec::new(),
        Start::Checkpoint => generations(source.backup, chain)?,
    };
    let loaded = load_newest(source, &candidates, &mut sealed, &mut damaged)?;
    if checks_all {
        check_all(source, loaded.as_ref().map(|it| it.generation), &mut damaged)?;
    }
    let (mut ledger, mut executed) = match loaded.map(|it| it.ledger) {
        None => (source.genesis_state()?, 0),
        Some(ledger) if checks_all => {
            source.copy(FIRST_BLOCK, &ledger, &|_| Ok(())).map(|()| (ledger, 0))?
        }
        Some(ledger) => {
            put_old_blocks(source, &ledger, hosts).map(|executed| (ledger, executed))?
        }
    };
    let (began, ended) = (ledger.header().height, source.tip_height());
    let put = |blocks: &[ArchivedBlock]| hosts.iter().try_for_each(|host| host.put(blocks));
    executed += source.execute(&mut ledger, &mut sealed, ended, &put)?;
    if let Some(tip) = source.manifest.tips.get(&chain) {
        if *ledger.header() != tip.header {
            return Err(invalid(chain)("its blocks do not end with the manifest's header"));
        }
        check_certificate(&ledger, &tip.certificate)?;
        hosts.iter().try_for_each(|host| host.put_certificate(&tip.header, &tip.certificate))?;
    }
    Ok((ledger, Replayed { began, ended, executed, damaged }))
}

/// Gives each host the blocks up to the checkpoint that its store of old blocks lacks. Returns how many
/// had to be executed for their outcomes.
fn put_old_blocks(
    source: &ChainSource<'_>,
    checkpoint: &Ledger,
    hosts: &[&mut NewData],
) -> Result<u64, BackupError> {
    let top = checkpoint.header();
    let firsts = hosts.iter().map(|host| host.first_needed(source, top));
    let firsts = firsts.collect::<Result<Vec<_>, _>>()?;
    let Some(&first) = firsts.iter().min() else { return Ok(0) };
    let put = |blocks: &[ArchivedBlock]| {
        hosts.iter().zip(&firsts).try_for_each(|(host, first)| {
            host.put(&blocks[blocks.partition_point(|it| it.header.height < *first)..])
        })
    };
    let (executed, next) = source.execute_format_1((first, top.height), &put)?;
    source.copy(next, checkpoint, &put).map(|()| executed)
}

/// By chain and peer.
fn check_channels(all: &BTreeMap<(ChainId, ChainId), ChannelStatus>) -> Result<(), BackupError> {
    for (&(chain, peer), own) in all {
        let (sent, received) = all.get(&(peer, chain)).map_or((0, 0), |it| (it.sent, it.received));
        if own.received > sent || own.acknowledged > received {
            return Err(invalid(chain)(format!("it depends on later blocks of chain {peer}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tributary_chain::topology::LedgerTopology;
    use tributary_ledger::proof::TopologyProof;
    use tributary_testing::topology::{genesis, signed};

    use super::*;
    use crate::history::backup::files::tests::open;

    /// Of a backup without blocks.
    fn warnings(topology: Option<TopologyProof>) -> Result<Vec<String>, BackupError> {
        let (folder, cluster) = (tempfile::tempdir().unwrap(), genesis().hash());
        let backup = open(folder.path(), &"1".repeat(64))?;
        let (tips, shape, revocations, generation, files, missing) = Default::default();
        let manifest =
            Manifest { cluster, tips, shape, topology, revocations, generation, files, missing };
        let _lock = backup.lock()?;
        backup.put_manifest(&manifest)?;
        verify_from(&backup, &genesis(), Start::Genesis).map(|report| report.warnings)
    }

    #[test]
    fn a_topology_that_is_not_the_ledgers_is_named_and_an_invalid_one_is_refused() {
        assert_eq!(warnings(None).unwrap(), [""; 0]);
        let mut proof = signed(LedgerTopology { serial: 3, ..LedgerTopology::default() }, &[]);
        let warned = warnings(Some(proof.clone())).unwrap().concat();
        assert!(warned.contains("topology 3, but its ledger has topology 0"), "{warned}");
        proof.topology.serial = 0;
        assert!(matches!(warnings(Some(proof)), Err(BackupError::Invalid { .. })));
    }
}
