//! A wire between a member and the settlement agent, as requests, replies and events have it.

use serde::{Deserialize, Serialize};
use tributary_client::{self as sdk, Amount, AssetCode, WireKey};
use tributary_reports::InstitutionNames;
use utoipa::ToSchema;

use crate::problem::Problem;
use crate::problem::catalogue::Code;

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Wire {
    /// The agent's name for this wire, of up to 64 bytes. It is booked once, however late it is repeated.
    #[schema(value_type = String, min_length = 1, max_length = 64, example = "wire 881")]
    key: WireKey,
    #[schema(value_type = String, example = "CHF")]
    pub currency: AssetCode,
    /// An institution's name or number.
    member: String,
    purpose: WirePurpose,
    /// In minor units. A wire with a `window` has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    amount: Option<Amount>,
    /// For `settle` and `settle_by_cover`.
    #[serde(skip_serializing_if = "Option::is_none")]
    window: Option<u64>,
    /// It is entered again, because a restore has lost it.
    #[serde(default)]
    is_lost: bool,
}

/// `settle_by_cover` wires nothing: it changes the cover by the window's amount. `paid_in` and `paid_out`
/// settled a window that a restore has lost.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum WirePurpose {
    AddCover,
    RemoveCover,
    Settle,
    SettleByCover,
    PaidIn,
    PaidOut,
}

impl Wire {
    pub fn of(wire: sdk::Wire, currency: AssetCode, names: &InstitutionNames) -> Self {
        let (purpose, amount, window) = match wire.purpose {
            sdk::WirePurpose::AddCover(it) => (WirePurpose::AddCover, Some(it), None),
            sdk::WirePurpose::RemoveCover(it) => (WirePurpose::RemoveCover, Some(it), None),
            sdk::WirePurpose::Settle(it) => (WirePurpose::Settle, None, Some(it)),
            sdk::WirePurpose::SettleByCover(it) => (WirePurpose::SettleByCover, None, Some(it)),
            sdk::WirePurpose::PaidIn(it) => (WirePurpose::PaidIn, Some(it), None),
            sdk::WirePurpose::PaidOut(it) => (WirePurpose::PaidOut, Some(it), None),
        };
        let member = names.name(wire.member);
        Self { key: wire.key, currency, member, purpose, amount, window, is_lost: wire.is_lost }
    }

    pub fn checked(self, names: &InstitutionNames) -> Result<sdk::Wire, Problem> {
        let wrong = |rule: &str, field| Code::InvalidRequest.because(rule).at(field);
        let purpose = match (self.purpose, self.amount, self.window) {
            (WirePurpose::AddCover, Some(it), None) => sdk::WirePurpose::AddCover(it),
            (WirePurpose::RemoveCover, Some(it), None) => sdk::WirePurpose::RemoveCover(it),
            (WirePurpose::Settle, None, Some(it)) => sdk::WirePurpose::Settle(it),
            (WirePurpose::SettleByCover, None, Some(it)) => sdk::WirePurpose::SettleByCover(it),
            (WirePurpose::PaidIn, Some(it), None) => sdk::WirePurpose::PaidIn(it),
            (WirePurpose::PaidOut, Some(it), None) => sdk::WirePurpose::PaidOut(it),
            (WirePurpose::Settle | WirePurpose::SettleByCover, ..) => {
                return Err(wrong("this purpose takes a `window` and no `amount`", "purpose"));
            }
            _ => return Err(wrong("this purpose takes an `amount` and no `window`", "purpose")),
        };
        let member = names.find(&self.member).map_err(|rule| wrong(&rule, "member"))?;
        Ok(sdk::Wire { key: self.key, member, purpose, is_lost: self.is_lost })
    }
}
