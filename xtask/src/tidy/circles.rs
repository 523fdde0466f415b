//! Circles: the files of the command line do not import each other in a circle.
//!
//! So each file can be understood from those below it. A file imports another if it has a path into
//! that module, in a `use`, a `pub use` or an expression. `mod name;` and tests do not count.

use std::collections::{BTreeMap, BTreeSet};

use super::Finding;
use crate::repository::Repository;
use crate::source::Source;

const FOLDER: &str = "cli/src/";

/// The names of a path, such as `crate::cluster::up`. For a module, those after `crate`.
type Names<'a> = Vec<&'a str>;
/// For each file, the files that it imports.
type Imports<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

pub fn check(repository: &Repository) -> Vec<Finding> {
    let modules: BTreeMap<Names<'_>, &Source> =
        repository.sources.iter().filter_map(|it| Some((module_of(&it.path)?, it))).collect();
    let imports: Imports<'_> = modules
        .iter()
        .map(|(module, source)| (source.path.as_str(), imported_files(module, &modules)))
        .collect();
    let circles = imports.keys().filter_map(|file| shortest_circle(file, &imports));
    // The first file of a circle reports it.
    let circles = circles.filter(|circle| circle.iter().min() == circle.first());
    let finding = |circle: Vec<&str>| {
        let way = circle[1..].join(", which imports ");
        let message = format!("imports {way}: move what they share to a file below them");
        Finding::new(circle[0], 0, message)
    };
    circles.map(finding).collect()
}

fn module_of(file: &str) -> Option<Names<'_>> {
    let names = file.strip_prefix(FOLDER)?.strip_suffix(".rs")?.split('/');
    Some(names.filter(|name| !matches!(*name, "lib" | "mod")).collect())
}

fn imported_files<'a>(
    own: &Names<'a>,
    modules: &BTreeMap<Names<'a>, &'a Source>,
) -> BTreeSet<&'a str> {
    let source = modules[own];
    let tokens = source.tokens.iter().filter(|token| !source.is_test(token.line));
    let tokens: Vec<&str> = tokens.map(|token| token.text.as_str()).collect();
    let (mut rest, mut paths) = (tokens.as_slice(), Vec::new());
    while !rest.is_empty() {
        rest = read_paths(rest, Vec::new(), &mut paths);
    }
    // After `use crate::cluster;`, a path can begin with `cluster`.
    let mut used: BTreeMap<&str, Names<'_>> = BTreeMap::new();
    let mut files = BTreeSet::new();
    for path in paths {
        let start = used.get(path[0]).map_or(own.as_slice(), |it| &it[..it.len() - 1]);
        let mut module = start.to_vec();
        let is_module = path.iter().all(|name| step(&mut module, name, modules));
        if is_module && let Some(name) = module.last() {
            used.insert(name, module.clone());
        }
        files.extend(modules.get(&module).map(|source| source.path.as_str()));
    }
    files.remove(source.path.as_str());
    files
}

/// Follows one name of a path. `false`, and no change, if it names no module that has a file.
fn step<'a>(module: &mut Names<'a>, name: &'a str, modules: &BTreeMap<Names<'a>, &Source>) -> bool {
    match name {
        "crate" => module.clear(),
        "super" => module.truncate(module.len().saturating_sub(1)),
        "self" => {}
        _ if modules.contains_key(&[module.as_slice(), &[name]].concat()) => module.push(name),
        _ => return false,
    }
    true
}

/// Adds the paths that begin with the first token: one, or several for `a::{b, c}`. Returns the
/// tokens after them.
fn read_paths<'a, 't>(
    tokens: &'t [&'a str],
    mut path: Names<'a>,
    paths: &mut Vec<Names<'a>>,
) -> &'t [&'a str] {
    path.extend(tokens.first());
    match tokens {
        [_, ":", ":", "{", list @ ..] => {
            let mut rest = list;
            loop {
                rest = match rest {
                    [] => return rest,
                    ["}", after @ ..] => return after,
                    [",", after @ ..] | ["as", _, after @ ..] => after,
                    _ => read_paths(rest, path.clone(), paths),
                };
            }
        }
        [_, ":", ":", rest @ ..] => read_paths(rest, path, paths),
        _ => {
            if path.len() > 1 {
                paths.push(path);
            }
            tokens.get(1..).unwrap_or_default()
        }
    }
}

/// The files on the shortest way from `start` back to it, with `start` at both ends.
fn shortest_circle<'a>(start: &'a str, imports: &Imports<'a>) -> Option<Vec<&'a str>> {
    let (mut ways, mut seen) = (vec![vec![start]], BTreeSet::new());
    while !ways.is_empty() {
        for way in std::mem::take(&mut ways) {
            for &next in &imports[way[way.len() - 1]] {
                let longer = [way.as_slice(), &[next]].concat();
                if next == start {
                    return Some(longer);
                }
                if seen.insert(next) {
                    ways.push(longer);
                }
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    /// `lib.rs` imports `a/mod.rs`, which imports `a/b.rs`, which imports `c.rs`.
    fn findings(code_of_c: &str) -> Vec<Finding> {
        check(&with_files(&[
            ("cli/src/lib.rs", "mod a; mod c; mod d; fn main() { a::run() }"),
            ("cli/src/a/mod.rs", "pub mod b; pub use b::run;"),
            ("cli/src/a/b.rs", "use crate::c::C;"),
            ("cli/src/c.rs", code_of_c),
            ("cli/src/d/mod.rs", "pub mod e; pub mod f;"),
            ("cli/src/d/e.rs", "use crate::c::C;"),
            ("cli/src/d/f.rs", "use super::G;"),
        ]))
    }

    #[test]
    fn a_circle_is_found_once_however_the_path_is_written() {
        for code in [
            "use crate::a::run;",
            "use crate::a::{self as other};",
            "use crate::{d::{f::F}, a::b::{B, run}};",
            "use super::*;",
            "fn f() { crate::main() }",
            "fn f() { println!(\"{}\", super::a::b::run::<u8>()) }",
            "use crate::d; fn f() { d::e::run() }",
        ] {
            assert_eq!(findings(code).len(), 1, "{code}");
        }
        let message = "imports cli/src/c.rs, which imports cli/src/a/b.rs: move what they share to a \
                       file below them";
        assert_eq!(findings("use crate::a::b::B;"), [Finding::new("cli/src/a/b.rs", 0, message)]);
    }

    #[test]
    fn declarations_tests_texts_and_other_crates_make_no_circle() {
        for code in [
            "use crate::d::{self, f::F};",
            "#[cfg(test)]\nmod tests {\n use crate::a::run;\n}\n",
            "/// See [`crate::a`].\npub(crate) const C: &str = \"crate::a::run\";",
            "use other::a::b::run;",
        ] {
            assert_eq!(findings(code), [], "{code}");
        }
    }
}
