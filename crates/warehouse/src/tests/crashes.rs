//! A writer stops at each of its writes, loses its store, or meets a second writer.

use std::fs;

use super::history::DAY_MS;
use super::site::{Site, append, commit, feed};
use super::workload::Workload;
use crate::manifest::entry::Entry;
use crate::manifest::publish::Publisher;
use crate::{Scope, Table, Warehouse, WarehouseError};

#[test]
fn after_a_crash_at_any_write_no_row_counts_twice_and_the_next_writer_finishes() {
    let mut run = Workload::new(1);
    let site = Site::new(&run.cluster.genesis);
    let mut writer = site.writer();
    for _ in 0..2 {
        run.steps(30);
        commit(&mut writer, &mut run.cluster);
    }
    let (sums, blocks) = (site.sums(), site.select(Table::Blocks, |_| ()).len());
    let mut objects = site.objects();
    assert!(writer.maintain(run.cluster.now.plus_ms(DAY_MS)).unwrap());
    let (after, number) = (site.objects(), writer.summary().entry);
    let change = Entry::read(&site.store, number).unwrap().unwrap().0.change;
    let ([merged], [first, second]) = (&change.added[..], &change.replaced[..]) else {
        panic!("{change:?} is no merge of two files");
    };
    let (entry, staged) = (Entry::name(number), merged.staged_name(number));
    let content = Some(&after[&merged.name]);
    let writes = [
        (&staged, content),
        (&entry, after.get(&entry)),
        (first, None),
        (second, None),
        (&merged.name, content),
    ];
    for (name, content) in writes {
        match content {
            Some(content) => objects.insert(name.clone(), content.clone()),
            None => objects.remove(name),
        };
        let crashed = site.with(&objects);
        assert!(crashed.select(Table::Blocks, |_| ()).len() <= blocks);
        let mut warehouse = Warehouse::open(&crashed.store).unwrap();
        for file in warehouse.files(None).unwrap().values().flatten() {
            assert_eq!(
                crashed.store.get(&file.object).unwrap(),
                Some(warehouse.read(file).unwrap())
            );
        }
        if name == second {
            let findings = crashed.verify().findings;
            assert!(findings[0].problem.contains("interrupted"), "{findings:?}");
        }
        while crashed.writer().maintain(run.cluster.now).unwrap() {}
        assert_eq!(
            (crashed.sums(), crashed.select(Table::Blocks, |_| ()).len()),
            (sums.clone(), blocks)
        );
        crashed.verify_intact();
    }
}

#[test]
fn a_store_that_fails_or_looks_empty_only_delays_the_rows() {
    let mut run = Workload::new(2);
    let site = Site::new(&run.cluster.genesis);
    feed(&mut site.writer(), &mut run.cluster);
    let aside = tempfile::tempdir().unwrap();
    // Before the entry, at it, and while the files move in.
    for (folder, is_blocked) in [("staged", true), ("manifest", false), ("outcomes", true)] {
        run.steps(30);
        let mut writer = site.writer();
        let proofs = append(&mut writer, &mut run.cluster);
        let (path, saved) = (site.directory.path().join(folder), aside.path().join(folder));
        fs::rename(&path, &saved).unwrap();
        if is_blocked {
            fs::write(&path, "no folder").unwrap();
        }
        assert!(writer.commit(proofs).is_err(), "{folder}");
        if is_blocked {
            fs::remove_file(&path).unwrap();
        }
        fs::rename(&saved, &path).unwrap();
        run.settle();
        feed(&mut site.writer(), &mut run.cluster);
        assert_eq!(site.sums(), run.balances());
        assert_eq!(site.store.list("staged").unwrap(), []);
        site.verify_intact();
    }
}

#[test]
fn of_two_writers_one_adds_the_rows() {
    let mut run = Workload::new(3);
    let site = Site::new(&run.cluster.genesis);
    let (mut first, mut second) = (site.writer(), site.writer());
    let late = append(&mut second, &mut run.cluster);
    run.steps(20);
    run.settle();
    commit(&mut first, &mut run.cluster);
    assert_eq!(second.commit(late), Err(WarehouseError::OtherWriter(1)));
    assert_eq!(site.sums(), run.balances());
    site.verify_intact();
}

#[test]
fn a_slow_second_writer_deletes_the_replaced_files_that_it_has_put_back() {
    let mut run = Workload::new(4);
    let site = Site::new(&run.cluster.genesis);
    let mut writer = site.writer();
    commit(&mut writer, &mut run.cluster);
    let slow = Publisher::open(site.store.clone(), site.genesis.hash(), Scope::Cluster).unwrap();
    let before = site.objects();
    run.steps(20);
    run.settle();
    commit(&mut writer, &mut run.cluster);
    while writer.maintain(run.cluster.now.plus_ms(DAY_MS)).unwrap() {}
    for (name, content) in before {
        site.store.put(&name, content).unwrap();
    }
    assert_ne!(site.sums(), run.balances());
    assert!(matches!(slow.finish(), Err(WarehouseError::OtherWriter(_))));
    assert_eq!(site.sums(), run.balances());
    site.verify_intact();
}
