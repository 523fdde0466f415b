//! The rows of `assets`, `institutions` and `merchants`: from the genesis, and from operations of the HF
//! chain. An operation that repeats an entry is committed too, so each name is written only once.

use std::collections::BTreeSet;
use std::slice;

use tributary_chain::Action;
use tributary_chain::charter::CharterChange;
use tributary_chain::operation::{AssetEntry, RegistryChange};
use tributary_ledger::Genesis;
use tributary_types::{AccountId, AccountName, AssetId, BlockHeight, InstitutionId};

use super::block::BlockRows;
use crate::batch::{Cell, Row, Sink};
use crate::table::Table;

pub(crate) const NAME_TABLES: [Table; 3] = [Table::Assets, Table::Institutions, Table::Merchants];

#[derive(Debug, Clone, Copy)]
pub(crate) enum Name<'a> {
    Asset(&'a AssetEntry),
    Institution(InstitutionId, AccountName),
    Merchant(AccountId, AccountName, AssetId),
}

/// The ids that have a row.
#[derive(Debug, Default)]
pub(crate) struct Names(BTreeSet<(Table, u128)>);

impl Names {
    /// Notes a row that was written before.
    pub(crate) fn note(&mut self, table: Table, row: Row<'_>) -> Option<()> {
        let [_, id] = row.cells();
        self.0.insert((table, id.number().or_else(|| id.account().map(AccountId::get))?));
        Some(())
    }

    pub(crate) fn add_genesis(&mut self, genesis: &Genesis, to: &mut impl Sink) {
        let institutions = genesis.institutions.iter().map(|it| Name::Institution(it.id, it.name));
        for name in genesis.assets.iter().map(Name::Asset).chain(institutions) {
            self.add(BlockHeight::new(0), name, to);
        }
    }

    /// Only the HF chain commits these operations.
    pub(crate) fn add_block(&mut self, block: &BlockRows, to: &mut impl Sink) {
        let executed = block.operations.iter().filter(|it| !it.receipt.replay);
        for outcome in executed.filter(|it| it.receipt.code.is_committed()) {
            for name in names_in(&outcome.operation.action) {
                self.add(block.header.height, name, to);
            }
        }
    }

    pub(crate) fn add(&mut self, height: BlockHeight, name: Name<'_>, to: &mut impl Sink) {
        let height = Cell::unsigned(height.get());
        let mut push = |table, id: u128, cells: &[Cell<'_>]| {
            if self.0.insert((table, id)) {
                to.push(table, cells);
            }
        };
        match name {
            Name::Asset(AssetEntry { id, code, scale }) => {
                let (asset, code) = (Cell::unsigned(id.get()), Cell::word(code.as_str()));
                push(
                    Table::Assets,
                    id.get().into(),
                    &[height, asset, code, Cell::unsigned(*scale)],
                );
            }
            Name::Institution(id, name) => {
                let cells = [height, Cell::unsigned(id.get()), Cell::word(name.as_str())];
                push(Table::Institutions, id.get().into(), &cells);
            }
            Name::Merchant(account, name, asset) => {
                let (text, name) = (account.to_ascii(), Cell::word(name.as_str()));
                let [institution, asset] =
                    [account.institution().get(), asset.get()].map(Cell::unsigned);
                let cells = [height, Cell::Text(&text), name, institution, asset];
                push(Table::Merchants, account.get(), &cells);
            }
        }
    }
}

fn names_in(action: &Action) -> Vec<Name<'_>> {
    match action {
        Action::OpenMerchant(it) => vec![Name::Merchant(it.account, it.name, it.asset)],
        Action::Register(RegistryChange::Institution(it)) => {
            vec![Name::Institution(it.id, it.name)]
        }
        Action::ChangeCharter(change) => {
            let members = match &**change {
                CharterChange::Adopt(adoption) => &adoption.members[..],
                CharterChange::Admit(keys) | CharterChange::Recover(keys) => slice::from_ref(keys),
                _ => &[],
            };
            let members = members.iter().map(|keys| &keys.member);
            members.map(|it| Name::Institution(it.institution, it.name)).collect()
        }
        _ => action.new_asset().map(Name::Asset).into_iter().collect(),
    }
}
