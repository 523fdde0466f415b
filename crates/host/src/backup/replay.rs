//! Executes every block of a backup again, from the genesis on. It believes nothing in the files:
//! - Each block must give the header that it came with, and a quorum must have signed the last one.
//! - Both ends of each channel must agree.
//! - The books of all chains together must balance.

use std::collections::BTreeMap;

use tributary_chain::epoch::Restore;
use tributary_chain::{Certificate, Header};
use tributary_ledger::books::ChannelBooks;
use tributary_ledger::shape::{AddedChain, ChainStatus};
use tributary_ledger::{ChannelStatus, Genesis, IndexKey, Ledger, check_books};
use tributary_replica::store::StoredBlock;
use tributary_transport::trust::Anchor;
use tributary_types::{ChainId, Encode as _, SigningKey};
use tributary_wire::node::ArchivedBlock;

use super::restore::NewData;
use super::{Backup, BackupError, Manifest, Tip, all_chains, invalid, of, system, with_added};
use crate::replay::{ReplayedPages, execute};
use crate::signatures::SignaturePool;

/// It needs neither a cluster nor its keys.
///
/// # Errors
/// [`BackupError`] for the first thing that is wrong.
pub fn verify(backup: &Backup, genesis: &Genesis) -> Result<Manifest, BackupError> {
    let manifest = backup.manifest()?;
    replay(backup, &manifest, genesis, &mut [])?;
    Ok(manifest)
}

/// Gives each of `nodes` the chains that it hosts. Returns the anchor of the backup's charter.
pub(super) fn replay(
    backup: &Backup,
    manifest: &Manifest,
    genesis: &Genesis,
    nodes: &mut [NewData],
) -> Result<Option<Anchor>, BackupError> {
    manifest.check_cluster(genesis)?;
    let genesis = with_added(genesis, manifest.shape.as_ref())?;
    let signatures = SignaturePool::new(0, 0).map_err(system)?;
    let (mut books, mut channels, mut added) = (Vec::new(), BTreeMap::new(), Vec::new());
    let mut anchor = None;
    for chain in all_chains(&genesis) {
        let key = IndexKey::of_validator(&SigningKey::from_seed(rand::random()));
        let mut ledger = Ledger::genesis_keyed(&genesis, chain, key).map_err(invalid(chain))?;
        let mut hosts: Vec<_> = nodes.iter_mut().filter(|node| node.hosts(chain)).collect();
        if let Some(tip) = manifest.tips.get(&chain) {
            replay_chain(backup, tip, &mut ledger, &signatures, &hosts)?;
        }
        anchor = anchor.or(crate::trust::anchor_of(&ledger));
        end_chain(&mut ledger, &manifest.restore(), &mut hosts)?;
        added.extend(ledger.shape().into_iter().flat_map(|shape| shape.added));
        channels.extend(ledger.channel_status().into_iter().map(|it| ((chain, it.peer), it)));
        books.push(ledger.books());
    }
    check_channels(&channels)?;
    let has_money = |it: &ChannelBooks| it.control.iter().any(|(_, owed)| !owed.is_zero());
    books.retain(|report| is_active(&added, report.chain));
    for report in &mut books {
        report.channels.retain(|it| is_active(&added, it.peer) || has_money(it));
    }
    check_books(&books)?;
    Ok(anchor)
}

/// A chain that is not active has never had money.
pub(super) fn is_active(added: &[AddedChain], chain: ChainId) -> bool {
    added.iter().all(|it| it.id != chain || it.status == ChainStatus::Active)
}

fn replay_chain(
    backup: &Backup,
    tip: &Tip,
    ledger: &mut Ledger,
    signatures: &SignaturePool,
    hosts: &[&mut NewData],
) -> Result<(), BackupError> {
    let chain = ledger.chain();
    let mut sealed = ReplayedPages::new(hosts.iter().map(|host| host.sealed()).collect());
    while ledger.header().height < tip.header.height {
        let (mut stored, mut certified) = (Vec::new(), Vec::new());
        for block in backup.blocks(chain, ledger.header().height.next())? {
            let ArchivedBlock { header, body, certificate, .. } = block;
            let result = execute(ledger, &sealed, signatures, &header, &body).map_err(of(chain))?;
            if let Some(certificate) = certificate {
                check_certificate(ledger, &header, &certificate)?;
                certified.push((header.clone(), certificate));
            }
            let outcomes = result.outcomes.to_bytes().into();
            stored.push(StoredBlock { header, body: body.into(), outcomes });
        }
        hosts.iter().try_for_each(|host| host.put(&stored, &certified))?;
        sealed.release(ledger).map_err(of(chain))?;
    }
    if *ledger.header() != tip.header {
        return Err(invalid(chain)("its blocks do not end with the manifest's header".to_owned()));
    }
    check_certificate(ledger, &tip.header, &tip.certificate)?;
    hosts
        .iter()
        .try_for_each(|host| host.put(&[], &[(tip.header.clone(), tip.certificate.clone())]))
}

/// Appends the block after which the chain waits for its epoch. It is the same on every machine.
fn end_chain(
    ledger: &mut Ledger,
    restore: &Restore,
    hosts: &mut [&mut NewData],
) -> Result<(), BackupError> {
    let (body, result) = ledger.execute_restore(restore).map_err(invalid(ledger.chain()))?;
    let outcomes = result.outcomes.to_bytes().into();
    let last = [StoredBlock { header: result.header, body: body.into(), outcomes }];
    hosts.iter_mut().try_for_each(|host| host.put(&last, &[]).and_then(|()| host.end_chain(ledger)))
}

/// `header` is the ledger's last one.
fn check_certificate(
    ledger: &Ledger,
    header: &Header,
    certificate: &Certificate,
) -> Result<(), BackupError> {
    let checked = certificate.verify(ledger.cluster(), header, ledger.validator_set());
    checked.map_err(|error| invalid(header.chain)(format!("block {}: {error}", header.height)))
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
