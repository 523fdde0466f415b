//! What object stores hold: frames of blocks, packs, the checkpoints of a backup, and the warehouse.
//!
//! An input is compressed and encrypted here, because no mutation would get through either.

use tributary_chain::epoch::ShortId;
use tributary_host::backup::fuzzing::{decode_sealed, decode_state, decompress};
use tributary_host::fuzzing::{ChainRules, frame, packs};
use tributary_ledger::Ledger;
use tributary_ledger::proof::BlockProof;
use tributary_objects::{Location, ObjectStore};
use tributary_storage::fuzzing::{parts, put_parts};
use tributary_types::{BlockHeight, Encode as _};
use tributary_warehouse::{Proofs, Scope, Table, Writer, fuzzing};
use tributary_wire::node::ArchivedBlock;

use crate::archive::SERVED;
use crate::folder::assert_has_message;
use crate::samples::{ONE, WORLD};

/// A nonce and a tag.
const ENCRYPTION_BYTES: usize = 28;

pub(crate) fn location(bytes: &[u8]) {
    match String::from_utf8_lossy(bytes).parse::<Location>() {
        Ok(location) => assert_eq!(location.to_string().parse(), Ok(location)),
        Err(error) => assert_has_message(&error),
    }
}

pub(crate) fn locations() -> Vec<Vec<u8>> {
    let bucket = "s3://bank/a/b?endpoint=http://127.0.0.1:1&region=eu&credentials=a%26b.toml";
    vec![bucket.into(), "/srv/backup".into()]
}

fn compressed(bytes: &[u8]) -> Vec<u8> {
    zstd::bulk::compress(bytes, 1).expect("any bytes can be compressed")
}

/// The input is tried as a frame, and as the content of one.
pub(crate) fn block_frame(bytes: &[u8]) {
    for input in [bytes, &compressed(bytes)] {
        match frame::decode(input) {
            Ok(blocks) => assert_eq!(frame::decode(&frame::encode(&blocks)), Ok(blocks)),
            Err(error) => assert_has_message(&error),
        }
    }
}

pub(crate) fn block_frames() -> Vec<Vec<u8>> {
    let contents = crate::archive::served_samples().into_iter();
    contents.flat_map(|content| [compressed(&content), content]).collect()
}

/// The name, head and frame of a pack with the first block of chain 1.
fn first_pack() -> (String, Vec<u8>, Vec<u8>) {
    let (block, cluster) = (&SERVED[&(ONE, BlockHeight::new(1))], WORLD.genesis.hash());
    let (header, content) = (&block.header, tributary_wire::encode(&vec![block]));
    let frame_bytes = compressed(&content).len() + ENCRYPTION_BYTES;
    let frames = vec![(1_u32, u32::try_from(frame_bytes).expect("a small block"))];
    let (time, hash) = (header.time.get(), header.hash(&cluster));
    let (folder, epoch) = (ShortId::of(&cluster), ShortId(0));
    let name =
        format!("cluster-{folder}/chain-1/000000/{0:013}-{0:013}-{time}-{epoch}-{hash}.pack", 1);
    (name, (frames, vec![header.clone()]).to_bytes(), content)
}

fn is_accepted(name: &str, head: &[u8], content: &[u8]) -> bool {
    let validators = WORLD.genesis.validator_set(ONE).expect("a chain of the samples").into();
    let rules = ChainRules { chain: ONE, cluster: WORLD.genesis.hash(), validators };
    packs::accepts(&rules, name, &compressed(head), &compressed(content))
}

/// The epoch in a name is for operators. The hash beside it covers the true one.
fn without_epoch(name: &str) -> Vec<&str> {
    let parts = name.rsplit('-').enumerate();
    parts.filter(|(from_end, _)| *from_end != 1).map(|(_, part)| part).collect()
}

