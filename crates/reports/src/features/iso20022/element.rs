//! XML as a tree, read within limits of size and nesting. It has no document types, and so no entities.

use std::fmt::Display;
use std::io::{self, Write};

use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::{BytesRef, BytesStart, Event};
use quick_xml::name::ResolveResult;
use quick_xml::{NsReader, XmlVersion};
use thiserror::Error;
use tributary_service::with_causes;

use crate::show::xml::Xml;

pub const DOCUMENT_BYTES_MAX: usize = 4 << 20;
pub const DEPTH_MAX: usize = 32;
const ELEMENTS_MAX: usize = 200_000;
const ATTRIBUTES_MAX: usize = 16;
/// Of an element, an attribute or a namespace.
const NAME_BYTES_MAX: usize = 128;
const CAUSE_CHARACTERS_MAX: usize = 120;

/// What is wrong with a message, for people.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct Invalid(pub String);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Element {
    pub(super) name: String,
    /// `None` if it is that of its parent.
    pub(super) namespace: Option<String>,
    /// Those without a prefix. The others are hints for validators.
    pub(super) attributes: Vec<(String, String)>,
    /// Empty if it has children.
    pub(super) text: String,
    pub(super) children: Vec<Self>,
}

/// The open elements, each with its namespace. The first one stands for the file.
struct Builder(Vec<(Element, String)>);

impl Element {
    pub(super) fn leaf(name: &str, text: &str) -> Self {
        Self { name: name.to_owned(), text: text.to_owned(), ..Self::default() }
    }

    pub(super) fn parent(name: &str, children: Vec<Self>) -> Self {
        Self { name: name.to_owned(), children, ..Self::default() }
    }

    /// The outermost element of a file.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, Invalid> {
        if bytes.len() > DOCUMENT_BYTES_MAX {
            return Err(Invalid(format!("a message has at most {DOCUMENT_BYTES_MAX} bytes")));
        }
        let text = str::from_utf8(bytes).map_err(|_| Invalid("it is not UTF-8".to_owned()))?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut reader = NsReader::from_str(text);
        reader.config_mut().expand_empty_elements = true;
        Builder(vec![Default::default()]).read(&mut reader).map_err(|Invalid(rule)| {
            let read = usize::try_from(reader.buffer_position()).unwrap_or(usize::MAX);
            let line = 1 + text.bytes().take(read).filter(|it| *it == b'\n').count();
            Invalid(format!("line {line}: {rule}"))
        })
    }

    pub(super) fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |it| it.name == name)
    }

    /// All that is at `path`, however often its steps stand.
    pub(super) fn each(&self, path: &str) -> Vec<&Self> {
        let mut found = vec![self];
        for name in path.split('/') {
            found = found.into_iter().flat_map(|it| it.all(name)).collect();
        }
        found
    }

    pub(super) fn each_mut(&mut self, path: &str) -> Vec<&mut Self> {
        let mut found = vec![self];
        for name in path.split('/') {
            let children = found.into_iter().flat_map(|it| &mut it.children);
            found = children.filter(|it| it.name == name).collect();
        }
        found
    }

    /// Replaces the child of this name, or else inserts it after all that are named in `before`.
    pub(super) fn set(&mut self, child: Self, before: &[&str]) {
        if let Some(old) = self.children.iter_mut().find(|it| it.name == child.name) {
            *old = child;
        } else {
            let last = self.children.iter().rposition(|it| before.contains(&it.name.as_str()));
            self.children.insert(last.map_or(0, |it| it + 1), child);
            self.text.clear();
        }
    }

    pub(super) fn depth(&self) -> usize {
        1 + self.children.iter().map(Self::depth).max().unwrap_or(0)
    }

    /// A step of the path that stands twice is an error, because another reader might take the other one.
    pub(super) fn find(&self, path: &str) -> Result<Option<&Self>, Invalid> {
        let mut element = self;
        for name in path.split('/') {
            let mut found = element.all(name);
            match (found.next(), found.next()) {
                (Some(only), None) => element = only,
                (None, _) => return Ok(None),
                _ => return Err(Invalid(format!("{} has {name} more than once", element.name))),
            }
        }
        Ok(Some(element))
    }

    pub(super) fn get(&self, path: &str) -> Result<&Self, Invalid> {
        self.find(path)?.ok_or_else(|| self.lacks(path))
    }

    /// Whether an indicator is present and not false.
    pub(super) fn is_set(&self, path: &str) -> Result<bool, Invalid> {
        Ok(self.find(path)?.is_some_and(|it| !matches!(it.text.trim_ascii(), "false" | "0")))
    }

    pub(super) fn optional(
        &self,
        path: &str,
        characters_max: usize,
    ) -> Result<Option<String>, Invalid> {
        let Some(Self { text, .. }) = self.find(path)? else { return Ok(None) };
        if !(1..=characters_max).contains(&text.chars().count()) {
            return Err(Invalid(format!("{path} must have 1 to {characters_max} characters")));
        }
        Ok(Some(text.clone()))
    }

    pub(super) fn required(&self, path: &str, characters_max: usize) -> Result<String, Invalid> {
        self.optional(path, characters_max)?.ok_or_else(|| self.lacks(path))
    }

    pub(super) fn lacks(&self, path: &str) -> Invalid {
        Invalid(format!("{} lacks {path}", self.name))
    }

    pub(super) fn write(&self, xml: &mut Xml<impl Write>) -> io::Result<()> {
        let namespace = self.namespace.as_deref().map(|it| ("xmlns", it));
        let attributes = self.attributes.iter().map(|it| (it.0.as_str(), it.1.as_str()));
        xml.open_with(&self.name, namespace.into_iter().chain(attributes))?;
        if self.children.is_empty() {
            xml.content(&self.text)?;
        }
        self.children.iter().try_for_each(|it| it.write(xml))?;
        xml.close(&self.name)
    }
}

