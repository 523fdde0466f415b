//! A statement as ISO 20022 camt.053.001.08, which accounting programs import.
//!
//! The schema's identifiers are shorter than ours. So an account id stands without its prefix
//! `tacc1`, and a payment id without hyphens.

use std::io::{self, Write};

use tributary_client::{AccountId, Balance, PaymentId, TimeMs, new_payment_id, wall_clock};
use tributary_database::texts::Remittance;
use uuid::Uuid;

use super::{Line, Summary, TEXTS_MISSING, WriteError, Writer};
use crate::OtherEnd;
use crate::show::xml::{DIGITS_MAX, Xml, check_currency};
use crate::stores::texts::printable;

const NAMESPACE: &str = "urn:iso:std:iso:20022:tech:xsd:camt.053.001.08";
/// Of an epoch's id in a bank reference, which has at most 35 characters.
const EPOCH_DIGITS: usize = 8;
/// The schema's limits for one line of remittance information, and for additional information.
const LINE_CHARACTERS_MAX: usize = 140;
const INFORMATION_CHARACTERS_MAX: usize = 500;

pub struct Camt<W: Write>(Xml<W>);

impl<W: Write> Camt<W> {
    /// Fails if the schema cannot express the statement. Nothing is written then.
    pub fn new(out: W, summary: &Summary) -> Result<Self, WriteError> {
        check_currency("camt.053", &summary.asset)?;
        summary.check_digits("camt.053", DIGITS_MAX)?;
        Ok(Self(Xml::new(out)))
    }

    fn amount(&mut self, summary: &Summary, minor: Balance) -> io::Result<()> {
        self.0.amount("Amt", minor, &summary.asset)?;
        self.0.text("CdtDbtInd", if minor.is_negative() { "DBIT" } else { "CRDT" })
    }

    fn balance(&mut self, of: &Summary, code: &str, minor: Balance, at: TimeMs) -> io::Result<()> {
        self.0.open("Bal")?;
        self.0.text("Tp/CdOrPrtry/Cd", code)?;
        self.amount(of, minor)?;
        self.0.text("Dt/DtTm", &of.zone.iso(at))?;
        self.0.close("Bal")
    }

    /// Both amounts of an exchange, if the schema can express the other one.
    fn amounts(&mut self, summary: &Summary, line: &Line) -> io::Result<()> {
        let Some(OtherEnd { amount, asset: Some(asset), .. }) = &line.other_end else {
            return Ok(());
        };
        if check_currency("camt.053", asset).is_err()
            || amount.minor().to_string().len() > DIGITS_MAX
        {
            return Ok(());
        }
        self.0.open("AmtDtls/TxAmt")?;
        self.0.amount("Amt", line.movement.change, &summary.asset)?;
        self.0.close("TxAmt")?;
        self.0.open("CntrValAmt")?;
        self.0.amount("Amt", amount.minor(), asset)?;
        self.0.close("AmtDtls/CntrValAmt")
    }

    fn references(&mut self, line: &Line) -> io::Result<()> {
        let payment = &line.movement.entry.payment;
        let id = match &line.remittance {
            Some(it) => printable(it.end_to_end_id.as_deref().unwrap_or_default()),
            None => payment.reference.to_string(),
        };
        self.0.text("EndToEndId", if id.is_empty() { "NOTPROVIDED" } else { &id })?;
        if line.remittance.is_some() {
            self.0.text("UETR", &Uuid::from_bytes(payment.reference.0).to_string())?;
        }
        self.0.text("TxId", &payment_id(payment.id))
    }

    fn remittance(&mut self, remittance: &Remittance) -> io::Result<()> {
        if remittance.lines.is_empty() && remittance.references.is_empty() {
            return Ok(());
        }
        self.0.open("RmtInf")?;
        for text in &remittance.lines {
            self.0.text("Ustrd", &printable(text))?;
        }
        for reference in &remittance.references {
            self.0.text("Strd/CdtrRefInf/Ref", &printable(reference))?;
        }
        self.0.close("RmtInf")
    }

    fn texts(&mut self, line: &Line) -> io::Result<()> {
        if let Some(remittance) = &line.remittance {
            self.remittance(remittance)?;
        } else if let Some(text) = &line.texts.reference_text {
            self.0.open("RmtInf")?;
            for part in Vec::from_iter(printable(text).chars()).chunks(LINE_CHARACTERS_MAX) {
                self.0.text("Ustrd", &String::from_iter(part))?;
            }
            self.0.close("RmtInf")?;
        }
        let withdrawal = line.texts.withdrawal.iter().map(|it| it.id.as_str());
        let parts: Vec<_> =
            withdrawal.chain(line.texts.description.iter().map(|it| it.as_str())).collect();
        if parts.is_empty() {
            return Ok(());
        }
        let text: String = parts.join(" ").chars().take(INFORMATION_CHARACTERS_MAX).collect();
        self.0.text("AddtlTxInf", &printable(&text))
    }
}

