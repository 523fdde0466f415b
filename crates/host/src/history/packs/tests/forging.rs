//! No pack passes that differs from the chain, even if it was made with the key.

use bytes::Bytes;

use super::*;
use crate::history::archive::verify::samples::forgeries;
use crate::history::packs::format::{InMemory, PackWriter};

fn key(seed: u8) -> EncryptionKey {
    EncryptionKey::derive(&[seed; 32], KEY_PURPOSE)
}

fn id(blocks: &[ArchivedBlock]) -> PackId {
    let (first, last) = (blocks[0].header.height, &blocks.last().unwrap().header);
    PackId {
        chain: CHAIN,
        first,
        last: last.height,
        time: last.time,
        epoch: 0,
        hash: rules().hash(last),
    }
}

/// Two blocks make a frame.
fn write(pack: &PackId, blocks: &[ArchivedBlock]) -> Bytes {
    let (key, pack_bytes) = (key(1), 128 * format::weight(&stored(&chain(1)[0])));
    let mut writer = PackWriter::new(&key, names::of(&Hash::ZERO, pack), pack_bytes);
    blocks.iter().for_each(|block| writer.push(stored(block), block.certificate.clone()));
    writer.finish()
}

fn verify(pack: &PackId, bytes: Bytes, key: &EncryptionKey) -> Result<Vec<BlockHeight>, String> {
    let source = &InMemory { place: "here".to_owned(), start: 0, bytes };
    let reader = PackReader { rules: Arc::new(rules()), key, pack: *pack, source };
    reader.verify().map(|it| it.certified).map_err(|error| error.to_string())
}

#[test]
fn every_changed_or_missing_byte_is_noticed() {
    let mut blocks = chain(4).split_off(1);
    // A signature would be verified for each byte after it.
    blocks[0].certificate = None;
    let (pack, key) = (id(&blocks), key(1));
    let whole = write(&pack, &blocks);
    assert_eq!(verify(&pack, whole.clone(), &key), Ok(vec![at(4)]));
    for place in 0..whole.len() {
        let mut changed = whole.to_vec();
        changed[place] ^= 1 << (place % 8);
        assert!(verify(&pack, changed.into(), &key).is_err(), "byte {place}");
        assert!(verify(&pack, whole.slice(..place), &key).is_err(), "cut at {place}");
    }
}

#[test]
fn a_pack_opens_only_with_its_key_and_under_its_name() {
    let blocks = chain(3);
    let (pack, bytes) = (id(&blocks), write(&id(&blocks), &blocks));
    assert!(!bytes.windows(16).any(|part| blocks[0].body.windows(16).any(|it| it == part)));
    for (pack, key) in [(pack, key(2)), (PackId { epoch: 1, ..pack }, key(1))] {
        assert!(verify(&pack, bytes.clone(), &key).unwrap_err().contains("cannot be decrypted"));
    }
}

#[test]
fn a_forged_block_at_any_place_is_refused() {
    let blocks = chain(5);
    for place in 0..blocks.len() {
        for (wrong, forged) in forgeries(&blocks[place]) {
            let mut served = blocks.clone();
            served[place] = forged;
            let error = verify(&id(&blocks), write(&id(&blocks), &served), &key(1)).unwrap_err();
            let is_named =
                error.contains(wrong) || wrong == "certificate" && error.contains("sign");
            assert!(is_named, "{wrong} at {place}: {error}");
        }
    }
}

#[test]
fn a_pack_has_exactly_the_blocks_of_its_name() {
    let blocks = chain(6);
    let pack = id(&blocks[1..5]);
    let without_one = [&blocks[1..3], &blocks[4..5]].concat();
    for other in [&blocks[..5], &blocks[2..5], &blocks[1..4], &blocks[1..], &without_one, &[]] {
        let error = verify(&pack, write(&pack, other), &key(1)).unwrap_err();
        assert!(error.contains("header"), "{error}");
    }
    let late = PackId { time: pack.time.plus_ms(1), ..pack };
    assert!(verify(&late, write(&late, &blocks[1..5]), &key(1)).is_err());
}

#[test]
fn only_the_names_that_are_written_are_read() {
    let pack = PackId { epoch: 0xab, ..id(&chain(3)) };
    let name = names::of(&Hash::ZERO, &pack);
    let start = "cluster-0000000000000000/chain-1/000000/0000000000001-0000000000003-3000-";
    assert_eq!(name, format!("{start}00000000000000ab-{}.pack", pack.hash));
    assert_eq!(names::parse(&Hash::ZERO, CHAIN, &name), Some(pack));
    for (from, to) in
        [("/000000/", "/000001/"), ("001-", "000-"), ("001-", "004-"), (".pack", "-1.pack")]
    {
        assert_eq!(names::parse(&Hash::ZERO, CHAIN, &name.replacen(from, to, 1)), None, "{to}");
    }
}
