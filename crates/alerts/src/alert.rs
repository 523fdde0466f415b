//! An alert as stores and databases keep it. Readers ignore fields that they do not know.

use serde::{Deserialize, Serialize};
use tributary_chain::operation::AssetEntry;
use tributary_types::{AccountId, Amount, PaymentId, TimeMs};

/// Payments of one alert. The newest are kept.
pub const EVIDENCE_MAX: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// It follows from the pattern, the account and the newest payment of the pattern.
    pub id: String,
    pub pattern: Pattern,
    pub account: AccountId,
    /// The block time of that payment.
    pub time: TimeMs,
    pub asset: AssetEntry,
    /// For [`Pattern::BelowLimit`].
    pub limit: Option<Amount>,
    /// It also counts those that `payments` leaves out.
    pub payment_count: usize,
    /// Oldest first, and only those in which the account's institution takes part.
    pub payments: Vec<Evidence>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Pattern {
    ManyPayers,
    BelowLimit,
    PassThrough,
    Cycle,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    pub id: PaymentId,
    pub payer: AccountId,
    pub payee: AccountId,
    pub amount: Amount,
    pub time: TimeMs,
}

impl Alert {
    /// `payments` is not empty.
    pub(crate) fn new(
        pattern: Pattern,
        account: AccountId,
        asset: &AssetEntry,
        mut payments: Vec<Evidence>,
    ) -> Self {
        payments.sort_by_key(|it| (it.time, it.id.to_be_bytes()));
        let (last, payment_count) =
            (*payments.last().expect("a pattern has payments"), payments.len());
        let hash = blake3::hash(
            format!("{} {account} {} {}", pattern.as_str(), last.id, last.time.get()).as_bytes(),
        );
        payments.retain(|it| account.has_sponsor_of(it.payer) || account.has_sponsor_of(it.payee));
        payments.drain(..payments.len().saturating_sub(EVIDENCE_MAX));
        let id = format!("alert_{}", &hash.to_hex()[..24]);
        Self {
            id,
            pattern,
            account,
            time: last.time,
            asset: asset.clone(),
            limit: None,
            payment_count,
            payments,
        }
    }
}

impl Pattern {
    pub const ALL: [Self; 4] = [Self::ManyPayers, Self::BelowLimit, Self::PassThrough, Self::Cycle];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ManyPayers => "many_payers",
            Self::BelowLimit => "below_limit",
            Self::PassThrough => "pass_through",
            Self::Cycle => "cycle",
        }
    }

    /// For people.
    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::ManyPayers => "Many payers",
            Self::BelowLimit => "Just below a limit",
            Self::PassThrough => "Money passes through",
            Self::Cycle => "Money goes in a circle",
        }
    }
}
