//! The checks of payees in an acmt.023, and the acmt.024 that answers them.

use std::io;

use tributary_client::TimeMs;
use tributary_client::messages::{PayeeCheck, PayeeQuestion};

use super::cases::{swapped_parties, write_all};
use super::document::{Document, Kind, Writer, write_id_and_time};
use super::element::{Element, Invalid};
use super::fields::{Agent, ID_MAX, NAME_MAX, account, fitted};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checks {
    pub all: Vec<Check>,
    message_id: String,
    parties: [Element; 2],
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// The bank of the account.
    pub agent: Agent,
    pub question: PayeeQuestion,
    id: String,
}

impl Document {
    /// The questions of an acmt.023. One without an agent is for the assignee.
    pub fn checks(&self) -> Result<Checks, Invalid> {
        let assignee = Agent::at(&self.message, "Assgnmt/Assgne/Agt")?;
        let path =
            if self.version.is_some() { "PtyAndAcctId/Acct/Id" } else { "PtyAndAcctId/Acct" };
        let read = |check: &Element| {
            let agent = Agent::at(check, "PtyAndAcctId/Agt")?.or_else(|| assignee.clone());
            let question = PayeeQuestion {
                account: account(check, path)?,
                name: check.required("PtyAndAcctId/Pty/Nm", NAME_MAX)?,
            };
            let agent = agent.ok_or_else(|| check.lacks("PtyAndAcctId/Agt"))?;
            Ok(Check { agent, question, id: check.required("Id", ID_MAX)? })
        };
        Ok(Checks {
            all: self
                .transactions("Vrfctn")?
                .into_iter()
                .map(read)
                .collect::<Result<_, Invalid>>()?,
            message_id: self.message.required("Assgnmt/MsgId", ID_MAX)?,
            parties: swapped_parties(self)?,
        })
    }
}

impl Checks {
    /// An acmt.024. `answers` are in the order of the checks.
    pub fn report(&self, answers: &[PayeeCheck], now: TimeMs) -> String {
        Kind::CheckAnswer.write(|xml| {
            xml.open("Assgnmt")?;
            write_id_and_time(xml, now)?;
            write_all(xml, &self.parties)?;
            xml.close("Assgnmt")?;
            xml.text("OrgnlAssgnmt/MsgId", &self.message_id)?;
            self.all
                .iter()
                .zip(answers)
                .try_for_each(|(check, answer)| write_answer(xml, check, answer))
        })
    }
}

fn write_answer(xml: &mut Writer<'_>, check: &Check, answer: &PayeeCheck) -> io::Result<()> {
    let is_match = matches!(answer, PayeeCheck::Match { .. });
    xml.open("Rpt")?;
    xml.text("OrgnlId", &check.id)?;
    xml.text("Vrfctn", if is_match { "true" } else { "false" })?;
    if !is_match {
        xml.text("Rsn/Prtry", answer.result())?;
    }
    if let PayeeCheck::CloseMatch { name } = answer
        && let Some(name) = fitted(name, NAME_MAX)
    {
        xml.text("UpdtdPtyAndAcctId/Pty/Nm", &name)?;
    }
    xml.close("Rpt")
}
