//! The tables and their columns. The files in `rows/` give the cells in this order.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Table {
    /// Headers.
    Blocks,
    /// Which block of another chain a block has heard from.
    Deliveries,
    /// Every outcome of a payment, also refusals and repetitions.
    Outcomes,
    /// Each debit and each credit, once.
    Movements,
    Operations,
    /// The fingerprints that accepted payments carry.
    Documents,
    /// A row for each account and closed day with a movement.
    DailyBalances,
    /// The balances other than zero at the end of the last closed day.
    Balances,
    /// A row for each window of clearing and member.
    Windows,
    Assets,
    Institutions,
    Merchants,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Column {
    pub name: &'static str,
    pub kind: ColumnKind,
    pub is_nullable: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnKind {
    Bool,
    /// 32 bits.
    Int,
    /// 64 bits.
    BigInt,
    Date,
    /// Milliseconds, in UTC.
    Time,
    /// `DECIMAL(38,0)`, in minor units.
    Amount,
    Text,
    /// Text whose values repeat.
    Word,
}

macro_rules! columns {
    ($($name:ident: $kind:ident $(or $null:ident)?),+ $(,)?) => {
        &[$(Column {
            name: stringify!($name),
            kind: ColumnKind::$kind,
            is_nullable: !stringify!($($null)?).is_empty(),
        }),+]
    };
}

const BLOCKS: &[Column] = columns! {
    chain: Int, height: BigInt, time: Time, hash: Text, parent: Text, validator_set: Word,
    body_root: Text, receipts_root: Text, state_root: Text, channels_root: Text,
    payments: Int, operations: Int, deliveries: Int,
};
const DELIVERIES: &[Column] = columns! {
    chain: Int, height: BigInt, ordinal: Int, time: Time,
    source: Int, source_height: BigInt, source_hash: Text,
    first_sequence: BigInt, last_sequence: BigInt, received_before: BigInt,
};
const OUTCOMES: &[Column] = columns! {
    chain: Int, height: BigInt, ordinal: Int, time: Time,
    id: Text or null, kind: Word or null, debit: Word or null, credit: Word or null,
    amount: Amount or null, asset: BigInt or null, reference: Text or null,
    code: Word, replay: Bool, stage: Word, link: Word or null, link_id: Text or null,
    exchange_leg: Word or null, exchange_step: Word or null,
    detail: Amount or null, previous_debit: BigInt, previous_credit: BigInt, raw: Text or null,
};
const MOVEMENTS: &[Column] = columns! {
    chain: Int, height: BigInt, ordinal: Int, time: Time,
    account: Word, class: Word, institution: Int, amount: Amount, asset: BigInt,
    counterparty: Word, kind: Word, id: Text,
};
const OPERATIONS: &[Column] = columns! {
    chain: Int, height: BigInt, ordinal: Int, time: Time,
    id: Text, action: Word, account: Text or null, details: Text, code: Word, replay: Bool, raw: Text,
};
const DOCUMENTS: &[Column] = columns! {
    chain: Int, height: BigInt, ordinal: Int, time: Time, id: Text, document: Text,
};
const DAILY_BALANCES: &[Column] = columns! {
    day: Date, account: Text, class: Word, institution: Int, asset: BigInt,
    debits: Amount, credits: Amount, movements: BigInt, balance: Amount,
};
const BALANCES: &[Column] = columns! {
    account: Text, class: Word, institution: Int, asset: BigInt, balance: Amount,
};
const WINDOWS: &[Column] = columns! {
    height: BigInt, asset: BigInt, number: BigInt, opened: Time, closed: Time, agent: Int, member: Int,
    paid: Amount, received: Amount, payments_made: BigInt, payments_received: BigInt,
    carried: Amount, net: Amount, proof: Text or null,
};
const ASSETS: &[Column] = columns! { height: BigInt, asset: BigInt, code: Text, decimals: Int };
const INSTITUTIONS: &[Column] = columns! { height: BigInt, institution: Int, name: Text };
const MERCHANTS: &[Column] = columns! {
    height: BigInt, account: Text, name: Text, institution: Int, asset: BigInt,
};

impl Table {
    pub const ALL: [Self; 12] = [
        Self::Blocks,
        Self::Deliveries,
        Self::Outcomes,
        Self::Movements,
        Self::Operations,
        Self::Documents,
        Self::DailyBalances,
        Self::Balances,
        Self::Windows,
        Self::Assets,
        Self::Institutions,
        Self::Merchants,
    ];

    /// Also that of its folder.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.definition().0
    }

    #[must_use]
    pub const fn columns(self) -> &'static [Column] {
        self.definition().1
    }

    /// Whether its folder has a folder for each day.
    #[must_use]
    pub const fn is_daily(self) -> bool {
        self.definition().2
    }

    pub(crate) fn column(self, name: &str) -> Option<usize> {
        self.columns().iter().position(|column| column.name == name)
    }

    const fn definition(self) -> (&'static str, &'static [Column], bool) {
        match self {
            Self::Blocks => ("blocks", BLOCKS, true),
            Self::Deliveries => ("deliveries", DELIVERIES, true),
            Self::Outcomes => ("outcomes", OUTCOMES, true),
            Self::Movements => ("movements", MOVEMENTS, true),
            Self::Operations => ("operations", OPERATIONS, true),
            Self::Documents => ("documents", DOCUMENTS, true),
            Self::DailyBalances => ("daily_balances", DAILY_BALANCES, true),
            Self::Balances => ("balances", BALANCES, false),
            Self::Windows => ("windows", WINDOWS, false),
            Self::Assets => ("assets", ASSETS, false),
            Self::Institutions => ("institutions", INSTITUTIONS, false),
            Self::Merchants => ("merchants", MERCHANTS, false),
        }
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
