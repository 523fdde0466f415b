//! Links: a Markdown link to a file of the repository has an existing target.
//!
//! The part after `#` must be a heading of that page. Web addresses are not checked.
//!
//! The manual ships without the sources, so no link leaves `docs`. Its site has only the pages that
//! the summary lists, and not the summary itself.

use std::collections::BTreeMap;

use super::Finding;
use crate::repository::Repository;

const MANUAL: &str = "docs/";
const SUMMARY: &str = "docs/SUMMARY.md";

pub fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    let pages: BTreeMap<_, _> =
        repository.texts(".md").map(|(path, text)| (path, anchors(text))).collect();
    for (path, text) in repository.texts(".md") {
        for (line, target) in links(text) {
            let (file, anchor) = target.split_once('#').unwrap_or((&target, ""));
            if file.contains("://") || file.starts_with("mailto:") {
                continue;
            }
            let file = if file.is_empty() { Some(path.to_owned()) } else { resolve(path, file) };
            let has_anchor = |file: &str| {
                anchor.is_empty()
                    || pages.get(file).is_none_or(|all| all.iter().any(|it| it == anchor))
            };
            let is_shipped = |file: &str| {
                file.starts_with(MANUAL) && file != SUMMARY && repository.files.contains_key(file)
            };
            let fault = match file.filter(|file| repository.contains(file) && has_anchor(file)) {
                None => "does not exist",
                Some(file) if path.starts_with(MANUAL) && !is_shipped(&file) => {
                    "is not a page of the manual: name it in backticks"
                }
                Some(_) => continue,
            };
            findings.push(Finding::new(path, line, format!("`{target}` {fault}")));
        }
    }
    findings
}

/// The Rust files that a page names in backticks, but that do not exist.
pub fn missing_sources(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in repository.texts(".md") {
        for (line, source) in named_sources(text) {
            let suffix = format!("/{source}");
            if !repository.files.keys().any(|file| file == source || file.ends_with(&suffix)) {
                findings.push(Finding::new(path, line, format!("`{source}` does not exist")));
            }
        }
    }
    findings
}

/// The pages of the manual that its summary leaves out.
pub fn unlisted(repository: &Repository) -> Vec<Finding> {
    let listed: Vec<_> = repository.texts(SUMMARY).flat_map(|(_, text)| links(text)).collect();
    let pages = repository.texts(".md").filter(|(path, _)| *path != SUMMARY);
    let pages = pages.filter_map(|(path, _)| path.strip_prefix(MANUAL));
    let missing = pages.filter(|page| listed.iter().all(|(_, target)| target != page));
    missing.map(|page| Finding::new(SUMMARY, 0, format!("does not list {page}"))).collect()
}

/// The lines outside of blocks of code, each with its number.
fn prose_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The paths of Rust files in backticks. They may leave out leading folders.
fn named_sources(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_plain = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "/-_.".contains(it);
    prose_lines(text)
        .flat_map(|(number, line)| line.split('`').skip(1).step_by(2).map(move |it| (number, it)))
        .filter(move |(_, it)| it.contains('/') && it.ends_with(".rs") && it.chars().all(is_plain))
}

/// Those that GitHub makes of the headings.
fn anchors(text: &str) -> Vec<String> {
    let headings = prose_lines(text)
        .filter_map(|(_, line)| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '));
    let is_kept = |letter: &char| letter.is_alphanumeric() || "-_ ".contains(*letter);
    let mut seen = BTreeMap::new();
    let anchor = |heading: &str| {
        let words: String = heading.to_lowercase().chars().filter(is_kept).collect();
        let before = *seen.entry(words.clone()).and_modify(|count| *count += 1).or_insert(0);
        words.replace(' ', "-") + &if before == 0 { String::new() } else { format!("-{before}") }
    };
    headings.map(anchor).collect()
}

/// Line and target of `[text](target)`, `[text](target "title")` and `[name]: target`, outside of
/// code.
fn links(text: &str) -> Vec<(usize, String)> {
    let mut links = Vec::new();
    for (number, line) in prose_lines(text) {
        // Every second part between backticks is code.
        let prose: String = line.split('`').step_by(2).collect::<Vec<_>>().join("`");
        let inline = prose.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
        let inline = inline.map(|(target, _)| target);
        let reference = prose.strip_prefix('[').and_then(|rest| rest.split_once("]: "));
        let targets = inline.chain(reference.map(|(_, target)| target));
        let targets = targets.filter_map(|target| target.split_whitespace().next());
        links.extend(targets.map(|target| (number, target.to_owned())));
    }
    links
}

/// A link's path from the root; `None` if it leaves the repository.
fn resolve(from: &str, target: &str) -> Option<String> {
    let mut folders: Vec<&str> = from.split('/').collect();
    folders.pop();
    if target.starts_with('/') {
        folders.clear();
    }
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                folders.pop()?;
            }
            name => folders.push(name),
        }
    }
    Some(folders.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    fn check_text(text: &str) -> Vec<String> {
        let files = [
            ("sdk/a.md", text),
            ("sdk/b.md", "# X\n## The `bft` engine's\n## X\n```\n# code\n```"),
            ("deploy/c/d.toml", ""),
        ];
        check(&with_files(&files)).into_iter().map(|finding| finding.message).collect()
    }

    #[test]
    fn links_to_files_folders_places_and_the_web_are_allowed() {
        let text = "# H\n[b](b.md) [b](b.md#x \"t\") [c](../deploy/c/) [h](#h) [w](https://w.org/x)\n\
                    [r]: ../deploy/c/d.toml\n";
        assert!(check_text(text).is_empty());
    }

    #[test]
    fn a_link_to_nothing_is_found() {
        assert_eq!(
            check_text("[b](b.txt) and [c](../c)"),
            ["`b.txt` does not exist", "`../c` does not exist"]
        );
        assert_eq!(check_text("[r]: gone.md"), ["`gone.md` does not exist"]);
    }

    #[test]
    fn a_source_that_has_moved_is_found() {
        let files = [("a.md", "`src/gone.rs`, `src/b.rs`, `src/NAME.rs`"), ("c/src/b.rs", "")];
        let found = missing_sources(&with_files(&files)).into_iter().map(|it| it.message);
        assert_eq!(Vec::from_iter(found), ["`src/gone.rs` does not exist"]);
    }

    #[test]
    fn a_link_to_a_heading_that_the_page_lacks_is_found() {
        assert!(check_text("[b](b.md#the-bft-engines) [b](b.md#x-1)").is_empty());
        assert_eq!(check_text("[b](b.md#code) [b](b.md#x-2) [a](#x)").len(), 3);
    }

    #[test]
    fn a_link_out_of_the_repository_is_found() {
        assert_eq!(check_text("[x](../../other/b.md)").len(), 1);
    }

    #[test]
    fn the_manual_links_only_to_its_own_files_and_lists_every_page() {
        let page = "[b](b/c.md)\n[out](../LICENSE)\n[folder](b)\n[summary](SUMMARY.md)";
        let repository = with_files(&[
            (SUMMARY, "[a](a.md)"),
            ("docs/a.md", page),
            ("docs/b/c.md", ""),
            ("LICENSE", ""),
        ]);
        assert_eq!(check(&repository).iter().map(|it| it.line).collect::<Vec<_>>(), [2, 3, 4]);
        assert_eq!(unlisted(&repository), [Finding::new(SUMMARY, 0, "does not list b/c.md")]);
    }

    #[test]
    fn code_holds_no_links() {
        assert!(check_text("`[b](gone.md)`\n```\n[b](gone.md)\n```\n").is_empty());
    }
}
