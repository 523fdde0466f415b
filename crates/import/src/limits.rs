//! The limits of a file. What is above one of them is refused while it is read.

pub use tributary_csv::{CELL_BYTES_MAX, COLUMNS_MAX, LINES_ABOVE_HEADER_MAX, ROW_BYTES_MAX};

/// Of text, after it is unpacked. With this, a line's number has 32 bits.
pub const FILE_BYTES_MAX: u64 = 4_000_000_000;
/// A workbook is held in memory, and so are its shared texts. Each may have this size.
pub const WORKBOOK_BYTES_MAX: u64 = 256 << 20;
/// Of all sheets of a workbook, unpacked.
pub const SHEETS_BYTES_MAX: u64 = 1 << 30;
pub const MAP_BYTES_MAX: u64 = 1 << 20;
pub const ROWS_MAX: usize = 20_000_000;
pub const BAD_ROWS_MAX: usize = 500_000;
pub const ACCOUNTS_MAX: usize = 4_000_000;
pub const REFERENCE_BYTES_MAX: usize = 128;
pub const DISPLAY_NAME_CHARACTERS_MAX: usize =
    tributary_database::names::DISPLAY_NAME_CHARACTERS_MAX;
/// The largest amount that a chain takes. With [`ROWS_MAX`], no sum overflows.
pub const AMOUNT_MAX: u128 = 1 << 80;

const _: () = assert!(ROWS_MAX * (REFERENCE_BYTES_MAX + 1) < u32::MAX as usize);
