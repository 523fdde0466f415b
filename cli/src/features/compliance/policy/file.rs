//! `policies check` and `policies publish`: the commands that compile a file.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use serde_json::json;
use tributary_client::compliance::{ComplianceChange, Consequence, PolicyId, Rule};
use tributary_client::{AccountName, Client};
use tributary_reports::policy::{FILE_BYTES_MAX, Mistake, compile_for};
use tributary_reports::{InstitutionNames, word};

use super::name::label;
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, cells, print, quoted};

#[derive(Debug, Args)]
pub struct PublishArguments {
    /// The rules, as TOML.
    file: PathBuf,
    /// The policy's name. By default the file's, without its ending.
    #[arg(long)]
    name: Option<String>,
    /// Publish it as your institution's own policy, which binds only your accounts.
    #[arg(long)]
    own: bool,
}

/// Prints the mistakes, if there are any.
pub async fn compile(client: &Client, path: &Path, format: Format) -> Result<Vec<Rule>> {
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|it| it.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    read.with_context(|| format!("cannot read {}", path.display()))?;
    let mistakes = match std::str::from_utf8(&bytes) {
        Err(error) if bytes.len() <= FILE_BYTES_MAX => {
            let line = bytes[..error.valid_up_to()].split(|it| *it == b'\n').count();
            vec![Mistake { line, text: "the file is not in UTF-8".to_owned() }]
        }
        _ => match compile_for(client, &String::from_utf8_lossy(&bytes)).await? {
            Ok(rules) => return Ok(rules),
            Err(mistakes) => mistakes.0,
        },
    };
    let mut rows = Rows::new(&["line", "mistake"]);
    for Mistake { line, text } in &mistakes {
        tell(&format!("{}:{line}: {text}", path.display()));
        rows.push(cells![line.to_string(), text.as_str()]);
    }
    if format != Format::Table {
        print(format, &rows, &json!({ "mistakes": mistakes }))?;
    }
    bail!("{} has mistakes", path.display())
}

pub async fn check(client: &Client, path: &Path, format: Format) -> Result<()> {
    let (mut rows, mut documents) = (Rows::new(&["rule", "tests", "then"]), Vec::new());
    for Rule { name, tests, then, .. } in &compile(client, path, format).await? {
        rows.push(cells![name.as_str(), word(tests), consequence_word(then)]);
        documents.push(json!({ "name": name, "tests": tests, "then": consequence_word(then) }));
    }
    print(format, &rows, &json!({ "mistakes": [], "rules": documents }))
}

pub async fn publish(
    client: &Client,
    root: &Path,
    arguments: &PublishArguments,
    format: Format,
) -> Result<()> {
    let policy =
        PolicyId { owner: arguments.own.then(|| client.institution()), name: arguments.name()? };
    let rules = compile(client, &arguments.file, format).await?;
    let table = client.compliance().next_version(policy, rules).await?;
    let (version, count) = (table.version, table.rules.len());
    let label = label(policy, &InstitutionNames::read(client).await?);
    let is_new =
        client.compliance().version(policy, version).await?.is_none_or(|it| it.table != table);
    if is_new {
        super::change::apply(client, root, ComplianceChange::Publish(table)).await?;
        let next = quoted(format!("{label}@{version}"));
        tell(&format!("No account has it before `tributary policies release {next}`."));
    } else {
        tell("The newest version has the same rules, so nothing was published.");
    }
    let mut rows = Rows::new(&["policy", "version", "rules"]);
    rows.push(cells![label.as_str(), version.to_string(), count.to_string()]);
    let document = json!({ "policy": label, "version": version, "rules": count, "is_new": is_new });
    print(format, &rows, &document)
}

pub const fn consequence_word(then: &Consequence) -> &'static str {
    match then {
        Consequence::Refuse => "refuse",
        Consequence::Approval(_) => "approval",
        Consequence::Fee(_) => "fee",
    }
}

impl PublishArguments {
    fn name(&self) -> Result<AccountName, WrongUsage> {
        let text = self.name.as_deref().or_else(|| self.file.file_stem()?.to_str());
        let name = text.filter(|it| !it.contains(['/', '@'])).and_then(|it| it.parse().ok());
        let rule = "a policy's name has 1 to 32 printable ASCII characters without blanks, / and @: \
                    give one by --name";
        name.ok_or_else(|| WrongUsage(rule.to_owned()))
    }
}
