//! The detail of a receipt, with the type that its code gives it.

use serde::{Deserialize, Serialize};

use crate::amount::Amount;
use crate::id::{ChainId, TimeMs};
use crate::link::Link;
use crate::outcome::OutcomeCode;
use crate::receipt::{Position, Receipt};

/// What a receipt says besides its code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Detail {
    None,
    /// For `insufficient_funds`: the money that the payer had.
    Available(Amount),
    /// For `expired` and `from_future`: the chain's time.
    BlockTime(TimeMs),
    /// For `moved`: the version of the chain's route table.
    RoutesVersion(u64),
    /// For `moved`, in a cluster whose slots move: the chain to try next under the same id, and the
    /// version of the route table. The same chain means: a moment later.
    MovedTo(ChainId, u64),
    /// For a replay, whatever its code: the position of the first outcome.
    First(Position),
    /// For a committed or pending payment: the payment, hold or split that it belongs to.
    Link(Link),
    /// For `held`: the block time at which the hold ends.
    HeldUntil(TimeMs),
    /// For `voided`, `capture_exceeds_hold` and `refund_exceeds_payment`: what was left.
    Remaining(Amount),
    /// For `refunded_total_differs`: the sum of the payment's refunds.
    Refunded(Amount),
    /// For `period_too_long`: the limit.
    LongestMs(u64),
    /// For `no_headroom`: the payment was not tried, because it must not overtake an earlier one of its batch
    /// that has this code.
    BehindAnother,
    /// For `policy_refused` and `approval_missing`: the payer's rule. For `credit_account_frozen`: the payee's.
    Rule(RuleId),
    /// For `fee_above_maximum`: the sum of the fees.
    Fee(Amount),
}

/// One rule of one version of a policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RuleId {
    /// A hash of the policy's owner and name.
    pub policy: u64,
    pub version: u32,
    /// Its place in the version, from 0.
    pub rule: u8,
}

impl RuleId {
    const MARK: u8 = 1;

    /// The value for the field `detail` of a receipt.
    #[must_use]
    pub const fn to_detail(self) -> Amount {
        let high = (Self::MARK as u128) << 104 | (self.policy as u128) << 40;
        Amount::new(high | (self.version as u128) << 8 | self.rule as u128)
    }

    const fn of(detail: Amount) -> Option<Self> {
        let [0, 0, Self::MARK, policy @ .., a, b, c, d, rule] = detail.get().to_be_bytes() else {
            return None;
        };
        let (policy, version) = (u64::from_be_bytes(policy), u32::from_be_bytes([a, b, c, d]));
        Some(Self { policy, version, rule })
    }
}

impl Receipt {
    /// A receipt with [`Detail::MovedTo`].
    #[must_use]
    pub const fn moved_to(chain: ChainId, version: u64) -> Self {
        let detail = 1 << 80 | (chain.get() as u128) << 64 | version as u128;
        Self::refused(OutcomeCode::Moved, Amount::new(detail))
    }

    /// The field `detail`, with the type that it has for this receipt.
    #[must_use]
    pub fn detail(&self) -> Detail {
        if self.replay {
            return self.first().map_or(Detail::None, Detail::First);
        }
        match (self.code, u64::try_from(self.detail.get())) {
            (OutcomeCode::InsufficientFunds, _) => Detail::Available(self.detail),
            (OutcomeCode::Expired | OutcomeCode::FromFuture, Ok(time)) => {
                Detail::BlockTime(TimeMs::new(time))
            }
            (OutcomeCode::Moved, Ok(version)) => Detail::RoutesVersion(version),
            (OutcomeCode::Moved, Err(_)) if self.detail.get() >> 80 == 1 => {
                let [_, _, _, _, _, _, high, low, version @ ..] = self.detail.get().to_be_bytes();
                let chain = ChainId::new(u16::from_be_bytes([high, low]));
                Detail::MovedTo(chain, u64::from_be_bytes(version))
            }
            (OutcomeCode::Held, Ok(time)) => Detail::HeldUntil(TimeMs::new(time)),
            (
                OutcomeCode::Voided
                | OutcomeCode::CaptureExceedsHold
                | OutcomeCode::RefundExceedsPayment,
                _,
            ) => Detail::Remaining(self.detail),
            (OutcomeCode::RefundedTotalDiffers, _) => Detail::Refunded(self.detail),
            (OutcomeCode::NoHeadroom, Ok(1)) => Detail::BehindAnother,
            (OutcomeCode::PeriodTooLong, Ok(limit)) => Detail::LongestMs(limit),
            (
                OutcomeCode::PolicyRefused
                | OutcomeCode::ApprovalMissing
                | OutcomeCode::CreditAccountFrozen,
                _,
            ) => RuleId::of(self.detail).map_or(Detail::None, Detail::Rule),
            (OutcomeCode::FeeAboveMaximum, _) => Detail::Fee(self.detail),
            _ => self.link().map_or(Detail::None, Detail::Link),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::BlockHeight;

    #[test]
    fn the_same_number_is_money_a_time_a_version_or_a_position() {
        let detail = |code| Receipt::refused(code, Amount::new(7)).detail();
        assert_eq!(detail(OutcomeCode::InsufficientFunds), Detail::Available(Amount::new(7)));
        assert_eq!(detail(OutcomeCode::Expired), Detail::BlockTime(TimeMs::new(7)));
        assert_eq!(detail(OutcomeCode::Moved), Detail::RoutesVersion(7));
        assert_eq!(detail(OutcomeCode::Committed), Detail::None);
        let first = Position::new(BlockHeight::new(78), 0).unwrap();
        let replay = Receipt::repeating(OutcomeCode::InsufficientFunds, first);
        assert_eq!(replay.detail(), Detail::First(first));
        assert_eq!(first.to_string(), "78/0");
    }

    #[test]
    fn a_refusal_names_its_rule() {
        for (policy, version, rule) in [(0, 0, 0), (u64::MAX, 3, 63), (5, u32::MAX, 1)] {
            let id = RuleId { policy, version, rule };
            let receipt = Receipt::refused(OutcomeCode::PolicyRefused, id.to_detail());
            assert_eq!(receipt.detail(), Detail::Rule(id));
        }
        let frozen = Receipt::refused(OutcomeCode::CreditAccountFrozen, Amount::ZERO);
        assert_eq!(frozen.detail(), Detail::None);
    }
}
