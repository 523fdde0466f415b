//! Reads XML and CSV with a header as records of one shape, one at a time.

use std::collections::BTreeMap;
use std::io::Read;

use tributary_csv::xml::{self, Step};
use tributary_csv::{ByteRecord, Header, LineError, StringRecord, Text, is_blank, shown, trimmed};

use crate::forms::{FORMS, Form};

pub(crate) const UNKNOWN: &str =
    "it is no list of OFAC, the UN, the EU or the UK in XML, CSV or ZIP";
const CHANGES: &str = "it has only the changes of a list: download the full list";
const RECORD_BYTES_MAX: usize = 16 << 20;
const DATE_PARTS_MAX: usize = 3;
/// OFSI's ids begin above this, so a smaller one at the end of the file has lost digits.
const GROUP_ID_MIN: u32 = 6_000;

/// An element, whose attributes count as children, or a row with a child for each filled cell.
#[derive(Default)]
pub(crate) struct Node {
    pub name: String,
    pub text: String,
    children: Vec<Node>,
}

/// What a file has besides its records.
pub(crate) struct Frame {
    pub form: &'static Form,
    pub date: String,
    pub lacks_line_break: bool,
}

/// Gets each record with its line.
type Take<'a> = &'a mut dyn FnMut(&Form, u32, &Node) -> Result<(), LineError>;

impl Node {
    fn leaf(name: String, text: &str) -> Self {
        Self { name, text: clean(text), children: Vec::new() }
    }

    fn size(&self) -> usize {
        let children: usize = self.children.iter().map(Self::size).sum();
        size_of::<Self>() + self.name.len() + self.text.len() + children
    }

    pub fn at(&self, paths: &str) -> Vec<&Self> {
        let mut found = Vec::new();
        paths.split('|').for_each(|path| self.find(path, &mut found));
        found
    }

    fn find<'a>(&'a self, path: &str, found: &mut Vec<&'a Self>) {
        if path.is_empty() {
            return found.push(self);
        }
        let (step, rest) = path.split_once('/').unwrap_or((path, ""));
        for child in self.children.iter().filter(|it| step == "*" || it.name == step) {
            child.find(rest, found);
        }
    }

    pub fn text_of(&self, texts: &str) -> Option<String> {
        texts.split('|').find_map(|text| {
            let parts = text.split('+').flat_map(|it| self.at(it)).map(|it| it.text.as_str());
            let parts = Vec::from_iter(parts.filter(|it| !it.is_empty()));
            (!parts.is_empty()).then(|| parts.join(" "))
        })
    }

    pub fn passes(&self, tests: &str) -> bool {
        let mut tests = tests.split('|').filter_map(|it| it.split_once('='));
        tests.any(|(text, value)| self.text_of(text).is_some_and(|it| key(&it) == value))
    }
}

pub(crate) fn key(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|it| it.to_ascii_lowercase()).collect()
}

/// With single blanks, and without control characters.
pub(crate) fn clean(text: &str) -> String {
    let words = text.split(|it: char| it.is_whitespace() || it.is_control());
    Vec::from_iter(words.filter(|it| !it.is_empty())).join(" ")
}

fn is_among(alternatives: &str, name: &str) -> bool {
    !name.is_empty() && alternatives.split('|').any(|it| it == name)
}

pub(crate) fn read_xml(source: impl Read, take: Take<'_>) -> Result<Frame, LineError> {
    let mut walk = Walk::default();
    xml::walk(source, &mut |step| match step {
        Step::Start { path, line, tag } => {
            let attributes = xml::attributes(tag, line)?;
            let children = attributes.iter().map(|it| Node::leaf(key(&it.0), &it.1)).collect();
            let name = key(path.rsplit('/').next().unwrap_or(path));
            walk.start(line, Node { name, text: String::new(), children })
        }
        Step::End { text, .. } => walk.end(text, take),
    })?;
    let form = walk.form.ok_or_else(|| LineError::at(1, UNKNOWN))?;
    Ok(Frame { form, date: walk.date.join("-"), lacks_line_break: false })
}

#[derive(Default)]
struct Walk {
    form: Option<&'static Form>,
    date: Vec<String>,
    /// The names of the open elements that are in no record, from the root.
    outer: Vec<String>,
    /// The open elements of the current record, which has the line and the size below.
    inner: Vec<Node>,
    line: u32,
    size: usize,
}

