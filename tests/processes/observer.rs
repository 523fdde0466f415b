//! The observer, with real processes.
