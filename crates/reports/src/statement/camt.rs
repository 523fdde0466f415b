//! A statement as ISO 20022 camt.053.001.08, which accounting programs import.
//!
//! The schema's identifiers are shorter than ours. So an account id stands without its prefix
//! `tacc1`, and a payment id without hyphens.

use std::io::{self, Write};

use quick_xml::events::{BytesDecl, BytesEnd, BytesStart, BytesText, Event};
use tributary_client::{AccountId, Balance, PaymentId, TimeMs, new_payment_id, wall_clock};

use super::{Line, Summary, WriteError, Writer};
use crate::times::iso;

const NAMESPACE: &str = "urn:iso:std:iso:20022:tech:xsd:camt.053.001.08";
/// The schema's limits for an amount.
const DECIMALS_MAX: u8 = 5;
const DIGITS_MAX: usize = 18;
/// Of an epoch's id in a bank reference, which has at most 35 characters.
const EPOCH_DIGITS: usize = 8;

pub struct Camt<W: Write>(quick_xml::Writer<W>);

impl<W: Write> Camt<W> {
    /// Fails if the schema cannot express the statement. Nothing is written then.
    pub fn new(out: W, summary: &Summary) -> Result<Self, WriteError> {
        let code = summary.asset.code;
        let is_currency = code.as_str().len() == 3
            && code.as_str().bytes().all(|byte| byte.is_ascii_uppercase())
            && summary.asset.scale <= DECIMALS_MAX;
        if !is_currency {
            return Err(WriteError::Unfit(format!(
                "camt.053 needs a currency of three letters with at most {DECIMALS_MAX} decimals, \
                 which {code} is not"
            )));
        }
        summary.check_digits("camt.053", DIGITS_MAX)?;
        Ok(Self(quick_xml::Writer::new_with_indent(out, ' ', 1)))
    }

    /// Opens the nested elements of a path such as `Acct/Id`.
    fn open(&mut self, path: &str) -> io::Result<()> {
        path.split('/').try_for_each(|name| self.0.write_event(Event::Start(BytesStart::new(name))))
    }

    fn close(&mut self, path: &str) -> io::Result<()> {
        path.rsplit('/').try_for_each(|name| self.0.write_event(Event::End(BytesEnd::new(name))))
    }

    fn text(&mut self, path: &str, text: &str) -> io::Result<()> {
        self.open(path)?;
        self.0.write_event(Event::Text(BytesText::new(text)))?;
        self.close(path)
    }

    fn amount(&mut self, summary: &Summary, minor: Balance) -> io::Result<()> {
        let number = summary.money(minor).decimal();
        let element = self.0.create_element("Amt");
        let element = element.with_attribute(("Ccy", summary.asset.code.as_str()));
        element.write_text_content(BytesText::new(number.trim_start_matches('-')))?;
        self.text("CdtDbtInd", if minor.is_negative() { "DBIT" } else { "CRDT" })
    }

    fn balance(&mut self, of: &Summary, code: &str, minor: Balance, at: TimeMs) -> io::Result<()> {
        self.open("Bal")?;
        self.text("Tp/CdOrPrtry/Cd", code)?;
        self.amount(of, minor)?;
        self.text("Dt/DtTm", &iso(at))?;
        self.close("Bal")
    }
}

impl<W: Write> Writer for Camt<W> {
    fn begin(&mut self, summary: &Summary) -> io::Result<()> {
        let (id, now) = (payment_id(new_payment_id()), iso(wall_clock()));
        // Here a period includes its end. So the closing balance has the date of the last day.
        let from = summary.period.start;
        let to = summary.period.end.minus_ms(1).max(from);
        self.0.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
        let document = BytesStart::new("Document").with_attributes([("xmlns", NAMESPACE)]);
        self.0.write_event(Event::Start(document))?;
        self.open("BkToCstmrStmt/GrpHdr")?;
        self.text("MsgId", &id)?;
        self.text("CreDtTm", &now)?;
        self.close("GrpHdr")?;
        self.open("Stmt")?;
        self.text("Id", &id)?;
        self.text("CreDtTm", &now)?;
        self.open("FrToDt")?;
        self.text("FrDtTm", &iso(from))?;
        self.text("ToDtTm", &iso(to))?;
        self.close("FrToDt")?;
        self.open("Acct")?;
        self.text("Id/Othr/Id", &account_id(summary.account))?;
        self.text("Ccy", summary.asset.code.as_str())?;
        self.text("Nm", &summary.name)?;
        self.close("Acct")?;
        self.balance(summary, "OPBD", summary.opening, from)?;
        self.balance(summary, "CLBD", summary.closing, to)?;
        self.text("TxsSummry/TtlNtries/NbOfNtries", &summary.count.to_string())
    }

    fn movement(&mut self, summary: &Summary, line: &Line, _: Balance) -> io::Result<()> {
        let (movement, payment) = (&line.movement, &line.movement.entry.payment);
        let (time, reference) = (iso(movement.entry.time), payment.reference.to_string());
        // Importers drop entries whose reference they know. A position is unique in its epoch; a
        // payment id only on its chain.
        let (chain, position) = (movement.chain, movement.entry.position);
        let epoch = summary.epochs.as_ref().and_then(|it| it.at(chain, position.height()));
        let suffix = epoch.map(|it| format!("/{:.EPOCH_DIGITS$}", it.id().to_string()));
        let place = format!("{chain}/{position}{}", suffix.unwrap_or_default());
        self.open("Ntry")?;
        self.amount(summary, movement.change)?;
        self.text("Sts/Cd", "BOOK")?;
        self.text("BookgDt/DtTm", &time)?;
        self.text("ValDt/DtTm", &time)?;
        self.text("AcctSvcrRef", &place)?;
        self.text("BkTxCd/Prtry/Cd", line.words.type_field)?;
        self.open("NtryDtls/TxDtls/Refs")?;
        self.text("EndToEndId", if reference.is_empty() { "NOTPROVIDED" } else { &reference })?;
        self.text("TxId", &payment_id(payment.id))?;
        self.close("Refs")?;
        let party = if movement.change.is_negative() { "Cdtr" } else { "Dbtr" };
        self.open("RltdPties")?;
        self.text(&format!("{party}/Pty/Nm"), &line.counterparty)?;
        self.text(&format!("{party}Acct/Id/Othr/Id"), &account_id(movement.counterparty))?;
        self.close("Ntry/NtryDtls/TxDtls/RltdPties")
    }

    fn end(&mut self, summary: &Summary) -> io::Result<()> {
        let as_of = format!("as of block {} of chain {}", summary.height, summary.chain);
        self.text("AddtlStmtInf", &as_of)?;
        self.close("Document/BkToCstmrStmt/Stmt")?;
        writeln!(self.0.get_mut())?;
        self.0.get_mut().flush()
    }
}

fn account_id(account: AccountId) -> String {
    account.to_string().replacen("tacc1", "", 1)
}

fn payment_id(id: PaymentId) -> String {
    format!("{:032x}", id.get())
}
