//! Damage is found, and so is a forger who computes all hashes of the manifest again.

use std::collections::BTreeMap;
use std::fs;

use bytes::Bytes;
use tributary_types::Hash;

use super::history::DAY_MS;
use super::site::{Site, commit, feed};
use super::workload::Workload;
use crate::batch::{Batch, Cell};
use crate::format::read::FileReader;
use crate::format::write::FileWriter;
use crate::manifest::entry::{Change, Entry, FileInfo, hash_of};
use crate::manifest::state::State;
use crate::rows::block::BlockRows;
use crate::{ColumnKind, Stage, Table, verify};

type Rows<'a> = Vec<Vec<Cell<'a>>>;

/// A small warehouse with rows in every table.
fn site() -> Site {
    let mut run = Workload::new(11);
    let site = Site::new(&run.cluster.genesis);
    let mut writer = site.writer();
    run.steps(70);
    for number in 1..=2 {
        run.close_window(number);
        writer.add_window(&run.cluster.window_proof(number)).unwrap();
    }
    feed(&mut writer, &mut run.cluster);
    while writer.maintain(run.cluster.now.plus_ms(DAY_MS)).unwrap() {}
    let rows = site.verify_intact().rows;
    assert!(rows.values().all(|count| *count > 1), "{rows:?}");
    site
}

fn entries(site: &Site) -> Vec<Entry> {
    (1..).map_while(|number| Some(Entry::read(&site.store, number).unwrap()?.0)).collect()
}

/// A copy whose manifest is made again from edited changes, with all hashes right.
fn forged(site: &Site, mut edit: impl FnMut(&mut Change, &mut BTreeMap<String, Bytes>)) -> Site {
    let (mut objects, entries) = (site.objects(), entries(site));
    let mut state = State::empty(entries[0].cluster, entries[0].scope);
    for Entry { mut change, closed_day, .. } in entries {
        edit(&mut change, &mut objects);
        let entry = state.entry_for(change, closed_day);
        let bytes = serde_json::to_vec(&entry).unwrap();
        objects.insert(Entry::name(entry.number), bytes.clone().into());
        state.advance(entry, hash_of(&bytes));
    }
    site.with(&objects)
}

/// The table's largest file, with its rows.
fn largest(site: &Site, table: Table) -> (FileInfo, Batch) {
    let added = entries(site).into_iter().flat_map(|entry| entry.change.added);
    let file = added.filter(|file| file.table == table).max_by_key(|file| file.rows).unwrap();
    let content = site.store.get(&file.name).unwrap().unwrap();
    (file, FileReader::open(table, content).unwrap().next().unwrap().unwrap())
}

fn with_content(site: &Site, name: &str, content: &Bytes, rows: u64) -> Site {
    forged(site, |change, objects| {
        for file in change.added.iter_mut().filter(|file| file.name == name) {
            (file.hash, file.bytes, file.rows) = (hash_of(content), content.len() as u64, rows);
            objects.insert(file.name.clone(), content.clone());
        }
    })
}

fn with_rows(site: &Site, file: &FileInfo, rows: &Rows<'_>) -> Site {
    let mut writer = FileWriter::new(file.table);
    rows.iter().for_each(|row| writer.push(row.iter().copied()));
    let encoded = writer.finish().unwrap();
    with_content(site, &file.name, &encoded.content, encoded.rows)
}

fn rows_of(batch: &Batch) -> Rows<'_> {
    batch.iter().map(|row| row.iter().collect()).collect()
}

#[track_caller]
fn assert_found(site: &Site, words: &str) {
    let findings = site.verify().findings;
    assert!(findings.iter().any(|it| it.to_string().contains(words)), "{words}: {findings:?}");
}

