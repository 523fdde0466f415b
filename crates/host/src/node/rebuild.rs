//! The node's side of `tributary node rebuild`. A node never rebuilds by itself, because one faulty
//! release could then empty all replicas.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_service::data_dir::{self, DataDirError, Origin, rebuild};
use tributary_service::findings::{Cure, Finding};
use tributary_service::observe::Observer;
use tributary_service::shutdown::stop_signal;
use tributary_service::telemetry::MetricsHandle;
use tributary_service::topology::NodeEntry;
use tributary_service::wall_clock;

use crate::error::StartError;
use crate::node::checked::Checked;
use crate::node::drain::CHECK_INTERVAL;
use crate::node::survey::create_data;

/// After this, a node that cannot start ends, so that its data are tried again.
const DAMAGED_WAIT: Duration = Duration::from_secs(600);

/// Replaces the data if that is requested. The replicas then recover as from a lost disk.
pub async fn carry_out(checked: &Checked) -> Result<(), StartError> {
    let directory = &checked.config.data_dir;
    if rebuild::is_wanted(directory, wall_clock())? {
        data_dir::check_cluster(directory, &checked.cluster.hash)?;
        rebuild::set_aside(directory)?;
        create_data(checked, Origin::Replacement).await?;
        rebuild::finish(directory)?;
        tracing::info!("the old data are set aside, and the peers' are fetched");
    }
    Ok(())
}

/// The error ends the process, whose next start carries out the request.
pub fn check_not_wanted(directory: &Path) -> Result<(), DataDirError> {
    if rebuild::is_wanted(directory, wall_clock())? { Err(DataDirError::Rebuilds) } else { Ok(()) }
}

/// Serves only the status of a node whose data are damaged, so that every machine can name the cure.
pub async fn wait(
    node: &NodeEntry,
    directory: &Path,
    damage: &StartError,
    metrics: MetricsHandle,
) -> Result<(), Box<dyn Error>> {
    let finding = finding(&damage.to_string());
    let observer = Observer::bind(node.http).await?.named(&node.role.to_string(), &node.name);
    let observer = observer.with_details(move |status| status.findings.push(finding.clone()));
    let sentence = format!("{damage}: run `tributary node rebuild {}`", node.name);
    tracing::error!("{sentence}");
    let waiting = async {
        let since = Instant::now();
        while since.elapsed() < DAMAGED_WAIT {
            check_not_wanted(directory)?;
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        Err::<(), Box<dyn Error>>(sentence.into())
    };
    let readiness = Arc::new(|| vec!["its data are damaged".to_owned()]);
    tokio::select! {
        served = observer.serve(readiness, Some(metrics)) => served?,
        signal = stop_signal() => signal.map(|name| tracing::info!("{name}: stopping"))?,
        ended = waiting => ended?,
    }
    Ok(())
}

pub fn finding(damage: &str) -> Finding {
    let text = format!("has damaged data that it cannot repair: {damage}.");
    Finding::error("damage", text).with_cure(Cure::Rebuild)
}

/// Says whether the data that were set aside are still needed.
pub fn finding_of_kept(directory: &Path, is_complete: bool) -> Option<Finding> {
    let folders =
        Vec::from_iter(rebuild::kept(directory).iter().map(|it| it.display().to_string()));
    let folders = folders.join(" and ");
    let text = match is_complete {
        true => format!("no longer needs {folders}. Remove them."),
        false => format!("still fetches its data. Keep {folders}, and rebuild no other node."),
    };
    (!folders.is_empty()).then(|| Finding::warning("old data", text))
}
