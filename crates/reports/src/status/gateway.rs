//! What is wrong with a gateway. Gateways are in no topology, so the caller names its address.

use std::net::SocketAddr;

use tributary_client::wall_clock;
use tributary_service::status::ProcessStatus;

use super::findings::{Finding, Level, of_certificate, of_process_limits};
use super::{ANSWER_WAIT, http_get_within};

const NAME: &str = "this machine's gateway";

/// All findings are warnings, because the cluster works without its gateways.
pub async fn findings(http: SocketAddr) -> Vec<Finding> {
    let warning = |text| Finding::warning("state gateway", text);
    let status = match http_get_within(http, "status", ANSWER_WAIT).await {
        Ok((_, body)) => serde_json::from_str::<ProcessStatus>(&body)
            .map_err(|_| "what answers there tells no status".to_owned()),
        Err(reason) => Err(reason),
    };
    let status = match status {
        Ok(status) => status,
        Err(reason) => {
            return vec![warning(format!("{NAME} does not answer at {http}: {reason}."))];
        }
    };
    let mut findings: Vec<_> = of_process_limits(NAME, &status.limits).collect();
    if !status.reasons.is_empty() {
        findings.push(warning(format!("{NAME} is not ready: {}.", status.reasons.join("; "))));
    }
    let certificate =
        status.certificate_ends_ms.and_then(|it| of_certificate(NAME, it, wall_clock()));
    findings.extend(certificate.map(|it| Finding { level: Level::Warning, ..it }));
    findings
}
