//! What exists only for programs and data of earlier releases.

pub mod released;
