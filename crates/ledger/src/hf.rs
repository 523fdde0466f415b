//! The HF chain holds each merchant's main balance and the registry.
//!
//! User chains send statements to settle, and request money ([`messages`]). Merchants pay each
//! other and withdraw here ([`payments`]). Changes by [`operations`] are announced to every user
//! chain. The cluster's [`topology`] is here too.

pub(crate) mod messages;
pub(crate) mod operations;
pub(crate) mod payments;
pub(crate) mod recalls;
pub(crate) mod topology;

use std::collections::BTreeMap;

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{ChainId, Hash, canonical};

use crate::collections::hashed::Hashed;
use crate::collections::table::Table;
use crate::features::clearing::ClearingHouse;
use crate::features::records::Records;
use crate::hf::topology::StoredTopology;
use crate::limits::CHAINS_MAX;
use crate::state::Core;
use crate::state::merchant::Merchant;

/// The part of the state that only the HF chain has.
#[derive(Debug, Clone)]
pub(crate) struct HfChain {
    pub(crate) merchants: Table<Merchant>,
    pub(crate) last_statements: Hashed<LastStatements>,
    pub(crate) records: Records,
    pub(crate) clearing: ClearingHouse,
    pub(crate) topology: StoredTopology,
}

/// The last statement of every user chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LastStatements(pub(crate) BTreeMap<ChainId, LastStatement>);

/// The last statement of a user chain. The next one must follow it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct LastStatement {
    /// 0 before the first statement.
    pub(crate) epoch: u64,
    /// Zero before the first statement.
    pub(crate) statement: Hash,
}
canonical!(LastStatement { epoch: u64, statement: Hash });

impl HfChain {
    pub(crate) fn genesis(core: &Core) -> Self {
        let chains = core.rules.user_chains.iter().map(|chain| (*chain, LastStatement::default()));
        Self {
            merchants: Table::new(core.index_key),
            last_statements: Hashed::new(LastStatements(chains.collect())),
            records: Records::default(),
            clearing: ClearingHouse::default(),
            topology: StoredTopology::default(),
        }
    }
}

impl Encode for LastStatements {
    fn encode(&self, out: &mut Vec<u8>) {
        let entries: Vec<_> = self.0.iter().map(|(chain, last)| (*chain, *last)).collect();
        encode_list(&entries, out);
    }
}

impl Decode for LastStatements {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let entries: Vec<(ChainId, LastStatement)> = decode_list(reader, "statements", CHAINS_MAX)?;
        if entries.windows(2).all(|pair| pair[0].0 < pair[1].0) {
            Ok(Self(entries.into_iter().collect()))
        } else {
            Err(DecodeError::Invalid { what: "statement order", value: 0 })
        }
    }
}
