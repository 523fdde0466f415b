//! The page of settings: every key of every configuration file, with its default and meaning.
//!
//! A key is a field of the struct into which serde reads the file. Its meaning is the field's
//! comment, and the file's example is the TOML block in the head of the struct's module.

use anyhow::{Context, Result};
use syn::{Attribute, Field, GenericArgument, Item, ItemStruct, Meta, PathArguments, Type};

use super::items::{NONE, Scope, comment_lines, default_of, description, last_name};
use super::{head, table};
use crate::repository::Repository;

/// Heading, crate root and struct of each configuration file.
const FILES: [(&str, &str, &str); 9] = [
    ("Node", "crates/host/src/lib.rs", "NodeConfig"),
    ("Router", "router/src/lib.rs", "RouterSettings"),
    ("Relay", "relay/src/lib.rs", "RelayConfig"),
    ("Observer", "observer/src/lib.rs", "ObserverConfig"),
    ("Gateway", "gateway/src/lib.rs", "GatewaySettings"),
    ("Client", "crates/client/src/lib.rs", "ClientFile"),
    ("Database", "crates/database/src/lib.rs", "DatabaseFile"),
    ("Topology", "crates/service/src/lib.rs", "Topology"),
    ("Genesis", "crates/ledger/src/lib.rs", "Genesis"),
];

const INTRODUCTION: &str = "\
`tributary cluster up` and `tributary deploy join` write these files for you, but a local cluster has
no gateway file. To change a setting of a node, router, relay, observer or gateway, edit its file and restart
the process. An environment variable overrides the file, and `--set` overrides both:

| where | a key outside of sections | a key in a section |
| --- | --- | --- |
| file | `data_dir = \"/data\"` | `ca = \"ca.pem\"` under `[tls]` |
| environment | `TRIBUTARY__DATA_DIR=/data` | `TRIBUTARY_TLS__CA=ca.pem` |
| command line | `--set data_dir=/data` | `--set tls.ca=ca.pem` |

An unknown key is an error. Relative paths start at the directory of the file. A process logs its
effective settings when it starts, and `--check` checks them without starting it.

In the tables, `tls.ca` is the key `ca` in the section `[tls]`, and `replica[].chain` is the key
`chain` in each entry of the list `replica`. A required key of an optional section is needed only
if the file has that section.

These variables have no key in a file. They are for test environments, and releases before 0.4 ignore them.

| variable | default | meaning |
| --- | --- | --- |
| `TRIBUTARY_PORTS` | `16384-32767` | The range from which a local cluster takes its ports. Give separate ranges to clusters that run at once. |
| `TRIBUTARY_GATEWAY_POLL_MS` | not set | The longest interval, from 50 to 10000, at which a gateway polls policies, clearing, names, backlogs and the health of its database. If it is not set, these polls run every 1 to 10 seconds. |
| `TRIBUTARY_WEBHOOK_RETRY_MS` | `1000` | The backoff after a webhook's first failed attempt, from 50 to 10000. It doubles with each further failure, up to an hour. |
";

type Row = [String; 3];

pub fn page(repository: &Repository) -> Result<String> {
    let mut page = head("Settings", "the comments of the structs that the files are read into");
    page += INTRODUCTION;
    for (heading, path, name) in FILES {
        page += &format!("\n## {heading}\n\n{}", file(Scope::of(repository, path)?, name)?);
    }
    Ok(page)
}

fn file(scope: Scope<'_>, name: &str) -> Result<String> {
    let (scope, root) = section(scope, name)?.with_context(|| format!("{name} is missing"))?;
    let mut text = description(&root.attrs).with_context(|| name.to_owned())? + "\n\n";
    let lines = comment_lines(&scope.source.file.attrs);
    let from_example = lines.iter().map(String::as_str).skip_while(|line| *line != "```toml");
    let example: Vec<_> = from_example.take_while(|line| *line != "```").collect();
    if !example.is_empty() {
        text += &format!("{}\n```\n\n", example.join("\n"));
    }
    Ok(text + &table(["key", "default", "meaning"], &rows(scope, root, "")?))
}

/// The struct of this name, if a file has its fields as keys.
fn section<'a>(scope: Scope<'a>, name: &str) -> Result<Option<(Scope<'a>, &'a ItemStruct)>> {
    let found = scope.find(|item| {
        let Item::Struct(it) = item else { return None };
        let is_section = it.ident == name
            && it.fields.iter().all(|field| field.ident.is_some())
            && option(&it.attrs, "derive", "Deserialize").is_some()
            && option(&it.attrs, "serde", "try_from").is_none();
        is_section.then_some(it)
    });
    found.with_context(|| name.to_owned())
}

fn rows(scope: Scope<'_>, owner: &ItemStruct, prefix: &str) -> Result<Vec<Row>> {
    let mut all = Vec::new();
    for field in owner.fields.iter().filter(|it| option(&it.attrs, "serde", "skip").is_none()) {
        let name = field.ident.as_ref().context("a field without a name")?.to_string();
        let key = option(&field.attrs, "serde", "rename").unwrap_or_else(|| name.clone());
        let key = format!("{prefix}{key}");
        let place = || format!("{}: the setting {key}", scope.source.path);
        let mut meaning = description(&field.attrs).with_context(place)?;
        if let Some(alias) = option(&field.attrs, "serde", "alias") {
            meaning += &format!(" Its older name `{alias}` works too.");
        }
        let (outer, inner) = type_names(&field.ty);
        let nested = section(scope, &inner)?;
        let default = match default(scope, owner, field, nested.is_some()).with_context(place)? {
            Some(value) if value == NONE || value == OPTIONAL => value,
            Some(value) => format!("`{value}`"),
            None => "required".to_owned(),
        };
        all.push([format!("`{key}`"), default, meaning]);
        if let Some((scope, nested)) = nested {
            let prefix = if outer == "Vec" { format!("{key}[].") } else { format!("{key}.") };
            all.extend(rows(scope, nested, &prefix)?);
        }
    }
    Ok(all)
}

