//! A table's rows as a Parquet file. No other folder of this crate names the crate `parquet`.

pub(crate) mod read;
mod schema;
pub(crate) mod write;