impl Builder {
    fn read(mut self, reader: &mut NsReader<&[u8]>) -> Result<Element, Invalid> {
        let mut count = 0;
        loop {
            match reader.read_resolved_event().map_err(|it| malformed(&it))? {
                (_, Event::Start(_)) if count == ELEMENTS_MAX => {
                    return Err(Invalid(format!("a message has at most {ELEMENTS_MAX} elements")));
                }
                (namespace, Event::Start(start)) => {
                    count += 1;
                    self.open(&namespace, &start)?;
                }
                (_, Event::End(_)) => self.close()?,
                (_, Event::Text(text)) => self.add(&text.xml10_content())?,
                (_, Event::CData(text)) => self.add(&text.xml10_content())?,
                (_, Event::GeneralRef(reference)) => self.add(&resolved(&reference)?)?,
                (_, Event::DocType(_)) => return Err(invalid("a message has no DOCTYPE")),
                (_, Event::Eof) => break,
                (_, Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::Empty(_)) => {}
            }
        }
        let is_whole = self.0.len() == 1;
        let file = std::mem::take(&mut self.last().0);
        match <[Element; 1]>::try_from(file.children) {
            Ok([root]) if is_whole && is_blank(&file.text) => Ok(root),
            _ => Err(invalid("it is not one whole XML element")),
        }
    }

    fn last(&mut self) -> &mut (Element, String) {
        self.0.last_mut().expect("the file is never closed")
    }

    fn open(
        &mut self,
        namespace: &ResolveResult<'_>,
        start: &BytesStart<'_>,
    ) -> Result<(), Invalid> {
        if self.0.len() > DEPTH_MAX {
            return Err(Invalid(format!("elements are nested deeper than {DEPTH_MAX}")));
        }
        let is_plain = |it: u8| it.is_ascii_graphic() && !b"<>&\"'".contains(&it);
        let namespace = match namespace {
            ResolveResult::Unbound => "",
            ResolveResult::Bound(it)
                if it.0.len() <= NAME_BYTES_MAX && it.0.bytes().all(is_plain) =>
            {
                it.0
            }
            _ => return Err(invalid("a namespace is not declared, or is no short and plain URI")),
        };
        if namespace.starts_with("http://www.w3.org/XML/") || namespace.ends_with("/xmlns/") {
            return Err(invalid("the namespace is reserved"));
        }
        let mut element = Element {
            name: checked_name(start.local_name().into_inner())?,
            namespace: (namespace != self.last().1).then(|| namespace.to_owned()),
            ..Element::default()
        };
        for (place, attribute) in start.attributes().enumerate() {
            if place == ATTRIBUTES_MAX {
                return Err(Invalid(format!("an element has at most {ATTRIBUTES_MAX} attributes")));
            }
            let attribute = attribute.map_err(|it| malformed(&it))?;
            if attribute.key.prefix().is_none() && attribute.key.0 != "xmlns" {
                let value = attribute
                    .normalized_value(XmlVersion::Implicit1_0)
                    .map_err(|it| malformed(&it))?;
                if value.contains(|it: char| it.is_control() || is_forbidden(it)) {
                    return Err(invalid("an attribute has a control character"));
                }
                element.attributes.push((checked_name(attribute.key.0)?, value.into_owned()));
            }
        }
        self.0.push((element, namespace.to_owned()));
        Ok(())
    }

