//! A router's part of `/readyz` and `/status`.

use std::sync::Arc;
use std::time::Instant;

use tributary_service::keys::DeviceStatus;
use tributary_service::limits::Limit;
use tributary_service::observe::Readiness;
use tributary_service::status::ProcessStatus;
use tributary_transport::{Endpoint, FairLimit};

use crate::failures::FAILURES;
use crate::features::messages::Messages;
use crate::frontend::FrontEndHandler;
use crate::signing_key::KeyWatch;

pub struct StatusSources {
    pub handler: Arc<FrontEndHandler>,
    pub endpoint: Endpoint,
    pub connections: Arc<FairLimit>,
    /// An auditor's router signs nothing.
    pub key: Option<Arc<KeyWatch>>,
}

impl StatusSources {
    fn device(&self) -> Option<DeviceStatus> {
        Some(self.key.as_ref()?.device.as_ref()?.status())
    }

    pub fn complete(&self, status: &mut ProcessStatus) {
        status.detours = self.endpoint.detours();
        status.gateways = self.handler.gateways.heard();
        status.issuers = self.endpoint.issuers();
        status.trust_list = self.endpoint.trust().list().map(|it| it.hash());
        status.anchor = self.endpoint.trust().anchor().map(|it| it.to_string());
        status.trust_serial = self.endpoint.trust().version().map(|it| it.serial);
        status.certificate_ends_ms = Some(self.endpoint.certificate_ends_ms());
        status.signer = self.key.as_ref().map(|key| key.status());
        status.devices.extend(self.device());
        status.limits.push(Limit::CONNECTIONS.of(self.connections.fullest()));
        status.limits.extend(self.handler.admission.limits());
        status.limits.extend(self.handler.messages.as_ref().map(Messages::limit));
        status.findings.extend(FAILURES.finding(Instant::now()));
        let chains = self.handler.queues.borrow().clone();
        for (chain, queues) in chains {
            status.limits.extend(queues.limits().map(|it| it.for_chain(chain)));
            if self.handler.routes.needs(chain) {
                status.reaches.insert(chain, queues.chain().leader().is_some());
                status.findings.extend(queues.chain().waiting.finding(chain, Instant::now()));
            }
        }
    }
}

impl Readiness for StatusSources {
    fn missing(&self) -> Vec<String> {
        let mut reasons = self.handler.missing();
        reasons.extend(self.key.as_ref().and_then(|key| key.status().problem()));
        reasons.extend(self.device().and_then(|it| it.error()).map(|error| error.to_string()));
        reasons
    }
}
