//! What is read of a statement, an entry or a transaction.

use std::collections::BTreeMap;

use crate::limits::CELL_BYTES_MAX;
use crate::map::amount::{self, Mark};

/// The format has no amount with more decimals.
pub const DECIMALS_MAX: u8 = 5;
/// Of amounts, and of charges. The format has far fewer.
const AMOUNTS_MAX: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    Id,
    Number,
    EndToEnd,
    /// The first of the sender's references, of any kind.
    SenderId,
    Account,
    Owner,
    BookingDate,
    ValueDate,
    Status,
    Reversal,
    Return,
    Code,
    Side,
    BatchCount,
    DetailsElsewhere,
    Rate,
    Text,
    Debtor,
    Creditor,
    DebtorAccount,
    CreditorAccount,
}

/// The paths below the element. Versions differ in some.
const PATHS: [(Name, &[&str]); 21] = [
    (Name::Id, &["/Id", "/AcctSvcrRef", "/Refs/AcctSvcrRef"]),
    (Name::Number, &["/NtryRef"]),
    (Name::EndToEnd, &["/Refs/EndToEndId"]),
    (Name::SenderId, &["/Refs/TxId", "/Refs/InstrId", "/Refs/EndToEndId"]),
    (Name::Account, &["/Acct/Id/IBAN", "/Acct/Id/Othr/Id"]),
    (Name::Owner, &["/Acct/Ownr/Nm"]),
    (Name::BookingDate, &["/BookgDt/Dt", "/BookgDt/DtTm"]),
    (Name::ValueDate, &["/ValDt/Dt", "/ValDt/DtTm"]),
    (Name::Status, &["/Sts", "/Sts/Cd", "/Sts/Prtry"]),
    (Name::Reversal, &["/RvslInd"]),
    (Name::Return, &["/RtrInf"]),
    (Name::Code, &["/BkTxCd/Domn/Fmly/SubFmlyCd"]),
    (Name::Side, &["/CdtDbtInd"]),
    (Name::BatchCount, &["/NtryDtls/Btch/NbOfTxs"]),
    (Name::DetailsElsewhere, &["/AddtlInfInd"]),
    (Name::Rate, &["/AmtDtls/InstdAmt/CcyXchg/XchgRate", "/AmtDtls/TxAmt/CcyXchg/XchgRate"]),
    (Name::Text, &["/RmtInf/Ustrd", "/RmtInf/Strd/CdtrRefInf/Ref"]),
    (Name::Debtor, &["/RltdPties/Dbtr/Nm", "/RltdPties/Dbtr/Pty/Nm"]),
    (Name::Creditor, &["/RltdPties/Cdtr/Nm", "/RltdPties/Cdtr/Pty/Nm"]),
    (Name::DebtorAccount, &["/RltdPties/DbtrAcct/Id/IBAN", "/RltdPties/DbtrAcct/Id/Othr/Id"]),
    (Name::CreditorAccount, &["/RltdPties/CdtrAcct/Id/IBAN", "/RltdPties/CdtrAcct/Id/Othr/Id"]),
];

/// The amounts of a transaction. The first two are also what a released program read.
pub const AMOUNTS: [&str; 5] = [
    "/Amt",
    "/AmtDtls/TxAmt/Amt",
    "/AmtDtls/CntrValAmt/Amt",
    "/AmtDtls/InstdAmt/Amt",
    "/AmtDtls/PrtryAmt/Amt",
];

#[derive(Debug, Clone)]
pub struct Money {
    pub text: String,
    pub currency: Option<String>,
}

#[derive(Default)]
pub struct Element {
    pub line: u32,
    values: BTreeMap<Name, String>,
    /// Each with its index of [`AMOUNTS`].
    pub amounts: Vec<(usize, Money)>,
    /// Each with whether it is in the account's favour.
    pub charges: Vec<(Money, bool)>,
    pub total_of_charges: Option<Money>,
}

impl Money {
    /// In the smallest unit of the format.
    pub fn size(&self) -> Option<i128> {
        amount::decimal(&self.text, Some(Mark::Point), DECIMALS_MAX).ok()
    }
}

impl Element {
    pub fn at(line: u32) -> Self {
        Self { line, ..Self::default() }
    }

    pub fn get(&self, name: Name) -> Option<&str> {
        self.values.get(&name).map(String::as_str)
    }

    /// Its own amount, in whatever currency.
    pub fn amount(&self) -> Option<&Money> {
        self.amounts.iter().find(|(kind, _)| *kind < 2).map(|(_, money)| money)
    }

    /// Takes the text of an element below it. The first value of each name stays.
    pub fn set(&mut self, path: &str, text: &str, currency: Option<String>) {
        let money = || Money { text: text.to_owned(), currency };
        match (path, AMOUNTS.iter().position(|it| *it == path)) {
            _ if text.is_empty() || self.amounts.len() + self.charges.len() == AMOUNTS_MAX => {}
            (_, Some(kind)) => self.amounts.push((kind, money())),
            ("/Chrgs/Amt" | "/Chrgs/Rcrd/Amt", _) => self.charges.push((money(), false)),
            ("/Chrgs/TtlChrgsAndTaxAmt", _) => self.total_of_charges = Some(money()),
            ("/Chrgs/CdtDbtInd" | "/Chrgs/Rcrd/CdtDbtInd", _) => {
                self.charges.last_mut().into_iter().for_each(|last| last.1 = text == "CRDT");
            }
            _ => {}
        }
        for (name, _) in PATHS.iter().filter(|(_, paths)| paths.contains(&path)) {
            // These two say something by being there.
            let is_sign = matches!(name, Name::Return | Name::DetailsElsewhere);
            if matches!(text, "" | "NOTPROVIDED" | "NONREF") && !is_sign {
                continue;
            }
            let is_more = *name == Name::Text && self.values.contains_key(name);
            let value = self.values.entry(*name).or_insert_with(|| text.to_owned());
            if is_more && value.len() < CELL_BYTES_MAX {
                value.push_str(text);
            }
        }
    }
}
