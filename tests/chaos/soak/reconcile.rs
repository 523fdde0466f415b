//! Compares the shop's answers with everything else that tells of its payments.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::shop::{Answer, CUSTOMERS, Kind, MERCHANTS, Request, Shop, agent, in_parallel, text};
use super::site::{self, Site, WAIT, metric};
use crate::commands::wait_until;

/// Requests that are repeated or read again, spread over the whole load.
const SAMPLES: usize = 500;
/// Differences that an error lists.
const SHOWN_MAX: usize = 5;
/// The backup copies new blocks about once a second.
const BACKUP_LAG_MAX: f64 = 30.0;
/// The gateway deletes old rows with pauses, so that payments can go on.
const EXPIRED_WITHIN: Duration = Duration::from_mins(20);
const EXPIRING_TABLES: [&str; 4] =
    ["payment_texts", "payment_metadata", "reference_texts", "index_payments"];

pub fn balances(site: &Site, shop: &Shop, answers: &[Answer]) -> Result<()> {
    let mut books: BTreeMap<_, i64> = (0..MERCHANTS).map(|it| (format!("m{it}"), 0)).collect();
    for Answer { request, .. } in answers {
        *books.entry(format!("c{}", request.customer)).or_default() += request.gain();
        if request.kind != Kind::Deposit {
            *books.entry(format!("m{}", request.merchant)).or_default() -= request.gain();
        }
    }
    let mut found = Vec::new();
    for row in site.json("merchants list --settled")?.as_array().context("no list")? {
        found.push(format!("{} {}", text(row, "name")?, text(row, "balance")?));
    }
    found.extend(in_parallel(CUSTOMERS, |agent, customer| {
        let row = shop.get(agent, &format!("/v1/customers/c{customer}"))?;
        Ok(Some(format!("c{customer} {}", text(&row, "balance")?)))
    })?);
    compare(books.iter().map(|(name, balance)| format!("{name} {balance}")), found)?;
    site.run("books").map(drop)
}

/// Each answer has exactly one final event, and there is no other.
pub fn webhook(site: &Site, answers: &[Answer]) -> Result<()> {
    let event = |it: &Answer| format!("{} {} {}", it.id, it.request.status(), it.request.amount);
    wait_until("the events arrive", WAIT, || {
        let found: Vec<_> = site.receiver.events().values().cloned().collect();
        compare(answers.iter().map(event), found)
    })
}

/// Each answer that moved money has exactly one movement of a customer, and there is no other.
pub fn warehouse(site: &Site, answers: &[Answer]) -> Result<()> {
    let query = "select id, amount from movements where class = 'user'";
    let moved = || answers.iter().filter(|answer| answer.request.gain() != 0);
    wait_until("the warehouse has the movements", WAIT, || {
        let output =
            site.command().args(["--output", "csv", "warehouse", "sql", query]).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let found = String::from_utf8(output.stdout)?.lines().skip(1).map(Into::into).collect();
        compare(moved().map(|it| format!("{},{}", it.id, it.request.gain())), found)
    })?;
    site.run("warehouse verify --store warehouse --genesis genesis.json").map(drop)
}

/// A key replays its first answer, also after the upgrade, a move, and the end of the refund period.
pub fn retries(shop: &Shop, answers: &[Answer]) -> Result<()> {
    let agent = agent();
    for Answer { request, id, .. } in sample(answers) {
        let reply = shop.send(&agent, request)?;
        ensure!(reply["id"] == *id && reply["replayed"] == true, "{request:?} was {id}: {reply}");
    }
    Ok(())
}

/// Payments can be read with their metadata, also from the archive.
pub fn old_payments(shop: &Shop, answers: &[Answer]) -> Result<()> {
    for Answer { request, id, .. } in sample(answers).filter(|it| it.request.kind == Kind::Pay) {
        let found = shop.get(&agent(), &format!("/v1/payments/{id}"))?;
        let is_same = text(&found, "amount")?.parse() == Ok(request.amount)
            && found["metadata"]["cart"] == request.cart();
        ensure!(is_same, "{request:?} was {id}, which reads as {found}");
    }
    Ok(())
}

/// Every replica has removed old blocks.
pub fn archive(site: &Site) -> Result<()> {
    for node in site.topology().nodes {
        let heights = metric(node.http, "tributary_packs_height", "removed")?;
        let has_removed = heights.len() == node.replicas.len() && !heights.contains(&0.0);
        ensure!(has_removed, "{} has removed blocks up to {heights:?}", node.name);
    }
    Ok(())
}

/// The continuous backup is current, and replays from the genesis.
pub fn backup(site: &Site) -> Result<()> {
    let lag = metric(site.backup_http, "tributary_backup_lag_seconds", "")?;
    ensure!(matches!(lag[..], [lag] if lag <= BACKUP_LAG_MAX), "its lag is {lag:?} s");
    site.run(&site::backup("verify")).map(drop)
}

/// After the leap of the clocks, the keys, holds, refunded sums, texts and indexed events are gone.
/// The balances stay.
pub fn expiry(site: &Site, shop: &Shop, earlier: &[Answer]) -> Result<()> {
    // A chain removes what has expired only in its next blocks.
    let mut answers = earlier.to_vec();
    for old in sample(earlier) {
        let key = format!("later-{}", old.request.key);
        let request = Request { key, kind: Kind::Pay, amount: 100, ..old.request };
        let id = text(&shop.send(&agent(), &request)?, "id")?.to_owned();
        answers.push(Answer { request, id, ..*old });
    }
    // Each new payment has two metadata keys.
    let kept_max = 2 * SAMPLES as u64;
    wait_until("expired data is removed", EXPIRED_WITHIN, || {
        for chain in site.json("rules show")?.as_array().context("no list")? {
            let has_few_keys = chain["keys"].as_u64().is_some_and(|keys| keys <= kept_max);
            ensure!(has_few_keys && chain["holds"] == 0 && chain["refunded"] == 0, "{chain}");
        }
        for table in EXPIRING_TABLES {
            let rows = format!("SELECT count(*) FROM (SELECT FROM {table} LIMIT 10000) AS rows");
            let rows: u64 = site.postgres.query(&rows).parse()?;
            ensure!(rows <= kept_max, "{table} has at least {rows} rows");
        }
        Ok(())
    })?;
    balances(site, shop, &answers)
}

fn sample(answers: &[Answer]) -> impl Iterator<Item = &Answer> {
    answers.iter().step_by(answers.len().div_ceil(SAMPLES).max(1))
}

/// Fails unless both have the same lines equally often, in any order.
fn compare(expected: impl Iterator<Item = String>, found: Vec<String>) -> Result<()> {
    let mut surplus: BTreeMap<String, i64> = BTreeMap::new();
    expected.for_each(|line| *surplus.entry(line).or_default() -= 1);
    found.into_iter().for_each(|line| *surplus.entry(line).or_default() += 1);
    surplus.retain(|_, count| *count != 0);
    let shown: Vec<_> = surplus.iter().take(SHOWN_MAX).collect();
    ensure!(shown.is_empty(), "{} lines are missing (-) or too many: {shown:?}", surplus.len());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_a_doubled_and_a_changed_line_are_differences_but_the_order_is_none() {
        let is_same = |found: &str| {
            compare(
                ["a", "b"].into_iter().map(Into::into),
                found.split(' ').map(Into::into).collect(),
            )
            .is_ok()
        };
        assert_eq!(["b a", "a", "a b b", "a c"].map(is_same), [true, false, false, false]);
    }
}
