//! The messages that channels carry, and the settlement statement.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{
    AccountId, Amount, AssetId, BlockHeight, Domain, Hash, OutcomeCode, PaymentId, PaymentRecord,
    TimeMs, canonical, canonical_enum,
};

use crate::certificate::ValidatorSet;
use crate::operation::{AccountStatus, FloatPolicy, RegistryChange};
use crate::shape::ShapeBytes;

/// Most rows of one statement. Further changed proxies wait for the next one.
pub const STATEMENT_ROWS_MAX: usize = 4_096;

/// One message from one chain to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// User chain → HF chain: the totals of every proxy that changed.
    Statement(Statement),
    /// User chain → HF chain: a proxy needs money.
    FundRequest(FundRequest),
    /// HF chain → user chain: the answer to one request.
    Fund(Fund),
    /// User chain → user chain: money for a user account there.
    Transfer(Transfer),
    /// The answer to one transfer.
    TransferOutcome(TransferOutcome),
    /// HF chain → user chain: the status and float of a merchant's proxy.
    Merchant(MerchantNotice),
    /// HF chain → user chain: the registry changed.
    Registry(RegistryChange),
    /// Any chain: the next validator set, certified by the old one.
    ValidatorSet(ValidatorSet),
    /// Any chain, once an operator has added a chain or moved slots.
    Shape(ShapeBytes),
}
canonical_enum!(Message, "message", {
    1 => Statement(Statement),
    2 => FundRequest(FundRequest),
    3 => Fund(Fund),
    4 => Transfer(Transfer),
    5 => TransferOutcome(TransferOutcome),
    6 => Merchant(MerchantNotice),
    7 => Registry(RegistryChange),
    8 => ValidatorSet(ValidatorSet),
    9 => Shape(ShapeBytes),
});

/// The totals of a proxy since it was opened. They never decrease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counters {
    /// Paid by users.
    pub received: Amount,
    /// Refunded or paid out to users.
    pub refunded: Amount,
    /// Transferred from the HF account to the proxy.
    pub funded: Amount,
    /// Transferred from the proxy to the HF account.
    pub swept: Amount,
    /// Number of payments, refunds and payouts.
    pub payments: u64,
}
canonical!(Counters {
    received: Amount,
    refunded: Amount,
    funded: Amount,
    swept: Amount,
    payments: u64
});

impl Counters {
    /// `received - refunded + funded - swept`. `None` if that is negative or overflows, which no
    /// honest proxy reports.
    #[must_use]
    pub fn balance(&self) -> Option<Amount> {
        let money_in = self.received.checked_add(self.funded)?;
        let money_out = self.refunded.checked_add(self.swept)?;
        money_in.checked_sub(money_out)
    }

    /// Whether every counter is at least that of `earlier`.
    #[must_use]
    pub fn is_successor_of(&self, earlier: &Self) -> bool {
        self.received >= earlier.received
            && self.refunded >= earlier.refunded
            && self.funded >= earlier.funded
            && self.swept >= earlier.swept
            && self.payments >= earlier.payments
    }
}

/// The totals of one proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementRow {
    /// The merchant.
    pub account: AccountId,
    pub asset: AssetId,
    /// The totals after the statement's last block.
    pub counters: Counters,
}
canonical!(StatementRow { account: AccountId, asset: AssetId, counters: Counters });

/// The settlement of one epoch of one user chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// Number of the settlement. Each chain counts 1, 2, 3…, so chain and epoch identify a
    /// settlement.
    pub epoch: u64,
    /// The first block after the last statement.
    pub first_height: BlockHeight,
    /// The block that makes this statement.
    pub last_height: BlockHeight,
    /// Time of that block.
    pub time: TimeMs,
    /// Hash of the previous statement; [`Hash::ZERO`] for epoch 1.
    pub previous: Hash,
    /// Every proxy that changed, strictly ascending by account.
    #[serde(deserialize_with = "deserialize_rows")]
    pub rows: Vec<StatementRow>,
}

