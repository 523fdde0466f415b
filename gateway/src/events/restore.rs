//! A restore from a backup, as events, webhooks and problems tell of it.

use serde::Serialize;
use tributary_client::{ChainId, Cut, Epoch};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use crate::events::feed::Cursor;

/// The cluster was restored from a backup. What happened after a cut is lost.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Restore {
    /// The id of the epoch that the restore has begun.
    epoch: String,
    /// The id of the backup.
    backup: String,
    /// In a payment's event, only that of its chain.
    cuts: Vec<RestoreCut>,
}

/// The last block of a chain that a restore has kept.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct RestoreCut {
    #[schema(value_type = u32)]
    chain: ChainId,
    height: u64,
    #[schema(format = DateTime)]
    time: String,
}

/// The event `cluster.restored`. Only webhooks get it.
#[derive(Serialize)]
pub struct RestoreNotice {
    pub id: String,
    pub r#type: &'static str,
    timestamp: String,
    pub cursor: String,
    restore: Restore,
}

impl Restore {
    /// With the cut of one chain, or with `None` of all.
    pub fn of(epoch: &Epoch, only: Option<ChainId>) -> Self {
        let cuts = epoch.restore.cuts.iter().filter(|cut| only.is_none_or(|it| it == cut.chain));
        let shown = |&Cut { chain, height, time }| RestoreCut {
            chain,
            height: height.get(),
            time: iso(time),
        };
        let (id, backup) = (epoch.id().to_string(), epoch.restore.backup.to_string());
        Self { epoch: id, backup, cuts: cuts.map(shown).collect() }
    }
}

impl RestoreNotice {
    pub fn new(epoch: &Epoch, cursor: &Cursor) -> Self {
        Self {
            id: format!("evt_restored_{}", epoch.id()),
            r#type: "cluster.restored",
            timestamp: iso(epoch.began),
            cursor: cursor.to_string(),
            restore: Restore::of(epoch, None),
        }
    }
}
