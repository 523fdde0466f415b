//! Sets aside the rows that a restore has lost. They leave the tables, and stay readable under `lost/`.

use std::collections::BTreeMap;

use tributary_chain::epoch::{Cut, Epoch, Epochs, ShortId};
use tributary_ledger::Genesis;
use tributary_types::{ChainId, Position};

use super::days;
use super::output::Output;
use crate::day::Day;
use crate::error::Result;
use crate::manifest::entry::FileInfo;
use crate::manifest::publish::{Label, Publisher};
use crate::manifest::state::State;
use crate::rows::deliveries::Received;
use crate::table::Table;

/// The last block that a chain has in both the warehouse's epochs and these.
pub(super) fn common_cut(state: &State, epochs: &[Epoch], chain: ChainId) -> Option<Cut> {
    let known = state.epochs().begun;
    let common = known.iter().zip(epochs).take_while(|(own, other)| own == other).count();
    let differing = known[common..].iter().chain(&epochs[common..]);
    differing.map(|epoch| epoch.restore.cut(chain)).min_by_key(|cut| cut.height)
}

/// The chains of which the warehouse has lost blocks, each with its last block that stays.
pub(super) fn cuts(state: &State, epochs: &[Epoch]) -> Vec<Cut> {
    let goes_on = epochs.starts_with(&state.epochs().begun);
    let checked = Epochs { begun: epochs.to_vec(), awaited: None };
    let cuts = state.contents.heads.iter().filter_map(|(chain, head)| {
        let cut = common_cut(state, epochs, *chain)?;
        let is_kept =
            goes_on && head.proof.as_ref().is_some_and(|it| checked.check(&it.header).is_ok());
        (!is_kept && Position::new(cut.height.next(), 0).is_some_and(|it| it < head.next))
            .then_some(cut)
    });
    cuts.collect()
}

/// What [`set_aside`] leaves to its caller, for the entry.
pub(super) struct SetAside {
    pub(super) replaced: Vec<String>,
    /// For each chain with a cut, as of that cut.
    pub(super) received: BTreeMap<ChainId, Received>,
}

/// Reopens the days with lost blocks, and stages the files that replace those with lost rows. `genesis`
/// has the added chains from before the restore.
pub(super) fn set_aside(
    publisher: &mut Publisher,
    genesis: &Genesis,
    (epochs, id): (&[Epoch], ShortId),
) -> Result<SetAside> {
    let cuts = cuts(&publisher.state, epochs);
    let created = |chain| genesis.added_chain(chain).map_or(genesis.created, |it| it.created);
    if let Some(time) = cuts.iter().map(|cut| cut.time.max(created(cut.chain))).min() {
        days::reopen(publisher, Day::of(time))?;
    }
    let heads = &publisher.state.contents.heads;
    let mut received: BTreeMap<_, _> =
        cuts.iter().map(|cut| (cut.chain, heads[&cut.chain].received.clone())).collect();
    let (mut replaced, files) = (Vec::new(), publisher.state.contents.files.clone());
    for file in files.into_values() {
        // A window's proof can be of a later block than the HF chain's head.
        let cut = match file.table {
            Table::Windows => common_cut(&publisher.state, epochs, genesis.hf_chain()),
            _ => cuts.iter().find(|cut| file.chain() == Some(cut.chain)).copied(),
        };
        if let Some(cut) = cut.filter(|cut| file.blocks.is_some_and(|it| it.last > cut.height)) {
            split(publisher, &file, (cut, id), received.entry(cut.chain).or_default())?;
            replaced.push(file.name);
        }
    }
    received.values_mut().for_each(|of_chain| of_chain.retain(|_, last| *last > 0));
    Ok(SetAside { replaced, received })
}

fn split(
    publisher: &mut Publisher,
    file: &FileInfo,
    (cut, epoch): (Cut, ShortId),
    received: &mut Received,
) -> Result<()> {
    let (mut kept, mut lost) = (Output::default(), Output::default());
    publisher.each_row(file, None, |row| {
        let is_lost = row.get("height").number::<u64>()? > cut.height.get();
        if is_lost && file.table == Table::Deliveries {
            let cursor = received.entry(ChainId::new(row.get("source").number()?)).or_default();
            *cursor = row.get("received_before").number::<u64>()?.min(*cursor);
        }
        if is_lost { &mut lost } else { &mut kept }.copy(file.table, row);
        Some(())
    })?;
    let label =
        Label { chain: file.chain(), day: file.day, since: Some(file.since), lost_in: None };
    kept.stage(publisher, label)?;
    lost.stage(publisher, Label { lost_in: Some(epoch), ..label })
}
