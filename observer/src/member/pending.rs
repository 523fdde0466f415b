//! The transfers and refunds that are not decided yet.
//!
//! What a final event moves depends on whether a pending one came before it. A transfer between chains
//! debits its payer with the first event, and credits its payee with the second, or gives the money back.
//! The arrival on the payee's chain is no event, so both are on the payer's chain. Each leg of an exchange
//! to another chain goes the same way.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use tributary_client::{
    BlockHeight, ChainId, HistoryEntry, InstitutionId, OutcomeCode, Payment, PaymentId, Position,
    ShortId, TimeMs,
};
use tributary_warehouse::{Day, Event, Stage, Warehouse, WarehouseError, Writer};

use super::events::is_own;

/// Far more than the chains let wait. Only a router that leaves out decisions reaches it.
const PENDING_MAX: usize = 4 << 20;
const FILE: &str = "pending.json";
/// The search begins so much earlier, so that no clock that is off hides a file from it.
const SEARCH_SLACK_MS: u64 = 86_400_000;

/// Each by its pending event.
#[derive(Default)]
pub(super) struct Pending(BTreeMap<(ChainId, PaymentId), Event>);

/// Where a start looks for pending payments in the warehouse. An outdated one only costs time.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SearchStart {
    institution: InstitutionId,
    epoch: Option<ShortId>,
    /// It is true of any warehouse that has reached these positions.
    heads: BTreeMap<ChainId, Position>,
    /// Nothing is pending from an earlier block, or from before `time`.
    heights: BTreeMap<ChainId, BlockHeight>,
    time: TimeMs,
}

impl Pending {
    /// Without a start, it reads all outcomes of the warehouse.
    pub(super) fn search(
        warehouse: &mut Warehouse,
        start: Option<&SearchStart>,
    ) -> Result<Self, WarehouseError> {
        let (mut pending, all) = (Self::default(), BTreeMap::new());
        let (day, heights) = start.map_or((None, &all), |it| (Some(Day::of(it.time)), &it.heights));
        warehouse.events(day, heights, |chain, event| pending.note(chain, event))?;
        Ok(pending)
    }

    pub(super) fn check_room(&self, count: usize) -> Result<()> {
        ensure!(
            self.0.len() + count <= PENDING_MAX,
            "over {PENDING_MAX} payments have no decision"
        );
        Ok(())
    }

    /// Takes a chain's next event, and tells its stage.
    pub(super) fn stage(&mut self, chain: ChainId, entry: &HistoryEntry) -> Event {
        let &HistoryEntry { position, time, payment, receipt } = entry;
        let before = self.0.get(&(chain, payment.id)).filter(|it| it.payment == payment);
        let stage = match before.map(|it| it.receipt.code).filter(|_| !receipt.code.is_pending()) {
            Some(OutcomeCode::InTransit) if receipt.code.is_committed() => Stage::Credited,
            Some(_) => Stage::Decided,
            None if receipt.is_added_leg(payment.id) => Stage::Leg,
            None => Stage::Submitted,
        };
        let event = Event { position, time, payment, receipt, stage };
        self.note(chain, event);
        event
    }

    /// Each has left its payer, and may have reached its payee.
    pub(super) fn transfers(&self) -> impl Iterator<Item = &Event> {
        self.0.values().filter(|event| event.receipt.code == OutcomeCode::InTransit)
    }

    /// With the block time at which it has left its payer.
    pub(super) fn oldest_transfer_to(&self, own: InstitutionId) -> Option<(TimeMs, Payment)> {
        let incoming = self.transfers().filter(|event| is_own(event.payment.credit, own));
        incoming.min_by_key(|event| event.time).map(|event| (event.time, event.payment))
    }

    /// The writer has committed all events so far, which are complete up to the given time.
    pub(super) fn search_start(
        &self,
        institution: InstitutionId,
        writer: &Writer,
        complete_until: TimeMs,
    ) -> SearchStart {
        let heads: BTreeMap<_, _> =
            writer.summary().heads.into_iter().map(|(chain, head)| (chain, head.next)).collect();
        let mut heights: BTreeMap<_, _> = heads.iter().map(|(it, at)| (*it, at.height())).collect();
        let mut time = complete_until.minus_ms(SEARCH_SLACK_MS);
        for ((chain, _), event) in &self.0 {
            let height = heights.entry(*chain).or_default();
            (*height, time) = (event.position.height().min(*height), event.time.min(time));
        }
        SearchStart { institution, epoch: epoch_of(writer), heads, heights, time }
    }

    fn note(&mut self, chain: ChainId, event: Event) {
        if matches!(event.stage, Stage::Decided | Stage::Credited) {
            self.0.remove(&(chain, event.payment.id));
        } else if event.receipt.code.is_pending() {
            self.0.insert((chain, event.payment.id), event);
        }
    }
}

impl SearchStart {
    /// `None` if there is none that is true of this warehouse.
    pub(super) fn load(data_dir: &Path, own: InstitutionId, writer: &Writer) -> Option<Self> {
        let file = data_dir.join(FILE);
        let read = std::fs::read(&file).and_then(|it| Ok(serde_json::from_slice::<Self>(&it)?));
        let start = read.inspect_err(|error| {
            if error.kind() != ErrorKind::NotFound {
                tracing::warn!(%error, file = %file.display(), "this start takes longer");
            }
        });
        let is_reached = |(chain, at): (&ChainId, &Position)| {
            writer.head(*chain).is_some_and(|head| head.next >= *at)
        };
        start.ok().filter(|it| {
            (it.institution, it.epoch) == (own, epoch_of(writer)) && it.heads.iter().all(is_reached)
        })
    }

    pub(super) fn save(&self, data_dir: &Path) -> Result<()> {
        let file = data_dir.join(FILE);
        tributary_files::replace(&file, serde_json::to_vec(self)?, tributary_files::PUBLIC_MODE)
            .with_context(|| file.display().to_string())
    }
}

fn epoch_of(writer: &Writer) -> Option<ShortId> {
    writer.epochs().last().map(|epoch| epoch.id())
}
