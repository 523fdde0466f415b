//! Asks the gateway that the cluster's directory configures, if that has an address for its status,
//! and joins its word with that of the routers.

use std::io::ErrorKind;
use std::net::SocketAddr;

use anyhow::Result;
use serde::Deserialize;
use tributary_reports::status::findings::Finding;
use tributary_reports::status::{ANSWER_WAIT, gateway};
use tributary_service::gateways::own_name;

use crate::cluster::layout::Layout;

const FILE: &str = "gateway.toml";

/// The one setting that matters here. The gateway checks the others.
#[derive(Deserialize)]
struct Settings {
    http: Option<SocketAddr>,
}

pub async fn findings(layout: &Layout) -> Vec<Finding> {
    let path = layout.root().join(FILE);
    let settings = match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Vec::new(),
        Err(error) => Err(error.to_string()),
        Ok(text) => toml::from_str::<Settings>(&text).map_err(|it| it.message().to_owned()),
    };
    match settings {
        Ok(Settings { http: Some(http) }) => gateway::findings(http).await,
        Ok(Settings { http: None }) => Vec::new(),
        Err(reason) => {
            let text =
                format!("the gateway is not asked: cannot read {}: {reason}.", path.display());
            vec![Finding::warning("state gateway", text)]
        }
    }
}

/// What routers say of this machine's gateway gets a cure for this machine, unless `own` has that.
pub fn amend(layout: &Layout, own: Vec<Finding>, findings: &mut Vec<Finding>) {
    if layout.root().join(FILE).exists() {
        let name = Some(own_name());
        findings.retain(|it| it.on != name || own.iter().all(|own| own.cure != it.cure));
        for finding in findings.iter_mut().filter(|it| it.on == name) {
            finding.subject = "state gateway".to_owned();
            finding.on = Some(gateway::GATEWAY.to_owned());
        }
    }
    findings.extend(own);
}

/// Around a restore, no gateway on any machine may be started.
pub fn withhold_cures(findings: &mut [Finding]) {
    let of_gateways = findings.iter_mut().filter(|it| it.subject.starts_with("state gateway"));
    of_gateways.for_each(|it| it.cure = None);
}

pub async fn forget(layout: &Layout) -> Result<()> {
    let client = crate::connect::connect(layout.root()).await?.with_deadline(ANSWER_WAIT);
    let problems = client.admin().forget_gateways().await;
    anyhow::ensure!(problems.is_empty(), "{}", problems.join("; "));
    Ok(())
}

#[cfg(test)]
mod tests {
    use tributary_reports::status::findings::Cure;

    use super::*;

    #[test]
    fn the_cure_is_withheld_for_the_gateways_of_other_machines_too() {
        let mut all = ["state gateway", "state gateway 1 b-gateway", "state b-shard"]
            .map(|subject| Finding::warning(subject, String::new()).with_cure(Cure::Restart));
        withhold_cures(&mut all);
        assert_eq!(all.map(|it| it.cure), [None, None, Some(Cure::Restart)]);
    }
}
