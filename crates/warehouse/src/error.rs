//! What can go wrong with a warehouse.

use std::fmt::Display;

use thiserror::Error;
use tributary_objects::ObjectError;
use tributary_types::Hash;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum WarehouseError {
    #[error(transparent)]
    Store(#[from] ObjectError),
    #[error("{0} is no warehouse, or nothing has been written to it yet")]
    Empty(String),
    #[error("the warehouse is of the cluster {found}, and the genesis is of {expected}")]
    OtherCluster { expected: Hash, found: Hash },
    #[error("the warehouse has the rows of {found}, not those of {expected}")]
    OtherScope { expected: String, found: String },
    #[error("the warehouse has format {0}, which only a newer program knows")]
    NewerFormat(u32),
    #[error(
        "another program has written entry {0} of the manifest: run only one for each warehouse"
    )]
    OtherWriter(u64),
    #[error("the warehouse is damaged: {0}")]
    Damaged(#[from] Finding),
    /// A block or proof that was given to the writer does not fit the warehouse.
    #[error("the warehouse refuses {0}")]
    Refused(String),
}

/// Something in a warehouse that its writer did not leave there.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{place}: {problem}")]
pub struct Finding {
    /// An object, a table or a block.
    pub place: String,
    pub problem: String,
}

pub(crate) type Result<T, E = WarehouseError> = std::result::Result<T, E>;

pub(crate) fn damaged(place: impl Display, problem: impl Display) -> WarehouseError {
    Finding { place: place.to_string(), problem: problem.to_string() }.into()
}
