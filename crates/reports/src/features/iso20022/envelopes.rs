//! Finds the one message in a file, whatever a network has wrapped around it.

use super::element::{Element, Invalid};

pub(super) const NAMESPACE: &str = "urn:iso:std:iso:20022:tech:xsd:";

#[derive(Default)]
struct Found {
    /// `None` stands for a message in an unknown namespace, which must not be skipped silently.
    documents: Vec<Option<Element>>,
    fields: Element,
}

/// Returns the message as a `Document`, and the envelope's fields that restrict a payment.
pub(super) fn open(root: Element) -> Result<(Element, Element), Invalid> {
    let mut found = Found::default();
    found.collect(root, "");
    match (found.documents.len(), found.documents.pop().flatten()) {
        (count @ 2.., _) => Err(Invalid(format!("the file has {count} messages: post each alone"))),
        (_, Some(document)) => Ok((document, found.fields)),
        _ => Err(Invalid(format!("it must have one Document in a namespace {NAMESPACE}…"))),
    }
}

impl Found {
    fn collect(&mut self, mut element: Element, outer: &str) {
        let own = element.namespace.take().unwrap_or_else(|| outer.to_owned());
        let namespace_of = |it: &Element| it.namespace.as_ref().unwrap_or(&own).clone();
        let header = element.all("GrpHdr").chain(element.all("Assgnmt")).next();
        let of_header = header.map(namespace_of);
        if let Some(namespace) = as_iso(&own).filter(|_| element.name == "Document") {
            self.documents.push(Some(Element { namespace: Some(namespace), ..element }));
        } else if let Some(namespace) = of_header.as_deref().and_then(as_iso) {
            // RTP has no `Document`. In STEP2 even the message's element has the envelope's namespace.
            for child in &mut element.children {
                let inner = Some(namespace_of(child));
                child.namespace = if inner == of_header { None } else { inner };
            }
            let document = Element::parent("Document", vec![element]);
            self.documents.push(Some(Element { namespace: Some(namespace), ..document }));
        } else if matches!(element.name.as_str(), "CpyDplct" | "BizPrcgDt" | "TstCode") {
            self.fields.children.push(element);
        } else if element.name != "Rltd" {
            // `Rltd` is the header of another message.
            let before = self.documents.len();
            element.children.into_iter().for_each(|it| self.collect(it, &own));
            if of_header.is_some() && self.documents.len() == before {
                self.documents.push(None);
            }
        }
    }
}

/// Swift has its own namespaces for ISO's messages, beside those for its envelopes.
fn as_iso(namespace: &str) -> Option<String> {
    let is_message = |name: &&str| name.split('.').map(str::len).eq([4, 3, 3, 2]);
    let of_swift = namespace.strip_prefix("urn:swift:xsd:").filter(is_message);
    namespace.strip_prefix(NAMESPACE).or(of_swift).map(|name| format!("{NAMESPACE}{name}"))
}
