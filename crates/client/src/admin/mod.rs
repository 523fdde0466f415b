//! Administration: accounts and the registry, and the rules, validators and state of the cluster.

pub(crate) mod blocks;
pub(crate) mod books;
pub(crate) mod chains;
pub(crate) mod channels;
pub(crate) mod clock;
pub(crate) mod opening;
pub(crate) mod operations;
pub(crate) mod rules;
pub(crate) mod shape;
pub(crate) mod validators;
