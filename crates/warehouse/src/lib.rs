//! The history of a cluster as Parquet files under a chained manifest.
