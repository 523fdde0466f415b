//! The packs, with real processes.
