//! `import`: the steps of [`tributary_import`], with questions, progress and a report.

mod no_journal;
mod run;

pub use run::run;
