//! Tells all routers of the institution which gateways run, for `tributary status`.

use futures_util::future::join_all;
use tributary_chain::trust::PeerName;
use tributary_transport::PeerLink;
use tributary_wire::router::{RouterReply, RouterRequest};
use tributary_wire::{decode, encode};

use crate::Admin;

impl Admin<'_> {
    /// Returns a sentence for each router that has not taken note.
    #[doc(hidden)]
    pub async fn report_gateway(self, name: PeerName, fails: bool) -> Vec<String> {
        self.tell_routers(&RouterRequest::GatewayRuns { name, fails }).await
    }

    /// Returns a sentence for each router that has not taken note.
    #[doc(hidden)]
    pub async fn forget_gateways(self) -> Vec<String> {
        self.tell_routers(&RouterRequest::ForgetGateways).await
    }

    async fn tell_routers(self, request: &RouterRequest) -> Vec<String> {
        let (known, limit) = (self.client.routers().known(), self.client.deadline());
        let mut calls = Vec::new();
        for (address, link) in known.links() {
            calls.push(async move {
                let told = tokio::time::timeout(limit, tell(link, request)).await;
                let why = told.unwrap_or_else(|_| Err("no answer in time".to_owned())).err();
                why.map(|why| format!("the router at {address} was not told: {why}"))
            });
        }
        join_all(calls).await.into_iter().flatten().collect()
    }
}

async fn tell(link: &PeerLink, request: &RouterRequest) -> Result<(), String> {
    // A router of release 0.3 or earlier keeps no gateways, and would log each request.
    if !link.takes_shared_polls().await.map_err(|it| it.to_string())? {
        return Ok(());
    }
    let reply = link.request(encode(request)).await.map_err(|it| it.to_string())?;
    match decode(&reply).map_err(|it| it.to_string())? {
        RouterReply::Noted => Ok(()),
        RouterReply::Error(error) => Err(error.to_string()),
        _ => Err("it has answered another question".to_owned()),
    }
}
