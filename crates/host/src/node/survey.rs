//! Asks a node's peers what they know of it, without starting the node.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::topology::NodeEntry;
use tributary_service::wall_clock;
use tributary_transport::{Endpoint, NodeLinks, PeerLink};
use tributary_types::{Hash, TimeMs};

use crate::error::StartError;
use crate::node::checked::Checked;
use crate::node::generation::{self, Answer, Signer};
use crate::node::identity::cluster_of;

const ANSWER_WAIT: Duration = Duration::from_secs(3);

/// The answer of one peer. A field is `None` if its program is too old to tell.
#[derive(Debug, Clone, Copy, Default)]
pub struct PeerView {
    /// The hash of its genesis.
    pub cluster: Option<Hash>,
    /// This machine's clock and the peer's. The time of the request does not count as a difference.
    pub clocks: Option<(TimeMs, TimeMs)>,
    /// The last generation of this node's data that it has seen; also `None` if it has seen none.
    pub generation: Option<u64>,
}

/// The peers by name, each with its answer or the reason why there is none.
pub type Survey = Vec<(String, Result<PeerView, String>)>;

/// Asks all peers at once.
///
/// # Errors
/// [`StartError::Bind`].
pub async fn ask_peers(checked: &Checked) -> Result<Survey, StartError> {
    ask(checked, checked.peers()).await
}

async fn ask(checked: &Checked, nodes: Vec<&NodeEntry>) -> Result<Survey, StartError> {
    let endpoint = Endpoint::client(&checked.credentials)?;
    let (mut links, mut asking) = (NodeLinks::new(endpoint.clone()), JoinSet::new());
    for peer in nodes {
        let (name, link) = (peer.name.clone(), links.to(&peer.name, peer.address));
        let signer = Signer::of(checked);
        asking.spawn(async move {
            let view = timeout(ANSWER_WAIT, view(&link, &signer)).await.ok().flatten();
            let silent = || format!("no answer from {} (UDP)", link.address());
            (name, view.ok_or_else(|| link.revoked().unwrap_or_else(silent)))
        });
    }
    let mut survey = asking.join_all().await;
    survey.sort_by(|one, other| one.0.cmp(&other.0));
    endpoint.close().await;
    Ok(survey)
}

/// Creates a node's data directory. A node is not new if a peer that answers has seen it run. Its
/// start asks the others.
///
/// # Errors
/// [`StartError`].
pub async fn create_data(checked: &Checked, origin: Origin) -> Result<(), StartError> {
    let directory = &checked.config.data_dir;
    if origin == Origin::New && !data_dir::has_data(directory)? {
        let has_seen = |view: &PeerView| view.generation.is_some();
        // The ledger may have given it replicas that this machine no longer knows of.
        let others =
            checked.cluster.topology.nodes.iter().filter(|it| it.name != checked.node.name);
        let nodes =
            if checked.cluster.proof.is_some() { others.collect() } else { checked.peers() };
        let mut survey = ask(checked, nodes).await?.into_iter();
        if let Some((peer, _)) = survey.find(|(_, view)| view.as_ref().is_ok_and(has_seen)) {
            return Err(DataDirError::NotNew { peer }.into());
        }
    }
    let chains = checked.hosted.iter().map(|hosted| hosted.place.chain);
    data_dir::create(directory, origin, chains)?;
    // Former peers remember the generation of the lost data, and perhaps no replica recovers to overtake it.
    if origin == Origin::Replacement && checked.hosted.is_empty() {
        data_dir::record_generation(directory, wall_clock().get())?;
    }
    Ok(())
}

async fn view(link: &PeerLink, signer: &Signer) -> Option<PeerView> {
    link.is_of_first_release().await.ok()?;
    let before = wall_clock();
    let Answer::Known(known, clock) = generation::ask(link, None).await? else {
        return Some(PeerView::default());
    };
    let clocks = Some((clock.max(before).min(wall_clock()), clock));
    Some(PeerView { cluster: cluster_of(link).await?, clocks, generation: signer.verified(known) })
}
