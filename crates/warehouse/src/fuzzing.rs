//! The parsers of what a store holds, for fuzz targets. No input may make one panic.

use bytes::Bytes;

use crate::batch::Row;
use crate::format::read::FileReader;
use crate::manifest::entry::Entry;
use crate::rows::block::BlockRows;
use crate::rows::deliveries::{Delivered, Received};
use crate::rows::operations::OperationOutcome;
use crate::rows::outcomes::Outcome;
use crate::table::Table;

/// Whether the bytes are a first entry of a manifest.
#[must_use]
pub fn entry(bytes: &[u8]) -> bool {
    Entry::parse(1, bytes).is_ok()
}

/// The number of well-formed rows in a file of the table. The crate `parquet` may panic, which is caught.
#[must_use]
pub fn file(table: Table, bytes: &[u8]) -> usize {
    let Ok(mut reader) = FileReader::open(table, Bytes::copy_from_slice(bytes)) else { return 0 };
    let is_well_formed = |row: &Row<'_>| match table {
        Table::Blocks => BlockRows::parse(*row).is_some(),
        Table::Deliveries => Delivered::parse(*row, &mut Received::new()).is_some(),
        Table::Outcomes => Outcome::parse(*row).is_some(),
        Table::Operations => OperationOutcome::parse(*row).is_some(),
        _ => true,
    };
    let mut count = 0;
    while let Ok(Some(batch)) = reader.next() {
        count += batch.iter().filter(is_well_formed).count();
    }
    count
}
