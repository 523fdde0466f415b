//! The chains that the router reaches: all that the topology names. It follows changes of that file.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use tokio::sync::watch;
use tributary_service::topology_file::{CHECK_INTERVAL, TopologyFile};
use tributary_service::{Supervisor, Topology};
use tributary_transport::NodeLinks;
use tributary_types::ChainId;

use crate::batch_queue::Signer;
use crate::chain_client::{ChainClient, Replica};
use crate::chain_queues::ChainQueues;
use crate::leader;
use crate::settings::RouterLimits;

pub type Chains = BTreeMap<ChainId, Arc<ChainQueues>>;

pub(crate) struct ChainStarter {
    pub(crate) links: NodeLinks,
    pub(crate) signer: Option<Arc<Signer>>,
    pub(crate) limits: RouterLimits,
    pub(crate) last_of_genesis: ChainId,
    pub(crate) chains: watch::Sender<Chains>,
    pub(crate) supervisor: Supervisor,
    /// The task that finds the leader of each chain.
    pub(crate) leaders: BTreeMap<ChainId, tokio::task::JoinHandle<()>>,
}

impl ChainStarter {
    /// Starts the chains that are new or have more replicas, and updates the addresses of the rest.
    pub(crate) fn apply(&mut self, topology: &Topology) {
        for id in topology.chains() {
            let replicas = topology.nodes_of(id).into_iter().map(|(validator, node)| Replica {
                validator,
                link: self.links.to(&node.name, node.address),
            });
            let replicas: Vec<_> = replicas.collect();
            let count = self.chains.borrow().get(&id).map(|it| it.chain().replicas().len());
            // A file that is being edited may have named only some replicas of a new chain.
            if count.is_none_or(|count| count < replicas.len() && id > self.last_of_genesis) {
                self.start(Arc::new(ChainClient::new(id, replicas)));
            }
        }
    }

    pub(crate) async fn follow(mut self, mut file: TopologyFile) -> Infallible {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if let Some(topology) = file.changed() {
                self.apply(&topology);
            }
        }
    }

    fn start(&mut self, chain: Arc<ChainClient>) {
        let id = chain.id();
        let (queues, senders) =
            ChainQueues::new(Arc::clone(&chain), self.signer.as_ref(), &self.limits);
        for sender in senders {
            self.supervisor.task(&format!("batch queue of chain {id}"), async move {
                sender.run().await;
                Ok::<(), Infallible>(())
            });
        }
        let follow = async move { Err::<(), Infallible>(leader::follow(chain).await) };
        let task = self.supervisor.task(&format!("leader of chain {id}"), follow);
        if let Some(replaced) = self.leaders.insert(id, task) {
            replaced.abort();
        }
        self.chains.send_modify(|chains| drop(chains.insert(id, Arc::new(queues))));
    }
}
