//! Untested targets: cargo silently ignores the tests of a target with `test = false`, and the examples
//! of one with `doctest = false`. So such a target must have none.

use syn::Item;
use toml::{Table, Value};

use super::Finding;
use crate::repository::Repository;
use crate::source::Source;

/// The languages of code blocks that rustdoc does not compile.
const NOT_RUST: [&str; 6] = ["console", "json", "sh", "sql", "text", "toml"];

pub fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in repository.texts("/Cargo.toml") {
        // The rule for manifests reports one that does not parse.
        let Ok(manifest) = text.parse::<Table>() else { continue };
        let programs = manifest.get("bin").and_then(Value::as_array).into_iter().flatten();
        let library = manifest.get("lib").map(|target| (target, "src/lib.rs"));
        for (target, usual) in programs.map(|target| (target, "src/main.rs")).chain(library) {
            let root = target.get("path").and_then(Value::as_str).unwrap_or(usual);
            for source in sources_of(repository, &path.replace("Cargo.toml", root)) {
                for (key, line) in
                    [("test", first_test(source)), ("doctest", first_example(source))]
                {
                    if let (Some(Value::Boolean(false)), Some(line)) = (target.get(key), line) {
                        let message =
                            format!("this never runs: remove `{key} = false` from {path}");
                        findings.push(Finding::new(&source.path, line, message));
                    }
                }
            }
        }
    }
    findings
}

/// A target's root file, and the files of its modules.
fn sources_of<'a>(repository: &'a Repository, root: &str) -> Vec<&'a Source> {
    let folder = root.rsplit_once('/').map_or("", |it| it.0);
    let mut starts = vec![root.to_owned()];
    for item in repository.sources.iter().filter(|it| it.path == root).flat_map(|it| &it.file.items)
    {
        if let Item::Mod(module) = item {
            starts.extend([".rs", "/"].map(|end| format!("{folder}/{}{end}", module.ident)));
        }
    }
    repository
        .sources
        .iter()
        .filter(|it| starts.iter().any(|start| it.path.starts_with(start)))
        .collect()
}

fn first_test(source: &Source) -> Option<usize> {
    let mut lines = (1..).zip(source.text.lines());
    lines.find(|it| source.is_test(it.0) || it.1.trim().starts_with("#[tokio::test")).map(|it| it.0)
}

/// Finds a fenced or indented block of Rust, or an included page, which may have one.
fn first_example(source: &Source) -> Option<usize> {
    let (mut is_fenced, mut follows_text) = (false, false);
    let index = source.text.lines().map(str::trim).position(|line| {
        let comment = line.strip_prefix("///").or(line.strip_prefix("//!")).unwrap_or_default();
        if let Some(language) = comment.trim().strip_prefix("```") {
            is_fenced = !is_fenced;
            return is_fenced && !NOT_RUST.contains(&language);
        }
        let is_indented = !is_fenced && !follows_text && comment.starts_with("     ");
        follows_text = !comment.is_empty();
        is_indented || (line.starts_with('#') && line.contains("[doc = include_str!"))
    });
    index.map(|index| index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    fn count(manifest: &str, module: &str) -> usize {
        let files =
            [("a/Cargo.toml", manifest), ("a/src/lib.rs", "mod b;"), ("a/src/b/c.rs", module)];
        check(&with_files(&files)).len()
    }

    #[test]
    fn a_test_is_found_only_in_the_target_that_ignores_it() {
        assert_eq!(count("[lib]\ntest = false", "#[test]\nfn f() {}"), 1);
        assert_eq!(count("[[bin]]\ntest = false", "#[test]\nfn f() {}"), 0);
    }

    #[test]
    fn only_rust_is_an_example() {
        let count = |module| count("[lib]\ndoctest = false", module);
        assert_eq!(count("//! ```text\n//!\n//!     a\n//! ```"), 0);
        assert_eq!(count("//! ```\n//! f();\n//! ```"), 1);
        assert_eq!(count("//! A.\n//!\n//!     f();"), 1);
    }
}
