//! Prints proposals.

use anyhow::Result;
use tributary_client::Client;
use tributary_reports::charter::proposals::{Chains, Listed};
use tributary_reports::charter::{room, words};
use tributary_reports::word;

use crate::admin::shape::CHAIN_WAIT;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

/// Warns of each chain that does not answer, or has little room for the proposals of this member.
pub async fn read_all(client: &Client) -> Result<Chains> {
    let chains = Chains::read_all(client, CHAIN_WAIT).await?;
    for (chain, error) in &chains.left_out {
        tell(&format!("warning: chain {chain} is left out: {error}"));
    }
    for warning in room::warnings(&client.with_deadline(CHAIN_WAIT), &chains).await {
        tell(&format!("warning: {warning}"));
    }
    Ok(chains)
}

pub fn print_all(all: &[Listed<'_>], format: Format) -> Result<()> {
    print(format, &rows(all, format), &all)
}

pub fn print_one(one: &Listed<'_>, format: Format) -> Result<()> {
    let columns = &["proposal", "status", "approvals", "objections", "threshold", "expires"];
    print(format, &rows(std::slice::from_ref(one), format).in_table(columns), one)
}

/// A table has only the first line of the effects.
pub fn summary(effects: &str, format: Format) -> String {
    if format == Format::Table { words::first_line(effects) } else { effects.to_owned() }
}

fn rows(all: &[Listed<'_>], format: Format) -> Rows {
    let mut rows = Rows::new(&[
        "proposal",
        "status",
        "approvals",
        "objections",
        "threshold",
        "expires",
        "effect",
    ]);
    for it in all {
        rows.push(cells![
            it.id.as_str(),
            word(it.status),
            words::list(&it.approvals),
            words::list(&it.objections),
            it.threshold.map(|it| it.to_string()),
            it.expires.as_str(),
            summary(&it.effects.join("\n"), format),
        ]);
    }
    rows.in_table(&["proposal", "status", "approvals", "threshold", "effect"])
}
