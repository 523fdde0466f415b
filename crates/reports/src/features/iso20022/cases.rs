//! The messages about one transfer that move no money: its recall, the answer to that, and a creditor's status.

use std::io;

use tributary_client::TimeMs;

use super::document::{Document, Kind, Writer, new_id};
use super::element::{DEPTH_MAX, Element, Invalid};
use super::fields::{Agent, ID_MAX, Uetr};
use super::payment_orders::write_reason;
use super::versions::convert;
use crate::show::times::iso;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Case {
    pub uetr: Uetr,
    /// The bank that it is for, if the message names it.
    pub addressee: Option<Agent>,
    transaction: Element,
}

/// What became of a recall at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecallStatus {
    /// The creditor's bank has it, and will answer.
    PassedOn,
    /// The transfer was not paid, and never will be.
    Cancelled,
    NoSuchTransfer,
}

impl Document {
    /// What a camt.056, a camt.029 or a pacs.002 is about.
    pub fn case(&self) -> Result<Case, Invalid> {
        let addressee = match self.kind {
            Kind::Recall | Kind::RecallAnswer => "Assgnmt/Assgne/Agt",
            _ => "GrpHdr/InstdAgt",
        };
        let transaction = self.message.get(self.kind.transaction_path())?.clone();
        match self.kind {
            Kind::Recall if self.message.is_set("Undrlyg/OrgnlGrpInfAndCxl/GrpCxl")? => {
                let rule = "GrpCxl is not supported: recall each transfer in its own camt.056";
                return Err(Invalid(rule.to_owned()));
            }
            Kind::Recall => {
                transaction.optional("CxlId", ID_MAX)?;
                swapped_parties(self)?;
            }
            // A bank that is told of a rejection pays again. Money comes back only by a return.
            Kind::Status
                if !transaction.required("TxSts", ID_MAX)?.starts_with("AC")
                    || !accepts_group(&self.message) =>
            {
                let rule =
                    "a creditor's pacs.002 accepts one transfer: to reject it, send a pacs.004";
                return Err(Invalid(rule.to_owned()));
            }
            _ => {}
        }
        let uetr = transaction.get("OrgnlUETR")?.text.parse()?;
        Ok(Case { uetr, addressee: Agent::at(&self.message, addressee)?, transaction })
    }

    /// The camt.029 that answers this camt.056.
    pub fn recall_answer(&self, status: RecallStatus, now: TimeMs) -> Result<String, Invalid> {
        let (case, parties) = (self.case()?, swapped_parties(self)?);
        let id = case.transaction.optional("CxlId", ID_MAX)?;
        // An id that breaks the schema is not repeated.
        let original = case.transaction.optional("OrgnlTxId", ID_MAX).unwrap_or(None);
        let (whole, of_transaction) = match status {
            RecallStatus::PassedOn => ("PDCR", "PDCR"),
            RecallStatus::Cancelled => ("CNCL", "ACCR"),
            RecallStatus::NoSuchTransfer => ("RJCR", "RJCR"),
        };
        Ok(Kind::RecallAnswer.write(|xml| {
            xml.open("Assgnmt")?;
            xml.text("Id", &new_id())?;
            write_all(xml, &parties)?;
            xml.text("CreDtTm", &iso(now))?;
            xml.close("Assgnmt")?;
            xml.text("Sts/Conf", whole)?;
            xml.open("CxlDtls/TxInfAndSts")?;
            id.iter().try_for_each(|id| xml.text("CxlStsId", id))?;
            original.iter().try_for_each(|id| xml.text("OrgnlTxId", id))?;
            xml.text("OrgnlUETR", &case.uetr.to_string())?;
            xml.text("TxCxlSts", of_transaction)?;
            if status == RecallStatus::NoSuchTransfer {
                write_reason(xml, "CxlStsRsnInf", "NOOR", "no stored pacs.008 has these ids")?;
            }
            xml.close("CxlDtls/TxInfAndSts")
        }))
    }
}

fn accepts_group(report: &Element) -> bool {
    let paths = ["OrgnlGrpInfAndSts/GrpSts", "OrgnlGrpInfAndSts/NbOfTxsPerSts/DtldSts"];
    paths.into_iter().flat_map(|path| report.each(path)).all(|it| it.text.starts_with("AC"))
}

/// The assigner and the assignee of an answer to this message, without what the answer's version lacks.
pub(super) fn swapped_parties(document: &Document) -> Result<[Element; 2], Invalid> {
    let renamed = |path: &str, name: &str| -> Result<Element, Invalid> {
        let mut party = Element { name: name.to_owned(), ..document.message.get(path)?.clone() };
        convert(&mut party, document.rule(), &mut |_, _| {});
        // Above it are `Document`, the message and `Assgnmt`.
        if party.depth() + 3 > DEPTH_MAX {
            return Err(Invalid(format!("{path} is nested deeper than {DEPTH_MAX}")));
        }
        Ok(party)
    };
    Ok([renamed("Assgnmt/Assgne", "Assgnr")?, renamed("Assgnmt/Assgnr", "Assgne")?])
}

pub(super) fn write_all(xml: &mut Writer<'_>, elements: &[Element]) -> io::Result<()> {
    elements.iter().try_for_each(|it| it.write(xml))
}
