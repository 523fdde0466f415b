//! The fence around Raft: the crate `raft` is known in one private folder of the replica.
//!
//! So another consensus engine can stand beside it. Outside that folder nothing names `raft::`, and
//! inside it nothing that the rest of the replica can reach has a type of that crate. Tests are not
//! exempt. Malachite's crates are likewise named in one folder only.

use std::collections::BTreeSet;

use syn::visit::{self, Visit};
use syn::{Field, ImplItemFn, Item, Visibility};

use super::Finding;
use super::purity::imports;
use crate::repository::Repository;
use crate::source::Source;

const FOLDER: &str = "crates/replica/src/raft";
/// The only file that names the folder, as `crate::raft::`.
const BORDER: &str = "crates/replica/src/engine.rs";
/// The log's entries are stored in the format of `raft`.
const STORED_FORMAT: &str = "crates/storage/src/log.rs";

const MALACHITE_FOLDER: &str = "crates/replica/src/bft/tendermint";

pub fn check(repository: &Repository) -> Vec<Finding> {
    let check_source = |source: &Source| match source.path.as_str() {
        STORED_FORMAT => Vec::new(),
        path if path.starts_with(FOLDER) => check_inside(source),
        _ => check_outside(source),
    };
    let sources = repository.sources.iter();
    sources.clone().flat_map(check_source).chain(sources.flat_map(check_malachite)).collect()
}

fn check_malachite(source: &Source) -> Vec<Finding> {
    let outside = source.tokens.iter().filter(|_| !source.path.starts_with(MALACHITE_FOLDER));
    let found = outside.filter(|token| token.text.starts_with("malachitebft_"));
    let message = format!("Malachite is only for {MALACHITE_FOLDER}");
    found.map(|token| Finding::new(&source.path, token.line, &message)).collect()
}

fn check_outside(source: &Source) -> Vec<Finding> {
    let texts: Vec<&str> = source.tokens.iter().map(|token| token.text.as_str()).collect();
    let is_allowed =
        |at: usize| source.path == BORDER && texts[..at].ends_with(&["crate", ":", ":"]);
    let named = (0..texts.len()).filter(|at| texts[*at..].starts_with(&["raft", ":", ":"]));
    let message = format!("`raft::` is only for {FOLDER}: use what {BORDER} offers");
    let found = named.filter(|at| !is_allowed(*at));
    found.map(|at| Finding::new(&source.path, source.tokens[at].line, &message)).collect()
}

fn check_inside(source: &Source) -> Vec<Finding> {
    let imports = imports(source).into_iter().filter(|(_, path)| path.starts_with("raft::"));
    let imported = imports.filter_map(|(_, path)| Some(path.rsplit("::").next()?.to_owned()));
    let names = imported.chain(["raft".to_owned()]).collect();
    let mut leaks = Leaks { names, is_exposed: false, lines: BTreeSet::new() };
    leaks.visit_file(&source.file);
    let message = "a type of `raft` leaves the folder: make this at most `pub(super)`";
    leaks.lines.into_iter().map(|line| Finding::new(&source.path, line, message)).collect()
}

/// Finds the names of `raft` in fields, signatures and re-exports that are visible outside the
/// folder.
struct Leaks {
    names: BTreeSet<String>,
    /// Whether what is being visited is such a place.
    is_exposed: bool,
    lines: BTreeSet<usize>,
}

impl Leaks {
    fn inspect(&mut self, visibility: &Visibility, visit: impl FnOnce(&mut Self)) {
        self.is_exposed = match visibility {
            Visibility::Public(_) => true,
            Visibility::Restricted(restricted) => !restricted.path.is_ident("super"),
            Visibility::Inherited => false,
        };
        visit(self);
        self.is_exposed = false;
    }
}

impl<'ast> Visit<'ast> for Leaks {
    fn visit_item(&mut self, item: &'ast Item) {
        match item {
            Item::Fn(it) => self.inspect(&it.vis, |this| this.visit_signature(&it.sig)),
            Item::Const(it) => self.inspect(&it.vis, |this| this.visit_type(&it.ty)),
            Item::Type(it) => self.inspect(&it.vis, |this| this.visit_type(&it.ty)),
            Item::Use(it) => self.inspect(&it.vis, |this| this.visit_use_tree(&it.tree)),
            Item::Enum(it) => self.inspect(&it.vis, |this| {
                let fields = it.variants.iter().flat_map(|variant| &variant.fields);
                fields.for_each(|field| this.visit_type(&field.ty));
            }),
            _ => visit::visit_item(self, item),
        }
    }

    fn visit_impl_item_fn(&mut self, function: &'ast ImplItemFn) {
        self.inspect(&function.vis, |this| this.visit_signature(&function.sig));
    }

    fn visit_field(&mut self, field: &'ast Field) {
        self.inspect(&field.vis, |this| this.visit_type(&field.ty));
    }

    fn visit_ident(&mut self, name: &'ast syn::Ident) {
        if self.is_exposed && self.names.contains(&name.to_string()) {
            self.lines.insert(name.span().start().line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    fn found(path: &str, code: &str) -> usize {
        check(&with_files(&[(path, code)])).len()
    }

    #[test]
    fn only_the_folder_and_the_stored_format_name_the_crate() {
        let code = "use raft::eraftpb::Entry;";
        assert_eq!(found("crates/replica/src/raft/log.rs", code), 0);
        assert_eq!(found(STORED_FORMAT, code), 0);
        for path in [BORDER, "crates/replica/src/drive.rs", "crates/replica/tests/it/a.rs"] {
            assert_eq!(found(path, code), 1, "{path}");
        }
        assert_eq!(found("crates/storage/src/a.rs", "fn a() { b!(::raft::C) }"), 1);
        assert_eq!(found("crates/replica/src/a.rs", "/// raft::A\nstruct B { raft: C }"), 0);
    }

    #[test]
    fn only_its_folder_names_malachite() {
        let code = "use malachitebft_core_types::Round;";
        assert_eq!(found("crates/replica/src/bft/tendermint/context.rs", code), 0);
        assert_eq!(found("crates/replica/src/bft/engine.rs", code), 1);
    }

    #[test]
    fn only_the_border_names_the_folder() {
        let code = "use crate::raft::Engine;";
        assert_eq!(found(BORDER, code), 0);
        assert_eq!(found("crates/replica/src/drive.rs", code), 1);
    }

    #[test]
    fn no_type_of_the_crate_is_visible_outside_the_folder() {
        for code in [
            "pub struct Engine { VISIBLE raw: RawNode<Log> }",
            "impl Engine { VISIBLE fn take(&self) -> Vec<Message> { Vec::new() } }",
            "VISIBLE fn start() -> Result<(), raft::Error> { Ok(()) }",
            "VISIBLE enum Work { Send(Message) }",
            "VISIBLE type Entries = Vec<raft::eraftpb::Entry>;",
            "VISIBLE use raft::Ready;",
        ] {
            for (visibility, leaks) in [("", 0), ("pub(super)", 0), ("pub(crate)", 1), ("pub", 1)] {
                let code = code.replace("VISIBLE", visibility);
                let text = format!("use raft::{{RawNode, eraftpb::Message}};\n{code}");
                assert_eq!(found("crates/replica/src/raft/a.rs", &text), leaks, "{code}");
            }
        }
    }
}
