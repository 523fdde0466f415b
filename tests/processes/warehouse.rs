//! The warehouse, with real processes.
