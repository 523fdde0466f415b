//! `cargo xtask tidy`: checks the project's own rules for sources.
//!
//! Each rule has a file. It is a function from the repository to its findings, tested with a sample
//! that breaks the rule. Nothing is rewritten. Warnings do not fail the check.

use anyhow::{Result, bail};

use crate::repository::Repository;

mod circles;
mod features;
mod fence;
mod folders;
mod functions;
mod hashes;
mod heads;
mod heavy;
pub mod layers;
mod leftovers;
pub mod links;
mod manifests;
mod purity;
mod sizes;
mod statics;
mod untested;

/// A violation of a rule.
#[derive(Debug, PartialEq)]
pub struct Finding {
    /// From the root of the repository.
    path: String,
    /// Line from 1; 0 for the whole file.
    line: usize,
    message: String,
    is_warning: bool,
}

impl Finding {
    fn new(path: &str, line: usize, message: impl Into<String>) -> Self {
        Self { path: path.into(), line, message: message.into(), is_warning: false }
    }

    fn warning(path: &str, line: usize, message: impl Into<String>) -> Self {
        Self { is_warning: true, ..Self::new(path, line, message) }
    }
}

const RULES: &[fn(&Repository) -> Vec<Finding>] = &[
    unparsed,
    layers::check,
    heavy::check,
    fence::check,
    circles::check,
    features::check,
    folders::check,
    manifests::check,
    untested::check,
    heads::check,
    sizes::check,
    functions::check,
    purity::check,
    statics::check,
    leftovers::check,
    links::check,
    links::unlisted,
    links::missing_sources,
    hashes::check,
];

/// Checks all rules and prints the findings. Fails if one of them is not a warning.
pub fn run() -> Result<()> {
    let repository = Repository::read()?;
    let findings: Vec<Finding> = RULES.iter().flat_map(|rule| rule(&repository)).collect();
    for Finding { path, line, message, is_warning } in &findings {
        let place = if *line == 0 { path.clone() } else { format!("{path}:{line}") };
        println!("{place}: {}{message}", if *is_warning { "warning: " } else { "" });
    }
    let failures = findings.iter().filter(|finding| !finding.is_warning).count();
    if failures > 0 {
        bail!("tidy found {failures} errors");
    }
    crate::reference::check(&repository)
}

fn unparsed(repository: &Repository) -> Vec<Finding> {
    let unparsed = repository.unparsed.iter();
    unparsed.map(|(path, error)| Finding::new(path, 0, format!("is not Rust: {error}"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    #[test]
    fn a_file_that_does_not_parse_is_found() {
        let found = unparsed(&with_files(&[("src/a.rs", "fn {")]));
        assert_eq!(found[0].path, "src/a.rs");
    }
}
