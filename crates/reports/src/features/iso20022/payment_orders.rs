//! The messages that move money, pacs.008 and pacs.004, and the pacs.002 that answers them.

use std::io;

use serde::{Deserialize, Serialize};
use tributary_client::{OutcomeCode, PaymentId, TimeMs};

use super::conditions::TOTALS;
use super::document::{Document, Kind, Writer, new_id, write_id_and_time};
use super::element::{Element, Invalid};
use super::fields::{
    Agent, DecimalAmount, ID_MAX, NAME_MAX, REASON_MAX, Uetr, account, fitted, time,
};

/// A large header must not be multiplied by the transactions.
const ALL_FORWARDED_BYTES_MAX: usize = 8 << 20;
/// The fields that say what a transaction is for.
const PURPOSE: [&str; 5] = ["RmtInf", "Purp", "UltmtDbtr", "UltmtCdtr", "RtrRsnInf"];

/// One transaction of a pacs.008 or a pacs.004.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    pub original: Original,
    pub created: TimeMs,
    pub amount: DecimalAmount,
    pub details: OrderDetails,
    /// A message of this transaction alone. Its `MsgId` is new and random.
    pub forwarded: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OrderDetails {
    Transfer(Box<TransferParties>),
    /// With the bank that gets the money back, if the message names it.
    Return(Option<Agent>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransferParties {
    pub debtor_account: String,
    pub debtor_agent: Agent,
    pub creditor_account: String,
    pub creditor_agent: Agent,
    pub creditor_name: String,
}

/// What a status repeats of its order. The gateway stores it as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Original {
    pub is_return: bool,
    pub uetr: Uetr,
    pub message_id: String,
    /// Of a return: its `RtrId`.
    pub instruction_id: Option<String>,
    pub end_to_end_id: Option<String>,
    pub transaction_id: Option<String>,
    /// Of its message, unless it is that of [`Kind::name`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Status {
    Paid(PaymentId),
    /// This order never pays.
    Rejected(Rejection),
    /// With what it waits for. An unknown outcome is pending too.
    Pending(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    /// Of ISO 20022's external status reasons, such as `AM04`.
    pub code: String,
    pub reason: String,
}

impl Document {
    /// The transactions of a pacs.008 or a pacs.004.
    pub fn orders(&self) -> Result<Vec<Order>, Invalid> {
        let name = self.kind.transaction_path();
        let (header, all) = (self.message.get("GrpHdr")?, self.transactions(name)?);
        if header.required("NbOfTxs", ID_MAX)?.parse() != Ok(all.len()) {
            return Err(Invalid(format!("NbOfTxs differs from the {} {name}", all.len())));
        }
        let (mut orders, mut bytes) = (Vec::with_capacity(all.len()), 0);
        for (number, transaction) in (1_usize..).zip(all) {
            let order = self.order(header, transaction);
            let order = order.map_err(|rule| Invalid(format!("{name} {number}: {rule}")))?;
            bytes += order.forwarded.len();
            if bytes > ALL_FORWARDED_BYTES_MAX {
                let rule = format!(
                    "the transactions, each with the header, have over {ALL_FORWARDED_BYTES_MAX} bytes"
                );
                return Err(Invalid(rule));
            }
            orders.push(order);
        }
        Ok(orders)
    }

    fn order(&self, header: &Element, transaction: &Element) -> Result<Order, Invalid> {
        let is_return = self.kind == Kind::Return;
        let ([uetr, instruction, end_to_end, id, amount], details) = if is_return {
            let agent = Agent::at(transaction, "InstdAgt")?.or(Agent::at(header, "InstdAgt")?);
            let paths =
                ["OrgnlUETR", "RtrId", "OrgnlEndToEndId", "OrgnlTxId", "RtrdIntrBkSttlmAmt"];
            (paths, OrderDetails::Return(agent))
        } else {
            let paths =
                ["PmtId/UETR", "PmtId/InstrId", "PmtId/EndToEndId", "PmtId/TxId", "IntrBkSttlmAmt"];
            (paths, OrderDetails::Transfer(Box::new(TransferParties::read(transaction)?)))
        };
        let original = Original {
            is_return,
            uetr: transaction.get(uetr)?.text.parse()?,
            message_id: header.required("MsgId", ID_MAX)?,
            instruction_id: transaction.optional(instruction, ID_MAX)?,
            end_to_end_id: transaction.optional(end_to_end, ID_MAX)?,
            transaction_id: transaction.optional(id, ID_MAX)?,
            version: self.version,
        };
        Ok(Order {
            original,
            created: time(header, "CreDtTm")?,
            amount: DecimalAmount::read(transaction.get(amount)?)?,
            details,
            forwarded: self.with_only(transaction).to_forwarded()?,
        })
    }

    fn with_only(&self, transaction: &Element) -> Self {
        let is_kept = |it: &&Element| it.name != transaction.name || std::ptr::eq(*it, transaction);
        let mut children: Vec<_> = self.message.children.iter().filter(is_kept).cloned().collect();
        for header in children.iter_mut().filter(|it| it.name == "GrpHdr") {
            header.children.retain(|it| !TOTALS.contains(&it.name.as_str()));
            for field in &mut header.children {
                match field.name.as_str() {
                    "MsgId" => field.text = new_id(),
                    "NbOfTxs" => "1".clone_into(&mut field.text),
                    _ => {}
                }
            }
        }
        let message = Element::parent(&self.message.name, children);
        Self { kind: self.kind, version: self.version, message, envelope: Element::default() }
    }
}

impl Order {
    /// Whether this is a retry of an order with the same UETR, `RtrId`, accounts and amount. `forwarded` is that
    /// order's message, unless it is erased.
    pub fn repeats(&self, first: &Original, forwarded: Option<&str>) -> Result<bool, Invalid> {
        let own = &self.original;
        let has_same_ids = if own.lacks_return_id() {
            own.message_id == first.message_id
        } else if own.is_return {
            return Ok(true);
        } else {
            own.transfer_ids() == first.transfer_ids()
        };
        match forwarded.filter(|it| has_same_ids && *it != self.forwarded) {
            Some(first) => Ok(purpose(first)? == purpose(&self.forwarded)?),
            None => Ok(has_same_ids),
        }
    }
}

impl Original {
    pub const fn lacks_return_id(&self) -> bool {
        self.is_return && self.instruction_id.is_none()
    }

    /// A retry can be a new instruction, so `InstrId` counts only if the transfer has no other id.
    fn transfer_ids(&self) -> [Option<&str>; 3] {
        let end_to_end = self.end_to_end_id.as_deref().filter(|it| *it != "NOTPROVIDED");
        let transaction = self.transaction_id.as_deref();
        let has_no_other = end_to_end.or(transaction).is_none();
        [end_to_end, transaction, self.instruction_id.as_deref().filter(|_| has_no_other)]
    }
}

fn purpose(forwarded: &str) -> Result<Vec<Element>, Invalid> {
    let document = Document::read_forwarded(forwarded)?;
    let transaction = document.message.get(document.kind.transaction_path())?;
    let moved = document.message.all("SplmtryData").filter(|data| {
        data.all("PlcAndNm").flat_map(|it| it.text.split('/')).any(|it| PURPOSE.contains(&it))
    });
    Ok(PURPOSE.iter().flat_map(|name| transaction.all(name)).chain(moved).cloned().collect())
}

impl TransferParties {
    fn read(transaction: &Element) -> Result<Self, Invalid> {
        Ok(Self {
            debtor_account: account(transaction, "DbtrAcct/Id")?,
            debtor_agent: Agent::read(transaction.get("DbtrAgt")?)?,
            creditor_account: account(transaction, "CdtrAcct/Id")?,
            creditor_agent: Agent::read(transaction.get("CdtrAgt")?)?,
            creditor_name: transaction.required("Cdtr/Nm", NAME_MAX)?,
        })
    }
}

impl Status {
    pub const fn payment(&self) -> Option<PaymentId> {
        match self {
            Self::Paid(id) => Some(*id),
            Self::Rejected(_) | Self::Pending(_) => None,
        }
    }
}

impl Rejection {
    pub fn new(code: &str, reason: &str) -> Self {
        Self { code: code.to_owned(), reason: reason.to_owned() }
    }

    pub fn duplicate() -> Self {
        Self::new(
            "AM05",
            "an earlier order has this UETR and return id, with other accounts or another amount",
        )
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("it has only text")
    }

    pub fn from_json(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    /// For a refusal of the ledger.
    pub fn of(outcome: OutcomeCode) -> Self {
        use OutcomeCode as Code;
        let code = match outcome {
            Code::InsufficientFunds => "AM04",
            Code::UnknownDebitAccount => "AC02",
            Code::UnknownCreditAccount => "AC03",
            Code::DebitAccountClosed | Code::CreditAccountClosed => "AC04",
            Code::DebitAccountFrozen | Code::CreditAccountFrozen => "AC06",
            Code::AssetMismatch | Code::UnknownAsset => "AM03",
            Code::RefundExceedsPayment => "AM09",
            Code::PolicyRefused => "AG01",
            _ => "NARR",
        };
        Self::new(code, &format!("{outcome}: {}", outcome.reason()))
    }
}

/// A pacs.002.
pub fn status_report(all: &[(Original, Status)], now: TimeMs) -> String {
    Kind::Status.write(|xml| {
        xml.open("GrpHdr")?;
        write_id_and_time(xml, now)?;
        xml.close("GrpHdr")?;
        all.iter().try_for_each(|(original, status)| write_status(xml, original, status))
    })
}

fn write_status(xml: &mut Writer<'_>, original: &Original, status: &Status) -> io::Result<()> {
    let kind = if original.is_return { Kind::Return } else { Kind::Transfer };
    xml.open("TxInfAndSts/OrgnlGrpInf")?;
    xml.text("OrgnlMsgId", &original.message_id)?;
    xml.text("OrgnlMsgNmId", &kind.name_in(original.version))?;
    xml.close("OrgnlGrpInf")?;
    for (name, id) in [
        ("OrgnlInstrId", &original.instruction_id),
        ("OrgnlEndToEndId", &original.end_to_end_id),
        ("OrgnlTxId", &original.transaction_id),
    ] {
        id.iter().try_for_each(|id| xml.text(name, id))?;
    }
    xml.text("OrgnlUETR", &original.uetr.to_string())?;
    match status {
        Status::Paid(id) => {
            xml.text("TxSts", "ACSC")?;
            xml.text("ClrSysRef", &format!("{:032x}", id.get()))?;
        }
        Status::Rejected(Rejection { code, reason }) => {
            xml.text("TxSts", "RJCT")?;
            write_reason(xml, "StsRsnInf", code, reason)?;
        }
        Status::Pending(reason) => {
            xml.text("TxSts", "PDNG")?;
            write_reason(xml, "StsRsnInf", "NARR", reason)?;
        }
    }
    xml.close("TxInfAndSts")
}

pub(super) fn write_reason(
    xml: &mut Writer<'_>,
    name: &str,
    code: &str,
    text: &str,
) -> io::Result<()> {
    xml.open(name)?;
    xml.text("Rsn/Cd", code)?;
    fitted(text, REASON_MAX).iter().try_for_each(|text| xml.text("AddtlInf", text))?;
    xml.close(name)
}