#[test]
fn a_missing_or_added_row_is_found_in_every_table() {
    let site = site();
    for table in Table::ALL {
        let (file, batch) = largest(&site, table);
        let rows = rows_of(&batch);
        with_rows(&site, &file, &rows).verify_intact();
        for index in [0, rows.len() - 1] {
            let (mut fewer, mut more) = (rows.clone(), rows.clone());
            more.insert(index, fewer.remove(index));
            for (what, rows) in [("missing", fewer), ("added", more)] {
                let is_found =
                    rows.is_empty() || !with_rows(&site, &file, &rows).verify().findings.is_empty();
                assert!(is_found, "{table}: row {index} is {what}");
            }
        }
    }
}

#[test]
fn a_changed_cell_is_found_in_every_column() {
    let site = site();
    let mut unfound = Vec::new();
    for table in Table::ALL {
        let (file, batch) = largest(&site, table);
        let rows = rows_of(&batch);
        for (place, column) in table.columns().iter().enumerate() {
            // The value of another row is well-formed, so only the comparison can find it.
            let mut others = rows.iter().map(|row| row[place]).filter(|it| *it != Cell::Null);
            let changed = others.find(|it| *it != rows[0][place]).unwrap_or(match rows[0][place] {
                Cell::Number(number) => Cell::Number(number ^ 1),
                _ if column.kind == ColumnKind::Amount => Cell::Amount(123_456),
                _ if column.kind == ColumnKind::BigInt => Cell::Number(1),
                _ => Cell::word("00"),
            });
            let mut rows = rows.clone();
            rows[0][place] = changed;
            if with_rows(&site, &file, &rows).verify().findings.is_empty() {
                unfound.push(format!("{table}.{}", column.name));
            }
        }
    }
    assert_eq!(unfound, [""; 0]);
}

#[test]
fn a_payment_that_is_changed_in_all_tables_alike_is_found_by_its_root() {
    let site = site();
    let mut forged_site = site.with(&site.objects());
    for table in [Table::Outcomes, Table::Movements] {
        let (file, batch) = largest(&site, table);
        let (mut rows, column) = (rows_of(&batch), table.column("amount").unwrap());
        for row in &mut rows {
            row[column] = row[column].amount().map_or(Cell::Null, |it| Cell::Amount(it * 2));
        }
        forged_site = with_rows(&forged_site, &file, &rows);
    }
    assert_found(&forged_site, "not those under its receipts root");
}

/// The stage is under no root, and a forger can derive the movements from a false one.
#[test]
fn a_false_stage_with_fitting_movements_is_found() {
    let mut run = Workload::new(0);
    run.pay(run.users[0], run.users[4], 70, None);
    run.settle();
    for (arrival, decision) in [
        (Stage::Arrived, Stage::Credited),
        (Stage::Arrived, Stage::Submitted),
        (Stage::Arrived, Stage::Arrived),
        (Stage::Submitted, Stage::Decided),
        (Stage::Decided, Stage::Decided),
        // This would pay the transfer twice, and the sum over all accounts would stay zero.
        (Stage::Submitted, Stage::Credited),
    ] {
        let forged_site = with_stages(&mut run, |stage| match stage {
            Stage::Arrived => arrival,
            Stage::Decided => decision,
            other => other,
        });
        assert!(!forged_site.verify().findings.is_empty(), "{arrival:?} and {decision:?}");
    }
}

/// A warehouse with other stages, and with the movements that follow from those.
pub fn with_stages(run: &mut Workload, forge: impl Fn(Stage) -> Stage) -> Site {
    let site = Site::new(&run.cluster.genesis);
    commit(&mut site.writer(), &mut run.cluster);
    let mut forged_site = site.with(&site.objects());
    for (chain, blocks) in &run.cluster.blocks {
        let (cluster, mut received, mut rendered) =
            (site.genesis.hash(), BTreeMap::new(), Rendered::default());
        for block in blocks {
            let parts = (&block.header, &block.body, &block.outcomes);
            let mut rows = BlockRows::of(parts, &cluster, &mut received).unwrap();
            for outcome in &mut rows.outcomes {
                outcome.stage = forge(outcome.stage);
            }
            rows.render(&cluster, &mut rendered);
        }
        for file in
            entries(&site).remove(0).change.added.iter().filter(|it| it.chain() == Some(*chain))
        {
            if matches!(file.table, Table::Outcomes | Table::Movements) {
                forged_site = with_rows(&forged_site, file, &rows_of(&rendered.0[&file.table]));
            }
        }
    }
    forged_site
}

