//! The slots that placement rules keep on their chains.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use tributary_client::{Client, SlotRange, wall_clock};
use tributary_routing::plan::{RuleSlots, unplaced};

/// The slots of the active and the scheduled rules, by the rule's number.
pub async fn binding_rules(client: &Client) -> Result<BTreeMap<u64, RuleSlots>> {
    let Some(shape) = client.admin().prove_shape().await? else { return Ok(BTreeMap::new()) };
    // The HF chain's time counts too, in case this machine's clock is behind.
    let now = wall_clock().max(shape.routes.header.time);
    let entries = shape.placement.into_iter();
    let binding = entries.filter(|it| !it.is_ended && it.rule.until.is_none_or(|end| now < end));
    Ok(binding.map(|it| (it.number, it.rule.slots)).collect())
}

/// One warning for each rule and each chain that these moves give some of its slots.
pub fn warnings(rules: &BTreeMap<u64, RuleSlots>, moved: &[SlotRange]) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, rule) in rules {
        let free = unplaced([rule]);
        let placed =
            moved.iter().filter(|it| it.slots().any(|slot| !free[usize::from(slot.get())]));
        for chain in placed.map(|range| range.chain).collect::<BTreeSet<_>>() {
            lines.push(format!(
                "warning: slots of placement rule {number} go to chain {chain}. Their accounts move \
                 too, and the rule will open new ones there."
            ));
        }
    }
    lines
}