    fn close(&mut self) -> Result<(), Invalid> {
        let closed = self.0.pop().filter(|_| !self.0.is_empty());
        let (mut element, _) =
            closed.ok_or_else(|| invalid("an element ends that has not begun"))?;
        if !element.children.is_empty() && !is_blank(&std::mem::take(&mut element.text)) {
            return Err(Invalid(format!("{} has text beside its elements", element.name)));
        }
        self.last().0.children.push(element);
        Ok(())
    }

    fn add(&mut self, text: &str) -> Result<(), Invalid> {
        if text.contains(is_forbidden) {
            return Err(invalid("a text has a control character"));
        }
        self.last().0.text.push_str(text);
        Ok(())
    }
}

fn resolved(reference: &BytesRef<'_>) -> Result<String, Invalid> {
    match reference.resolve_char_ref().map_err(|it| malformed(&it))? {
        Some(character) => Ok(character.to_string()),
        None => resolve_xml_entity(reference)
            .map(str::to_owned)
            .ok_or_else(|| invalid("an entity is unknown")),
    }
}

fn checked_name(name: &str) -> Result<String, Invalid> {
    let is_name = name.len() <= NAME_BYTES_MAX
        && name.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_')
        && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-.".contains(&it));
    is_name.then(|| name.to_owned()).ok_or_else(|| invalid("a name is not short and plain ASCII"))
}

const fn is_forbidden(character: char) -> bool {
    matches!(character, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}')
}

fn is_blank(text: &str) -> bool {
    text.trim_ascii().is_empty()
}

/// The parser's error names only its class. Its cause can quote the message.
fn malformed(error: &(dyn std::error::Error + 'static)) -> Invalid {
    let text = with_causes(error).replace(|it: char| !it.is_ascii_graphic(), " ");
    Invalid(text.chars().take(CAUSE_CHARACTERS_MAX).collect())
}

fn invalid(rule: impl Display) -> Invalid {
    Invalid(rule.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_references_and_sections_give_the_same_tree() {
        let plain = Element::parse(br#"<a xmlns="u"><b c="d">1 &amp; 2</b><e></e></a>"#);
        let other = "\u{feff}<p:a xmlns:p='u' p:x='y'>\n<p:b c='&#100;'>1<!-- --> <![CDATA[&]]> &#x32;</p:b><p:e/></p:a>";
        assert_eq!(Element::parse(other.as_bytes()).unwrap(), plain.unwrap());
    }

    #[test]
    fn each_mistake_is_named() {
        let deep = "<a>".repeat(DEPTH_MAX + 1);
        let many = format!("<a>{}</a>", "<b/>".repeat(ELEMENTS_MAX));
        for (text, said) in [
            ("", "one whole"),
            ("<a><b/>", "one whole"),
            ("<a/><a/>", "one whole"),
            ("<a>\n</b>", "line 2"),
            ("<a></b>", "expected `</a>`"),
            ("<!DOCTYPE a [<!ENTITY b 'c'>]><a/>", "DOCTYPE"),
            ("<a>&b;</a>", "entity"),
            ("<a>&#1;</a>", "control character"),
            ("<a>b<c/></a>", "text beside"),
            ("<p:a/>", "namespace"),
            (&deep, "deeper than 32"),
            (&many, "200000 elements"),
            (&" ".repeat(DOCUMENT_BYTES_MAX + 1), "4194304 bytes"),
        ] {
            let Invalid(rule) = Element::parse(text.as_bytes()).unwrap_err();
            assert!(rule.contains(said), "{rule}");
        }
    }
}
