//! Finds structs, constants and functions by name, and reads their comments and values.
//!
//! Paths are not resolved. A name means the item of the same file, or else the only one in the
//! repository. A name or value that cannot be read is an error, so no page shows a guess.

use anyhow::{Context, Result, bail};
use syn::spanned::Spanned;
use syn::{Attribute, BinOp, Block, Expr, ImplItem, Item, Lit, Member, Meta, Path, Stmt, Type};

use crate::repository::Repository;
use crate::source::Source;

/// The sources of a repository, as seen from one of them.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    pub repository: &'a Repository,
    pub source: &'a Source,
}

impl<'a> Scope<'a> {
    pub fn of(repository: &'a Repository, path: &str) -> Result<Self> {
        let source = repository.sources.iter().find(|source| source.path == path);
        Ok(Self { repository, source: source.with_context(|| format!("{path} is missing"))? })
    }

    /// What `pick` takes from an item of this file, or else from the only item elsewhere.
    pub fn find<T>(self, pick: impl Fn(&'a Item) -> Option<T>) -> Result<Option<(Self, T)>> {
        let mut found = Vec::new();
        for source in self.repository.sources.iter().filter(|source| !source.is_test(1)) {
            if let Some(picked) = source.file.items.iter().find_map(&pick) {
                if source.path == self.source.path {
                    return Ok(Some((self, picked)));
                }
                found.push((Self { source, ..self }, picked));
            }
        }
        if let [(one, _), (other, _), ..] = &found[..] {
            bail!("both {} and {} define it", one.source.path, other.source.path);
        }
        Ok(found.pop())
    }

    /// The value of a constant expression, as a configuration file has it.
    pub fn value(self, expression: &Expr) -> Result<String> {
        let number = |it: &Expr| -> Result<u128> { Ok(self.value(it)?.parse()?) };
        match expression {
            Expr::Lit(it) => match &it.lit {
                Lit::Int(number) => Ok(number.base10_digits().to_owned()),
                Lit::Bool(truth) => Ok(truth.value.to_string()),
                Lit::Str(text) => Ok(format!("{:?}", text.value())),
                _ => bail!("a literal is no integer, boolean or string"),
            },
            Expr::Binary(it) if matches!(it.op, BinOp::Shl(_)) => {
                Ok((number(&it.left)? << number(&it.right)?).to_string())
            }
            Expr::Binary(it) if matches!(it.op, BinOp::Mul(_)) => {
                Ok((number(&it.left)? * number(&it.right)?).to_string())
            }
            Expr::Path(it) => self.constant(&it.path),
            Expr::MethodCall(it) if it.method == "into" => self.value(&it.receiver),
            // `other.field`, where `other` is the default of another struct.
            Expr::Field(it) => {
                let Member::Named(field) = &it.member else { bail!("a field has no name") };
                let other = |item| {
                    let value = default_of(item, None, &field.to_string())?;
                    (!matches!(value, Expr::Field(_))).then_some(value)
                };
                let (scope, value) = self.find(other)?.context("no struct has such a default")?;
                scope.value(value)
            }
            _ => bail!("{}:{} is no constant", self.source.path, expression.span().start().line),
        }
    }

    /// The value that a function without parameters returns.
    pub fn result_of(self, function: &str) -> Result<String> {
        let found = self.find(|item| match item {
            Item::Fn(it) if it.sig.ident == function => last_expression(&it.block),
            _ => None,
        })?;
        let (scope, value) = found.with_context(|| format!("there is no function {function}"))?;
        scope.value(value)
    }

    fn constant(self, path: &Path) -> Result<String> {
        let name = last_name(path);
        if name == "None" {
            return Ok(NONE.to_owned());
        }
        if name == "MIN" && path.segments.iter().any(|segment| segment.ident == "NonZero") {
            return Ok("1".to_owned());
        }
        let found = self.find(|item| match item {
            Item::Const(it) if it.ident == name => Some(&*it.expr),
            _ => None,
        })?;
        let (scope, value) = found.with_context(|| format!("there is no constant {name}"))?;
        scope.value(value)
    }
}

/// What [`Scope::value`] says for `None`.
pub const NONE: &str = "not set";

/// The value of a field, if `item` implements `Default` for `owner`, or without one for any struct.
pub fn default_of<'a>(item: &'a Item, owner: Option<&str>, field: &str) -> Option<&'a Expr> {
    let Item::Impl(block) = item else { return None };
    let Type::Path(own) = &*block.self_ty else { return None };
    if owner.is_some_and(|owner| last_name(&own.path) != owner) {
        return None;
    }
    let body = block.items.iter().find_map(|item| match item {
        ImplItem::Fn(it) if it.sig.ident == "default" => last_expression(&it.block),
        _ => None,
    });
    let Expr::Struct(value) = body? else { return None };
    let mut fields = value.fields.iter();
    fields.find(|it| matches!(&it.member, Member::Named(name) if name == field)).map(|it| &it.expr)
}

/// The lines of a documentation comment.
pub fn comment_lines(attributes: &[Attribute]) -> Vec<String> {
    let line = |attribute: &Attribute| {
        let Meta::NameValue(pair) = &attribute.meta else { return None };
        let Expr::Lit(literal) = &pair.value else { return None };
        let Lit::Str(text) = &literal.lit else { return None };
        let text = text.value();
        pair.path.is_ident("doc").then(|| text.strip_prefix(' ').unwrap_or(&text).to_owned())
    };
    attributes.iter().filter_map(line).collect()
}

/// The first paragraph of a documentation comment. Later ones are for readers of the code.
pub fn description(attributes: &[Attribute]) -> Result<String> {
    let lines = comment_lines(attributes).into_iter().take_while(|line| !line.is_empty());
    let text = lines.collect::<Vec<_>>().join(" ");
    if text.is_empty() {
        bail!("it needs a `///` comment that tells users what it means");
    }
    if text.contains("[`") {
        bail!("users read the first paragraph of its comment, so that must not link to Rust items");
    }
    Ok(text)
}

pub fn last_name(path: &Path) -> String {
    path.segments.last().map(|segment| segment.ident.to_string()).unwrap_or_default()
}

fn last_expression(block: &Block) -> Option<&Expr> {
    match block.stmts.last()? {
        Stmt::Expr(expression, None) => Some(expression),
        _ => None,
    }
}