impl<W: Write> Writer for Camt<W> {
    fn begin(&mut self, summary: &Summary) -> io::Result<()> {
        let (id, now) = (payment_id(new_payment_id()), summary.zone.iso(wall_clock()));
        // Here a period includes its end. So the closing balance has the date of the last day.
        let from = summary.period.start;
        let to = summary.period.end.minus_ms(1).max(from);
        self.0.begin(NAMESPACE)?;
        self.0.open("BkToCstmrStmt/GrpHdr")?;
        self.0.text("MsgId", &id)?;
        self.0.text("CreDtTm", &now)?;
        self.0.close("GrpHdr")?;
        self.0.open("Stmt")?;
        self.0.text("Id", &id)?;
        self.0.text("CreDtTm", &now)?;
        self.0.open("FrToDt")?;
        self.0.text("FrDtTm", &summary.zone.iso(from))?;
        self.0.text("ToDtTm", &summary.zone.iso(to))?;
        self.0.close("FrToDt")?;
        self.0.open("Acct")?;
        self.0.text("Id/Othr/Id", &account_id(summary.account))?;
        self.0.text("Ccy", summary.asset.code.as_str())?;
        self.0.text("Nm", &summary.name)?;
        self.0.close("Acct")?;
        self.balance(summary, "OPBD", summary.opening, from)?;
        self.balance(summary, "CLBD", summary.closing, to)?;
        self.0.text("TxsSummry/TtlNtries/NbOfNtries", &summary.count.to_string())
    }

    fn movement(&mut self, summary: &Summary, line: &Line, _: Balance) -> io::Result<()> {
        let movement = &line.movement;
        let time = summary.zone.iso(movement.entry.time);
        // Importers drop entries whose reference they know. A position is unique in its epoch; a
        // payment id only on its chain.
        let (chain, position) = (movement.chain, movement.entry.position);
        let epoch = summary.epochs.as_ref().and_then(|it| it.at(chain, position.height()));
        let suffix = epoch.map(|it| format!("/{:.EPOCH_DIGITS$}", it.id().to_string()));
        let place = format!("{chain}/{position}{}", suffix.unwrap_or_default());
        self.0.open("Ntry")?;
        self.amount(summary, movement.change)?;
        self.0.text("Sts/Cd", "BOOK")?;
        self.0.text("BookgDt/DtTm", &time)?;
        self.0.text("ValDt/DtTm", &time)?;
        self.0.text("AcctSvcrRef", &place)?;
        self.0.text("BkTxCd/Prtry/Cd", line.words.type_field)?;
        self.0.open("NtryDtls/TxDtls/Refs")?;
        self.references(line)?;
        self.0.close("Refs")?;
        self.amounts(summary, line)?;
        let party = if movement.change.is_negative() { "Cdtr" } else { "Dbtr" };
        self.0.open("RltdPties")?;
        let name = line.remittance.as_ref().and_then(|it| it.debtor_name.as_deref()).map(printable);
        self.0.text(&format!("{party}/Pty/Nm"), name.as_ref().unwrap_or(&line.counterparty))?;
        self.0.text(&format!("{party}Acct/Id/Othr/Id"), &account_id(movement.counterparty))?;
        if let Some(end) = &line.other_end {
            self.0.text(&format!("Ultmt{party}/Pty/Nm"), &end.label)?;
        }
        self.0.close("RltdPties")?;
        self.texts(line)?;
        self.0.close("Ntry/NtryDtls/TxDtls")
    }

    fn end(&mut self, summary: &Summary) -> io::Result<()> {
        let as_of = format!("as of block {} of chain {}", summary.height, summary.chain);
        let remark = if summary.lacks_texts { format!("{as_of}; {TEXTS_MISSING}") } else { as_of };
        self.0.text("AddtlStmtInf", &remark)?;
        self.0.close("BkToCstmrStmt/Stmt")?;
        self.0.end()
    }
}

fn account_id(account: AccountId) -> String {
    account.to_string().replacen("tacc1", "", 1)
}

fn payment_id(id: PaymentId) -> String {
    format!("{:032x}", id.get())
}
