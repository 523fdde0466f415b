//! Checks a planned change of validators, and says what it leads to.

use anyhow::{Result, bail, ensure};
use tributary_client::{ChainId, Validators};

/// Says in words what the chain would refuse with a code.
pub fn check_plan(
    chain: ChainId,
    now: &Validators,
    add: Option<u16>,
    remove: Option<u16>,
) -> Result<()> {
    if let Some(number) = remove {
        ensure!(number < now.next_number, "chain {chain} has no validator {number}");
        let is_last = now.numbers == [number] && add.is_none();
        ensure!(!is_last, "validator {number} is the only one of chain {chain}: replace it");
    }
    let add = add.filter(|number| !now.is_member(*number));
    let remove = remove.filter(|number| now.key_of(*number).is_some());
    if now.change.is_some_and(|open| (now.joining(), open.remove) != (add, remove)) {
        bail!(
            "chain {chain} has another change under way: wait, or `validator abort --chain {chain}`"
        );
    }
    Ok(())
}

pub fn plan(chain: ChainId, now: &Validators, add: Option<u16>, remove: Option<u16>) -> String {
    let mut after = now.numbers.clone();
    after.extend(add.filter(|number| !now.is_member(*number)));
    after.retain(|number| Some(*number) != remove);
    let spare = after.len().saturating_sub(1) / 2;
    let after: Vec<_> = after.iter().map(u16::to_string).collect();
    format!(
        "Chain {chain} would have the validators {}, and go on without {spare} of them.",
        after.join(", ")
    )
}
