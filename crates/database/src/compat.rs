//! What exists only for programs and data of earlier releases.

pub(crate) mod name_files;
