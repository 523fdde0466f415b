//! What exists only for programs and data of earlier releases.

mod funding;
