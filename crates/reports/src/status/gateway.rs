//! What is wrong with a gateway. Gateways are in no topology, so the caller names its address.

use std::net::SocketAddr;

use tributary_client::wall_clock;
use tributary_service::status::ProcessStatus;

use super::findings::{Cure, Finding, Level, of_certificate, of_own, of_process_limits};
use super::{ANSWER_WAIT, http_get_within};

/// Its role, and its name as a process.
pub const GATEWAY: &str = "gateway";
const NAME: &str = "this machine's gateway";
/// As in the alert `TributaryIndexLags`.
const INDEX_LAG_SECONDS_MAX: f64 = 60.0;

/// All findings are warnings, because the cluster works without its gateways.
pub async fn findings(http: SocketAddr) -> Vec<Finding> {
    let (mut findings, metrics) =
        tokio::join!(of_status(http), http_get_within(http, "metrics", ANSWER_WAIT));
    // A gateway that does not answer has its finding already.
    findings.extend(metrics.ok().and_then(|(_, text)| of_database(&text)));
    findings
}

fn of_database(metrics: &str) -> Option<Finding> {
    let gauge = |name: &str| {
        metrics.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(' ')?.parse::<f64>().ok())
    };
    let text = if gauge("tributary_gateway_database_up")? < 1.0 {
        format!("{NAME} cannot use its database: see its log, or `tributary database status`.")
    } else {
        let lag = gauge("tributary_gateway_index_lag_seconds")
            .filter(|it| *it > INDEX_LAG_SECONDS_MAX)?;
        format!("the index of {NAME} is {lag:.0} s behind the ledger.")
    };
    Some(Finding::warning("database", text).with_command("tributary database status"))
}

async fn of_status(http: SocketAddr) -> Vec<Finding> {
    let warning = |text| Finding::warning("state gateway", text);
    let status = match http_get_within(http, "status", ANSWER_WAIT).await {
        Ok((_, body)) => ProcessStatus::parse(body)
            .await
            .ok_or_else(|| "what answers there tells no status".to_owned()),
        Err(reason) => Err(reason),
    };
    let status = match status {
        Ok(status) => status,
        Err(reason) => {
            let silent = warning(format!("{NAME} does not answer at {http}: {reason}."));
            return vec![silent.with_cure(Cure::Restart).on(GATEWAY)];
        }
    };
    let mut findings: Vec<_> = of_process_limits(NAME, &status.limits).collect();
    if !status.reasons.is_empty() {
        findings.push(warning(format!("{NAME} is not ready: {}.", status.reasons.join("; "))));
    }
    let certificate =
        status.certificate_ends_ms.and_then(|it| of_certificate(NAME, it, wall_clock()));
    let others = of_own(GATEWAY, &status).chain(certificate);
    findings.extend(others.map(|it| Finding { level: Level::Warning, ..it }));
    findings
}
