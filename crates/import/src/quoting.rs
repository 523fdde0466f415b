//! Follows the bytes that the CSV reader gets, for two things that it does not tell.
//!
//! - It accepts a quotation mark that is never closed, and reads the rows after it as one cell.
//! - Its line numbers are too low after CRLF and blank lines.

use std::collections::VecDeque;
use std::io::{self, Read};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    RowStart,
    CellStart,
    Unquoted,
    Quoted,
    /// After a mark in a quoted cell. It closes the cell unless another one follows.
    AfterMark,
}

pub struct Scanner<R> {
    source: R,
    state: State,
    line: u64,
    previous: Option<u8>,
    /// The line of the latest opening mark.
    opened_on: u64,
    unclosed: Option<u64>,
    /// The first line of each row that the reader has buffered.
    row_lines: VecDeque<u64>,
}

impl<R> Scanner<R> {
    pub fn new(source: R) -> Self {
        let (state, row_lines) = (State::RowStart, VecDeque::new());
        Self { source, state, line: 1, previous: None, opened_on: 0, unclosed: None, row_lines }
    }

    /// The first line of the next row. Call it once for each row, the header too.
    pub fn next_row_line(&mut self) -> u64 {
        self.row_lines.pop_front().unwrap_or(self.line)
    }

    /// The line of the first mark so far that is not closed.
    pub const fn unclosed(&self) -> Option<u64> {
        self.unclosed
    }

    fn scan(&mut self, byte: u8) {
        let is_line_end = matches!(byte, b'\r' | b'\n');
        if self.state == State::RowStart && !is_line_end {
            self.row_lines.push_back(self.line);
        }
        self.state = match (self.state, byte) {
            (State::Quoted, b'"') => State::AfterMark,
            (State::Quoted, _) | (State::AfterMark, b'"') => State::Quoted,
            (State::RowStart | State::CellStart, b'"') => {
                self.opened_on = self.line;
                State::Quoted
            }
            (_, b',') => State::CellStart,
            _ if is_line_end => State::RowStart,
            // Text follows the mark, so it opens a cell of a later line and closes nothing. Within
            // one line, as in `"Best" cake`, no row is lost.
            (State::AfterMark, _) if self.line > self.opened_on => {
                self.unclosed.get_or_insert(self.opened_on);
                State::Unquoted
            }
            _ => State::Unquoted,
        };
        self.line += u64::from(is_line_end && (self.previous, byte) != (Some(b'\r'), b'\n'));
        self.previous = Some(byte);
    }
}

impl<R: Read> Read for Scanner<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        let mut bytes = &buffer[..count];
        if self.previous.is_none() {
            bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
        }
        bytes.iter().for_each(|byte| self.scan(*byte));
        if count == 0 && !buffer.is_empty() && self.state == State::Quoted {
            self.unclosed.get_or_insert(self.opened_on);
        }
        Ok(count)
    }
}
