//! The operations of clearing: what the members decide about an asset, and what its agent orders.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_types::codec::{decode_list, encode_list};
use tributary_types::{
    Amount, AssetId, BlockHeight, ChainId, Decode, DecodeError, Encode, InstitutionId, Reader,
    TimeMs, canonical, canonical_enum,
};

use crate::epoch::ShortId;
use crate::operation::AssetEntry;

pub const WIRE_KEY_BYTES_MAX: usize = 64;

/// It needs an operator or a resolution. Each asset is given in full, so that voters see its code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClearingChange {
    /// Registers an asset whose limits hold from its first payment.
    AddAsset((AssetEntry, Backing)),
    /// Gives an existing asset its agent or another one, or its issuer another supply.
    SetBacking((AssetEntry, Backing)),
    /// From now on, refuses payments that exceed a member's cover.
    Enforce(AssetEntry),
    EnterOpening(Opening),
}
canonical_enum!(ClearingChange, "change of clearing", {
    1 => AddAsset((AssetEntry, Backing)),
    2 => SetBacking((AssetEntry, Backing)),
    3 => Enforce(AssetEntry),
    4 => EnterOpening(Opening),
});

/// What limits the payments of an asset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Backing {
    /// The settlement agent, which confirms each member's cover.
    Agent(InstitutionId),
    /// The only issuer, and the largest supply.
    Issuer((InstitutionId, Amount)),
}
canonical_enum!(Backing, "backing", {
    1 => Agent(InstitutionId),
    2 => Issuer((InstitutionId, Amount)),
});

/// What institutions paid each other before some chains began to count. Each chain is entered once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Opening {
    /// Ascending, each with the last block that it has not counted.
    pub chains: Vec<(ChainId, BlockHeight)>,
    /// Ascending by id, and then by institution.
    pub assets: Vec<(AssetEntry, Vec<OpeningPosition>)>,
}
canonical!(Opening {
    chains: Vec<(ChainId, BlockHeight)>,
    assets: Vec<(AssetEntry, Vec<OpeningPosition>)>,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpeningPosition {
    pub institution: InstitutionId,
    pub paid: Amount,
    pub received: Amount,
}
canonical!(OpeningPosition { institution: InstitutionId, paid: Amount, received: Amount });

/// Only the settlement agent of the asset can give it. Repeating it changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentOrder {
    pub asset: AssetId,
    pub step: AgentStep,
}
canonical!(AgentOrder { asset: AssetId, step: AgentStep });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AgentStep {
    Confirm(Wire),
    /// Closes the window with this number, at the end of the block.
    Close(u64),
    /// Takes what a window owes this member from its headroom. Only then may the agent wire it.
    Release((u64, InstitutionId)),
    Schedule(Option<Schedule>),
    /// All wires since the backup are entered again. It names the epoch that the restore began.
    /// From protocol version 9 on, only [`AgentStep::Reconciled`] resumes.
    Resume(ShortId),
    /// Resumes in this epoch, because the journal has the bank's totals. The lost windows up to
    /// this number close empty, so that no number is wired twice.
    Reconciled((ShortId, u64)),
}
canonical_enum!(AgentStep, "agent's step", {
    1 => Confirm(Wire),
    2 => Close(u64),
    3 => Release((u64, InstitutionId)),
    4 => Schedule(Option<Schedule>),
    5 => Resume(ShortId),
    6 => Reconciled((ShortId, u64)),
});

/// Money that moves outside the ledger, between a member and the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wire {
    pub key: WireKey,
    pub member: InstitutionId,
    pub purpose: WirePurpose,
    /// A restore has lost it. The money has left already, so no lack of headroom refuses it.
    pub is_lost: bool,
}
canonical!(Wire { key: WireKey, member: InstitutionId, purpose: WirePurpose, is_lost: bool });

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WirePurpose {
    AddCover(Amount),
    /// The agent confirms this one before it wires the money.
    RemoveCover(Amount),
    /// The member's transfer for the window with this number.
    Settle(u64),
    /// The same, but no money is wired: a debt is taken from the cover, and a claim is added to it.
    SettleByCover(u64),
    /// This and the next one settled a window that a restore has lost. The next window carries them.
    PaidIn(Amount),
    PaidOut(Amount),
}
canonical_enum!(WirePurpose, "purpose of a wire", {
    1 => AddCover(Amount),
    2 => RemoveCover(Amount),
    3 => Settle(u64),
    4 => SettleByCover(u64),
    5 => PaidIn(Amount),
    6 => PaidOut(Amount),
});

/// Windows close at `offset_ms` after each multiple of `period_ms`, counted from 1970 in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    pub period_ms: u64,
    pub offset_ms: u64,
}
canonical!(Schedule { period_ms: u64, offset_ms: u64 });

/// The agent's name for one wire. Each asset keeps its keys for ever.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct WireKey(String);

impl ClearingChange {
    /// The asset that it registers.
    #[must_use]
    pub const fn new_asset(&self) -> Option<&AssetEntry> {
        if let Self::AddAsset((asset, _)) = self { Some(asset) } else { None }
    }
}

impl Backing {
    #[must_use]
    pub const fn agent(self) -> Option<InstitutionId> {
        if let Self::Agent(agent) = self { Some(agent) } else { None }
    }

    #[must_use]
    pub const fn issuer(self) -> Option<InstitutionId> {
        if let Self::Issuer((issuer, _)) = self { Some(issuer) } else { None }
    }
}

impl Schedule {
    /// From a second to 366 days.
    pub const PERIODS_MS: std::ops::RangeInclusive<u64> = 1_000..=366 * 86_400_000;

    /// The first closing time after `time`. `None` unless the period is allowed and above the offset.
    #[must_use]
    pub fn next_after(self, time: TimeMs) -> Option<TimeMs> {
        let Self { period_ms, offset_ms } = self;
        (Self::PERIODS_MS.contains(&period_ms) && offset_ms < period_ms).then(|| {
            time.plus_ms(period_ms - (time.get() % period_ms + period_ms - offset_ms) % period_ms)
        })
    }
}

impl WireKey {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Blanks at the ends would let one wire pass under two keys that look the same.
impl TryFrom<String> for WireKey {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if (1..=WIRE_KEY_BYTES_MAX).contains(&text.len())
            && text.trim() == text
            && !text.contains(char::is_control)
        {
            return Ok(Self(text));
        }
        Err(format!(
            "the key of a wire has 1 to {WIRE_KEY_BYTES_MAX} bytes, without control characters or blanks at its ends"
        ))
    }
}

impl FromStr for WireKey {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.to_owned().try_into()
    }
}

impl fmt::Display for WireKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Encode for WireKey {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self.0.as_bytes(), out);
    }
}

impl Decode for WireKey {
    const BYTES_MIN: usize = 5;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let what = "key of a wire";
        let text = String::from_utf8(decode_list(reader, what, WIRE_KEY_BYTES_MAX)?).ok();
        text.and_then(|text| text.try_into().ok()).ok_or(DecodeError::Invalid { what, value: 0 })
    }
}