#[derive(Default)]
struct Rendered(BTreeMap<Table, Batch>);

impl crate::batch::Sink for Rendered {
    fn push(&mut self, table: Table, cells: &[Cell<'_>]) {
        self.0.entry(table).or_insert_with(|| Batch::new(table)).push(cells.iter().copied());
    }
}

#[test]
fn a_changed_missing_or_foreign_file_is_found_in_every_table() {
    let site = site();
    for table in Table::ALL {
        let (file, _) = largest(&site, table);
        let (mut objects, foreign) = (site.objects(), format!("{table}/more.parquet"));
        let content = objects[&file.name].clone();
        objects.insert(file.name.clone(), [&content[..], b" "].concat().into());
        objects.insert(foreign.clone(), content);
        let findings = format!("{:?}", site.with(&objects).verify().findings);
        assert!(findings.contains("another hash") && findings.contains(&foreign), "{findings}");
        let gone = forged(&site, |change, objects| {
            change.added.retain(|it| it.name != file.name);
            objects.remove(&file.name);
        });
        // Nothing that is signed tells how many windows a warehouse must have.
        assert_eq!(gone.verify().findings.is_empty(), table == Table::Windows, "{table}");
    }
    let (file, _) = largest(&site, Table::Movements);
    assert_found(&with_content(&site, &file.name, &Bytes::from("PAR1 PAR1"), 1), &file.name);
    fs::write(site.directory.path().join("movements/.more.parquet"), "").unwrap();
    fs::remove_file(site.directory.path().join(&file.name)).unwrap();
    assert_found(&site, "it is hidden");
    assert_found(&site, &format!("{}: it is missing", file.name));
}

#[test]
fn a_changed_manifest_is_found_and_a_cut_off_one_by_a_known_entry() {
    let site = site();
    let (objects, name) = (site.objects(), Entry::name(1));
    let mut changed = objects.clone();
    changed.insert(name.clone(), [&objects[&name][..], b" "].concat().into());
    assert_found(&site.with(&changed), "another hash of the entry before it");
    changed.remove(&name);
    assert_found(&site.with(&changed), "0000000001.json: it is missing");

    let unsigned = forged(&site, |change, _| {
        let proofs = change.heads.values_mut().flatten().flat_map(|head| &mut head.proof);
        proofs.for_each(|proof| {
            proof.certificate.votes[0].signature = super::cluster::key(0_u16, 0).sign(&Hash::ZERO)
        });
    });
    assert_found(&unsigned, "signature of validator 0 is wrong");

    let known = site.verify_intact().summary.map(|summary| summary.entry_hash);
    let last = entries(&site).pop().unwrap();
    let mut cut = objects;
    cut.retain(|name, _| !name.contains(&format!("{:010}", last.number)));
    let cut = site.with(&cut);
    cut.verify_intact();
    let findings = |site: &Site| verify(&site.store, &site.genesis, known).unwrap().findings;
    assert_eq!(findings(&site), []);
    assert!(findings(&cut)[0].problem.contains("cut off"));
}

#[test]
fn false_statistics_are_found_because_an_engine_would_skip_rows() {
    let site = site();
    let (file, batch) = largest(&site, Table::Movements);
    let content = site.store.get(&file.name).unwrap().unwrap();
    let newest: u64 = batch.row(batch.rows - 1).get("time").number().unwrap();
    // The footer comes last, and has the greatest time.
    let at = content.windows(8).rposition(|bytes| bytes == newest.to_le_bytes()).unwrap();
    let mut changed = content.to_vec();
    changed[at + 4] ^= 1;
    assert_found(&with_content(&site, &file.name, &changed.into(), file.rows), "statistics");
}
