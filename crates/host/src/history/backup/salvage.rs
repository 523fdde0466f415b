//! Makes or completes a backup from the nodes and observers that still answer, without a quorum.
//!
//! It only reads the cluster, and only appends certified blocks. So it is safe to repeat, and harmless if the quorum
//! returns. It tells no node of the backup, because a survivor must remove no block now.

mod cut;
mod search;
mod survivors;

use std::cell::RefCell;

use futures_util::future::join_all;
use tributary_chain::Certificate;
use tributary_ledger::proof::TopologyProof;
use tributary_ledger::{Genesis, Ledger};
use tributary_service::Topology;
use tributary_transport::topology::newest;
use tributary_transport::{Credentials, Trust};

use self::survivors::Survivors;
use super::replay::{cancelled, is_active, replay, state_at_tip};
use super::source::ChainSource;
use super::take::{Run, delete_written, with_nodes};
use super::{Backup, BackupError, Manifest, Report, Start, Tip, all_chains, system, with_added};
use crate::node::stop::Stop;
use crate::signatures::SignaturePool;

/// The cut depends on the added chains, and only the state at the cut proves them. A wrong guess costs an attempt.
const ATTEMPTS: usize = 3;

/// `credentials` are an auditor's, or those of nodes that together host all chains. The processes in `without` are
/// not asked. The report's warnings say what may be missing. Call it outside of a runtime.
///
/// # Errors
/// [`BackupError`]. The backup is then as it was.
#[inline]
pub fn salvage(
    backup: &Backup,
    genesis: &Genesis,
    topology: &Topology,
    credentials: &[Credentials],
    without: &[String],
) -> Result<Report, BackupError> {
    let _lock = backup.lock()?;
    let (before, written) = (backup.manifest_of(genesis)?, &RefCell::default());
    let runtime = tributary_service::runtime::builder().build().map_err(system)?;
    let drafted = runtime.block_on(async {
        let mut survivors = Survivors::connect(genesis, topology, credentials, without)?;
        let drafted = draft(backup, genesis, before.as_ref(), written, &mut survivors).await;
        let warnings = std::mem::take(&mut survivors.warnings);
        survivors.close().await;
        drafted.map(|manifest| (manifest, warnings))
    });
    let checked = drafted.and_then(|(manifest, warnings)| {
        tracing::info!("signatures, channels and books are checked");
        let (mut report, ..) = replay(backup, manifest, genesis, Start::Checkpoint, Some(&mut []))?;
        report.warnings.extend(warnings.into_values());
        Ok(report)
    });
    let report = checked.inspect_err(|_| delete_written(backup, written))?;
    backup.put_manifest(&report.manifest)?;
    Ok(report)
}

/// The newest valid proof after `known` that any node has. It waits for each, because a single one may know
/// it. Call it outside of a runtime.
///
/// # Errors
/// [`BackupError::System`].
#[inline]
pub fn topology_of_survivors(
    genesis: &Genesis,
    topology: &Topology,
    credentials: &Credentials,
    known: Option<&TopologyProof>,
) -> Result<Option<TopologyProof>, BackupError> {
    with_nodes(genesis, topology, credentials, async |nodes| {
        let links = topology.nodes.iter().map(|it| nodes.links().to(&it.name, it.address));
        let asked = links.map(|link| newest(vec![link], credentials.trust(), genesis, known));
        let told = join_all(asked).await.into_iter().filter_map(|it| it.proof);
        Ok(told.max_by_key(TopologyProof::version))
    })
}

