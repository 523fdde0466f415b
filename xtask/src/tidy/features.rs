//! Features: an optional feature lies under `features/NAME`, and only listed core files use one.
//!
//! A crate's `lib.rs` re-exports them, and development tools may use all of them.

use std::collections::BTreeSet;

use super::Finding;
use super::purity::imports;
use crate::repository::Repository;
use crate::source::Source;

const FEATURES: [&str; 7] =
    ["charter", "clearing", "compliance", "exchange", "iso20022", "messages", "records"];
/// Further names under which crates export a feature's modules.
const EXPORTS: &str =
    "alerts governance market payees policies policy quote record regulator resolution screening";
/// Development tools, and crates that belong to one feature.
const EXEMPT: &str =
    "bench/ fuzz/ sim/ xtask/ crates/liar/ crates/testing/ crates/alerts/ crates/screening/";
const LIST: &str = "xtask/feature-users.txt";

pub fn check(repository: &Repository) -> Vec<Finding> {
    let lines = repository.texts(LIST).flat_map(|(_, text)| text.lines());
    let mut listed: BTreeSet<&str> = lines.filter(|line| !line.starts_with('#')).collect();
    let mut findings = Vec::new();
    for source in &repository.sources {
        let path = source.path.as_str();
        if let Some((_, rest)) = path.split_once("/src/features/") {
            if !rest.split(['/', '.']).next().is_some_and(|name| FEATURES.contains(&name)) {
                findings.push(Finding::new(path, 0, format!("is in none of {FEATURES:?}")));
            }
        } else if let Some(line) = first_use(source).filter(|_| is_core(path))
            && !listed.remove(path)
        {
            let message = format!("uses a feature: move that to `features/`, or see {LIST}");
            findings.push(Finding::new(path, line, message));
        }
    }
    let unused = |path| Finding::new(LIST, 0, format!("{path} uses no feature: remove its line"));
    findings.extend(listed.into_iter().map(unused));
    findings
}

fn is_core(path: &str) -> bool {
    path.contains("/src/")
        && !path.ends_with("/lib.rs")
        && !EXEMPT.split(' ').any(|folder| path.starts_with(folder))
}

fn first_use(source: &Source) -> Option<usize> {
    let is_feature = |path: &str| match path.split("::").collect::<Vec<_>>()[..] {
        [_, "features", ..] => true,
        [package, name, ..] if package == "crate" || package.starts_with("tributary_") => {
            FEATURES.into_iter().chain(EXPORTS.split(' ')).any(|it| it == name)
        }
        _ => false,
    };
    let inline = source.tokens.windows(4).filter(|it| it[1].text == ":" && it[2].text == ":");
    let inline = inline.map(|it| (it[0].line, format!("{}::{}", it[0].text, it[3].text)));
    let paths = imports(source).into_iter().chain(inline);
    paths.filter(|(line, path)| !source.is_test(*line) && is_feature(path)).map(|it| it.0).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    #[test]
    fn exactly_the_listed_core_files_use_features() {
        for (path, code, list, findings) in [
            ("a/src/b.rs", "use crate::features::clearing::C;", "", 1),
            ("a/src/b.rs", "use tributary_client::{market::Offer};", "", 1),
            ("a/src/b.rs", "fn f() { crate::features::charter::g() }", "", 1),
            ("a/src/b.rs", "use crate::features::clearing::C;", "a/src/b.rs", 0),
            ("a/src/b.rs", "use crate::c::C;", "a/src/b.rs", 1),
            ("a/src/features/charter/b.rs", "use crate::features::clearing::C;", "", 0),
            ("a/src/features/market.rs", "", "", 1),
        ] {
            let found = check(&with_files(&[(path, code), (LIST, list)]));
            assert_eq!(found.len(), findings, "{path}: {code}");
        }
    }
}
