//! Folders: none is a long flat list, and a module with children is `x.rs` beside `x/`.

use std::collections::BTreeMap;

use super::Finding;
use crate::repository::Repository;

const MODULES_MAX: usize = 40;

pub fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut modules: BTreeMap<&str, usize> = BTreeMap::new();
    for (path, _) in repository.texts(".rs").filter(|(path, _)| path.contains("/src/")) {
        let Some((folder, name)) = path.rsplit_once('/') else { continue };
        *modules.entry(folder).or_default() += 1;
        if name == "mod.rs" {
            findings.push(Finding::new(path, 0, format!("rename it to {folder}.rs")));
        }
    }
    for (folder, count) in modules.into_iter().filter(|it| it.1 > MODULES_MAX) {
        let message = format!("has {count} modules, at most {MODULES_MAX}: group them by job");
        findings.push(Finding::new(folder, 0, message));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    #[test]
    fn a_long_folder_and_a_mod_file_are_found() {
        let paths: Vec<_> = (0..=MODULES_MAX).map(|it| format!("a/src/m{it}.rs")).collect();
        let files: Vec<_> = paths.iter().map(|it| (it.as_str(), "")).collect();
        assert_eq!(check(&with_files(&files)).len(), 1);
        assert_eq!(check(&with_files(&files[1..])), []);
        assert_eq!(check(&with_files(&[("a/src/b/mod.rs", "")])).len(), 1);
    }
}