/// Writes all but the manifest.
async fn draft(
    backup: &Backup,
    first: &Genesis,
    before: Option<&Manifest>,
    written: &RefCell<Vec<String>>,
    survivors: &mut Survivors<'_>,
) -> Result<Manifest, BackupError> {
    let mut guess = with_added(first, before.and_then(|it| it.shape.as_ref()))?;
    let hf_chain = first.hf_chain();
    let floor = before.and_then(|it| it.tips.get(&hf_chain)).map(|it| it.header.height);
    survivors.survey([hf_chain]).await;
    if let Some(added) = survivors.added(hf_chain, floor.unwrap_or_default()).await {
        guess.added = added;
    }
    let (signatures, stop) = (&SignaturePool::new(0, 0).map_err(system)?, &Stop::default());
    for _ in 0..ATTEMPTS {
        let genesis = &guess;
        survivors.survey(all_chains(genesis)).await;
        let mut run = Run::new(backup, genesis, before, written);
        (run.epochs, run.gone) = (survivors.epochs()?, cancelled(&genesis.added));
        for chain in all_chains(genesis) {
            if run.tips.get(&chain).is_some_and(|it| run.epochs.check(&it.header).is_err()) {
                return Err(BackupError::OtherHistory(chain));
            }
            run.rules.insert(chain, survivors.rules(genesis, chain)?);
        }
        let missing = search::copy(&mut run, survivors).await?;
        let in_epoch = check_epoch(&run);
        let Run { tips, generation, files, .. } = run;
        let (cluster, (shape, topology, revocations)) = (first.hash(), Default::default());
        let mut manifest =
            Manifest { cluster, tips, shape, topology, revocations, generation, files, missing };
        let source =
            ChainSource { backup, manifest: &manifest, genesis, chain: hf_chain, signatures, stop };
        let ledger = state_at_tip(&source)?;
        let added = ledger.shape().map(|it| it.added).unwrap_or_default();
        if added == guess.added {
            add_proofs(&mut manifest, &ledger);
            add_revocations(&mut manifest, &ledger, survivors, before);
            return in_epoch.map(|()| manifest);
        }
        delete_written(backup, written);
        guess.added = added;
    }
    Err(BackupError::Disagreement("the survivors differ on which chains were added".to_owned()))
}

/// All chains must begin the next epoch from the same one.
fn check_epoch(run: &Run<'_>) -> Result<(), BackupError> {
    let Some(id) = run.epochs.present() else { return Ok(()) };
    for chain in all_chains(&run.genesis).filter(|it| is_active(&run.genesis.added, *it)) {
        if run.epochs.awaited.is_some()
            || run.tips.get(&chain).is_none_or(|it| !id.is_in(&it.header))
        {
            let reason =
                "none of its blocks since the last restore can be kept: restore that backup again";
            return Err(BackupError::Unavailable { chain, reason: reason.to_owned() });
        }
    }
    Ok(())
}

/// From the HF chain's state at its tip, so that no proof is newer than the cut.
fn add_proofs(manifest: &mut Manifest, ledger: &Ledger) {
    let Some(Tip { header, certificate }) = manifest.tips.get(&ledger.header().chain).cloned()
    else {
        return;
    };
    manifest.topology = ledger
        .prove_topology()
        .map(|it| it.certified(header.clone(), Vec::new(), certificate.clone()));
    let mut successions = ledger.validators().successions.clone();
    let signers = successions.iter().rposition(|it| it.next.hash() == header.validator_set);
    successions.truncate(signers.map_or(0, |at| at + 1));
    let certificate = Certificate { successions, ..certificate };
    manifest.shape = ledger.prove_shape().map(|it| it.certified(header, Vec::new(), certificate));
}

/// A trust list that the cut loses must not return.
fn add_revocations(
    manifest: &mut Manifest,
    ledger: &Ledger,
    survivors: &Survivors<'_>,
    before: Option<&Manifest>,
) {
    let (trust, serial) = (survivors.trust(), ledger.trust_version().map(|it| it.serial));
    let fits = trust.version().map(|it| it.serial) <= serial;
    if fits && survivors.has_node() {
        manifest.revocations = trust.to_file();
        return;
    }
    let (file, kept) = match before {
        Some(before) => {
            (before.revocations.clone(), "only the certificate revocations that it had before")
        }
        None if fits => (trust.to_file(), "only the certificate revocations that an observer knew"),
        None => (Trust::empty_file(), "no certificate revocations"),
    };
    manifest.revocations = file;
    manifest.missing.push(format!(
        "the backup has {kept}, so revoked certificates may work again. Repeat `certificates revoke` \
         after the restore"
    ));
}
