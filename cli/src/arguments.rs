//! The command line: all subcommands and options.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;
use tributary_client::EngineKind;
use tributary_loadtest::Load;

use crate::api::ApiCommand;
use crate::backup::BackupCommand;
use crate::certificates::CertificatesArguments;
use crate::charter::CharterCommand;
use crate::charter::voting::{BallotArguments, ProposalsCommand, ProposeArguments};
use crate::clearing::ClearingArguments;
use crate::clearing::reserves::ReservesArguments;
use crate::cluster::arguments::{ClusterCommand, engine_parser};
use crate::commands::database::DatabaseCommand;
use crate::commands::evidence::EvidenceCommand;
use crate::commands::merchants::MerchantsCommand;
use crate::commands::pay::PayArguments;
use crate::commands::pay::hold::HoldCommand;
use crate::commands::pay::quote::QuoteArguments;
use crate::commands::pay::refund::RefundArguments;
use crate::commands::pay::split::SplitCommand;
use crate::commands::pay::withdrawal::WithdrawalCommand;
use crate::commands::payment::PaymentArguments;
use crate::commands::rates::RatesArguments;
use crate::commands::registry::{AssetsCommand, InstitutionsCommand};
use crate::commands::rules::RulesCommand;
use crate::commands::shape::ShapeCommand;
use crate::commands::signatures::SignArguments;
use crate::commands::texts::EraseArguments;
use crate::commands::users::AccountsCommand;
use crate::commands::verify::ProofsCommand;
use crate::compliance::alerts::AlertsArguments;
use crate::compliance::hits::HitsCommand;
use crate::compliance::screen::ScreenArguments;
use crate::dealer::DealerCommand;
use crate::deploy::DeployCommand;
use crate::import::ImportArguments;
use crate::index::IndexCommand;
use crate::index::list::ListArguments;
use crate::keys::KeysCommand;
use crate::machines::MachinesCommand;
use crate::messages::MessagesCommand;
use crate::names::display::NamesCommand;
use crate::node::NodeCommand;
use crate::orders::OrdersCommand;
use crate::orders::regulators::RegulatorsCommand;
use crate::output::Format;
use crate::people::PeopleCommand;
use crate::policy::PolicyCommand;
use crate::quotas::QuotasCommand;
use crate::records::RecordsCommand;
use crate::run::Role;
use crate::status::StatusArguments;
use crate::warehouse::WarehouseArguments;
use crate::{help, old_forms};

/// Tributary: payments over parallel chains, settled into one balance.
///
/// Results go to stdout, logs to stderr. Exit code 0: done. 1: refused or
/// failed. 2: wrong usage. 3: the outcome is unknown.
#[derive(Debug, Parser)]
#[command(name = "tributary", bin_name = "tributary")]
#[command(version = env!("TRIBUTARY_VERSION"), propagate_version = true)]
pub struct Arguments {
    /// Directory of the cluster to talk to. On a deployed machine, /etc/tributary by default.
    #[arg(long, global = true, env = "TRIBUTARY_CLUSTER", value_name = "DIR")]
    pub cluster: Option<PathBuf>,

    /// Read from the topology's first observer, or the named one, and not from the validators.
    #[arg(long, global = true, value_name = "NAME", num_args = 0..=1, require_equals = true)]
    pub observer: Option<Option<String>>,

    /// How results are written.
    #[arg(
        long,
        global = true,
        value_enum,
        ignore_case = true,
        alias = "format",
        default_value = "table"
    )]
    pub output: Format,

    #[command(subcommand)]
    pub command: Command,
}

impl Arguments {
    /// The listed commands, from which help, manual pages and completions are made.
    pub fn program() -> clap::Command {
        help::in_groups(Self::command())
    }

    /// Also reads the old forms of commands. The first word is the program's name.
    pub fn read(words: Vec<OsString>) -> Result<Self, clap::Error> {
        let mut program = Self::program();
        let matches = program
            .try_get_matches_from_mut(old_forms::translate(words))
            .map_err(crate::keys::hide_pin)?;
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut program))
    }
}

