//! The operation that sets an account's credit line, or writes off its debt.

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, Amount, canonical, canonical_enum};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeCredit {
    /// The customer or merchant that borrows.
    pub account: AccountId,
    pub change: CreditChange,
}
canonical!(ChangeCredit { account: AccountId, change: CreditChange });

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CreditChange {
    Set(CreditTerms),
    WriteOff(WriteOff),
}
canonical_enum!(CreditChange, "change of credit", {
    1 => Set(CreditTerms),
    2 => WriteOff(WriteOff),
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreditTerms {
    /// A merchant of the same institution and asset. It pays the loans and gets the repayments.
    pub lender: AccountId,
    /// The highest debt. A limit below the present debt only stops new loans.
    pub limit: Amount,
}
canonical!(CreditTerms { lender: AccountId, limit: Amount });

/// Lowers the debt without moving money.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteOff {
    pub amount: Amount,
    /// Earlier write-offs must sum to this, so a retry under a new id changes nothing.
    pub written_off_before: Amount,
}
canonical!(WriteOff { amount: Amount, written_off_before: Amount });
