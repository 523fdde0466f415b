//! Keeps the gauges of the institution's own cover and headroom.
//!
//! They are at the gateway, because the other members reach the HTTP ports of routers and nodes.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metrics::gauge;
use tributary_client::{Access, AskError, Balance, Money};

use super::headroom_of;
use crate::api::Api;
use crate::limits::{CLEARING_READ_INTERVAL, OLD_CLEARING_READ_INTERVAL, WAIT_DEFAULT};

/// While the HF chain does not answer, the last values stay. `chain_watch` reports that.
pub async fn run(api: Arc<Api>) -> Infallible {
    loop {
        let mut pause = api.timers.poll_interval(CLEARING_READ_INTERVAL);
        if let Err(error) = read(&api).await {
            tracing::debug!(%error, "cover and headroom were not read");
            if matches!(error, AskError::Refused(_)) {
                pause = OLD_CLEARING_READ_INTERVAL;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

async fn read(api: &Api) -> Result<(), AskError> {
    let client = api.client.with_deadline(WAIT_DEFAULT);
    let schemes = client.clearing().schemes().await?;
    api.has_schemes.store(!schemes.is_empty(), Ordering::Relaxed);
    let Access::Institution(own) = client.access() else { return Ok(()) };
    for scheme in schemes.iter().filter(|it| it.backing.agent().is_some()) {
        let member = headroom_of(&client, scheme.asset.id, own).await?;
        let awaits_wires = client.clearing().awaited_wires(scheme).await?.is_some();
        let labels = [("currency", scheme.asset.code.to_string())];
        let units =
            |minor: Balance| Money::new(minor, &scheme.asset).decimal().parse().unwrap_or(f64::NAN);
        gauge!("tributary_clearing_cover", &labels).set(units(member.level.cover));
        gauge!("tributary_clearing_position", &labels).set(units(member.position));
        gauge!("tributary_clearing_headroom", &labels).set(units(member.level.headroom));
        gauge!("tributary_clearing_headroom_low", &labels)
            .set(u8::from(scheme.is_enforced && member.level.is_low()));
        gauge!("tributary_clearing_awaits_wires", &labels).set(u8::from(awaits_wires));
    }
    Ok(())
}