impl Walk {
    fn start(&mut self, line: u32, node: Node) -> Result<(), LineError> {
        let Some(form) = self.form else {
            let unknown =
                || LineError::at(line, format!("{UNKNOWN}: its root is {}", shown(&node.name)));
            let form = FORMS.iter().find(|it| is_among(it.root, &node.name)).ok_or_else(unknown)?;
            self.form = Some(form);
            self.date.extend(node.text_of(form.date));
            self.outer.push(node.name);
            return Ok(());
        };
        if self.inner.is_empty() {
            let second =
                || LineError::at(line, "a second document begins: keep each in its own file");
            let above = self.outer.get(1..).ok_or_else(second)?;
            let path = [above, std::slice::from_ref(&node.name)].concat().join("/");
            let is_change = |it: &Node| is_among(form.changes, &format!("{path}/{}", it.name));
            if is_among(form.changes, &path) || node.children.iter().any(is_change) {
                return Err(LineError::at(line, CHANGES));
            } else if !is_among(form.records, &path) {
                self.outer.push(node.name);
                return Ok(());
            }
            (self.line, self.size) = (line, 0);
        }
        self.grow(node.size())?;
        self.inner.push(node);
        Ok(())
    }

    fn end(&mut self, text: &str, take: Take<'_>) -> Result<(), LineError> {
        let form = self.form.expect("an element ends after the root has begun");
        if let Some(node) = self.inner.pop() {
            self.grow(text.len())?;
            let node = Node { text: clean(text), ..node };
            match self.inner.last_mut() {
                Some(parent) => parent.children.push(node),
                None => take(form, self.line, &node)?,
            }
        } else {
            if self.date.len() < DATE_PARTS_MAX && is_among(form.date, &self.outer[1..].join("/")) {
                self.date.push(clean(text));
            }
            self.outer.pop();
        }
        Ok(())
    }

    fn grow(&mut self, bytes: usize) -> Result<(), LineError> {
        self.size += bytes;
        if self.size > RECORD_BYTES_MAX {
            let reason = format!("this entry has more than {RECORD_BYTES_MAX} bytes");
            return Err(LineError::at(self.line, reason));
        }
        Ok(())
    }
}

pub(crate) fn find_header(text: &Text<impl Read>) -> Option<(Header, &'static Form)> {
    let mut form = None;
    let header = text.find_header(&mut |_, cells| {
        let titles = Vec::from_iter(cells.iter().map(key));
        let has = |column| titles.iter().any(|it| is_among(column, it));
        form = FORMS.iter().find(|it| it.columns.split(' ').all(has));
        form.is_some()
    });
    header.zip(form)
}

pub(crate) fn read_csv(
    text: Text<impl Read>,
    (header, form): (Header, &'static Form),
    take: Take<'_>,
) -> Result<Frame, LineError> {
    let mut frame = Frame { form, date: String::new(), lacks_line_break: false };
    for (line, cells) in &header.above {
        match Vec::from_iter(filled(cells, 0)).as_slice() {
            [] => {}
            [date] | [_, date] => frame.date = clean(date),
            _ => return Err(LineError::at(*line, "this row is above the header: move it")),
        }
    }
    // Of equal titles the first counts: the EU repeats the id for each group of columns.
    let (mut columns, width) = (BTreeMap::new(), header.cells.len());
    for (column, title) in header.cells.iter().enumerate() {
        columns.entry(key(title)).or_insert(column);
    }
    let (mut rows, mut bytes) = (text.rows(header.start), ByteRecord::new());
    while let Some(line) = rows.read(&mut bytes)? {
        rows.check_stray_marks(line, &bytes)?;
        let cells = rows.decode(line, bytes)?;
        frame.lacks_line_break = rows.lacks_line_break();
        if line != header.start.line && !is_blank(&cells) {
            if cells.len() < width || filled(&cells, width).next().is_some() {
                let reason = format!("it has {} cells, and the header has {width}", cells.len());
                return Err(LineError::at(line, reason));
            } else if frame.lacks_line_break
                && columns.get("groupid") == Some(&(width - 1))
                && cells[width - 1].parse().is_ok_and(|id: u32| id < GROUP_ID_MIN)
            {
                let reason = "the file seems truncated within this row: download it again, or add \
                              a line break if it is complete";
                return Err(LineError::at(line, reason));
            }
            let children = columns.iter().filter(|it| !cells[*it.1].is_empty());
            let children = children.map(|it| Node::leaf(it.0.clone(), &cells[*it.1])).collect();
            let row = Node { children, ..Node::default() };
            if frame.date.is_empty() {
                frame.date = row.text_of(form.date).unwrap_or_default();
            }
            take(form, line, &row)?;
        }
        bytes = cells.into_byte_record();
    }
    Ok(frame)
}

fn filled(cells: &StringRecord, from: usize) -> impl Iterator<Item = &str> {
    cells.iter().skip(from).map(trimmed).filter(|it| !it.is_empty())
}