impl Statement {
    /// The hash for [`Statement::previous`] in the next statement.
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::Statement.hash_value(self)
    }
}

impl Encode for Statement {
    fn encode(&self, out: &mut Vec<u8>) {
        self.epoch.encode(out);
        self.first_height.encode(out);
        self.last_height.encode(out);
        self.time.encode(out);
        self.previous.encode(out);
        encode_list(&self.rows, out);
    }

    fn bytes_estimate(&self) -> usize {
        Self::BYTES_MIN + self.rows.len() * StatementRow::BYTES_MIN
    }
}

impl Decode for Statement {
    const BYTES_MIN: usize = 68;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let statement = Self {
            epoch: u64::decode(reader)?,
            first_height: BlockHeight::decode(reader)?,
            last_height: BlockHeight::decode(reader)?,
            time: TimeMs::decode(reader)?,
            previous: Hash::decode(reader)?,
            rows: decode_list(reader, "statement rows", STATEMENT_ROWS_MAX)?,
        };
        if is_ascending(&statement.rows) {
            Ok(statement)
        } else {
            Err(DecodeError::Invalid { what: "statement row order", value: statement.epoch })
        }
    }
}

fn is_ascending(rows: &[StatementRow]) -> bool {
    rows.windows(2).all(|pair| pair[0].account < pair[1].account)
}

/// Applies the rules of the canonical encoding to every other format too.
fn deserialize_rows<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<StatementRow>, D::Error> {
    let rows: Vec<StatementRow> = Vec::deserialize(deserializer)?;
    if rows.len() > STATEMENT_ROWS_MAX {
        let text = format!("{} statement rows, limit is {STATEMENT_ROWS_MAX}", rows.len());
        return Err(D::Error::custom(text));
    }
    if !is_ascending(&rows) {
        return Err(D::Error::custom("statement rows are not in ascending order"));
    }
    Ok(rows)
}

/// A proxy requests money, for waiting refunds or to fill its float.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FundRequest {
    /// The merchant.
    pub account: AccountId,
    pub asset: AssetId,
    pub amount: Amount,
}
canonical!(FundRequest { account: AccountId, asset: AssetId, amount: Amount });

/// The answer to one [`FundRequest`], with money from the HF account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fund {
    /// The merchant.
    pub account: AccountId,
    pub asset: AssetId,
    /// The amount of the request.
    pub requested: Amount,
    /// The amount that this message transfers. It is less than `requested` only if the balance of
    /// the HF account was too low.
    pub granted: Amount,
}
canonical!(Fund { account: AccountId, asset: AssetId, requested: Amount, granted: Amount });

/// Money on its way to a user account of another chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// The payment, already debited on the sending chain.
    pub payment: PaymentRecord,
}
canonical!(Transfer { payment: PaymentRecord });

impl Serialize for Transfer {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.payment.parse().map_err(serde::ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Transfer {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let payment = tributary_types::payment::Payment::deserialize(deserializer)?;
        Ok(Self { payment: PaymentRecord::from(&payment) })
    }
}

/// The result of a transfer on the receiving chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferOutcome {
    /// Id of the transfer's payment.
    pub id: PaymentId,
    /// `committed`, or why the transfer was refused. The sending chain then returns the money.
    pub code: OutcomeCode,
}
canonical!(TransferOutcome { id: PaymentId, code: OutcomeCode });

/// Everything that a user chain must know of a merchant. Each notice replaces the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MerchantNotice {
    /// The merchant. Its proxy has the same id.
    pub account: AccountId,
    pub asset: AssetId,
    pub status: AccountStatus,
    pub float: FloatPolicy,
}
canonical!(MerchantNotice {
    account: AccountId,
    asset: AssetId,
    status: AccountStatus,
    float: FloatPolicy
});
