//! Which chains an operator has begun to drain, so that no plan fills them again.
//!
//! The HF chain forgets a move that is aborted. So the cluster's directory notes the operator's last
//! wish for each chain in `drains.json`, such as `{"2": "drain", "5": "keep"}`. For a chain without a
//! note, the route table may show a drain that was ordered from another directory.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use tributary_client::ChainId;
use tributary_routing::{RouteTable, plan};

use crate::cluster::files::{PUBLIC_MODE, replace};
use crate::cluster::layout::Layout;
use crate::exit::tell;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Wish {
    Drain,
    Keep,
}

pub struct Drains {
    path: PathBuf,
    wishes: BTreeMap<ChainId, Wish>,
}

impl Drains {
    /// No order depends on the notes, so a file that cannot be used gets a warning.
    pub fn read(root: &Path) -> Self {
        let path = Layout::new(root).drains();
        let wishes: Result<_> = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
            Err(error) => Err(error.into()),
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(Into::into),
        };
        let wishes = wishes.unwrap_or_else(|error| {
            let path = path.display();
            tell(&format!("warning: cannot read {path}, which notes aborted drains: {error}"));
            BTreeMap::new()
        });
        Self { path, wishes }
    }

    pub fn wish(&self, chain: ChainId) -> Option<Wish> {
        self.wishes.get(&chain).copied()
    }

    /// Why a drain should not fill a chain that has slots in `table`. `first` is the genesis' table.
    pub fn objection(
        &self,
        first: &RouteTable,
        table: &RouteTable,
        chain: ChainId,
    ) -> Option<&'static str> {
        match self.wish(chain) {
            Some(Wish::Drain) => Some("its drain was aborted"),
            Some(Wish::Keep) => None,
            None => plan::seems_partly_drained(first, table, chain)
                .then_some("it has lost its first slots, by a move or an unfinished drain"),
        }
    }

    pub fn note(&mut self, wishes: impl IntoIterator<Item = (ChainId, Wish)>) {
        let before = self.wishes.clone();
        self.wishes.extend(wishes);
        if self.wishes == before {
            return;
        }
        let text = serde_json::to_string_pretty(&self.wishes).context("cannot write the notes");
        if let Err(error) = text.and_then(|text| replace(&self.path, &text, PUBLIC_MODE)) {
            tell(&format!("warning: {error:#}. After an aborted drain, give the next one --into."));
        }
    }
}

/// The chains that have slots `now`, and none in the `future`.
pub fn emptied(now: &RouteTable, future: &RouteTable) -> Vec<(ChainId, Wish)> {
    let owners = future.user_chains();
    let chains = now.user_chains().into_iter().filter(|chain| !owners.contains(chain));
    chains.map(|chain| (chain, Wish::Drain)).collect()
}
