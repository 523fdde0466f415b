//! Says why an order to move slots cannot finish, so that its command ends instead of waiting.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;
use tributary_client::{
    AccountId, ChainId, Client, Move, Obstacle, ShapeView, Slot, SlotRange, StuckCause, StuckSlot,
};
use tributary_ledger::ChannelStatus;
use tributary_ledger::rules_version::{RULES_WITH_GREETINGS, RULES_WITH_SEALED_PAGES};
use tributary_routing::routing_account;

use crate::accounts::names::HurriedLabels;
use crate::commands::if_known;

/// The search ends once it has found this many slots.
const SLOTS_MAX: usize = 16;
/// A receiver also counts as full if its answer is late, or while it seals what it has got.
const DECLINES_AS_FULL_MAX: u32 = 10;

/// The slots of an order that cannot move.
#[derive(Default)]
pub struct Stuck {
    /// Each with the reason as a sentence.
    slots: BTreeMap<Slot, String>,
}

impl Stuck {
    /// Asks the givers of these slots. A node of release 0.2 cannot tell, and so names none.
    pub async fn find(
        client: &Client,
        root: &Path,
        shape: &ShapeView,
        ranges: &[SlotRange],
    ) -> Result<Self> {
        let (mut stuck, mut labels) = (Self::default(), HurriedLabels::new(client, root));
        for (giver, slots) in shape.routes.misplaced(ranges) {
            let mut next = Some(slots.first);
            while let Some(first) = next.filter(|_| stuck.slots.len() < SLOTS_MAX) {
                let page = client.admin().stuck_slots(giver, SlotRange { first, ..slots }).await;
                let page = if_known(page)?.unwrap_or_default();
                next = page.next.filter(|next| *next > first);
                for slot in page.slots {
                    let account = match account_of(client, giver, &slot).await? {
                        Some(account) => Some(labels.of(account).await),
                        None => None,
                    };
                    stuck.slots.insert(slot.slot, reason(giver, &slot, account));
                }
            }
        }
        Ok(stuck)
    }

