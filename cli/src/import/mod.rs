//! `import`: `rows` reads and checks the file, `plan` lists its accounts, `setup` opens them, and
//! `submit` sends the payments under the ids of the `journal`.

pub mod journal;
mod no_journal;
pub mod plan;
mod quoting;
pub mod rows;
mod run;
mod setup;
mod submit;

pub use run::run;
