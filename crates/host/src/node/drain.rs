//! Whether the node is drained. A file in its data directory says so: only the machine's operator can
//! write there.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tributary_replica::LeadPolicy;
use tributary_service::data_dir::{self, DataDirError};

use crate::node::config::NodeConfig;
use crate::node::rebuild;

pub const CHECK_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct Drain {
    data_dir: PathBuf,
    spreads: bool,
    is_drained: AtomicBool,
}

impl Drain {
    pub fn load(config: &NodeConfig) -> Result<Arc<Self>, DataDirError> {
        let (data_dir, spreads) = (config.data_dir.clone(), config.spread_leaders);
        let drain = Self { data_dir, spreads, is_drained: AtomicBool::new(false) };
        drain.check()?;
        Ok(Arc::new(drain))
    }

    pub fn policy(&self) -> LeadPolicy {
        LeadPolicy { is_drained: self.is_drained.load(Ordering::Relaxed), spreads: self.spreads }
    }

    /// Ends only if the data directory cannot be read, or is to be rebuilt.
    pub async fn follow(self: Arc<Self>) -> Result<(), DataDirError> {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            self.check()?;
            rebuild::check_not_wanted(&self.data_dir)?;
        }
    }

    fn check(&self) -> Result<(), DataDirError> {
        let is_drained = data_dir::is_drained(&self.data_dir)?;
        match (self.is_drained.swap(is_drained, Ordering::Relaxed), is_drained) {
            (false, true) => tracing::info!("this node is drained until `tributary node resume`"),
            (true, false) => tracing::info!("this node is no longer drained"),
            _ => {}
        }
        Ok(())
    }
}
