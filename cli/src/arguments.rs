//! The command line: all subcommands and options.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;
use tributary_client::EngineKind;
use tributary_loadtest::Load;

use crate::accounts::credit::CreditCommand;
use crate::accounts::merchants::MerchantsCommand;
use crate::accounts::names::display::NamesCommand;
use crate::accounts::registry::{AssetsCommand, InstitutionsCommand};
use crate::accounts::users::AccountsCommand;
use crate::admin::backup::BackupCommand;
use crate::admin::certificates::CertificatesArguments;
use crate::admin::deploy::DeployCommand;
use crate::admin::keys::KeysCommand;
use crate::admin::machines::MachinesCommand;
use crate::admin::node::NodeCommand;
use crate::admin::recovery::RecoveryCommand;
use crate::admin::rules::RulesCommand;
use crate::admin::run::Role;
use crate::admin::shape::ShapeCommand;
use crate::admin::status::StatusArguments;
use crate::audit::evidence::EvidenceCommand;
use crate::audit::verify::ProofsCommand;
use crate::audit::warehouse::WarehouseArguments;
use crate::cluster::arguments::{ClusterCommand, engine_parser};
use crate::compat::old_forms;
use crate::features::charter::CharterCommand;
use crate::features::charter::voting::{BallotArguments, ProposalsCommand, ProposeArguments};
use crate::features::clearing::ClearingArguments;
use crate::features::clearing::reserves::ReservesArguments;
use crate::features::compliance::alerts::AlertsArguments;
use crate::features::compliance::hits::HitsCommand;
use crate::features::compliance::legal_orders::OrdersCommand;
use crate::features::compliance::legal_orders::regulators::RegulatorsCommand;
use crate::features::compliance::policy::PolicyCommand;
use crate::features::compliance::quotas::QuotasCommand;
use crate::features::compliance::screen::ScreenArguments;
use crate::features::exchange::dealer::DealerCommand;
use crate::features::exchange::quote::QuoteArguments;
use crate::features::exchange::rates::RatesCommand;
use crate::features::messages::MessagesCommand;
use crate::features::records::RecordsCommand;
use crate::gateway::api::ApiCommand;
use crate::gateway::database::DatabaseCommand;
use crate::gateway::index::IndexCommand;
use crate::gateway::index::list::ListArguments;
use crate::gateway::people::PeopleCommand;
use crate::gateway::webhooks::WebhooksCommand;
use crate::help;
use crate::output::Format;
use crate::payments::import::ImportArguments;
use crate::payments::pay::PayArguments;
use crate::payments::pay::hold::HoldCommand;
use crate::payments::pay::refund::RefundArguments;
use crate::payments::pay::split::SplitCommand;
use crate::payments::pay::transaction::TransactionCommand;
use crate::payments::pay::withdrawal::WithdrawalCommand;
use crate::payments::payment::PaymentArguments;
use crate::payments::signatures::SignArguments;
use crate::payments::texts::EraseArguments;

const GLOBAL_HEADING: &str = "Global options";

/// Tributary: a sharded payment settlement cluster.
///
/// Results go to stdout, logs to stderr. Exit code 0: done. 1: refused or
/// failed. 2: wrong usage. 3: the outcome is unknown.
#[derive(Debug, Parser)]
#[command(name = "tributary", bin_name = "tributary")]
#[command(version = env!("TRIBUTARY_VERSION"), propagate_version = true)]
pub struct Arguments {
    /// Directory of the cluster to talk to. On a deployed machine, /etc/tributary by default.
    #[arg(long, global = true, env = "TRIBUTARY_CLUSTER", value_name = "DIR")]
    #[arg(help_heading = GLOBAL_HEADING)]
    pub cluster: Option<PathBuf>,

    /// Read from the topology's first observer, or the named one, and not from the validators.
    #[arg(long, global = true, value_name = "NAME", num_args = 0..=1, require_equals = true)]
    #[arg(help_heading = GLOBAL_HEADING)]
    pub observer: Option<Option<String>>,

    /// How results are written.
    #[arg(
        long,
        global = true,
        value_enum,
        ignore_case = true,
        alias = "format",
        default_value = "table",
        help_heading = GLOBAL_HEADING
    )]
    pub output: Format,

    #[command(subcommand)]
    pub command: Command,
}

impl Arguments {
    /// The listed commands, from which help, manual pages and completions are made.
    pub fn program() -> clap::Command {
        help::complete(Self::command())
    }

