//! Reads a message of any known version, and writes documents of the forwarded ones.

use std::cmp::Ordering;
use std::io;

use tributary_client::TimeMs;

use super::element::{Element, Invalid};
use super::envelopes::{self, NAMESPACE};
use super::versions::{self, MOVED_MAX, Rule, convert, supplement};
use crate::show::times::iso;
use crate::show::xml::Xml;

/// In one message.
pub const TRANSACTIONS_MAX: usize = 1_000;
/// Of a message with one transaction, as it goes to another institution.
pub const FORWARDED_BYTES_MAX: usize = 64 << 10;
/// The fields that the schemas put before `UETR` or `OrgnlUETR`.
pub(super) const BEFORE_UETR: [&str; 13] = [
    "InstrId",
    "EndToEndId",
    "TxId",
    "RtrId",
    "StsId",
    "CxlId",
    "Case",
    "CxlStsId",
    "RslvdCase",
    "OrgnlGrpInf",
    "OrgnlInstrId",
    "OrgnlEndToEndId",
    "OrgnlTxId",
];
const GROUP_STATUS: &str = "OrgnlGrpInfAndSts";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Transfer,
    Status,
    Return,
    Recall,
    RecallAnswer,
    Check,
    CheckAnswer,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    pub kind: Kind,
    /// `None` for the one that is forwarded.
    pub(super) version: Option<u8>,
    pub(super) message: Element,
    /// Its children are the fields of the business header that restrict a payment.
    pub(super) envelope: Element,
}

pub(super) type Writer<'a> = Xml<&'a mut Vec<u8>>;

impl Kind {
    const READ: [Self; 6] =
        [Self::Transfer, Self::Status, Self::Return, Self::Recall, Self::RecallAnswer, Self::Check];

    /// Such as `pacs.008.001.08`.
    pub const fn name(self) -> &'static str {
        self.names().0
    }

    /// Those of the message, and of the element in `Document`.
    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Transfer => ("pacs.008.001.08", "FIToFICstmrCdtTrf"),
            Self::Status => ("pacs.002.001.10", "FIToFIPmtStsRpt"),
            Self::Return => ("pacs.004.001.10", "PmtRtr"),
            Self::Recall => ("camt.056.001.08", "FIToFIPmtCxlReq"),
            Self::RecallAnswer => ("camt.029.001.09", "RsltnOfInvstgtn"),
            Self::Check => ("acmt.023.001.02", "IdVrfctnReq"),
            Self::CheckAnswer => ("acmt.024.001.02", "IdVrfctnRpt"),
        }
    }

    /// The first version that is read, the one of [`Self::name`], and the last. A later one is refused, because a new
    /// field can restrict a payment.
    const fn versions(self) -> (u8, u8, u8) {
        match self {
            Self::Transfer => (2, 8, 14),
            Self::Status => (3, 10, 16),
            Self::Return => (2, 10, 15),
            Self::Recall => (1, 8, 12),
            Self::RecallAnswer => (3, 9, 14),
            Self::Check | Self::CheckAnswer => (2, 2, 4),
        }
    }

    pub(super) fn name_in(self, version: Option<u8>) -> String {
        let stem = self.name().trim_end_matches(|it: char| it.is_ascii_digit());
        format!("{stem}{:02}", version.unwrap_or(self.versions().1))
    }

    pub(super) const fn transaction_path(self) -> &'static str {
        match self {
            Self::Transfer => "CdtTrfTxInf",
            Self::Return => "TxInf",
            Self::Recall => "Undrlyg/TxInf",
            Self::RecallAnswer => "CxlDtls/TxInfAndSts",
            _ => "TxInfAndSts",
        }
    }

    fn and_version(name: &str) -> Result<(Self, Option<u8>), Invalid> {
        let mut known = Vec::new();
        for kind in Self::READ {
            let (first, forwarded, last) = kind.versions();
            if let Some(version) = (first..=last).find(|it| kind.name_in(Some(*it)) == name) {
                return Ok((kind, (version != forwarded).then_some(version)));
            }
            known.push(format!("{} to {last:02}", kind.name_in(Some(first))));
        }
        Err(Invalid(format!("{name} is none of {}", known.join(", "))))
    }

    /// A new message of this kind.
    pub(super) fn write(self, content: impl FnOnce(&mut Writer<'_>) -> io::Result<()>) -> String {
        let (mut bytes, (name, element)) = (Vec::new(), self.names());
        let mut xml = Xml::new(&mut bytes);
        let begun = xml.begin(&format!("{NAMESPACE}{name}")).and_then(|()| xml.open(element));
        let written = begun.and_then(|()| content(&mut xml)).and_then(|()| xml.close(element));
        written.and_then(|()| xml.end()).expect("memory can be written");
        String::from_utf8(bytes).expect("only text is written")
    }
}

