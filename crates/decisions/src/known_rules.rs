//! A validator stops at a block that it cannot decode. So before a node admits an order or a ballot
//! for later rules, it asks the chain's other validators which version they know.

use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_types::ChainId;
use tributary_wire::node::NodeError;

/// Whether to ask before a batch that needs the version `needed`, on a chain under `version`.
#[must_use]
pub const fn must_ask(needed: u64, version: u64) -> bool {
    needed >= RULES_OF_THIRD_RELEASE && needed > version
}

/// `answers` has `None` for a silent validator. The chain can go on without `silent_max` of them.
///
/// # Errors
/// [`NodeError::Refused`] if one is too old; [`NodeError::Unavailable`] if too many are silent.
pub fn check(
    chain: ChainId,
    needed: u64,
    answers: &[(u16, Option<u64>)],
    silent_max: usize,
) -> Result<(), NodeError> {
    let mut known = answers.iter().filter_map(|it| Some((it.0, it.1?)));
    if let Some((validator, version)) = known.find(|it| it.1 < needed) {
        return Err(NodeError::Refused(format!(
            "validator {validator} of chain {chain} knows only version {version}: upgrade its node first"
        )));
    }
    let silent: Vec<_> = answers.iter().filter(|it| it.1.is_none()).map(|it| it.0).collect();
    if silent.len() > silent_max {
        return Err(NodeError::Unavailable(format!(
            "validators {silent:?} of chain {chain} did not say whether they know version {needed}"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_old_validator_refuses_later_rules_and_one_silent_validator_does_not() {
        let after = |one, two| check(ChainId::new(1), 9, &[(1, one), (2, two)], 1);
        assert!(after(Some(9), Some(10)).is_ok() && after(None, Some(9)).is_ok());
        assert!(matches!(after(None, None), Err(NodeError::Unavailable(_))));
        let old = after(None, Some(8));
        assert!(matches!(old, Err(NodeError::Refused(it)) if it.starts_with("validator 2 ")));
        let asked = [(7, 5), (8, 7), (8, 8), (9, 8)].map(|it| must_ask(it.0, it.1));
        assert_eq!(asked, [false, true, false, true]);
    }
}
