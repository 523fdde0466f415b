//! Hashes: a page names a release by its number, because a reader cannot order commits.
//!
//! Only the upgrade page maps numbers to commits. Elsewhere, a section with a table may say once at
//! which commit its figures were measured.

use super::Finding;
use crate::repository::Repository;

const UPGRADE_PAGE: &str = "docs/reference/compatibility.md";

type Line<'a> = (usize, &'a str);

pub fn check(repository: &Repository) -> Vec<Finding> {
    let pages = repository.texts(".md").filter(|(path, _)| *path != UPGRADE_PAGE);
    let check_page = |(path, text)| {
        sections(text).into_iter().flat_map(move |section| check_section(path, &section))
    };
    pages.flat_map(check_page).collect()
}

/// The numbered lines from each heading to the next.
fn sections(text: &str) -> Vec<Vec<Line<'_>>> {
    let (mut sections, mut section, mut is_code) = (Vec::new(), Vec::new(), false);
    for (index, line) in text.lines().enumerate() {
        is_code ^= line.trim_start().starts_with("```");
        if line.starts_with('#') && !is_code {
            sections.push(std::mem::take(&mut section));
        }
        section.push((index + 1, line));
    }
    sections.push(section);
    sections
}

fn check_section(path: &str, lines: &[Line<'_>]) -> Vec<Finding> {
    let mut may_name_commit = lines.iter().any(|(_, line)| line.starts_with('|'));
    let (mut findings, mut previous) = (Vec::new(), String::new());
    for (number, line) in lines {
        // A hyphen joins, so that the parts of a UUID are no words.
        let words = line.split(|it: char| !it.is_alphanumeric() && it != '-');
        for word in words.filter(|word| !word.is_empty()).map(str::to_lowercase) {
            let follows_commit = previous == "commit";
            if previous == "first" && word == "release" {
                findings.push(Finding::new(path, *number, "write the number: release 0.1"));
            } else if is_hash(&word, follows_commit) {
                let is_allowed = follows_commit && std::mem::take(&mut may_name_commit);
                let message = format!(
                    "`{word}`: name a release by its number. Only a table of figures says \"at \
                     commit …\", once"
                );
                findings.extend((!is_allowed).then(|| Finding::new(path, *number, message)));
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
    fn hashes_and_the_first_release_are_found_except_on_the_upgrade_page() {
        let text = "Programs of `abc1234`,\nof commit 1234567 and of the first\nrelease.";
        assert_eq!(lines_found("README.md", text), [1, 2, 3]);
        assert!(lines_found(UPGRADE_PAGE, text).is_empty());
    }

    #[test]
    fn each_section_with_a_table_may_name_one_commit() {
        let section = "## Speed\nAt commit abc1234:\n| rate |\n";
        assert!(lines_found("README.md", &section.repeat(2)).is_empty());
        assert_eq!(lines_found("README.md", &format!("{section}and commit def5678")), [4]);
    }

    #[test]
    fn numbers_words_and_ids_are_no_hashes() {
        let text = "5402318 Ed25519 defaced 019b76da-a800-7abc-8def-0123456789ab, first releases";
        assert!(lines_found("README.md", text).is_empty());
    }
}