/// The input is the head and the frame of a pack. Under the true name, only the true block is accepted.
pub(crate) fn pack(bytes: &[u8]) {
    let (name, true_head, true_content) = first_pack();
    let other_name = String::from_utf8_lossy(bytes);
    if is_accepted(&other_name, &true_head, &true_content) {
        assert_eq!(without_epoch(&other_name), without_epoch(&name));
    }
    let Ok((head, content)) = parts(bytes) else { return };
    if is_accepted(&name, head, content) {
        let blocks = frame::decode(&compressed(content)).expect("it was accepted");
        let first = &SERVED[&(ONE, BlockHeight::new(1))];
        let certificate = first.certificate.clone();
        let [block] = &blocks[..] else { panic!("{} blocks", blocks.len()) };
        assert!(ArchivedBlock { certificate, ..block.clone() } == *first, "a forged block");
    }
}

pub(crate) fn packs() -> Vec<Vec<u8>> {
    let ((name, head, content), mut bytes) = (first_pack(), Vec::new());
    assert!(is_accepted(&name, &head, &content), "the sample is no pack");
    put_parts(&head, &content, &mut bytes);
    vec![bytes, name.into_bytes()]
}

/// The pages of a state have one encoding.
pub(crate) fn checkpoint_file(bytes: &[u8]) {
    assert_eq!(decompress(&compressed(bytes)).as_deref(), Some(bytes));
    for content in decompress(bytes).as_deref().into_iter().chain([bytes]) {
        match decode_state(content) {
            Ok(pages) => {
                assert!(pages.iter().flat_map(|it| it.to_bytes()).eq(content.iter().copied()))
            }
            Err(error) => assert_has_message(&error),
        }
        match decode_sealed(content) {
            Ok(pages) => assert!(pages.iter().all(|it| it.records.len() < content.len())),
            Err(error) => assert_has_message(&error),
        }
    }
}

pub(crate) fn checkpoint_files() -> Vec<Vec<u8>> {
    let pages = WORLD.ledgers[&ONE].clone().take_all_pages();
    pages.iter().map(|page| page.to_bytes()).flat_map(|it| [compressed(&it), it]).collect()
}

/// The objects of a warehouse with all blocks of the samples.
fn warehouse_objects() -> Vec<(String, Vec<u8>)> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let store = ObjectStore::open(&Location::from(folder.path())).expect("a directory");
    let mut writer =
        Writer::open(store.clone(), &WORLD.genesis, Scope::Cluster).expect("it is empty");
    for (_, body, result) in &WORLD.blocks {
        writer.append_block(&result.header, body, &result.outcomes).expect("the next block");
    }
    let prove = |ledger: &Ledger| {
        let (header, certificate) = (ledger.header().clone(), WORLD.certificate(ledger.header()));
        BlockProof { header, descendants: Vec::new(), certificate, shape: None }
    };
    let blocks = WORLD.ledgers.values().map(prove).collect();
    writer.commit(Proofs { blocks, shape: None }).expect("it is written");
    let read = |name: String| {
        let content = store.get(&name).expect("it is read").expect("it is listed");
        (name, content.to_vec())
    };
    store.list("").expect("it is listed").into_iter().map(|it| read(it.name)).collect()
}

/// Only JSON can be an entry.
pub(crate) fn warehouse_entry(bytes: &[u8]) {
    assert!(!fuzzing::entry(bytes) || serde_json::from_slice::<serde_json::Value>(bytes).is_ok());
}

pub(crate) fn warehouse_entries() -> Vec<Vec<u8>> {
    let entries = warehouse_objects().into_iter().filter(|(_, content)| fuzzing::entry(content));
    entries.map(|(_, content)| content).collect()
}

/// A file has the rows of at most one table.
pub(crate) fn warehouse_file(bytes: &[u8]) {
    let tables = Table::ALL.into_iter().filter(|table| fuzzing::file(*table, bytes) > 0);
    assert!(tables.count() <= 1);
}

pub(crate) fn warehouse_files() -> Vec<Vec<u8>> {
    let files = warehouse_objects().into_iter().filter(|(name, _)| name.ends_with(".parquet"));
    files.map(|(_, content)| content).collect()
}
