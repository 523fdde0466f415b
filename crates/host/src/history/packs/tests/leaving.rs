//! Blocks are packed, removed and read again, also while the store fails.

use tributary_storage::StoredMark;
use tributary_types::AccountClass;

use super::*;
use crate::history::archive::block::samples::account;

#[test]
fn blocks_stay_until_they_are_packed_old_backed_up_and_below_the_checkpoint() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(66));
    let node = Node::new(store.path(), Some(KEEP_MS));
    let lowest_after_work = || {
        assert_eq!(node.work(), None);
        node.lowest()
    };
    node.put(&blocks);
    node.save(&blocks[29]);
    assert_eq!((lowest_after_work(), node.packed()), (1, 60));
    assert!(!node.packs.database.lacks_removed_blocks());
    node.packs.note_backup(CHAIN, at(19));
    assert_eq!(lowest_after_work(), 11);
    assert!(node.packs.database.lacks_removed_blocks());
    node.packs.note_backup(CHAIN, at(66));
    assert_eq!(lowest_after_work(), 21, "block 30 is the checkpoint's");
    node.save(&blocks[65]);
    assert_eq!(lowest_after_work(), 51, "block 60 is too young");
    node.check_reads(&blocks);
}

#[test]
fn a_pack_waits_for_the_certificates_that_its_replica_has_missed() {
    let (store, whole) = (tempfile::tempdir().unwrap(), chain(3_100));
    let mut node = Node::new(store.path(), None);
    Arc::get_mut(&mut node.packs).unwrap().pack_bytes = 3_000 * format::weight(&stored(&whole[0]));
    let missing = Arc::new(MissingBlocks::default());
    node.packs.add_chain(Arc::new(rules()), Arc::clone(&missing));
    let mut blocks = whole.clone();
    blocks[100..2_900].iter_mut().for_each(|block| block.certificate = None);
    node.put(&blocks);
    node.save(&blocks[3_099]);
    assert_eq!((node.work(), node.packed()), (None, 0));
    assert_eq!(missing.take().unproved, Some(at(101 + 1_024)));

    let fetched = &whole[1_125];
    let certificate = fetched.certificate.as_ref().unwrap();
    node.reader().put_fetched_certificate(&fetched.header, certificate).unwrap();
    assert_eq!((node.work(), node.packed()), (None, 3_000));
}

#[test]
fn without_a_retention_blocks_are_only_uploaded() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(44));
    let node = Node::new(store.path(), None);
    node.put(&blocks);
    node.save(&blocks[43]);
    node.packs.note_backup(CHAIN, at(44));
    assert_eq!((node.work(), node.packed(), node.lowest()), (None, 40, 1));
    assert!(!node.packs.database.lacks_removed_blocks());
}

#[test]
fn replicas_make_the_same_packs_however_their_blocks_come() {
    let store = tempfile::tempdir().unwrap();
    let blocks = changed_chain(40, |it| it.time = it.time.plus_ms(HOUR_MS - 14_000));
    let first = Node::after(store.path(), &blocks);
    let contents = || files(store.path()).into_iter().map(|it| fs::read(it).unwrap()).collect();
    let before: Vec<_> = contents();
    let ends = [10, 13, 23, 33].map(|it| first.packs.index.containing(CHAIN, at(it)).unwrap());
    assert_eq!(ends.map(|pack| pack.unwrap().last.get()), [10, 13, 23, 33], "14 begins an hour");
    first.check_reads(&blocks);

    let (second, mut rounds) = (Node::new(store.path(), None), Rounds::default());
    for block in &blocks {
        let certificate = block.certificate.clone().filter(|_| block.header.height.get() % 4 == 0);
        second.put(&[ArchivedBlock { certificate, ..block.clone() }]);
        while second.packs.round(&mut rounds, &second.marks) {}
    }
    assert_eq!((second.packed(), rounds.failure()), (33, None));
    assert!(before.len() == 4 && before == contents());
}

#[test]
fn a_store_that_fails_makes_old_blocks_unavailable_and_never_absent() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(60));
    let node = Node::after(store.path(), &blocks);
    let (reader, files) = (node.reader(), files(store.path()));
    let contents = [0, 1, 2].map(|it| fs::read(&files[it]).unwrap());
    fs::remove_file(&files[0]).unwrap();
    fs::write(&files[1], &contents[2]).unwrap();
    fs::write(&files[2], &contents[2][..100]).unwrap();
    for (height, reason) in [(5, "is missing"), (15, "cannot be decrypted"), (25, "has no bytes")] {
        assert!(unavailable(reader.stored(at(height))).contains(reason));
        unavailable(reader.header(at(height)));
        unavailable(reader.certificate_from(at(height)));
        unavailable(reader.first_height_from(TimeMs::new(1_000 * height), at(60)));
    }
    assert!(node.packs.problem().unwrap().contains("cannot be decrypted"));
    Downloads::Never.during(|| {
        unavailable(reader.stored(at(35)));
        assert_eq!(reader.first_gap(at(1)..=at(60)).unwrap(), None);
        assert_eq!(reader.first_height_from(TimeMs::new(0), at(60)).unwrap(), Some(at(1)));
        assert_eq!(reader.first_height_from(TimeMs::new(50_000), at(60)).unwrap(), Some(at(50)));
        assert!(reader.stored(at(41)).unwrap().is_some());
        assert_eq!(reader.certificate_from(at(41)).unwrap().unwrap().0.height, at(42));
    });
    files.iter().zip(contents).for_each(|(file, content)| fs::write(file, content).unwrap());
    node.check_reads(&blocks);
}