    /// One line for each slot. `None` if all can move.
    pub fn reasons(&self) -> Option<String> {
        let mut lines: Vec<_> = self.slots.values().map(String::as_str).collect();
        lines.extend((lines.len() >= SLOTS_MAX).then_some("Further slots may not move either."));
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    fn has_all(&self, rest: &[SlotRange]) -> bool {
        let mut slots = rest.iter().flat_map(|range| range.slots());
        self.slots.len() >= SLOTS_MAX || slots.all(|slot| self.slots.contains_key(&slot))
    }
}

/// Why these slots cannot move at all: their giver, their receiver or the HF chain takes no messages of
/// one of the others.
pub async fn why_frozen(
    client: &Client,
    shape: &ShapeView,
    ranges: &[SlotRange],
) -> Result<Option<String>> {
    let hf_chain = client.genesis().hf_chain();
    let steps = shape.routes.misplaced(ranges).map(|(giver, slots)| [giver, slots.chain, hf_chain]);
    let steps: BTreeSet<_> = steps.collect();
    for chain in steps.iter().flatten().copied().collect::<BTreeSet<_>>() {
        let channels = client.admin().channels(chain).await?.value;
        if let Some(peer) = frozen_partner(&steps, chain, &channels) {
            return Ok(Some(format!(
                "Chain {chain} takes no messages of chain {peer}, which has broken a rule."
            )));
        }
    }
    Ok(None)
}

fn frozen_partner(
    steps: &BTreeSet<[ChainId; 3]>,
    chain: ChainId,
    channels: &[ChannelStatus],
) -> Option<ChainId> {
    let mut frozen = channels.iter().filter(|it| it.frozen.is_some()).map(|it| it.peer);
    frozen.find(|peer| steps.iter().any(|step| step.contains(&chain) && step.contains(peer)))
}

/// Why no more of `rest` will move, after chains have declined `declines` groups of this move in a row.
/// `None` if some of it may still move.
pub async fn why_never(
    client: &Client,
    root: &Path,
    shape: &ShapeView,
    open: &Move,
    rest: &[SlotRange],
    declines: u32,
) -> Result<Option<String>> {
    Ok(match open.obstacle {
        Some(Obstacle::Contradiction) => Some("The chains disagree about their slots.".to_owned()),
        Some(obstacle @ (Obstacle::SlotTooLarge | Obstacle::PendingPayments)) => {
            let stuck = Stuck::find(client, root, shape, rest).await?;
            match rest {
                _ if stuck.has_all(rest) => stuck.reasons(),
                [last] if last.count() == 1 && obstacle == Obstacle::SlotTooLarge => Some(format!(
                    "Slot {} has more than its chain can hand over. Upgrade all programs, and run \
                     `tributary rules upgrade`.",
                    last.first
                )),
                _ => None,
            }
        }
        Some(Obstacle::Full) => {
            let is_involved = |chain| {
                shape.routes.misplaced(rest).any(|(giver, to)| [giver, to.chain].contains(&chain))
            };
            let rules = client.admin().rules_where(is_involved).await?;
            let version =
                |chain| rules.iter().find(|it| it.chain == chain).map_or(0, |it| it.value.version);
            let to_older = shape.routes.misplaced(rest).find(|(giver, slots)| {
                version(*giver) >= RULES_WITH_SEALED_PAGES && version(slots.chain) < version(*giver)
            });
            Some(match to_older {
                Some((giver, slots)) if version(giver) >= RULES_WITH_GREETINGS => format!(
                    "Chain {} has older rules, under which it takes no slots of chain {giver}. Run \
                     `tributary rules upgrade`.",
                    slots.chain
                ),
                Some((_, slots)) => format!(
                    "Chain {} has older rules, under which it takes only small slots. Run \
                     `tributary rules upgrade`.",
                    slots.chain
                ),
                None if declines < DECLINES_AS_FULL_MAX => return Ok(None),
                None => "The receiving chain has no room for more accounts, keys or holds. \
                         `tributary status` names its full limit. If it names none, and the chain is \
                         new, run `tributary rules upgrade`."
                    .to_owned(),
            })
        }
        Some(Obstacle::Channel | Obstacle::NewAsset) | None => None,
    })
}

/// Of a slot with many keys, that is the most frequent account in the payments that it names.
async fn account_of(
    client: &Client,
    giver: ChainId,
    slot: &StuckSlot,
) -> Result<Option<AccountId>> {
    let mut counts = BTreeMap::<_, usize>::new();
    for id in &slot.payments {
        let found = client.outcome_on(giver, *id).await?.and_then(|found| found.payment);
        let account = found.map(|payment| routing_account(payment.debit, payment.credit));
        account.into_iter().for_each(|account| *counts.entry(account).or_default() += 1);
    }
    Ok(slot.account.or(counts.into_iter().max_by_key(|it| it.1).map(|it| it.0)))
}

fn reason(giver: ChainId, stuck: &StuckSlot, account: Option<String>) -> String {
    let account = account.map_or_else(|| "an account".to_owned(), |it| format!("the account {it}"));
    let why = match stuck.cause {
        StuckCause::Rows => format!(
            "{account} has more keys, holds or refunded payments than the chain's rules can hand \
             over. Run `tributary rules upgrade`"
        ),
        StuckCause::Accounts(count) => format!(
            "it has {count} accounts, more than one hand-over carries. Leave it out of the order"
        ),
        StuckCause::FrozenPeer(peer) => {
            format!("{account} has an open transfer to chain {peer}, which is frozen")
        }
    };
    format!("Slot {} cannot leave chain {giver}: {why}.", stuck.slot)
}

#[cfg(test)]
mod tests {
    use tributary_types::BlockHeight;

    use super::*;

    #[test]
    fn only_a_frozen_channel_within_one_step_stops_an_order() {
        let steps = BTreeSet::from([[1, 2, 9], [1, 3, 9]].map(|step| step.map(ChainId::new)));
        let stops = |(chain, peer)| {
            let (peer, frozen) = (ChainId::new(peer), Some(BlockHeight::new(5)));
            let channel = ChannelStatus { peer, sent: 0, acknowledged: 0, received: 0, frozen };
            frozen_partner(&steps, ChainId::new(chain), &[channel]).is_some()
        };
        assert_eq!([(2, 1), (9, 3), (2, 3), (1, 4)].map(stops), [true, true, false, false]);
    }
}
