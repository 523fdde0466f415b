//! The history of a cluster as Parquet files under a chained manifest, in a directory or a bucket.
//!
//! ```text
//! blocks ──▶ rows ──▶ staged files ──▶ entry of the manifest ──▶ the tables' folders
//! ```
//!
//! A [`Writer`] adds to a warehouse, a [`Warehouse`] tells what it has, and [`verify()`] checks it against
//! the genesis. Queries need none of them: any engine that reads Parquet can read a [`Table`]'s folder.
//! Every call blocks. The reasons for the design are in docs/internals/design/observer.md#warehouse.
//!
//! | folder | what it holds |
//! | --- | --- |
//! | `rows/` | how blocks become rows, and rows become blocks again |
//! | `features/` | the rows of exchanges and clearing windows |
//! | `manifest/` | the entries, and the order of writes that keeps the folders true to them |
//! | `writer/` | merging files, closing days, and setting aside what a restore has lost |
//! | `verify/` | the checks |

mod features;
mod table;

mod batch;
mod day;
mod error;
mod format;
mod text;
mod trust;

mod manifest;
mod rows;

mod reader;
mod verify;
mod writer;

#[doc(hidden)]
pub mod fuzzing;
#[cfg(test)]
mod tests;

pub use day::Day;
pub use error::{Finding, WarehouseError};
pub use features::exchange::exchange_ends;
pub use manifest::entry::{Head, Scope};
pub use manifest::state::Summary;
pub use reader::history::{BlockContent, History};
pub use reader::{TableFile, Warehouse};
pub use rows::block::{Completed, completed_payments};
pub use rows::outcomes::Stage;
pub use table::{Column, ColumnKind, Table};
pub use verify::report::Report;
pub use verify::verify;
pub use writer::{Event, Proofs, Writer};
