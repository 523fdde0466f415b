//! Puts many bugs into one file, each behind a switch, so that one build serves them all.
//!
//! A function with bugs gets one copy of its body for each, and a variable of the environment
//! chooses the copy. That is impossible in constants, in macros, and where the copies' types differ.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;

use anyhow::Result;
use syn::visit::Visit;
use syn::{Block, ImplItemFn, ItemFn, ReturnType, Signature, TraitItemFn, TypeImplTrait};

use super::bugs::Bug;

/// Its value is the name of the bug that is switched on.
pub const VARIABLE: &str = "TRIBUTARY_BUG";

/// Returns the text with switches, and the names of the bugs that have one.
pub fn put_into<'a>(text: &str, bugs: &[&'a Bug]) -> Result<(String, Vec<&'a str>)> {
    let mut bodies = Bodies::default();
    bodies.visit_file(&syn::parse_file(text)?);
    let mut by_body: BTreeMap<(usize, usize), Vec<&Bug>> = BTreeMap::new();
    for bug in bugs {
        let place = bug.place_in(text)?;
        let body = bodies.0.iter().find(|it| it.start < place.start && place.end < it.end);
        if let Some(body) = body {
            by_body.entry((body.start, body.end)).or_default().push(bug);
        }
    }
    let (mut switched, mut names) = (text.to_owned(), Vec::new());
    // From the end, so that the places of the other bodies stay.
    for ((start, end), bugs) in by_body.into_iter().rev() {
        let (body, here) = (&text[start..end], Vec::from_iter(bugs.iter().map(|it| &it.name[..])));
        let mut arms = String::new();
        for (number, bug) in bugs.iter().enumerate() {
            write!(arms, "Some({number}) => {}, ", bug.put_into(body)?)?;
        }
        let switch = format!(
            "{{ static BUG: std::sync::LazyLock<Option<usize>> = std::sync::LazyLock::new(|| {{ \
             let on = std::env::var({VARIABLE:?}).ok()?; {here:?}.iter().position(|it| *it == on) }}); \
             match *BUG {{ {arms}_ => {body} }} }}"
        );
        switched.replace_range(start..end, &switch);
        names.extend(here);
    }
    Ok((switched, names))
}

/// The bodies that can have a switch, with their braces. None is inside another.
#[derive(Default)]
struct Bodies(Vec<Range<usize>>);

impl Bodies {
    fn add(&mut self, signature: &Signature, body: &Block) {
        if signature.constness.is_none() && !is_opaque(&signature.output) {
            self.0.push(body.brace_token.span.join().byte_range());
        }
    }
}

impl Visit<'_> for Bodies {
    fn visit_item_fn(&mut self, function: &ItemFn) {
        self.add(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        self.add(&function.sig, &function.block);
    }

    fn visit_trait_item_fn(&mut self, function: &TraitItemFn) {
        function.default.iter().for_each(|body| self.add(&function.sig, body));
    }
}

fn is_opaque(output: &ReturnType) -> bool {
    struct Found(bool);
    impl Visit<'_> for Found {
        fn visit_type_impl_trait(&mut self, _: &TypeImplTrait) {
            self.0 = true;
        }
    }
    let mut found = Found(false);
    found.visit_return_type(output);
    found.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_bug_of_a_function_gets_its_copy_and_a_constant_gets_no_switch() {
        let text = "/// ä\nconst A: u8 = 1;\nconst fn b() -> u8 { 2 }\n\
                    fn c() -> impl Copy { 3 }\nimpl D { fn e() -> u8 { 4 + 5 } }";
        let bugs = ["1", "2", "3", "4", "5"].map(|find| Bug::replacing(find, "9"));
        let (switched, names) = put_into(text, &bugs.each_ref()).unwrap();
        assert_eq!(names, ["4", "5"]);
        let arms = "{ Some(0) => { 9 + 5 }, Some(1) => { 4 + 9 }, _ => { 4 + 5 } } } }";
        assert!(switched.ends_with(arms), "{switched}");
        assert!(switched.starts_with(text.split_once("{ 4").unwrap().0), "{switched}");
        syn::parse_file(&switched).unwrap();
    }
}
