//! XML as the beginnings and ends of its elements, within limits.

use std::error::Error;
use std::fmt::Display;
use std::io::{self, BufRead, BufReader, Read};

use encoding_rs::Encoding;
use quick_xml::Reader;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesStart, Event};

use crate::{CELL_BYTES_MAX, LineError, ROW_BYTES_MAX};

const PATH_BYTES_MAX: usize = 1_024;
const ATTRIBUTES_MAX: usize = 64;
const CAUSE_CHARACTERS_MAX: usize = 120;

/// A path has the names of an element and of those around it, without namespaces: `/a/b`.
pub enum Step<'a> {
    Start { path: &'a str, line: u32, tag: &'a BytesStart<'a> },
    End { path: &'a str, text: &'a str },
}

pub fn walk<E: From<LineError>>(
    source: impl Read,
    take: &mut dyn FnMut(Step<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let lines = Lines { source: BufReader::new(source), line: 1, event_bytes: 0 };
    let (mut reader, mut buffer) = (Reader::from_reader(lines), Vec::new());
    reader.config_mut().expand_empty_elements = true;
    let (mut path, mut text) = (String::new(), String::new());
    loop {
        buffer.clear();
        reader.get_mut().event_bytes = 0;
        let line = reader.get_ref().line;
        let wrong = |error: &dyn Display| E::from(bad_xml(line, error));
        match reader.read_event_into(&mut buffer).map_err(|it| wrong(&cause(&it)))? {
            Event::Start(tag) => {
                path.extend(["/", tag.local_name().into_inner()]);
                text.clear();
                take(Step::Start { path: &path, line, tag: &tag })?;
            }
            Event::End(_) => {
                take(Step::End { path: &path, text: text.trim() })?;
                text.clear();
                path.truncate(path.rfind('/').unwrap_or(0));
            }
            Event::Text(part) => text.push_str(&part.xml10_content()),
            Event::CData(part) => text.push_str(&part.xml10_content()),
            Event::GeneralRef(name) => {
                match name.resolve_char_ref().map_err(|it| wrong(&cause(&it)))? {
                    Some(character) => text.push(character),
                    None => text.push_str(
                        resolve_predefined_entity(&name)
                            .ok_or_else(|| wrong(&"an unknown entity"))?,
                    ),
                }
            }
            Event::Eof if path.is_empty() => return Ok(()),
            Event::Eof => return Err(wrong(&"the file ends within an element")),
            _ => {}
        }
        if text.len() > CELL_BYTES_MAX || path.len() > PATH_BYTES_MAX {
            return Err(wrong(&"an element is too long or too deep"));
        }
    }
}

/// The value of a tag's attribute, by its name without a namespace.
pub fn attribute(tag: &BytesStart<'_>, line: u32, name: &str) -> Result<Option<String>, LineError> {
    for attribute in tag.attributes() {
        let attribute = attribute.map_err(|error| bad_xml(line, &error))?;
        if attribute.key.local_name().into_inner() == name {
            let value = quick_xml::escape::unescape(&attribute.value);
            return Ok(Some(value.map_err(|error| bad_xml(line, &error))?.into_owned()));
        }
    }
    Ok(None)
}

/// The names and values of a tag's attributes, without namespaces and their declarations.
pub fn attributes(tag: &BytesStart<'_>, line: u32) -> Result<Vec<(String, String)>, LineError> {
    let mut all = Vec::new();
    for (count, attribute) in tag.attributes().enumerate() {
        let attribute = attribute.map_err(|error| bad_xml(line, &error))?;
        if count == ATTRIBUTES_MAX {
            return Err(bad_xml(line, &format!("a tag has more than {ATTRIBUTES_MAX} attributes")));
        } else if attribute.key.as_namespace_binding().is_none() {
            let value = quick_xml::escape::unescape(&attribute.value);
            let value = value.map_err(|error| bad_xml(line, &error))?.into_owned();
            all.push((attribute.key.local_name().into_inner().to_owned(), value));
        }
    }
    Ok(all)
}

/// The error itself names only its class. Its cause can quote the file.
fn cause(error: &dyn Error) -> String {
    let text = error.source().map_or_else(|| error.to_string(), |it| format!("{it}"));
    text.chars().filter(|it| !it.is_control()).take(CAUSE_CHARACTERS_MAX).collect()
}

fn bad_xml(line: u32, error: &dyn Display) -> LineError {
    LineError::at(line, format!("bad XML: {error}"))
}

/// The encoding in the first line of an XML file that can be read as ASCII.
pub fn declared_encoding(head: &[u8]) -> Option<&'static Encoding> {
    let first = head.split_inclusive(|byte| *byte == b'>').next()?;
    let Ok(Event::Decl(declaration)) = Reader::from_reader(first).read_event() else { return None };
    let name = declaration.encoding()?.ok()?;
    Encoding::for_label(name.as_bytes()).filter(|encoding| encoding.is_ascii_compatible())
}

/// Counts the lines that the XML reader has consumed, and limits the bytes of one event.
struct Lines<R> {
    source: BufReader<R>,
    line: u32,
    event_bytes: usize,
}

impl<R: Read> Read for Lines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

impl<R: Read> BufRead for Lines<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.event_bytes > ROW_BYTES_MAX {
            return Err(io::Error::other(format!("a part has more than {ROW_BYTES_MAX} bytes")));
        }
        self.source.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        let ends = self.source.buffer()[..count].iter().filter(|byte| **byte == b'\n');
        self.line = ends.fold(self.line, |line, _| line.saturating_add(1));
        self.event_bytes += count;
        self.source.consume(count);
    }
}
