//! What a verification has seen.

use std::collections::BTreeMap;

use crate::error::{Finding, Result, WarehouseError};
use crate::manifest::state::Summary;
use crate::table::Table;

/// A report has no more findings.
const FINDINGS_MAX: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// `None` if the manifest is broken. Then nothing else was checked.
    pub summary: Option<Summary>,
    /// Of the tables, as are the bytes.
    pub files: u64,
    pub bytes: u64,
    pub rows: BTreeMap<Table, u64>,
    /// Files with rows that a restore has lost. Only their hashes were checked.
    pub lost_files: u64,
    /// Transfers between chains of which the warehouse has only one side so far.
    pub transfers_under_way: u64,
    /// Empty if the warehouse is intact. After a finding in a chain, its later blocks are not checked.
    pub findings: Vec<Finding>,
}

impl Report {
    /// Turns damage into a finding, and gives `None` for it. Other errors end the verification.
    pub(super) fn note<T>(&mut self, result: Result<T>) -> Result<Option<T>> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(WarehouseError::Damaged(finding)) => {
                self.add(finding);
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn find(&mut self, place: impl ToString, problem: impl ToString) {
        self.add(Finding { place: place.to_string(), problem: problem.to_string() });
    }

    fn add(&mut self, finding: Finding) {
        if self.findings.len() < FINDINGS_MAX && !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}
