//! The first page of `--help`: the commands in groups. clap itself can only list them in a row.

use clap::Command;

/// Every listed command is in one group.
pub const GROUPS: [(&str, &[&str]); 13] = [
    (
        "Payments",
        &["pay", "refund", "holds", "splits", "withdrawals", "sign", "payments", "import"],
    ),
    ("Exchange", &["rates", "quote", "dealer"]),
    ("Accounts", &["accounts", "merchants", "names"]),
    ("Audit", &["books", "records", "proofs", "evidence", "warehouse"]),
    (
        "Institutions and access",
        &["institutions", "keys", "assets", "certificates", "api", "people"],
    ),
    ("Beside the ledger", &["database", "index"]),
    ("Run a cluster", &["status", "top", "cluster", "deploy", "run", "node", "backup"]),
    (
        "Change a cluster",
        &["machines", "chain", "validator", "placement", "operations", "rules", "quotas"],
    ),
    ("Compliance", &["policy", "regulators", "orders", "screen", "hits", "alerts"]),
    ("Between institutions", &["clearing", "reserves", "messages"]),
    ("Decide as a consortium", &["charter", "propose", "proposals", "approve"]),
    ("Try and measure", &["demo", "sample", "loadtest"]),
    ("Shell", &["completions"]),
];

/// The commands of `program` that have these names, in that order.
pub fn members<'a>(program: &'a Command, names: &'a [&str]) -> impl Iterator<Item = &'a Command> {
    names.iter().filter_map(|name| program.find_subcommand(name))
}

pub fn in_groups(program: Command) -> Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let width = program.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or_default();
    let mut page = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        page += &format!("\n{header}{title}:{header:#}\n");
        for command in members(&program, names) {
            let (name, about) = (command.get_name(), command.get_about().unwrap_or_default());
            page += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
    }
    page += &format!("\n{header}Options:{header:#}\n{{options}}\n\n");
    page += "`tributary help merchants` lists the verbs of a command, and `tributary help merchants \
             show` explains one.";
    program.help_template(page)
}