    /// Also reads the old forms of commands. The first word is the program's name.
    pub fn read(mut words: Vec<OsString>) -> Result<Self, clap::Error> {
        let mut program = Self::program();
        if let [first, topic] = &old_forms::without_global_options(&words).1[..]
            && first == "help"
            && let Some(page) = help::topic_page(&program, topic)
        {
            program = program.help_template(page);
            words.splice(1.., ["--help".into()]);
        }
        let matches = program
            .try_get_matches_from_mut(old_forms::translate(words))
            .map_err(crate::admin::keys::hide_pin)?;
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
    /// Measure the TPS and latency of a running cluster.
    ///
    /// With --rate requests are sent on schedule, and latency counts from the scheduled time.
    /// Without it, a fixed number of requests is in flight at any time.
    Loadtest(Load),
}

/// Commands of users and operators. They share their logger and runtime.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Pay from one account to another.
    ///
    /// The accounts decide the kind of payment: customer to merchant is a payment, the reverse a
    /// payout, else a transfer. The name "issuer" is the institution's issuer account, by which
    /// money enters and leaves.
    ///
    /// Exit code 0: paid, or a pending refund or transfer (see --require-final). 1: not paid by
    /// this command. 3: unknown; it may be paid, so retry only with the same --id,
    /// --idempotency-key or --order.
    ///
    /// A retry with the same --id or --order shows what became of the first submission, however
    /// late it comes. An --idempotency-key expires after 24 hours, or after --keep-key: then the same
    /// command pays again.
    Pay(PayArguments),
    /// Refund all or part of a payment.
    ///
    /// The refunds of a payment never exceed it. An exchange goes back by a new quote, at the price
    /// of today. Exit codes are as for `pay`.
    Refund(RefundArguments),
    /// List the current exchange rates, best first.
    #[command(subcommand)]
    Rates(RatesCommand),
    /// Get a firm FX quote. It moves no money.
    ///
    /// The amounts, the path and the expiry go to stderr, and the quote to stdout. So a script can
    /// run `quote=$(tributary quote ann shop --receive 20.00)`, and then `pay --quote "$quote"`.
    Quote(QuoteArguments),
    /// Register, run and list FX providers.
    #[command(subcommand, name = "dealers")]
    Dealer(DealerCommand),
    /// Reserve money, then capture or release it.
    #[command(subcommand)]
    Holds(HoldCommand),
    /// List, show or refund the legs of splits and captures.
    #[command(subcommand)]
    Splits(SplitCommand),
    /// Book or reverse several payments, all or none.
    #[command(subcommand)]
    Transactions(TransactionCommand),
    /// Set credit lines, and write off debts.
    #[command(subcommand)]
    Credit(CreditCommand),
    /// Request and track withdrawals to a bank.
    #[command(subcommand)]
    Withdrawals(WithdrawalCommand),
    /// Search payments, show one, or erase its metadata.
    #[command(subcommand)]
    Payments(PaymentsCommand),
    /// Import a file of payments, skipping rows already paid.
    ///
    /// The journal remembers them. Without it, a row pays again once the cluster has forgotten its
    /// reference: by default after 400 days.
    ///
    /// Exit code 0: every row is paid, or left out by --skip-bad or the map. 1: it is not so.
    Import(ImportArguments),
    /// Open and manage customer accounts.
    #[command(subcommand, name = "customers")]
    Accounts(AccountsCommand),
    /// Sign a multisig payment, approval, key change or legal order.
    Sign(SignArguments),
    /// Open and manage merchant accounts.
    #[command(subcommand)]
    Merchants(MerchantsCommand),
    /// List, set or erase the display names of accounts.
    #[command(subcommand)]
    Names(NamesCommand),
    /// Screen names against sanctions lists.
    ///
    /// Exit code 0: every name was screened, and has no hit or only dismissed ones. 1: it is not so.
    Screen(ScreenArguments),
    /// Review the hits of sanctions screening.
    #[command(subcommand, name = "screening-hits")]
    Hits(HitsCommand),
    /// Review anti-money-laundering alerts.
    #[command(name = "aml-alerts")]
    Alerts(AlertsArguments),
    /// Check that the books of all chains balance.
    ///
    /// The exit code is 1 if money is missing.
    Books,
    /// Manage positions, collateral and netting between institutions.
    Clearing(ClearingArguments),
    /// Compare an asset's proved supply with a custodian's statement.
    ///
    /// With a statement, the exit code is 0 only if a custodian has confirmed it and it covers the supply.
    Reserves(ReservesArguments),
    /// Record and confirm the fingerprints of documents.
    #[command(subcommand)]
    Records(RecordsCommand),
    /// Verify the proof of a payment, a balance or another fact.
    #[command(subcommand)]
    Proofs(ProofsCommand),
    /// Query the whole history in SQL, and verify its files.
    Warehouse(WarehouseArguments),
    /// List and prove double signing by validators.
    #[command(subcommand)]
    Evidence(EvidenceCommand),
    /// List the institutions, add one, or change their keys.
    #[command(subcommand, alias = "institution")]
    Institutions(InstitutionsCommand),
    /// Create or test a signing key, or move it into an HSM.
    ///
    /// It needs no cluster.
    #[command(subcommand)]
    Keys(KeysCommand),
    /// List the currencies, or add one.
    #[command(subcommand, alias = "asset")]
    Assets(AssetsCommand),
    /// List, issue or revoke TLS certificates.
    #[command(alias = "certificate")]
    Certificates(CertificatesArguments),
    /// Serve the HTTP API and the dashboard.
    #[command(subcommand)]
    Api(ApiCommand),
    /// Create, list and revoke API keys.
    #[command(subcommand)]
    ApiKeys(crate::gateway::api_keys::KeysCommand),
    /// List webhooks and their delivery status.
    ///
    /// Create and change them over HTTP, at /v1/webhooks. With SQLite, the status is a copy that a
    /// running gateway refreshes every few seconds.
    #[command(subcommand)]
    Webhooks(WebhooksCommand),
    /// Manage the dashboard's team members, and read the audit log.
    #[command(subcommand, name = "team")]
    People(PeopleCommand),
    /// Inspect or back up the database, or move it to PostgreSQL.
    #[command(subcommand)]
    Database(DatabaseCommand),
    /// Show, update or rebuild the index behind `payments list`.
    #[command(subcommand)]
    Index(IndexCommand),
    /// Check the health of every process and chain.
    ///
    /// --cluster is /etc/tributary by default. Exit code 0: there are at most warnings. 1: a chain
    /// does not commit, or a process is not ready or does not answer.
    Status(StatusArguments),
    /// Write a file for support, without keys or personal data.
    ///
    /// It is a ZIP file with the cluster's status, and this machine's settings, metrics and logs.
    /// Nothing is sent anywhere. --cluster is /etc/tributary by default.
    SupportBundle {
        /// The file to create. By default, its name has the time.
        file: Option<PathBuf>,
    },
    /// Watch the cluster's load and health live.
    Top {
        /// Print one screen, and end.
        #[arg(long)]
        once: bool,
    },
    /// Run a local cluster for development, or size a cluster.
    ///
    /// Only `size` is also for the machines of `deploy`.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Set up a cluster on several machines.
    ///
    /// --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Deploy(DeployCommand),
    /// List, rebalance, replace or remove machines.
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
    /// Restore this machine after a disaster, and list open tasks.
    ///
    /// --cluster is /etc/tributary by default.
    #[command(subcommand)]
    Recovery(RecoveryCommand),
    #[command(flatten)]
    Shape(ShapeCommand),
    /// Show or upgrade the protocol version, and set its limits.
    #[command(subcommand)]
    Rules(RulesCommand),
    /// Define, test and release limits, fees and approvals.
    #[command(subcommand, name = "policies")]
    Policy(PolicyCommand),
    /// Manage who may issue legal orders.
    #[command(subcommand)]
    Regulators(RegulatorsCommand),
    /// Block accounts or seize money as a regulator.
    #[command(subcommand, name = "legal-orders")]
    Orders(OrdersCommand),
    /// Set the rate limits of institutions.
    #[command(subcommand)]
    Quotas(QuotasCommand),
    /// Exchange private messages with other institutions.
    #[command(subcommand)]
    Messages(MessagesCommand),
    /// Adopt, show or change the consortium's governance rules.
    #[command(subcommand)]
    Charter(CharterCommand),
    /// Propose a command that other members must approve.
    Propose(ProposeArguments),
    /// List and show proposals, object to one, or carry one out.
    Proposals {
        #[command(subcommand)]
        command: Option<ProposalsCommand>,
    },
    /// Approve a proposal, and carry it out if it has passed.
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
    /// Permanently erase the description and metadata of a payment, or of all of an account.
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
        let mut grouped = help::TOPICS.map(|it| it.commands).concat();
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
        (
            "hold c1 m1 5.00 --for 1h --key k",
            "holds create c1 m1 5.00 --for 1h --idempotency-key k",
        ),
        ("capture ID", "holds capture ID"),
        ("capture --require-final ID 2.00", "holds capture ID 2.00 --require-final"),
        ("void ID --customer c1", "holds void ID --customer c1"),
        ("holds c1", "holds list c1"),
        ("account c1 --history", "customers show c1 --history"),
        ("account open c1 --currency GBP", "customers open c1 --currency GBP"),
        ("account open --asset GBP c1", "customers open c1 --currency GBP"),
        ("account open --currency=GBP c1", "customers open c1 --currency GBP"),
        ("account freeze c1", "customers freeze c1"),
        ("account unfreeze c1", "customers reopen c1"),
        ("account reopen c1", "customers reopen c1"),
        ("account close -- -c1", "customers close -- -c1"),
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
        ("api keys", "api-keys list"),
        ("chains", "chains list"),
        ("accounts show list", "customers show list"),
        ("api keys revoke keys", "api-keys revoke keys"),
        ("chain drain 2", "chains drain 2"),
        ("validator list --chain 1", "validators list --chain 1"),
        ("policy show policy", "policies show policy"),
        ("dealer register fx --key f", "dealers register fx --key-file f"),
        ("orders list", "legal-orders list"),
        ("alerts list", "aml-alerts list"),
        ("hits list", "screening-hits list"),
        ("people log", "team log"),
        ("pay a b 1 --asset GBP", "pay a b 1 --currency GBP"),
        ("payments list --kind redeem", "payments list --kind withdrawal"),
        ("payments list --kind issue", "payments list --kind deposit"),
        ("operations", "operations list"),
        ("rules", "rules show"),
        ("rates", "rates list"),
        ("rates gbp", "rates list GBP"),
        ("rates GBP EUR", "rates show GBP EUR"),
        // Names that look like verbs.
        ("merchant list", "merchants show list"),
        ("merchant show", "merchants show show"),
        ("merchant balance", "merchants show balance"),
        ("merchant help", "merchants show help"),
        ("merchant close", "merchants show close"),
        ("merchant close close", "merchants close close"),
        ("merchant close --history 5", "merchants show close --history 5"),
        (
            "merchant open --history --to 2026-03-01",
            "merchants show open --history --to 2026-03-01",
        ),
        ("merchant --settled float", "merchants show float --settled"),
        ("account close", "customers show close"),
        ("account close --", "customers show close"),
        ("statement list", "merchants statement list"),
        ("hold create list 5", "holds create create list 5"),
        ("holds show", "holds list show"),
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
    fn every_command_and_flag_of_release_0_3_is_accepted() {
        let mut program = Arguments::program();
        program.build();
        for line in include_str!("../tests/commands-0.3.txt").lines() {
            let mut parts = line.split(" --");
            let path = old_forms::translate(words(&format!("help {}", parts.next().unwrap())));
            let command = path[2..].iter().try_fold(&program, |it, name| it.find_subcommand(name));
            let arguments = || command.expect(line).get_arguments();
            let mut flags: Vec<_> = arguments().filter_map(clap::Arg::get_long).collect();
            assert!(!flags.contains(&"key"), "{line}: --key must be a hidden alias");
            flags.extend(arguments().filter_map(clap::Arg::get_all_aliases).flatten());
            assert_eq!(parts.find(|flag| !flags.contains(flag)), None, "{line}");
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
            ("holds show --help", 0, "holds show "),
            ("help api keys create", 0, "api-keys create "),
            ("rates -h", 0, "rates [OPTIONS] <COMMAND>"),
            ("rates GBP EUR USD", 2, "rates list "),
            ("holds -h", 0, "holds [OPTIONS] <COMMAND>"),
            ("holds c1 --help", 0, "holds list "),
            ("holds capture --help", 0, "holds capture "),
            ("help holds void", 0, "holds void "),
            ("holds", 2, "holds [OPTIONS] <COMMAND>"),
            ("merchant", 2, "merchants show "),
            ("account c1 close", 2, "customers show "),
            ("merchants --settled list", 2, "merchants list "),
        ] {
            let error = Arguments::read(words(line)).unwrap_err();
            assert_eq!(error.exit_code(), code, "{line}");
            let text = error.to_string();
            assert!(text.contains(&format!("Usage: tributary {usage}")), "{line}: {text}");
        }
    }
}
