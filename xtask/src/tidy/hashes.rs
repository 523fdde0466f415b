//! Hashes: a page names a release by its number, because a reader cannot order commits.
//!
//! Only the compatibility page maps numbers to commits.

use super::Finding;
use crate::repository::Repository;

const COMPATIBILITY_PAGE: &str = "docs/reference/compatibility.md";

pub fn check(repository: &Repository) -> Vec<Finding> {
    let pages = repository.texts(".md").filter(|(path, _)| *path != COMPATIBILITY_PAGE);
    pages.flat_map(|(path, text)| check_page(path, text)).collect()
}

fn check_page(path: &str, text: &str) -> Vec<Finding> {
    let (mut findings, mut previous) = (Vec::new(), String::new());
    for (number, line) in (1..).zip(text.lines()) {
        // A hyphen joins, so that the parts of a UUID are no words.
        let words = line.split(|it: char| !it.is_alphanumeric() && it != '-');
        for word in words.filter(|word| !word.is_empty()).map(str::to_lowercase) {
            let follows_commit = previous == "commit";
            if previous == "first" && word == "release" {
                findings.push(Finding::new(path, number, "write the number: release 0.1"));
            } else if is_hash(&word, follows_commit) {
                let message = format!("`{word}`: name a release by its number");
                findings.push(Finding::new(path, number, message));
            }
            previous = word;
        }
    }
    findings
}

/// Without the word "commit", only git's short and full forms count: ids and keys are hexadecimal too.
fn is_hash(word: &str, follows_commit: bool) -> bool {
    let is_mixed = word.contains(char::is_alphabetic) && word.contains(char::is_numeric);
    let has_form = if follows_commit {
        (7..=40).contains(&word.len())
    } else {
        is_mixed && [7, 40].contains(&word.len()) && word != "ed25519"
    };
    has_form && word.chars().all(|it| it.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    fn lines_found(path: &str, text: &str) -> Vec<usize> {
        check(&with_files(&[(path, text)])).iter().map(|finding| finding.line).collect()
    }

    #[test]
    fn hashes_and_the_first_release_are_found_except_on_the_compatibility_page() {
        let text = "Programs of `abc1234`,\nof commit 1234567 and of the first\nrelease.";
        assert_eq!(lines_found("README.md", text), [1, 2, 3]);
        assert!(lines_found(COMPATIBILITY_PAGE, text).is_empty());
    }

    #[test]
    fn numbers_words_and_ids_are_no_hashes() {
        let text = "5402318 Ed25519 defaced 019b76da-a800-7abc-8def-0123456789ab, first releases";
        assert!(lines_found("README.md", text).is_empty());
    }
}