const OPTIONAL: &str = "optional";

/// What serde takes if the file lacks the key. `None` if that is an error.
fn default(
    scope: Scope<'_>,
    owner: &ItemStruct,
    field: &Field,
    is_section: bool,
) -> Result<Option<String>> {
    let own = option(&field.attrs, "serde", "default");
    let is_of_owner = option(&owner.attrs, "serde", "default").is_some();
    let (outer, _) = type_names(&field.ty);
    let value = match own.as_deref() {
        None if !is_of_owner && outer != "Option" => return Ok(None),
        _ if is_section => OPTIONAL.to_owned(),
        None if is_of_owner => {
            let name = field.ident.as_ref().map(ToString::to_string).unwrap_or_default();
            let owner = owner.ident.to_string();
            let found = scope.find(|item| default_of(item, Some(&owner), &name))?;
            let (scope, value) = found.context("its struct has no `impl Default`")?;
            scope.value(value)?
        }
        None | Some("") => match outer.as_str() {
            "Option" => NONE,
            "Vec" => "[]",
            "BTreeMap" => "{}",
            "bool" => "false",
            "EngineKind" => "\"raft\"",
            "u8" | "u16" | "u32" | "u64" | "usize" => "0",
            other => anyhow::bail!("the default of {other} is unknown"),
        }
        .to_owned(),
        Some(function) => scope.result_of(function.rsplit("::").next().unwrap_or(function))?,
    };
    Ok(Some(value))
}

/// `Vec` and `Entry` for `Vec<Entry>`, likewise for `Option`. Otherwise the type's name twice.
fn type_names(of: &Type) -> (String, String) {
    let Type::Path(of) = of else { return Default::default() };
    let outer = last_name(&of.path);
    if let Some(PathArguments::AngleBracketed(list)) =
        of.path.segments.last().map(|it| &it.arguments)
        && let Some(GenericArgument::Type(inner)) = list.args.first()
        && (outer == "Vec" || outer == "Option")
    {
        return (outer, type_names(inner).0);
    }
    (outer.clone(), outer)
}

/// The text of `key = "text"` in `#[attribute(…)]`, or an empty one for `key` alone.
fn option(attributes: &[Attribute], attribute: &str, key: &str) -> Option<String> {
    attributes.iter().find_map(|it| {
        let Meta::List(list) = &it.meta else { return None };
        let options = list.path.is_ident(attribute).then(|| list.tokens.to_string())?;
        options.split(',').find_map(|option| {
            let (name, text) = option.split_once('=').unwrap_or((option, ""));
            (name.trim() == key).then(|| text.trim().trim_matches('"').to_owned())
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    const CONFIG: &str = r#"
        /// The file.
        #[derive(Deserialize)]
        struct Config {
            /// Its name.
            ///
            /// Only for [`Config`].
            name: String,
            /// Is it on?
            #[serde(default = "other::yes", alias = "active")]
            on: bool,
            /// Peers.
            #[serde(rename = "peer", default)]
            peers: Vec<Peer>,
            #[serde(skip)]
            cache: u8,
        }"#;
    const OTHER: &str = "
        const fn yes() -> bool { true }
        const MIB: usize = 1 << 20;
        #[derive(Deserialize)]
        #[serde(default)]
        struct Peer {
            /// Bytes.
            bytes: usize,
            /// A quota.
            quota: Option<u32>,
        }
        impl Default for Peer {
            fn default() -> Self { Self { bytes: 2 * MIB, quota: None } }
        }";

    fn generate(config: &str, other: &str) -> Result<String> {
        let repository = with_files(&[("src/config.rs", config), ("src/other.rs", other)]);
        file(Scope::of(&repository, "src/config.rs")?, "Config")
    }

    #[test]
    fn keys_have_the_names_and_defaults_that_serde_gives_them() {
        let expected = "The file.\n\n\
            | key | default | meaning |\n\
            | --- | --- | --- |\n\
            | `name` | required | Its name. |\n\
            | `on` | `true` | Is it on? Its older name `active` works too. |\n\
            | `peer` | optional | Peers. |\n\
            | `peer[].bytes` | `2097152` | Bytes. |\n\
            | `peer[].quota` | not set | A quota. |\n";
        assert_eq!(generate(CONFIG, OTHER).unwrap(), expected);
    }

    #[test]
    fn a_setting_without_a_comment_or_a_constant_default_is_an_error() {
        for other in [OTHER.replace("/// Bytes.", ""), OTHER.replace("2 * MIB", "cores()")] {
            let error = generate(CONFIG, &other).unwrap_err();
            assert_eq!(error.to_string(), "src/other.rs: the setting peer[].bytes");
        }
    }
}
