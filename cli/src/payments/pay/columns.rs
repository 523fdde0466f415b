//! The columns of the report of a submission. CSV has all, and a table those that fit its kind.

pub const COLUMNS: &[&str] = &[
    "id",
    "outcome",
    "replay",
    "chain",
    "height",
    "index",
    "detail",
    "status",
    "amount",
    "currency",
    "payer",
    "payee",
    "position",
    "reason",
    "legs",
    "payer_type",
    "payee_type",
    "first_id",
    "other_legs",
    "is_open",
    "remaining",
    "until",
    "void_of",
    "released",
    "sent",
    "sent_currency",
    "received",
    "received_currency",
    "rate",
];
pub const IN_TABLE: &[&str] = &["outcome", "amount", "payer", "payee", "chain", "position", "id"];
pub const HOLD_IN_TABLE: &[&str] =
    &["outcome", "amount", "remaining", "payer", "payee", "chain", "position", "id"];
pub const EXCHANGE_IN_TABLE: &[&str] =
    &["outcome", "sent", "received", "payer", "payee", "chain", "position", "id"];
/// Its legs follow, each with its own payer and payee.
pub const TRANSACTION_IN_TABLE: &[&str] = &["outcome", "chain", "position", "id"];
/// A void has the whole amount of its hold, which is not what it releases.
pub const VOID_IN_TABLE: &[&str] =
    &["outcome", "released", "payer", "payee", "chain", "position", "id"];
