//! The verifier, with real processes.
