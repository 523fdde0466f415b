//! The commands of an operator: set up, watch, change and back up a cluster.

pub(crate) mod backup;
pub(crate) mod certificates;
pub(crate) mod chains;
pub(crate) mod deploy;
pub(crate) mod keys;
mod local_nodes;
pub(crate) mod machines;
pub(crate) mod node;
mod owner;
pub(crate) mod recovery;
pub(crate) mod rules;
pub(crate) mod run;
pub(crate) mod shape;
pub(crate) mod status;
pub(crate) mod support;
pub(crate) mod top;
