//! The ids and texts by which a message refers to its transfers, also if it has no UETR.

use tributary_database::texts::Remittance;

use super::document::{BEFORE_UETR, Document, Kind};
use super::element::{Element, Invalid};
use super::fields::{Agent, ID_MAX, NAME_MAX, Uetr, fitted};

const NO_ID: &str = "NOTPROVIDED";
const LINE_MAX: usize = 140;

/// What one transaction says about the transfer that it orders or concerns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct References {
    pub uetr: Option<Uetr>,
    /// `TxId` or `OrgnlTxId`.
    pub transaction_id: Option<String>,
    /// The ids that a camt.056 has, or that a camt.029 repeats. They are distinct.
    pub recall_ids: Vec<String>,
    /// The original debtor's bank, or else the addressee, which can be a clearing house.
    pub agent: Option<Agent>,
}

impl Document {
    /// One for each transaction. An acmt.023 has none, which is an error.
    pub fn references(&self) -> Result<Vec<References>, Invalid> {
        let (message, name) = (&self.message, self.kind.transaction_path());
        let all = match self.kind {
            Kind::Transfer | Kind::Return => self.transactions(name)?,
            _ => vec![message.get(name)?],
        };
        let (uetr, id) = match self.kind {
            Kind::Transfer => ("PmtId/UETR", "PmtId/TxId"),
            _ => ("OrgnlUETR", "OrgnlTxId"),
        };
        let addressee = first_agent(message, ["GrpHdr/InstdAgt", "Assgnmt/Assgne/Agt"]);
        let read = |transaction: &Element| -> Result<References, Invalid> {
            let uetr = transaction.find(uetr)?.map(|it| it.text.parse::<Uetr>()).transpose()?;
            let id = transaction.optional(id, ID_MAX);
            let agent = first_agent(transaction, ["OrgnlTxRef/DbtrAgt", "InstdAgt"]);
            let agent = agent.or_else(|| addressee.clone()).transpose();
            // A UETR is enough, so a fault in the others does not matter beside it.
            let (id, agent) = match uetr {
                Some(_) => (id.unwrap_or(None), agent.unwrap_or(None)),
                None => (id?, agent?),
            };
            let transaction_id = id.filter(|it| it != NO_ID);
            Ok(References { uetr, transaction_id, recall_ids: self.recall_ids(), agent })
        };
        let numbered = (1_usize..).zip(all);
        numbered
            .map(|(number, it)| {
                read(it).map_err(|rule| Invalid(format!("{name} {number}: {rule}")))
            })
            .collect()
    }

    /// Sets or replaces the UETR of each transaction.
    pub fn with_uetrs(&self, uetrs: &[Uetr]) -> Result<Self, Invalid> {
        let (mut document, mut before) = (self.clone(), BEFORE_UETR.to_vec());
        if self.kind == Kind::RecallAnswer {
            before.push("OrgnlClrSysRef");
        }
        let (path, name) = match self.kind {
            Kind::Transfer => ("CdtTrfTxInf/PmtId", "UETR"),
            kind => (kind.transaction_path(), "OrgnlUETR"),
        };
        let parents = document.message.each_mut(path);
        if parents.len() != uetrs.len() {
            return Err(Invalid(format!("the message must have {} {path}", uetrs.len())));
        }
        for (parent, uetr) in parents.into_iter().zip(uetrs) {
            parent.set(Element::leaf(name, &uetr.to_string()), &before);
        }
        Ok(document)
    }

    /// What a statement shows of a forwarded pacs.008 or pacs.004. It never fails, because the money has arrived.
    pub fn remittance(&self) -> Remittance {
        let transaction = self.kind.transaction_path();
        let texts = |paths: &[&str], characters_max: usize| -> Vec<String> {
            let all = paths.iter().flat_map(|it| self.message.each(&format!("{transaction}/{it}")));
            all.filter_map(|it| fitted(&it.text, characters_max)).collect()
        };
        let lines = ["RmtInf/Ustrd", "RmtInf/Strd/AddtlRmtInf", "RtrRsnInf/AddtlInf"];
        Remittance {
            end_to_end_id: texts(&["PmtId/EndToEndId", "OrgnlEndToEndId"], ID_MAX).first().cloned(),
            debtor_name: texts(&["Dbtr/Nm", "RtrChain/Dbtr/Pty/Nm"], NAME_MAX).first().cloned(),
            lines: texts(&lines, LINE_MAX),
            references: texts(&["RmtInf/Strd/CdtrRefInf/Ref", "RmtInf/Strd/RfrdDocInf/Nb"], ID_MAX),
        }
    }

    /// An id that breaks the schema names no recall.
    fn recall_ids(&self) -> Vec<String> {
        let id = |path: &str| self.message.optional(path, ID_MAX).unwrap_or(None);
        let of_group = |path: &str| id(&format!("CxlDtls/OrgnlGrpInfAndSts/{path}"));
        let is_of_recall = || of_group("OrgnlMsgNmId").is_some_and(|it| it.starts_with("camt.056"));
        let all = match self.kind {
            Kind::Recall => vec![id("Assgnmt/Id"), id("Case/Id"), id("Undrlyg/TxInf/Case/Id")],
            Kind::RecallAnswer => vec![
                id("RslvdCase/Id"),
                of_group("RslvdCase/Id"),
                id("CxlDtls/TxInfAndSts/RslvdCase/Id"),
                of_group("OrgnlMsgId").filter(|_| is_of_recall()),
            ],
            _ => Vec::new(),
        };
        let mut distinct = Vec::new();
        for id in all.into_iter().flatten() {
            if id != NO_ID && !distinct.contains(&id) {
                distinct.push(id);
            }
        }
        distinct
    }
}

fn first_agent(parent: &Element, paths: [&str; 2]) -> Option<Result<Agent, Invalid>> {
    paths.into_iter().find_map(|path| Agent::at(parent, path).transpose())
}
