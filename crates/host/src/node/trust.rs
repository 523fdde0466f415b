//! Keeps the node's trust list up to date. A replica of the HF chain proves each new list, and the
//! node's connections spread it. Every node has links of its own to the HF chain's nodes, by which it
//! follows the topology. So no router or relay can keep a new list from it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tributary_chain::{Certificate, Header};
use tributary_ledger::proof::TrustProofParts;
use tributary_ledger::{ChainKind, Ledger};
use tributary_service::runtime::spawn_blocking;
use tributary_transport::trust::Anchor;
use tributary_transport::{RefusalLog, Trust};
use tributary_types::ChainId;

use crate::chain::{ChainHandle, ProofCapture};
use crate::history::archive::descent::{self, Certified};
use crate::history::archive::history::ReadError;
use crate::node::hosted::HostedChains;

const PROOF_INTERVAL: Duration = Duration::from_millis(100);

/// `None` on a user chain, and without a charter.
pub fn anchor_of(ledger: &Ledger) -> Option<Anchor> {
    let has_list = ledger.kind() == ChainKind::Hf && ledger.charter().is_some();
    has_list.then(|| Anchor::new(ledger.validators().set.hash(), ledger.epochs()))
}

/// Never returns.
pub async fn follow(chains: HostedChains, hf_chain: ChainId, trust: Trust) -> Result<(), String> {
    let problems = RefusalLog::default();
    loop {
        if let Some(own) = chains.get(hf_chain)
            && let Err(reason) = prove(&own, &trust).await
        {
            problems.problem("the trust list", &reason);
        }
        sleep(PROOF_INTERVAL).await;
    }
}

async fn prove(chain: &ChainHandle, trust: &Trust) -> Result<(), String> {
    let newer = trust.anchor().and_then(|_| chain.published.trust.after(trust.version()));
    let proof = certified(chain, newer, TrustProofParts::certified).await?;
    proof.map_or(Ok(()), |proof| trust.offer(proof))
}

/// Completes a captured proof. If no quorum has signed its block yet, asks for that.
pub async fn certified<Parts, Proof>(
    chain: &ChainHandle,
    capture: Option<ProofCapture<Parts>>,
    join: fn(Parts, Header, Vec<Header>, Certificate) -> Proof,
) -> Result<Option<Proof>, String> {
    let Some(ProofCapture { header, parts }) = capture else { return Ok(None) };
    let reader = Arc::clone(&chain.reader);
    let read = spawn_blocking(move || descent::certified(&reader, header.height)).await;
    match read.map_err(|error| error.to_string())? {
        Ok(Some(Certified { header, descendants, certificate })) => {
            Ok(Some(join(parts, header, descendants, certificate)))
        }
        // The block is still on its way into the archive.
        Err(ReadError::Missing { .. }) => Ok(None),
        Err(error) => Err(error.to_string()),
        Ok(None) => chain.want_certificate().map(|()| None).map_err(|error| error.to_string()),
    }
}
