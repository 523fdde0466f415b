//! Notices that the cluster was restored from a backup, which may have lost blocks that the observer
//! has executed.
//!
//! It asks all nodes of the HF chain for their epochs. While a majority has others than the observer,
//! nothing is read or fetched. Epochs are adopted if a majority has the same, and the HF chain's block
//! proves them. The proof alone would also fit an abandoned restore, or be signed by former validators.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::sleep;
use tributary_chain::epoch::Epochs;
use tributary_files::PUBLIC_MODE;
use tributary_ledger::proof::EpochsProof;
use tributary_ledger::{EpochsView, Genesis};
use tributary_transport::RefusalLog;
use tributary_wire::query::{AnswerValue, Query};

use super::nodes::{Node, WRONG_KIND, majority};
use super::{ObserverError, Shared, at, lock, read_if_present};
use crate::history::archive::backfill::BlockSource as _;

const FILE: &str = "epochs.json";
const ROUND_PAUSE: Duration = Duration::from_millis(250);
/// After a start, reads wait this long for the HF chain. Then the cluster counts as stopped.
const FIRST_ANSWER_WAIT: Duration = Duration::from_secs(5);

pub struct Restores {
    /// The file was unusable at the start, so only the HF chain knows the epochs.
    pub was_damaged: bool,
    started: Instant,
    known: Mutex<Known>,
}

struct Known {
    verified: Arc<Epochs>,
    /// When a majority had these epochs last.
    confirmed: Option<Instant>,
    /// A majority has had others since.
    is_disputed: bool,
}

impl Restores {
    pub fn load(data_dir: &Path, genesis: &Genesis) -> Result<Self, ObserverError> {
        let path = data_dir.join(FILE);
        let verify = |text: String| {
            let proof: EpochsProof = serde_json::from_slice(text.as_bytes()).map_err(at(&path))?;
            proof.verify(genesis).map_err(at(&path))
        };
        let verified = read_if_present(&path)?.map(verify).transpose();
        let was_damaged = verified.is_err();
        let verified = verified.unwrap_or_else(|error| {
            tracing::warn!("a damaged file is fetched again: {error}");
            None
        });
        let verified = Arc::new(verified.unwrap_or_default());
        let known = Known { verified, confirmed: None, is_disputed: false };
        Ok(Self { was_damaged, started: Instant::now(), known: Mutex::new(known) })
    }

    pub fn verified(&self) -> Arc<Epochs> {
        Arc::clone(&lock(&self.known).verified)
    }

    /// Why a history of these epochs may have lost blocks.
    pub fn doubt(&self, own: &Epochs) -> Option<&'static str> {
        let known = lock(&self.known);
        if known.is_disputed || *known.verified != *own {
            return Some("the HF chain has other restores than the observer has verified");
        }
        let is_unasked = known.confirmed.is_none() && self.started.elapsed() < FIRST_ANSWER_WAIT;
        is_unasked.then_some("the observer is asking the HF chain for restores")
    }

    /// Whether a majority has told the verified epochs since the start, and no others since.
    pub fn is_confirmed(&self) -> bool {
        let known = lock(&self.known);
        known.confirmed.is_some() && !known.is_disputed
    }

    pub fn is_confirmed_after(&self, own: &Epochs, time: Instant) -> bool {
        let known = lock(&self.known);
        *known.verified == *own && known.confirmed.is_some_and(|confirmed| confirmed > time)
    }
}

/// Runs as long as the process.
pub async fn watch(shared: Arc<Shared>) -> Result<(), ObserverError> {
    let log = RefusalLog::default();
    loop {
        let (nodes, own) = (shared.nodes.of(shared.genesis.hf_chain()), shared.restores.verified());
        let views = join_all(nodes.iter().map(view_of)).await;
        let told: Vec<_> = nodes.iter().zip(views).filter_map(|(a, b)| Some((a, b?))).collect();
        let count = |epochs: &Epochs| told.iter().filter(|(_, it)| it.epochs == *epochs).count();
        let needed = majority(nodes.len());
        if count(&own) >= needed {
            let mut known = lock(&shared.restores.known);
            (known.confirmed, known.is_disputed) = (Some(Instant::now()), false);
        } else if told.len() - count(&own) >= needed {
            lock(&shared.restores.known).is_disputed = true;
        }
        let is_later = |it: &Epochs| it.awaited.is_none() && !own.begun.starts_with(&it.begun);
        let agreed =
            told.iter().filter(|(_, it)| is_later(&it.epochs) && count(&it.epochs) >= needed);
        for (node, view) in agreed {
            match prove(node, view, &shared.genesis).await {
                Ok(proof) => {
                    adopt(&shared, &proof, &view.epochs)?;
                    break;
                }
                Err(why) => {
                    log.problem(&format!("{} does not prove the epochs", node.name()), &why)
                }
            }
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// `None` if the node does not tell.
async fn view_of(node: &Node) -> Option<EpochsView> {
    if node.is_old() {
        // Such a program runs no restored cluster, and would log the question.
        let (epochs, since, heard) = Default::default();
        return Some(EpochsView { epochs, since, heard });
    }
    let answer = node.poll(Query::Epochs).await.ok()?;
    let AnswerValue::Epochs(view) = answer.value else { return None };
    Some(*view)
}

async fn prove(node: &Node, view: &EpochsView, genesis: &Genesis) -> Result<EpochsProof, String> {
    let block = node.query(Query::ProveBlock(view.since)).await?.value;
    let (AnswerValue::BlockProof(Some(mut block)), AnswerValue::Validators(signers)) =
        (block, node.query(Query::Validators).await?.value)
    else {
        return Err(WRONG_KIND.into());
    };
    block.certificate.successions = signers.validators.successions;
    let proof = EpochsProof { epochs: view.epochs.begun.clone(), block: *block };
    proof.verify(genesis).map_err(|error| error.to_string())?;
    Ok(proof)
}

fn adopt(shared: &Shared, proof: &EpochsProof, epochs: &Epochs) -> Result<(), ObserverError> {
    let path = shared.data_dir.join(FILE);
    let text = serde_json::to_string_pretty(proof).map_err(at(&path))?;
    tributary_files::replace(&path, text, PUBLIC_MODE).map_err(at(&path))?;
    tracing::warn!("the cluster is {epochs}: the observer gives up its blocks of other epochs");
    let (verified, confirmed) = (Arc::new(epochs.clone()), Some(Instant::now()));
    *lock(&shared.restores.known) = Known { verified, confirmed, is_disputed: false };
    Ok(())
}
