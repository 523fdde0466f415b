//! The examples at the end of a command's help.

use clap::Command;

/// Each appears in the help of its command, and of that command's noun.
const EXAMPLES: &[&str] = &[
    "demo --once",
    "cluster up --dir ./cluster",
    "cluster down --dir ./cluster",
    "cluster size --tps 50k --accounts 20M --result run.json",
    "status --cluster ./cluster",
    "pay issuer ann 50.00 --idempotency-key deposit-1",
    "pay ann shop 12.00 --idempotency-key order-1",
    "pay ann shop=9.00,platform=1.00 --idempotency-key order-2",
    "refund $ID --idempotency-key refund-1",
    "refund $ID 2.50 --idempotency-key refund-2",
    "payments list --merchant shop --from 2026-03-01",
    "payments list --kind withdrawal --output csv",
    "payments show $ID",
    "holds create ann shop 20.00 --for 2d --idempotency-key booking-1",
    "holds capture $ID 15.00 --idempotency-key capture-1",
    "holds void $ID",
    "holds list ann",
    "holds list --merchant shop --state expired",
    "holds show $ID",
    "transactions create ann --leg fare,ann,dan,10.00 --leg fee,dan,platform,2.00",
    "transactions show $ID",
    "transactions reverse $ID --leg fare,0.50 --idempotency-key detour-1",
    "credit set dan --lender loans --limit 50.00",
    "credit write-off dan 3.00",
    "withdrawals create 5.00 --merchant shop --idempotency-key week-9",
    "withdrawals list",
    "customers open ann --currency GBP",
    "customers list",
    "customers show ann",
    "customers statement ann --from 2026-03-01 --output csv",
    "customers balance ann --at 2026-03-31 --time-zone Europe/Berlin",
    "merchants open shop --currency GBP",
    "merchants list",
    "merchants show shop",
    "merchants statement shop --from 2026-03-01 --output camt.053",
    "merchants balance shop --at 2026-03-31",
    "api serve --listen 127.0.0.1:8080",
    "api-keys create checkout --scopes pay,refund,read",
    "api-keys list",
    "webhooks list",
    "webhooks show wh_5f1c0e7a9b3d2468 --output json",
    "import payments.csv",
    "team invite ann@example.com --role support",
];

/// `path` is the command's full name, such as `holds create`.
pub fn add(command: Command, path: &str) -> Command {
    let is_own = |line: &&str| {
        line.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };
    let own = EXAMPLES.iter().copied().filter(is_own);
    let lines: String = own.flat_map(|line| ["\n  tributary ", line]).collect();
    if lines.is_empty() {
        return command;
    }
    let header = *command.get_styles().get_header();
    command.after_help(format!("{header}Examples:{header:#}{lines}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::Arguments;
    use crate::help::{TOPICS, tests::help};

    #[test]
    fn every_everyday_command_has_examples_that_parse() {
        for name in TOPICS[0].commands {
            assert!(help(name).contains(&format!("Examples:\n  tributary {name} ")), "{name}");
        }
        for line in EXAMPLES {
            let line = line.replace("$ID", "019b76da-a800-7000-8000-000000000001");
            let words = ["tributary"].into_iter().chain(line.split(' '));
            Arguments::program().try_get_matches_from(words).expect(&line);
        }
    }
}
