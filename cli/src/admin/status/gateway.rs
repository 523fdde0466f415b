//! Asks the gateway that the cluster's directory configures, if that has an address for its status.

use std::io::ErrorKind;
use std::net::SocketAddr;

use serde::Deserialize;
use tributary_reports::status::findings::Finding;
use tributary_reports::status::gateway;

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
