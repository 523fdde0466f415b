//! Reads one chain's events of an institution.

use anyhow::{Result, ensure};
use tributary_client::{
    AccountClass, AccountId, ChainId, Client, Epoch, HistoryEntry, InstitutionId, Position, TimeMs,
    wall_clock,
};

/// The most that a node sends.
const PAGE_EVENTS: u32 = 1_000;
/// Of one chain in one call.
const PAGES_MAX: usize = 16;
/// A block can have an earlier time than the moment at which its chain had no later block.
const CLOCK_SLACK_MS: u64 = 30_000;

pub(super) struct Events {
    pub(super) entries: Vec<HistoryEntry>,
    /// The first position that was not looked at.
    pub(super) next: Position,
    /// No later event is expected before this block time.
    pub(super) complete_until: TimeMs,
    /// It has all events that existed when the call began.
    pub(super) is_current: bool,
}

/// Fails unless the chain still has these epochs afterwards: a restore gives positions to other events.
pub(super) async fn read(
    client: &Client,
    chain: ChainId,
    from: Position,
    epochs: &[Epoch],
) -> Result<Events> {
    let (began, own) = (wall_clock().minus_ms(CLOCK_SLACK_MS), client.institution());
    let (mut entries, mut next, mut more_from) = (Vec::new(), from, None);
    for _ in 0..PAGES_MAX {
        let page = client.admin().events_at(chain, next, PAGE_EVENTS).await?;
        entries.extend(page.entries);
        (next, more_from) = (page.next, page.more_from);
        if more_from.is_none() {
            break;
        }
    }
    ensure!(client.epochs(chain).await?.begun == epochs, "the cluster was restored");
    ensure!(are_in_order(&entries, from, next), "the router has sent events out of order");
    // Rules before version 6 give an institution the events of all others too.
    entries.retain(|it| is_own(it.payment.debit, own) || is_own(it.payment.credit, own));
    let (complete_until, is_current) = (more_from.unwrap_or(began), more_from.is_none());
    Ok(Events { entries, next, complete_until, is_current })
}

pub(super) fn is_own(account: AccountId, institution: InstitutionId) -> bool {
    account.institution() == institution && account.class() != AccountClass::Control
}

fn are_in_order(entries: &[HistoryEntry], from: Position, next: Position) -> bool {
    from <= entries.first().map_or(next, |first| first.position)
        && entries.last().is_none_or(|last| last.position < next)
        && entries.is_sorted_by(|a, b| a.position < b.position && a.time <= b.time)
}
