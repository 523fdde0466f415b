//! Reads from a chain's state what its operator must know: validators, frozen channels, and limits.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use tributary_ledger::capacity::{Capacity, Fill};
use tributary_ledger::{ChainKind, Ledger};
use tributary_service::limits::{Limit, LimitUse};
use tributary_service::status::LedgerReport;
use tributary_service::wall_clock;
use tributary_types::BlockHeight;

/// Of a limit for each institution or other chain, this many of the fullest are reported.
pub(super) const FULLEST_MAX: usize = 16;
/// A report follows a new block this soon.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// Keys also end while no block is executed.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause is at least this many times as long as the report took. So reports take a thousandth
/// of the chain's time at most, however many institutions there are.
const PAUSE_FACTOR: u32 = 1_000;
/// A thread that was preempted during a report must not put the next one off for long.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A chain that executes blocks all the time gets one report in this time.
const BUSY_INTERVAL: Duration = Duration::from_millis(500);
/// So many reports may come sooner than that.
const BURST_REPORTS: u32 = 16;

/// Makes a report whenever one is due.
#[derive(Default)]
pub(super) struct LedgerReporter {
    /// The height of the last report, when it was made, and the pause after it.
    last: Option<(BlockHeight, Instant, Duration)>,
    /// When the next report would be due without bursts.
    paced_until: Option<Instant>,
}

impl LedgerReporter {
    pub(super) fn report_if_due(&mut self, ledger: &Ledger) -> Option<LedgerReport> {
        let (height, began) = (ledger.header().height, Instant::now());
        if let Some((reported, at, pause)) = self.last
            && began - at < if reported == height { IDLE_INTERVAL } else { pause }
        {
            return None;
        }
        let frozen = ledger.channel_status().into_iter().filter(|it| it.frozen.is_some());
        let (rules, ranges) = (ledger.rules(), ledger.routes().user_ranges());
        let is_in_use =
            ledger.kind() == ChainKind::Hf || ranges.iter().any(|it| it.chain == ledger.chain());
        let open = ledger.proposals(wall_clock());
        let open: Vec<_> = open.filter(|it| !it.0.is_used && it.1.requirement.is_some()).collect();
        let actions = open.iter().flat_map(|(proposal, _)| &proposal.resolution.actions);
        let recoveries = actions
            .filter_map(|action| {
                action.recovered_member().map(|it| it.name).or(action.departure().map(|it| it.name))
            })
            .map(|it| it.to_string());
        let suspended = ledger.charter().into_iter().flat_map(|charter| {
            charter
                .inactive
                .suspended
                .iter()
                .filter_map(|it| Some(charter.member(*it)?.name.to_string()))
        });
        let departed = ledger.charter().into_iter().flat_map(|it| &it.inactive.departed);
        let added = ledger.shape().into_iter().flat_map(|it| it.added).map(|it| it.id);
        let report = LedgerReport {
            spare_chains: added.filter(|id| ranges.iter().all(|it| it.chain != *id)).collect(),
            trust_list: ledger
                .charter()
                .filter(|_| ledger.kind() == ChainKind::Hf)
                .map(|it| it.trust.hash()),
            anchor: crate::node::trust::anchor_of(ledger).map(|it| it.to_string()),
            has_charter: ledger.charter().is_some(),
            open_proposals: open.len(),
            recoveries: recoveries.collect::<BTreeSet<_>>().into_iter().collect(),
            suspended: suspended.collect(),
            departed: departed.map(|it| (it.institution, it.name.to_string())).collect(),
            lacks_terms: rules.limits.is_none(),
            rules_in_use: is_in_use.then_some(rules.version),
            validators: ledger.validators().numbers.clone(),
            validators_most: ledger.validators_most(),
            frozen: frozen.map(|channel| channel.peer).collect(),
            limits: limits(ledger.capacity(wall_clock())),
        };
        let pause = began.elapsed().saturating_mul(PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        self.last = Some((height, began, pause.max(self.pace(began))));
        Some(report)
    }

    /// Counts a report, and returns how long the next one must wait.
    fn pace(&mut self, now: Instant) -> Duration {
        let until = self.paced_until.map_or(now, |it| it.max(now)) + BUSY_INTERVAL;
        self.paced_until = Some(until);
        (until - now).saturating_sub(BUSY_INTERVAL * BURST_REPORTS)
    }
}

fn limits(capacity: Capacity) -> Vec<LimitUse> {
    // Without `..`: a new limit of the ledger must get its row in the table.
    let Capacity {
        keys,
        references,
        holds,
        refunded,
        moved_ids,
        records,
        signers,
        clearing_journal,
        accounts,
        merchants,
        waiting_refunds,
        legs_in_transit,
        transfers,
        messages,
    } = capacity;
    let at = |limit: Limit, fill: Fill| limit.at(fill.used, fill.max);
    let mut all = Vec::new();
    for (table, of_one, of_all) in [
        (keys, Limit::KEYS, Limit::ALL_KEYS),
        (references, Limit::REFERENCES, Limit::ALL_REFERENCES),
        (holds, Limit::HOLDS, Limit::ALL_HOLDS),
        (signers, Limit::SIGNERS, Limit::ALL_SIGNERS),
        (refunded, Limit::REFUNDED, Limit::ALL_REFUNDED),
        (moved_ids, Limit::MOVED_IDS, Limit::ALL_MOVED_IDS),
        (records, Limit::RECORDS, Limit::ALL_RECORDS),
    ] {
        let Some(table) = table else { continue };
        let each = fullest(table.institutions);
        all.extend(each.map(|(id, fill)| LimitUse { institution: Some(id), ..at(of_one, fill) }));
        all.push(at(of_all, table.all));
    }
    all.push(at(Limit::ACCOUNTS, accounts));
    all.extend(clearing_journal.map(|fill| at(Limit::CLEARING_JOURNAL, fill)));
    all.extend(merchants.map(|fill| at(Limit::MERCHANTS, fill)));
    all.extend(waiting_refunds.map(|fill| at(Limit::WAITING_REFUNDS, fill)));
    all.extend(legs_in_transit.map(|fill| at(Limit::LEGS_IN_TRANSIT, fill)));
    for (peers, limit) in [(transfers, Limit::TRANSFERS), (messages, Limit::MESSAGES)] {
        all.extend(fullest(peers).map(|(id, fill)| LimitUse { peer: Some(id), ..at(limit, fill) }));
    }
    all
}

/// All of them have the same `max`.
fn fullest<K>(mut fills: Vec<(K, Fill)>) -> impl Iterator<Item = (K, Fill)> {
    fills.sort_by_key(|(_, fill)| Reverse(fill.used));
    fills.into_iter().take(FULLEST_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_many_institutions_the_fullest_are_reported() {
        let fills = (0..100).map(|id| (id, Fill { used: id % 50, max: 50 })).collect();
        let reported: Vec<_> = fullest(fills).map(|(id, _)| id).collect();
        assert_eq!((reported.len(), &reported[..3]), (FULLEST_MAX, &[49, 99, 48][..]));
    }
}