#[derive(Debug, Subcommand)]
#[expect(clippy::large_enum_variant, reason = "a process has only one")]
pub enum Command {
    #[command(flatten)]
    User(UserCommand),
    /// Run one process of a cluster until a signal stops it.
    #[command(subcommand)]
    Run(Role),
    /// Send payments to a running cluster, and print payments per second and latencies.
    ///
    /// With --rate requests are sent on schedule, and latency counts from the scheduled time.
    /// Without it, a fixed number of requests is under way at any time.
    Loadtest(Load),
}

/// Commands of users and operators. They share their logger and runtime.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Pay from one account to another.
    ///
    /// The accounts decide the kind of payment: user to merchant is a payment, merchant to user a
    /// payout, else a transfer. The name "issuer" is the institution's issuer account, by which
    /// money enters and leaves.
    ///
    /// Exit code 0: paid, or a pending refund or transfer (see --require-final). 1: not paid by
    /// this command. 3: unknown; it may be paid, so retry only with the same --id, --key or
    /// --order.
    ///
    /// A retry with the same --id or --order shows what became of the first submission, however
    /// late it comes. A --key expires after 24 hours, or after --keep-key: then the same command
    /// pays again.
    Pay(PayArguments),
    /// Give back a payment or a part of it.
    ///
    /// The refunds of a payment never exceed it. An exchange goes back by a new quote, at the price
    /// of today. Exit codes are as for `pay`.
    Refund(RefundArguments),
    /// List the prices that the dealers tell now, the best first.
    Rates(RatesArguments),
    /// Get a firm quote for a payment from one currency to another. It moves no money.
    ///
    /// The amounts, the path and the expiry go to stderr, and the quote to stdout. So a script can
    /// run `quote=$(tributary quote ann shop --receive 20.00)`, and then `pay --quote "$quote"`.
    Quote(QuoteArguments),
    /// Register a dealer in currencies, run it, revoke its key, or list all dealers.
    #[command(subcommand)]
    Dealer(DealerCommand),
    /// Reserve a customer's money for a merchant, then capture or release it.
    #[command(subcommand)]
    Holds(HoldCommand),
    /// Show or refund all legs of a split or capture.
    #[command(subcommand)]
    Splits(SplitCommand),
    /// Money that leaves for a bank: request it, mark it as sent, or return it.
    #[command(subcommand)]
    Withdrawals(WithdrawalCommand),
    /// List payments, find out what became of one, or erase its texts.
    #[command(subcommand)]
    Payments(PaymentsCommand),
    /// Import a file of payments. A repeated import leaves out the rows that are paid.
    ///
    /// The journal remembers them. Without it, a row pays again once the cluster has forgotten its
    /// reference: by default after 400 days.
    ///
    /// Exit code 0: every row is paid, or left out by --skip-bad or the map. 1: it is not so.
    Import(ImportArguments),
    /// Show, open, freeze, reopen or close a customer's account, or change its keys.
    #[command(subcommand)]
    Accounts(AccountsCommand),
    /// Add your signature to a payment, an approval, a change of keys or a regulator's order.
    Sign(SignArguments),
    /// List, show, open or change merchants, and write their statements.
    #[command(subcommand)]
    Merchants(MerchantsCommand),
    /// List, set or erase the display names of people and shops.
    #[command(subcommand)]
    Names(NamesCommand),
    /// Compare names with OFAC's sanctions list, and queue the hits for a person to decide.
    ///
    /// Exit code 0: every name was screened, and has no hit or only dismissed ones. 1: it is not so.
    Screen(ScreenArguments),
    /// List the hits of screening, and confirm or dismiss them.
    #[command(subcommand)]
    Hits(HitsCommand),
    /// List and follow the observer's alerts about your accounts, and close them.
    Alerts(AlertsArguments),
    /// Check the books of all chains together. The exit code is 1 if money is missing.
    Books,
    /// Show what institutions owe each other, limit it by their cover, and settle it in windows.
    Clearing(ClearingArguments),
    /// Prove the supply of an asset with one issuer, and set it beside a custodian's statement.
    ///
    /// With a statement, the exit code is 0 only if a custodian has confirmed it and it covers the supply.
    Reserves(ReservesArguments),
    /// Record the fingerprints of documents, and confirm those of other institutions.
    #[command(subcommand)]
    Records(RecordsCommand),
    /// Check the proof of a payment, a balance, a record, a window or a supply.
    #[command(subcommand)]
    Proofs(ProofsCommand),
    /// Ask the whole history in SQL, and verify its files.
    Warehouse(WarehouseArguments),
    /// List the validators that have signed twice, and export the proof of it.
    #[command(subcommand)]
    Evidence(EvidenceCommand),
    /// List the institutions, add one, or change their keys.
    #[command(subcommand, alias = "institution")]
    Institutions(InstitutionsCommand),
    /// Make a signing key, test one, or move one into a device. Needs no cluster.
    #[command(subcommand)]
    Keys(KeysCommand),
    /// List the currencies, or add one.
    #[command(subcommand, alias = "asset")]
    Assets(AssetsCommand),
    /// Issue a certificate for a merchant, auditor or front-end; or revoke one.
    #[command(alias = "certificate")]
    Certificates(CertificatesArguments),
    /// Serve the HTTP API, and manage its keys.
    #[command(subcommand)]
    Api(ApiCommand),
    /// Invite the people who use the pages, set their roles, and read the log of their acts.
    #[command(subcommand)]
    People(PeopleCommand),
    /// Show the institution's database, back it up, or move it to PostgreSQL.
    #[command(subcommand)]
    Database(DatabaseCommand),
    /// Show, update or rebuild the index behind `payments list`.
    #[command(subcommand)]
    Index(IndexCommand),
    /// Show every process and chain, and what is wrong. It takes two seconds at most.
    ///
    /// --cluster is /etc/tributary by default. Exit code 0: there are at most warnings. 1: a chain
    /// does not commit, or a process is not ready or does not answer.
    Status(StatusArguments),
    /// Watch the cluster: load, chains, channels, processes, and what is wrong.
    Top {
        /// Print one screen, and end.
        #[arg(long)]
        once: bool,
    },
    /// Run a whole cluster on this machine, to try and to develop. Not for machines of `deploy`.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Set up a cluster on several machines.
    ///
    /// --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Deploy(DeployCommand),
    /// List the machines; or spread the chains over them, replace or remove one, while payments go on.
    #[command(subcommand)]
    Machines(MachinesCommand),
    /// Drain a node before work on its machine, or resume it.
    ///
    /// --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Node(NodeCommand),
    /// Back up a whole cluster, or restore it.
    ///
    /// --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Backup(BackupCommand),
    #[command(flatten)]
    Shape(ShapeCommand),
    /// Show the rules of every chain, upgrade them, or set their limits.
    #[command(subcommand)]
    Rules(RulesCommand),
    /// Write limits, fees and approvals as rules; try, publish and release them.
    #[command(subcommand)]
    Policy(PolicyCommand),
    /// Appoint, dismiss or list those who may block accounts and seize money.
    #[command(subcommand)]
    Regulators(RegulatorsCommand),
    /// Block an account, seize money or lift a block as a regulator; list and prove the orders.
    #[command(subcommand)]
    Orders(OrdersCommand),
    /// Limit how many payments a second each institution may send.
    #[command(subcommand)]
    Quotas(QuotasCommand),
    /// Send private messages to other institutions, and answer theirs.
    #[command(subcommand)]
    Messages(MessagesCommand),
    /// Adopt a charter, under which no member acts alone; show it, change it, and read its log.
    #[command(subcommand)]
    Charter(CharterCommand),
    /// Propose a command that needs the approval of further members.
    Propose(ProposeArguments),
    /// List and show proposals, object to one, or carry one out.
    Proposals {
        #[command(subcommand)]
        command: Option<ProposalsCommand>,
    },
    /// Sign a proposal with your governing key, and carry it out if it has passed.
    Approve(BallotArguments),
    /// Write the bundled sample payments as CSV to stdout.
    Sample {
        /// Number of payments and refunds.
        #[arg(long, default_value_t = 5_000)]
        payments: u64,
        /// Seed of the generator.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Start a cluster, import the sample, show balances and books.
    Demo {
        /// Stop after the check instead of staying up until Ctrl-C.
        #[arg(long)]
        once: bool,
        /// The consensus of every chain: raft with three validators, or bft with four.
        #[arg(long, default_value_t, value_parser = engine_parser())]
        engine: EngineKind,
    },
    /// Print shell completions.
    Completions {
        /// For which shell.
        shell: Shell,
    },
    /// Write the manual pages to a directory.
    #[command(hide = true)]
    Manual {
        #[arg(required_unless_present = "markdown")]
        directory: Option<PathBuf>,
        /// Print docs/reference/commands.md instead.
        #[arg(long, conflicts_with = "directory")]
        markdown: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum PaymentsCommand {
    /// Show the status of a payment: committed, refused, pending, never executed or not seen.
    Show(PaymentArguments),
    /// List payments and holds of all accounts from the index, newest first.
    List(Box<ListArguments>),
    /// Permanently erase the texts of a payment, or of all payments of a customer or merchant.
    Erase(EraseArguments),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Arguments::program().debug_assert();
    }

    #[test]
    fn every_listed_command_is_in_one_group_of_the_help() {
        let program = Arguments::program();
        let listed = program.get_subcommands().filter(|it| !it.is_hide_set());
        let mut listed: Vec<_> = listed.map(clap::Command::get_name).collect();
        let mut grouped = help::GROUPS.map(|(_, names)| names).concat();
        listed.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, listed);
    }

    /// `ID` stands for a payment's id.
    fn words(line: &str) -> Vec<OsString> {
        let line = line.replace("ID", "019b76da-a800-7000-8000-000000000001");
        ["tributary"].into_iter().chain(line.split(' ')).map(Into::into).collect()
    }

    const OLD_AND_NEW: &[(&str, &str)] = &[
        ("payment ID --proof p --timeout 5", "payments show ID --proof p --timeout 5"),
        ("hold c1 m1 5.00 --for 1h --key k", "holds create c1 m1 5.00 --for 1h --key k"),
        ("capture ID", "holds capture ID"),
        ("capture --require-final ID 2.00", "holds capture ID 2.00 --require-final"),
        ("void ID --customer c1", "holds void ID --customer c1"),
        ("holds c1", "holds list c1"),
        ("account c1 --history", "accounts show c1 --history"),
        ("account open c1 --currency GBP", "accounts open c1 --currency GBP"),
        ("account open --asset GBP c1", "accounts open c1 --currency GBP"),
        ("account open --currency=GBP c1", "accounts open c1 --currency GBP"),
        ("account freeze c1", "accounts freeze c1"),
        ("account unfreeze c1", "accounts reopen c1"),
        ("account reopen c1", "accounts reopen c1"),
        ("account close -- -c1", "accounts close -- -c1"),
        ("merchant m1 --settled --proof p", "merchants show m1 --settled --proof p"),
        ("merchant open m1 --currency GBP", "merchants open m1 --currency GBP"),
        ("merchant float m1 5.00", "merchants float m1 5.00"),
        ("merchants", "merchants list"),
        ("merchants --no-loadtest --settled", "merchants list --settled --no-loadtest"),
        ("merchants --settled --no-loadtest close m1", "merchants close m1"),
        ("statement m1 --from 2026-03-01", "merchants statement m1 --from 2026-03-01"),
        ("names", "names list"),
        ("verify p --genesis g", "proofs verify p --genesis g"),
        ("institutions", "institutions list"),
        ("institution", "institutions list"),
        ("institution keys", "institutions keys"),
        ("assets", "assets list"),
        ("asset", "assets list"),
        ("asset add JPY --scale 0", "assets add JPY --decimals 0"),
        ("certificate revoke c", "certificates revoke c"),
        ("api keys", "api keys list"),
        ("chains", "chain list"),
        ("operations", "operations list"),
        ("rules", "rules show"),
        // Names that look like verbs.
        ("merchant list", "merchants show list"),
        ("merchant show", "merchants show show"),
        ("merchant help", "merchants show help"),
        ("merchant close", "merchants show close"),
        ("merchant close close", "merchants close close"),
        ("merchant close --history 5", "merchants show close --history 5"),
        (
            "merchant open --history --to 2026-03-01",
            "merchants show open --history --to 2026-03-01",
        ),
        ("merchant --settled float", "merchants show float --settled"),
        ("account close", "accounts show close"),
        ("account close --", "accounts show close"),
        ("statement list", "merchants statement list"),
        ("hold create list 5", "holds create create list 5"),
        ("holds list", "holds list list"),
        ("holds capture", "holds list capture"),
        ("holds help", "holds list help"),
        ("holds c1 --", "holds list c1"),
        ("holds -- -c1", "holds list -- -c1"),
        ("holds -- --output", "holds list -- --output"),
        ("verify verify", "proofs verify verify"),
    ];

    #[test]
    fn each_old_form_means_its_new_form_wherever_the_global_options_stand() {
        for (old, new) in OLD_AND_NEW {
            for global in ["--cluster merchant", "--cluster=list", "--output json", "--format csv"]
            {
                // clap alone reads the new form.
                let expected = Arguments::try_parse_from(words(&format!("{global} {new}")));
                let expected = format!("{:?}", expected.unwrap());
                for form in [old, new] {
                    let (first, rest) = form.split_at(form.find(' ').unwrap_or(form.len()));
                    let mut lines =
                        vec![format!("{global} {form}"), format!("{first} {global}{rest}")];
                    if !form.split(' ').any(|word| word == "--") {
                        lines.push(format!("{form} {global}"));
                    }
                    for line in lines {
                        let read = Arguments::read(words(&line));
                        let read = read.unwrap_or_else(|error| panic!("{line}: {error}"));
                        assert_eq!(format!("{read:?}"), expected, "{line}");
                    }
                }
            }
        }
        for form in old_forms::OLD_FORMS {
            let is_sample = |(old, new): &(&str, &str)| {
                format!("{old} ").starts_with(&format!("{} ", form.old))
                    && new.starts_with(form.new)
            };
            assert!(OLD_AND_NEW.iter().any(is_sample), "`{}` has no sample", form.old);
        }
    }

    #[test]
    fn help_and_mistakes_show_the_new_form() {
        for (line, code, usage) in [
            ("merchant --help", 0, "merchants show "),
            ("help merchant", 0, "merchants show "),
            ("merchant open --help", 0, "merchants open "),
            ("merchants --help", 0, "merchants [OPTIONS] <COMMAND>"),
            ("help merchants", 0, "merchants [OPTIONS] <COMMAND>"),
            ("holds -h", 0, "holds [OPTIONS] <COMMAND>"),
            ("holds c1 --help", 0, "holds list "),
            ("holds capture --help", 0, "holds capture "),
            ("help holds void", 0, "holds void "),
            ("holds", 2, "holds [OPTIONS] <COMMAND>"),
            ("merchant", 2, "merchants show "),
            ("account c1 close", 2, "accounts show "),
            ("merchants --settled list", 2, "merchants list "),
        ] {
            let error = Arguments::read(words(line)).unwrap_err();
            assert_eq!(error.exit_code(), code, "{line}");
            let text = error.to_string();
            assert!(text.contains(&format!("Usage: tributary {usage}")), "{line}: {text}");
        }
    }
}
