//! Finds the one message in a file, and writes documents.

use std::io;

use tributary_client::TimeMs;

use super::element::{Element, Invalid};
use crate::show::times::iso;
use crate::show::xml::Xml;

const NAMESPACE: &str = "urn:iso:std:iso:20022:tech:xsd:";
/// In one message.
pub const TRANSACTIONS_MAX: usize = 1_000;
/// Of a message with one transaction, as it goes to another institution.
pub const FORWARDED_BYTES_MAX: usize = 64 << 10;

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
        let (mut found, mut envelope) = (Vec::new(), Element::default());
        collect(Element::parse(bytes)?, &mut found, &mut envelope.children);
        match <[Element; 1]>::try_from(found) {
            Ok([document]) => Ok(Self { envelope, ..Self::of(document)? }),
            Err(_) => {
                Err(Invalid(format!("it must have one Document in a namespace {NAMESPACE}…")))
            }
        }
    }

    /// What another institution has sent goes on to a bank's system as it is. So it must have nothing that two
    /// parsers may read differently: no envelope, comment, section, instruction or other encoding.
    pub fn read_forwarded(text: &str) -> Result<Self, Invalid> {
        let rest = text.strip_prefix(r#"<?xml version="1.0" encoding="UTF-8"?>"#).unwrap_or(text);
        if text.len() > FORWARDED_BYTES_MAX || rest.contains("<!") || rest.contains("<?") {
            return Err(Invalid("the document is too large, or has more than elements".to_owned()));
        }
        Self::of(Element::parse(text.as_bytes())?)
    }

    /// The part that is passed on to another institution.
    #[must_use]
    pub fn without_envelope(self) -> Self {
        Self { envelope: Element::default(), ..self }
    }

    pub fn to_forwarded(&self) -> Result<String, Invalid> {
        let text =
            self.kind.write(|xml| self.message.children.iter().try_for_each(|it| it.write(xml)));
        if text.len() > FORWARDED_BYTES_MAX {
            let rule =
                format!("a transaction with its header has at most {FORWARDED_BYTES_MAX} bytes");
            return Err(Invalid(rule));
        }
        Ok(text)
    }

    fn of(mut document: Element) -> Result<Self, Invalid> {
        let name = document.namespace.as_deref().and_then(|it| it.strip_prefix(NAMESPACE));
        let kind = Kind::READ.into_iter().find(|it| Some(it.name()) == name);
        let Some(kind) = kind.filter(|_| document.name == "Document") else {
            let known = Kind::READ.map(Kind::name).join(", ");
            return Err(Invalid(format!("{} is none of {known}", name.unwrap_or("it"))));
        };
        check_namespaces(&document)?;
        match document.children.pop() {
            Some(message) if document.children.is_empty() && message.name == kind.names().1 => {
                Ok(Self { kind, message, envelope: Element::default() })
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

fn collect(element: Element, documents: &mut Vec<Element>, fields: &mut Vec<Element>) {
    let is_iso = element.namespace.as_ref().is_some_and(|it| it.starts_with(NAMESPACE));
    if is_iso && element.name == "Document" {
        documents.push(element);
    } else if matches!(element.name.as_str(), "CpyDplct" | "BizPrcgDt") {
        fields.push(element);
    } else if element.name != "Rltd" {
        // `Rltd` is the header of another message.
        element.children.into_iter().for_each(|it| collect(it, documents, fields));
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