impl Document {
    /// The file can be an envelope, with a header or without.
    pub fn read(bytes: &[u8]) -> Result<Self, Invalid> {
        let (root, envelope) = envelopes::open(Element::parse(bytes)?)?;
        let mut document = Self { envelope, ..Self::of(root)? };
        if document.version.is_some_and(|it| it < document.kind.versions().1) {
            convert(&mut document.message, versions::renamed, &mut |_, _| {});
        }
        if document.has_group_status() {
            inherit_status(&mut document.message);
        }
        Ok(document)
    }

    /// What another institution has sent goes on to a bank's system as it is. So it must have nothing that two
    /// parsers may read differently: no envelope, comment, section, instruction or other encoding.
    pub fn read_forwarded(text: &str) -> Result<Self, Invalid> {
        let rest = text.strip_prefix(r#"<?xml version="1.0" encoding="UTF-8"?>"#).unwrap_or(text);
        if text.len() > FORWARDED_BYTES_MAX || rest.contains("<!") || rest.contains("<?") {
            return Err(Invalid("the document is too large, or has more than elements".to_owned()));
        }
        let document = Self::of(Element::parse(text.as_bytes())?)?;
        if document.needs_conversion() {
            let name = document.kind.name();
            return Err(Invalid(format!("the document is no {name} about single transactions")));
        }
        Ok(document)
    }

    /// Whether [`Self::to_forwarded`] changes more than the envelope.
    pub fn needs_conversion(&self) -> bool {
        self.version.is_some() || self.has_group_status()
    }

    fn has_group_status(&self) -> bool {
        self.kind == Kind::Status && self.message.all(GROUP_STATUS).next().is_some()
    }

    /// How its fields become those of the forwarded version.
    pub(super) fn rule(&self) -> Rule {
        let forwarded = self.kind.versions().1;
        match (self.version.unwrap_or(forwarded).cmp(&forwarded), self.kind) {
            (Ordering::Equal, _) => |_, _| true,
            (Ordering::Less, _) => versions::older,
            (_, Kind::Return) => versions::newer_return,
            (_, Kind::Check) => versions::newer_check,
            _ => versions::newer,
        }
    }

    /// The part that is passed on to another institution.
    #[must_use]
    pub fn without_envelope(self) -> Self {
        Self { envelope: Element::default(), ..self }
    }

    /// In the version of [`Kind::name`]. What that cannot express moves to supplementary data.
    pub fn to_forwarded(&self) -> Result<String, Invalid> {
        let (mut message, mut moved) = (self.message.clone(), Vec::new());
        let mut keep = |path: &str, field: Element| {
            if moved.len() <= MOVED_MAX {
                moved.push(supplement(path, field));
            }
        };
        if self.has_group_status() {
            // A gateway of 0.3 refuses it.
            convert(&mut message, |_, field| field.name != GROUP_STATUS, &mut keep);
        }
        convert(&mut message, self.rule(), &mut keep);
        if moved.len() > MOVED_MAX {
            let name = self.kind.name();
            return Err(Invalid(format!("over {MOVED_MAX} fields have no place in {name}")));
        }
        message.children.append(&mut moved);
        let text = self.kind.write(|xml| message.children.iter().try_for_each(|it| it.write(xml)));
        if text.len() > FORWARDED_BYTES_MAX {
            let rule =
                format!("a transaction with its header has at most {FORWARDED_BYTES_MAX} bytes");
            return Err(Invalid(rule));
        }
        // It can be deeper than it came, and a paid message must be readable.
        Self::read_forwarded(&text)?;
        Ok(text)
    }

    fn of(mut document: Element) -> Result<Self, Invalid> {
        let name = document.namespace.as_deref().and_then(|it| it.strip_prefix(NAMESPACE));
        let name = name.filter(|_| document.name == "Document");
        let (kind, version) = Kind::and_version(name.unwrap_or("it"))?;
        check_namespaces(&document)?;
        match document.children.pop() {
            Some(message) if document.children.is_empty() && message.name == kind.names().1 => {
                let message = Element::parent(&message.name, message.children);
                Ok(Self { kind, version, message, envelope: Element::default() })
            }
            _ => Err(Invalid(format!("Document must have one {}", kind.names().1))),
        }
    }

    /// The elements of this name in the message: at least one.
    pub(super) fn transactions(&self, name: &str) -> Result<Vec<&Element>, Invalid> {
        let all: Vec<_> = self.message.all(name).collect();
        if !(1..=TRANSACTIONS_MAX).contains(&all.len()) {
            return Err(Invalid(format!("a message has 1 to {TRANSACTIONS_MAX} {name}")));
        }
        Ok(all)
    }
}

/// 128 random bits. In a message that is passed on, they are the salt of its fingerprint.
pub(super) fn new_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

pub(super) fn write_id_and_time(xml: &mut Writer<'_>, now: TimeMs) -> io::Result<()> {
    xml.text("MsgId", &new_id())?;
    xml.text("CreDtTm", &iso(now))
}

/// SEPA confirms a transfer by the status of its group alone.
fn inherit_status(report: &mut Element) {
    let statuses = report.each("OrgnlGrpInfAndSts/GrpSts");
    let [status] = statuses[..] else { return };
    let status = Element::leaf("TxSts", &status.text);
    if let [only] = &mut report.each_mut("TxInfAndSts")[..]
        && only.each("TxSts").is_empty()
    {
        only.set(status, &[&BEFORE_UETR[..], &["OrgnlUETR"][..]].concat());
    }
}

/// Only supplementary data has elements of other namespaces.
fn check_namespaces(element: &Element) -> Result<(), Invalid> {
    element.children.iter().try_for_each(|child| match child.namespace {
        _ if element.name == "Envlp" => Ok(()),
        Some(_) => Err(Invalid(format!("{} is in another namespace than its message", child.name))),
        None => check_namespaces(child),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_forwarded_is_refused() {
        let bare = |version: &str, more: &str| {
            format!("<PmtRtr xmlns='{NAMESPACE}pacs.004.001.{version}'><GrpHdr/>{more}</PmtRtr>")
        };
        let (one, deep) = (bare("09", ""), "<a>".repeat(31) + &"</a>".repeat(31));
        for (xml, said) in [
            (bare("16", ""), "pacs.004.001.02 to 15"),
            (bare("9", ""), "is none of"),
            (format!("<e>{one}{one}</e>"), "has 2 messages"),
            (format!("<e>{one}<Other><GrpHdr/></Other></e>"), "has 2 messages"),
            (bare("09", "<TxInf xmlns='u'/>"), "another namespace"),
            (bare("10", &deep), "deeper than"),
            (bare("15", &"<CareOf/>".repeat(MOVED_MAX + 1)), "over 256 fields"),
        ] {
            let error =
                Document::read(xml.as_bytes()).and_then(|it| it.to_forwarded()).unwrap_err();
            assert!(error.0.contains(said), "{error}");
        }
        let wrapped = format!("<e><GrpHdr/>{one}</e>").replace(NAMESPACE, "urn:swift:xsd:");
        let forwarded = Document::read(wrapped.as_bytes()).unwrap().to_forwarded().unwrap();
        for unconverted in [forwarded.replace(".10", ".09"), bare("10", "")] {
            assert!(Document::read_forwarded(&unconverted).is_err());
        }
    }
}
