//! Follows the bytes that the CSV reader gets, for what it does not do.
//!
//! - It accepts a quotation mark that is never closed, and reads the rows after it as one cell.
//! - Its line numbers are too low after CRLF and blank lines.
//! - It has no limit on the size of a row.

use std::collections::VecDeque;
use std::io::{self, Read};

use crate::{LineError, ROW_BYTES_MAX};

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
    delimiter: u8,
    state: State,
    line: u32,
    previous: Option<u8>,
    /// The line of the latest opening mark.
    opened_on: u32,
    unclosed: Option<u32>,
    /// Of the row that is being read.
    row_bytes: usize,
    /// The first line of each row that the reader has buffered.
    row_lines: VecDeque<u32>,
    has_ended: bool,
}

impl<R> Scanner<R> {
    /// `line` is the number of the source's first line.
    pub const fn new(source: R, delimiter: u8, line: u32) -> Self {
        Self {
            source,
            delimiter,
            state: State::RowStart,
            line,
            previous: None,
            opened_on: 0,
            unclosed: None,
            row_bytes: 0,
            row_lines: VecDeque::new(),
            has_ended: false,
        }
    }

    /// The first line of the next row. Call it once for each row, the header too.
    pub fn next_row_line(&mut self) -> u32 {
        self.row_lines.pop_front().unwrap_or(self.line)
    }

    pub fn has_ended_within_row(&self) -> bool {
        self.has_ended && self.state != State::RowStart
    }

    /// Fails if a mark so far is not closed, or if the row that begins on `line` is too long.
    pub fn check(&self, line: u32) -> Result<(), LineError> {
        let is_too_long = self.row_bytes > ROW_BYTES_MAX;
        match self.unclosed {
            Some(line) => Err(LineError::unclosed(line)),
            None if is_too_long && self.state == State::Quoted => {
                Err(LineError::unclosed(self.opened_on))
            }
            None if is_too_long => {
                Err(LineError::at(line, format!("this row has more than {ROW_BYTES_MAX} bytes")))
            }
            None => Ok(()),
        }
    }

    fn scan(&mut self, byte: u8) {
        let is_line_end = matches!(byte, b'\r' | b'\n');
        if self.state == State::RowStart {
            self.row_bytes = 0;
            self.row_lines.extend((!is_line_end).then_some(self.line));
        }
        self.row_bytes += 1;
        self.state = match (self.state, byte) {
            (State::Quoted, b'"') => State::AfterMark,
            (State::Quoted, _) | (State::AfterMark, b'"') => State::Quoted,
            (State::RowStart | State::CellStart, b'"') => {
                self.opened_on = self.line;
                State::Quoted
            }
            _ if byte == self.delimiter => State::CellStart,
            _ if is_line_end => State::RowStart,
            // Text follows the mark, so it opens a cell of a later line and closes nothing. Within
            // one line, as in `"Best" cake`, no row is lost.
            (State::AfterMark, _) if self.line > self.opened_on => {
                self.unclosed.get_or_insert(self.opened_on);
                State::Unquoted
            }
            _ => State::Unquoted,
        };
        let is_new_line = is_line_end && (self.previous, byte) != (Some(b'\r'), b'\n');
        self.line = self.line.saturating_add(is_new_line.into());
        self.previous = Some(byte);
    }
}

impl<R: Read> Read for Scanner<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.row_bytes > ROW_BYTES_MAX {
            return Err(io::Error::other("a row is too long"));
        }
        let count = self.source.read(buffer)?;
        buffer[..count].iter().for_each(|byte| self.scan(*byte));
        self.has_ended = count == 0 && !buffer.is_empty();
        if self.has_ended && self.state == State::Quoted {
            self.unclosed.get_or_insert(self.opened_on);
        }
        Ok(count)
    }
}
