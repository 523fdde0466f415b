//! Work is done in time, and an idle chain is idle.
//!
//! The time limits hold only in runs whose only faults are Byzantine validators without twins. A censored
//! batch is then executed, due work is done, and block time stays near the present.

use std::collections::BTreeMap;

use tributary_chain::{Batch, Body, Header};
use tributary_types::{ChainId, TimeMs};

use super::{Checks, Violation};
use crate::faults::profile::Profile;
use crate::node::devices::has_devices;
use crate::scenario::{Attack, Scenario};

/// The longest that a router waits for the proposer, and the time until validators call work late.
const NOTICE_MS: u64 = 1_500;
/// A proposer may hold time back by this much without being refused.
const HELD_BACK_MS: u64 = 2_000;
/// Blocks that an idle chain may need to hand over to its preferred proposer.
const IDLE_BLOCKS_MAX: u32 = 2;

#[derive(Debug)]
pub struct Pace {
    wait_ms_max: Option<u64>,
    /// When each waiting batch was first censored, by signature.
    censored_at_us: BTreeMap<[u8; 64], (ChainId, u64)>,
    /// The blocks that nothing has needed, once the cluster is idle.
    needless: Option<BTreeMap<ChainId, u32>>,
}

impl Pace {
    pub fn new(scenario: &Scenario) -> Self {
        let is_timely = scenario.profile == Profile::none()
            && scenario.byzantine > 0
            && !(scenario.growth || scenario.sealing || has_devices(scenario))
            && scenario.backup_at_ms.is_none()
            && !scenario.attacks.contains(&Attack::Twins);
        let round_ms = 2 * scenario.tick_ms * u64::from(scenario.election_ticks);
        let wait_ms_max = is_timely.then(|| NOTICE_MS + u64::from(scenario.byzantine) * round_ms);
        Self { wait_ms_max, censored_at_us: BTreeMap::new(), needless: None }
    }
}

impl Checks {
    /// A leader drops a batch that it should take.
    pub fn censored(&mut self, batch: &Batch, now_us: u64) {
        if self.pace.wait_ms_max.is_some() && !self.order.has_executed(&batch.signature) {
            self.pace
                .censored_at_us
                .entry(*batch.signature.as_bytes())
                .or_insert((batch.chain, now_us));
        }
    }

    /// From now on no reader needs a block, and no validator lies.
    pub fn becomes_idle(&mut self) {
        self.pace.needless = Some(BTreeMap::new());
    }

    pub fn inspect_waiting_work(&mut self, now_us: u64, now: TimeMs) {
        let Some(wait_ms) = self.pace.wait_ms_max else { return };
        let mut censored = self.pace.censored_at_us.values();
        if let Some((chain, at_us)) = censored.find(|it| now_us > it.1 + wait_ms * 1_000) {
            let text =
                format!("chain {chain} lacks a batch for over {wait_ms} ms, since {at_us} µs");
            return self.violate("censorship", text);
        }
        let overdue = self.predicted.ledgers().iter().find_map(|(chain, ledger)| {
            let late_ms = now.since_ms(ledger.next_due()?.max(ledger.header().time));
            let is_late = ledger.bft().is_some() && late_ms > wait_ms + HELD_BACK_MS;
            is_late.then(|| format!("chain {chain} has work that was due {late_ms} ms ago"))
        });
        self.check("censorship", overdue.map_or(Ok(()), Err));
    }

    /// Call it before the checkers' own ledger has the block.
    pub(super) fn check_pace(
        &mut self,
        header: &Header,
        body: &Body,
        now: TimeMs,
    ) -> Result<(), Violation> {
        for batch in &body.batches {
            if self.pace.censored_at_us.remove(batch.signature.as_bytes()).is_some() {
                self.tally.count("byzantine: censored batch executed");
            }
        }
        let Some(before) =
            self.predicted.ledgers().get(&header.chain).filter(|it| it.bft().is_some())
        else {
            return Ok(());
        };
        self.tally.count("bft: block");
        if header.time.since_ms(before.header().time) >= before.parameters().time_step_ms_max {
            return Ok(());
        }
        let behind_ms = now.since_ms(header.time);
        if self.pace.wait_ms_max.is_some_and(|wait_ms| behind_ms > wait_ms + HELD_BACK_MS) {
            return Err(Violation::at("time", header)(format!("it is {behind_ms} ms behind")));
        }
        if let Some(needless) = &mut self.pace.needless
            && body.is_time_only()
            && before.next_due().is_none_or(|due| due > header.time)
        {
            let count = needless.entry(header.chain).or_default();
            *count += 1;
            if *count > IDLE_BLOCKS_MAX {
                return Err(Violation::at("idle", header)(format!("{count} blocks without work")));
            }
        }
        Ok(())
    }
}
