//! The values of `--output` that a command's help lists. Every command still parses all of them,
//! because scripts pass the same `--output` to each.

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Arg, ValueEnum as _};

use crate::output::Format::{self, Camt053, Csv, Json, Pacs009, Parquet, Table};

/// The commands whose formats are other than table, JSON and CSV. A noun stands for all its verbs.
const EXCEPTIONS: [(&[Format], &[&str]); 4] = [
    (&[Table, Json, Csv, Camt053, Parquet], &["customers statement", "merchants statement"]),
    (&[Table, Json, Csv, Pacs009], &["clearing close", "clearing release", "clearing windows"]),
    (
        &[Table, Json],
        &[
            "aml-alerts follow",
            "api-keys create",
            "messages check-payee",
            "messages send",
            "team invite",
            "team reset",
        ],
    ),
    (
        &[],
        &[
            "api",
            "api-keys revoke",
            "backup new-key",
            "certificates new-ca",
            "chains birth",
            "chains cancel",
            "cluster down",
            "cluster renew",
            "cluster restart",
            "cluster up",
            "completions",
            "customers erase",
            "database backup",
            "database compact",
            "dealers allow",
            "dealers serve",
            "demo",
            "deploy join",
            "deploy renew",
            "loadtest",
            "merchants erase",
            "messages listen",
            "messages verify",
            "proofs verify",
            "recovery done",
            "run",
            "sample",
            "sign",
            "support-bundle",
            "team remove",
            "team role",
            "team unlock",
            "top",
            "warehouse views",
        ],
    ),
];

/// The option that replaces the global `output` in the command at `path`, if that is an exception.
pub fn option(path: &str, output: &Arg) -> Option<Arg> {
    let (listed, _) = EXCEPTIONS.iter().find(|(_, paths)| paths.contains(&path))?;
    let value = |it: &Format| Some(it.to_possible_value()?.hide(!listed.contains(it)));
    let values = PossibleValuesParser::new(Format::value_variants().iter().filter_map(value));
    let parser = values.try_map(|name| Format::from_str(&name, true));
    Some(output.clone().value_parser(parser).hide(listed.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::Arguments;
    use crate::help::tests::help;

    #[test]
    fn a_command_lists_only_its_own_formats() {
        let usual: (&[Format], &[&str]) = (&[Table, Json, Csv], &["pay", "merchants list"]);
        for (listed, paths) in EXCEPTIONS.into_iter().chain([usual]) {
            for page in paths.iter().copied().map(help) {
                for format in Format::value_variants() {
                    let row = format!("- {}:", format.to_possible_value().unwrap().get_name());
                    assert_eq!(page.contains(&row), listed.contains(format), "{page}");
                }
            }
        }
    }

    #[test]
    fn an_exception_parses_every_spelling_in_every_place() {
        for (line, format) in [
            ("tributary --output camt.053 merchants statement m1", Camt053),
            ("tributary merchants statement m1 --format CAMT", Camt053),
            ("tributary cluster up --output json", Json),
        ] {
            let read = Arguments::read(line.split(' ').map(Into::into).collect());
            assert_eq!(read.unwrap().output, format, "{line}");
        }
    }
}
