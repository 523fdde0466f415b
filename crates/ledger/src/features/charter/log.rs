//! The log of all actions that a chain has executed by resolution. It only grows.

use serde::{Deserialize, Serialize};
use tributary_chain::resolution::AdminAction;
use tributary_types::{Hash, InstitutionId, PaymentId, TimeMs, canonical};

use crate::collections::append_log::{AppendLog, Logged};

pub(crate) type ActLog = AppendLog<Act>;

/// An administrative act.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Act {
    pub time: TimeMs,
    /// The operation that executed it.
    pub operation: PaymentId,
    pub resolution: Hash,
    pub action: AdminAction,
    pub signers: Vec<InstitutionId>,
}
canonical!(Act {
    time: TimeMs,
    operation: PaymentId,
    resolution: Hash,
    action: AdminAction,
    signers: Vec<InstitutionId>,
});

impl Logged for Act {
    const TAG: &'static [u8] = b"";
    type Key = ();

    fn key(&self) {}
}
