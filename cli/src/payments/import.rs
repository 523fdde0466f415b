//! `import`: the steps of [`tributary_import`], with questions, progress and a report.

mod arguments;
mod report;
mod run;

pub use arguments::ImportArguments;
pub use run::{command, run};
