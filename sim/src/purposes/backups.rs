//! Every complete backup can be restored: its blocks lead to their headers, and its last states load.

use std::collections::BTreeMap;

use tributary_chain::{Body, Header};
use tributary_ledger::{BlockResult, Genesis, Ledger, check_books};
use tributary_types::{ChainId, Encode as _, Hash};

use super::sandbox::{Ledgers, active_chains};
use super::{Checked, Sandbox};
use crate::restore::restore_of;

/// Executes a sandbox's blocks again, on the ledgers with which it began.
pub fn replay(
    mut ledgers: BTreeMap<ChainId, Ledger>,
    sandbox: &Sandbox,
    execute: impl Fn(&mut Ledger, &Header, &Body, Hash) -> BlockResult,
) -> Result<(), String> {
    for block in &sandbox.blocks {
        let (header, body) = &**block;
        let ledger = ledgers.get_mut(&header.chain).ok_or("the backup lacks a chain")?;
        if execute(ledger, header, body, Body::root_of_bytes(&body.to_bytes())).header != *header {
            return Err(format!("a restore gets another header than {header:?}"));
        }
    }
    Ok(())
}

/// The newest blocks of all chains are always a complete backup.
pub(super) fn restore(genesis: &Genesis, newest: &Ledgers) -> Checked {
    let added = newest[&genesis.hf_chain()].shape().map(|it| it.added).unwrap_or_default();
    let (grown, active) = (Genesis { added, ..genesis.clone() }, active_chains(genesis, newest));
    let (backup, mut restored): (Ledgers, Ledgers) =
        newest.clone().into_iter().partition(|(chain, _)| active.contains(chain));
    let restore = restore_of(&backup);
    for (chain, mut ledger) in backup {
        let (_, last) = ledger.execute_restore(&restore).map_err(|error| error.to_string())?;
        let loaded = Ledger::restore(&grown, chain, last.header, &ledger.all_pages());
        restored.insert(chain, loaded.map_err(|error| format!("chain {chain}: {error}"))?);
    }
    validate(&restored)
}

pub(super) fn validate(ledgers: &Ledgers) -> Checked {
    for (chain, ledger) in ledgers {
        ledger.validate().map_err(|error| format!("chain {chain}: {error}"))?;
    }
    let books: Vec<_> = ledgers.values().map(Ledger::books).collect();
    check_books(&books).map(drop).map_err(|error| error.to_string())
}
