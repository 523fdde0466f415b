//! The member, with real processes.
