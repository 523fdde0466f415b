//! Checks proofs from the genesis alone.
