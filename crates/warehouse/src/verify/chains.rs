//! Checks every block: its rows against its header, and its header against the next, up to a certified one.
//!
//! The chains advance together by block time. So only the transfers and deliveries that are under way at
//! one moment are in memory.

use std::collections::BTreeSet;

use tributary_types::{BlockHeight, ChainId, Hash, InstitutionId, TimeMs};

use super::cursor::{Comparison, Cursor, Files};
use super::report::Report;
use super::sources::Sources;
use super::stages::Stages;
use crate::error::{Result, damaged};
use crate::manifest::entry::Head;
use crate::rows::block::BlockRows;
use crate::rows::deliveries::Received;
use crate::rows::names::{NAME_TABLES, Names};
use crate::rows::outcomes::Outcome;
use crate::rows::place::Place;
use crate::table::Table;
use crate::trust::Trust;

/// The tables with the rows of a block. Documents refer to outcomes.
const OF_BLOCKS: [Table; 6] = [
    Table::Blocks,
    Table::Deliveries,
    Table::Outcomes,
    Table::Operations,
    Table::Documents,
    Table::Movements,
];

struct Chain<'a> {
    id: ChainId,
    head: Option<&'a Head>,
    cursors: [Cursor<'a>; OF_BLOCKS.len()],
    /// Of the last block so far.
    last: (BlockHeight, TimeMs, Hash),
    received: Received,
}

pub(super) fn check_blocks(files: &Files<'_>, trust: &Trust, report: &mut Report) -> Result<()> {
    let (cluster, heads) = (files.state.last.cluster, &files.state.contents.heads);
    let (mut stages, mut sources) = (
        Stages::new(trust.genesis.parameters.id_window_back_ms),
        Sources::new(heads, &trust.epochs),
    );
    let mut names = Names::default();
    let mut name_rows = Comparison::new(NAME_TABLES.map(|table| Cursor::new(files, table, None)));
    names.add_genesis(&trust.genesis, &mut name_rows);
    let (mut chains, mut is_whole) = (Chain::all(files), true);
    while let Some((index, chain)) = chains.iter_mut().enumerate().min_by_key(|(_, it)| it.last.1) {
        stages.advance(chain.last.1);
        let checked = chain.next_block(&cluster).and_then(|block| {
            let Some(block) = block else { return chain.finish(trust).map(|()| false) };
            names.add_block(&block, &mut name_rows);
            stages.check(&block, sources.check(&block, chain.last.2, report)).map(|()| true)
        });
        let goes_on = report.note(checked)?;
        is_whole &= goes_on.is_some();
        if goes_on != Some(true) {
            chains.remove(index);
        }
    }
    // Otherwise these would only repeat the finding.
    if is_whole {
        stages.finish(report);
        report.note(name_rows.finish())?;
    }
    Ok(())
}

/// A member's outcomes are under no root that it has. Their other columns and movements follow from them.
pub(super) fn check_events(
    files: &Files<'_>,
    member: InstitutionId,
    report: &mut Report,
) -> Result<()> {
    for chain in Chain::all(files) {
        report.note(chain.check_events(member))?;
    }
    for table in NAME_TABLES {
        report.note(Cursor::new(files, table, None).take_while(|_| true))?;
    }
    Ok(())
}

impl<'a> Chain<'a> {
    fn all(files: &'a Files<'a>) -> Vec<Self> {
        let heads = &files.state.contents.heads;
        let with_rows = OF_BLOCKS.iter().flat_map(|it| files.of(*it)).filter_map(|it| it.chain());
        let ids: BTreeSet<_> = with_rows.chain(heads.keys().copied()).collect();
        let chain = |id| Self {
            id,
            head: heads.get(&id),
            cursors: OF_BLOCKS.map(|table| Cursor::new(files, table, Some(id))),
            last: Default::default(),
            received: Received::new(),
        };
        ids.into_iter().map(chain).collect()
    }

    fn next_block(&mut self, cluster: &Hash) -> Result<Option<BlockRows>> {
        let Some(mut block) = self.cursors[0].parse(BlockRows::parse)? else { return Ok(None) };
        let (place, (last, _, parent)) = (Place::of(&block.header), self.last);
        if place.height != last.next() {
            let problem = format!("{place} comes where block {} belongs", last.next());
            return Err(damaged(self.cursors[0].place(), problem));
        }
        if last.get() > 0 && block.header.parent != parent {
            return Err(damaged(place, "its parent is not the block before it"));
        }
        let mut rows = Comparison::new(self.take_height(place.height)?);
        for table in OF_BLOCKS {
            rows.cursors[&table]
                .parse_each(|row| block.parse_row(table, row, &mut self.received))?;
        }
        if !block.has_receipts_root() {
            let problem =
                "its outcomes, operations and documents are not those under its receipts root";
            return Err(damaged(place, problem));
        }
        self.last = (place.height, place.time, block.render(cluster, &mut rows));
        rows.finish().map(|()| Some(block))
    }

    fn finish(&mut self, trust: &Trust) -> Result<()> {
        self.cursors.iter_mut().try_for_each(Cursor::expect_end)?;
        let wrong =
            |problem: &dyn ToString| damaged(format!("chain {}", self.id), problem.to_string());
        let proved = self.head.and_then(|head| Some((head, head.proof.as_ref()?)));
        let (head, proof) =
            proved.ok_or_else(|| wrong(&"the manifest has no certified header of it"))?;
        trust
            .check(proof)
            .map_err(|error| wrong(&format!("the proof of its last block: {error}")))?;
        let (found, certified) = (self.last.0, proof.header.height);
        if found != certified {
            return Err(wrong(&format!(
                "its blocks end at {found}, and block {certified} is certified"
            )));
        }
        if (head.height(), head.time, proof.header.hash(&trust.genesis.hash())) != self.last {
            return Err(wrong(&"its last block is not the certified one"));
        }
        if head.received != self.received {
            return Err(wrong(&"its deliveries do not end where the manifest says"));
        }
        Ok(())
    }

    fn check_events(mut self, member: InstitutionId) -> Result<()> {
        let (chain, end) = (self.id, self.head.map(|head| head.next).unwrap_or_default());
        let outcomes = OF_BLOCKS.iter().position(|it| *it == Table::Outcomes).unwrap_or(0);
        let mut last = None;
        while let Some(place) = self.cursors[outcomes].parse(|row| {
            let (height, time) = (row.get("height").number()?, row.get("time").number()?);
            Some(Place { chain, height: BlockHeight::new(height), time: TimeMs::new(time) })
        })? {
            let (mut rows, mut events) =
                (Comparison::new(self.take_height(place.height)?), Vec::new());
            rows.cursors[&Table::Outcomes]
                .parse_each(|row| Outcome::parse(row).map(|it| events.push(it)))?;
            for event in events {
                let position = Some((place.height, event.ordinal));
                if position <= last || position >= Some((end.height(), end.index())) {
                    return Err(damaged(
                        place,
                        format!("outcome {} is out of order", event.ordinal),
                    ));
                }
                last = position;
                event.render(place, Some(member), &mut rows);
            }
            rows.finish()?;
        }
        self.cursors.iter_mut().try_for_each(Cursor::expect_end)
    }

    /// Rows of lower heights come too, so that they are found at once.
    fn take_height(&mut self, height: BlockHeight) -> Result<Vec<Cursor<'a>>> {
        let take = |cursor: &mut Cursor<'a>| {
            cursor.take_while(|row| row.cell(1).number() <= Some(height.get()))
        };
        self.cursors.iter_mut().map(take).collect()
    }
}