#[test]
fn a_pack_that_was_lost_or_damaged_since_its_upload_does_not_take_its_blocks_along() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(60));
    let node = Node::new(store.path(), Some(KEEP_MS));
    node.put(&blocks);
    node.save(&blocks[59]);
    assert_eq!(node.work(), None);
    let files = files(store.path());
    fs::remove_file(&files[0]).unwrap();
    let mut damaged = fs::read(&files[1]).unwrap();
    *damaged.last_mut().unwrap() ^= 1;
    fs::write(&files[1], &damaged).unwrap();
    node.packs.note_backup(CHAIN, at(60));
    assert!(node.work().unwrap().contains("frame 9: it cannot be decrypted"));
    assert_eq!(node.lowest(), 11);
    assert_eq!(fs::read(&files[1]).unwrap(), damaged, "nothing is overwritten");
    fs::remove_file(&files[1]).unwrap();
    assert_eq!((node.work(), node.lowest()), (None, 41));
    node.check_reads(&blocks);
}

#[test]
fn nothing_is_uploaded_with_another_key_or_to_an_emptied_store() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(40));
    let stranger = Node::with_key(store.path(), Some(KEEP_MS), '2');
    let node = Node::after(store.path(), &blocks[..2]);
    stranger.put(&blocks);
    assert!(stranger.work().unwrap().contains("was written with another key"));
    assert!(files(store.path()).is_empty());

    node.put(&blocks[..20]);
    assert_eq!((node.work(), node.packed()), (None, 20));
    fs::remove_dir_all(store.path()).unwrap();
    node.put(&blocks);
    assert!(node.work().unwrap().contains("is its disk mounted?"));
    assert!(!store.path().exists() && node.lowest() == 1);
}

#[test]
fn a_missing_backup_becomes_a_problem_after_two_days() {
    let store = tempfile::tempdir().unwrap();
    let blocks = changed_chain(50, |it| it.time = TimeMs::new(it.height.get() * HOUR_MS));
    let node = Node::new(store.path(), Some(KEEP_MS));
    node.put(&blocks[..48]);
    assert_eq!(node.work(), None);
    node.put(&blocks);
    assert!(node.work().unwrap().contains("have waited 48 hours for a backup"));
}

#[test]
fn of_removed_blocks_a_merchant_keeps_a_mark_an_hour_and_a_customer_one_a_month() {
    let store = tempfile::tempdir().unwrap();
    let blocks = changed_chain(60, |it| it.time = TimeMs::new(it.height.get() * HOUR_MS / 2));
    let mut node = Node::new(store.path(), Some(KEEP_MS));
    let [shop, payer] = [AccountClass::Hf, AccountClass::User].map(|class| account(class, "a"));
    let stored = node.packs.database.marks();
    stored.open().unwrap();
    let mark = |account, height| StoredMark { account, height: at(height), value: vec![] };
    let all: Vec<_> =
        (1..=60).flat_map(|height| [mark(shop, height), mark(payer, height)]).collect();
    stored.write(CHAIN, &all, at(60)).unwrap();
    node.marks = Marks::new(stored);
    node.put(&blocks);
    node.save(&blocks[59]);
    node.packs.note_backup(CHAIN, at(60));
    assert_eq!((node.work(), node.lowest()), (None, 60));

    let Node { packs, marks, folder: _folder } = node;
    drop(marks);
    let stored = packs.database.marks();
    stored.open().unwrap();
    let kept = |account| {
        let is_kept = |it: &u64| {
            stored.first_from(CHAIN, account, at(*it)).unwrap().1 == Some(mark(account, *it))
        };
        (1..=60).filter(is_kept).collect::<Vec<_>>()
    };
    assert_eq!(stored.thinned(CHAIN).unwrap(), at(49), "the pass began after a day of blocks");
    let hourly = [1].into_iter().chain((2..50).step_by(2));
    assert_eq!(kept(shop), hourly.chain(50..=60).collect::<Vec<_>>());
    assert_eq!(kept(payer), [1].into_iter().chain(50..=60).collect::<Vec<_>>());
}
