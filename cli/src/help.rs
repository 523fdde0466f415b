//! What clap cannot derive for the help: a first page that fits one screen, a page for each topic,
//! examples, and the output formats of each command.

mod examples;
mod formats;

use clap::{Arg, Command};

/// A group of commands, which `tributary help NAME` lists.
pub struct Topic {
    name: &'static str,
    pub title: &'static str,
    pub commands: &'static [&'static str],
}

/// Every listed command is in one topic. The first page shows the commands of the first topic.
pub const TOPICS: [Topic; 8] = [
    Topic {
        name: "everyday",
        title: "Everyday commands",
        commands: &[
            "demo",
            "pay",
            "refund",
            "payments",
            "holds",
            "withdrawals",
            "customers",
            "merchants",
            "api",
            "api-keys",
            "webhooks",
            "cluster",
            "status",
        ],
    },
    Topic {
        name: "money",
        title: "Transactions, credit, splits, imports, currencies and names",
        commands: &["transactions", "credit", "splits", "import", "assets", "names"],
    },
    Topic {
        name: "reporting",
        title: "Books, SQL and proofs",
        commands: &["books", "warehouse", "proofs"],
    },
    Topic {
        name: "operate",
        title: "Deployment, team members, backups and resharding",
        commands: &[
            "deploy",
            "run",
            "top",
            "support-bundle",
            "team",
            "certificates",
            "keys",
            "backup",
            "recovery",
            "database",
            "index",
            "node",
            "machines",
            "chains",
            "validators",
            "placement",
            "operations",
            "rules",
        ],
    },
    Topic {
        name: "fx",
        title: "Exchange rates, quotes and FX providers",
        commands: &["rates", "quote", "dealers"],
    },
    Topic {
        name: "compliance",
        title: "Policies, multisig, legal orders, sanctions and AML",
        commands: &[
            "policies",
            "sign",
            "legal-orders",
            "regulators",
            "screen",
            "screening-hits",
            "aml-alerts",
        ],
    },
    Topic {
        name: "consortium",
        title: "Institutions, governance, clearing and messaging",
        commands: &[
            "institutions",
            "charter",
            "propose",
            "proposals",
            "approve",
            "clearing",
            "reserves",
            "quotas",
            "messages",
            "records",
            "evidence",
        ],
    },
    Topic {
        name: "tools",
        title: "Load tests, sample data and shell completions",
        commands: &["loadtest", "sample", "completions"],
    },
];

const NAME_WIDTH: usize = "screening-hits".len();
const USAGE: &str = "{usage-heading} {usage}";
const FOOTER: &str = "\
Global options: --cluster DIR, --output table|json|csv, --observer, --version
See `tributary help COMMAND` for details, or `tributary help all`.";

/// The commands of `program` that have these names, in that order.
pub fn members<'a>(program: &'a Command, names: &'a [&str]) -> impl Iterator<Item = &'a Command> {
    names.iter().filter_map(|name| program.find_subcommand(name))
}

/// Adds the first page, and each command's examples and output formats.
pub fn complete(program: Command) -> Command {
    let [everyday, others @ ..] = &TOPICS;
    let topics = others.iter().map(|it| (it.name, it.title.to_owned()));
    let page = format!(
        "{}\n\n{USAGE}\n\n{}{}{FOOTER}",
        program.get_about().unwrap_or_default(),
        commands(&program, everyday),
        section(&program, "More commands, with `tributary help TOPIC`", topics),
    );
    let output = program.get_arguments().find(|it| it.get_id() == "output");
    let output = output.expect("--output is a global option").clone();
    program.help_template(page).mut_subcommands(|it| complete_command(it, "", &output))
}

/// The help template for `tributary help NAME`, if that names a topic or is `all`.
pub fn topic_page(program: &Command, name: &str) -> Option<String> {
    if name == "all" {
        let all: String = TOPICS.iter().map(|it| commands(program, it)).collect();
        return Some(format!("{{about}}\n\n{USAGE}\n\n{all}Global options:\n{{options}}"));
    }
    TOPICS.iter().find(|it| it.name == name).map(|it| commands(program, it) + FOOTER)
}

fn complete_command(command: Command, parent: &str, output: &Arg) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let path = path.trim_start();
    examples::add(command, path)
        .args(formats::option(path, output))
        .mut_subcommands(|it| complete_command(it, path, output))
}

fn commands(program: &Command, topic: &Topic) -> String {
    let rows = members(program, topic.commands)
        .map(|it| (it.get_name(), it.get_about().unwrap_or_default().to_string()));
    section(program, topic.title, rows)
}

fn section<'a>(
    program: &Command,
    title: &str,
    rows: impl Iterator<Item = (&'a str, String)>,
) -> String {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let mut text = format!("{header}{title}:{header:#}\n");
    for (name, summary) in rows {
        text += &format!("  {literal}{name:NAME_WIDTH$}{literal:#}  {summary}\n");
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::Arguments;

    pub fn help(about: &str) -> String {
        let words = ["tributary", "help"].into_iter().chain(about.split_whitespace());
        let page = Arguments::read(words.map(Into::into).collect()).unwrap_err();
        assert_eq!(page.exit_code(), 0, "{page}");
        page.to_string()
    }

    #[test]
    fn the_first_page_and_each_topic_fit_one_screen() {
        for name in TOPICS.iter().map(|it| it.name).chain([""]) {
            assert!(Arguments::program().find_subcommand(name).is_none(), "{name} is a command");
            let page = help(name);
            assert!(page.lines().count() <= 30 && page.lines().all(|it| it.len() <= 80), "{page}");
        }
    }
}
