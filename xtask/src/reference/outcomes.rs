//! The page of outcome codes: the ledger's table of codes, and the gateway's table of its own.

use anyhow::{Context, Result, bail};
use syn::parse::{Parse, ParseStream, Parser};
use syn::{Attribute, Expr, Ident, Item, LitInt, LitStr, Token};

use super::items::{Scope, description, last_name};
use super::{head, table};
use crate::repository::Repository;

const OF_LEDGER: &str = "\
A chain gives every payment and operation an outcome code. For example, a customer who pays more than
its balance gets `insufficient_funds`, whose result is `refused`. Codes never change, but later
releases can add some. So let your program act on the result, which
the [Rust SDK guide](../integrate/rust.md#results) explains, and show the code to people.

**Begin a new attempt only after `refused`.** After `not_accepted`, another submission of the same
payment may have been paid, or may still be. After `expired`,
[ask what became of the payment](../integrate/rust.md#ask-what-became-of-a-payment) before you pay again.
[Idempotency and retries](../integrate/idempotency.md) has the rules for HTTP and the command line.

## Outcomes of the ledger

The *debit* account pays, and the *credit* account is paid. The *detail* is a number in the receipt.
The column `rules` has the first [protocol version](compatibility.md#versions-of-the-rules) that
gives the code.

";

const OF_GATEWAY: &str = "
## Problems of the HTTP API

A gateway reports a refusal of the ledger under the code above. The following codes are its own.
`GET /v1/problems` lists both kinds with their HTTP status, and
[HTTP API](../integrate/http-api.md#what-a-status-means) says what to do.

";

pub fn page(repository: &Repository) -> Result<String> {
    let outcomes: Vec<Outcome> = rows(repository, "crates/types/src/lib.rs", "outcome_codes")?;
    let outcomes = outcomes.into_iter().map(Outcome::cells).collect::<Result<Vec<_>>>()?;
    let problems: Vec<Problem> = rows(repository, "gateway/src/problem/catalogue.rs", "codes")?;
    let problems = problems.into_iter().map(Problem::cells).collect::<Result<Vec<_>>>()?;
    Ok(head("Outcome codes", "the tables `outcome_codes!` and `codes!`")
        + OF_LEDGER
        + &table(["code", "result", "rules", "meaning"], &outcomes)
        + OF_GATEWAY
        + &table(["code", "status", "outcome", "meaning"], &problems))
}

/// The rows in the call of a macro. Each ends with a semicolon.
fn rows<T: Parse>(repository: &Repository, path: &str, name: &str) -> Result<Vec<T>> {
    let found = Scope::of(repository, path)?.find(|item| match item {
        Item::Macro(call) if call.mac.path.is_ident(name) => Some(call.mac.tokens.clone()),
        _ => None,
    })?;
    let (_, tokens) = found.with_context(|| format!("`{name}!` is not called"))?;
    let parse = |input: ParseStream<'_>| input.parse_terminated(T::parse, Token![;]);
    let rows = parse.parse2(tokens).with_context(|| format!("a row of `{name}!`"))?;
    Ok(rows.into_iter().collect())
}

/// `IdReused = 40, "id_reused", NotAccepted(Reused), rules 1, "the reason"`, below a comment.
struct Outcome {
    comment: Vec<Attribute>,
    code: LitStr,
    class: Expr,
    rules: LitInt,
}

impl Parse for Outcome {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let comma = || input.parse::<Token![,]>();
        let comment = input.call(Attribute::parse_outer)?;
        let (_name_and_number, _): (Expr, _) = (input.parse()?, comma()?);
        let (code, _, class, _) = (input.parse()?, comma()?, input.parse()?, comma()?);
        let (_word, rules, _): (Ident, _, _) = (input.parse()?, input.parse()?, comma()?);
        let _reason: LitStr = input.parse()?;
        Ok(Self { comment, code, class, rules })
    }
}

impl Outcome {
    fn cells(self) -> Result<[String; 4]> {
        let code = self.code.value();
        let class = match &self.class {
            Expr::Call(with_cause) => &*with_cause.func,
            class => class,
        };
        let Expr::Path(class) = class else { bail!("the outcome {code} has no class") };
        let result = result_of(&last_name(&class.path))?;
        let meaning = description(&self.comment).with_context(|| format!("the outcome {code}"))?;
        Ok([format!("`{code}`"), result, self.rules.to_string(), meaning])
    }
}

/// `NotFound "not_found" 404 NotAccepted "the title"`.
struct Problem {
    code: LitStr,
    status: LitInt,
    class: Ident,
    title: LitStr,
}

impl Parse for Problem {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let _name: Ident = input.parse()?;
        let (code, status) = (input.parse()?, input.parse()?);
        Ok(Self { code, status, class: input.parse()?, title: input.parse()? })
    }
}

impl Problem {
    fn cells(self) -> Result<[String; 4]> {
        let (code, result) = (self.code.value(), result_of(&self.class.to_string())?);
        Ok([format!("`{code}`"), self.status.to_string(), result, self.title.value()])
    }
}

/// The word for a class in the manual and in the output of the programs.
fn result_of(class: &str) -> Result<String> {
    let result = match class {
        "Committed" => "`paid`",
        "Pending" => "`pending`",
        "Held" => "`held`",
        "Voided" => "`voided`",
        "Refused" => "`refused`",
        "NotAccepted" => "`not_accepted`",
        "Unknown" => "`unknown`",
        "Expired" => "ask",
        other => bail!("the manual has no word for the class {other}"),
    };
    Ok(result.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outcome_needs_a_comment() {
        let row = r#"IdReused = 40, "id_reused", NotAccepted(Reused), rules 1, "it was used""#;
        let cells = |text: &str| syn::parse_str::<Outcome>(text).unwrap().cells();
        let described = cells(&format!("/// The id\n/// is taken.\n{row}")).unwrap();
        assert_eq!(described, ["`id_reused`", "`not_accepted`", "1", "The id is taken."]);
        assert_eq!(cells(row).unwrap_err().to_string(), "the outcome id_reused");
    }
}
