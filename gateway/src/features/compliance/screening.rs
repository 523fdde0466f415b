//! Screens names against sanctions lists.

pub mod subjects;
